// The expressions of computed fields, of totals, and of compute() in a patch. Only a node evaluates them.

import { copyAsJson, isPosition, stepsOfPath } from './encode.js';
import { encodeInnerFilter } from './filter.js';
import { Change, stringify } from './json.js';
import { JUNCTIONS, Operators, trustedFilter } from './operators.js';
import { isPlainObject } from './options.js';

/** @import * as api from '../coracle.js' */

/** Returns a copy in which the filter of each `if` is JSON. The node checks all else.
 *  @param {any} expression @returns {any} */
export function encodeExpression(expression) {
  if (expression === undefined) throw new TypeError('An expression has undefined. Is a variable unset?');
  if (!isPlainObject(expression)) return copyAsJson(expression);
  const given = Object.entries(expression).filter(([, operands]) => operands !== undefined);
  const encoded = given.map(([operator, operands]) => {
    const encode = (/** @type {unknown} */ operand, /** @type {number} */ i) =>
      operator === 'if' && i === 0 ? encodeInnerFilter(operand) : encodeExpression(operand);
    return [operator, Array.isArray(operands) ? Array.from(operands, encode) : copyAsJson(operands)];
  });
  return Object.fromEntries(encoded);
}

/** Returns the paths among the operands, and the filter of each `if`.
 *  @param {any} expression an encoded one @returns {(string | object)[]} */
function inputsOf(expression) {
  if (!isPlainObject(expression)) return typeof expression === 'string' ? [expression] : [];
  return Object.entries(expression).flatMap(([operator, operands]) =>
    [operands].flat().flatMap((each, i) => (operator === 'if' && i === 0 ? trustedFilter(each) : inputsOf(each))),
  );
}

/** Returns the filters in encoded expressions, as a program would write them. @param {unknown[]} expressions */
export const filtersIn = (expressions) => expressions.flatMap(inputsOf).filter((input) => typeof input !== 'string');

// ---- In a patch

/** @param {unknown} expression */
export const compute = (expression) => new Change({ op: 'compute', value: encodeExpression(expression) });

/** @param {any} patch as it is sent @returns {api.Operation[]} */
export const computationsOf = (patch) => (Array.isArray(patch) ? patch.filter((each) => each?.op === 'compute') : []);

/** For some(), it returns the whole array. @param {string | object} input of an expression @returns {string[][]} */
function pathsOfInput(input) {
  if (typeof input === 'string') return [stepsOfPath(input)];
  return Object.entries(input).flatMap(([key, value]) => {
    if (JUNCTIONS.includes(key)) return [value].flat().flatMap(pathsOfInput);
    const others = (value instanceof Operators ? value.conditions : []).filter(([name]) => name.endsWith('Field'));
    return [key, ...others.map(([, other]) => other)].map(stepsOfPath);
  });
}

/** Returns the paths that an encoded expression reads. @param {unknown} expression */
export const pathsReadBy = (expression) => inputsOf(expression).flatMap(pathsOfInput);

/** @param {string[]} read @param {string[]} written @returns {boolean} */
function mayOverlap(read, written, isTop = true) {
  if (read.length === 0 || written.length === 0) return true;
  if (read[0] === written[0] || read[0] === '*') return mayOverlap(read.slice(1), written.slice(1), false);
  // In a filter, a name also looks into the elements of an array.
  return !isTop && isPosition(written[0]) && !isPosition(read[0]) && mayOverlap(read, written.slice(1), false);
}

/** A node applies the operations in their order, but the order of an object's keys must not decide the result.
 *  @param {any} patch as it is sent, for an object of changes */
export function refuseDependentFields(patch) {
  for (const { path, value } of computationsOf(patch)) {
    const reads = pathsReadBy(value);
    for (const other of patch) {
      if (other.path === path || !reads.some((read) => mayOverlap(read, stepsOfPath(other.path)))) continue;
      throw new TypeError(
        `compute() for ${stringify(path)} reads ${stringify(other.path)}, which the same patch changes. Write the ` +
          'new value into the expression, or choose the order of the operations with jsonPatch().',
      );
    }
  }
}

/** Tells whether the result is an integer for any document.
 *  @param {any} expression an encoded one @param {(path: string) => boolean} isIntegerField @returns {boolean} */
export function givesInteger(expression, isIntegerField) {
  if (typeof expression === 'string') return isIntegerField(expression);
  // A node stores no result that is null.
  if (!isPlainObject(expression)) return expression === null || /^-?\d+$/.test(stringify(expression));
  return Object.entries(expression).every(([operator, operands]) => {
    if (!Array.isArray(operands)) return false;
    if (operator === 'round' && operands[1] <= 0) return true;
    return operands.slice(operator === 'if' ? 1 : 0).every((each) => givesInteger(each, isIntegerField));
  });
}
