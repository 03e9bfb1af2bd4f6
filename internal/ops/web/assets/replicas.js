// The replicas of the group: their counts, and the slowest ones.

import { $, attr, el, figures, list, text } from './dom.js';
import { count, duration, named, nothing, short } from './format.js';
import { get } from './stream.js';

const shown = 10;
const every = 10000; // ms between two requests, each of which goes to all servers
const seldom = 60000; // replaces every while no replica is known

let asked = -Infinity; // by performance.now()
let asking = false;

/** see asks a member for the replicas if it is time. A replica shows only those below itself. */
export async function see(status) {
  const card = $('replicas-card');
  if (status.replica) {
    card.hidden = !status.feed;
    if (status.feed) show({ ...status.feed, connected: status.feed.replicas, absent: 0, list: [] }, 'below this feeder');
    return;
  }
  if (status.role === 'none') return; // only members list the replicas
  if (asking || document.hidden || performance.now() - asked < (status.feed || !card.hidden ? every : seldom)) return;
  asking = true;
  try {
    const answer = await get(`v1/replicas?limit=${shown}`);
    if (!answer.ok) throw new Error(answer.statusText);
    const all = await answer.json();
    const silent = all.silent ? `no answer from ${all.silent.map(short).join(', ')}: their replicas are missing, or count as absent` : '';
    const more = all.connected + all.absent > all.list.length ? `the slowest ${all.list.length}; logmesh replicas --all lists all` : 'the slowest first';
    card.hidden = all.connected + all.absent === 0;
    show(all, silent || more);
  } catch {
    text($('replicas-sub'), 'the node does not list them now: this is its last answer');
  }
  asking = false;
  asked = performance.now();
}

function show(all, note) {
  text($('replicas-sub'), note);
  const versions = Object.entries(all.versions ?? {}).sort((a, b) => b[1] - a[1]);
  figures($('replicas-figures'), [
    ['Connected', count(all.connected), all.feeders > 0 ? `${count(all.feeders)} of them feed` : ''],
    ['Stale', count(all.stale), ''],
    ...(all.absent > 0 ? [['Absent', count(all.absent), '']] : []),
    ['Greatest lag', all.connected > 0 ? duration(all.lag_ns) : nothing, ''],
    ['Versions', count(versions.length), ''],
  ]);
  text($('replicas-versions'), versions.slice(0, 3).map(([name, n]) => `${count(n)} × ${name || nothing}`).join(', ') + (versions.length > 3 ? ', …' : ''));
  $('replicas-box').hidden = all.list.length === 0;
  list($('replicas'), all.list, (r) => r.peer, () => el('tr', null, el('th', { scope: 'row', class: 'mono' }), el('td', null, el('span', { class: 'state' })),
    el('td', { class: 'n' }), el('td', { class: 'n' }), el('td', { class: 'mono' }), el('td'), el('td')),
  (row, r) => {
    const [who, state, lag, behind, parent, invitation, version] = row.children;
    text(who, named(r.peer, r.name));
    attr(who, 'title', r.peer);
    text(state.firstChild, !r.parent ? 'absent' : r.stale ? 'stale' : 'current');
    attr(state.firstChild, 'data-state', !r.parent ? 'distant' : r.stale ? 'cut' : 'connected');
    text(lag, r.parent ? duration(r.lag_ns) : nothing);
    text(behind, r.parent ? count(Math.max(0, all.committed - r.applied)) : nothing);
    text(parent, r.parent ? named(r.parent, r.parent_name) : nothing);
    text(invitation, r.invitation || nothing);
    text(version, r.version || nothing);
  });
}
