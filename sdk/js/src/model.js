// Collections and queues with a zod model: documents get its defaults and must fit it when they are written, and get
// its Dates when they are read. Each function takes a collection or a name, and changes nothing if there is no model.

import { requireColumnDefaults } from './drizzle.js';
import { copyAsJson, documentOf, newDocumentOf } from './encode.js';
import { containsRules, fitsAsItIs, inspect, violationOf, withValueAt } from './model_check.js';
import { quickTestOf } from './model_quick.js';
import { FIELD_NAMES, check } from './options.js';
import { holdsRounded } from './rounded.js';
import { newId } from './time.js';
import {
  alternativesOf, cachedFor, containsDefaults, hasDefault, metaOf, oncePerSchema, revive, rulesOf, unwrapped, valuesOf,
  withDefaults,
} from './zod.js';

/** @import { Kind } from './options.js' */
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

/** Returns as much of z.looseObject({ data }) as this client reads. @param {Zod} data */
export const jobModel = (data) => ({
  _zod: { def: { type: 'object', shape: { data }, catchall: { _zod: { def: { type: 'unknown' } } } } },
});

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
export const hasSerialModel = (collection) => Boolean(modelOf(collection)) && newIdsOf(modelOf(collection)).areSerial;

// ---- Writing

/** A model without rules is plain: it has only types and defaults, and its put() replaces a document in one request.
 *  @param {unknown} collection */
export const hasModelWithRules = (collection) => containsRules(modelOf(collection));

/** Tells whether a write must read the document that this one replaces, to keep its unknown fields or its digits.
 *  @param {unknown} collection @param {unknown} document */
export const needsReplacedDocument = (collection, document) =>
  hasModelWithRules(collection) || (Boolean(modelOf(collection)) && holdsRounded(document));

/** Returns the value, or a copy with the schema's normalizations. Throws unless it fits.
 *  @param {Zod} schema @param {unknown} value @param {string[]} steps to the value, in its document @returns {any} */
export function normalized(schema, value, steps) {
  if (quickTestOf(schema)(value)) return value;
  const normalizations = inspect(schema, value, steps);
  if (normalizations.length === 0) return value;
  let result = copyAsJson(value);
  for (const each of normalizations) {
    result = withValueAt(result, each.steps.slice(steps.length), copyAsJson(each.value));
  }
  return result;
}

/** @param {unknown} collection @param {any} given */
export function fillForAdd(collection, given) {
  const model = modelOf(collection);
  if (!model) return given;
  const document = newDocumentOf(given);
  requireColumnDefaults(model, document);
  return normalized(model, containsDefaults(model) ? withDefaults(model, { ...document }) : document, []);
}

/** Returns the id's schema in each option of the model. @param {Zod} model @returns {Zod[]} */
const idSchemasOf = (model) => alternativesOf(model).flatMap((each) => each._zod.def.shape?.id ?? []);

/** @type {(model: Zod) => (id: unknown) => boolean} */
const idTestOf = oncePerSchema((model) => {
  const schemas = idSchemasOf(model);
  return (id) => schemas.length === 0 || schemas.some((schema) => fitsAsItIs(schema, id));
});

/** Tells which generated ids the model takes. */
const newIdsOf = cachedFor((model) => ({
  areSerial: Boolean(metaOf(unwrapped(model)._zod.def.shape?.id, 'x-serial')),
  mayBeUlids: idTestOf(model)(newId()),
}));

/** Tells whether a new document without an id fits the model only if the collection has serial ids.
 *  @param {unknown} collection */
export const refusesUlids = (collection) => Boolean(modelOf(collection)) && !newIdsOf(modelOf(collection)).mayBeUlids;

export function missingIdViolation() {
  const message =
    'It is missing, and a generated id would not fit. Pass an id, give the field a computed default, or declare a ' +
    'table with serial()';
  return violationOf({ steps: ['id'], rule: 'required', message });
}

/** @template {string | number} I @param {unknown} collection @param {I} id a ULID, or a serial number */
export function checkGeneratedId(collection, id) {
  if (typeof id === 'string' && refusesUlids(collection)) throw missingIdViolation();
  return id;
}

/** @type {(model: Zod) => (id: unknown) => unknown} */
const idConverterOf = oncePerSchema((model) => {
  const schemas = idSchemasOf(model).flatMap(alternativesOf);
  const takesNumbers = schemas.some(({ _zod }) => ['number', 'bigint'].includes(_zod.def.type));
  const listed = new Set(schemas.flatMap((schema) => [...(valuesOf(schema) || [])]));
  return (id) => {
    if (schemas.length === 0) return undefined;
    const takesNumber = takesNumbers || listed.has(Number(id));
    if (takesNumber && typeof id === 'number') return id;
    if (!takesNumber || !/^(0|-?[1-9]\d*)$/.test(`${id}`)) return `${id}`;
    return Number.isSafeInteger(Number(id)) ? Number(id) : BigInt(`${id}`);
  };
});

/** 7 and "7" name one document. Returns the form that the model has, or nothing if it has no id.
 *  @param {unknown} collection one with a model @param {unknown} id */
export const idForModel = (collection, id) => idConverterOf(modelOf(collection))(id);

/** @param {unknown} id @param {unknown} result */
const normalizedIdError = (id, result) =>
  new TypeError(
    `The model normalizes the id "${id}" to "${result}", which is another document. Pass that id, or write "${id}" ` +
      'through the collection without its model.',
  );

/** An id by which a write finds its document must stay, or the write would change another one.
 *  @param {unknown} id @param {unknown} result of the model's normalizations */
export function requireSameId(id, result) {
  if (`${result}` !== `${id}`) throw normalizedIdError(id, result);
}

/** Returns the id for the body of a patch that may create its document, if the text from the path would not fit.
 *  Throws if no form of it fits. @param {unknown} collection one with a model @param {unknown} id */
export function idForCreation(collection, id) {
  const model = modelOf(collection);
  if (idTestOf(model)(`${id}`)) return undefined;
  const named = idForModel(collection, id);
  if (idTestOf(model)(named)) return named;
  throw normalizedIdError(id, normalized(idSchemasOf(model)[0], named, ['id']));
}

/** The call names the id, so the id gets no default.
 *  @param {unknown} collection @param {unknown} id @param {any} given */
export function fillForPut(collection, id, given) {
  const model = modelOf(collection);
  if (!model) return given;
  const [document, named] = [documentOf(given), idForModel(collection, id)];
  requireColumnDefaults(model, document);
  const filled = withDefaults(model, { id: null, ...document });
  filled.id = named;
  const result = normalized(model, filled, []);
  if (result !== filled && result.id !== named) requireSameId(named ?? id, result.id);
  // Without a table, a node keeps the id's form from the body, and otherwise stores text.
  result.id = idTestOf(model)(document.id ?? `${id}`) ? document.id : named;
  return result;
}

/** A replacement keeps the stored createdAt(). If it lacks that field, fillForPut() has checked it with today's time.
 *  @param {Zod} model or none @param {any} stored or none @param {any} document */
export function checkWithCreationTime(model, stored, document) {
  if (!stored || !containsRules(model)) return;
  const kept = alternativesOf(model)
    .flatMap((each) => Object.entries(each._zod.def.shape ?? {}))
    .filter(([name, schema]) => document[name] === undefined && metaOf(schema, 'x-timestamp') === 'created')
    .map(([name]) => [name, stored[name]]);
  if (kept.length === 0) return;
  inspect(model, { ...document, id: document.id ?? stored.id, ...Object.fromEntries(kept) }, [], () => true);
}

// ---- Reading

/** @param {unknown} collection @param {unknown} document is changed in place */
export const reviveDocument = (collection, document) => revive(modelOf(collection), document);

/** @param {unknown} collection @param {{document?: unknown}[]} changes */
export function reviveChanges(collection, changes) {
  for (const { document } of changes) reviveDocument(collection, document);
}
