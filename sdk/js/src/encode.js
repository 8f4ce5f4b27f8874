// Turns names, documents and patches into the parts of a request.

import { Change, ExactNumber, copyOfPlainData, jsonOf, parse, stringify } from './json.js';
import { ID, check, checkOptions, describeValue, isOn, localOptionsOf } from './options.js';
import { shareClass } from './realms.js';

/** @import * as api from '../coracle.js' */

const PLAIN_TEXT = /^[\w-]+$/;
const ONE_PLAIN_STEP = /^\/[^/~]*$/;

/** The operations of a JSON patch. Parsed JSON is never an instance, so a user's body can only name fields. */
export class JsonPatch {
  /** A copy without the class must not pass for a patch of the field `operations`. See Change. */
  doNotCopy = Symbol.for('jsonPatch()');

  /** @param {readonly api.Operation[]} operations */
  constructor(operations) {
    this.operations = operations;
  }
}
shareClass(JsonPatch, 'JsonPatch');

/** Tells whether an object's own fields are its content. That is not so for an array, a Map or a promise.
 *  @param {any} value */
function isRecord(value) {
  if (typeof value !== 'object' || value === null || typeof value.then === 'function') return false;
  if (value.constructor === Object) return true;
  if (value instanceof Change || value instanceof ExactNumber || value instanceof JsonPatch) return false;
  const hasOwnTag = Object.prototype.toString.call(value) !== '[object Object]';
  return !hasOwnTag || (!value[Symbol.iterator] && Object.keys(value).length > 0);
}

/** Returns a copy of the value, as a node would get it. @param {unknown} value */
export const copyAsJson = (value, field = '') => copyOfPlainData(value) ?? parse(stringify({ [field]: value }))[field];

/** Tells whether a value is a string that needs no escapes, in a URL or in JSON. @param {unknown} value */
export const isPlainText = (value) => typeof value === 'string' && PLAIN_TEXT.test(value);

/** @param {any} name @returns {string} */
export function segment(name) {
  if (isPlainText(name)) return name;
  return Number.isSafeInteger(name) ? `${name}` : encodeURIComponent(check('A name or an id', ID, name));
}

/** Returns the name of a collection that may be given by its name. @param {any} collection */
export const nameOf = (collection) =>
  String(check('A collection', ID, typeof collection === 'object' ? collection?.name : collection));

/** @param {string} name @param {unknown} value */
export const isGiven = (name, value) => value !== undefined && value !== null && (value !== false || name !== 'sort');

/** Leaves out undefined, null and a `sort` of false. Joins arrays with commas.
 *  @param {Record<string, unknown>} parameters @param {string[]} [filters] */
export function query(parameters, filters) {
  let text = filters ? filters.join('&') : '';
  for (const name in parameters) {
    const value = parameters[name];
    if (isGiven(name, value)) text += `${text && '&'}${name}=${encodeURIComponent(String(value))}`;
  }
  return text && `?${text}`;
}

/** @param {string} path with dots, or a JSON pointer */
export function stepsOfPath(path) {
  if (!path.startsWith('/')) return path.includes('.') ? path.split('.') : [path]; // split() is slow
  if (ONE_PLAIN_STEP.test(path)) return [path.slice(1)];
  return path.slice(1).split('/').map((step) => step.replaceAll('~1', '/').replaceAll('~0', '~'));
}

/** Returns the paths in an option such as `fields`, where a name with a comma has quotes.
 *  @param {unknown} option @param {boolean} [isOrder] allows a minus before a name */
export function namesIn(option, isOrder = false) {
  const names = (option || option === 0 ? String(option) : '').match(/-?"(?:\\.|[^"\\])*"|[^,]+/g) ?? [];
  return Array.from(names, (given) => {
    const name = isOrder ? given.replace(/^-/, '') : given;
    return /^".*"$/s.test(name) ? name.slice(1, -1).replace(/\\(["\\])/g, '$1') : name;
  });
}

/** An empty search box finds everything. @param {string} [q] @param {unknown} [search] */
export const searchParameters = (q, search) => (q?.trim() ? { q, search } : {});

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

// ---- Patches

const AMOUNT = {
  takes: 'a number',
  test: (/** @type {unknown} */ n) => Number.isFinite(jsonOf(n)) || typeof n === 'bigint' || n instanceof ExactNumber,
};
const INCREMENT = localOptionsOf('increment()', { min: AMOUNT, max: AMOUNT, from: AMOUNT });

/** @param {[value?: api.Numeric | undefined, bounds?: api.Bounds | undefined]} given */
export function increment(...given) {
  const value = given.length === 0 ? 1 : given[0];
  const { min, max, from = 0 } = checkOptions(INCREMENT, given[1]);
  return new Change({ op: 'increment', value: check('The value of increment()', AMOUNT, value), from, min, max });
}

/** @param {string} op @returns {(value: unknown, ...more: unknown[]) => Change} */
const changeOfSet = (op) => (value, ...more) => {
  // Array.map() passes an index and the array too.
  if (value !== undefined && (more.length === 0 || Array.isArray(more[1]))) return new Change({ op, value });
  throw new TypeError(`${op}() takes one value, other than undefined. For several, use jsonPatch().`);
};
export const include = changeOfSet('include');
export const exclude = changeOfSet('exclude');

/** @param {unknown} value */
export function setTo(value) {
  if (value !== undefined) return new Change({ op: 'add', value });
  throw new TypeError('setTo() takes a value other than undefined. To remove a field, write null without setTo().');
}

/** @param {readonly api.Operation[]} operations */
export function jsonPatch(operations) {
  return new JsonPatch(check('The argument of jsonPatch()', { takes: 'an array', test: Array.isArray }, operations));
}

/** @param {any} value @returns {boolean} */
function hasChange(value) {
  if (value instanceof Change) return true;
  if (!isRecord(value) || typeof value.toJSON === 'function') return false;
  for (const field in value) if (hasChange(value[field])) return true;
  return false;
}

// The patch {lines: {1: {n: 3}}} changes an element if `lines` is an array. So a JSON patch gets "merge":0 beside
// "parents":true, and the node applies the rules of a merge patch. In an array, `add` then replaces an existing
// element, and `remove` fails. At the top, only a dotted name needs them.
export const ELEMENTS = '$elements';
const MERGES = { parents: true, merge: 0 };
export const isPosition = (/** @type {string} */ name) => /^(0|[1-9]\d{0,18})$/.test(name);

/** @param {Record<string, any>} changes */
const givenFields = (changes) => Object.keys(changes).filter((field) => changes[field] !== undefined);

/** Returns the patch, or a copy without objects like `{ city: undefined }`. As `{}`, they would replace a null.
 *  @param {any} value @returns {any} */
function withoutUnsetObjects(value, isRoot = false) {
  if (!isRecord(value) || typeof value.toJSON === 'function') return value;
  const fields = Object.keys(value);
  let result = value;
  for (const field of fields) {
    const inner = withoutUnsetObjects(value[field]);
    if (!Object.is(inner, value[field])) result = { ...result, [field]: inner };
  }
  const isUnset = fields.length > 0 && fields.every((field) => result[field] === undefined);
  return isUnset && !isRoot ? undefined : result;
}

/** @param {string} field */
export const pointerStep = (field) =>
  `/${/[~/]/.test(field) ? field.replaceAll('~', '~0').replaceAll('/', '~1') : field}`;

/** Appends the operations of a JSON patch that have the effect of a merge patch.
 *  @param {api.Operation[]} operations @param {Record<string, any>} changes @param {string} parent */
function appendOperations(operations, changes, parent) {
  const fields = givenFields(changes);
  // An empty object needs an operation that only makes its parents.
  if (fields.length === 0) operations.push({ op: 'exclude', path: `${parent}/${ELEMENTS}`, value: null, ...MERGES });
  for (const field of fields) {
    const path = parent + pointerStep(field);
    const nested = parent || field.includes('.') ? MERGES : {};
    let value = changes[field];
    // An instance of a class is merged in its JSON form, as it is in a patch without changes.
    const isPlain = typeof value === 'object' && !(value instanceof ExactNumber) && !hasChange(value);
    if (isPlain) value = copyAsJson(value, field);
    if (value instanceof Change) operations.push(Object.assign({}, value.operation, { path }, nested));
    else if (isRecord(value)) appendOperations(operations, value, path);
    else if (value !== undefined) operations.push({ op: 'add', path, value, ...nested });
    // To remove a missing field is an error, so it was added first.
    if (value === null) operations.push({ op: 'remove', path, ...nested });
  }
  return operations;
}

/** @param {Record<string, any>} patch a merge patch, as it is sent */
export const operationsOfMerge = (patch) => (Object.keys(patch).length > 0 ? appendOperations([], patch, '') : []);

/** @param {Record<string, unknown>} changes */
function hasInnerObject(changes) {
  for (const field in changes) if (typeof changes[field] === 'object' && changes[field] !== null) return true;
  return false;
}

/** Returns the body for a patch: an array of operations if it is a JSON patch, or has a change such as increment().
 *  @param {any} patch */
export function encodePatch(patch) {
  if (patch instanceof JsonPatch) return patch.operations;
  const changes = jsonOf(patch);
  if (!isRecord(changes)) {
    const advice = Array.isArray(changes) ? ' For the operations of a JSON patch, write jsonPatch([...]).' : '';
    throw new TypeError(`The patch is ${describeValue(patch)}, but must be an object such as { status: "open" }.${advice}`);
  }
  if (!hasInnerObject(changes)) return changes;
  const given = withoutUnsetObjects(changes, true);
  return hasChange(given) ? appendOperations([], given, '') : given;
}
