// Writes that take effect together, or not at all.

import { MINIMAL } from './cluster.js';
import { encodePatch, segment } from './encode.js';
import { Conflict, hasCode, isMismatch } from './errors.js';
import { newJob } from './job.js';
import { parse, stringify } from './json.js';
import { newId } from './time.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Lock } from './lock.js' */

export class Transaction {
  /** @type {object[]} */
  #operations = [];
  /** The error to throw if the operation at an index fails. @type {Map<number, () => unknown>} */
  #errors = new Map();
  #isSent = false;

  /** @type {api.Transaction['add']} */
  add(collection, document, options = {}) {
    const id = /** @type {any} */ (document).id ?? newId(); // a replayed response would not tell the id
    this.#append('post', collection, [], { ...document, id }, options);
    return id;
  }

  /** @type {api.Transaction['put']} */
  put(collection, id, document, options = {}) {
    this.#append('put', collection, [id], document, options);
  }

  /** @type {api.Transaction['patch']} */
  patch(collection, id, changes, options = {}) {
    this.#append('patch', collection, [id], encodePatch(changes), options);
  }

  /** @type {api.Transaction['delete']} */
  delete(collection, id, options = {}) {
    this.#append('delete', collection, [id], undefined, options);
  }

  /** @type {api.Transaction['queue']} */
  queue(name) {
    return { push: (data, options) => String(this.add(name, newJob(data, options))) };
  }

  /** @param {Lock} lock */
  holding(lock) {
    if (!lock.held) throw lock.loss;
    this.#errors.set(this.#operations.length, () => lock.lose());
    this.patch(lock.collection, lock.name, lock.test);
  }

  /** @param {string} queue @param {string} id @param {number} revision */
  finishJob(queue, id, revision) {
    const detail = `The job "${id}" was put back or changed, so this worker cannot finish it.`;
    this.#errors.set(this.#operations.length, () => new Conflict({ code: 'job_lost', detail }));
    this.delete(queue, id, { ifRevision: revision });
  }

  /** @param {string} method @param {string | {name: string}} collection @param {api.Id[]} id @param {unknown} body
   *  @param {api.PatchOptions} options */
  #append(method, collection, id, body, { ifRevision, ifMissing, expiresIn, renew, create }) {
    if (this.#isSent) throw new TypeError('The transaction was sent already. Await all work inside its function.');
    this.#operations.push({
      method,
      path: [typeof collection === 'string' ? collection : collection.name, ...id].map(segment).join('/'),
      body: body && parse(stringify(body)), // a copy, since the caller may reuse the object
      if_match: ifRevision === undefined ? undefined : `"${ifRevision}"`,
      if_none_match: ifMissing ? '*' : undefined,
      expires_in: expiresIn,
      renew,
      create,
    });
  }

  /** @param {Coracle} db @param {AbortSignal} [signal] */
  async commit(db, signal) {
    this.#isSent = true;
    if (this.#operations.length === 0) return;
    try {
      const body = { operations: this.#operations };
      await db.request('POST', '/v1/transactions', { body, headers: MINIMAL, signal });
    } catch (error) {
      if (!hasCode(error, 'transaction_failed') || !isMismatch(error.problem.problem?.code)) throw error;
      throw this.#errors.get(error.problem.operation)?.() ?? error;
    }
  }
}
