// The documents of one collection.

import { batchPreference } from './batches.js';
import { followChanges } from './changes.js';
import { patchChecked, putChecked } from './checked.js';
import { paginate } from './cursor.js';
import { DocumentLocks } from './document_locks.js';
import { hasDottedName, rejectPathsInDocument } from './dotted.js';
import { conditionHeaders, copyAsJson, documentOf, newDocumentOf, query, segment, writeParameters } from './encode.js';
import { hasCode, revisionOf, warnOnce } from './errors.js';
import { claimMatch, deleteMatches, patchMatches } from './filtered.js';
import { getByIds } from './ids.js';
import { importDocuments } from './import.js';
import { live } from './live.js';
import { fetchPage } from './matches.js';
import {
  MODEL_KEY, checkWithCreationTime, fillForAdd, fillForPut, modelOf, needsReplacedDocument, reviveDocument,
} from './model.js';
import { encodeModelPatch } from './model_patch.js';
import {
  ADDING, DELETING, EXPIRY, FIELD_NAMES, FLAG, FUNCTION, INTERNAL, NO_JOINS, PATCHING, PUTTING, SORTING, TIMESTAMPS,
  check, checkOptions, documentOptionsOf, isOn, optionsOf, orWord, refuseOptions, refused,
} from './options.js';
import { READ_CALLS, allPages, countQuery, eachDocument, groupsQuery, listQuery } from './queries.js';
import { explainRead, readTogether } from './reads.js';
import { declareReference, deleteReference, readReferences } from './references.js';
import { documentOfReplay } from './replayed.js';
import { withPreferences } from './request.js';
import { declareSchema, deleteSchema, readSchema } from './schema.js';
import { declareSearch, deleteSearch, readSearch } from './search.js';
import { getsFittingId, reserveFittingId } from './serial.js';
import { hasHiddenParts, withUnknownFields } from './unknown.js';
import { upsertAlone } from './upsert.js';
import { queryWithWhere } from './where.js';

/** @import * as api from '../coracle.js' */
/** @import { WriteOptions } from './checked.js' */
/** @import { Coracle } from './client.js' */
/** @import { Query } from './queries.js' */

/** @typedef {api.Collection<any>} Methods */

const CASELESS_KINDS = ['caseless', 'ascii', 'unicode'];
const UNIQUE = CASELESS_KINDS.reduce(orWord, FLAG);
const ARRAYS = orWord({ takes: "'refuse'", test: (value) => value === 'refuse' }, 'skip');
const CALLS = {
  read: documentOptionsOf('read()', NO_JOINS),
  timeLeft: documentOptionsOf('timeLeft()', {}),
  add: optionsOf('add()', ADDING),
  put: documentOptionsOf('put()', { ...PUTTING, ...TIMESTAMPS, batchId: INTERNAL }),
  patch: documentOptionsOf('patch()', { ...PATCHING, ...TIMESTAMPS, batchId: INTERNAL }),
  delete: documentOptionsOf('delete()', DELETING),
  update: documentOptionsOf('update()', {
    ...EXPIRY,
    ...TIMESTAMPS,
    ifRevision: refused('Use put() to write only over one revision'),
  }),
  drop: optionsOf('drop()', {}, 'It deletes all documents, and takes no filter. Use deleteAll() to delete some.'),
  index: optionsOf('index()', { unique: UNIQUE, arrays: ARRAYS, collation: SORTING.collation }),
};

/** In ids.map(collection.get, collection), an index and the array follow the first argument.
 *  @template O @param {O} options @param {unknown} next */
const unlessMapped = (options, next) => (typeof options === 'number' && Array.isArray(next) ? undefined : options);

/** Returns nothing for a missing document, and throws any other error. @param {unknown} error */
function ignoreMissing(error) {
  if (hasCode(error, 'document_not_found')) return undefined;
  throw error;
}

export class Collection {
  #db;

  /** @param {Coracle} db @param {string} name @param {unknown} [model] */
  constructor(db, name, model) {
    this.#db = db;
    this.name = name;
    this.path = `/v1/collections/${segment(name)}`;
    if (model) Object.defineProperty(this, MODEL_KEY, { value: model });
  }

  /** @param {api.Id} id @param {api.Abortable & api.Where<any> & {expand?: any, join?: any, compute?: any}} [given] */
  async get(id, given, next = undefined) {
    const options = checkOptions(READ_CALLS.get, unlessMapped(given, next));
    if (options.expand || options.join || options.compute) {
      return (await readTogether(this.#db, (view) => [view.get(this, id, options)], options.signal))[0];
    }
    try {
      return reviveDocument(this, (await this.#read(id, options)).body);
    } catch (error) {
      return ignoreMissing(error);
    }
  }

  /** @type {Methods['getMany']} */
  async getMany(ids, options) {
    const { signal } = checkOptions(READ_CALLS.getMany, options);
    return getByIds(ids, (filter) => this.list(filter, { signal }).toArray());
  }

  /** @type {Methods['read']} */
  async read(id, options, next = undefined) {
    const reply = await this.#read(id, checkOptions(CALLS.read, unlessMapped(options, next))).catch(ignoreMissing);
    return reply && { document: reviveDocument(this, reply.body), revision: revisionOf(reply) };
  }

  /** @type {Methods['timeLeft']} */
  async timeLeft(id, options) {
    const reply = await this.#read(id, checkOptions(CALLS.timeLeft, options)).catch(ignoreMissing);
    return reply && Number(reply.headers.get('Coracle-Expires-In') ?? Infinity);
  }

  /** @param {api.Id} id @param {api.Abortable & api.Where<any>} options */
  #read(id, { signal, where }) {
    const path = `${this.path}/${segment(id)}${where ? queryWithWhere(where) : ''}`;
    return this.#db.request('GET', path, signal ? { signal } : undefined);
  }

  /** @type {Methods['add']} */
  async add(given, options, next = undefined) {
    const checked = checkOptions(CALLS.add, unlessMapped(options, next));
    let document = newDocumentOf(fillForAdd(this, given));
    if (document.id === undefined && !getsFittingId(this.#db, this)) {
      document = copyAsJson(document); // The program may change its object once the call has begun.
      document.id = await reserveFittingId(this.#db, this, checked.signal);
    }
    const reply = await this.#write('POST', this.path, document, checked);
    if (reply.body) return reviveDocument(this, reply.body);
    const id = String(copyAsJson(document).id ?? reply.headers.get('Location')?.split('/').pop());
    return reviveDocument(this, await documentOfReplay(this.#db, this.name, id, document, reply, checked.signal));
  }

  /** @type {Methods['addAll']} */
  addAll(documents, options) {
    return importDocuments(this.#db, this, documents, options);
  }

  /** @type {Methods['put']} */
  async put(id, given, options) {
    const checked = checkOptions(CALLS.put, options);
    const document = documentOf(fillForPut(this, id, given));
    if (!needsReplacedDocument(this, document) || isOn(checked.ifMissing)) return this.#put(id, document, checked);
    return putChecked(this.#db, this, id, document, checked, (whole, conditions) => this.#put(id, whole, conditions));
  }

  /** @param {api.Id} id @param {object} document @param {WriteOptions} options */
  async #put(id, document, options) {
    const reply = await this.#write('PUT', `${this.path}/${segment(id)}`, document, options);
    if (reply.body) return reviveDocument(this, reply.body);
    return reviveDocument(this, await documentOfReplay(this.#db, this.name, `${id}`, document, reply, options.signal));
  }

  /** @type {Methods['patch']} */
  async patch(id, changes, given) {
    const options = checkOptions(CALLS.patch, given);
    const path = `${this.path}/${segment(id)}`;
    const { patch, needsDocument } = encodeModelPatch(this, changes, isOn(options.create) ? id : undefined);
    if (hasDottedName(changes, patch)) {
      await rejectPathsInDocument(this.#db, path + queryWithWhere(options.where), patch, options.signal);
    }
    const send = (/** @type {unknown} */ body, /** @type {WriteOptions} */ conditions) =>
      this.#write('PATCH', path, body, conditions);
    const reply = await (needsDocument ? patchChecked(this.#db, this, id, patch, options, send) : send(patch, options));
    return reply.body ? reviveDocument(this, reply.body) : undefined; // A replay may lack its body.
  }

  /** @type {Methods['update']} */
  async update(id, change, options) {
    const { expiresIn = 'keep', renew, timestamps, signal, where } = checkOptions(CALLS.update, options);
    check('The second argument of update()', FUNCTION, change);
    const writing = { expiresIn, renew: expiresIn === 'keep' ? undefined : renew, timestamps, signal, where };
    const [key, locks] = [`${segment(this.name)}/${segment(id)}`, new DocumentLocks(this.#db, signal)];
    try {
      for (;;) {
        await locks.beforeUpdate(key);
        const reply = await this.#read(id, { signal, where });
        // The function may change its argument.
        const original = hasHiddenParts(modelOf(this), reply.body) && copyAsJson(reply.body);
        const changed = await change(reviveDocument(this, reply.body));
        if (!changed) throw new TypeError('The function of update() must return the new document.');
        const filled = documentOf(fillForPut(this, id, changed));
        if (!original) checkWithCreationTime(modelOf(this), reply.body, filled);
        const document = original ? withUnknownFields(modelOf(this), original, filled, true) : filled;
        try {
          const unlock = locks.unlockPreference();
          return await this.#put(id, document, { ifRevision: revisionOf(reply), unlock, ...writing });
        } catch (error) {
          if (!hasCode(error, 'precondition_failed') || !(await locks.afterConflict(key))) throw error;
        }
      }
    } finally {
      locks.leave();
    }
  }

  /** @param {unknown} key @param {object} [options] */
  upsert(key, options) {
    return upsertAlone(this.#db, this, key, options);
  }

  /** @type {Methods['delete']} */
  async delete(id, options, next = undefined) {
    const checked = checkOptions(CALLS.delete, unlessMapped(options, next));
    return Boolean(await this.#write('DELETE', `${this.path}/${segment(id)}`, undefined, checked).catch(ignoreMissing));
  }

  /** @param {string} method @param {string} path @param {unknown} body @param {WriteOptions} options */
  #write(method, path, body, options) {
    const { timestamps, where, batchId, unlock, signal } = options;
    const headers = withPreferences(conditionHeaders(options), batchId && batchPreference(batchId), unlock);
    const parameters = writeParameters(options);
    const search = queryWithWhere(where, timestamps ? { ...parameters, timestamps } : parameters);
    return this.#db.request(method, path + search, { body, headers, signal });
  }

  /** @param {unknown} filter @param {api.ListOptions<any>} [options] */
  list(filter = {}, options = undefined) {
    const wanted = listQuery('list', this, filter, options);
    return {
      [Symbol.asyncIterator]: () => eachDocument(wanted, (page) => fetchPage(this.#db, page)),
      toArray: async (given = undefined) => {
        refuseOptions('toArray()', given);
        return (await this.#allPages(wanted)).documents;
      },
    };
  }

  /** @param {unknown} filter @param {api.ListOptions<any>} [options] */
  async page(filter = {}, options = undefined) {
    return this.#allPages(listQuery('page', this, filter, options));
  }

  /** @param {unknown} filter @param {api.PaginateOptions<any>} [options] */
  paginate(filter = {}, options = undefined) {
    return paginate(this.#db, this, filter, options);
  }

  /** @param {unknown} filter @param {api.FirstOptions<any>} [options] */
  async first(filter, options) {
    return (await this.#allPages(listQuery('first', this, filter, options))).documents[0];
  }

  /** @type {Methods['explain']} */
  explain(filter, options) {
    return explainRead(this.#db, this, filter, options);
  }

  /** @type {Methods['count']} */
  async count(filter = {}, options = undefined) {
    return (await this.#allPages(countQuery(this, filter, options))).total;
  }

  /** @type {Methods['groups']} */
  async groups(filter, options) {
    return (await this.#allPages(groupsQuery(this, filter, options))).documents;
  }

  /** @param {Query} wanted */
  #allPages(wanted) {
    return allPages(wanted, (page) => fetchPage(this.#db, page));
  }

  /** @type {Methods['patchAll']} */
  patchAll(filter, changes, options) {
    return patchMatches(this.#db, this, filter, changes, options);
  }

  /** @type {Methods['deleteAll']} */
  deleteAll(filter, options) {
    return deleteMatches(this.#db, this, filter, options);
  }

  /** @type {Methods['claim']} */
  claim(filter, changes, options) {
    return claimMatch(this.#db, this, filter, changes, options);
  }

  /** @type {Methods['drop']} */
  async drop(options) {
    const { signal } = checkOptions(CALLS.drop, options);
    await this.#db.request('DELETE', `${this.path}?drop=true`, { signal });
  }

  /** @type {Methods['index']} */
  async index(fields, options) {
    const { unique, arrays, collation, signal } = checkOptions(CALLS.index, options);
    const name = segment(String(check('The first argument of index()', FIELD_NAMES, fields)));
    const kind = CASELESS_KINDS.find((each) => each === unique) ?? (isOn(unique) || undefined);
    const parameters = query({ unique: kind, arrays, collation });
    const reply = await this.#db.request('PUT', `${this.path}/indexes/${name}${parameters}`, { retry: 'plain', signal });
    if (reply.body?.warning) warnOnce(`index() in "${this.name}": ${reply.body.warning}`);
  }

  /** @type {Methods['reference']} */
  reference(field, to, options) {
    return declareReference(this.#db, this, field, to, options);
  }

  /** @type {Methods['getReferences']} */
  getReferences(options) {
    return readReferences(this.#db, this, options);
  }

  /** @type {Methods['removeReference']} */
  removeReference(field, options) {
    return deleteReference(this.#db, this, field, options);
  }

  /** @type {Methods['declareSearch']} */
  declareSearch(fields, options) {
    return declareSearch(this.#db, this, fields, options);
  }

  /** @type {Methods['getSearch']} */
  getSearch(options) {
    return readSearch(this.#db, this, options);
  }

  /** @type {Methods['removeSearch']} */
  removeSearch(options) {
    return deleteSearch(this.#db, this, options);
  }

  /** @type {Methods['schema']} */
  schema(schema, options) {
    return declareSchema(this.#db, this, schema, options);
  }

  /** @type {Methods['getSchema']} */
  getSchema(options) {
    return readSchema(this.#db, this, options);
  }

  /** @type {Methods['removeSchema']} */
  removeSchema(options) {
    return deleteSchema(this.#db, this, options);
  }

  /** @type {Methods['changes']} */
  changes(filter = {}, options = undefined) {
    return followChanges(this.#db, this, filter, options);
  }

  /** @type {Methods['live']} */
  live(filter, show, options) {
    return live(this.#db, this, filter, show, options);
  }
}
