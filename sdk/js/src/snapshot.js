// The reads of one run of a transaction's function.
//
// Each request repeats the earlier reads, and fails if one of them has changed. So the function only ever sees a state
// that has existed, and whatever it returns or throws rests on reads that were confirmed together.

import { copyAsJson } from './encode.js';
import { Conflict } from './errors.js';
import { stringify } from './json.js';
import { readOf, sendReads } from './matches.js';

/** @import { Coracle } from './client.js' */
/** @import { Matches, Page } from './matches.js' */

/** @typedef {{path: string, fields?: string}} Read */

const READS_MAX = 100;

export class Snapshot {
  /** Is set when something that was read has changed. @type {Conflict | undefined} */
  conflict;
  #db;
  #signal;
  /** The reads so far, by their JSON. A missing document has no etag.
   *  @type {Map<string, {read: Read, etag: string | null}>} */
  #seen = new Map();
  /** @type {{read: Read, resolve: (result: any) => void, reject: (error: unknown) => void}[]} */
  #waiting = [];
  #isReading = false;
  #isClosed = false;

  /** @param {Coracle} db @param {AbortSignal} [signal] */
  constructor(db, signal) {
    this.#db = db;
    this.#signal = signal;
  }

  /** @param {Read} read @returns {Promise<any>} its result */
  read(read) {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ read, resolve, reject });
      if (!this.#isReading) this.#readAll();
    });
  }

  /** @param {Matches} page @returns {Promise<Page>} */
  readPage(page) {
    return this.read(readOf(page));
  }

  /** Reads that end later fail, and change nothing here. */
  close() {
    this.#isClosed = true;
  }

  /** Returns the operations that make a commit fail if a read has changed. */
  checks() {
    return Array.from(this.#seen.values(), ({ read, etag }) => ({
      method: 'check',
      ...read,
      ...(etag === null ? { if_none_match: '*' } : { if_match: etag }),
    }));
  }

  /** Notes that a read has changed, and returns the conflict. @param {number} index @param {unknown} [cause] */
  outdate(index, cause) {
    const path = [...this.#seen.values()][index]?.read.path;
    const detail = `Another write has changed "${path}" since the transaction read it. The transaction had no effect.`;
    return (this.conflict = new Conflict({ code: 'transaction_conflict', status: 409, detail }, { cause }));
  }

  /** Sends one request at a time, so that each confirms all before it. The reads of one tick share a request. */
  async #readAll() {
    this.#isReading = true;
    await undefined;
    while (this.#waiting.length > 0) {
      const batch = this.#waiting.splice(0);
      try {
        const results = await this.#send(batch.map(({ read }) => read));
        batch.forEach(({ resolve }, i) => resolve(results[i]));
      } catch (error) {
        for (const { reject } of batch) reject(error);
      }
    }
    this.#isReading = false;
  }

  /** @param {Read[]} reads */
  async #send(reads) {
    this.#requireOpen();
    const earlier = [...this.#seen.values()];
    const keys = reads.map((read) => stringify(read));
    // A document's etag is its revision, so its fields need not be sent again.
    const brief = (/** @type {Read} */ read) => (read.path.includes('/') ? { ...read, fields: 'id' } : read);
    const all = new Map(Array.from(this.#seen, ([key, { read }]) => [key, brief(read)]));
    keys.forEach((key, i) => all.set(key, reads[i]));
    if (all.size > READS_MAX) {
      const advice = 'One list, such as of { id: { in: ids } }, reads up to 1,000 documents at a time.';
      throw new TypeError(`A transaction may make ${READS_MAX} different reads. ${advice}`);
    }
    const results = await sendReads(this.#db, [...all.values()], { signal: this.#signal });
    this.#requireOpen();
    const changed = earlier.findIndex(({ etag }, i) => etag !== results[i].etag);
    if (changed >= 0) throw this.outdate(changed);
    const order = [...all.keys()];
    return keys.map((key, i) => {
      const result = results[order.indexOf(key)];
      this.#seen.set(key, { read: reads[i], etag: result.etag });
      // Two callers must not share one document, which either may change.
      return keys.indexOf(key) === i ? result : copyAsJson(result);
    });
  }

  #requireOpen() {
    if (this.#isClosed) throw new TypeError('The transaction has ended. Await all work inside its function.');
    if (this.conflict) throw this.conflict;
  }
}
