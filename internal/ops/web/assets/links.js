// The members on a circle, and this node's links to them with their round trips.

import { list, svg, text, attr } from './dom.js';
import { byteRate, named, roundTrip, short } from './format.js';
import { hue, letter } from './identity.js';

const wide = 380;
const high = 320;
const ring = 112; // radius of the circle
const centre = { x: wide / 2, y: 156 };
const arc = (7 / 6) * Math.PI; // of the circle, around the top, that the others share
const flows = 50e3; // bytes a second from which a link is drawn as busy

export class Links {
  constructor(parent) {
    this.edges = svg('g');
    this.nodes = svg('g');
    this.title = svg('title');
    this.picture = svg('svg', { viewBox: `0 0 ${wide} ${high}`, role: 'img', class: 'links' }, this.title,
      svg('circle', { cx: centre.x, cy: centre.y, r: ring, class: 'orbit' }), this.edges, this.nodes);
    parent.append(this.picture);
  }

  /** set draws members; self is this node, links are PeerStatus by peer id. */
  set(members, self, links) {
    const places = this.place(members, self);
    const others = places.filter((p) => !p.self);
    const home = places.find((p) => p.self);
    list(this.edges, home ? others : [], (p) => p.peer, () => edge(), (e, p) => setEdge(e, home, p, links.get(p.peer)));
    list(this.nodes, places, (p) => p.peer, () => node(), (e, p) => setNode(e, p));
    text(this.title, this.says(places, links));
  }

  /** place puts this node at the bottom and the others around. */
  place(members, self) {
    const all = [{ peer: self, self: true, role: 'none', connected: true }, ...members.filter((m) => m.peer !== self)];
    const mine = members.find((m) => m.peer === self);
    if (mine) all[0] = { ...mine, self: true };
    const others = all.length - 1;
    return all.map((m, i) => {
      const angle = i === 0 ? Math.PI / 2 : others === 1 ? -Math.PI / 2 : -(Math.PI + arc) / 2 + (arc * (i - 1)) / (others - 1);
      return { ...m, self: i === 0, angle, x: centre.x + ring * Math.cos(angle), y: centre.y + ring * Math.sin(angle) };
    });
  }

  says(places, links) {
    const one = (p) => {
      const link = links.get(p.peer);
      const how = p.self ? 'this node' : link || p.connected ? `round trip ${roundTrip(link?.rtt_ns ?? p.rtt_ns)}` : p.distant ? 'no link needed' : 'not connected';
      return `${letter(p.peer)} ${named(p.peer, p.name)}${p.leader ? ', leader' : ''}: ${how}${link?.relay ? `, through the relay ${short(link.relay)}` : ''}`;
    };
    return `Members and links. ${places.map(one).join('; ')}`;
  }
}

function edge() {
  return svg('g', null, svg('line', { class: 'edge' }), svg('line', { class: 'flow' }), svg('text', { class: 'rtt' }), svg('text', { class: 'rtt rate' }));
}

function setEdge(e, from, to, link) {
  const [line, flow, rtt, rate] = e.children;
  for (const l of [line, flow]) {
    attr(l, 'x1', to.x);
    attr(l, 'y1', to.y);
    attr(l, 'x2', from.x);
    attr(l, 'y2', from.y);
  }
  const inside = link?.in_per_s ?? 0;
  const outside = link?.out_per_s ?? 0;
  const busy = Math.max(inside, outside) >= flows;
  attr(line, 'class', link?.relay ? 'edge relayed' : link || to.connected ? 'edge' : to.distant ? 'edge needless' : 'edge cut');
  attr(flow, 'class', !busy ? 'flow idle' : inside >= outside ? 'flow' : 'flow out');
  attr(flow, 'data-hue', hue(to.peer));
  const at = 0.4; // of the way, so that labels near this node do not meet
  const x = to.x + at * (from.x - to.x);
  const y = to.y + at * (from.y - to.y);
  place(rtt, x, busy || link?.relay ? y - 3 : y + 4);
  place(rate, x, y + 10);
  const known = link?.rtt_ns || to.rtt_ns;
  text(rtt, !link && !to.connected ? to.distant ? '' : 'no link' : known > 0 ? roundTrip(known) : '');
  text(rate, busy ? byteRate(Math.max(inside, outside)) : link?.relay ? 'relayed' : '');
}

function place(e, x, y) {
  attr(e, 'x', x.toFixed(1));
  attr(e, 'y', y.toFixed(1));
}

function node() {
  return svg('g', null, svg('circle', { class: 'halo' }), svg('circle', { class: 'node' }),
    svg('text', { class: 'letter' }), svg('text', { class: 'name' }), svg('text', { class: 'crown' }));
}

function setNode(e, p) {
  const [halo, disc, mark, name, crown] = e.children;
  attr(e, 'class', `member${p.self ? ' self' : ''}${p.connected || p.distant ? '' : ' cut'}${p.leader ? ' leads' : ''}`);
  attr(e, 'data-hue', hue(p.peer));
  for (const [c, r] of [[halo, 24], [disc, 19]]) {
    attr(c, 'cx', p.x);
    attr(c, 'cy', p.y);
    attr(c, 'r', r);
  }
  place(mark, p.x, p.y + 5.5);
  text(mark, letter(p.peer));
  const side = Math.abs(Math.cos(p.angle)) < 0.5 ? 'middle' : Math.cos(p.angle) > 0 ? 'start' : 'end';
  attr(name, 'class', `name ${side}`);
  place(name, p.x + 31 * Math.cos(p.angle) * (side === 'middle' ? 0.6 : 1), p.y + 4 + (side === 'middle' ? 34 : 26) * Math.sin(p.angle));
  text(name, p.self ? 'this node' : short(p.peer));
  place(crown, p.x + 19, p.y - 13);
  text(crown, p.leader ? '★' : '');
}
