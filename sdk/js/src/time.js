// Ids, clocks and pauses.

export const environment = /** @type {any} */ (globalThis);

let lastId = 0n;

/** Returns a ULID that is greater than the one before. */
export function newId() {
  // Node.js 18 has no global crypto. Its Math.random() is seeded well enough to keep ids apart.
  const weak = () => (Math.random() * 2 ** 32) >>> 0;
  const [high, low] = environment.crypto?.getRandomValues(new Uint32Array(2)) ?? [weak(), weak()];
  const time = BigInt(Date.now()) << 80n;
  lastId = (time > lastId ? time : lastId) + (BigInt(high) << 32n) + BigInt(low) + 1n;
  let id = '';
  for (const digit of lastId.toString(32)) id += '0123456789ABCDEFGHJKMNPQRSTVWXYZ'[parseInt(digit, 32)];
  return id.padStart(26, '0');
}

/** Returns a function that tells the milliseconds since now. It uses two clocks, since the monotonic one may stand
 *  still while the machine sleeps, and the other one may be set back. */
export function stopwatch() {
  const [monotonic, wall] = [performance.now(), Date.now()];
  return () => Math.max(performance.now() - monotonic, Date.now() - wall);
}

/** Passes an abort on to the controller, until the returned function is called.
 *  @param {AbortSignal | undefined} signal @param {AbortController} controller */
export function forwardAbort(signal, controller) {
  const abort = () => controller.abort(signal?.reason);
  if (signal?.aborted) abort();
  signal?.addEventListener('abort', abort);
  return () => signal?.removeEventListener('abort', abort);
}

/** Ends early if the signal is aborted. @param {number} ms @param {AbortSignal} [signal] @returns {Promise<void>} */
export function pause(ms, signal) {
  return new Promise((resolve) => {
    const end = () => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', end);
      resolve();
    };
    const timer = setTimeout(end, signal?.aborted ? 0 : ms);
    signal?.addEventListener('abort', end);
  });
}

/** The pause is random, so that clients that have failed together do not retry together. @param {number} failures */
export const backoffMs = (failures) => Math.min(5 * 2 ** failures, 250) * (0.5 + Math.random());
