// Turns names, documents, filters and patches into the parts of a request.

import { Change, ExactNumber, parse, stringify } from './json.js';
import { ID, check, checkOptions, describeValue, isOn, optionsOf } from './options.js';

/** @import * as api from '../coracle.js' */

/** @param {any} value */
function isPlainObject(value) {
  if (typeof value !== 'object' || value === null) return false;
  const prototype = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null;
}

/** Tells whether an object's own fields are its content. That is not so for an array, a Map or a promise.
 *  @param {any} value */
function isRecord(value) {
  if (typeof value !== 'object' || value === null || typeof value.then === 'function') return false;
  if (value.constructor === Object) return true;
  if (value instanceof Change || value instanceof ExactNumber) return false;
  const hasOwnTag = Object.prototype.toString.call(value) !== '[object Object]';
  return !hasOwnTag || (!value[Symbol.iterator] && Object.keys(value).length > 0);
}

/** @param {any} value */
const jsonOf = (value) => (typeof value?.toJSON === 'function' ? value.toJSON('') : value);

/** Returns a copy of the value, as a node would get it. @param {unknown} value */
export const copyAsJson = (value, field = '') => parse(stringify({ [field]: value }))[field];

/** @param {any} name */
export const segment = (name) => encodeURIComponent(check('A name or an id', ID, name));

/** Leaves out undefined, null and a `sort` of false. Joins arrays with commas.
 *  @param {Record<string, unknown>} parameters @param {string[]} [filters] */
export function query(parameters, filters) {
  let text = filters ? filters.join('&') : '';
  for (const name in parameters) {
    const value = parameters[name];
    if (value === undefined || value === null || (value === false && name === 'sort')) continue;
    text += `${text && '&'}${name}=${encodeURIComponent(String(value))}`;
  }
  return text && `?${text}`;
}

// ---- Documents and the options of writes

/** Returns the object to send for a document. @param {unknown} given @returns {Record<string, any>} */
export function documentOf(given) {
  const document = jsonOf(given);
  if (isRecord(document)) return document;
  const advice = Array.isArray(document) ? ' addAll() stores several documents.' : '';
  throw new TypeError(`The document is ${describeValue(given)}, but must be an object.${advice}`);
}

/** Like documentOf(). An id of null, which the class of a new record often has, is no id. @param {unknown} given */
export function newDocumentOf(given) {
  const document = documentOf(given);
  return document.id === null ? { ...document, id: undefined } : document;
}

/** Returns the options of a write under the names of the API. @param {api.PatchOptions} options */
export const writeParameters = ({ expiresIn, renew, create }) => ({
  expires_in: expiresIn === undefined || expiresIn === 'keep' ? expiresIn : Number(expiresIn),
  renew: renew === undefined || renew === null ? undefined : isOn(renew),
  create: isOn(create) || undefined,
});

/** @param {api.Conditions} options @returns {Record<string, string> | undefined} */
export function conditionHeaders({ ifRevision, ifMissing }) {
  const headers = ifRevision === undefined ? undefined : { 'If-Match': `"${ifRevision}"` };
  return isOn(ifMissing) ? { ...headers, 'If-None-Match': '*' } : headers;
}

// ---- Filters

const TAKES_LIST = ['in', 'notIn', 'containsAny'];
const TAKES_BOOLEAN = ['exists', 'isNull'];
const COMPARES = ['lt', 'lte', 'gt', 'gte'];
const NEEDS_TEXT = [...COMPARES, 'prefix', 'startsWith', 'endsWith'];
const SEARCHES = ['contains', 'notContains', 'containsAny'];

/** Returns a filter's query parameters. No mistake may drop a condition, since that would widen a delete.
 *  @param {any} filter @param {string} [suffix] @returns {string[]} */
export function encodeFilter(filter, suffix = '') {
  if (!isPlainObject(filter)) {
    throw new TypeError(`The filter is ${describeValue(filter)}, but must be an object, such as { status: "open" }.`);
  }
  return conditionsOf(filter).flatMap(([field, condition]) => {
    if (field === '$or' && suffix === '') return encodeAlternatives(condition);
    const operators = conditionsOf(isPlainObject(condition) ? condition : { eq: condition });
    if (operators.length === 0) throw new TypeError(`The filter on "${field}" has no operator.`);
    return operators.flatMap(([operator, operand]) => encodeCondition(field, operator, operand, suffix));
  });
}

/** @param {object} object */
function conditionsOf(object) {
  const symbol = Object.getOwnPropertySymbols(object).find((key) => ({}).propertyIsEnumerable.call(object, key));
  if (symbol) throw new TypeError(`The filter has the key ${String(symbol)}. Fields and operators are strings.`);
  return Object.entries(object);
}

/** @param {unknown} filters */
function encodeAlternatives(filters) {
  const encoded = Array.isArray(filters) ? Array.from(filters, (filter) => encodeFilter(filter, ':or')) : [[]];
  if (encoded.some(({ length }) => length !== 1)) throw new TypeError('$or takes filters with one condition each.');
  return encoded.length > 0 ? encoded.flat() : ['id:exists=false'];
}

/** @param {string} field @param {string} operator @param {unknown} operand @param {string} suffix */
function encodeCondition(field, operator, operand, suffix) {
  if (operator.includes(':')) throw new TypeError(`The filter on "${field}" has the unknown operator "${operator}".`);
  const isList = TAKES_LIST.includes(operator) && (Array.isArray(operand) || operand instanceof Set);
  const values = isList ? [...operand] : [operand];
  // A URL cannot hold an empty list. Every document has an id, so this matches all of them, or none.
  if (values.length === 0) return [`id:exists${suffix}=${operator === 'notIn'}`];
  const name = encodeURIComponent(field);
  const texts = values.map((value) => encodeOperand(field, operator, value));
  const encoded = [`${name}:${encodeURIComponent(operator)}${suffix}=${texts.join(',')}`];
  // In a URL, null also matches the string "null". A second condition excludes that, where one can be added.
  const wantsNull = (operator === 'eq' || operator === 'in') && values.includes(null) && !values.includes('null');
  if (wantsNull && suffix === '' && !field.includes('*')) encoded.push(`${name}:ne=%22null%22`);
  return encoded;
}

/** Strings keep their quotes, so that none is read as a number or a list.
 *  @param {string} field @param {string} operator @param {any} value */
function encodeOperand(field, operator, value) {
  const advice = adviceOnOperand(field, operator, value);
  if (advice) throw new TypeError(`The filter on "${field}" has ${describeValue(value)} for ${operator}. ${advice}`);
  return encodeURIComponent(stringify(value));
}

/** Returns nothing if the operator takes the value.
 *  @param {string} field @param {string} operator @param {any} value */
function adviceOnOperand(field, operator, value) {
  if (value === undefined) return 'Give it a value, or leave the field out.';
  if (TAKES_BOOLEAN.includes(operator)) return typeof value === 'boolean' ? '' : 'Use true or false.';
  if (value === null && SEARCHES.includes(operator)) return `To find null in an array, filter on "${field}.*".`;
  // A node would compare with the text "null" or "false", which is greater than any date.
  if (value === null || typeof value === 'boolean') {
    return NEEDS_TEXT.includes(operator) ? 'Use a string, a number or a date, or leave the condition out.' : '';
  }
  if (value instanceof Date && !Number.isNaN(+value)) {
    const sortsWrongly = COMPARES.includes(operator) && /^\+|T.*[+-]/.test(value.toJSON());
    return sortsWrongly ? 'Dates are compared as text, so use a plain Date, which is in UTC, up to the year 9999.' : '';
  }
  const isScalar = ['string', 'number', 'bigint'].includes(typeof value) || value instanceof ExactNumber;
  return isScalar ? '' : 'Use a string, a number, a boolean, a date or null.';
}

/** An empty search box finds everything. @param {string} [q] @param {unknown} [search] */
export const searchParameters = (q, search) => (q?.trim() ? { q, search } : {});

// ---- Patches

const AMOUNT = {
  takes: 'a number',
  test: (/** @type {unknown} */ n) => Number.isFinite(jsonOf(n)) || typeof n === 'bigint' || n instanceof ExactNumber,
};
const INCREMENT = optionsOf('increment()', { min: AMOUNT, max: AMOUNT, from: AMOUNT });

/** @param {api.Numeric} value @param {api.Bounds} [bounds] */
export function increment(value = 1, bounds = undefined) {
  const { min, max, from = 0 } = checkOptions(INCREMENT, bounds);
  return new Change({ op: 'increment', value: check('The value of increment()', AMOUNT, value), from, min, max });
}

/** @param {string} op @returns {(value: unknown, ...more: unknown[]) => Change} */
const changeOfSet = (op) => (value, ...more) => {
  // Array.map() passes an index and the array too.
  if (value !== undefined && (more.length === 0 || Array.isArray(more[1]))) return new Change({ op, value });
  throw new TypeError(`${op}() takes one value, other than undefined. For several, write a JSON patch.`);
};
export const include = changeOfSet('include');
export const exclude = changeOfSet('exclude');

/** @param {any} value @returns {boolean} */
function hasChange(value) {
  if (value instanceof Change) return true;
  if (!isRecord(value) || typeof value.toJSON === 'function') return false;
  for (const field in value) if (hasChange(value[field])) return true;
  return false;
}

/** Appends the operations of a JSON patch that have the effect of a merge patch.
 *  @param {api.Operation[]} operations @param {Record<string, any>} changes @param {string} parent */
function appendOperations(operations, changes, parent) {
  for (const field of Object.keys(changes)) {
    const path = `${parent}/${/[~/]/.test(field) ? field.replaceAll('~', '~0').replaceAll('/', '~1') : field}`;
    let value = changes[field];
    // An instance of a class is merged in its JSON form, as it is in a patch without changes.
    const isObject = typeof value === 'object' && !(value instanceof ExactNumber);
    if (isObject && !hasChange(value)) value = copyAsJson(value, field);
    if (value instanceof Change) operations.push({ ...value.operation, path });
    else if (isRecord(value)) appendOperations(operations, value, path);
    else if (value !== undefined) operations.push({ op: 'add', path, value });
    // To remove a missing field is an error, so it was added first.
    if (value === null) operations.push({ op: 'remove', path });
  }
  return operations;
}

/** Returns the patch itself, or a JSON patch if it has increment(), include() or exclude(). @param {any} changes */
export function encodePatch(changes) {
  if (Array.isArray(changes)) return changes;
  if (isRecord(changes)) return hasChange(changes) ? appendOperations([], changes, '') : changes;
  const advice = 'an object such as { status: "open", replies: increment(1) }, or an array of operations';
  throw new TypeError(`The patch is ${describeValue(changes)}, but must be ${advice}.`);
}
