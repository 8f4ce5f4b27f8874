// The reads of one run of a transaction's function.
//
// Each request asks for the etags of the earlier reads too, and fails if one has changed. So the function only ever
// sees a state that has existed, and whatever it returns or throws rests on reads that were confirmed together. After
// many reads, a request leaves the earlier ones out if its results already were so at the last confirmation, or if
// no write since then has touched them (dependencies.js).
//
// A read with an overlay is not repeated. The node names plain reads on which its result depends, and these count as
// the transaction's reads. Reads of written documents that wait together, as those of inserts do, become one such list.

import { collectionOfPath, idOfPath } from './combine.js';
import { OverlayDependencies, ReadDependencies } from './dependencies.js';
import { copyAsJson } from './encode.js';
import { Conflict, CoracleError, Unavailable } from './errors.js';
import { stringify } from './json.js';
import { LONG_PAGE_MAX, PAGE_MAX, readOf } from './matches.js';
import { nextTask } from './time.js';

/** @import { DocumentLocks } from './document_locks.js' */
/** @import { Joins } from './joins.js' */
/** @import { Matches, Page } from './matches.js' */
/** @import { Overlay } from './writes.js' */

/** @typedef {{path: string, limit?: string, count?: unknown, guard?: unknown, fields?: string, etag?: string,
 *             join?: Joins,
 *             overlay?: {path: string, writes: object[], checked?: boolean}[]}} Read */
/** A read that waits for its request. With `isAlone`, no list of written documents can serve it. `deleted` has the
 *  collections from which the transaction has deleted before this read.
 *  @typedef {{read: Read, deleted: string[], resolve: (result: any) => void, reject: (error: unknown) => void,
 *             isAlone?: boolean}} Reader */

/** A read in a request. Unless it `isWanted`, the request only confirms its etag. An earlier read has that `etag`.
 *  @typedef {{key: string, read: Read, isWanted: boolean, etag: string | null | undefined}} Asked */

const READS_MAX = 1000;
const REPEATED_READS_MAX = 16; // So many earlier reads cost less than the risk of a second request.
const PARTIAL_REQUESTS_MAX = 2; // If writes touch an omitted read so often, the next request has all reads.
const OVERLAID_KEY = ''; // A read with an overlay is not kept, so it needs no key of its own.
const REFUSED_READS = [400, 413, 422]; // The node lacks the memory for a long page.

/** Groups have no field count here, and a node takes any limit for them. @param {Read} read */
const isLongRead = (read) => 'count' in read && Number(read.limit) > PAGE_MAX;

/** @param {Read} read */
const isDocumentRead = (read) => read.path.includes('/');

/** Only a whole document has its path as its key, since any write to it changes that read. @param {Read} read */
const keyOfRead = (read) => (isDocumentRead(read) && !read.etag && !read.join ? read.path : stringify(read));

/** Tells whether a reader only wants a whole document after its ordered writes. @param {Reader} reader */
const readsOwnDocument = ({ read: { path, fields, overlay }, isAlone }) =>
  !isAlone && !fields && overlay?.length === 1 && overlay[0].path === path;

/** @param {string} collection @param {Map<string, Reader>} readers by the ids of their documents */
function listOfOwnDocuments(collection, readers) {
  const filter = { id: { in: [...readers.keys()] } };
  const overlay = [...readers.values()].flatMap(({ read }) => read.overlay ?? []);
  return { path: collection, filter, count: false, limit: `${readers.size}`, overlay };
}

/** @param {string} key @param {Read} read @returns {Asked} */
const newlyAsked = (key, read) => ({ key, read, isWanted: true, etag: undefined });

/** @param {Asked} asked */
const isNewLongRead = ({ read, etag }) => etag === undefined && isLongRead(read);

/** @param {number} count of different reads */
function requireFewReads(count) {
  if (count <= READS_MAX) return;
  const advice = 'One query, such as of { id: isIn(ids) }, reads many documents at a time.';
  throw new TypeError(`A transaction may make ${READS_MAX} different reads. ${advice}`);
}

/** @param {any} cause the error of a read with an overlay @param {string} path of that read */
function clarifyOverlayError(cause, path) {
  if (cause?.status !== 413 || cause.problem.overlay !== undefined) return cause;
  const detail =
    `The read of "${path}" must send the documents that the transaction has written there, and they exceed the size ` +
    'of a request (--max-document-bytes). Read before the writes, or write fewer documents.';
  return new CoracleError({ code: 'transaction_too_large', status: 413, detail }, { cause });
}

/** A promise that notes whether the program waits for it. `await` calls then() only for a subclass.
 *  @extends {Promise<any>} */
class ReadPromise extends Promise {
  isUsed = false;

  static get [Symbol.species]() {
    return Promise;
  }

  /** @type {Promise<any>['then']} */
  then(onResult, onError) {
    this.isUsed = true;
    return super.then(onResult, onError);
  }
}

export class Snapshot {
  /** Is set when something that was read has changed. @type {Conflict | undefined} */
  conflict;
  /** The key of the read that has changed. */
  changed = '';
  /** The reads so far. The key of a document's read is its path, and that of a list its JSON. A missing document has
   *  no etag. @type {Map<string, {read: Read, etag: string | null}>} */
  seen = new Map();
  /** The written documents whose stored state these reads cover. @type {Set<string>} */
  checkedPaths = new Set();
  /** The run depends only on which documents its lists have, so a lone upsert patches whatever version is stored. */
  checksOnlyIds = false;
  #locks;
  #signal;
  /** @type {Set<ReadPromise>} */
  #pending = new Set();
  /** @type {Promise<unknown>[]} */
  #required = [];
  /** The errors of used reads since the function has returned. @type {unknown[] | undefined} */
  #lateErrors;
  /** @type {Reader[]} */
  #waiting = [];
  /** For the reads that are being served, by their keys, the field `deleted`. It is no part of a kept read, since that
   *  stands for the stored state. @type {Map<string, Set<string>>} */
  #deleted = new Map();
  #isReading = false;
  #isClosed = false;
  /** At this revision, all reads gave their results. */
  #revision = -1;
  #readDependencies = new ReadDependencies();
  #overlayDependencies = new OverlayDependencies();

  /** @param {DocumentLocks} locks which sends the requests @param {AbortSignal} [signal] */
  constructor(locks, signal) {
    this.#locks = locks;
    this.#signal = signal;
  }

  /** @param {Read} read @param {string[]} [deleted] see Reader @returns {Promise<any>} its result */
  read(read, deleted = []) {
    const needsIds = this.checksOnlyIds && !isDocumentRead(read);
    return needsIds ? this.#readWithIds(read, deleted) : this.#enqueue(read, deleted);
  }

  /** Both reads share a request, and only that of the ids is kept.
   *  @param {Read} read @param {string[]} deleted */
  async #readWithIds(read, deleted) {
    const ids = { ...read, fields: 'id', etag: 'content' };
    const [result] = await Promise.all([this.#enqueue(read, deleted), this.#enqueue(ids, deleted)]);
    this.seen.delete(keyOfRead(read));
    return result;
  }

  /** @param {Read} read @param {string[]} deleted @returns {Promise<any>} */
  #enqueue(read, deleted) {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ read, deleted, resolve, reject });
      if (!this.#isReading) this.#readAll();
    });
  }

  /** Returns a function that reads the next page of a list. @param {number} limit for all pages together
   *  @param {string[]} deleted @param {Read['overlay']} [overlay] @returns {(page: Matches) => Promise<Page>} */
  pageReader(limit, deleted, overlay) {
    let left = limit;
    return async (page) => {
      const read = readOf(page);
      if (overlay) read.overlay = overlay;
      if ('count' in read) read.limit = `${Math.min(left, LONG_PAGE_MAX)}`;
      const result = await this.read(read, deleted);
      left -= result.documents.length;
      return result;
    };
  }

  /** Returns the promise that the program gets for a read.
   *  @template V @param {Promise<V>} read @returns {Promise<V>} */
  track(read) {
    /** @type {ReadPromise} */
    const tracked = new ReadPromise((resolve, reject) => {
      const succeed = (/** @type {V} */ result) => {
        this.#pending.delete(tracked);
        resolve(result);
      };
      read.then(succeed, (error) => {
        this.#pending.delete(tracked);
        if (tracked.isUsed) this.#lateErrors?.push(error);
        // The failure of an unused read must not end the process.
        Promise.prototype.then.call(tracked, undefined, () => {});
        reject(error);
      });
    });
    this.#pending.add(tracked);
    return tracked;
  }

  /** Makes the commit depend on work that adds writes, even if the program does not await it, or catches its error.
   *  @template V @param {Promise<V>} work @returns {Promise<V> & {isUsed: boolean}} */
  dependOn(work) {
    this.#required.push(work); // settle() throws its error
    return /** @type {ReadPromise} */ (this.track(work));
  }

  /** Waits for the reads that the function has not awaited, as in forEach(async ...), and for the writes that follow
   *  them. Those may never come if such a read fails, so its error ends the transaction.
   *  @param {() => Promise<void> | undefined} finish may make the last reads */
  async settle(finish) {
    this.#lateErrors = [];
    for (;;) {
      await nextTask();
      const used = this.#required.splice(0);
      for (const read of this.#pending) if (read.isUsed) used.push(read);
      if (used.length === 0) break;
      await Promise.all(used);
    }
    const finishing = !this.conflict && this.#lateErrors.length === 0 && finish();
    if (finishing) await finishing;
    this.close();
    // The function may have caught the conflict.
    if (this.conflict) throw this.conflict;
    if (this.#lateErrors.length > 0) throw this.#lateErrors[0];
  }

  /** Reads that end later fail, and change nothing here. */
  close() {
    this.#isClosed = true;
  }

  /** Returns the operations that make a commit fail if a read has changed. */
  checks() {
    return [...this.seen.values()].map(({ read, etag }) => {
      const condition = etag === null ? { if_none_match: '*' } : { if_match: etag };
      const operation = Object.assign({ method: 'check' }, read, condition);
      // A missing document has no content to compare.
      return read.etag && etag === null ? { ...operation, etag: undefined } : operation;
    });
  }

  /** Notes that a read has changed, and returns the conflict. @param {number} index @param {unknown} [cause] */
  outdate(index, cause) {
    this.changed = [...this.seen.keys()][index];
    const path = this.seen.get(this.changed)?.read.path;
    const detail = `Another write has changed "${path}" since the transaction read it. The transaction had no effect.`;
    return (this.conflict = new Conflict({ code: 'transaction_conflict', status: 409, detail }, { cause }));
  }

  /** Sends one request at a time, so that each confirms all before it. The reads of one tick share a request,
   *  except those with an overlay, which may fill one. */
  async #readAll() {
    this.#isReading = true;
    await undefined;
    while (this.#waiting.length > 0) {
      if (readsOwnDocument(this.#waiting[0])) {
        await this.#readOwnDocuments();
        continue;
      }
      const end = this.#waiting.findIndex(({ read }) => read.overlay);
      const batch = this.#waiting.splice(0, end < 0 ? Infinity : Math.max(end, 1));
      try {
        const reads = batch.map(({ read }) => read);
        this.#noteDeleted(batch);
        const results = end === 0 ? [await this.#confirmOverlaid(reads[0])] : await this.#confirm(reads);
        batch.forEach(({ resolve }, i) => resolve(results[i]));
      } catch (error) {
        for (const { reject } of batch) reject(error);
      }
    }
    this.#isReading = false;
  }

  /** @param {Iterable<Reader>} readers that the next requests serve */
  #noteDeleted(readers) {
    this.#deleted.clear();
    for (const { read, deleted } of readers) {
      if (deleted.length === 0) continue;
      const key = read.overlay ? OVERLAID_KEY : keyOfRead(read);
      this.#deleted.set(key, new Set([...(this.#deleted.get(key) ?? []), ...deleted]));
    }
  }

  /** Serves the first reader, and the like ones of its collection, with one list. If that is refused, each reads alone,
   *  and so gets its own error. */
  async #readOwnDocuments() {
    await nextTask(); // Calls that have started together may be some microtasks apart.
    const collection = collectionOfPath(this.#waiting[0].read.path);
    /** By their ids. @type {Map<string, Reader>} */
    const readers = new Map();
    for (const reader of this.#waiting.filter(readsOwnDocument)) {
      const { path } = reader.read;
      const isNew = collectionOfPath(path) === collection && !readers.has(idOfPath(path));
      if (isNew && readers.size < PAGE_MAX) readers.set(idOfPath(path), reader);
    }
    /** @type {Pick<Page, 'documents' | 'next'>} */
    let page = { documents: [], next: null };
    /** @type {Set<Reader | undefined>} */
    const served = new Set();
    this.#noteDeleted(readers.values());
    try {
      if (readers.size > 1) page = await this.#confirmOverlaid(listOfOwnDocuments(collection, readers));
    } catch (error) {
      const isRefusal = error instanceof CoracleError && !(error instanceof Unavailable);
      for (const reader of isRefusal ? [] : readers.values()) {
        reader.reject(error);
        served.add(reader);
      }
    }
    for (const document of page.documents) {
      const reader = readers.get(`${document.id}`);
      reader?.resolve({ document });
      served.add(reader);
    }
    // A large page ends early. The other readers then share the next list.
    for (const reader of readers.values()) reader.isAlone = page.next === null || page.documents.length === 0;
    this.#waiting = this.#waiting.filter((reader) => !served.has(reader));
  }

  /** @param {Read[]} reads */
  async #confirm(reads) {
    this.#requireOpen();
    const keys = reads.map(keyOfRead);
    // A read that is repeated keeps the limit that its etag belongs to.
    /** @type {Map<string, Read>} */
    const wanted = new Map();
    keys.forEach((key, i) => wanted.set(key, this.seen.get(key)?.read ?? reads[i]));
    this.#locks.beforeReads(wanted);
    /** @type {Asked[]} */
    const added = [];
    wanted.forEach((read, key) => {
      if (!this.seen.has(key)) added.push(newlyAsked(key, read));
    });
    requireFewReads(this.seen.size + added.length);
    // A document's revision says nothing about those that are joined to it.
    const triesAlone = this.seen.size > REPEATED_READS_MAX && reads.every((read) => isDocumentRead(read) && !read.join);
    const resultOf = (triesAlone && (await this.#fetchUnchanged(wanted))) || (await this.#fetchAll(wanted, added));
    const given = new Set();
    return keys.map((key, i) => {
      const result = resultOf.get(key);
      // This limit gives the same etag, and a check examines nothing behind the page.
      const limit = isLongRead(reads[i]) && `${Math.max(result.documents.length, PAGE_MAX)}`;
      this.seen.set(key, { read: limit ? { ...reads[i], limit } : reads[i], etag: result.etag });
      // Two callers must not share one document, which either may change.
      if (given.has(key)) return copyAsJson(result);
      given.add(key);
      return result;
    });
  }

  /** @param {Read} given */
  async #confirmOverlaid({ overlay = [], ...given }) {
    this.#requireOpen();
    requireFewReads(this.seen.size + 1);
    const { result, sent } = await this.#fetchOverlaid(given, overlay).catch(async (error) => {
      // An ordered write may have failed only because its document has changed since it was read.
      if (error?.problem?.overlay !== undefined && this.seen.size > 0) await this.#fetchAll(new Map(), []);
      throw clarifyOverlayError(error, given.path);
    });
    const added = new Map();
    for (const { if_match: etag, ...read } of this.checksOnlyIds ? [] : result.checks) {
      delete read.method;
      if (!this.seen.has(keyOfRead(read))) added.set(keyOfRead(read), { read, etag });
    }
    requireFewReads(this.seen.size + added.size);
    for (const [key, entry] of added) this.seen.set(key, entry);
    for (const { path } of sent) this.checkedPaths.add(path);
    this.#overlayDependencies.noteResult(given, sent, result.dependencies);
    return result;
  }

  /** Sends the overlay's new entries, and then more until the result shows that no other bears on it.
   *  @param {Read} read @param {Overlay} overlay */
  async #fetchOverlaid(read, overlay) {
    let sent = this.#overlayDependencies.unknownEntries(read, overlay);
    for (;;) {
      const marked = sent.map((own) => (this.checkedPaths.has(own.path) ? { ...own, checked: true } : own));
      const added = [newlyAsked(OVERLAID_KEY, { ...read, overlay: marked })];
      try {
        const result = (await this.#fetchAll(new Map(), added)).get(OVERLAID_KEY);
        const needed = this.#overlayDependencies.neededEntries(read, overlay, sent, result.dependencies);
        if (needed.length === sent.length) return { result, sent };
        sent = needed;
      } catch (error) {
        // An omitted entry may hide the document that has failed the read. And an error numbers the sent entries.
        const isRefusal = error instanceof CoracleError && !(error instanceof Unavailable) && !this.conflict;
        if (!isRefusal || sent.length === overlay.length) throw error;
        sent = overlay;
      }
    }
  }

  /** Returns the results only if the documents have not changed since the last confirmation.
   *  @param {Map<string, Read>} wanted */
  async #fetchUnchanged(wanted) {
    const { results, revision } = await this.#send(Array.from(wanted, ([key, read]) => newlyAsked(key, read)));
    this.#requireOpen();
    // A missing document has no revision, and neither has a read with a content etag.
    const isUnchanged = results.every((result) => (result.revision ?? revision) <= this.#revision);
    return isUnchanged && new Map(Array.from(wanted.keys(), (key, i) => [key, results[i]]));
  }

  /** Returns the results, or throws if an earlier read has changed.
   *  @param {Map<string, Read>} wanted @param {Asked[]} added those that are not among the earlier reads */
  async #fetchAll(wanted, added) {
    const since = this.seen.size > REPEATED_READS_MAX ? this.#revision : undefined;
    for (let attempts = 0; ; attempts++) {
      const earlier = this.#readsToRepeat(wanted, attempts);
      const all = earlier.concat(added);
      const reply = await (all.some(isNewLongRead) ? this.#sendShortFirst(all, since) : this.#send(all, since));
      this.#requireOpen();
      const changed = earlier.find(({ etag }, i) => etag !== reply.results[i].etag);
      if (changed) throw this.outdate([...this.seen.keys()].indexOf(changed.key));
      /** @type {Map<string, any>} */
      const resultOf = new Map();
      all.forEach(({ key }, i) => resultOf.set(key, reply.results[i]));

      if (since !== undefined) {
        const touched = this.#readDependencies.noteWrites(reply);
        if (!touched) this.#overlayDependencies.clear(); // A schema may have changed.
        const confirmsAll = earlier.length === this.seen.size || touched?.every((key) => resultOf.has(key));
        if (!confirmsAll) continue;
        resultOf.forEach(({ dependencies }, key) => {
          if (key !== OVERLAID_KEY) this.#readDependencies.noteResult(key, dependencies);
        });
      }
      this.#revision = reply.revision;
      return resultOf;
    }
  }

  /** Leaving reads out risks a second request, so it must save at least half of them.
   *  @param {Map<string, Read>} wanted @param {number} attempts so far */
  #readsToRepeat(wanted, attempts) {
    const { omissible } = this.#readDependencies;
    const omits = attempts < PARTIAL_REQUESTS_MAX && 2 * omissible.size >= this.seen.size;
    /** @type {Asked[]} */
    const reads = [];
    this.seen.forEach(({ read, etag }, key) => {
      const isWanted = wanted.has(key);
      if (!omits || !omissible.has(key) || isWanted) reads.push({ key, read, isWanted, etag });
    });
    return reads;
  }

  /** Most lists fit a short page, which needs little memory. A longer list is read again as a whole, since it would
   *  have to stay unchanged between two pages. @param {Asked[]} all @param {number} [since] */
  async #sendShortFirst(all, since) {
    const isLong = all.map(isNewLongRead);
    const limit = `${PAGE_MAX}`;
    const shortened = all.map((asked, i) => (isLong[i] ? newlyAsked(asked.key, { ...asked.read, limit }) : asked));
    const short = await this.#send(shortened, since);
    const isCut = short.results.some((page, i) => isLong[i] && page.next && page.documents.length === PAGE_MAX);
    try {
      return isCut ? await this.#send(all, since) : short;
    } catch (error) {
      if (error instanceof CoracleError && REFUSED_READS.includes(error.status ?? 0)) return short;
      throw error;
    }
  }

  /** Asks only for the etags of the reads that are not wanted.
   *  @param {Asked[]} all
   *  @param {number} [since] asks for the writes after this revision
   *  @returns {ReturnType<DocumentLocks['fetchReads']>} */
  async #send(all, since) {
    // In Node.js 20, a spread that is followed by a new field is several times slower than Object.assign().
    const brief = all.map(({ key, read, isWanted }) => {
      const deleted = this.#deleted.get(key);
      if (isWanted) return deleted ? Object.assign({}, read, { deleted: [...deleted] }) : read;
      if (isDocumentRead(read)) return read.etag || read.join ? read : Object.assign({}, read, { fields: 'id' });
      return Object.assign({}, read, { guard: undefined, documents: false });
    });
    const headers = since === undefined ? undefined : { Prefer: `written-since=${since}` };
    return this.#locks.fetchReads(brief, { signal: this.#signal, headers });
  }

  #requireOpen() {
    if (this.#isClosed) throw new TypeError('The transaction has ended. Await all work inside its function.');
    if (this.conflict) throw this.conflict;
  }
}
