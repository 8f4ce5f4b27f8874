// Collections and queues with a zod model: documents get its defaults when they are written, and its Dates when they
// are read. Each function takes a collection or a name, and changes nothing if there is no model.

import { documentOf, newDocumentOf, stepsOfPath } from './encode.js';
import { warnOnce } from './errors.js';
import { FIELD_NAMES, check } from './options.js';
import { findLostField, hasDefault, metaOf, revive, reviveAt, rulesOf, unwrapped, withDefaults } from './zod.js';

/** @import { Kind } from './options.js' */
/** @import { Transaction } from './transaction.js' */
/** @import { Zod } from './zod.js' */

/** The key of a collection's model. All copies of the client in a program share it. */
export const MODEL_KEY = Symbol.for('coracle.model');

/** @type {Kind} */
export const MODEL = { takes: 'a schema of zod 4.2 or later', test: (value) => Boolean(value?._zod?.def) };
/** The schemas of zod/mini lack this method. @param {any} value */
const hasMeta = (value) => MODEL.test(value) && Boolean(value.meta);
/** @type {Kind} */
const INTEGER_MODEL = {
  takes: 'an integer without a default, as in id: serial(z.int())',
  test: (value) =>
    hasMeta(value) && value._zod.def.type === 'number' && rulesOf(value).some(({ format }) => format?.includes('int')),
};
/** @type {Kind} */
const TIME_MODEL = {
  takes: 'z.date() or z.iso.datetime(), which may be nullable() or optional(), but has no default',
  test(value) {
    if (!hasMeta(value) || hasDefault(value)) return false;
    const time = unwrapped(value);
    return time._zod.def.type === 'date' || rulesOf(time).some(({ format }) => format === 'datetime');
  },
};

/** @param {any} collection @returns {Zod} */
export const modelOf = (collection) => collection?.[MODEL_KEY];

/** Returns as much of z.object({ data }) as this client reads. @param {Zod} data */
export const jobModel = (data) => ({ _zod: { def: { type: 'object', shape: { data } } } });

/** The field is optional for parse(), since a write would store any time that parse() made up.
 *  @param {string} call @param {'created' | 'updated' | 'default'} kind @param {Zod} time */
function timestampModel(call, kind, time) {
  check(`The argument of ${call}`, TIME_MODEL, time);
  return time.optional().meta({ 'x-timestamp': kind });
}

/** @param {Zod} time */
export const createdAt = (time) => timestampModel('createdAt()', 'created', time);
/** @param {Zod} time */
export const updatedAt = (time) => timestampModel('updatedAt()', 'updated', time);
/** @param {Zod} time */
export const defaultNow = (time) => timestampModel('defaultNow()', 'default', time);

/** @param {Zod} integer */
export const serial = (integer) =>
  check('The argument of serial()', INTEGER_MODEL, integer).optional().meta({ 'x-serial': true });

/** Adds the names to those that the keyword has already.
 *  @param {string} call @param {string} keyword @param {unknown} names @param {Zod} model */
function withOldNames(call, keyword, names, model) {
  check(`The first argument of ${call}`, FIELD_NAMES, names);
  check(`The second argument of ${call}`, { ...MODEL, test: hasMeta }, model);
  return model.meta({ [keyword]: [metaOf(model, keyword) ?? [], names].flat().map(String) });
}

/** @param {unknown} names @param {Zod} field */
export const renamedFrom = (names, field) => withOldNames('renamedFrom()', 'x-renamed-from', names, field);
/** @param {unknown} names @param {Zod} model */
export const withRemoved = (names, model) => withOldNames('withRemoved()', 'x-removed', names, model);

/** @param {unknown} collection */
export function hasSerialModel(collection) {
  const model = modelOf(collection);
  return Boolean(model && metaOf(unwrapped(model)._zod.def.shape?.id, 'x-serial'));
}

// ---- Writing

/** @param {unknown} collection @param {any} given */
export function fillForAdd(collection, given) {
  const model = modelOf(collection);
  return model ? withDefaults(model, { ...newDocumentOf(given) }) : given;
}

/** The call names the id, so the id gets no default. @param {unknown} collection @param {any} given */
export function fillForPut(collection, given) {
  const model = modelOf(collection);
  if (!model) return given;
  const document = documentOf(given);
  return { ...withDefaults(model, { id: null, ...document }), id: document.id };
}

/** A default would overwrite the stored value. But a document without an id is new.
 *  @param {unknown} collection @param {any} given */
export const fillForMerge = (collection, given) =>
  modelOf(collection) && newDocumentOf(given).id === undefined ? fillForAdd(collection, given) : given;

/** parse() removes the fields that a newer program has added. This only warns, since a migration removes such fields
 *  on purpose. @param {{name: string}} collection @param {unknown} stored @param {object} updated */
export function warnOfLostField(collection, stored, updated) {
  const model = modelOf(collection);
  let steps;
  try {
    steps = model && findLostField(model, stored, { id: null, ...documentOf(updated) });
  } catch {
    // The program's function may have changed `stored` in any way. A check that only warns must not stop the write.
  }
  if (!steps) return;
  const call = `update() of "${collection.name}"`;
  const remedy = 'If parse() has removed it, parse only your changes, or use patch().';
  warnOnce(`${call} drops the field "${steps.join('.')}", which the model does not know. ${remedy}`, call);
}

// ---- Reading

/** @param {unknown} collection @param {unknown} document is changed in place */
export const reviveDocument = (collection, document) => revive(modelOf(collection), document);

/** @param {unknown} collection @param {{document?: unknown}[]} changes */
export function reviveChanges(collection, changes) {
  for (const { document } of changes) reviveDocument(collection, document);
}

/** Returns a function that revives a group in place, if the collection has a model.
 *  @param {unknown} collection @returns {((row: any) => void) | undefined} */
export function groupReviver(collection) {
  const model = modelOf(collection);
  if (!model) return undefined;
  return ({ group, min = {}, max = {} }) => {
    for (const values of [group, min, max]) {
      for (const field of Object.keys(values)) values[field] = reviveAt(model, stepsOfPath(field), values[field]);
    }
  };
}

// ---- Transactions

/** Makes the calls for single documents obey models. Lists and groups do so through their queries.
 *  @param {Transaction} tx */
export function withModels(tx) {
  /** @type {Record<'get' | 'add' | 'put' | 'queue', Function>} */
  const { get, add, put, queue } = tx;
  /** @type {Pick<Transaction, 'get' | 'add' | 'put' | 'queue'>} */
  const calls = {
    get(collection, id, options) {
      const read = get.call(tx, collection, id, options);
      if (modelOf(collection)) {
        // This runs before the program gets the document. read.then() would count as the program's use of the read.
        Promise.prototype.then.call(read, (document) => reviveDocument(collection, document), () => {});
      }
      return read;
    },
    add: (collection, document, options) => add.call(tx, collection, fillForAdd(collection, document), options),
    put: (collection, id, document, options) => put.call(tx, collection, id, fillForPut(collection, document), options),
    queue(name, options) {
      if (options?.model === undefined) return queue.call(tx, name);
      const model = jobModel(check('The option model of tx.queue()', MODEL, options.model));
      return queue.call(tx, { name, [MODEL_KEY]: model });
    },
  };
  return Object.assign(tx, calls);
}
