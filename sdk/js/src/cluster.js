// Sends a request to the nodes, and retries it.

import { segment } from './encode.js';
import { Conflict, CoracleError, Unavailable, revisionOf } from './errors.js';
import { parse, stringify } from './json.js';
import { backoffMs, environment, forwardAbort, newId, pause } from './time.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */

/** @param {Response} response @param {string} text */
function errorOfResponse(response, text) {
  const { status } = response;
  let problem = { status, code: 'unexpected_response', detail: `The response has the status ${status}.` };
  try {
    problem = { ...problem, ...parse(text), status };
  } catch {
    // A proxy's error page is no JSON.
  }
  const hasFailedTest = ['patch_test_failed', 'increment_out_of_range'].includes(problem.code);
  const error = status === 409 || status === 412 || hasFailedTest ? new Conflict(problem) : new CoracleError(problem);
  error.revision = revisionOf(response) || undefined;
  return error;
}

/** @typedef {'read' | 'write' | 'slow' | 'poll' | 'urgent'} Lane
 *  @typedef {api.RequestOptions & {lane?: Lane, encoded?: string, raw?: boolean}} Options
 *  The client's own calls have three more options. `lane` says which connections to use. `encoded` is a body that is
 *  sent as it is. With `raw`, the body of a successful response stays text. */

export const MINIMAL = { Prefer: 'return=minimal' };
const NOT_SENT = ['ECONNREFUSED', 'ENOTFOUND', 'EAI_AGAIN'];

/** @param {string} node */
function nodeUrl(node) {
  const isOwnOrigin = environment.location && /^(\/|$)/.test(node);
  return (isOwnOrigin ? node : new URL(node.includes('://') ? node : `http://${node}`).href).replace(/\/+$/, '');
}

const isWrite = (/** @type {string} */ method) => method !== 'GET' && method !== 'HEAD';

/** Returns what all attempts of a request share. @param {string} method @param {Options} options */
function prepare(method, { body, encoded = body === undefined ? undefined : stringify(body), headers: given, retry = 'key', raw }) {
  /** @type {Record<string, string>} */
  const headers = { ...given };
  if (encoded !== undefined) headers['Content-Type'] ??= 'application/json';
  if (isWrite(method) && retry === 'key') headers['Idempotency-Key'] ??= environment.crypto?.randomUUID?.() ?? newId();
  return { method, headers, body: encoded, raw };
}

/** @param {Record<string, string>} headers @param {string | null} [token] */
function authorize(headers, token) {
  if (!token) return;
  // The error of fetch() would look like a network failure, and would quote the token.
  if (/[^!-~]/.test(token.trim())) throw new TypeError('The token has a character that no token has.');
  headers.Authorization = `Bearer ${token.trim()}`;
}

/** 409 and 412 are final. After any other error, an earlier attempt may still take effect.
 *  @param {CoracleError} error @param {boolean} isUnknown */
const markOutcome = (error, isUnknown) =>
  Object.assign(error, { outcomeUnknown: isUnknown && error.status !== 409 && error.status !== 412 });

/** Says what a failed attempt means: whether it may have taken effect, and where to retry it.
 *  @param {any} error @returns {{isUnknown: boolean, retry?: 'here' | 'elsewhere'}} */
function classify(error) {
  if (!(error instanceof CoracleError)) return { isUnknown: !NOT_SENT.includes(error.cause?.code), retry: 'elsewhere' };
  const { code, status = 0 } = error;
  if ([500, 502, 504].includes(status)) return { isUnknown: true, retry: 'elsewhere' };
  if (status === 503 || status === 408 || code === 'not_leader') return { isUnknown: false, retry: 'elsewhere' };
  if (code === 'idempotency_key_in_flight') return { isUnknown: true, retry: 'here' };
  return { isUnknown: false, retry: code === 'write_conflict' ? 'here' : undefined };
}

export class Cluster {
  #nodes;
  #turn = 0;
  #node; // Requests go here until it fails. After a redirect this is the leader, which need not be in #nodes.

  /** @param {string | readonly string[]} nodes @param {api.ClientOptions} [options] */
  constructor(nodes, { token = environment.process?.env?.CORACLE_TOKEN, retrySeconds = 30, attemptSeconds = 8 } = {}) {
    this.#nodes = (typeof nodes === 'string' ? nodes.split(',') : nodes).map((node) => nodeUrl(node.trim()));
    if (this.#nodes.length === 0) throw new TypeError('Name at least one node, such as "127.0.0.1:8001".');
    this.#node = this.#nodes[0];
    /** @type {api.ClientOptions['token']} */
    this.token = token;
    Object.defineProperty(this, 'token', { enumerable: false }); // so that it stays out of logs
    this.retrySeconds = retrySeconds;
    this.attemptSeconds = attemptSeconds;
  }

  /** @param {string} method @param {string} path @param {Options} [options] @returns {Promise<api.Reply>} */
  async request(method, path, options = {}) {
    const { signal, retrySeconds = this.retrySeconds, attemptSeconds = this.attemptSeconds } = options;
    const request = prepare(method, options);
    const deadline = performance.now() + retrySeconds * 1000;
    for (let failures = 0, outcomeUnknown = false; ; failures++) {
      authorize(request.headers, typeof this.token === 'function' ? await this.token() : this.token);
      const node = this.#node;
      try {
        return await this.#attempt(node, path, request, attemptSeconds, signal);
      } catch (/** @type {any} */ error) {
        signal?.throwIfAborted();
        const { isUnknown, retry } = classify(error);
        outcomeUnknown ||= isWrite(method) && isUnknown;
        if (!retry) throw markOutcome(error, outcomeUnknown);
        if (retry === 'elsewhere') this.#leave(node);
        if (failures === 0 && error.status === 307) continue;
        if (performance.now() >= deadline || (outcomeUnknown && options.retry === 'never')) {
          throw unavailable(`${method} ${node}${path.split('?')[0]}`, error, outcomeUnknown);
        }
        if (failures > 0) await pause(backoffMs(failures), signal);
      }
    }
  }

  /** @param {string} node @param {string} path @param {RequestInit & {raw?: boolean}} request @param {number} seconds
   *  @param {AbortSignal} [signal] @returns {Promise<api.Reply>} */
  async #attempt(node, path, request, seconds, signal) {
    const controller = new AbortController();
    const unlink = forwardAbort(signal, controller);
    const ms = Math.min(seconds * 1000, 2 ** 31 - 1); // a longer timer would fire at once
    const timer = setTimeout(() => controller.abort(new Error(`No response within ${seconds} s.`)), ms);
    try {
      // fetch() would drop the token in a redirect. Browsers do not show where a redirect leads.
      const redirect = environment.location ? 'follow' : 'manual';
      const response = await fetch(node + path, { ...request, redirect, signal: controller.signal });
      const { status, headers } = response;
      const text = await response.text();
      if (response.ok) return { status, headers, body: request.raw ? text : text === '' ? undefined : parse(text) };
      const leader = status === 307 && /^https?:\/\/[^/]+/.exec(headers.get('Location') ?? '')?.[0];
      if (leader && (leader.startsWith('https:') || node.startsWith('http:'))) this.#node = leader;
      throw errorOfResponse(response, text);
    } finally {
      clearTimeout(timer);
      unlink();
    }
  }

  /** Of several requests that fail at one node, only the first moves on. @param {string} node */
  #leave(node) {
    for (let i = 0; i < this.#nodes.length && this.#node === node; i++) {
      this.#node = this.#nodes[++this.#turn % this.#nodes.length];
    }
  }
}

/** @param {string} request @param {any} cause @param {boolean} outcomeUnknown */
function unavailable(request, cause, outcomeUnknown) {
  const reason = cause.cause?.message || cause.cause?.code || cause.message;
  const detail = `${request} failed${outcomeUnknown ? ', but may have taken effect' : ''}: ${reason}`;
  const problem = { ...cause.problem, code: outcomeUnknown ? 'outcome_unknown' : 'unavailable', detail };
  return Object.assign(new Unavailable(problem, { cause }), { outcomeUnknown });
}


/** Only a node that is in contact with the leader can answer a read.
 *  @param {Coracle} db @param {string} collection @param {api.RequestOptions} options */
export function findCurrentNode(db, collection, options) {
  return db.request('GET', `/v1/collections/${segment(collection)}?limit=1&count=false&fields=id`, options);
}
