// Turns names, filters and patches into the parts of a request.

import { Change, ExactNumber, stringify } from './json.js';

/** @import * as api from '../coracle.js' */

/** @param {any} value */
const isPlainObject = (value) =>
  typeof value === 'object' && value !== null && [Object.prototype, null].includes(Object.getPrototypeOf(value));

/** Rejects a name or an id that would give another path, which no node could notice. @param {unknown} name */
export function segment(name) {
  const isText = typeof name === 'string' && !['', '.', '..'].includes(name);
  if (isText || typeof name === 'bigint' || Number.isSafeInteger(name)) return encodeURIComponent(String(name));
  throw new TypeError(`"${name}" is no valid name or id. Use an integer, or a string other than "", "." and "..".`);
}

/** Leaves out undefined values, and joins arrays with commas.
 *  @param {Record<string, unknown>} parameters @param {string[]} [filters] */
export function query(parameters, filters = []) {
  const pairs = [...filters];
  for (const [name, value] of Object.entries(parameters)) {
    if (value !== undefined) pairs.push(`${name}=${encodeURIComponent(String(value))}`);
  }
  return pairs.length > 0 ? `?${pairs.join('&')}` : '';
}

/** Returns a filter's query parameters. No mistake may drop a condition, since that would widen a delete.
 *  @param {any} filter @param {string} [suffix] @returns {string[]} */
export function encodeFilter(filter, suffix = '') {
  if (!isPlainObject(filter)) throw new TypeError('A filter is an object, such as { status: "open" }.');
  return Object.entries(filter).flatMap(([field, condition]) => {
    if (field === '$or' && suffix === '') return encodeAlternatives(condition);
    const operators = Object.entries(isPlainObject(condition) ? condition : { eq: condition });
    if (operators.length === 0) throw new TypeError(`The filter on "${field}" has no operator.`);
    return operators.map(([operator, operand]) => {
      const values = ['in', 'notIn', 'containsAny'].includes(operator) && Array.isArray(operand) ? operand : [operand];
      // A URL cannot hold an empty list. Every document has an id, so this matches all of them, or none.
      if (values.length === 0) return `id:exists${suffix}=${operator === 'notIn'}`;
      const texts = Array.from(values, (value) => encodeOperand(field, value));
      return `${encodeURIComponent(field)}:${encodeURIComponent(operator)}${suffix}=${texts.join(',')}`;
    });
  });
}

/** @param {unknown} filters */
function encodeAlternatives(filters) {
  const encoded = Array.isArray(filters) ? Array.from(filters, (filter) => encodeFilter(filter, ':or')) : [[]];
  if (encoded.some(({ length }) => length !== 1)) throw new TypeError('$or takes filters with one condition each.');
  return encoded.length > 0 ? encoded.flat() : ['id:exists=false'];
}

/** Strings keep their quotes, so that none is read as a number or a list. @param {string} field @param {any} value */
function encodeOperand(field, value) {
  const isScalar = ['string', 'number', 'bigint', 'boolean'].includes(typeof value) || value === null;
  if (isScalar || value instanceof ExactNumber || (value instanceof Date && value.toJSON())) {
    return encodeURIComponent(stringify(value));
  }
  const found = value === undefined ? 'undefined' : 'no string, number, boolean, date or null';
  throw new TypeError(`The filter on "${field}" is ${found}. Give it a value, or leave the field out.`);
}

/** @param {api.Numeric} value @param {api.Bounds} [bounds] */
export const increment = (value = 1, bounds = {}) => new Change({ op: 'increment', value, from: 0, ...bounds });
/** @param {unknown} value */
export const include = (value) => new Change({ op: 'include', value });
/** @param {unknown} value */
export const exclude = (value) => new Change({ op: 'exclude', value });

/** @param {any} value @returns {boolean} */
const hasChange = (value) => value instanceof Change || (isPlainObject(value) && Object.values(value).some(hasChange));

/** Returns the JSON patch that has the effect of a merge patch. @param {any} value @returns {object[]} */
function toOperations(value, path = '') {
  if (value === undefined) return [];
  if (value instanceof Change) return [{ ...value.operation, path }];
  // To remove a missing field is an error, so it is added first.
  if (value === null) return [{ op: 'add', path, value }, { op: 'remove', path }];
  if (!isPlainObject(value)) return [{ op: 'add', path, value }];
  return Object.entries(value).flatMap(([field, inner]) =>
    toOperations(inner, `${path}/${field.replaceAll('~', '~0').replaceAll('/', '~1')}`),
  );
}

/** @param {unknown} changes */
export const encodePatch = (changes) => (hasChange(changes) ? toOperations(changes) : changes);

/** @param {api.Conditions} options */
export function conditionHeaders({ ifRevision, ifMissing }) {
  return {
    ...(ifRevision !== undefined && { 'If-Match': `"${ifRevision}"` }),
    ...(ifMissing && { 'If-None-Match': '*' }),
  };
}

/** An empty search box finds everything. @param {string} [q] @param {unknown} [search] */
export const searchParameters = (q, search) => (q?.trim() ? { q, search } : {});
