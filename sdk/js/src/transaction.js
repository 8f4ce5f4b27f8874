// Writes that take effect together or not at all, and only if all that the transaction has read is still so.

import { MINIMAL } from './cluster.js';
import { hasDottedName, rejectPaths, rejectPathsInDocument } from './dotted.js';
import { copyAsJson, documentOf, encodePatch, nameOf, segment, writeParameters } from './encode.js';
import { Conflict, CoracleError, hasCode, isMismatch } from './errors.js';
import { TX_CHANGES, matchesOf } from './filtered.js';
import { getByIds } from './ids.js';
import { jobLost, newJob } from './job.js';
import { tooOld } from './matches.js';
import { ID, NO_EXPAND, NO_MATCH, WRITE, check, checkOptions, isOn, optionsOf } from './options.js';
import { applyPatch } from './patch.js';
import { READ_CALLS, allPages, countQuery, groupsQuery, listQuery, pagesOf } from './queries.js';
import { Snapshot } from './snapshot.js';
import { newId } from './time.js';
import { Turn } from './turns.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Lock } from './lock.js' */
/** @import { Kind } from './options.js' */
/** @import { Query } from './queries.js' */

/** @typedef {{method: string, path: string, body: any, if_match?: string, create?: boolean}} Write */

/** @type {Kind} */
const HELD_LOCK = { takes: 'the lock that lock() passes to its function', test: (lock) => Boolean(lock?.lose) };
const OPERATIONS = {
  post: optionsOf('tx.add()', WRITE),
  put: optionsOf('tx.put()', WRITE),
  patch: optionsOf('tx.patch()', WRITE),
  delete: optionsOf('tx.delete()', WRITE),
};
const TX_GET = optionsOf('tx.get()', NO_EXPAND);
const WRITES_MAX = 1000;
// How a leader of version 0.2.0 refuses a check.
const NO_CHECKS = /"patch" or "delete"\.$|create and body\.$/;

/** @param {Write} write */
const documentPathOf = ({ method, path, body }) => (method === 'post' ? `${path}/${segment(body.id)}` : path);

/** Runs `build` and commits, again and again while its reads are outdated.
 *  @template R @param {Coracle} db @param {(tx: Transaction) => R} build @param {AbortSignal} [signal]
 *  @param {(tx: Transaction) => Promise<unknown>} [commit] @returns {Promise<Awaited<R>>} */
export async function runTransaction(db, build, signal, commit = (tx) => tx.commit()) {
  const turn = new Turn(db, signal);
  try {
    for (;;) {
      const snapshot = new Snapshot(db, signal);
      const tx = new Transaction(db, snapshot, signal);
      try {
        const result = await build(tx);
        await snapshot.settle();
        if (await turn.giveWay(tx.readsItMayChange())) continue;
        await commit(tx);
        turn.succeed((key) => snapshot.seen.get(key)?.etag);
        return result;
      } catch (error) {
        snapshot.close();
        if (!snapshot.conflict) throw error;
      }
      const { changed, seen, conflict } = snapshot;
      if (!(await turn.afterConflict(changed, [...seen.keys()], seen.get(changed)?.read.path))) throw conflict;
    }
  } finally {
    turn.leave();
  }
}

export class Transaction {
  #db;
  #snapshot;
  #signal;
  /** @type {Write[]} */
  #operations = [];
  /** The paths of the written documents and of their collections, each with a write. @type {Map<string, Write>} */
  #written = new Map();
  /** The error to throw if the operation at an index fails. @type {Map<number, () => unknown>} */
  #errors = new Map();
  /** The patches that have names with dots. @type {{path: string, body: any}[]} */
  #dotted = [];
  #isSent = false;

  /** @param {Coracle} db @param {Snapshot} snapshot @param {AbortSignal} [signal] */
  constructor(db, snapshot, signal) {
    this.#db = db;
    this.#snapshot = snapshot;
    this.#signal = signal;
  }

  /** @param {unknown} collection @param {api.Id} id @param {object} [options] */
  get(collection, id, options) {
    checkOptions(TX_GET, options);
    return this.#snapshot.track(this.#get(`${segment(nameOf(collection))}/${segment(id)}`, String(id)));
  }

  /** @param {string} path @param {string} id */
  async #get(path, id) {
    const own = this.#written.get(path);
    if (own && own.method !== 'patch') return own.body && { id, ...copyAsJson(own.body) };
    const document = (await this.#snapshot.read({ path })).document ?? (own?.create ? { id } : undefined);
    return own && document ? applyPatch(document, copyAsJson(own.body)) : document;
  }

  /** @param {unknown} collection @param {Iterable<api.Id>} ids @param {object} [options] */
  getMany(collection, ids, options) {
    checkOptions(READ_CALLS.getMany, options);
    return this.#snapshot.track(getByIds(ids, (filter) => this.list(collection, filter)));
  }

  /** @param {unknown} collection @param {unknown} filter @param {api.FirstOptions<any>} [options] */
  first(collection, filter, options) {
    const found = this.#read(listQuery('first', collection, filter, options), 'documents');
    return this.#snapshot.track(found.then((/** @type {any} */ documents) => documents[0]));
  }

  /** @param {unknown} collection @param {unknown} filter @param {api.ListOptions<any>} [options] */
  list(collection, filter = {}, options = undefined) {
    return this.#read(listQuery('list', collection, filter, options), 'documents');
  }

  /** @param {unknown} collection @param {unknown} filter @param {api.Search<any>} [options] */
  count(collection, filter = {}, options = undefined) {
    return this.#read(countQuery(collection, filter, options), 'total');
  }

  /** @param {unknown} collection @param {unknown} filter @param {api.GroupOptions<any>} options */
  groups(collection, filter, options) {
    return this.#read(groupsQuery(collection, filter, options), 'documents');
  }

  /** @param {Query} wanted @param {'documents' | 'total'} part */
  #read(wanted, part) {
    if ('match' in wanted.parameters) throw new TypeError(`${NO_MATCH}.`);
    const name = [wanted.name, ...(wanted.expanded ?? [])].find((each) => this.#written.has(segment(each)));
    if (name) throw new TypeError(`This read would not show the transaction's writes to "${name}". Read before them.`);
    // No write can change this result.
    if (wanted.limit === 0 && wanted.parameters.count === false) return Promise.resolve([]);
    const pages = pagesOf(wanted, this.#snapshot.pageReader(wanted.limit));
    return this.#snapshot.track(allPages(pages).then((all) => all[part]));
  }

  /** @type {api.Transaction['add']} */
  add(collection, document, options) {
    const body = copyAsJson(documentOf(document));
    // A replayed response would not tell the id.
    const id = (body.id = check('The id', ID, body.id ?? /** @type {any} */ (document).id ?? newId()));
    this.#append('post', collection, '', body, options);
    return id;
  }

  /** @type {api.Transaction['put']} */
  put(collection, id, document, options) {
    this.#append('put', collection, `/${segment(id)}`, copyAsJson(documentOf(document)), options);
  }

  /** @type {api.Transaction['patch']} */
  patch(collection, id, changes, options) {
    const patch = encodePatch(changes);
    const operation = this.#append('patch', collection, `/${segment(id)}`, copyAsJson(patch), options);
    if (hasDottedName(changes, patch)) this.#dotted.push(operation);
  }

  /** @type {api.Transaction['delete']} */
  delete(collection, id, options) {
    this.#append('delete', collection, `/${segment(id)}`, undefined, options);
  }

  /** @param {unknown} collection @param {unknown} filter @param {unknown} changes @param {object} [options] */
  patchAll(collection, filter, changes, options) {
    return this.#snapshot.dependOn(this.#changeAll('patchAll', collection, filter, changes, options));
  }

  /** @param {unknown} collection @param {unknown} filter @param {object} [options] */
  deleteAll(collection, filter, options) {
    return this.#snapshot.dependOn(this.#changeAll('deleteAll', collection, filter, undefined, options));
  }

  /** @param {keyof typeof TX_CHANGES} call @param {unknown} collection @param {unknown} filter @param {unknown} changes
   *  @param {api.PatchAllOptions<any>} [given] */
  async #changeAll(call, collection, filter, changes, given) {
    const { limit = 'all', expiresIn, renew, ...options } = checkOptions(TX_CHANGES[call], given);
    const name = nameOf(collection);
    const matches = matchesOf(call, { name }, filter, options);
    const patch = call === 'patchAll' ? encodePatch(changes) : undefined;
    const [body, isDotted] = patch ? [copyAsJson(patch), hasDottedName(changes, patch)] : [];
    const guard = body ?? 'delete';
    const parameters = { ...matches.parameters, fields: isDotted ? undefined : 'id', count: false, guard };
    const most = limit === 'all' ? Infinity : Number(limit);
    const wanted = { ...matches, parameters, limit: Math.min(most, WRITES_MAX + 1) };
    /** @type {any} */
    const documents = await this.#read(wanted, 'documents').catch((error) => {
      throw String(error).includes('unknown field "guard"') ? tooOld(`tx.${call}()`, error, '0.4.0') : error;
    });
    if (this.#operations.length + documents.length > WRITES_MAX) {
      const detail =
        `With the matches in "${name}", the transaction would have more than ${WRITES_MAX} writes, so it has no ` +
        'effect. Change them in several transactions, with the option limit.';
      throw new CoracleError({ code: 'transaction_too_large', detail });
    }
    for (const document of documents) {
      if (isDotted) rejectPaths(document, body);
      this.#append(patch ? 'patch' : 'delete', name, `/${segment(document.id)}`, body, { expiresIn, renew });
    }
    return documents.length;
  }

  /** @type {api.Transaction['queue']} */
  queue(name) {
    return { push: (data, options) => String(this.add(name, newJob(data, options))) };
  }

  /** @param {Lock} lock */
  holding(lock) {
    check('The argument of holding()', HELD_LOCK, lock);
    if (!lock.held) throw lock.loss;
    this.#errors.set(this.#operations.length, () => lock.lose());
    this.patch(lock.collection, lock.name, lock.test);
  }

  /** @param {string} queue @param {string} id */
  finishJob(queue, id) {
    this.#errors.set(this.#operations.length, () => new Conflict(jobLost(id)));
    this.delete(queue, id);
  }

  /** Prepares a commit. The job's finish is the first operation. @param {number} revision */
  expectJobRevision(revision) {
    this.#operations[0] = { ...this.#operations[0], if_match: `"${revision}"` };
  }

  /** @param {keyof typeof OPERATIONS} method @param {string | {name: string}} collection @param {string} idPath
   *  @param {unknown} body a copy, since the caller may reuse its object @param {api.PatchOptions} [given] */
  #append(method, collection, idPath, body, given) {
    if (this.#isSent) throw new TypeError('The transaction was sent already. Await all work inside its function.');
    const options = checkOptions(OPERATIONS[method], given);
    const operation = {
      method,
      path: segment(nameOf(collection)) + idPath,
      body,
      if_match: options.ifRevision === undefined ? undefined : `"${options.ifRevision}"`,
      if_none_match: isOn(options.ifMissing) ? '*' : undefined,
      ...writeParameters(options),
    };
    this.#operations.push(operation);
    this.#written.set(documentPathOf(operation), operation).set(operation.path.split('/')[0], operation);
    return operation;
  }

  readsItMayChange() {
    return [...this.#snapshot.seen].filter(([, { read }]) => this.#written.has(read.path)).map(([key]) => key);
  }

  /** Without writes there is nothing to send, since the last read has confirmed all others. */
  async commit() {
    const [db, signal, writes] = [this.#db, this.#signal, this.#operations];
    this.#isSent = true;
    if (writes.length === 0) return;
    for (const { path, body } of this.#dotted) await rejectPathsInDocument(db, `/v1/collections/${path}`, body, signal);
    try {
      // The checks come last, so that an error's `operation` counts the program's own writes.
      const body = { operations: [...writes, ...this.#snapshot.checks()] };
      await db.request('POST', '/v1/transactions', { body, headers: MINIMAL, signal });
    } catch (error) {
      if (!hasCode(error, 'transaction_failed', 'invalid_transaction')) throw error;
      const { operation, problem, detail } = error.problem;
      if (operation < writes.length) throw (isMismatch(problem?.code) && this.#errors.get(operation)?.()) || error;
      // Only this refusal is final for the key. After any other, a lost copy of the request may still commit.
      if (error.code === 'transaction_failed') throw this.#snapshot.outdate(operation - writes.length, error);
      throw NO_CHECKS.test(detail) && !error.outcomeUnknown ? tooOld('A transaction that reads', error) : error;
    }
  }
}
