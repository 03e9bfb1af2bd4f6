// The tables of members and givers, and the list of catch-ups that ended.

import { attr, el, list, text } from './dom.js';
import { byteRate, bytes, count, date, duration, nothing, percent, rate, roundTrip, short, time } from './format.js';
import { badge, hue, letter, setBadge } from './identity.js';

const cell = (cls) => el('td', cls ? { class: cls } : null);

function peerCell() {
  return el('th', { scope: 'row' }, badge(''), el('span', { class: 'mono' }), el('span', { class: 'tag' }), el('small', { class: 'node-name' }, el('bdi')));
}

function setPeer(th, { peer, name }, tag) {
  const [mark, id, note, label] = th.children;
  setBadge(mark, peer);
  attr(mark, 'title', letter(peer));
  text(id, short(peer));
  attr(id, 'title', peer);
  text(label.firstChild, name ?? '');
  attr(label, 'title', name ?? '');
  label.hidden = !name;
  text(note, tag);
  note.hidden = tag === '';
}

/** givers shows what each peer of a session gives. */
export function givers(tbody, sync) {
  const all = sync.peers.reduce((sum, p) => sum + p.bytes, 0);
  const most = sync.peers.reduce((m, p) => Math.max(m, p.bytes), 0);
  list(tbody, sync.peers, (p) => p.peer, () => el('tr', null, peerCell(),
    el('td', { class: 'w-share' }, el('div', { class: 'share' }, el('span', { class: 'track', 'aria-hidden': 'true' }, el('i')), el('span'))),
    cell('n'), cell('n'), cell('n'), cell('n'), el('td', null, el('span', { class: 'state' }), el('small')), cell('n')),
  (row, p) => {
    const [who, share, blocks, data, speed, rtt, state, left] = row.children;
    setPeer(who, p, p.leader ? '★ leader' : '');
    const [track, part] = share.firstChild.children;
    attr(track.firstChild, 'data-hue', hue(p.peer));
    track.firstChild.style.width = `${most > 0 ? (100 * p.bytes) / most : 0}%`;
    text(part, percent(p.bytes, all));
    text(blocks, count(p.blocks));
    text(data, bytes(p.bytes));
    text(speed, sync.finished && !p.bytes_per_s ? nothing : byteRate(p.bytes_per_s));
    text(rtt, roundTrip(p.rtt_ns));
    text(state.firstChild, p.state);
    attr(state.firstChild, 'data-state', p.state);
    const faults = [
      p.error, p.failed_proofs ? `${count(p.failed_proofs)} false proofs` : '', p.rests ? `rested ${count(p.rests)} times` : '',
      p.bytes_doubled ? `${bytes(p.bytes_doubled)} twice` : '',
    ].filter(Boolean).join('; ');
    text(state.lastChild, faults);
    text(left, sync.finished ? nothing : duration(workLeft(sync, p)));
  });
}

/** workLeft is how long a peer needs for what is asked of it, at its rate. */
function workLeft(sync, peer) {
  const i = sync.peers.indexOf(peer);
  const { map } = sync;
  if (!map || !(peer.bytes_per_s > 0) || !(sync.blocks_done > 0)) return -1;
  let cells = 0;
  for (let c = 0; c < map.states.length; c++) if (map.states[c] === 'l' && map.givers[c] === i) cells++;
  if (cells === 0) return -1;
  return ((cells * map.blocks_per_cell * (sync.bytes / sync.blocks_done)) / peer.bytes_per_s) * 1e9;
}

/** members shows members; links are PeerStatus by peer id. */
export function members(tbody, all, links) {
  list(tbody, all, (m) => m.raft_id, () => el('tr', null, peerCell(),
    el('td', null, el('span'), el('small')), el('td', { class: 'may' }, el('span'), el('small')), cell('n'), cell('n'), cell('n'), el('td', { class: 'how' }, el('span', { class: 'state' }), el('small'), el('small', { class: 'why' }))),
  (row, m) => {
    const [who, role, right, trails, applies, rtt, how] = row.children;
    setPeer(who, m, m.self ? 'this node' : '');
    text(role.firstChild, m.leader ? '★ leader' : m.role);
    text(role.lastChild, [m.priority && `${m.priority} priority`, m.state !== 'replicate' && m.state].filter(Boolean).join(', '));
    right.hidden = !m.right;
    text(right.firstChild, m.right ?? '');
    text(right.lastChild, m.ends ? `until ${date(m.ends)}` : '');
    text(trails, m.trails < 0 ? nothing : m.trails === 0 ? 'level' : count(m.trails));
    const link = links.get(m.peer);
    const here = m.self || m.connected || link !== undefined;
    text(applies, m.self || !here || !m.entries_per_s ? nothing : rate(m.entries_per_s));
    text(rtt, m.self || !here ? nothing : roundTrip(link?.rtt_ns || m.rtt_ns));
    const state = m.self ? 'self' : here ? 'connected' : m.distant ? 'distant' : 'cut';
    attr(how.firstChild, 'data-state', state);
    text(how.firstChild, m.self ? nothing : state === 'cut' ? 'not connected' : state === 'distant' ? 'no link needed' : link ? path(link) : 'connected');
    text(how.children[1], link ? `${link.direction}, ${link.relay ? `relay at ${link.addr.split('/p2p')[0]}` : link.addr}` : '');
    text(how.lastChild, link ? pathNote(link) : '');
  });
}

/** path says how this node reaches a peer. */
function path(link) {
  if (link.relay) return `through the relay ${short(link.relay)}`;
  return `${link.transport}, direct${link.punched ? ', punched' : ''}`;
}

/** pathNote has the spare relays of a link, why it is not direct, and what this node relays for the peer. */
function pathNote(link) {
  const some = (n, noun) => `${n ? count(n) : 'no'} ${noun}${n > 1 ? 's' : ''}`;
  return [
    link.relay && some(link.spare_relays, 'spare relay'), link.punch_error && `hole punching failed: ${link.punch_error}`,
    link.circuits && `this node relays ${some(link.circuits, 'connection')} for it`,
  ].filter(Boolean).join('; ');
}

/** mesh shows the streams and functions of the network and of the group. */
export function mesh(tbody, services) {
  list(tbody, services, (s) => `${s.kind}/${s.group ?? ''}/${s.name}`, () => el('tr', null, el('th', { scope: 'row' }), cell(), cell(), cell('n'), cell()),
    (row, s) => {
      const [name, kind, group, nodes, here] = row.children;
      text(name, s.name);
      text(kind, s.kind);
      text(group, s.group ? `members of ${s.group}` : 'all nodes');
      text(nodes, count(s.peers?.length ?? 0));
      const did = [
        [s.sent, `sent to ${count(s.consumers ?? 0)} now`], [s.received, 'received'], [s.missed, 'missed'], [s.served, 'calls served'], [s.failed, 'failed'],
        [s.refused, 'refused'], [s.calls, 'calls made'], [s.errors, 'without a result'],
      ];
      text(here, did.filter(([n]) => n > 0).map(([n, words]) => `${count(n)} ${words}`).join(', ') || nothing);
    });
}

/** sessions lists catch-ups that ended, with a bar of who gave what. */
export function sessions(ol, ended) {
  if (ended.length === 0) {
    list(ol, [null], () => 'none', () => el('li', { class: 'none' }, 'None since this process started.'), () => {});
    return;
  }
  list(ol, ended, (s) => `${s.session}/${s.started ?? ''}`, () => el('li', null,
    el('p', { class: 'what' }, el('strong'), el('span', { class: 'quiet' })), el('div', { class: 'stack', role: 'img' }), el('p', { class: 'quiet' })),
  (li, s) => {
    const [what, stack, note] = li.children;
    const all = s.peers.reduce((sum, p) => sum + p.bytes, 0);
    text(what.firstChild, `${count(s.blocks_done)} blocks, ${bytes(s.bytes)}`);
    text(what.lastChild, ` in ${duration(s.elapsed_ns)} at ${byteRate(s.bytes_per_s)}${s.started ? `, from ${time(s.started)}` : ''}`);
    list(stack, s.peers.filter((p) => p.bytes > 0), (p) => p.peer, () => el('i'), (i, p) => {
      attr(i, 'data-hue', hue(p.peer));
      i.style.flexGrow = String(p.bytes);
      text(i, p.bytes > all / 20 ? letter(p.peer) : '');
    });
    attr(stack, 'aria-label', s.peers.map((p) => `${letter(p.peer)} ${short(p.peer)} gave ${percent(p.bytes, all)}`).join(', ') || 'nobody gave anything');
    const out = s.peers.filter((p) => p.error).map((p) => `${letter(p.peer)} is out: ${p.error}`);
    text(note, [s.error, ...out].filter(Boolean).join('; '));
    note.hidden = note.textContent === '';
    attr(li, 'class', s.error ? 'failed' : '');
  });
}
