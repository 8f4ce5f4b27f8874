// Checks a patch against the model of its collection.
//
// Most patches can be checked by themselves, since they set whole values. The others need the stored document: a
// refinement may compare a patched field with another, and only the stored number tells where an increment ends.

import { ELEMENTS, copyAsJson, encodePatch, isPosition, operationsOfMerge, stepsOfPath } from './encode.js';
import { hasCode } from './errors.js';
import { Change } from './json.js';
import { modelOf, normalized } from './model.js';
import {
  containsRules, describeSteps, hasOwnRules, inspect, isKeyOfRecord, mayBeMissing, violationOf, withValueAt,
} from './model_check.js';
import { isDate } from './realms.js';
import {
  alternativesOf, childSchema, fieldNames, layersOf, namesNull, oncePerSchema, rulesOf, unwrapped,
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

/** Checks an operation on the field that the schema describes, and normalizes its value.
 *  @param {Zod} schema @param {Edit} edit @param {boolean} isElement @returns {boolean} whether that was enough */
function checkEdit(schema, { operation, steps }, isElement) {
  const { op } = operation;
  const inner = unwrapped(schema);
  const { type, element } = inner._zod.def;
  if (op === 'add' || op === 'replace') {
    operation.value = normalized(schema, operation.value, steps);
    return true;
  }
  if (op === 'remove') {
    if (!isElement) inspect(schema, undefined, steps);
    return true;
  }

  if (UNCHECKED_TYPES.includes(type)) return !hasRulesInLayers(schema);
  if (op === 'increment' && (type === 'number' || type === 'bigint')) {
    const needsIntegers = type === 'bigint' || rulesOf(inner).some(({ format }) => format === 'safeint');
    const hasFraction = [operation.value, operation.from ?? 0].some((amount) => !Number.isInteger(Number(amount)));
    return !hasRulesInLayers(schema) && !(needsIntegers && hasFraction);
  }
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
 *  types, and needs no copy of the patch. @type {(model: Zod) => (changes: any) => boolean} */
const simplePatchTestOf = oncePerSchema((model) => {
  const { def } = model._zod;
  const fields = def.type === 'object' && !hasOwnRules(model) ? Object.entries(def.shape) : [];
  const simple = new Map(fields.filter(([name, schema]) => name !== 'id' && !containsRules(schema)));
  const counters = new Set([...simple.keys()].filter((name) => unwrapped(simple.get(name))._zod.def.type === 'number'));

  return (changes) => {
    if (changes.constructor !== Object) return false;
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
    return true;
  };
});

/** Like encodePatch(), with the model's normalizations. It throws if a value does not fit. With `needsDocument`, the
 *  caller must also pass the patched document to checkPatched().
 *  @param {unknown} collection @param {unknown} changes @returns {{patch: any, needsDocument: boolean}} */
export function encodeModelPatch(collection, changes, mayCreate = false) {
  const model = modelOf(collection);
  const encoded = encodePatch(changes);
  if (!model || (!mayCreate && simplePatchTestOf(model)(changes))) return { patch: encoded, needsDocument: false };

  const patch = copyAsJson(encoded);
  const edits = editsOf(patch);
  const given = edits.map(({ operation }) => operation.value);
  const isChecked = edits.length === 0 ? !mayCreate : checkEdits(model, edits, [], { mayBeNew: mayCreate });

  // The operations of a merge patch are only a view of it.
  if (!Array.isArray(patch)) {
    for (const [i, { operation, steps }] of edits.entries()) {
      if (operation.value !== given[i]) withValueAt(patch, steps, operation.value);
    }
  }
  // A move also removes its source, which may be a required field.
  return { patch, needsDocument: !isChecked || edits.some(({ operation }) => operation.op === 'move') };
}

/** Throws unless a patched document fits the model. Fields that the patch leaves alone need not be normalized.
 *  @param {unknown} collection @param {unknown} document @param {unknown} patch as it is sent */
export function checkPatched(collection, document, patch) {
  const edits = editsOf(patch);
  for (const { steps } of inspect(modelOf(collection), document, [], true)) {
    if (!edits.some((edit) => edit.steps.every((step, i) => i >= steps.length || step === steps[i]))) continue;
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

/** Returns a field's value as the model would store it. A value that does not fit stays as it is.
 *  @param {unknown} collection @param {string[]} steps @param {unknown} value */
export function normalizedAt(collection, steps, value) {
  const childrenOf = (/** @type {Zod[]} */ schemas, /** @type {string} */ step) =>
    schemas.flatMap(alternativesOf).flatMap((each) => childSchema(each._zod.def, step) ?? []);
  const model = modelOf(collection);
  const [schema] = containsRules(model) ? steps.reduce(childrenOf, [model]) : [];
  return schema ? normalizedIfValid(schema, value, steps) : value;
}
