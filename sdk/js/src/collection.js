// The documents of one collection.

import { MINIMAL, findCurrentNode } from './cluster.js';
import { conditionHeaders, encodeFilter, encodePatch, query, searchParameters, segment } from './encode.js';
import { hasCode, revisionOf } from './errors.js';
import { live } from './live.js';
import { backoffMs, pause } from './time.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */

/** @typedef {api.Collection<any>} Methods */

export class Collection {
  #db;

  /** @param {Coracle} db @param {string} name */
  constructor(db, name) {
    this.#db = db;
    this.name = name;
    this.path = `/v1/collections/${segment(name)}`;
  }

  /** @type {Methods['get']} */
  async get(id, options) {
    return (await this.read(id, options))?.document;
  }

  /** @type {Methods['read']} */
  async read(id, { signal } = {}) {
    try {
      const reply = await this.#db.request('GET', `${this.path}/${segment(id)}`, { signal });
      return { document: reply.body, revision: revisionOf(reply) };
    } catch (error) {
      if (hasCode(error, 'document_not_found')) return undefined;
      throw error;
    }
  }

  /** @type {Methods['add']} */
  async add(document, options = {}) {
    const { body, headers } = await this.#write('POST', this.path, document, options);
    // A replayed response has no body.
    return body ?? { ...document, id: document.id ?? headers.get('Location')?.split('/').pop() };
  }

  /** @type {Methods['put']} */
  async put(id, document, options = {}) {
    const { body } = await this.#write('PUT', `${this.path}/${segment(id)}`, document, options);
    return body ?? { id: String(id), ...document };
  }

  /** @type {Methods['patch']} */
  async patch(id, changes, options = {}) {
    const reply = await this.#write('PATCH', `${this.path}/${segment(id)}`, encodePatch(changes), options);
    if (reply.body) return reply.body;
    // The response is a replay. A later version would be wrong here, such as another client's number of a counter.
    const current = await this.read(id, options).catch(() => undefined);
    return current?.revision === revisionOf(reply) ? current.document : undefined;
  }

  /** @type {Methods['update']} */
  async update(id, change, { signal } = {}) {
    const deadline = performance.now() + this.#db.retrySeconds * 1000;
    for (let failures = 0; ; failures++) {
      const reply = await this.#db.request('GET', `${this.path}/${segment(id)}`, { signal });
      const document = await change(reply.body);
      if (!document) throw new TypeError('The function of update() must return the new document.');
      try {
        return await this.put(id, document, { ifRevision: revisionOf(reply), expiresIn: 'keep', signal });
      } catch (error) {
        if (!hasCode(error, 'precondition_failed') || performance.now() >= deadline) throw error;
        await pause(backoffMs(failures), signal);
      }
    }
  }

  /** @type {Methods['delete']} */
  async delete(id, options = {}) {
    try {
      await this.#write('DELETE', `${this.path}/${segment(id)}`, undefined, options);
      return true;
    } catch (error) {
      if (hasCode(error, 'document_not_found')) return false;
      throw error;
    }
  }

  /** @param {string} method @param {string} path @param {unknown} body
   *  @param {api.PatchOptions & api.Abortable} options */
  #write(method, path, body, options) {
    const { expiresIn, renew, create, signal } = options;
    const parameters = query({ expires_in: expiresIn, renew, create });
    return this.#db.request(method, path + parameters, { body, headers: conditionHeaders(options), signal });
  }

  /** @type {Methods['list']} */
  list(filter = {}, { sort, limit = Infinity, offset, fields, q, search, signal } = {}) {
    const parameters = { sort, offset, fields, ...searchParameters(q, search) };
    const filters = encodeFilter(filter);
    const documents = () => paginate(this.#db, this.path, filters, parameters, limit, signal);
    return { [Symbol.asyncIterator]: documents, toArray: () => toArray(documents()) };
  }

  /** @type {Methods['count']} */
  async count(filter = {}, { q, search, signal } = {}) {
    const parameters = query({ limit: 1, fields: 'id', ...searchParameters(q, search) }, encodeFilter(filter));
    const { headers } = await this.#db.request('GET', this.path + parameters, { signal });
    return Number(headers.get('X-Total-Count'));
  }

  /** @type {Methods['groups']} */
  async groups(filter, { by, sum, min, max, avg, sort, limit, q, search, signal }) {
    if (!(by ?? sum ?? min ?? max ?? avg)) throw new TypeError('groups() needs by, sum, min, max or avg.');
    const parameters = { group: by, sum, min, max, avg, sort, limit, ...searchParameters(q, search) };
    const { body } = await this.#db.request('GET', this.path + query(parameters, encodeFilter(filter)), { signal });
    // An average is rounded anyway, so it is a plain number.
    for (const { avg: averages = {} } of body) {
      for (const field of Object.keys(averages)) averages[field] &&= Number(averages[field]);
    }
    return body;
  }

  /** @type {Methods['patchAll']} */
  patchAll(filter, changes, options = {}) {
    return this.#changeAll('PATCH', filter, encodePatch(changes), options);
  }

  /** @type {Methods['deleteAll']} */
  deleteAll(filter, options = {}) {
    return this.#changeAll('DELETE', filter, undefined, options);
  }

  /** A change by filter takes no idempotency key, so it is not repeated once it may have begun.
   *  @param {string} method @param {unknown} filter @param {unknown} body @param {api.ChangeAllOptions<any>} options */
  async #changeAll(method, filter, body, { sort, limit = 'all', timeoutSeconds: attemptSeconds = 300, signal }) {
    const path = this.path + query({ sort, limit }, encodeFilter(filter));
    await findCurrentNode(this.#db, this.name, { signal });
    const options = { body, headers: MINIMAL, attemptSeconds, signal };
    return (await this.#db.request(method, path, { ...options, retry: 'never' })).body.changed;
  }

  /** @type {Methods['drop']} */
  async drop(options = {}) {
    await this.#write('DELETE', this.path, undefined, options);
  }

  /** @type {Methods['index']} */
  async index(fields, { unique, signal } = {}) {
    const path = `${this.path}/indexes/${segment(String(fields))}${query({ unique: unique || undefined })}`;
    await this.#db.request('PUT', path, { retry: 'plain', signal });
  }

  /** @type {Methods['live']} */
  live(filter, show, options) {
    return live(this.#db, this.name, filter, show, options);
  }
}

/** @param {Coracle} db @param {string} path @param {string[]} filters @param {object} parameters @param {number} limit
 *  @param {AbortSignal} [signal] */
export async function* paginate(db, path, filters, parameters, limit, signal) {
  /** @type {string | undefined} */
  let next = query({ ...parameters, limit: Math.min(limit, 1000), count: false }, filters);
  for (let left = limit; next && left !== 0; ) {
    /** @type {api.Reply} */
    const { body, headers } = await db.request('GET', path + next, { signal });
    yield* body.slice(0, left);
    left -= Math.min(left, body.length);
    next = /(\?[^>]*)>; rel="next"/.exec(headers.get('Link') ?? '')?.[1];
  }
}

/** @param {AsyncIterable<any>} items */
export async function toArray(items) {
  const array = [];
  for await (const item of items) array.push(item);
  return array;
}
