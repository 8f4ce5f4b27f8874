// Checks the arguments of a request, and makes what all its attempts share.

import { stringify } from './json.js';
import { environment, newId } from './time.js';

/** @import * as api from '../coracle.js' */

/** Calls of different lanes share no connection, so that slow calls do not hold back quick ones.
 *
 *  read, write   of one document, or a transaction; these are pipelined
 *  lock          reads that may wait for document locks; each has its own connection
 *  slow          lists, changes by filter, large bodies, and all else
 *  poll, urgent  long polls, and renewals of locks; they take no place
 *
 *  @typedef {'read' | 'write' | 'lock' | 'slow' | 'poll' | 'urgent'} Lane */

/** The client's own calls have more options. `lane` overrides the lane that method and path suggest. `encoded`
 *  is a body that is sent as it is. With `raw`, the body of a successful response stays text. `shape` overrides
 *  shapeOf(). With `callerRepeats`, a request leaves a silent node although it has no retries of its own.
 *  `onLeave` is called when it does so. `mayBeHidden` says that a proxy may never pass the path on, so only
 *  a node's own errors are retried. The console passes `browser`.
 *  @typedef {api.RequestOptions & {lane?: Lane, encoded?: string, raw?: boolean, shape?: string,
 *    callerRepeats?: boolean, mayBeHidden?: boolean, onLeave?: () => void, browser?: Browser}} Options */

/** `fetch` makes each attempt, in place of the global function. With `isStream`, it reads the body of a success itself.
 *  @typedef {{fetch: (url: string, init: RequestInit) => Promise<Response>, isStream?: boolean}} Browser */

/** The names of `headers` are spelled like Content-Type. No path or header holds anything that could end a line.
 *  @typedef {object} Prepared
 *  @property {string} method
 *  @property {string} path
 *  @property {Map<string, string>} headers
 *  @property {string | undefined} body
 *  @property {Lane} lane
 *  @property {boolean} isWrite
 *  @property {Browser | undefined} browser */

/** @typedef {{status: number, headers: Headers, text: string}} Received */

/** The transport sets `abandon`, which makes the attempt fail. A signal for each attempt would cost more.
 *  @typedef {{index: number, leavesUntil: number, isLeft: boolean, abandon?: (cause: Error) => void}} Attempt */

/** `send` makes one attempt. It rejects with `NoResponse`, also after an abort.
 *  @typedef {object} Transport
 *  @property {number} quickCallsMax of the lanes `read` and `write`, each
 *  @property {number} lockCallsMax of the lane `lock`
 *  @property {(node: string, request: Prepared, seconds: number, signal?: AbortSignal, attempt?: Attempt) =>
 *    Promise<Received>} send */

const METHODS = new Set(['GET', 'PUT', 'POST', 'PATCH', 'DELETE', 'HEAD', 'OPTIONS']);
const QUICK_BODY_MAX = 64 * 1024;
const QUICK_PATH_MAX = 4096; // a node closes the connection of a path that is too long
const DOCUMENT_PATH = /^\/v1\/collections\/[^/?]+\/[^/?]+(?:\?|$)/;
const POST_PATH = /^\/v1\/(?:collections\/[^/?]+|transactions)(?:\?|$)/;
const UNUSUAL_PATH = /^(?!\/)|[^\w%/?&=:,.~!*'()+-]|\/(?:\.|%2e)/i;

const USUAL_HEADERS = ['Prefer', 'If-Match', 'If-None-Match', 'Idempotency-Key', 'Content-Type'];
// The transport sets the former itself. The latter would change how the connection works.
const IGNORED_HEADERS = ['Host', 'Content-Length', 'Connection', 'Accept-Encoding'];
const REFUSED_HEADERS = ['Transfer-Encoding', 'Keep-Alive', 'Upgrade', 'Expect'];

/** @param {unknown} method */
function checkedMethod(method) {
  const name = String(method).toUpperCase();
  if (!METHODS.has(name)) throw new TypeError(`The method must be one of ${[...METHODS].join(', ')}.`);
  return name;
}

/** Escapes a path as fetch() does. @param {unknown} path */
function escapedPath(path) {
  if (typeof path !== 'string' || !/^(?:[/?][^\0-\x1f]*)?$/.test(path)) {
    throw new TypeError('A path begins with "/", and has no control characters. Use encodeURIComponent() for ids.');
  }
  const { pathname, search } = new URL(`http://node${path}`);
  return pathname + search;
}

/** @param {string} given */
function headerName(given) {
  const name = String(given).toLowerCase().replace(/\b[a-z]/g, (letter) => letter.toUpperCase());
  if (/^[\w!#$%&'*+.^`|~-]+$/.test(given) && !REFUSED_HEADERS.includes(name)) return name;
  throw new TypeError(`A request cannot have the header ${JSON.stringify(given)}.`);
}

/** No message quotes a value, which may be a secret. @param {Map<string, string>} headers
 *  @param {string} given @param {unknown} value */
function addHeader(headers, given, value) {
  const name = USUAL_HEADERS.includes(given) ? given : headerName(given);
  const asksForDefault = (value ?? null) === null && (name === 'Idempotency-Key' || name === 'Content-Type');
  if (asksForDefault || IGNORED_HEADERS.includes(name)) return;
  const isText = ['string', 'number', 'bigint', 'boolean'].includes(typeof value) || Array.isArray(value);
  const text = isText ? String(value).trim() : undefined;
  if (text === undefined || /[^\t -~\x80-\xff]/.test(text)) {
    throw new TypeError(`The header "${given}" must be one line of Latin-1 text. Use encodeURIComponent() for others.`);
  }
  headers.set(name, headers.has(name) ? `${headers.get(name)}, ${text}` : text);
}

/** @param {any} given an object, Headers, or pairs */
function checkedHeaders(given) {
  /** @type {Map<string, string>} */
  const headers = new Map();
  if (!given) return headers;
  if (typeof given !== 'object' || given.then) throw new TypeError('The headers must be an object, or Headers.');
  if (given[Symbol.iterator]) for (const [name, value] of given) addHeader(headers, name, value);
  else for (const name of Object.keys(given)) addHeader(headers, name, given[name]);
  return headers;
}

/** @param {Prepared} request @returns {Lane} */
function suggestedLane({ method, path, headers, isWrite }) {
  if (DOCUMENT_PATH.test(path)) return isWrite ? 'write' : 'read';
  if (method === 'POST' && POST_PATH.test(path) && headers.get('Content-Type') === 'application/json') return 'write';
  return path.startsWith('/v1/changes') && !/[?&]wait_ms=0(?:&|$)/.test(path) ? 'poll' : 'slow';
}

/** @param {string} givenMethod @param {string} givenPath @param {Options} options @returns {Prepared} */
export function prepare(givenMethod, givenPath, options) {
  const { retry = 'key' } = options;
  if (retry !== 'key' && retry !== 'plain' && retry !== 'never') {
    throw new TypeError('retry must be "key", "plain" or "never".');
  }
  const method = METHODS.has(givenMethod) ? givenMethod : checkedMethod(givenMethod);
  const path = typeof givenPath !== 'string' || UNUSUAL_PATH.test(givenPath) ? escapedPath(givenPath) : givenPath;
  const takesBody = method !== 'GET' && method !== 'HEAD';
  const isWrite = takesBody && path !== '/v1/reads' && !path.startsWith('/v1/reads?');
  const headers = checkedHeaders(options.headers);
  const body = options.body === undefined ? options.encoded : stringify(options.body);
  if (body !== undefined) {
    if (!takesBody) throw new TypeError(`A ${method} request cannot have a body.`);
    if (!headers.has('Content-Type')) headers.set('Content-Type', 'application/json');
  }
  if (isWrite && retry === 'key' && !headers.has('Idempotency-Key')) headers.set('Idempotency-Key', newKey());
  /** @type {Prepared} */
  const request = { method, path, headers, body, lane: 'slow', isWrite, browser: options.browser };
  request.lane = chooseLane(request, options);
  return request;
}

/** Returns the headers, with Prefer if there is a preference. @param {Record<string, string> | undefined} headers
 *  @param {(string | false | undefined)[]} preferences */
export const withPreferences = (headers, ...preferences) =>
  preferences.some(Boolean) ? Object.assign({ Prefer: preferences.filter(Boolean).join(', ') }, headers) : headers;

export const newKey = () => environment.crypto?.randomUUID?.() ?? newId();

/** @param {Lane} lane */
export const isQuickLane = (lane) => lane === 'read' || lane === 'write';

/** @param {Prepared} request @param {Options} options @returns {Lane} */
function chooseLane(request, { lane = suggestedLane(request), retry }) {
  const isLarge = request.path.length > QUICK_PATH_MAX || (request.body?.length ?? 0) > QUICK_BODY_MAX;
  // A neighbour in a pipeline may end the connection, which only a call that is repeated survives.
  return isQuickLane(lane) && (isLarge || retry === 'never') ? 'slow' : lane;
}

/** Slow calls of one shape differ only in their values, so they tend to take the same time. Of a filter in
 *  JSON, the first field counts.
 *  @param {Prepared} request */
export const shapeOf = ({ method, path }) =>
  path.startsWith('/v1/collections/') ? method + path.replace(/=(%7B%22[^&]*?%22)?[^&]*/g, '$1') : '';

/** @param {Prepared} request @param {unknown} token */
export function authorize({ headers }, token) {
  if (!token) return;
  if (typeof token !== 'string') throw new TypeError('The token must be a string, or a function that returns one.');
  if (/[^!-~]/.test(token.trim())) throw new TypeError('The token has a character that no token has.');
  headers.set('Authorization', `Bearer ${token.trim()}`);
}
