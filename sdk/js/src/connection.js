// One connection of Node.js to a node. The calls of one tick leave in one write, and responses come in their order.
//
// A call that is aborted or late keeps its position, so its response is read and dropped. The connection is closed
// when only such calls are left.

import { NoResponse, timeoutError } from './errors.js';
import { needsNewConnection } from './failures.js';
import { ResponseReader } from './response.js';
import { environment, loadBuiltin, nextTask, now, startTimer, stopTimer, stopwatch } from './time.js';

/** @import { Prepared, Received } from './request.js' */
/** @import { Pool } from './sockets.js' */

const IDLE_MS = 4000; // servers and proxies close later, so no request meets their close
const BATCH_CALLS = 32; // so many leave at once, and the node works on them while the program makes more
const WRITE_BUFFER_BYTES = 192 * 1024; // any body of a pipeline fits

/** Bodies that fit are encoded here, and copied out at once. @type {any} */
let writeBuffer;

/** Returns a short text's bytes as a Latin-1 string, which joins the other calls of a write, and a long one's as a
 *  buffer. There is room for the worst case, since counting the bytes would take as long as encoding them.
 *  @param {string} text @returns {string | Uint8Array} */
function encodeUtf8(text) {
  const { Buffer } = environment;
  const bytesMax = 3 * text.length;
  if (bytesMax > WRITE_BUFFER_BYTES) {
    const buffer = Buffer.allocUnsafe(bytesMax);
    return buffer.subarray(0, buffer.write(text));
  }
  writeBuffer ??= Buffer.allocUnsafe(WRITE_BUFFER_BYTES);
  const length = writeBuffer.write(text);
  return length === text.length ? text : writeBuffer.latin1Slice(0, length);
}

/** One attempt of a request. */
export class Call {
  isSettled = false;
  isSent = false;
  /** By now(). It is set when the call is sent, or begins to wait for the handshake. */
  deadline = Infinity;
  /** @type {Connection | undefined} */
  connection;
  /** @type {(() => void) | undefined} */
  unlink;

  /** @param {Prepared} request @param {number} seconds
   *  @param {(response: Received) => void} resolve @param {(error: NoResponse) => void} reject */
  constructor(request, seconds, resolve, reject) {
    this.request = request;
    this.seconds = seconds;
    this.resolve = resolve;
    this.reject = reject;
  }

  /** @param {Received} response */
  succeed(response) {
    this.isSettled = true;
    this.unlink?.();
    this.resolve(response);
  }

  /** @param {unknown} cause */
  fail(cause) {
    if (this.isSettled) return;
    this.isSettled = true;
    this.unlink?.();
    this.reject(new NoResponse(cause, this.isSent));
  }
}

/** All connections read into this, since each takes its bytes out at once. @type {any} */
let readBuffer;

export class Connection {
  /** The IP address, once the host has answered. @type {string | undefined} */
  address;
  #pool;
  /** @type {any} */
  #socket;
  /** @type {'connecting' | 'open' | 'closed'} */
  #state = 'connecting';
  #reader = new ResponseReader();
  /** @type {Call[]} */
  #unsent = [];
  /** @type {Call[]} */
  #sent = [];
  #unsettled = 0;
  /** How many calls may be under way. It is 0 until the first response has told. */
  #depth = 0;
  #isFlushDue = false;
  /** One timer serves all calls. It is moved only to an earlier time, which is rare. @type {any} */
  #timer;
  #timerAt = Infinity;
  /** Tells the time since the last call has ended. */
  #idleMs = stopwatch();
  /** A call's time begins again with each response before its own, since a slow link is no dead node. */
  #lastResponseAt = -Infinity;

  /** @param {Pool} pool */
  constructor(pool) {
    this.#pool = pool;
    this.#connect(pool.url).catch((error) => this.#close(error));
  }

  /** @param {URL} url */
  async #connect({ protocol, hostname, port }) {
    const isSecure = protocol === 'https:';
    const { connect } = await loadBuiltin(isSecure ? 'node:tls' : 'node:net');
    const dns = await loadBuiltin('node:dns');
    const secureContext = isSecure ? await this.#pool.transport.secureContext() : undefined;
    if (this.#state === 'closed') return;
    const host = hostname.replace(/^\[|\]$/g, '');
    readBuffer ??= environment.Buffer.allocUnsafe(64 * 1024);
    this.#socket = connect({
      host,
      port: Number(port) || (isSecure ? 443 : 80),
      servername: /^[\d.]+$|:/.test(host) ? undefined : host,
      secureContext,
      autoSelectFamily: true,
      lookup: this.#pool.addresses.lookupWith(dns.default ?? dns),
      onread: { buffer: readBuffer, callback: (/** @type {number} */ length) => this.#read(length) },
    });
    this.#socket.on('error', (/** @type {Error} */ error) => this.#close(error));
    this.#socket.on('end', () => this.#readEnd());
    this.#socket.on('connect', () => (this.address = this.#socket.remoteAddress));
    this.#socket.on(isSecure ? 'secureConnect' : 'connect', () => {
      // Probes keep a firewall from forgetting the connection of a long call.
      this.#socket.setNoDelay(true).setKeepAlive(true, 60000);
      this.#state = 'open';
      this.#flush();
    });
  }

  get hasRoom() {
    return this.#sent.length + this.#unsent.length < (this.#depth || 1);
  }

  /** The timer alone is not enough: a process that was frozen may make a call before its timers run. */
  get isExpired() {
    return this.#unsettled === 0 && this.#idleMs() >= IDLE_MS;
  }

  /** @param {Call} call */
  add(call) {
    call.connection = this;
    if (this.#unsettled++ === 0) this.#socket?.ref();
    if (this.#unsent.push(call) >= BATCH_CALLS) this.#flush();
    else if (!this.#isFlushDue) {
      this.#isFlushDue = true;
      Promise.resolve().then(this.#flushAfterTick); // fake timers replace nextTick() and queueMicrotask()
    }
  }

  /** @param {Call} call @param {unknown} cause */
  abandon(call, cause) {
    if (call.isSettled) return;
    call.fail(cause);
    if (--this.#unsettled === 0) this.#close();
  }

  closeIfIdle() {
    if (this.#unsettled === 0) this.#close();
  }

  #flushAfterTick = () => {
    this.#isFlushDue = false;
    this.#flush();
  };

  #flush() {
    if (this.#unsent.length === 0) return;
    const time = now();
    for (const call of this.#unsent) {
      call.deadline = Math.min(call.deadline, time + call.seconds * 1000);
      this.#wakeAt(call.deadline);
    }
    if (this.#state === 'connecting') return;
    let output = '';
    for (const call of this.#unsent) {
      if (call.isSettled) continue;
      call.isSent = true;
      this.#sent.push(call);
      const { request } = call;
      const bytes = request.body ? encodeUtf8(request.body) : '';
      output += this.#formatHead(request, bytes.length);
      if (typeof bytes === 'string') {
        output += bytes;
      } else {
        this.#socket.write(output, 'latin1');
        this.#socket.write(bytes);
        output = '';
      }
    }
    this.#unsent = [];
    if (output) this.#socket.write(output, 'latin1');
  }

  /** @param {Prepared} request @param {number} length of the body in bytes */
  #formatHead({ method, path, headers, body, isWrite }, length) {
    let head = `${method} ${this.#pool.prefix}${path}${this.#pool.afterPath}`;
    // Calls that are under way together have no order anyway. In the first request, this asks for a pipeline.
    let prefer = this.#depth !== 1 ? 'order=any' : '';
    headers.forEach((value, name) => {
      if (name !== 'Prefer') head += `${name}: ${value}\r\n`;
      else prefer = prefer ? `${value}, ${prefer}` : value;
    });
    if (prefer) head += `Prefer: ${prefer}\r\n`;
    return body !== undefined || isWrite ? `${head}Content-Length: ${length}\r\n\r\n` : `${head}\r\n`;
  }

  /** @param {number} length of the bytes in the read buffer */
  #read(length) {
    const sentBefore = this.#sent.length;
    try {
      this.#reader.add(readBuffer, length);
      while (this.#sent.length > 0) {
        const response = this.#reader.next(this.#sent[0].request.method);
        if (!response) break;
        this.#deliver(response);
        if (this.#reader.isLast) return this.#close(this.#closedByNode());
      }
      if (this.#sent.length === 0 && this.#reader.hasInput) throw new Error('A response has come without a request.');
    } catch (error) {
      return this.#close(error);
    }
    if (this.#sent.length < sentBefore) this.#lastResponseAt = now();
    if (this.#unsettled === 0) {
      if (this.#sent.length > 0 || !this.#pool.has(this)) return this.#close();
      this.#socket.unref();
      this.#idleMs = stopwatch(this.#lastResponseAt);
      this.#wakeAt(this.#lastResponseAt + IDLE_MS);
    }
    return this.#pool.admit();
  }

  #readEnd() {
    const response = this.#reader.end();
    if (response && this.#sent.length > 0) this.#deliver(response);
    this.#close(this.#closedByNode());
  }

  #closedByNode() {
    return this.#unsettled > 0 ? new Error('The node has closed the connection.') : undefined;
  }

  /** @param {Received} response */
  #deliver(response) {
    this.#depth ||= this.#pool.learnDepth(response);
    if (needsNewConnection(response)) this.#pool.replace(this);
    const call = /** @type {Call} */ (this.#sent.shift());
    if (call.isSettled) return;
    this.#unsettled--;
    call.succeed(response);
  }

  /** @param {number} time */
  #wakeAt(time) {
    if (time >= this.#timerAt) return;
    stopTimer(this.#timer);
    this.#timerAt = time;
    // A busy program runs its timers before it reads. A response that has already arrived is not late.
    this.#timer = startTimer(() => nextTask().then(() => this.#checkTimes()), time - now());
    this.#timer.unref?.();
  }

  #checkTimes() {
    const time = now();
    this.#timerAt = Infinity;
    for (const call of [...this.#sent, ...this.#unsent]) {
      if (call.isSettled) continue;
      const deadline = Math.max(call.deadline, this.#lastResponseAt + call.seconds * 1000);
      if (deadline > time) {
        this.#wakeAt(deadline);
        continue;
      }
      const error = timeoutError(call.seconds);
      this.#pool.remove(this, error); // the connection may be dead, so it gets no further call
      this.abandon(call, error);
    }
    if (this.#unsettled > 0 || this.#state === 'closed') return;
    if (this.isExpired) this.#close();
    else this.#wakeAt(time + IDLE_MS - this.#idleMs());
  }

  /** @param {unknown} [error] why the calls that are left fail */
  #close(error) {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    stopTimer(this.#timer);
    this.#socket?.destroy();
    for (const call of [...this.#sent.splice(0), ...this.#unsent.splice(0)]) call.fail(error);
    this.#pool.remove(this, this.#unsettled > 0 ? error : undefined);
  }
}
