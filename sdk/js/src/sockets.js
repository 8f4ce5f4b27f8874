// The transport of Node.js: a pool of connections for each node and lane.

import { Call, Connection } from './connection.js';
import { isQuickLane } from './request.js';
import { onAbort } from './time.js';

/** @import { Lane, Prepared, Received } from './request.js' */

// The connections of one pool. The cluster's places bound those of slow calls, and each long poll needs its own.
const PIPELINES_MAX = 8;
const PLAIN_CONNECTIONS_MAX = 64;

export class Pool {
  /** @type {Connection[]} */
  #connections = [];
  /** @type {Call[]} */
  #waiting = [];
  #isQuick;
  #connectionsMax;

  /** @param {string} node @param {Lane} lane */
  constructor(node, lane) {
    this.url = new URL(node);
    this.prefix = this.url.pathname.replace(/\/$/, '');
    this.afterPath = ` HTTP/1.1\r\nHost: ${this.url.host}\r\nUser-Agent: node\r\n`;
    this.#isQuick = isQuickLane(lane);
    this.#connectionsMax = this.#isQuick ? PIPELINES_MAX : lane === 'urgent' ? PLAIN_CONNECTIONS_MAX : Infinity;
  }

  /** @param {Call} call */
  add(call) {
    const connection = this.#waiting.length === 0 && this.#findRoom();
    if (connection) connection.add(call);
    else this.#waiting.push(call);
  }

  /** @param {Call} call @param {unknown} cause */
  abandon(call, cause) {
    if (call.connection) return call.connection.abandon(call, cause);
    this.#waiting = this.#waiting.filter((other) => other !== call);
    return call.fail(cause);
  }

  /** Sends waiting calls as far as there is room. */
  admit() {
    for (let connection; this.#waiting.length > 0 && (connection = this.#findRoom()); ) {
      connection.add(/** @type {Call} */ (this.#waiting.shift()));
    }
  }

  /** The first connection with room is taken, so calls leave together, and spare connections become idle. */
  #findRoom() {
    for (const connection of this.#connections) {
      if (connection.hasRoom) return connection;
    }
    if (this.#connections.length >= this.#connectionsMax) return undefined;
    this.#connections.push(new Connection(this));
    return this.#connections.at(-1);
  }

  /** Returns how many calls a connection takes at a time. A proxy would answer them one after another. It does not
   *  pass on the node's sign, since Keep-Alive is a hop-by-hop header. @param {Received} response its first one */
  learnDepth({ headers }) {
    if (!this.#isQuick) return 1;
    const sign = /keep-alive/i.test(headers.get('Connection') ?? '') && headers.get('Keep-Alive');
    const depth = Number(/\bpipeline=(\d+)/.exec(sign || '')?.[1]) || 1;
    this.#connectionsMax = depth > 1 ? PIPELINES_MAX : PLAIN_CONNECTIONS_MAX;
    return depth;
  }

  /** After an error the waiting calls fail too, so that they try another node.
   *  @param {Connection} connection @param {unknown} [error] */
  remove(connection, error) {
    this.#connections = this.#connections.filter((other) => other !== connection);
    if (error) for (const call of this.#waiting.splice(0)) call.fail(error);
    this.admit();
  }
}

export class SocketTransport {
  quickCallsMax = 512;
  /** @type {Map<string, Partial<Record<Lane, Pool>>>} */
  #pools = new Map();

  /** @param {string} node @param {Prepared} request @param {number} seconds @param {AbortSignal} [signal]
   *  @returns {Promise<Received>} */
  send(node, request, seconds, signal) {
    let pools = this.#pools.get(node);
    if (!pools) this.#pools.set(node, (pools = {}));
    const pool = (pools[request.lane] ??= new Pool(node, request.lane));
    return new Promise((resolve, reject) => {
      const call = new Call(request, seconds, resolve, reject);
      if (signal) call.unlink = onAbort(signal, () => pool.abandon(call, new Error('The call was aborted.')));
      pool.add(call);
    });
  }
}
