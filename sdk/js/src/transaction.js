// Writes that take effect together, or not at all.

import { MINIMAL } from './cluster.js';
import { hasDottedName, rejectPathsInDocument } from './dotted.js';
import { copyAsJson, documentOf, encodePatch, segment, writeParameters } from './encode.js';
import { Conflict, hasCode, isMismatch } from './errors.js';
import { jobLost, newJob } from './job.js';
import { ID, WRITE, check, checkOptions, isOn, optionsOf } from './options.js';
import { newId } from './time.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Lock } from './lock.js' */
/** @import { Kind } from './options.js' */

/** @type {Kind} */
const HELD_LOCK = { takes: 'the lock that lock() passes to its function', test: (lock) => Boolean(lock?.lose) };
const OPERATIONS = {
  post: optionsOf('tx.add()', WRITE),
  put: optionsOf('tx.put()', WRITE),
  patch: optionsOf('tx.patch()', WRITE),
  delete: optionsOf('tx.delete()', WRITE),
};

export class Transaction {
  /** @type {object[]} */
  #operations = [];
  /** The error to throw if the operation at an index fails. @type {Map<number, () => unknown>} */
  #errors = new Map();
  /** The patches that have names with dots. @type {{path: string, body: any}[]} */
  #dotted = [];
  #isSent = false;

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

  /** @param {string} queue @param {string} id @param {number} revision */
  finishJob(queue, id, revision) {
    this.#errors.set(this.#operations.length, () => new Conflict(jobLost(id)));
    this.delete(queue, id, { ifRevision: revision });
  }

  /** Prepares another commit, after the job has changed. Its finish is the first operation. @param {number} revision */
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
      path: segment(typeof collection === 'object' ? collection?.name : collection) + idPath,
      body,
      if_match: options.ifRevision === undefined ? undefined : `"${options.ifRevision}"`,
      if_none_match: isOn(options.ifMissing) ? '*' : undefined,
      ...writeParameters(options),
    };
    this.#operations.push(operation);
    return operation;
  }

  /** @param {Coracle} db @param {AbortSignal} [signal] */
  async commit(db, signal) {
    this.#isSent = true;
    if (this.#operations.length === 0) return;
    for (const { path, body } of this.#dotted) await rejectPathsInDocument(db, `/v1/collections/${path}`, body, signal);
    try {
      const body = { operations: this.#operations };
      await db.request('POST', '/v1/transactions', { body, headers: MINIMAL, signal });
    } catch (error) {
      if (!hasCode(error, 'transaction_failed') || !isMismatch(error.problem.problem?.code)) throw error;
      throw this.#errors.get(error.problem.operation)?.() ?? error;
    }
  }
}
