// Reads HTTP/1.1 responses from the bytes of a connection. A head becomes a Latin-1 string, which JavaScript searches
// faster than a buffer. A body is decoded where it lies, unless it comes in several pieces.

import { environment } from './time.js';

/** @import { Received } from './request.js' */

const HEAD_BYTES_MAX = 256 * 1024;
const HEAD_BYTES_USUAL = 512;
const TRANSCODED_BYTES_MIN = 1024;
const RESERVED_BYTES_MAX = 16 * 1024 * 1024; // on the word of a Content-Length
const STATUS_LINE = /^HTTP\/1\.[01] [1-5]\d\d[ \r]/;

/** The reading half of Headers. It searches the response's head only for the fields that somebody asks for. */
class ResponseHeaders {
  #head;
  #lowerCase;

  /** @param {string} head each line with its end */
  constructor(head) {
    this.#head = head;
    this.#lowerCase = head.toLowerCase();
  }

  /** @param {string} name */
  get(name) {
    return this.find(`\n${name.toLowerCase()}:`);
  }

  /** @param {string} start a line break, the name in lower case, and a colon */
  find(start) {
    let values = null;
    for (let at = this.#lowerCase.indexOf(start); at >= 0; at = this.#lowerCase.indexOf(start, at + 1)) {
      const value = this.#head.slice(at + start.length, this.#head.indexOf('\r', at)).trim();
      values = values === null ? value : `${values}, ${value}`;
    }
    return values;
  }

  /** @param {string} name */
  has(name) {
    return this.get(name) !== null;
  }

  /** @returns {Headers} */
  #all() {
    return new Headers(Array.from(this.#head.matchAll(/\n([^:\r]+):([^\r]*)/g), ([, name, value]) => [name, value]));
  }

  entries() {
    return this.#all().entries();
  }

  keys() {
    return this.#all().keys();
  }

  values() {
    return this.#all().values();
  }

  getSetCookie() {
    return this.#all().getSetCookie();
  }

  /** @param {Parameters<Headers['forEach']>} given */
  forEach(...given) {
    this.#all().forEach(...given);
  }

  [Symbol.iterator]() {
    return this.entries();
  }

  [Symbol.for('nodejs.util.inspect.custom')]() {
    return this.#all();
  }
}

/** It is empty in older versions of Node.js. @type {any} */
let bufferModule;

/** The way through UTF-16 is much faster for a long text, but refuses bytes that are no UTF-8.
 *  @param {any} bytes a buffer @param {number} start @param {number} end @returns {string} */
function decodeUtf8(bytes, start, end) {
  if (end - start < TRANSCODED_BYTES_MIN) return bytes.utf8Slice(start, end);
  const buffer = bytes.subarray(start, end);
  const { transcode, isUtf8, isAscii } = (bufferModule ??= environment.process.getBuiltinModule?.('node:buffer') ?? {});
  if (transcode && isAscii(buffer)) return buffer.latin1Slice();
  return transcode && isUtf8(buffer) ? transcode(buffer, 'utf8', 'utf16le').ucs2Slice() : buffer.utf8Slice();
}

/** Collects the pieces of a body in one buffer, which no garbage collection has to copy. */
class ResponseBody {
  #buffer = environment.Buffer.alloc(0);
  #length = 0;

  /** @param {Uint8Array} piece @param {number} bytesLeft that are announced to follow it, or Infinity */
  add(piece, bytesLeft) {
    const start = this.#length;
    this.#length += piece.length;
    if (this.#length > this.#buffer.length) {
      // The room at least doubles, since a body in chunks does not tell its length.
      const room = Math.max(this.#length + Math.min(bytesLeft, RESERVED_BYTES_MAX), 2 * start);
      const larger = environment.Buffer.allocUnsafe(room);
      this.#buffer.copy(larger, 0, 0, start);
      this.#buffer = larger;
    }
    this.#buffer.set(piece, start);
  }

  text() {
    return decodeUtf8(this.#buffer, 0, this.#length);
  }
}

export class ResponseReader {
  /** What comes next: the head, so many bytes of the body, the size of a chunk, so many bytes of a chunk, the trailer
   *  after the last chunk, or a body that ends with the connection.
   *  @type {'head' | 'body' | 'size' | 'chunk' | 'trailer' | 'rest'} */
  #state = 'head';
  /** @type {any} */
  #input;
  #at = 0;
  #end = 0;
  /** The part of a head or a line that has come so far. */
  #begun = '';
  #bytesLeft = 0;
  #status = 0;
  /** @type {any} */
  #headers;
  /** @type {ResponseBody | undefined} */
  #body;
  /** The server takes no further request on this connection. */
  isLast = false;

  /** The caller may reuse the buffer once next() has returned nothing. @param {Uint8Array} buffer */
  add(buffer, length = buffer.length) {
    this.#input = buffer;
    this.#at = 0;
    this.#end = length;
  }

  get hasInput() {
    return this.#at < this.#end;
  }

  /** Returns the next response if it is complete. Throws if the bytes are no HTTP.
   *  @param {string} method of the request @returns {Received | undefined} */
  next(method) {
    for (;;) {
      if (this.#state === 'head') {
        const head = this.#takeThrough('\r\n\r\n');
        if (!head) return undefined;
        this.#begin(head, method);
      } else if (this.#state === 'size') {
        const line = this.#takeThrough('\r\n');
        if (!line) return undefined;
        this.#beginChunk(line);
      } else if (this.#state === 'trailer') {
        const line = this.#takeThrough('\r\n');
        if (!line) return undefined;
        if (line === '\r\n') return this.#finish();
      } else {
        const start = this.#at;
        this.#at = Math.min(start + this.#bytesLeft, this.#end);
        this.#bytesLeft -= this.#at - start;
        const isWhole = this.#state === 'body' && this.#bytesLeft === 0 && !this.#body;
        if (isWhole) return this.#finish(decodeUtf8(this.#input, start, this.#at));
        (this.#body ??= new ResponseBody()).add(this.#input.subarray(start, this.#at), this.#bytesLeft);
        if (this.#bytesLeft > 0) return undefined;
        if (this.#state === 'body') return this.#finish();
        this.#state = 'size';
      }
    }
  }

  /** Returns the response that the end of the connection completes, if there is one. */
  end() {
    return this.#state === 'rest' ? this.#finish() : undefined;
  }

  /** @param {string} ending */
  #takeThrough(ending) {
    while (this.hasInput) {
      // The pieces double, so a long head is searched only a few times.
      const end = Math.min(this.#at + HEAD_BYTES_USUAL + this.#begun.length, this.#end);
      const text = this.#begun + this.#input.latin1Slice(this.#at, end);
      const found = text.indexOf(ending);
      if (found >= 0) {
        const whole = text.slice(0, found + ending.length);
        this.#at += whole.length - this.#begun.length;
        this.#begun = '';
        return whole;
      }
      if (text.length > HEAD_BYTES_MAX) throw new Error('The head of the response is too long.');
      this.#at = end;
      this.#begun = text;
    }
    return undefined;
  }

  /** RFC 9112, section 6.3, says where a body ends. @param {string} head @param {string} method */
  #begin(head, method) {
    if (!STATUS_LINE.test(head)) throw new Error('The response is not HTTP/1.1.');
    const status = (this.#status = Number(head.slice(9, 12)));
    if (status < 200) return;
    const headers = (this.#headers = new ResponseHeaders(head));
    const connection = headers.find('\nconnection:');
    this.isLast = head[7] === '0' || (connection !== null && /close/i.test(connection));
    const hasNoBody = method === 'HEAD' || status === 204 || status === 304;
    if (!hasNoBody && headers.find('\ntransfer-encoding:') !== null) {
      this.#state = 'size';
      return;
    }
    const length = hasNoBody ? '0' : headers.find('\ncontent-length:');
    if (length !== null && !/^\d+$/.test(length)) throw new Error('The response has an invalid Content-Length.');
    this.#state = length === null ? 'rest' : 'body';
    this.#bytesLeft = length === null ? Infinity : Number(length);
  }

  /** @param {string} line */
  #beginChunk(line) {
    if (line === '\r\n') return; // the end of the chunk before
    if (!/^[\da-f]+[;\s]/i.test(line)) throw new Error('The response has an invalid chunk.');
    this.#bytesLeft = parseInt(line, 16);
    this.#state = this.#bytesLeft > 0 ? 'chunk' : 'trailer';
  }

  #finish(text = this.#body?.text() ?? '') {
    this.#state = 'head';
    this.#body = undefined;
    return { status: this.#status, headers: this.#headers, text };
  }
}
