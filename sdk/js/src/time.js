// Ids, clocks and pauses.

export const environment = /** @type {any} */ (globalThis);

/** Bun, Deno and Cloudflare's workers also claim a version of Node.js. */
export const isNodeJs =
  Boolean(environment.process?.versions?.node) && !/^(Bun|Deno|Cloudflare)/.test(environment.navigator?.userAgent);

/** Returns the real clock and timers of Node.js. A test's fake ones would stop all retries, timeouts and renewals.
 *  Elsewhere, and if they are fakes already, the client uses whichever the program has at the time. */
function findTimers() {
  if (!isNodeJs) return environment;
  const { process } = environment;
  const { setTimeout, clearTimeout, setImmediate } = process.getBuiltinModule?.('node:timers') ?? environment;
  const { performance } = process.getBuiltinModule?.('node:perf_hooks') ?? environment;
  const isFake = setTimeout.name !== 'setTimeout' || 'clock' in setTimeout;
  return isFake ? environment : { setTimeout, clearTimeout, setImmediate, performance };
}

const timers = findTimers();

/** Returns the milliseconds of a monotonic clock. @returns {number} */
export const now = () => timers.performance.now();

// One call for many random numbers takes hardly longer than a call for one.
const randomWords = new Uint32Array(128);
let randomWordsLeft = 0;

/** Returns 32 random bits. */
function randomWord() {
  // Node.js 18 has no global crypto. Its Math.random() is seeded well enough to keep ids apart.
  if (!environment.crypto) return (Math.random() * 2 ** 32) >>> 0;
  if (randomWordsLeft === 0) randomWordsLeft = environment.crypto.getRandomValues(randomWords).length;
  return randomWords[--randomWordsLeft];
}

const ID_PART = 2 ** 40;
const ID_CODES = Array.from('0123456789ABCDEFGHJKMNPQRSTVWXYZ', (digit) => digit.charCodeAt(0));
/** The time and the two random halves of the last ULID. Numbers are several times faster than one bigint. */
const lastId = { time: 0, high: 0, low: 0 };

/** @param {number[]} codes @param {number} part @param {number} digits */
function appendIdDigits(codes, part, digits) {
  for (let unit = 32 ** (digits - 1); unit >= 1; unit /= 32) codes.push(ID_CODES[(part / unit) & 31]);
}

/** Returns a ULID that is greater than the one before, by 64 random bits. */
export function newId() {
  const time = Date.now();
  if (time > lastId.time) Object.assign(lastId, { time, high: 0, low: 0 });
  const word = randomWord();
  const low = lastId.low + (word & 0xff) * 2 ** 32 + randomWord() + 1;
  const high = lastId.high + (word >>> 8) + Number(low >= ID_PART);
  lastId.time += Number(high >= ID_PART);
  lastId.high = high >= ID_PART ? high - ID_PART : high;
  lastId.low = low >= ID_PART ? low - ID_PART : low;

  /** @type {number[]} */
  const codes = [];
  appendIdDigits(codes, lastId.time, 10);
  appendIdDigits(codes, lastId.high, 8);
  appendIdDigits(codes, lastId.low, 8);
  return String.fromCharCode(...codes);
}

/** Returns a function that tells the milliseconds since now. It uses two clocks, since the monotonic one may stand
 *  still while the machine sleeps, and the other one may be set back. */
export function stopwatch(monotonic = now()) {
  const wall = Date.now();
  return () => Math.max(now() - monotonic, Date.now() - wall);
}

/** @type {WeakMap<AbortSignal, Set<() => void>>} */
const abortListeners = new WeakMap();

/** Calls `listener` at an abort, until the returned function is called. Many calls may share a signal. It gets only
 *  one listener of its own, since Node.js warns of more than ten, and searches them all to add one.
 *  @param {AbortSignal} signal @param {() => void} listener */
export function onAbort(signal, listener) {
  const listeners = abortListeners.get(signal) ?? new Set();
  if (listeners.size === 0) {
    abortListeners.set(signal, listeners);
    signal.addEventListener('abort', callAbortListeners);
  }
  listeners.add(listener);
  return () => {
    if (listeners.delete(listener) && listeners.size === 0) signal.removeEventListener('abort', callAbortListeners);
  };
}

/** @this {AbortSignal} */
function callAbortListeners() {
  for (const listener of abortListeners.get(this) ?? []) listener();
}

/** Passes an abort on to the controller, until the returned function is called.
 *  @param {AbortSignal | undefined} signal @param {AbortController} controller */
export function forwardAbort(signal, controller) {
  const abort = () => controller.abort(signal?.reason);
  if (signal?.aborted) abort();
  return signal ? onAbort(signal, abort) : () => {};
}

/** Node.js warns of a negative time, and fires a longer timer at once.
 *  @param {() => void} callback @param {number} ms @returns {ReturnType<typeof setTimeout>} */
export const startTimer = (callback, ms) => timers.setTimeout(callback, Math.min(Math.max(ms, 0), 2 ** 31 - 1));

/** @param {ReturnType<typeof setTimeout> | undefined} timer */
export const stopTimer = (timer) => timers.clearTimeout(timer);

/** @type {Promise<void> | undefined} */
let sharedTask;

/** Resolves after all pending microtasks, without a timer's delay. In Node.js, callers of one turn continue together,
 *  so their requests leave in one write. @returns {Promise<void>} */
export function nextTask() {
  if (timers !== environment && timers.setImmediate) {
    return (sharedTask ??= new Promise((resolve) => timers.setImmediate(() => resolve((sharedTask = undefined)))));
  }
  if (!environment.MessageChannel) return pause(0);
  return new Promise((resolve) => {
    const { port1, port2 } = new MessageChannel();
    const end = () => resolve(port1.close());
    port1.onmessage = end;
    port2.postMessage(0);
  });
}

/** Ends early if the signal is aborted. @param {number} ms @param {AbortSignal} [signal] @returns {Promise<void>} */
export function pause(ms, signal) {
  return new Promise((resolve) => {
    const end = () => {
      stopTimer(timer);
      unlink?.();
      resolve();
    };
    const timer = startTimer(end, signal?.aborted ? 0 : ms);
    const unlink = signal && onAbort(signal, end);
  });
}

/** The pause is random, so that clients that have failed together do not retry together. @param {number} failures */
export const backoffMs = (failures, firstMs = 5, longestMs = 250) =>
  Math.min(firstMs * 2 ** failures, longestMs) * (0.5 + Math.random());

/** Bundlers must not see the module's name. @param {string} name */
export const loadBuiltin = (name) =>
  environment.process.getBuiltinModule?.(name) ?? import(/* webpackIgnore: true */ /* @vite-ignore */ name);
