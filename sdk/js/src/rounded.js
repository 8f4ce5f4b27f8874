// z.number() holds only a double, so a read rounds a longer fraction. Writing that number back must not store it.
//
// A number carries no mark, so the client remembers the results of its rounding. A write that holds one of them reads
// its document first, and keeps the stored digits. A number that is equal by chance costs only that read.

import { ExactNumber } from './json.js';
import { isPlainObject } from './options.js';
import { childOf, setField } from './patch.js';

/** Beyond so many, every number counts as rounded. */
const ROUNDED_MAX = 100_000;
/** @type {Set<number>} */
const roundedNumbers = new Set();

/** @param {ExactNumber} exact */
export function roundedForRead(exact) {
  if (roundedNumbers.size < ROUNDED_MAX) roundedNumbers.add(+exact);
  return +exact;
}

export const hasRoundedAny = () => roundedNumbers.size > 0;

/** @param {unknown} value @param {number} depth ends the search in a circle @returns {boolean} */
export function holdsRounded(value, depth = 64) {
  if (!hasRoundedAny() || depth === 0) return false;
  if (typeof value === 'number') return roundedNumbers.has(value) || roundedNumbers.size === ROUNDED_MAX;
  return typeof value === 'object' && Object.values(value ?? {}).some((part) => holdsRounded(part, depth - 1));
}

/** @param {any} value */
export function hasExactNumber(value) {
  if (typeof value !== 'object') return false;
  if (value instanceof ExactNumber) return true;
  for (const name in value) if (hasExactNumber(value[name])) return true;
  return false;
}

/** Returns the parts of a value, each with its name and its path. All elements of an array have one path.
 *  @param {any} value @param {string} path @returns {[string, any, string][]} */
function partsWithPaths(value, path) {
  if (!Array.isArray(value) && !isPlainObject(value)) return [];
  return Object.entries(value).map(([name, part]) => [name, part, `${path}/${Array.isArray(value) ? '*' : name}`]);
}

/** Returns the given value, with the stored digits of each number that is their rounded form.
 *  @param {unknown} stored @param {unknown} given parsed JSON, which is changed in place */
export function withStoredDigits(stored, given) {
  /** An element may have moved, so the numbers are also found by their path and value. */
  const exact = new Map();
  /** @param {unknown} value @param {string} path */
  function collect(value, path) {
    if (value instanceof ExactNumber) exact.set(`${path}=${+value}`, value);
    for (const [, part, inner] of partsWithPaths(value, path)) collect(part, inner);
  }

  /** @param {unknown} old the stored value at the same position @param {any} value @param {string} path */
  function restore(old, value, path) {
    if (typeof value === 'number') {
      const isUnchanged = old === value || (old instanceof ExactNumber && +old === value);
      return isUnchanged ? old : exact.get(`${path}=${value}`) ?? value;
    }
    for (const [name, part, inner] of partsWithPaths(value, path)) {
      setField(value, name, restore(childOf(old, name), part, inner));
    }
    return value;
  }

  collect(stored, '');
  return exact.size > 0 ? restore(stored, given, '') : given;
}
