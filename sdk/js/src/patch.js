// Applies a patch as a node does, so that a transaction can read what it has patched, and a model can check it. The
// node's result is the one that is stored.

import { copyAsJson, isPosition } from './encode.js';
import { Conflict } from './errors.js';
import { ExactNumber, parse, stringify } from './json.js';
import { isPlainObject } from './options.js';

const DIGITS_MAX = 1000;
const POINTER = /^(\/([^/~]|~[01])*)*$/;

/** @param {unknown} value */
export const isNumber = (value) =>
  typeof value === 'number' || typeof value === 'bigint' || value instanceof ExactNumber;

/** An assignment to "__proto__" would not make a field. @param {any} object @param {string} field
 *  @param {unknown} value */
export function setField(object, field, value) {
  // An assignment is several times faster, and does the same unless the name is in use or inherited.
  if (field in object) {
    return Object.defineProperty(object, field, { value, enumerable: true, writable: true, configurable: true });
  }
  object[field] = value;
  return object;
}

/** @param {any} holder @param {string} step */
export function childOf(holder, step) {
  const canHold = Array.isArray(holder) ? step !== 'length' : isPlainObject(holder);
  return canHold && Object.hasOwn(holder, step) ? holder[step] : undefined;
}

/** Like childOf(), but a missing or null field becomes an object. In a merge, so does an element that is null.
 *  @param {any} holder @param {string} step @param {boolean} merges */
function parentOf(holder, step, merges) {
  const child = childOf(holder, step);
  if (isPlainObject(holder) ? (child ?? null) === null : merges && child === null) setField(holder, step, {});
  return childOf(holder, step);
}

/** @param {string} reason @returns {never} */
function failPatch(reason, code = 'patch_not_applicable') {
  throw new Conflict({ code, status: 422, detail: `The patch does not fit its document: ${reason}.` });
}

/** Returns two numbers as integers with a common exponent. @param {unknown[]} numbers */
function alignDecimals(...numbers) {
  const decimals = numbers.map((number) => {
    const [mantissa, exponent = 0] = stringify(number).split(/e/i);
    const [whole, fraction = ''] = mantissa.split('.');
    return { digits: BigInt(whole + fraction), exponent: Number(exponent) - fraction.length };
  });
  const exponent = Math.min(0, ...decimals.map((decimal) => decimal.exponent));
  if (decimals.some((decimal) => decimal.exponent - exponent > DIGITS_MAX)) failPatch('a number is too long');
  const [a, b] = decimals.map((decimal) => decimal.digits * 10n ** BigInt(decimal.exponent - exponent));
  return { a, b, exponent };
}

/** @param {unknown} x @param {unknown} y */
function isLess(x, y) {
  const { a, b } = alignDecimals(x, y);
  return a < b;
}

/** @param {unknown} x @param {unknown} y */
function addDecimals(x, y) {
  const { a, b, exponent } = alignDecimals(x, y);
  const digits = String(a + b < 0n ? -(a + b) : a + b).padStart(1 - exponent, '0');
  const text = exponent === 0 ? digits : `${digits.slice(0, exponent)}.${digits.slice(exponent)}`;
  return parse(`[${a + b < 0n ? '-' : ''}${text}]`)[0];
}

/** @param {any} x @param {any} y @returns {boolean} */
export function isEqual(x, y) {
  if (isNumber(x) && isNumber(y)) return !isLess(x, y) && !isLess(y, x);
  if (!(Array.isArray(x) && Array.isArray(y)) && !(isPlainObject(x) && isPlainObject(y))) return x === y;
  const fields = Object.keys(x);
  return fields.length === Object.keys(y).length && fields.every((field) => isEqual(x[field], childOf(y, field)));
}

const failForElement = () => failPatch('null removes no element of an array');

/** @param {any} target @param {any} patch @returns {any} */
function merge(target, patch) {
  if (!isPlainObject(patch)) return patch;
  if (Array.isArray(target)) {
    const names = Object.keys(patch);
    if (names.length === 0 || !names.every((name) => isPosition(name) && Number(name) < target.length)) {
      failPatch('an object for an array must name existing elements. To replace the array, use setTo()');
    }
    return target.map((element, i) => {
      if (patch[i] === undefined) return element;
      return patch[i] === null ? failForElement() : merge(element, patch[i]);
    });
  }
  const merged = target ?? {};
  if (!isPlainObject(merged)) failPatch('it has an object for a value that is no object. To replace that, use setTo()');
  for (const [field, value] of Object.entries(patch)) {
    if (value === null) delete merged[field];
    else setField(merged, field, merge(childOf(merged, field), value));
  }
  return merged;
}

/** The place that a JSON pointer names, and its value before any change. */
class Slot {
  /** @param {{document: unknown}} root @param {string} pointer @param {Record<string, any>} [operation] */
  constructor(root, pointer, { op, parents, merge: merged } = {}) {
    if (typeof pointer !== 'string' || !POINTER.test(pointer)) {
      failPatch(`"${pointer}" is no JSON pointer`, 'invalid_patch');
    }
    const steps = `document${pointer}`.split('/').map((step) => step.replaceAll('~1', '/').replaceAll('~0', '~'));
    this.pointer = pointer;
    this.step = steps[steps.length - 1];
    const makesParents = parents === true && op !== 'copy' && op !== 'move';
    this.merges = makesParents && isNumber(merged);
    /** @type {any} */
    this.holder = root;
    for (let i = 0; i < steps.length - 1; i++) {
      this.holder = makesParents ? parentOf(this.holder, steps[i], this.merges) : childOf(this.holder, steps[i]);
    }
    this.value = childOf(this.holder, this.step);
  }

  get existing() {
    return this.value === undefined ? failPatch(`"${this.pointer}" is missing`) : this.value;
  }

  /** @returns {unknown[]} */
  get elements() {
    if (this.value === null || (this.value === undefined && isPlainObject(this.holder))) return [];
    return Array.isArray(this.value) ? this.value : failPatch(`"${this.pointer}" is no array`);
  }

  /** @param {unknown} value */
  add(value) {
    const { holder, step } = this;
    const index = step === '-' ? holder?.length : /^(0|[1-9]\d*)$/.test(step) ? Number(step) : NaN;
    if (isPlainObject(holder)) setField(holder, step, value);
    else if (Array.isArray(holder) && index <= holder.length) holder.splice(index, 0, value);
    else failPatch(`there is no place for "${this.pointer}"`);
  }

  /** @param {unknown} value */
  set(value) {
    if (Array.isArray(this.holder)) this.remove(); // This fails for a missing element, which only `add` may create.
    this.add(value);
  }

  remove() {
    const { existing, holder, step } = this;
    if (Array.isArray(holder)) holder.splice(Number(step), 1);
    else delete holder[step];
    return existing;
  }
}

/** @type {Record<string, (slot: Slot, operation: Record<string, any>, root: {document: unknown}) => void>} */
const PATCH_OPERATIONS = {
  add: (slot, { value }) => (slot.merges ? slot.set(value) : slot.add(value)),
  remove: (slot) => (slot.merges && Array.isArray(slot.holder) ? failForElement() : slot.remove()),
  replace(slot, { value }) {
    if (slot.existing !== value) slot.set(value);
  },
  copy: (slot, { from }, root) => slot.add(copyAsJson(new Slot(root, from).existing)),
  move(_, { from, path }, root) {
    if (path.startsWith(`${from}/`)) failPatch(`"${path}" is inside the value that moves`);
    const value = new Slot(root, from).remove();
    new Slot(root, path).add(value); // the removal may have shifted an array
  },
  test(slot, { value }) {
    if (!isEqual(slot.value, value)) failPatch(`"${slot.pointer}" has another value`, 'patch_test_failed');
  },
  increment(slot, { value, from, min, max }) {
    if (!isNumber(value) || ![from, min, max].every((bound) => bound === undefined || isNumber(bound))) {
      failPatch('value, from, min and max must be numbers', 'invalid_patch');
    }
    const start = slot.value === undefined ? from : slot.value;
    const sum = isNumber(start) ? addDecimals(start, value) : failPatch(`"${slot.pointer}" is no number`);
    if ((isNumber(min) && isLess(sum, min)) || (isNumber(max) && isLess(max, sum))) {
      failPatch(`"${slot.pointer}" would pass its limit`, 'increment_out_of_range');
    }
    slot.set(sum);
  },
  include(slot, { value }) {
    if (!slot.elements.some((element) => isEqual(element, value))) slot.set([...slot.elements, value]);
  },
  exclude(slot, { value }) {
    const others = slot.elements.filter((element) => !isEqual(element, value));
    if (others.length < slot.elements.length) slot.set(others);
  },
};

/** @param {object} document @param {any[]} operations */
function operate(document, operations) {
  const root = { document };
  for (const operation of operations) {
    const op = operation?.op;
    if (!Object.hasOwn(PATCH_OPERATIONS, op)) failPatch(`"${op}" is unknown`, 'invalid_patch');
    if (operation.value === undefined && !['remove', 'copy', 'move'].includes(op)) {
      failPatch(`"${op}" has no value`, 'invalid_patch');
    }
    PATCH_OPERATIONS[op](new Slot(root, operation.path, operation), operation, root);
  }
  return root.document;
}

/** Returns the patched document. It may change both arguments. @param {{id: unknown}} document @param {any} patch */
export function applyPatch(document, patch) {
  const { id } = document;
  const result = Array.isArray(patch) ? operate(document, patch) : merge(document, patch);
  const hasOtherId = result?.id !== undefined && String(result.id) !== String(id);
  return isPlainObject(result) && !hasOtherId ? { id, ...result } : failPatch('the result is no document with this id');
}
