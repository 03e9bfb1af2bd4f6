// Server-sent events over fetch: EventSource cannot send a token in a header.

const firstWait = 500; // ms before a second attempt; doubles up to lastWait
const lastWait = 8000;
const silence = 5000; // ms without a byte after which the node is asked whether it lives
const patience = 3000; // ms that it may take to answer that

const tokenKey = `logmesh-token${location.pathname}`; // a proxy can serve several nodes under one name
let asking = null; // the one question for a token that is open

/** token is the one that opens the node; empty: none was asked for. */
export function token() {
  try {
    return sessionStorage.getItem(tokenKey) ?? '';
  } catch {
    return ''; // storage is forbidden: a token would be asked for again
  }
}

let askToken = null;

/** onToken says how a token is asked for: ask(wrong, why), where wrong tells that one was refused. why is null in an open
 * group. In a restricted one, which has tokens of its own, it is what the node said. */
export function onToken(ask) {
  askToken = ask;
}

async function newToken(refused, why) {
  if (token() !== refused) return; // another request has asked meanwhile
  asking ??= askToken(refused !== '', why).then((t) => {
    sessionStorage.setItem(tokenKey, t);
    asking = null;
  });
  await asking;
}

/** get is fetch of this node's API with the token, asked for once when it is needed. path
 * begins at the page, which a proxy may serve under any path. */
export async function get(path, options = {}) {
  for (;;) {
    const sent = token();
    const headers = { ...options.headers };
    if (sent) headers.Authorization = `Bearer ${sent}`;
    const answer = await fetch(path, { ...options, headers, cache: 'no-store', redirect: 'error' });
    const challenge = answer.headers.get('WWW-Authenticate') ?? '';
    const scoped = answer.status === 403 && challenge.includes('insufficient_scope'); // the token is for a part of the data
    if ((answer.status !== 401 && !scoped) || !/^bearer\b/i.test(challenge)) return answer; // a proxy may want a login instead
    const { error, hint } = await answer.json().catch(() => ({}));
    await newToken(sent, scoped || /\bscope=/.test(challenge) ? [error, hint].filter(Boolean).join('; ') : null);
  }
}

/** parse reads a body of server-sent events and hands each to took({event, data, id}). */
async function parse(body, alive, took) {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  let one = { event: 'message', data: [], id: undefined };
  for (;;) {
    const { value, done } = await reader.read();
    if (done) return;
    alive();
    const lines = (rest + value).split(/\r\n|\n/);
    rest = lines.pop();
    for (const line of lines) {
      if (line === '') {
        if (one.data.length > 0) took({ event: one.event, data: one.data.join('\n'), id: one.id });
        one = { event: 'message', data: [], id: undefined };
        continue;
      }
      const colon = line.indexOf(':');
      const name = colon < 0 ? line : line.slice(0, colon);
      const text = colon < 0 ? '' : line.slice(colon + 1).replace(/^ /, '');
      if (name === 'data') one.data.push(text);
      else if (name === 'event') one.event = text;
      else if (name === 'id') one.id = text;
    }
  }
}

/** Stream keeps one open while the page is seen, and opens it again, with back-off,
 * when it ends. It rests while the page is hidden. */
export class Stream {
  /** path() is asked for at each attempt; took gets each event; state gets 'open' with
   * each sign of life, or a reason for there being none. */
  constructor(path, took, state, resume = () => ({})) {
    Object.assign(this, { path, took, state, resume, wait: firstWait, heard: 0 });
    this.stop = new AbortController();
    document.addEventListener('visibilitychange', () => this.seen());
    this.run();
  }

  seen() {
    if (document.hidden) this.stop.abort();
    else {
      this.wait = firstWait;
      this.wake?.();
    }
  }

  async run() {
    for (;;) {
      if (document.hidden) await new Promise((go) => (this.wake = go));
      this.stop = new AbortController();
      const watch = setInterval(() => this.look(), 1000);
      const why = await this.once().catch((e) => e.message || String(e));
      clearInterval(watch);
      this.stop.abort();
      if (document.hidden) continue;
      this.state(why);
      await this.rest();
    }
  }

  /** rest waits before the next attempt, less if the page comes back to sight. */
  async rest() {
    const ms = this.wait * (0.75 + Math.random() / 2);
    this.wait = Math.min(2 * this.wait, lastWait);
    await new Promise((go) => {
      this.wake = go;
      setTimeout(go, ms);
    });
  }

  /** once opens the stream and reads it to its end, and says why it ended. */
  async once() {
    this.heard = performance.now(); // from now on it is waited for
    const answer = await get(this.path(), { headers: { Accept: 'text/event-stream', ...this.resume() }, signal: this.stop.signal });
    if (!answer.ok) {
      const { error, hint } = await answer.json().catch(() => ({})); // a proxy may answer itself
      return [`the node answers ${answer.status}`, error, hint].filter(Boolean).join(': ');
    }
    await parse(answer.body, () => this.alive(), (e) => {
      this.wait = firstWait;
      this.took(e);
    });
    return 'the node closed the stream';
  }

  /** alive notes a sign of life. */
  alive() {
    this.heard = performance.now();
    this.state('open');
  }

  /** look asks a node that is silent whether it lives: a picture comes only when
   * something has changed. */
  async look() {
    if (this.looking || asking || performance.now() - this.heard < silence) return;
    this.looking = true;
    const late = AbortSignal.timeout(patience);
    try {
      const answer = await get('livez', { signal: late });
      await answer.body?.cancel();
      this.alive();
    } catch {
      this.stop.abort(new Error('the node does not answer'));
    }
    this.looking = false;
  }
}
