// The page: pictures of the node come in, and go to the parts that show them.

import { BlockMap } from './blockmap.js';
import { Chart } from './charts.js';
import { $, attr, el, figures, list, text } from './dom.js';
import { Events } from './events.js';
import { byteRate, bytes, count, duration, named, nameOf, nothing, percent, rate, short, since } from './format.js';
import * as help from './help.js';
import { meet } from './identity.js';
import { Links } from './links.js';
import * as replicas from './replicas.js';
import './rows.js';
import { Stream, get, onToken, token } from './stream.js';
import * as tables from './tables.js';
import { boundBy, role, stateOf } from './words.js';

const every = 500; // ms between two pictures
const cells = innerWidth < 560 ? 256 : 512; // of the block map
const lateAfter = 2500; // ms without a sign of life after which the page says so

let picture = null; // the newest
let heard = 0; // when the node last gave a sign of life, by performance.now()
let live = false; // the stream is open
let why = ''; // it is not
let drawn = true; // the newest picture is on the page

// --- parts ---

const map = new BlockMap({
  box: $('map'), canvas: $('map-canvas'), focus: $('map-focus'), tip: $('map-tip'), states: $('legend-states'), chips: $('legend-peers'),
});
const links = new Links($('graph'));
const events = new Events($('events'));
const charts = [
  [new Chart($('charts'), { name: 'Received from peers', format: byteRate, why: '' }), (p) => sum(p.peers, 'in_per_s')],
  [new Chart($('charts'), { name: 'Sent to peers', format: byteRate, why: '' }), (p) => sum(p.peers, 'out_per_s')],
  [new Chart($('charts'), { name: 'Committed', format: rate, why: 'entries' }), (p) => p.status.commit_per_s ?? 0],
  [new Chart($('charts'), { name: 'Not applied here yet', format: count, why: 'entries' }), behind],
];

function sum(peers, field) {
  return (peers ?? []).reduce((n, p) => n + (p[field] ?? 0), 0);
}

/** behind is how many entries the machine here lacks. What is not here yet is counted
 * in blocks, and reckoned as entries by those that came. */
function behind({ status, sync }) {
  const known = Math.max(0, status.committed - status.applied);
  if (!sync || sync.finished || !(sync.blocks_done > 0)) return known;
  return Math.max(known, Math.round((sync.blocks_needed - sync.blocks_done) * (sync.entries / sync.blocks_done)));
}

// --- the node ---

function showHero({ status, sync }) {
  const [key, words, detail] = stateOf(status);
  attr(document.body, 'data-phase', key);
  text($('phase'), words);
  text($('detail'), detail || role(status));
  const part = key === 'catching-up' && sync ? fraction(sync) : status.replay && status.replay.of > 0 ? status.replay.index / status.replay.of : 1;
  $('phase-mark').style.setProperty('--part', String(part));
  const lag = status.committed - status.applied;
  const { replica } = status;
  const mine = replica ?? status.members.find((m) => m.self);
  figures($('figures'), [
    ['Role', status.role, mine?.right ? `may ${mine.right}` : ''],
    ['Leader', status.leader ? (status.leader === status.peer ? 'this node' : short(status.leader)) : status.term > 0 ? 'none' : nothing, nameOf(status, status.leader)],
    ...(replica ? [
      ['Parent', replica.parent ? short(replica.parent) : 'none', replica.parent_name ?? ''],
      ['Lag', replica.heads > 0 ? duration(status.lag_ns ?? 0) : nothing, `stale above ${duration(replica.max_lag_ns)}`],
    ] : [['Term', status.term > 0 ? count(status.term) : nothing, '']]),
    ['Committed', count(status.committed), rate(status.commit_per_s ?? NaN)],
    ['Applied', count(status.applied), lag > 0 ? `${count(lag)} behind` : 'all'],
    ['Blocks', count(status.blocks), bytes(status.disk_bytes) + (status.begin > 0 ? `, from index ${count(status.begin + 1)}` : ' on disk')],
    ['State', bytes(status.state_bytes), status.keep_log < 0 ? 'the whole log is kept' : 'and its latest log'],
  ]);
}

function fraction(sync) {
  return sync.blocks_needed > 0 ? sync.blocks_done / sync.blocks_needed : 0;
}

let told = '';
function tell(words) {
  if (words === told) return;
  told = words;
  text($('said'), words);
}

// --- alerts ---

function showAlerts(alerts, now) {
  const met = new Map(); // several may have one id, about different peers
  const keyOf = ({ id }) => {
    met.set(id, (met.get(id) ?? 0) + 1);
    return `${id}/${met.get(id)}`;
  };
  list($('alerts'), alerts, keyOf, (a) => {
    const meaning = el('div', { class: 'meaning' });
    const e = el('details', { class: 'alert' }, el('summary', null, el('span', { class: 'alert-mark', 'aria-hidden': 'true' }),
      el('code', null, a.id), el('span', { class: 'alert-text' }), el('time')), meaning);
    e.addEventListener('toggle', () => {
      if (e.open) help.show(meaning, a.id);
    });
    return e;
  },
  (e, a) => {
    const [, , what, when] = e.firstChild.children;
    text(what, a.text);
    const age = since(a.since, now);
    attr(when, 'datetime', a.since);
    text(when, age < 0 ? '' : `for ${duration(Math.max(1e9, Math.floor(age / 1e9) * 1e9))}`);
  });
}

// --- the catch-up ---

function showSync({ status, sync }, now) {
  $('progress').hidden = !sync;
  $('givers-box').hidden = !sync || sync.peers.length === 0;
  $('bound').hidden = !sync || sync.finished || !sync.waiting;
  const shown = sync?.map?.states ? sync.map : status.blocks > 0 ? wholeLog(status.blocks) : null;
  for (const part of ['map', 'legend']) $(part).hidden = !shown; // a log without blocks has no map
  if (shown) map.set(shown, shown === sync?.map ? sync.peers.map((p) => p.peer) : []);
  if (!sync) {
    text($('map-sub'), shown ? `${count(status.blocks)} blocks, all here; no catch-up since this process started` : 'no block is full yet');
    return;
  }
  meet(sync.peers.map((p) => p.peer));
  const proof = sync.root_of_blocks > 0
    ? sync.proved_by > 0 ? `each block proved against a root that ${sync.proved_by} of ${sync.voters} voters state` : 'each block proved against a pinned root'
    : 'no root is agreed yet';
  text($('map-sub'), sync.error ? `the last catch-up failed: ${sync.error}` : sync.finished ? `the last catch-up; ${proof}` : proof);
  text($('percent'), percent(sync.blocks_done, sync.blocks_needed));
  text($('percent-of'), `${count(sync.blocks_done)} of ${count(sync.blocks_needed)} ${sync.state > 0 ? 'pages of the state' : 'blocks'}`);
  figures($('progress-figures'), [
    ['Data', bytes(sync.bytes), ''],
    ...(sync.bytes_reused ? [['Fetched', bytes(sync.bytes_fetched), `${bytes(sync.bytes_reused)} reused`]] : []),
    ['Rate', byteRate(sync.bytes_per_s), ''],
    sync.finished ? ['Took', duration(sync.elapsed_ns), ''] : ['Time left', sync.left_ns < 0 ? 'not known' : duration(sync.left_ns), ''],
    ['Peers', count(sync.peers.filter((p) => p.bytes > 0).length), `of ${count(sync.peers.length)} gave`],
    ['Arrived twice', bytes(sync.bytes_doubled), ''],
  ]);
  text($('bound'), boundBy(sync));
  tables.givers($('givers'), sync);
}

/** wholeLog is the map of a log that is here. */
function wholeLog(blocks) {
  let per = 1;
  while (blocks / per > cells) per *= 2;
  const n = Math.ceil(blocks / per);
  return { blocks, blocks_per_cell: per, states: 'a'.repeat(n), givers: new Array(n).fill(-1) };
}

// --- members ---

function showMembers({ status, peers, sync }) {
  const byPeer = new Map((peers ?? []).map((p) => [p.peer, p]));
  const members = status.members.length > 0 ? status.members : connected(peers ?? [], sync);
  meet(members.map((m) => m.peer));
  meet([status.peer]);
  links.set(members, status.peer, byPeer);
  $('members-right').hidden = !members.some((m) => m.right); // the group is open
  tables.members($('members'), members, byPeer);
  const here = members.filter((m) => m.connected).length;
  const served = (peers ?? []).filter((p) => p.circuits > 0).length;
  const relays = served > 0 ? `; this node relays for ${count(served)} peers` : '';
  text($('members-sub'), status.members.length === 0 ? `who belongs to the group is not known here yet; ${count(here)} connected`
    : status.replica ? 'a replica is no member, and needs a link to its parent only'
    : `${count(here)} of ${count(status.members.length)} connected; the group wants ${count(status.target)} ${status.target === 1 ? 'voter' : 'voters'}${relays}`);
}

/** connected are the peers of the group, before its configuration is known here. */
function connected(peers, sync) {
  const leads = new Set((sync?.peers ?? []).filter((p) => p.leader).map((p) => p.peer));
  return peers.filter((p) => p.bonded).map((p) => ({ peer: p.peer, raft_id: p.peer, role: nothing, leader: leads.has(p.peer), connected: true, trails: -1 }));
}

// --- everything ---

function show() {
  drawn = true;
  if (!picture) return;
  const now = Date.now();
  const { status } = picture;
  meet(picture.sync?.peers.map((p) => p.peer) ?? []);
  text($('who-node'), named(status.peer, status.name));
  attr($('who-node'), 'title', status.peer);
  text($('who-group'), `${status.group} in ${status.network}, ${status.machine}`);
  document.title = `${stateOf(status)[1]} – ${named(status.peer, status.name)} – logmesh`;
  text($('foot'), `log ${String(status.log).slice(0, 12)}, raft id ${status.raft_id}`);
  showHero(picture);
  showAlerts(status.alerts ?? [], now);
  showSync(picture, now);
  showMembers(picture);
  replicas.see(status);
  $('mesh-card').hidden = !picture.mesh?.length;
  tables.mesh($('mesh'), picture.mesh ?? []);
  tell(`${stateOf(status)[1]}${status.phase === 'catching up' && picture.sync ? `, ${Math.floor(10 * fraction(picture.sync)) * 10} percent` : ''}`);
}

function schedule() {
  if (!drawn) return;
  drawn = false;
  requestAnimationFrame(show);
}

let ended = '';
function took({ event, data }) {
  if (event !== 'picture') return;
  const before = picture;
  picture = JSON.parse(data);
  if (before && before.boot !== picture.boot) ended = '';
  const key = `${picture.boot}/${picture.sync?.session}/${picture.sync?.finished}`;
  if (key !== ended) {
    ended = key;
    showSessions();
  }
  schedule();
}

async function showSessions() {
  try {
    const answer = await get('v1/sync?cells=16');
    if (!answer.ok) return;
    const all = (await answer.json()).last ?? [];
    for (const s of all) meet(s.peers.map((p) => p.peer));
    tables.sessions($('sessions'), all);
  } catch { /* the stream tells that the node is away; the list comes with its return */ }
}

function linked(state) {
  live = state === 'open';
  if (live) heard = performance.now();
  else why = state;
  showLink();
}

/** showLink says whether what is seen is now, or how old it is. */
function showLink() {
  const silent = performance.now() - heard;
  const away = !live && (heard === 0 || silent > lateAfter);
  const state = live || !away ? (heard === 0 ? 'opening' : 'live') : 'away';
  attr(document.body, 'data-link', state);
  if (state === 'live') text($('link-text'), 'live');
  else if (state === 'opening') text($('link-text'), 'connecting');
  else if (why.startsWith('the node answers')) text($('link-text'), why.split(':')[0]);
  else text($('link-text'), heard === 0 ? 'no answer' : `no answer for ${count(Math.floor(silent / 1000))} s`);
  attr($('link'), 'title', live ? '' : why);
  if (!picture) text($('detail'), why);
  if (state === 'away') tell('the node does not answer');
}

setInterval(() => {
  showLink();
  if (document.hidden) return;
  const now = Date.now();
  for (const [chart, of] of charts) {
    if (live && picture) chart.add(now, of(picture));
    chart.draw(now);
  }
}, 1000);

// --- the token ---

onToken((wrong, why) => new Promise((done) => {
  const dialog = $('token');
  const file = 'the content of the file that the node was started with: --http-token-file';
  if (why === null) text($('token-why'), wrong ? `That token is not the one. It is ${file}.` : `It is ${file}. It is kept in this tab only.`);
  else text($('token-why'), wrong ? why : `It is one that an operator made with logmesh token new NAME, or ${file}. It is kept in this tab only.`);
  $('token-value').value = '';
  dialog.addEventListener('cancel', (e) => e.preventDefault(), { once: false });
  $('token-form').addEventListener('submit', (e) => {
    e.preventDefault();
    dialog.close();
    done($('token-value').value.trim());
  }, { once: true });
  dialog.showModal();
}));

$('api').addEventListener('click', async (e) => {
  if (!token()) return;
  e.preventDefault(); // a link cannot send the token
  try {
    location.assign(URL.createObjectURL(await (await get('v1/openapi.json')).blob()));
  } catch { /* the page says that the node is away */ }
});

// --- the theme ---

const themes = ['auto', 'light', 'dark'];

function showTheme() {
  const now = document.documentElement.dataset.theme ?? 'auto';
  text($('theme-text'), now);
  attr($('theme'), 'aria-label', `Theme: ${now}. Change it`);
  map.themed();
}

$('theme').addEventListener('click', () => {
  const now = document.documentElement.dataset.theme ?? 'auto';
  const next = themes[(themes.indexOf(now) + 1) % themes.length];
  if (next === 'auto') delete document.documentElement.dataset.theme;
  else document.documentElement.dataset.theme = next;
  try {
    localStorage.setItem('logmesh-theme', next);
  } catch { /* it holds for this page then */ }
  showTheme();
});
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', showTheme);

showTheme();
new Stream(() => `v1/live?cells=${cells}&every=${every}ms`, took, linked);
new Stream(() => 'v1/events?after=0', (e) => events.took(e), () => {}, () => events.resume());
