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

/** Tells whether a read shows the stored value as the given one. @param {any} stored @param {any} given
 *  @returns {boolean} */
function readsAs(stored, given) {
  if (stored instanceof ExactNumber) return +stored === +given;
  const parts = partsWithPaths(given, '');
  return parts.length === 0 ? stored === given : parts.every(([name, part]) => readsAs(childOf(stored, name), part));
}

/** Returns the given value, with the stored digits of each number that is their rounded form. Throws if that may stand
 *  for several stored numbers. @param {unknown} stored @param {unknown} given parsed JSON, which is changed in place */
export function withStoredDigits(stored, given) {
  /** An element may have moved, so the stored numbers are found by their path and rounded value, and then their text.
   *  @type {Map<string, Map<string, unknown>>} */
  const numbers = new Map();
  /** @param {unknown} value @param {string} path */
  function collect(value, path) {
    if (typeof value === 'number' || value instanceof ExactNumber) {
      const key = `${path}=${+value}`;
      numbers.set(key, (numbers.get(key) ?? new Map()).set(`${value}`, value));
    }
    for (const [, part, inner] of partsWithPaths(value, path)) collect(part, inner);
  }

  /** @param {unknown} old the stored value at the same position, unless its element has changed
   *  @param {any} value @param {string} path */
  function restore(old, value, path) {
    if (typeof value === 'number') {
      if (readsAs(old, value)) return old;
      const [number = value, other] = numbers.get(`${path}=${value}`)?.values() ?? [];
      if (other === undefined) return number;
      throw new TypeError(
        `Several stored numbers at "${path}" are read as ${value}, so the write cannot tell which one a changed or ` +
          'moved element has. Nothing was written. Patch the element by its position, or leave out the model.',
      );
    }
    const isResized = Array.isArray(value) && !(Array.isArray(old) && old.length === value.length);
    for (const [name, part, inner] of partsWithPaths(value, path)) {
      const isOther = isResized || (Array.isArray(value) && !readsAs(childOf(old, name), part));
      setField(value, name, restore(isOther ? undefined : childOf(old, name), part, inner));
    }
    return value;
  }

  if (!hasExactNumber(stored)) return given;
  collect(stored, '');
  return restore(stored, given, '');
}
