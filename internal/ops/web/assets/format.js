// Numbers, times and ids as people read them. Bytes are decimal, as the command line
// has them: 1 MB is a million bytes.

const whole = new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 });
const clock = new Intl.DateTimeFormat('en-GB', { hour: '2-digit', minute: '2-digit', second: '2-digit', timeZoneName: 'short' });
const calendar = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short', year: 'numeric', hour: '2-digit', minute: '2-digit', timeZoneName: 'short' });

export const nothing = '–'; // for what is not known

/** count is a whole number with separators: 1,024. */
export function count(n) {
  return Number.isFinite(n) ? whole.format(n) : nothing;
}

/** scaled is n with three significant digits and the unit that fits. */
function scaled(n, units) {
  let i = 0;
  while (n >= 999.5 && i < units.length - 1) {
    n /= 1000;
    i++;
  }
  const digits = i === 0 || n >= 99.95 ? 0 : n >= 9.995 ? 1 : 2;
  return `${n.toFixed(digits)}\u00a0${units[i]}`;
}

/** bytes is an amount of data: 31.2 MB. */
export function bytes(n) {
  return Number.isFinite(n) ? scaled(n, ['B', 'kB', 'MB', 'GB', 'TB']) : nothing;
}

/** byteRate is data per second: 31.2 MB/s. */
export function byteRate(n) {
  return Number.isFinite(n) ? bytes(n) + '/s' : nothing;
}

/** rate is things per second, without their name: 1,240/s. */
export function rate(n) {
  if (!Number.isFinite(n)) return nothing;
  return (n > 0 && n < 9.95 ? n.toFixed(1) : whole.format(n)) + '/s';
}

/** duration is a time of nanoseconds: 340 ms, 9.2 s, 1 min 20 s, 2 h 5 min; negative: not known. */
export function duration(ns) {
  if (!Number.isFinite(ns) || ns < 0) return nothing;
  const s = ns / 1e9;
  if (s < 0.9995) return `${Math.round(s * 1000)}\u00a0ms`;
  if (s < 9.95) return `${s.toFixed(1)}\u00a0s`;
  if (s < 59.5) return `${Math.round(s)}\u00a0s`;
  const r = Math.round(s);
  if (r < 3600) return `${Math.floor(r / 60)}\u00a0min ${r % 60}\u00a0s`;
  return `${Math.floor(r / 3600)}\u00a0h ${Math.floor((r % 3600) / 60)}\u00a0min`;
}

/** roundTrip is a short time of nanoseconds: 0.35 ms; 0: not known. */
export function roundTrip(ns) {
  if (!(ns > 0)) return nothing;
  const ms = ns / 1e6;
  return `${ms < 0.995 ? ms.toFixed(2) : ms < 9.95 ? ms.toFixed(1) : whole.format(ms)}\u00a0ms`;
}

/** percent is part of all, never 100 before all is there. */
export function percent(part, all) {
  if (!(all > 0)) return '0\u00a0%';
  const p = Math.floor((1000 * part) / all) / 10;
  return `${p >= 99.95 || p === 0 ? Math.floor(p) : p.toFixed(1)}\u00a0%`;
}

/** short is the end of a peer's id, as every logmesh tool shows it. */
export function short(peer) {
  return peer ? '…' + String(peer).slice(-6) : nothing;
}

/** named is a peer's short id with its name. The marks keep a name that runs from right to left from moving the text around it. */
export function named(peer, name) {
  return name ? `${short(peer)} (\u2068${name}\u2069)` : short(peer);
}

/** nameOf is the name of a member, or an empty string. */
export function nameOf(status, peer) {
  return status.members.find((m) => m.peer === peer)?.name ?? '';
}

/** time is the hour of an RFC 3339 time, here, with the zone. */
export function time(text) {
  const t = new Date(text);
  return Number.isNaN(t.getTime()) ? nothing : clock.format(t);
}

/** date is the day and minute of an RFC 3339 time, here, with the zone. */
export function date(text) {
  const t = new Date(text);
  return Number.isNaN(t.getTime()) ? nothing : calendar.format(t);
}

/** since is how long ago an RFC 3339 time was, at the time now (ms): nanoseconds. */
export function since(text, now) {
  const t = Date.parse(text);
  return Number.isNaN(t) ? -1 : Math.max(0, now - t) * 1e6;
}

/** blocks names the range of blocks of a cell: "blocks 1,024–1,151". */
export function blocks(from, to) {
  return from === to ? `block ${count(from)}` : `blocks ${count(from)}–${count(to)}`;
}
