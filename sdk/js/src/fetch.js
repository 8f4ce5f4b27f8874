// The transport of browsers and workers, and of programs that have changed fetch().

import { NoResponse, isRefusedHandshake, timeoutError } from './errors.js';
import { needsNewConnection } from './failures.js';
import { environment, forwardAbort, isNodeJs, now, startTimer, stopTimer } from './time.js';

/** @import { Transport } from './request.js' */

// Node.js keeps the dispatcher of fetch() under these names, one for each version of its interface.
const DISPATCHER_1 = Symbol.for('undici.globalDispatcher.1');
const DISPATCHER_2 = Symbol.for('undici.globalDispatcher.2');
const DISPATCHER_TIMEOUT_SECONDS = 300;
const CLOSE_FOR_MS = 1000; // longer than the pause before a retry

// Node.js, Bun and Deno each have their own way to say that no connection was made.
const UNSENT_CODES = ['ECONNREFUSED', 'ENOTFOUND', 'EAI_AGAIN', 'UND_ERR_CONNECT_TIMEOUT', 'ConnectionRefused'];
const UNSENT_MESSAGE = /^bad port$|^connect E|: client error \(Connect\)/;

/** The usual dispatcher, without its own timeouts. */
const patientDispatcher = {
  /** @param {object} options @param {any} handler */
  dispatch(options, handler) {
    const usual = (handler.onRequestStart && environment[DISPATCHER_2]) || environment[DISPATCHER_1];
    return usual.dispatch({ ...options, headersTimeout: 0, bodyTimeout: 0 }, handler);
  },
};

/** @param {any} error */
function fetchFailure(error) {
  const cause = error?.cause ?? error ?? new Error('fetch() has failed.');
  const isUnsent = UNSENT_CODES.includes(cause.code) || UNSENT_MESSAGE.test(cause.message) || isRefusedHandshake(cause);
  return new NoResponse(cause, !isUnsent);
}

/** @type {object | undefined} */
let cacheOptions;

/** Returns the options that keep a framework from caching a response. Browsers need none, since they obey the node's
 *  Cache-Control. Some runtimes throw at `cache`, and React Native would add a parameter to the URL. */
function findCacheOptions() {
  // Next.js passes its internal requests on untouched. With `cache` alone, no page that reads could be static.
  const forNext = { next: { internal: true } };
  try {
    const isSupported = new Request('http://node', { cache: 'no-store' }).cache === 'no-store';
    return isSupported && !environment.location ? { ...forNext, cache: 'no-store' } : forNext;
  } catch {
    return forNext;
  }
}

/** fetch() cannot drop a connection. So after a node has failed, each request to its address closes the connection
 *  that it gets, until this time. @type {Map<string, number>} */
const closesUntil = new Map();

/** A page's GET to another origin needs a preflight request only if it has headers. A proxy may refuse that request,
 *  so the preference of fields_since.js must not be its only cause.
 *  @param {string} node @param {string} method @param {Map<string, string>} headers */
function headersToSend(node, method, headers) {
  const page = environment.location;
  const hasNoOther = method === 'GET' && headers.size === 1 && headers.get('Prefer')?.startsWith('fields-since=');
  return hasNoOther && page?.origin && new URL(node, page.href).origin !== page.origin ? [] : headers;
}

/** @type {Transport} */
export const fetchTransport = {
  quickCallsMax: 64,
  lockCallsMax: environment.location ? 2 : 24, // A browser has six connections to a node, and the commits need some.

  async send(node, { method, path, headers, body, lane, browser }, seconds, signal, attempt) {
    const controller = new AbortController();
    const unlink = forwardAbort(signal, controller);
    if (attempt) attempt.abandon = controller.abort.bind(controller);
    const timer = startTimer(() => controller.abort(timeoutError(seconds)), seconds * 1000);
    const closes = now() < (closesUntil.get(node) ?? 0);
    try {
      const sent = headersToSend(node, method, headers);
      const response = await (browser?.fetch ?? fetch)(node + path, {
        method,
        headers: { ...Object.fromEntries(sent), ...(closes && { Connection: 'close' }) },
        body,
        // fetch() would drop the token in a redirect. Browsers do not show where a redirect leads.
        redirect: environment.location ? 'follow' : 'manual',
        signal: controller.signal,
        ...(cacheOptions ??= findCacheOptions()),
        ...(lane === 'urgent' && { priority: 'high' }),
        ...(seconds > DISPATCHER_TIMEOUT_SECONDS && { dispatcher: patientDispatcher }),
      });
      const text = browser?.isStream && response.ok ? '' : await response.text();
      const received = { status: response.status, headers: response.headers, text };
      if (isNodeJs && needsNewConnection(received)) closesUntil.set(node, now() + CLOSE_FOR_MS);
      // A browser has followed a redirect by itself. A status page's 200 must not count as a success.
      if (response.redirected && !new URL(response.url).pathname.endsWith(path.split('?')[0])) {
        return { status: 303, headers: new Headers({ Location: response.url }), text: '' };
      }
      return received;
    } catch (error) {
      throw fetchFailure(error);
    } finally {
      stopTimer(timer);
      unlink();
    }
  },
};

/** Node.js makes an Agent without options when fetch() is first used. @param {any} dispatcher */
function isDefaultDispatcher(dispatcher) {
  if (!dispatcher) return true;
  if (dispatcher.constructor?.name !== 'Agent') return false;
  const hidden = (/** @type {string} */ name) =>
    dispatcher[Object.getOwnPropertySymbols(dispatcher).find(({ description }) => description === name) ?? ''];
  const isUnset = (/** @type {unknown} */ value) => value === undefined || value === Infinity;
  return (
    dispatcher.dispatch === Object.getPrototypeOf(dispatcher).dispatch &&
    hidden('factory')?.name === 'defaultFactory' &&
    Object.values(hidden('options') ?? {}).every(isUnset)
  );
}

/** @type {{fetch?: unknown, dispatcher?: unknown, isPlain?: boolean}} */
let lastSeen = {};

/** Returns whether fetch() is that of Node.js, with no wrapper, dispatcher or proxy. Only then do sockets reach the
 *  same nodes in the same way. Programs change these at any time, so every call asks. */
export function hasPlainNodeFetch() {
  const { fetch } = environment;
  if (!fetch) return isNodeJs; // as in Jest's jsdom
  const dispatcher = environment[DISPATCHER_2] ?? environment[DISPATCHER_1];
  if (fetch !== lastSeen.fetch || dispatcher !== lastSeen.dispatcher) {
    const isOfNode = /lazyUndici\(|internal\/deps\/undici/.test(String(fetch));
    lastSeen = { fetch, dispatcher, isPlain: isOfNode && isDefaultDispatcher(dispatcher) };
  }
  return lastSeen.isPlain;
}
