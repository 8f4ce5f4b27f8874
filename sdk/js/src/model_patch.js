// Checks a patch against the model of its collection.
//
// Most patches can be checked by themselves, since they set whole values. The others need the stored document: a
// refinement may compare a patched field with another, and only the stored number tells where an increment ends.

import { requireColumnDefaults } from './drizzle.js';
import { refuseOrderOfDurations } from './durations.js';
import {
  ELEMENTS, JsonPatch, copyAsJson, encodePatch, isPosition, operationsOfMerge, pointerStep, setTo, stepsOfPath,
} from './encode.js';
import { hasCode } from './errors.js';
import { computationsOf, filtersIn, givesInteger, pathsReadBy, refuseDependentFields } from './expressions.js';
import { Change, jsonOf } from './json.js';
import { idForCreation, modelOf, normalized, requireSameId } from './model.js';
import {
  containsRules, describeSteps, hasOwnRules, inspect, isKeyOfRecord, mayBeMissing, violationOf, withValueAt,
} from './model_check.js';
import { isPlainObject } from './options.js';
import { childOf } from './patch.js';
import { isDate } from './realms.js';
import { holdsRounded, withStoredDigits } from './rounded.js';
import { keepUnknownAt } from './unknown.js';
import {
  alternativesOf, childSchema, containsNull, fieldNames, hasDefault, layersOf, mayStayAbsent, namesNull, oncePerSchema,
  rulesOf, schemasAt, searchFor, unwrapped, valuesOf,
} from './zod.js';

/** @import * as api from '../coracle.js' */
/** @import { Zod } from './zod.js' */

/** An operation that changes a document. @typedef {{operation: api.Operation, steps: string[]}} Edit */

const UNCHECKED_TYPES = ['any', 'unknown', 'transform'];

/** @param {unknown} pointer */
const stepsOfPointer = (pointer) => (pointer === '' ? [] : stepsOfPath(String(pointer)));

/** Leaves out the operations that change nothing, and the `add` by which a merge prepares a `remove`.
 *  @param {any} patch as it is sent @returns {Edit[]} */
function editsOf(patch) {
  /** @type {api.Operation[]} */
  const operations = Array.isArray(patch) ? patch : operationsOfMerge(patch);
  const isPreparation = (/** @type {api.Operation} */ { op, path, value }, /** @type {api.Operation} */ next) =>
    op === 'add' && value === null && next?.op === 'remove' && next.path === path;
  return operations
    .filter((operation, i) => operation && operation.op !== 'test' && !isPreparation(operation, operations[i + 1]))
    .map((operation) => ({ operation, steps: stepsOfPointer(operation.path) }));
}

/** A pipe whose input is stored too has rules on both sides. @param {Zod} schema */
const hasRulesInLayers = (schema) => layersOf(schema).some((layer) => hasOwnRules(layer) || layer._zod.def.in);

/** @param {Zod} schema */
const isSafeInteger = (schema) => rulesOf(unwrapped(schema)).some(({ format }) => format === 'safeint');

/** Lets the node refuse a sum that z.int() would not take. @param {any} operation an increment, which is changed */
function keepSafe(operation) {
  const { value, min, max } = operation;
  if (value > 0 && !(max <= Number.MAX_SAFE_INTEGER)) operation.max = Number.MAX_SAFE_INTEGER;
  if (value < 0 && !(min >= Number.MIN_SAFE_INTEGER)) operation.min = Number.MIN_SAFE_INTEGER;
}

/** @param {Zod} schema */
const needsIntegers = (schema) => unwrapped(schema)._zod.def.type === 'bigint' || isSafeInteger(schema);

/** Tells whether the result of an operation `compute` is sure to be an integer, if its field needs one. For z.int(), it
 *  adds an increment by 0, which lets the node refuse a result that is too large.
 *  @param {Zod} model @param {api.Operation[]} patch is changed @param {api.Operation} operation */
function checkComputedInteger(model, patch, operation) {
  const schemas = schemasAt(model, stepsOfPointer(operation.path));
  if (!schemas.some(needsIntegers)) return true;
  if (schemas.every(isSafeInteger)) {
    const bounds = { min: Number.MIN_SAFE_INTEGER, max: Number.MAX_SAFE_INTEGER };
    patch.splice(patch.indexOf(operation) + 1, 0, { ...operation, op: 'increment', value: 0, ...bounds });
  }
  return givesInteger(operation.value, (path) => {
    const operands = schemasAt(model, stepsOfPath(path));
    return operands.length > 0 && operands.every(needsIntegers);
  });
}

/** ifNull and `if` would take a misspelt name for a missing field.
 *  @param {Zod} model @param {api.Operation} operation */
function requireKnownOperands(model, { value }) {
  for (const steps of pathsReadBy(value)) {
    const isUnknown = (/** @type {string} */ step, /** @type {number} */ depth) => {
      const holders = schemasAt(model, steps.slice(0, depth)).flatMap(alternativesOf);
      const lacks = (/** @type {Zod} */ { _zod: { def } }) =>
        def.type === 'object' && (childSchema(def, step)?._zod.def.type ?? 'never') === 'never';
      return holders.length > 0 && holders.every(lacks) && (depth > 0 || step !== 'id');
    };
    if (!steps.some(isUnknown)) continue;
    throw new TypeError(
      `compute() reads the field "${steps.join('.')}", which the model lacks. Correct it, add it to the model, or use ` +
        'the collection without its model.',
    );
  }
}

/** @param {Zod} schema of a number or a bigint @param {any} operation @returns {boolean} whether that was enough */
function checkIncrement(schema, operation) {
  const hasFraction = [operation.value, operation.from ?? 0].some((amount) => !Number.isInteger(Number(amount)));
  if (hasRulesInLayers(schema) || (needsIntegers(schema) && hasFraction)) return false;
  if (isSafeInteger(schema)) keepSafe(operation);
  return true;
}

/** Tells whether a missing field would mean something else than null: it would not fit, or get its default.
 *  @param {Zod} schema of a field */
const needsStoredNull = (schema) => namesNull(schema) && (!mayStayAbsent(schema) || hasDefault(schema));

/** In a merge, null removes a field, except in a table's nullable ones. Returns the changes, or a copy that stores null
 *  in such fields of any collection. @param {Zod[]} schemas that may describe the value @param {any} changes
 *  @returns {any} */
function withStoredNulls(schemas, changes) {
  if (!isPlainObject(changes)) return changes;
  const names = Object.keys(changes).filter((name) => changes[name] === null || isPlainObject(changes[name]));
  if (names.length === 0) return changes;

  // A patch that chooses another option of a union removes the fields of the old one.
  const isRuledOut = (/** @type {any} */ { shape = {} }) =>
    Object.keys(shape).some((name) => {
      const values = changes[name] && valuesOf(shape[name]);
      return values && !values.has(changes[name]);
    });
  const all = schemas.flatMap(alternativesOf).map((each) => each._zod.def);
  const defs = all.length > 1 ? all.filter((def) => !isRuledOut(def)) : all;

  let result = changes;
  for (const name of names) {
    const value = changes[name];
    const holders = value === null ? defs.filter((def) => fieldNames(def).includes(name)) : defs;
    const children = holders.flatMap((def) => childSchema(def, name) ?? []);
    const inner = value === null && children.some(needsStoredNull) ? setTo(null) : withStoredNulls(children, value);
    if (inner !== value) result = { ...result, [name]: inner };
  }
  return result;
}

/** @param {unknown} collection @param {any} changes */
function changesForModel(collection, changes) {
  const model = modelOf(collection);
  if (!containsNull(model) || changes instanceof JsonPatch) return changes;
  const json = jsonOf(changes);
  const isInstance = Object.prototype.toString.call(json) === '[object Object]' && !isPlainObject(json);
  const fields = isInstance && !(json instanceof Change) ? { ...json } : json;
  const result = withStoredNulls([model], fields);
  return result === fields ? changes : result;
}

/** Tells whether a merge has a null that is to be stored. @param {unknown} collection @param {unknown} changes */
export const storesNull = (collection, changes) => changesForModel(collection, changes) !== changes;

/** Checks an operation on the field that the schema describes, and normalizes its value.
 *  @param {Zod} schema @param {Edit} edit @param {boolean} isElement @returns {boolean} whether that was enough */
function checkEdit(schema, { operation, steps }, isElement) {
  const { op } = operation;
  const { type, element } = unwrapped(schema)._zod.def;
  if (op === 'add' || op === 'replace') {
    operation.value = normalized(schema, operation.value, steps);
    return true;
  }
  if (op === 'remove') {
    // As in a table, a nullable field without a default becomes null.
    const [filled] = isElement ? [] : inspect(schema, undefined, steps);
    if (filled?.isMissing) Object.assign(operation, { op: 'replace', value: null });
    return true;
  }

  if (UNCHECKED_TYPES.includes(type)) return !hasRulesInLayers(schema);
  if (op === 'increment' && (type === 'number' || type === 'bigint')) return checkIncrement(schema, operation);
  if (op === 'compute' && (type === 'number' || type === 'bigint')) return !hasRulesInLayers(schema);
  if ((op === 'include' || op === 'exclude') && element) {
    // An element that does not fit may be stored all the same, and must be removable.
    const path = [...steps, '*'];
    operation.value = (op === 'include' ? normalized : normalizedIfValid)(element, operation.value, path);
    return !hasRulesInLayers(schema);
  }
  return false;
}

/** Returns the schema of a field that a patch names, or nothing if the model allows any value there.
 *  @param {any} def @param {string[]} steps to the field @param {Edit[]} edits of the field */
function patchedChild(def, steps, edits) {
  const name = steps[steps.length - 1];
  const child = childSchema(def, name);
  const isForbidden = def.type === 'record' ? !isKeyOfRecord(def, name) : child?._zod.def.type === 'never';
  if (!isForbidden) return child;
  const onlyRemoves = edits.every(({ operation }) => operation.op === 'remove');
  if (onlyRemoves || def.mode === 'loose') return undefined;
  throw violationOf({ steps, rule: 'additionalProperties', message: 'The model has no such field' });
}

/** Checks the edits of one value and of its parts, and normalizes their values.
 *  @param {Zod} schema @param {Edit[]} edits @param {string[]} steps to the value
 *  @param {{mayBeNew: boolean, isElement?: boolean}} place of the value; an element or a record's entry may be removed
 *  @returns {boolean} whether that was enough */
function checkEdits(schema, edits, steps, { mayBeNew, isElement = false }) {
  const own = edits.filter((edit) => edit.steps.length === steps.length);
  if (own.length === edits.length) return own.map((edit) => checkEdit(schema, edit, isElement)).every(Boolean);
  // A value that one operation sets and another completes need not fit in between.
  if (own.length > 0) return false;

  const { def } = unwrapped(schema)._zod;
  if (UNCHECKED_TYPES.includes(def.type)) return !hasRulesInLayers(schema);
  if (!['object', 'record', 'array'].includes(def.type)) return false;
  const names = new Set(edits.map((edit) => edit.steps[steps.length]));
  names.delete(ELEMENTS);
  if (steps.length === 0) names.delete('id'); // A node lets no patch change it.
  if (def.element && [...names].some((name) => !isPosition(name) && name !== '-')) return false;

  const required = fieldNames(def);
  const results = Array.from(names, (name) => {
    const [path, inner] = [[...steps, name], edits.filter((edit) => edit.steps[steps.length] === name)];
    const child = patchedChild(def, path, inner);
    if (!child) return true;
    const isEntry = !required.includes(name);
    // A merge creates missing objects, but no element of an array.
    const mayCreate = () => mayBeNew || (isEntry && !def.element) || mayBeMissing(child) || namesNull(child);
    const goesDeeper = inner.some((edit) => edit.steps.length > path.length);
    return checkEdits(child, inner, path, { mayBeNew: goesDeeper && mayCreate(), isElement: isEntry });
  });

  // A patch that may create an object must bring its required fields, or find them stored.
  const isGiven = (/** @type {string} */ name) => names.has(name) || (name === 'id' && steps.length === 0);
  const isComplete = () =>
    !def.element && required.every((name) => isGiven(name) || mayBeMissing(childSchema(def, name)));
  return results.every(Boolean) && !hasRulesInLayers(schema) && (!mayBeNew || isComplete());
}

/** Returns a test for the usual patch, which sets or increments top-level fields that have no rules. It checks their
 *  types, bounds the increments in `encoded`, and needs no copy of the patch.
 *  @type {(model: Zod) => (changes: any, encoded: any) => boolean} */
const simplePatchTestOf = oncePerSchema((model) => {
  const { def } = model._zod;
  const fields = def.type === 'object' && !hasOwnRules(model) ? Object.entries(def.shape) : [];
  const simple = new Map(fields.filter(([name, schema]) => name !== 'id' && !containsRules(schema)));
  const counters = new Set([...simple.keys()].filter((name) => unwrapped(simple.get(name))._zod.def.type === 'number'));
  const integers = new Set([...counters].filter((name) => isSafeInteger(simple.get(name))).map(pointerStep));

  return (changes, encoded) => {
    if (changes.constructor !== Object || holdsRounded(changes)) return false;
    for (const name in changes) {
      const value = changes[name];
      if (value instanceof Change) {
        const { op, value: amount, from } = value.operation;
        if (op !== 'increment' || !counters.has(name) || !Number.isInteger(amount) || from !== 0) return false;
      } else {
        if (!simple.has(name) || value === undefined || (typeof value === 'object' && !isDate(value))) return false;
        inspect(simple.get(name), value, [name]);
      }
    }
    if (!Array.isArray(encoded)) return true;
    for (const operation of encoded) {
      if (operation.op === 'increment' && integers.has(operation.path)) keepSafe(operation);
    }
    return true;
  };
});

/** Like encodePatch(), with the model's normalizations. It throws if a value does not fit. With `needsDocument`, the
 *  caller must also use withUnknownInArrays(), and pass the patched document to checkPatched().
 *  @param {unknown} collection @param {unknown} changes @param {unknown} [newId] of a document that it may create
 *  @returns {{patch: any, needsDocument: boolean}} */
export function encodeModelPatch(collection, changes, newId = undefined) {
  const encoded = modelOf(collection)
    ? encodeChecked(collection, changesForModel(collection, changes), newId)
    : { patch: encodePatch(changes), needsDocument: false };
  const computations = changes instanceof JsonPatch ? [] : computationsOf(encoded.patch);
  if (computations.length > 0) {
    refuseDependentFields(encoded.patch);
    refuseOrderOfDurations(collection, {}, { $and: filtersIn(computations.map(({ value }) => value)) });
  }
  return encoded;
}

/** Like encodeModelPatch(), but each null stays as it is, as the line of an import needs it.
 *  @param {unknown} collection one with a model @param {unknown} changes @param {unknown} newId
 *  @returns {{patch: any, needsDocument: boolean}} */
export function encodeChecked(collection, changes, newId) {
  const [model, encoded, mayCreate] = [modelOf(collection), encodePatch(changes), newId !== undefined];
  if (!mayCreate && simplePatchTestOf(model)(changes, encoded)) return { patch: encoded, needsDocument: false };

  const patch = copyAsJson(encoded);
  const edits = editsOf(patch);
  const given = edits.map(({ operation }) => operation.value);
  const isChecked = edits.length === 0 ? !mayCreate : checkEdits(model, edits, [], { mayBeNew: mayCreate });
  for (const operation of computationsOf(patch)) requireKnownOperands(model, operation);
  const keepsIntegers = computationsOf(patch).every((operation) => checkComputedInteger(model, patch, operation));

  // The operations of a merge patch are only a view of it.
  if (!Array.isArray(patch)) {
    for (const [i, { operation, steps }] of edits.entries()) {
      if (operation.value !== given[i]) withValueAt(patch, steps, operation.value);
    }
  }
  if (mayCreate) requireColumnDefaults(model, Object.fromEntries(edits.map(({ steps }) => [steps[0], true])));
  const id = mayCreate ? idForCreation(collection, newId) : undefined;
  if (id !== undefined && Array.isArray(patch)) patch.unshift({ op: 'add', path: '/id', value: id });
  else if (id !== undefined && `${patch.id ?? id}` === `${id}`) patch.id = id;

  // A move also removes its source, which may be a required field.
  const needsStored = (/** @type {Edit} */ edit) => edit.operation.op === 'move' || mayLoseParts(model, edit);
  return { patch, needsDocument: !isChecked || !keepsIntegers || edits.some(needsStored) };
}

const containsObjects = searchFor(({ _zod: { def } }) => def.type === 'object');

/** Tells whether an edit replaces an array whose elements may have unknown fields. Like its put(), a plain model's
 *  patch replaces them. @param {Zod} model @param {Edit} edit */
function mayLoseFields(model, { operation, steps }) {
  const { op, path, value, merge } = /** @type {any} */ (operation);
  if (!Array.isArray(value) || value.length === 0 || !containsRules(model)) return false;
  const replaces = op === 'replace' || (op === 'add' && (merge !== undefined || !/\/(\d+|-)$/.test(path)));
  return replaces && schemasAt(model, steps).some(containsObjects);
}

/** @param {Edit} edit */
const mayLoseDigits = ({ operation: { op, value } }) => (op === 'add' || op === 'replace') && holdsRounded(value);

/** @param {Zod} model @param {Edit} edit */
const mayLoseParts = (model, edit) => mayLoseFields(model, edit) || mayLoseDigits(edit);

/** Tells whether the patch needs withUnknownInArrays().
 *  @param {unknown} collection @param {unknown} patch as it is sent */
export const replacesObjectsInArray = (collection, patch) =>
  editsOf(patch).some((edit) => mayLoseParts(modelOf(collection), edit));

/** Returns the patch, or a copy whose arrays have the unknown fields of the stored elements, and whose rounded numbers
 *  have the stored digits. Throws if it cannot tell where a field belongs.
 *  @param {unknown} collection @param {unknown} stored or none @param {any} patch as it is sent */
export function withUnknownInArrays(collection, stored, patch) {
  if (!stored || !replacesObjectsInArray(collection, patch)) return patch;
  const [model, whole] = [modelOf(collection), copyAsJson(patch)];
  for (const edit of editsOf(whole).filter((each) => mayLoseParts(model, each))) {
    const { operation, steps } = edit;
    const old = steps.reduce(childOf, stored);
    operation.value = withStoredDigits(old, operation.value);
    if (mayLoseFields(model, edit)) keepUnknownAt(model, steps, old, operation.value);
    if (!Array.isArray(whole)) withValueAt(whole, steps, operation.value);
  }
  return whole;
}

/** Tells whether an edit names the value at these steps, a part of it, or something that holds it.
 *  @param {Edit} edit @param {string[]} steps */
const overlaps = (edit, steps) => edit.steps.every((step, i) => i >= steps.length || step === steps[i]);

/** Tells whether an edit stores the field at these steps. An array may have its fields from the stored elements.
 *  @param {Zod} model @param {Edit} edit @param {string[]} steps */
function bringsField(model, edit, steps) {
  if (!overlaps(edit, steps)) return false;
  const inner = steps.slice(edit.steps.length);
  if (inner.length === 0) return true;
  return !mayLoseFields(model, edit) && inner.reduce(childOf, edit.operation.value) !== undefined;
}

/** Throws unless a patched document fits the model. Fields that the patch leaves alone need not be known or normalized.
 *  @param {unknown} collection @param {unknown} document @param {unknown} patch as it is sent */
export function checkPatched(collection, document, patch) {
  const [model, edits] = [modelOf(collection), editsOf(patch)];
  const wasStored = (/** @type {string[]} */ steps) => !edits.some((edit) => bringsField(model, edit, steps));
  for (const { steps, isMissing } of inspect(model, document, [], wasStored)) {
    if (isMissing) continue; // A patch fills no field.
    if (!edits.some((edit) => overlaps(edit, steps))) continue;
    throw new TypeError(
      `${describeSteps(steps)} would lack a normalization of the model, which this patch cannot apply. ` +
        'Normalize its value first, or use update().',
    );
  }
}

/** @type {typeof normalized} */
function normalizedIfValid(schema, value, steps) {
  try {
    return normalized(schema, value, steps);
  } catch (error) {
    if (hasCode(error, 'schema_violated')) return value;
    throw error;
  }
}

/** Returns the value of a key's field as the model would store it. A value that does not fit stays as it is.
 *  @param {unknown} collection @param {string[]} steps @param {unknown} value */
export function normalizedAt(collection, steps, value) {
  const model = modelOf(collection);
  const [schema] = containsRules(model) ? schemasAt(model, steps) : [];
  const result = schema ? normalizedIfValid(schema, value, steps) : value;
  if (steps.length === 1 && steps[0] === 'id' && value !== undefined) requireSameId(value, result);
  return result;
}
