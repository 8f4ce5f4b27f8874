// The transport of Node.js: a pool of connections for each node and lane.
//
// Lanes share no connection. Calls beyond a lane's limit wait in the client, in order, and `attemptSeconds` and
// `retrySeconds` count only from when a call is sent. The lanes are:
// - Reads of one document: 512 calls in flight, or 64 with fetch(). Python's AsyncCoracle allows 1,024.
// - Writes of one document, and transactions: the same limits.
// - Reads that may wait for document locks: 24 calls, each with its own connection, or 2 in a browser.
// - Renewals and releases of locks: no limit. Node.js opens a connection for each call, up to 64.
// - Lists, changes by filter, imports, bodies over 64 KiB and all else: 48 calls, each with its own connection. Only 16
//   may have one shape, which is the same method, collection and parameter names.
// - Long polls: no limit, each with its own connection.
//
// Where calls share connections, a lane has up to 8 pipelines to a node, or 4 in AsyncCoracle. A proxy offers no
// pipelining, and gets up to 64 plain connections, or 32. Python's Coracle has no lanes: each request has a connection
// to itself.
//
// A connection is replaced after four idle seconds, a timeout, or a failure other than `busy`. Each lane replaces at
// most 50 a second because of error responses.

import { trustAlso, trustOnly } from './authority.js';
import { Call, Connection } from './connection.js';
import { isQuickLane } from './request.js';
import { environment, isNodeJs, now, onAbort } from './time.js';

/** @import { Attempt, Lane, Prepared, Received } from './request.js' */

// The connections of one pool. The cluster's places bound those of slow calls, and each long poll needs its own.
const PIPELINES_MAX = 8;
const PLAIN_CONNECTIONS_MAX = 64;
// While all nodes fail, a connection for each retry would use up the host's ports.
const REPLACE_EVERY_MS = 20;
const FAILED_ADDRESSES_MAX = 64;

/** Orders the IP addresses of one name. Node.js skips an address that takes no connection, but not one that hangs. */
class Addresses {
  /** The latest failure is the last. @type {string[]} */
  #failed = [];

  /** @param {string | undefined} address */
  noteFailure(address) {
    if (!address) return;
    this.#failed = [...this.#failed.filter((other) => other !== address), address].slice(-FAILED_ADDRESSES_MAX);
  }

  /** Returns a socket's option `lookup`. @param {any} dns the module */
  lookupWith(dns) {
    /** @param {string} host @param {{all?: boolean}} options @param {(...results: unknown[]) => void} done */
    return (host, options, done) =>
      dns.lookup(host, { ...options, all: true }, (/** @type {unknown} */ error, /** @type {any[]} */ found) => {
        if (error) return done(error);
        const all = [...found].sort((a, b) => this.#failed.indexOf(a.address) - this.#failed.indexOf(b.address));
        return options.all ? done(null, all) : done(null, all[0].address, all[0].family);
      });
  }
}

export class Pool {
  /** @type {Connection[]} */
  #connections = [];
  /** @type {Call[]} */
  #waiting = [];
  #isQuick;
  #connectionsMax;
  #replacedAt = -Infinity;

  /** @param {string} node @param {Lane} lane @param {Addresses} addresses
   *  @param {SocketTransport} transport */
  constructor(node, lane, addresses, transport) {
    this.transport = transport;
    this.addresses = addresses;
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
      if (connection.isExpired) this.#drop(connection); // its timer closes it
      else if (connection.hasRoom) return connection;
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
    this.#drop(connection);
    if (error) {
      this.addresses.noteFailure(connection.address);
      for (const call of this.#waiting.splice(0)) call.fail(error);
    }
    this.admit();
  }

  /** Lets a connection end its calls, and gives it no further ones. @param {Connection} connection */
  replace(connection) {
    this.addresses.noteFailure(connection.address);
    if (!this.has(connection) || now() < this.#replacedAt + REPLACE_EVERY_MS) return;
    this.#replacedAt = now();
    this.#drop(connection);
  }

  closeIdle() {
    for (const connection of this.#connections) connection.closeIfIdle();
  }

  /** @param {Connection} connection */
  has(connection) {
    return this.#connections.includes(connection);
  }

  /** @param {Connection} connection */
  #drop(connection) {
    this.#connections = this.#connections.filter((other) => other !== connection);
  }
}

class SocketTransport {
  quickCallsMax = 512;
  lockCallsMax = 24;
  /** @type {Map<string, Partial<Record<Lane, Pool>> & {addresses: Addresses}>} */
  #pools = new Map();
  #makeContext;
  /** @type {unknown} */
  #context;

  /** @param {() => unknown} makeContext */
  constructor(makeContext) {
    this.#makeContext = makeContext;
  }

  /** @param {string} node */
  closeIdle(node) {
    for (const pool of Object.values(this.#pools.get(node) ?? {})) if (pool instanceof Pool) pool.closeIdle();
  }

  async secureContext() {
    return (this.#context ??= await this.#makeContext());
  }

  /** @param {string} node @param {Prepared} request @param {number} seconds @param {AbortSignal} [signal]
   *  @param {Attempt} [attempt] @returns {Promise<Received>} */
  send(node, request, seconds, signal, attempt) {
    let pools = this.#pools.get(node);
    if (!pools) this.#pools.set(node, (pools = { addresses: new Addresses() }));
    const pool = (pools[request.lane] ??= new Pool(node, request.lane, pools.addresses, this));
    return new Promise((resolve, reject) => {
      const call = new Call(request, seconds, resolve, reject);
      const abandon = (/** @type {Error} */ cause) => pool.abandon(call, cause);
      if (signal) call.unlink = onAbort(signal, () => abandon(new Error('The call was aborted.')));
      if (attempt) attempt.abandon = abandon;
      pool.add(call);
    });
  }
}

/** @type {Map<string, SocketTransport>} */
const socketTransports = new Map();

/** Clients that trust the same authorities share their connections, as they do with fetch(). @param {string} [ca] */
export function socketTransportFor(ca) {
  const variable = isNodeJs ? environment.process.env.CORACLE_CA : undefined;
  const makeContext = () => {
    if (ca) return trustOnly(ca);
    return variable ? trustAlso(variable) : undefined;
  };
  const key = JSON.stringify([ca, variable]);
  const transport = socketTransports.get(key) ?? new SocketTransport(makeContext);
  socketTransports.set(key, transport);
  return transport;
}
