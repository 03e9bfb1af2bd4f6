// What a node's state is called on the page.

import { count, named, nameOf } from './format.js';

/** stateOf is the phase as the page shows it: one key for the style, and words. */
export function stateOf(status) {
  if (status.error) return ['stopped', 'stopped', status.error];
  if (status.replica?.loaded && status.replica.stale && !status.sync) return ['stale', 'stale', ['local reads go on', status.detail].filter(Boolean).join('; ')];
  if (status.phase === 'online' && status.no_quorum) {
    const q = status.no_quorum;
    return ['no-quorum', 'no quorum', `${q.reachable} of ${q.voters} voters are reachable: writes and strong reads wait. Missing: ${(q.missing ?? []).map((p) => `…\u2060${named(p, nameOf(status, p)).slice(1)}`).join(', ')}`];
  }
  if (status.phase === 'online' && !status.leader) return ['no-leader', 'no leader', status.detail || 'writes and strong reads wait'];
  return [status.phase.replaceAll(' ', '-'), status.phase, status.detail ?? ''];
}

/** role is this node's part in the group. */
export function role(status) {
  const voters = status.members.filter((m) => m.role === 'voter').length;
  const all = status.members.length;
  if (all === 0) return status.phase === 'catching up' ? `fetching blocks from ${count(status.sync?.peers.length ?? 0)} peers` : '';
  const group = `${count(voters)} ${voters === 1 ? 'voter' : 'voters'} among ${count(all)} ${all === 1 ? 'member' : 'members'}`;
  if (status.replica) return `replica of a group with ${group}`;
  return status.role === 'none' ? `no member yet of a group with ${group}` : `${status.role} in a group with ${group}`;
}

/** bounds are the short names of what bounds a catch-up; longer ones are sentences already. */
const bounds = {
  peers: 'the peers: all comes as fast as they give it',
  'no target yet': 'the question how far to go: nobody has answered it yet',
  'window full': 'memory: blocks wait for an earlier one that is under way',
  'waiting for disk': 'the disk here: blocks wait to be stored',
  'nobody has it': 'missing blocks that no connected peer has',
  'everything is asked for': 'the last answers: everything that is missing is asked for',
  'everybody rests': 'failures: each peer that has missing blocks failed lately, and rests',
};

/** boundBy says what bounds a catch-up now. */
export function boundBy(sync) {
  return `Bounded by ${bounds[sync.waiting] ?? sync.waiting}`;
}
