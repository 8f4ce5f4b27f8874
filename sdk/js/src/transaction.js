// Writes that take effect together or not at all, and only if all that the transaction has read is still so.

import { collectionOfPath, idOfPath } from './combine.js';
import { sendCommit } from './commit.js';
import { DocumentLocks } from './document_locks.js';
import { fieldsForPaths, hasDottedName, rejectPaths, rejectPathsInDocument } from './dotted.js';
import { copyAsJson, documentOf, jsonPatch, nameOf, query, segment, writeParameters } from './encode.js';
import { Conflict, CoracleError, hasCode, isMismatch } from './errors.js';
import { getByIds, idValue } from './ids.js';
import { PUSH, jobLost, newJob } from './job.js';
import { documentReviver, encodeJoins, relatedCollections } from './joins.js';
import { stringify } from './json.js';
import { fetchReads, relatedTo } from './matches.js';
import {
  MODEL, MODEL_KEY, checkGeneratedId, fillForAdd, fillForPut, hasSerialModel, idForModel, jobModel, modelOf,
  needsReplacedDocument, reviveDocument,
} from './model.js';
import { checkPatched, encodeModelPatch, replacesObjectsInArray, withUnknownInArrays } from './model_patch.js';
import { trustedFilter } from './operators.js';
import {
  ADDING, COUNT, DELETING, EXPIRY, FIELD_NAMES, ID, NO_JOINS, NO_MATCH, PATCHING, PUTTING, check, checkOptions,
  documentOptionsOf, innerOptionsOf, isOn, localOptionsOf, optionsOf, orNull, orWord, refuseOptions, refused,
} from './options.js';
import { PartialReads } from './partial.js';
import { READ_CALLS, allPages, countQuery, groupsQuery, listQuery } from './queries.js';
import { IN_FILTER, SELECTION, matchesOf } from './selection.js';
import { NewIds, reserveIds } from './serial.js';
import { Snapshot } from './snapshot.js';
import { newId, nextTask } from './time.js';
import { withUnknownFields } from './unknown.js';
import { UPSERT, parseUpsert } from './upsert_key.js';
import { KeyLookup } from './upsert_lookup.js';
import { filterOfDocument, filterOfWrite } from './where.js';
import { Writes } from './writes.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Write, WriteStep } from './combine.js' */
/** @import { Derived, Joins } from './joins.js' */
/** @import { Lock } from './lock.js' */
/** @import { Kind } from './options.js' */
/** @import { Query } from './queries.js' */
/** @import { ParsedUpsert } from './upsert_key.js' */
/** @import { Match } from './upsert_lookup.js' */
/** @import { Overlay } from './writes.js' */

/** @typedef {{name: string, deletes: boolean, work: Promise<number>, given: {isUsed: boolean}}} RunningChange */
/** The moment of a call: its number, how many writes it follows, and the changes by filter that were still reading.
 *  With `followsAll`, it also follows what earlier calls have written since.
 *  @typedef {{called: number, length: number, changes: RunningChange[], followsAll?: boolean}} Moment */
/** @typedef {ParsedUpsert & {collection: unknown}} UpsertCall */
/** Upserts of one collection that share their requests. `inserts` are the inserts that were called before the last one.
 *  @typedef {{lookup: KeyLookup, calls: UpsertCall[], inserts?: Promise<unknown>,
 *             results: Promise<Promise<any>[]>}} UpsertGroup */

/** @type {Kind} */
const HELD_LOCK = { takes: 'the lock that lock() passes to its function', test: (lock) => Boolean(lock?.lose) };
const NO_TIMESTAMPS = { timestamps: refused('It holds for a whole transaction, so pass it to db.transaction()') };
const OPERATIONS = {
  post: innerOptionsOf('tx', optionsOf('add()', ADDING), NO_TIMESTAMPS),
  put: innerOptionsOf('tx', documentOptionsOf('put()', PUTTING), NO_TIMESTAMPS),
  patch: innerOptionsOf('tx', documentOptionsOf('patch()', PATCHING), NO_TIMESTAMPS),
  delete: innerOptionsOf('tx', documentOptionsOf('delete()', DELETING)),
};
const TX_CHANGE_ALL = { ...SELECTION, limit: orWord(COUNT, 'all') };
const TX_CALLS = {
  insert: innerOptionsOf('tx', optionsOf('insert()', ADDING), NO_TIMESTAMPS),
  upsert: innerOptionsOf('tx', UPSERT),
  deleteAll: innerOptionsOf('tx', optionsOf('deleteAll()', TX_CHANGE_ALL, IN_FILTER)),
  patchAll: innerOptionsOf('tx', optionsOf('patchAll()', { ...TX_CHANGE_ALL, ...EXPIRY }, IN_FILTER), NO_TIMESTAMPS),
  queue: localOptionsOf('tx.queue()', { model: MODEL }),
  push: innerOptionsOf('tx', PUSH),
};
const ONLY_FIELDS = { onlyFields: orNull(FIELD_NAMES) };
const UNRANKED = { match: refused(NO_MATCH), words: refused(NO_MATCH) };
const TX_READS = {
  get: innerOptionsOf('tx', READ_CALLS.get, { expand: NO_JOINS.expand, ...ONLY_FIELDS }),
  getMany: innerOptionsOf('tx', READ_CALLS.getMany, ONLY_FIELDS),
  first: innerOptionsOf('tx', READ_CALLS.first, { ...UNRANKED, ...ONLY_FIELDS }),
  list: innerOptionsOf('tx', READ_CALLS.list, { ...UNRANKED, withScore: refused(NO_MATCH), ...ONLY_FIELDS }),
  count: innerOptionsOf('tx', READ_CALLS.count, UNRANKED),
  groups: innerOptionsOf('tx', READ_CALLS.groups, UNRANKED),
};
const WRITES_MAX = 1000;
const ONE_WRITE =
  ' A transaction may write each document once. If two ids may be equal, as in a cart, set the option combineWrites, ' +
  'or sum the quantities first. If they must differ, as in a transfer, refuse the request.';

/** Returns the parameters of a read with the option onlyFields. It has the id, by which put() knows the document.
 *  @param {keyof typeof TX_READS} call @param {any} options */
function partParameters(call, options) {
  const { onlyFields } = checkOptions(TX_READS[call], options);
  if (onlyFields === undefined || onlyFields === null) return undefined;
  if (call !== 'get' && (options.fields ?? null) !== null) throw new TypeError('Pass either fields or onlyFields.');
  return { fields: [...new Set(['id'].concat(onlyFields))].join(), etag: 'content' };
}

/** @param {api.Conditions} options */
const conditionsOfWrite = ({ ifRevision, ifMissing }) => ({
  if_match: ifRevision === undefined ? undefined : `"${ifRevision}"`,
  if_none_match: isOn(ifMissing) ? '*' : undefined,
});

/** @param {Write} write */
const documentPathOf = ({ method, path, body }) => (method === 'post' ? `${path}/${segment(body.id)}` : path);

/** @param {Write} write */
const mayCreate = ({ method, create }) => method === 'post' || method === 'put' || create;

/** No cascade changes a deleted document, and the commit refuses a new child of a deleted parent.
 *  @param {WriteStep} [step] a document's last write */
const escapesCascades = (step) => step?.write.method === 'delete' || step?.write.method === 'post';

/** Returns a copy of a new document, with the model's defaults. Its id is undefined if neither gives one.
 *  @param {unknown} collection @param {unknown} document */
function bodyOfNew(collection, document) {
  const filled = fillForAdd(collection, document);
  const body = copyAsJson(documentOf(filled));
  body.id ??= filled.id ?? undefined;
  return body;
}

/** A node cannot show a transaction's writes in a join, a computed field or $has.
 *  @param {WriteStep[]} steps to the read's collections */
function requireNoWrites([step]) {
  if (!step) return;
  throw new TypeError(
    `A call with join, compute or $has would not show the transaction's write to "${step.path}". ` +
      'Read before that write, or read each collection by itself.',
  );
}

/** Runs `build` and commits, again and again while its reads are outdated.
 *  @template R @param {Coracle} db @param {(tx: Transaction) => R} build
 *  @param {api.TransactionOptions & {work?: Function, checksOnlyIds?: () => boolean}} options
 *  `work` is the program's function, which `build` calls. `checksOnlyIds` is asked before each run; see Snapshot.
 *  @param {(tx: Transaction) => Promise<unknown>} [commit] @returns {Promise<Awaited<R>>} */
export async function runTransaction(db, build, options, commit = (tx) => tx.commit()) {
  const { signal, work = build } = options;
  const locks = new DocumentLocks(db, signal, work);
  try {
    for (;;) {
      const snapshot = new Snapshot(locks, signal);
      snapshot.checksOnlyIds = options.checksOnlyIds?.() ?? false;
      const tx = new Transaction(db, snapshot, locks, options);
      try {
        const result = await build(tx);
        await snapshot.settle(() => tx.endWrites());
        locks.learn(() => tx.readsItChanges());
        await commit(tx);
        return result;
      } catch (error) {
        snapshot.close();
        if (!snapshot.conflict) throw error;
      }
      const { changed, seen, conflict } = snapshot;
      if (!(await locks.afterConflict(changed, seen))) throw conflict;
    }
  } finally {
    locks.leave();
  }
}

export class Transaction {
  #db;
  #snapshot;
  #locks;
  #signal;
  #writes;
  #combines;
  #timestamps;
  /** By the names of their collections. @type {Map<string, NewIds> | undefined} */
  #newIds;
  /** Resolves when all upserts so far have succeeded. @type {Promise<unknown> | undefined} */
  #upserting;
  /** For each collection, its last group of upserts, until that looks for its keys.
   *  @type {Map<string, UpsertGroup> | undefined} */
  #openUpserts;
  /** Resolves when all inserts so far have ended. @type {Promise<unknown> | undefined} */
  #inserting;
  /** The number of writes to documents that already had one. */
  #repeats = 0;
  #calls = 0;
  /** The paths of the written documents and of their collections, each with a write. @type {Map<string, WriteStep>} */
  #written = new Map();
  /** All writes of each document, by its path. @type {Map<string, WriteStep[]>} */
  #stepsOfPaths = new Map();
  /** By their paths, the deletes that no later write has replaced. @type {Map<string, WriteStep>} */
  #deletes = new Map();
  /** The error to throw if the operation at an index fails. @type {Map<number, () => unknown>} */
  #errors = new Map();
  /** The patches that have names with dots. @type {Write[]} */
  #dotted = [];
  /** The calls of patchAll() and deleteAll() that are still reading. @type {Set<RunningChange>} */
  #changes = new Set();
  /** By COLLECTION/ID without escapes, whether a document was read only in part. @type {Map<string, boolean>} */
  #isPartial = new Map();
  #partialReads = new PartialReads();
  /** The patches whose results their models must check. @type {{collection: any, id: api.Id, step: WriteStep}[]} */
  #unchecked = [];
  #isSent = false;

  /** @param {Coracle} db @param {Snapshot} snapshot @param {DocumentLocks} locks
   *  @param {api.TransactionOptions} options */
  constructor(db, snapshot, locks, { combineWrites, timestamps, signal }) {
    this.#db = db;
    this.#snapshot = snapshot;
    this.#locks = locks;
    this.#writes = new Writes(snapshot);
    this.#combines = isOn(combineWrites ?? db.combineWrites);
    this.#timestamps = timestamps;
    this.#signal = signal;
  }

  /** @param {unknown} collection @param {api.Id} id @param {Derived & {where?: object}} [options] */
  get(collection, id, options) {
    const part = partParameters('get', options);
    const name = nameOf(collection);
    const path = `${segment(name)}/${segment(id)}`;
    if (options?.where || options?.compute) {
      const derived = { join: options.join, compute: options.compute };
      const wanted = listQuery('first', collection, filterOfDocument(id, options.where), derived);
      return this.#snapshot.track(this.#list(wanted, part).then((documents) => documents[0]));
    }
    const join = encodeJoins(options?.join);
    const reviveAll = join && documentReviver(collection, { join: options?.join });
    const moment = this.#now();
    const read = (/** @type {string[]} */ deleted) =>
      join
        ? this.#getJoined(name, { path, join }, moment, deleted, part, reviveAll)
        : this.#get(name, path, escapesCascades(this.#written.get(path)) ? [] : deleted, part);
    const reading = this.#readAfterDeletes(moment, read);
    const revive = (/** @type {unknown} */ document) => reviveDocument(collection, document);
    return this.#snapshot.track(!join && modelOf(collection) ? reading.then(revive) : reading);
  }

  /** @param {string} name @param {{path: string, join: Joins}} read @param {Moment} moment
   *  @param {string[]} deleted @param {object} [part] @param {(document: unknown) => void} [reviveAll] */
  async #getJoined(name, read, moment, deleted, part, reviveAll) {
    requireNoWrites(await this.#stepsBefore(moment, [name, ...relatedCollections(read)]));
    const { document } = await this.#snapshot.read({ ...read, ...part }, deleted);
    if (!document) return undefined;
    reviveAll?.(document);
    this.#noteRead(name, document, part);
    return document;
  }

  /** @param {string} name @param {string} path @param {string[]} deleted @param {object} [part]
   *  @returns {Promise<any>} */
  async #get(name, path, deleted, part) {
    const own = this.#written.get(path);
    const needsNode = part || (own?.write.method === 'put' && deleted.length > 0);
    if (own ? needsNode || this.#combines : this.#combines && this.#changes.size > 0) {
      return this.#getOverlaid(name, path, deleted, part);
    }
    if (own && own.write.method !== 'patch') return this.#writes.preview(own);
    const earlier = [...this.#changes];
    const { document: stored } = await this.#snapshot.read({ path, ...part }, deleted);
    const hasMissedChange = earlier.length > 0 && (await this.#missedChange(earlier, [name]));
    if (hasMissedChange) return this.#get(name, path, deleted, part);
    if (stored) this.#noteRead(name, stored, part);
    return own ? this.#writes.preview(own, stored) : (stored ?? undefined);
  }

  /** @param {string} name @param {string} path @param {string[]} deleted @param {object} [part] */
  async #getOverlaid(name, path, deleted, part) {
    const steps = await this.#stepsBefore(this.#now(), [name], path);
    const read = async (/** @type {Overlay | undefined} */ overlay) => {
      if (steps.length > 0 && steps.every(({ write }) => write.method === 'delete')) return undefined;
      const { document } = await this.#snapshot.read({ path, ...part, overlay }, deleted);
      if (!document) return undefined;
      this.#noteRead(name, document, part);
      return document;
    };
    return this.#writes.readOverlaid(steps, read);
  }

  /** @param {unknown} collection @param {Iterable<api.Id>} ids @param {object} [options] */
  getMany(collection, ids, options) {
    const part = partParameters('getMany', options);
    const moment = this.#now();
    const list = (/** @type {object} */ filter) => this.#list(listQuery('list', collection, filter), part, moment);
    return this.#snapshot.track(getByIds(ids, list));
  }

  /** @param {unknown} collection @param {unknown} filter @param {api.FirstOptions<any>} [options] */
  first(collection, filter, options) {
    const found = this.#listWith('first', collection, filter, options);
    return this.#snapshot.track(found.then((documents) => documents[0]));
  }

  /** @param {unknown} collection @param {unknown} filter @param {api.ListOptions<any>} [options] */
  list(collection, filter = {}, options = undefined) {
    return this.#snapshot.track(this.#listWith('list', collection, filter, options));
  }

  /** @param {'first' | 'list'} call @param {unknown} collection @param {unknown} filter @param {any} options */
  #listWith(call, collection, filter, options) {
    const part = partParameters(call, options);
    const others = { ...options };
    delete others.onlyFields;
    return this.#list(listQuery(call, collection, filter, others), part);
  }

  /** @param {Query} wanted @param {object} [part] */
  #list(wanted, part, moment = this.#now()) {
    const { name, parameters } = wanted;
    const read = this.#read(part ? { ...wanted, parameters: Object.assign({}, parameters, part) } : wanted, moment);
    return read.then(({ documents }) => {
      if (!part && parameters.fields) return documents;
      for (const row of documents) this.#noteRead(name, parameters.expand ? row.document : row, part);
      return documents;
    });
  }

  /** @param {string} name @param {{id: api.Id}} document @param {{fields?: string}} [part] */
  #noteRead(name, document, part) {
    const key = `${name}/${document.id}`;
    if (!part || !this.#isPartial.has(key)) this.#isPartial.set(key, Boolean(part));
    if (part?.fields) this.#partialReads.noteRead(`${segment(name)}/${segment(document.id)}`, part.fields);
  }

  /** @param {unknown} collection @param {unknown} filter @param {api.Search<any>} [options] */
  count(collection, filter = {}, options = undefined) {
    const read = this.#read(countQuery(collection, filter, checkOptions(TX_READS.count, options)));
    return this.#snapshot.track(read.then(({ total }) => total));
  }

  /** @param {unknown} collection @param {unknown} filter @param {api.GroupOptions<any>} options */
  groups(collection, filter, options) {
    checkOptions(TX_READS.groups, options);
    const read = this.#read(groupsQuery(collection, filter, options));
    return this.#snapshot.track(read.then(({ documents }) => documents));
  }

  /** @returns {Moment} */
  #now() {
    return { called: this.#calls++, length: this.#writes.steps.length, changes: [...this.#changes] };
  }

  /** @param {Query} wanted @returns {Promise<{documents: any[], total: number}>} */
  #read(wanted, moment = this.#now()) {
    // No write can change this result.
    if (wanted.limit === 0 && wanted.parameters.count === false) return Promise.resolve({ documents: [], total: 0 });
    return this.#readAfterDeletes(moment, (deleted) => this.#readPages(wanted, moment, deleted));
  }

  /** Gives `read` the collections from which the transaction has deleted. A node refuses the read if it would miss a
   *  cascade. @template R @param {Moment} moment @param {(deleted: string[]) => Promise<R>} read */
  #readAfterDeletes({ called, length, changes, followsAll }, read) {
    const deleted = new Set();
    for (const step of this.#deletes.values()) {
      if (followsAll ? step.called < called : step.index < length) deleted.add(collectionOfPath(step.path));
    }
    const reading = read([...deleted]);
    if (!changes.some(({ deletes }) => deletes)) return reading;

    // A deleteAll() that the program does not await comes before this read, but finds its matches only now.
    return reading.then(async (result) => {
      await nextTask();
      const earlier = changes.filter(({ deletes, given }) => deletes && !given.isUsed);
      const counts = await Promise.all(earlier.map(({ work }) => work));
      const missed = earlier.filter(({ name }, i) => counts[i] > 0 && !deleted.has(name));
      if (missed.length > 0) await read(missed.map(({ name }) => name));
      return result;
    });
  }

  /** @param {Query} wanted @param {Moment} moment @param {string[]} deleted */
  #readPages(wanted, moment, deleted) {
    const names = [wanted.name, ...(wanted.expanded ?? []), ...relatedTo(wanted)];
    const readOverlaid = () => this.#readOverlaid(wanted, moment, names, deleted);
    if (names.some((name) => this.#written.has(segment(name)))) return readOverlaid();
    const all = allPages(wanted, this.#snapshot.pageReader(wanted.limit, deleted));
    if (moment.changes.length === 0) return all;
    return all.then(async (result) => ((await this.#missedChange(moment.changes, names)) ? readOverlaid() : result));
  }

  /** @param {Query} wanted @param {Moment} moment @param {string[]} names of the collections that it reads
   *  @param {string[]} deleted */
  async #readOverlaid(wanted, moment, names, deleted) {
    const steps = await this.#stepsBefore(moment, names);
    if (wanted.parameters.compute || relatedTo(wanted).length > 0) requireNoWrites(steps);
    return this.#writes.readOverlaid(steps, (overlay) =>
      allPages(wanted, this.#snapshot.pageReader(wanted.limit, deleted, overlay)),
    );
  }

  /** Returns the writes that a read of these collections shows. @param {Moment} moment @param {string[]} names
   *  @param {string} [only] the path of the one document that it reads */
  async #stepsBefore({ called, length, changes, followsAll }, names, only) {
    if (changes.length > 0) await nextTask(); // By then the program has awaited the changes, if it ever does.
    const [isLate, collections] = [followsAll || (await this.#missedChange(changes, names)), names.map(segment)];
    const steps = only ? (this.#stepsOfPaths.get(only) ?? []) : this.#writes.steps;
    const earlier = steps.filter((step) => (isLate ? step.called < called : step.index < length));
    return earlier.filter(({ path }) => collections.includes(collectionOfPath(path)));
  }

  /** Like other writes, a change that the program does not await comes before the reads that follow it. One that it
   *  awaits together with a read, in Promise.all(), runs beside that read. Waits for the former, and tells whether
   *  they have written. @param {RunningChange[]} earlier @param {string[]} names */
  async #missedChange(earlier, names) {
    const missed = earlier.filter(({ name, given }) => names.includes(name) && !given.isUsed);
    return (await Promise.all(missed.map(({ work }) => work))).some((count) => count > 0);
  }

  /** @type {api.Transaction['add']} */
  add(collection, draft, options) {
    const body = bodyOfNew(collection, draft);
    if (body.id === undefined && hasSerialModel(collection)) {
      const remedy = 'Use await tx.insert(collection, document).';
      throw new TypeError(`tx.add() returns at once, so it cannot get a serial id of "${nameOf(collection)}". ${remedy}`);
    }
    const id = (body.id = check('The id', ID, body.id ?? checkGeneratedId(collection, newId())));
    this.#append('post', collection, '', body, options);
    return id;
  }

  /** @param {unknown} collection @param {unknown} document @param {api.PatchOptions} [options] */
  insert(collection, document, options) {
    const addAndRead = async () => {
      const checked = { ...checkOptions(TX_CALLS.insert, options) };
      const body = bodyOfNew(collection, document);
      body.id ??= checkGeneratedId(collection, await this.#newIdsOf(nameOf(collection)).next());
      return this.#addAndGet(collection, body, checked);
    };
    const work = addAndRead();
    this.#inserting = Promise.allSettled([this.#inserting, work]);
    return this.#snapshot.dependOn(work);
  }

  /** @param {unknown} collection @param {{id: api.Id}} body @param {api.PatchOptions} [options] */
  #addAndGet(collection, body, options) {
    check('The id', ID, body.id);
    this.#append('post', nameOf(collection), '', body, options);
    return this.get(collection, body.id);
  }

  /** The reservations are no reads, so transactions that insert do not conflict. @param {string} name */
  #newIdsOf(name) {
    const reserve = (/** @type {number} */ count) => {
      const own = this.#writes.steps.filter(({ path }) => collectionOfPath(path) === segment(name));
      const givenIds = own.filter(({ write }) => mayCreate(write)).map(({ path }) => idOfPath(path));
      return reserveIds(this.#db, name, count, givenIds, this.#signal);
    };
    this.#newIds ??= new Map();
    const ids = this.#newIds.get(name) ?? new NewIds(reserve);
    this.#newIds.set(name, ids);
    return ids;
  }

  /** @param {unknown} collection @param {unknown} key @param {{create?: unknown, update?: any}} [options] */
  upsert(collection, key, options) {
    try {
      return this.upsertParsed(collection, parseUpsert(collection, key, checkOptions(TX_CALLS.upsert, options)));
    } catch (error) {
      return this.#snapshot.dependOn(Promise.reject(error)); // Like any later failure, this ends the transaction.
    }
  }

  /** An upsert waits for the earlier upserts and inserts, since one of them may add the document with its key. Upserts
   *  that wait together form a group, which shares its requests. @param {unknown} collection
   *  @param {ParsedUpsert} parsed */
  upsertParsed(collection, parsed) {
    const name = nameOf(collection);
    let group = this.#openUpserts?.get(name);
    while (!group?.lookup.add(parsed.key)) group = this.#openGroup(name);
    group.inserts = this.#inserting;
    const position = group.calls.push({ collection, ...parsed }) - 1;
    return this.#snapshot.dependOn(group.results.then((results) => results[position]));
  }

  /** @param {string} name */
  #openGroup(name) {
    const open = (this.#openUpserts ??= new Map());
    /** @returns {Promise<Promise<any>[]>} */
    const findAndWrite = async () => {
      // Further calls may join during the wait, and bring further inserts.
      for (let awaited; awaited !== group.inserts; ) await (awaited = group.inserts);
      if (open.get(name) === group) open.delete(name);
      const list = (/** @type {object} */ whole, /** @type {number} */ limit) =>
        this.#list({ name, selection: { conditions: [], rest: whole, whole }, parameters: { count: false }, limit });
      const matches = await group.lookup.find(list, (key) => key.foldings(this.#db, name, this.#signal));
      return this.#writeUpserts(name, group.calls, matches);
    };
    const results = Promise.resolve(this.#upserting).then(findAndWrite);
    /** @type {UpsertGroup} */
    const group = { lookup: new KeyLookup(name), calls: [], results };
    open.set(name, group);
    this.#upserting = results.then((each) => Promise.all(each));
    this.#upserting.catch(() => {}); // The calls report their errors.
    return group;
  }

  /** Writes in the order of the calls, and returns their results. Each read begins right after its write, so it shows
   *  no later one, and all reads wait together. @param {string} name @param {UpsertCall[]} calls
   *  @param {Match[]} matches of their keys */
  async #writeUpserts(name, calls, matches) {
    const bodies = await this.#newDocumentsOf(name, calls, matches);
    const firstStep = this.#writes.steps.length;
    /** @type {Promise<string | number>[]} */
    const newIds = [];
    /** @type {Promise<any>[]} */
    const results = [];
    for (const [i, { collection, key, update, patch, needsDocument }] of calls.entries()) {
      const [match, body] = [matches[i], bodies[i]];
      if (body) {
        if (body.id === undefined && !newIds[i]) this.#reserveRun(name, bodies, i, newIds);
        body.id ??= checkGeneratedId(collection, await newIds[i]);
        match.id = body.id;
        results[i] = this.#addAndGet(collection, body).then((created) => {
          key.checkCreated(created);
          return created;
        });
      } else {
        const id = /** @type {api.Id} */ (match.id);
        const path = `${segment(name)}/${segment(id)}`;
        const own = this.#written.get(path);
        const readOwn = () => this.#getOverlaid(name, path, []);
        // The look-up has shown only the writes before this group.
        let document = own && own.index >= firstStep ? undefined : copyAsJson(match.stored);
        if (patch) {
          const needsBase = needsDocument && replacesObjectsInArray(collection, patch);
          const whole = needsBase ? withUnknownInArrays(collection, document ?? (await readOwn()), patch) : patch;
          const step = this.#appendPatch(collection, id, update, { patch: whole, needsDocument });
          document = own ? undefined : this.#writes.preview(step, document);
        }
        results[i] = Promise.resolve(document ?? readOwn()).then((each) => reviveDocument(collection, each));
      }
      results[i].catch(() => {}); // Its call gets it only after the last write.
    }
    return results;
  }

  /** A given id moves the table's counter, so one reservation serves the new documents up to the next given id.
   *  @param {string} name @param {({id?: api.Id} | undefined)[]} bodies @param {number} start
   *  @param {Promise<string | number>[]} newIds gets their ids, at the same positions */
  #reserveRun(name, bodies, start, newIds) {
    const ids = this.#newIdsOf(name);
    for (let i = start; i < bodies.length && bodies[i]?.id === undefined; i++) {
      if (!bodies[i]) continue;
      newIds[i] = ids.next();
      newIds[i].catch(() => {}); // The first one throws for all.
    }
  }

  /** Returns a document for the first call of each key that has none.
   *  @param {string} name @param {UpsertCall[]} calls @param {Match[]} matches */
  async #newDocumentsOf(name, calls, matches) {
    const added = new Set();
    const adding = calls.map((call, i) => {
      if (matches[i].stored || added.has(matches[i])) return undefined;
      added.add(matches[i]);
      return call;
    });

    // Like put(), an upsert takes "7" for the id 7 if the schema asks for a number.
    const hasNumberText = (/** @type {UpsertCall | undefined} */ call) =>
      call?.key.hasId && typeof call.document.id === 'string' && idValue(call.document.id) !== call.document.id;
    const id = adding.find(hasNumberText)?.document.id;
    const takesNumbers = id && (await this.#storesAsNumber(`${segment(name)}/${id}`));

    return adding.map((call) => {
      if (!call) return undefined;
      const { collection, document } = call;
      const isRetyped = takesNumbers && hasNumberText(call);
      return bodyOfNew(collection, isRetyped ? { ...document, id: idValue(document.id) } : document);
    });
  }

  /** Asks a node whether the schema makes a number of this id. The answer is no read of the transaction.
   *  @param {string} path of a document */
  async #storesAsNumber(path) {
    const read = { path, fields: 'id', overlay: [{ path, document: {} }] };
    const { results } = await fetchReads(this.#db, [read], { signal: this.#signal });
    return typeof results[0].document.id === 'number';
  }

  /** @type {api.Transaction['put']} */
  put(collection, id, document, options) {
    const [idPath, key] = [`/${segment(id)}`, `${nameOf(collection)}/${id}`];
    if (this.#isPartial.get(key)) {
      throw new TypeError(`"${key}" was read with onlyFields, so put() would remove its other fields. Use patch().`);
    }
    const body = copyAsJson(documentOf(fillForPut(collection, id, document)));
    const { ifMissing } = checkOptions(OPERATIONS.put, options);
    if (!needsReplacedDocument(collection, body) || isOn(ifMissing) || this.#isSent) {
      this.#append('put', collection, idPath, body, options);
      return;
    }

    // The read begins before the write is known, so it shows the document that the put replaces.
    const name = nameOf(collection);
    const reading = this.#get(name, segment(name) + idPath, []);
    this.#snapshot.dependOn(reading);
    const { write } = this.#append('put', collection, idPath, body, options);
    const keep = (/** @type {object} */ stored) => (write.body = withUnknownFields(modelOf(collection), stored, body));
    this.#snapshot.dependOn(reading.then(keep));
  }

  /** @type {api.Transaction['patch']} */
  patch(collection, id, changes, options) {
    const { create } = checkOptions(OPERATIONS.patch, options);
    const { patch, needsDocument } = encodeModelPatch(collection, changes, isOn(create) ? id : undefined);
    this.#appendPatch(collection, id, changes, { patch: copyAsJson(patch), needsDocument }, options);
  }

  /** @param {any} collection @param {api.Id} id @param {unknown} changes
   *  @param {{patch: any, needsDocument?: boolean}} encoded with a copy of the patch
   *  @param {api.PatchOptions} [options] */
  #appendPatch(collection, id, changes, { patch, needsDocument }, options) {
    this.#partialReads.checkPatch(`${segment(nameOf(collection))}/${segment(id)}`, patch);
    const step = this.#append('patch', collection, `/${segment(id)}`, patch, options);
    step.isDotted = hasDottedName(changes, patch);
    if (step.isDotted) this.#dotted.push(step.write);
    if (needsDocument) this.#unchecked.push({ collection, id, step });
    return step;
  }

  /** @type {api.Transaction['delete']} */
  delete(collection, id, options) {
    this.#append('delete', collection, `/${segment(id)}`, undefined, options);
  }

  /** @param {unknown} collection @param {unknown} filter @param {unknown} changes @param {object} [options] */
  patchAll(collection, filter, changes, options) {
    return this.#beginChange(collection, false, this.#changeAll('patchAll', collection, filter, changes, options));
  }

  /** @param {unknown} collection @param {unknown} filter @param {object} [options] */
  deleteAll(collection, filter, options) {
    return this.#beginChange(collection, true, this.#changeAll('deleteAll', collection, filter, undefined, options));
  }

  /** @param {any} collection @param {boolean} deletes @param {Promise<number>} work */
  #beginChange(collection, deletes, work) {
    const name = String(collection?.name ?? collection);
    const change = { name, deletes, work, given: this.#snapshot.dependOn(work) };
    const end = () => this.#changes.delete(change);
    this.#changes.add(change);
    work.then(end, end);
    return change.given;
  }

  /** @param {'deleteAll' | 'patchAll'} call @param {unknown} collection @param {unknown} filter
   *  @param {unknown} changes @param {api.PatchAllOptions<any>} [given] */
  async #changeAll(call, collection, filter, changes, given) {
    const { limit = 'all', expiresIn, renew, ...options } = checkOptions(TX_CALLS[call], given);
    const name = nameOf(collection);
    const matches = matchesOf(call, collection, filter, options);
    const { patch, needsDocument } = call === 'patchAll' ? encodeModelPatch(collection, changes) : {};
    const [body, isDotted] = patch ? [copyAsJson(patch), hasDottedName(changes, patch)] : [];
    const guard = body ?? 'delete';
    const fields = isDotted ? fieldsForPaths(body) : 'id';
    const parameters = { ...matches.parameters, fields, count: false, guard, etag: 'content' };
    const most = limit === 'all' ? Infinity : Number(limit);
    const wanted = { ...matches, parameters, limit: Math.min(most, WRITES_MAX + 1) };
    const moment = this.#now();
    const documents = await this.#chooseMatches(wanted, moment).catch((error) => {
      // A strict schema may have "example.com", but no field "example".
      const whole = { ...wanted, parameters: { ...parameters, fields: undefined } };
      if (isDotted && hasCode(error, 'invalid_field')) return this.#chooseMatches(whole, moment);
      throw error;
    });
    const isWritten = (/** @type {any} */ { id }) => this.#written.has(`${segment(name)}/${segment(id)}`);
    const saved = this.#combines ? this.#repeats + documents.filter(isWritten).length : 0;
    if (this.#writes.steps.length + documents.length - saved > WRITES_MAX) {
      const detail =
        `With the matches in "${name}", the transaction would have more than ${WRITES_MAX} writes, so it has no ` +
        'effect. Change them in several transactions, with the option limit.';
      throw new CoracleError({ code: 'transaction_too_large', detail });
    }
    for (const document of documents) {
      if (isDotted) rejectPaths(document, body);
      const idPath = `/${segment(document.id)}`;
      if (patch) this.#partialReads.checkPatch(segment(name) + idPath, body);
      const step = this.#append(patch ? 'patch' : 'delete', name, idPath, body, patch && { expiresIn, renew });
      step.called = moment.called;
      if (needsDocument) this.#unchecked.push({ collection, id: document.id, step });
    }
    return documents.length;
  }

  /** Changes that begin together choose from the same state. But if an earlier one writes a match, that may match no
   *  longer, so the later one chooses again. Without combineWrites the commit refuses such a pair.
   *  A $has cannot choose again, so it is refused if an earlier one writes a related collection.
   *  @param {Query} wanted @param {Moment} moment */
  async #chooseMatches(wanted, { called, length, changes }) {
    const { documents } = await this.#read(wanted, { called, length, changes: [] });
    const related = relatedTo(wanted);
    if (related.length > 0) {
      await Promise.all(changes.filter(({ name }) => related.includes(name)).map(({ work }) => work));
      requireNoWrites(await this.#stepsBefore({ called, length, changes: [], followsAll: true }, related));
    }
    if (!this.#combines) return documents;
    await Promise.all(changes.filter(({ name }) => name === wanted.name).map(({ work }) => work));
    const paths = new Set(documents.map(({ id }) => `${segment(wanted.name)}/${segment(id)}`));
    const missed = this.#writes.steps.slice(length).filter((step) => step.called < called);
    if (!missed.some(({ path }) => paths.has(path))) return documents;
    return (await this.#read(wanted, { called, length, changes: [], followsAll: true })).documents;
  }

  /** @type {api.Transaction['queue']} */
  queue(name, given) {
    const { model } = checkOptions(TX_CALLS.queue, given);
    const jobs = /** @type {any} */ (model ? { name, [MODEL_KEY]: jobModel(model) } : name);
    return { push: (data, options) => String(this.add(jobs, newJob(data, checkOptions(TX_CALLS.push, options)))) };
  }

  /** @param {Lock} lock @param {unknown} [options] */
  holding(lock, options) {
    refuseOptions('tx.holding()', options);
    check('The argument of holding()', HELD_LOCK, lock);
    if (!lock.held) throw lock.loss;
    this.#errors.set(this.#writes.steps.length, () => lock.lose());
    this.patch(lock.collection, lock.name, jsonPatch(lock.test));
  }

  /** @param {string} queue @param {string} id */
  finishJob(queue, id) {
    this.#errors.set(this.#writes.steps.length, () => new Conflict(jobLost(id)));
    this.delete(queue, id);
  }

  /** Prepares a commit. The job's finish is the first operation. @param {number} revision */
  expectJobRevision(revision) {
    this.#writes.steps[0].write.if_match = `"${revision}"`;
  }

  /** @param {keyof typeof OPERATIONS} method @param {string | {name: string}} collection @param {string} idPath
   *  @param {unknown} body a copy, since the caller may reuse its object
   *  @param {api.PatchOptions & api.Where<any>} [given] */
  #append(method, collection, idPath, body, given) {
    if (this.#isSent) throw new TypeError('The transaction was sent already. Await all work inside its function.');
    const options = checkOptions(OPERATIONS[method], given);
    const name = segment(nameOf(collection));
    /** @type {Write} */
    const operation = { method, path: name + idPath, body };
    if (given) Object.assign(operation, conditionsOfWrite(options), writeParameters(options));
    if (options.where) operation.filter = filterOfWrite(options.where);
    const { steps } = this.#writes;
    /** @type {WriteStep} */
    const step = { write: operation, index: steps.length, called: this.#calls++, path: documentPathOf(operation) };
    steps.push(step);
    // A deleted document has no fields left that a put could lose.
    if (this.#combines && method === 'delete') this.#isPartial.delete(decodeURIComponent(step.path));
    const earlier = this.#stepsOfPaths.get(step.path);
    if (earlier) {
      earlier.push(step);
      this.#repeats++;
    } else {
      this.#stepsOfPaths.set(step.path, [step]);
    }
    this.#written.set(step.path, step).set(name, step);
    if (method === 'delete') this.#deletes.set(step.path, step);
    else this.#deletes.delete(step.path);
    return step;
  }

  /** Makes the last reads, if the writes need some. */
  endWrites() {
    if (this.#unchecked.length === 0) return this.#combine();
    this.#isSent = true;
    return this.#checkPatches().then(() => this.#combine());
  }

  /** Like a schema, a model checks only the final document. The commit checks these reads like any other, so it fails
   *  if a document has changed since. */
  async #checkPatches() {
    for (const collection of new Set(this.#unchecked.map((each) => each.collection))) {
      const name = nameOf(collection);
      const list = (/** @type {object} */ filter, /** @type {Moment} */ moment) =>
        this.#readOverlaid(listQuery('list', name, filter), moment, [name], []).then(({ documents }) => documents);
      const own = this.#unchecked.filter((each) => each.collection === collection);
      const beforeWrites = { called: 0, length: 0, changes: [] };
      /** A document that fails `where` counts as missing, which the commit reports. No error may tell more of it.
       *  @param {unknown} error @param {api.Id} id @param {Write} write */
      const throwIfMatching = async (error, id, { filter }) => {
        if (!filter || (await list(filterOfDocument(id, trustedFilter(filter)), beforeWrites)).length > 0) throw error;
      };

      const replacing = own.filter(({ step }) => replacesObjectsInArray(collection, step.write.body));
      const stored = await getByIds(replacing.map(({ id }) => id), (filter) => list(filter, beforeWrites));
      for (const [i, { id, step }] of replacing.entries()) {
        const follows = this.#repeats > 0 && this.#writes.steps.find(({ path }) => path === step.path) !== step;
        const moment = { called: step.called, length: step.index, changes: [] };
        const base = follows ? (await list({ id: String(id) }, moment))[0] : stored[i];
        try {
          step.write.body = withUnknownInArrays(collection, base, step.write.body);
        } catch (error) {
          await throwIfMatching(error, id, step.write);
        }
      }

      const results = await getByIds(own.map(({ id }) => id), (filter) => list(filter, this.#now()));
      for (const [i, { id, step }] of own.entries()) {
        if (!results[i]) continue;
        try {
          checkPatched(collection, { ...results[i], id: idForModel(collection, id) }, step.write.body);
        } catch (error) {
          await throwIfMatching(error, id, step.write);
        }
      }
    }
  }

  #combine() {
    if (!this.#combines || this.#repeats === 0) return undefined;
    this.#isSent = true;
    return this.#writes.combine(({ index }) => this.#errors.has(index));
  }

  /** Returns the reads that its writes may change, or nothing if it has no writes. */
  readsItChanges() {
    if (this.#writes.steps.length === 0) return undefined;
    const reads = Array.from(this.#snapshot.seen.values(), ({ read }) => read);
    return reads.filter((read) => [read.path, ...relatedCollections(read)].some((path) => this.#written.has(path)));
  }

  /** Without writes there is nothing to send, since the last read has confirmed all others.
   *  @param {(reply: api.Reply) => void} [receive] gets the response, with the stored documents */
  async commit(receive) {
    this.#isSent = true;
    if (this.#snapshot.conflict) throw this.#snapshot.conflict;
    const writes = this.#writes.operations();
    if (writes.length === 0) return;
    for (const { path, body, filter } of this.#dotted) {
      const url = `/v1/collections/${path}${query({ filter: filter && stringify(filter) })}`;
      await rejectPathsInDocument(this.#db, url, body, this.#signal);
    }

    const options = { signal: this.#signal, unlock: this.#locks.unlockPreference() };
    try {
      // The checks come last, so that an error's `operation` counts the program's own writes.
      const operations = [...writes, ...this.#snapshot.checks()];
      await sendCommit(this.#db, operations, options, this.#timestamps, receive);
    } catch (error) {
      if (!(error instanceof CoracleError)) throw error;
      const { operation, problem } = error.problem;
      this.#writes.renumber(error);
      if (error.code === 'duplicate_operation') error.message += ONE_WRITE;
      if (!hasCode(error, 'transaction_failed', 'invalid_transaction')) throw error;
      const ownError = isMismatch(problem?.code) && this.#errors.get(error.problem.operation);
      if (operation < writes.length) throw (ownError && ownError()) || error;
      // Only this refusal is final for the key. After any other, a lost copy of the request may still commit.
      if (error.code === 'transaction_failed') throw this.#snapshot.outdate(operation - writes.length, error);
      throw error;
    }
  }
}
