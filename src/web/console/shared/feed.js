// What changes, as it changes: GET /v1/changes, followed from one node to the next, while somebody sees the
// page.
//
// A browser has six connections for a node, and all its windows share them. So two windows keep a stream open, and the
// others ask for changes once a second.

import { ask, isAboutField, isRefusal, pause, Problem } from './request.js';
import { queryText } from './route.js';

const AGAIN_MS = 1000;
const STREAMS = 2;
const SLICE_MS = 20; // of a flood of changes, after which the page handles the user's input
const SILENCE_MS = 40000; // a stream on which nothing happens tells its position every 15 s

const news = new EventTarget();

/** Gives a change to whoever looks at the document. @param {Change} change */
export const publish = (change) => news.dispatchEvent(new CustomEvent('change', { detail: change }));

/** @param {(change: Change) => void} listener @param {AbortSignal} signal */
export const onChange = (listener, signal) =>
  news.addEventListener('change', (event) => listener(/** @type {CustomEvent} */ (event).detail), { signal });

/** @param {ReadableStream<Uint8Array>} body */
export async function* linesOf(body) {
  const reader = body.pipeThrough(/** @type {any} */ (new TextDecoderStream())).getReader();
  let rest = '';
  for (;;) {
    const { done, value } = await reader.read();
    if (done) break;
    const lines = (rest + value).split('\n');
    rest = lines.pop() ?? '';
    yield* lines;
  }
  if (rest) yield rest;
}

const shown = () =>
  new Promise((resolve) => {
    if (!document.hidden) resolve(undefined);
    else document.addEventListener('visibilitychange', resolve, { once: true });
  });

/** Runs `work` with true if this window may keep a stream open. A page that came from another host over plain HTTP has
 * no navigator.locks, so it never may. @param {(isOpen: boolean) => Promise<void>} work */
async function inTurn(work) {
  for (let place = 1; place <= STREAMS && navigator.locks; place++) {
    const isDone = await navigator.locks.request(`stream ${place}`, { ifAvailable: true }, async (lock) => {
      if (lock) await work(true);
      return lock !== null;
    });
    if (isDone) return;
  }
  await work(false);
}

/**
 * Gives every change to `take`, until `signal` aborts or `take` returns false.
 * @param {Pairs} query collection and conditions
 * @param {string} since a position
 * @param {AbortSignal} signal
 * @param {(change: Change) => boolean | void} take
 * @param {boolean} [mayStream] false leaves the streams to others
 */
export async function follow(query, since, signal, take, mayStream = true) {
  let position = since;
  let isOver = false;
  const fieldsSince = Number(since.split('-')[1]);

  /** Reads up to the next position, or, if the stream is to stay open, to its end. @param {boolean} isOpen */
  const pass = async (isOpen) => {
    if (document.hidden) return; // the window was hidden while it waited for the lock
    const end = new AbortController();
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    let silence;
    const hear = () => {
      clearTimeout(silence);
      silence = setTimeout(() => end.abort(), SILENCE_MS);
    };
    document.addEventListener('visibilitychange', () => end.abort(), { signal: end.signal });
    try {
      const path = `/v1/changes${queryText([...query, ['since', position]])}`;
      const headers = { Accept: 'application/x-ndjson' };
      const ended = AbortSignal.any([signal, end.signal]);
      const { body } = await ask(path, { headers, signal: ended, isQuiet: true, fieldsSince });
      hear();
      let slice = performance.now();
      for await (const line of linesOf(/** @type {ReadableStream<Uint8Array>} */ (body))) {
        if (performance.now() - slice > SLICE_MS) {
          hear();
          await pause(0);
          slice = performance.now();
        }
        ended.throwIfAborted(); // lines that were read before belong to a list that is no longer shown
        if (!line.trim()) continue;
        const change = { ...JSON.parse(line), line };
        if (change.problem) throw new Problem(change.problem.status, change.problem.detail, change.problem);
        if (change.position) position = change.position;
        else isOver = take(change) === false;
        if (isOver || (change.position && !isOpen)) return;
      }
    } catch (error) {
      // The node has gone, or nobody looks: it goes on from the same position. Where the token has ended, all begins
      // anew, and the user is asked for another one. A list that names a field which has changed must
      // not look live.
      const isFinal = isRefusal(error) || isAboutField(error);
      if (isFinal) isOver = take({ reset: true, refusal: /** @type {Problem} */ (error).code }) === false;
    } finally {
      clearTimeout(silence);
      end.abort();
    }
  };

  while (!signal.aborted && !isOver) {
    await shown();
    await (mayStream ? inTurn(pass) : pass(false));
    if (!signal.aborted && !isOver && !document.hidden) await pause(AGAIN_MS);
  }
}
