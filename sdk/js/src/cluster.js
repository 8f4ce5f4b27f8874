// Sends a request to the nodes, and retries it.

import { Attempts } from './attempts.js';
import { segment } from './encode.js';
import { Failures, Redirect, errorOfResponse, isDeclinedByNode, unavailable } from './failures.js';
import { fetchTransport, hasPlainNodeFetch } from './fetch.js';
import { parse } from './json.js';
import { Nodes } from './nodes.js';
import { Places } from './places.js';
import { authorize, isQuickLane, prepare, shapeOf } from './request.js';
import { socketTransportFor } from './sockets.js';
import { stopTasks } from './task.js';
import { backoffMs, environment, now, pause } from './time.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Lane, Options, Prepared, Received, Transport } from './request.js' */

/** @typedef {{signal?: AbortSignal, isRepeatable: boolean, callerRepeats?: boolean, retrySeconds: number,
 *    attemptSeconds: number, onLeave?: () => void, isExtended?: boolean, mayBeHidden?: boolean}} Limits */

export const MINIMAL = { Prefer: 'return=minimal' };
// Slow calls of one shape leave room for others, so that a lookup does not wait for a burst of reports.
const SLOW_CALLS_MAX = 48;
const SHAPE_CALLS_MAX = 16;
const PREDECESSORS_MAX = 8;
// A new stamp is no failure, so a call is repeated at once for it, even without retries. This limits how often.
const NEW_STAMPS_MAX = 3;

/** Text of a number counts too, since settings often come from the environment.
 *  @param {string} name @param {unknown} value */
function checkedSeconds(name, value) {
  const seconds = typeof value === 'string' && value.trim() !== '' ? Number(value) : value;
  if (typeof seconds === 'number' && !Number.isNaN(seconds)) return seconds;
  throw new TypeError(`${name} must be a number of seconds.`);
}

/** @param {string} name @param {string} [ca] which fetch() cannot use */
function checkedTransport(name, ca) {
  if (!['auto', 'sockets', 'fetch'].includes(name)) {
    throw new TypeError('transport must be "auto", "sockets" or "fetch".');
  }
  const { node, bun } = environment.process?.versions ?? {};
  const hasSockets = node && !bun;
  if (name === 'sockets' && !hasSockets) {
    throw new TypeError('The transport "sockets" needs Node.js. Leave the option out.');
  }
  if (ca && (name === 'fetch' || !hasSockets)) {
    throw new TypeError('ca needs the sockets of Node.js. For fetch(), set NODE_EXTRA_CA_CERTS instead.');
  }
  return ca ? 'sockets' : name;
}

/** After this time, a call keeps waiting for a silent node.
 *  @param {Prepared} request @param {Limits} limits @param {number} began */
function leavesUntil(request, { callerRepeats, isRepeatable, retrySeconds }, began) {
  if (callerRepeats) return Infinity;
  return isRepeatable || !request.isWrite ? began + retrySeconds * 1000 : began;
}

/** A silent node may only have paused, so a call that leaves it gets the time of one more attempt.
 *  @param {Limits} limits */
function extendRetries(limits) {
  if (limits.isExtended || limits.retrySeconds <= 0) return;
  limits.isExtended = true;
  limits.retrySeconds += limits.attemptSeconds;
  limits.onLeave?.();
}

/** @param {Lane} lane @param {Transport} transport */
function callsMaxOf(lane, transport) {
  if (lane === 'lock') return transport.lockCallsMax;
  return isQuickLane(lane) ? transport.quickCallsMax : SLOW_CALLS_MAX;
}

/** @param {any} error */
const isFollowedRedirect = (error) => error.status < 400 && !error.isUntrusted;

export class Cluster {
  #nodes;
  #transportName;
  #sockets;
  #attempts = new Attempts();
  /** @type {Partial<Record<Lane, Places>>} */
  #places = { read: new Places(), write: new Places(), lock: new Places(), slow: new Places() };
  /** Only for the shapes of slow calls that are under way. @type {Map<string, Places>} */
  #placesOfShapes = new Map();
  /** The ids of the clusters that recoveries have replaced. Their nodes refuse a request that names them. */
  #predecessors = '';

  /** @param {string | readonly string[]} nodes @param {api.ClientOptions} [options] */
  constructor(nodes, options = {}) {
    const { token = environment.process?.env?.CORACLE_TOKEN, retrySeconds = 30, attemptSeconds = 8 } = options;
    const ca = ArrayBuffer.isView(options.ca) ? new TextDecoder().decode(options.ca) : options.ca;
    if (ca && typeof ca !== 'string') throw new TypeError("ca must be a file's name, or certificates in PEM.");
    this.#nodes = new Nodes(nodes, Boolean(ca || environment.process?.env?.CORACLE_CA));
    this.#transportName = checkedTransport(options.transport ?? 'auto', ca);
    this.#sockets = socketTransportFor(ca);
    /** @type {api.ClientOptions['token']} */
    this.token = token;
    Object.defineProperty(this, 'token', { enumerable: false }); // so that it stays out of logs
    this.retrySeconds = checkedSeconds('retrySeconds', retrySeconds);
    this.attemptSeconds = checkedSeconds('attemptSeconds', attemptSeconds);
  }

  /** @returns {Transport} */
  get #transport() {
    const usesSockets = this.#transportName === 'auto' ? hasPlainNodeFetch() : this.#transportName === 'sockets';
    return usesSockets ? this.#sockets : fetchTransport;
  }

  /** @param {string} method @param {string} path @param {Options} [options] @returns {Promise<api.Reply>} */
  request(method, path, options = {}) {
    const request = prepare(method, path, options);
    const limits = this.#limitsOf(options);
    if (request.lane !== 'slow') return this.#sendWithRetries(request, limits, options.raw);
    return this.#sendInTurn(options.shape ?? shapeOf(request), request, limits, options.raw);
  }

  async close() {
    await stopTasks(this);
    this.#nodes.stopSearch();
    for (const node of this.#nodes.used) this.#sockets.closeIdle(node);
  }

  /** @param {string} shape @param {Prepared} request @param {Limits} limits @param {boolean} [isRaw] */
  async #sendInTurn(shape, request, limits, isRaw) {
    const places = this.#placesOfShapes.get(shape) ?? new Places();
    this.#placesOfShapes.set(shape, places);
    const arrived = now();
    if (!places.take(SHAPE_CALLS_MAX)) await places.wait(limits.signal);
    try {
      limits.signal?.throwIfAborted();
      return await this.#sendWithRetries(request, limits, isRaw, arrived);
    } finally {
      places.leave();
      if (places.isUnused) this.#placesOfShapes.delete(shape);
    }
  }

  /** @param {Prepared} request @param {Limits} limits @param {boolean} [isRaw] @returns {Promise<api.Reply>} */
  async #sendWithRetries(request, limits, isRaw, queuedAt = Infinity) {
    const transport = this.#transport;
    const places = this.#places[request.lane];
    let began = now();
    const arrived = Math.min(queuedAt, began);
    if (places && !places.take(callsMaxOf(request.lane, transport))) {
      await places.wait(limits.signal);
      began = now();
    }
    try {
      if (places?.outage) this.#failAfterOutage(places.outage, arrived, request, limits);
      for (let failures, newStamps = 0; ; ) {
        authorize(request, typeof this.token === 'function' ? await this.token() : this.token);
        this.#updateHeaders(request, limits);
        limits.signal?.throwIfAborted();
        const node = this.#nodes.choose(request);
        const monitor = this.#nodes.monitorOf(node);
        const attempt = monitor.add(transport, leavesUntil(request, limits, began));
        try {
          const response = await transport.send(node, request, limits.attemptSeconds, limits.signal, attempt);
          if (attempt) monitor.noteResponse();
          monitor.remove(attempt);
          if (response.status < 500) this.#nodes.noteResponse(transport, node, request, response);
          return this.#replyOf(response, node, request, isRaw);
        } catch (error) {
          monitor.remove(attempt);
          if (this.#attempts.learnStamp(error) && ++newStamps <= NEW_STAMPS_MAX) continue;
          if (attempt?.isLeft) extendRetries(limits);
          failures ??= new Failures();
          await this.#beforeRetry(error, failures, node, request, limits, began);
        }
      }
    } finally {
      places?.leave();
    }
  }

  /** Sets the headers that may differ between attempts. @param {Prepared} request @param {Limits} limits */
  #updateHeaders(request, limits) {
    if (this.#predecessors) request.headers.set('Coracle-Predecessor', this.#predecessors);
    if (request.isWrite) this.#attempts.number(request, limits.isRepeatable);
  }

  /** @param {Options} options */
  #limitsOf({
    signal, retry, callerRepeats, mayBeHidden, onLeave,
    retrySeconds = this.retrySeconds, attemptSeconds = this.attemptSeconds,
  }) {
    if (signal && typeof signal.throwIfAborted !== 'function') {
      throw new TypeError('signal must be an AbortSignal, such as controller.signal.');
    }
    signal?.throwIfAborted();
    return {
      signal,
      isRepeatable: retry !== 'never',
      callerRepeats,
      mayBeHidden,
      onLeave,
      retrySeconds: checkedSeconds('retrySeconds', retrySeconds),
      attemptSeconds: checkedSeconds('attemptSeconds', attemptSeconds),
    };
  }

  /** A call that has waited through a whole outage fails unsent. Otherwise a long line of calls would take hours to
   *  fail, one batch after another.
   *  @param {{error: unknown, since: number}} outage @param {number} arrived @param {Prepared} request
   *  @param {Limits} limits */
  #failAfterOutage(outage, arrived, request, { retrySeconds, attemptSeconds }) {
    if (now() < Math.max(arrived, outage.since) + Math.max(retrySeconds, attemptSeconds) * 1000) return;
    throw unavailable(request, this.#nodes.current, outage.error, false);
  }

  /** @param {Received} response @param {string} node @param {Prepared} request @param {boolean} [isRaw] */
  #replyOf(response, node, { lane, path }, isRaw) {
    const { status, headers, text } = response;
    const places = this.#places[lane];
    if (places && status < 500) places.outage = undefined;
    const predecessor = headers.get('Coracle-Predecessor');
    if (predecessor && !this.#predecessors.includes(predecessor) && /^[0-9a-f]{32}$/.test(predecessor)) {
      this.#predecessors = [predecessor, ...this.#predecessors.split(',', PREDECESSORS_MAX - 1)].filter(Boolean).join();
    }
    if (status >= 200 && status < 300) {
      return { status, headers, body: isRaw ? text : text === '' ? undefined : parse(text) };
    }
    const [error, location] = [errorOfResponse(response), headers.get('Location')];
    if (status === 307 && error.code === 'not_leader') {
      this.#nodes.followNode(node, location);
    } else if (status === 403 && error.code === 'not_leader') {
      this.#nodes.followNode(node, error.problem.leader?.http); // a follower that rejects writes
    } else if (status < 400 && status !== 304) {
      throw new Redirect(status, location, status >= 307 && this.#nodes.followProxy(node, location, path));
    }
    throw error;
  }

  /** Returns when the next attempt is due, or throws the call's error.
   *  @param {any} error @param {Failures} failures @param {string} node @param {Prepared} request
   *  @param {Limits} limits @param {number} began */
  async #beforeRetry(error, failures, node, request, { signal, retrySeconds, isRepeatable, mayBeHidden }, began) {
    signal?.throwIfAborted();
    if (failures.add(error, node, request) === 'elsewhere') this.#nodes.leave(node);
    const { count, outcomeUnknown } = failures;
    if (count === 1 && isFollowedRedirect(error)) return;
    if (mayBeHidden && !isDeclinedByNode(error)) throw unavailable(request, node, error, outcomeUnknown);
    const leftMs = began + retrySeconds * 1000 - now();
    const places = this.#places[request.lane];
    if (leftMs <= 0 && places) places.outage = { error, since: places.outage?.since ?? began };
    if (leftMs <= 0 || (outcomeUnknown && !isRepeatable) || this.#nodes.areAllIn(failures.untrusted)) {
      if (error instanceof Redirect) throw Object.assign(error, { outcomeUnknown });
      throw unavailable(request, node, error, outcomeUnknown);
    }
    // Quick retries would add to the load of a busy cluster.
    if (error.code === 'busy') await pause(Math.min(backoffMs(count - 1, 50, 1000), leftMs), signal);
    else if (count > 1) await pause(backoffMs(count - 1), signal);
  }
}

/** Only a node that is in contact with the leader can answer a read. Behind a balancer each connection has its own
 *  node, so callers name the `lane` of the request that relies on this.
 *  @param {Coracle} db @param {string} collection @param {Options} options */
export function findCurrentNode(db, collection, options) {
  const path = `/v1/collections/${segment(collection)}?limit=1&count=false&fields=id`;
  return db.request('GET', path, { lane: 'read', ...options });
}
