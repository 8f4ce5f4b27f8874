// Recognizes the usual value of a plain model, several times faster than model_check.js, which keeps track of where it
// is. A test here says true only if that check would pass and change nothing. False means that the check must run.

import { innerOf, isTimeText, oncePerSchema, rulesOf, valuesOf } from './zod.js';

/** @import { Zod } from './zod.js' */

/** One function reads these, since a call for each field would cost more than its test.
 *  @typedef {{type: string, isOptional: boolean, isNullable: boolean, hasDefault: boolean, names: string[],
 *             parts: Form[], values?: Set<unknown>}} Form */

/** Returns the type that hasForm() tests. Any that it does not know leads to the full check. @param {Zod} schema */
function quickTypeOf(schema) {
  const { type, catchall, shape } = schema._zod.def;
  const formats = rulesOf(schema).filter(({ check }) => check).map(({ format }) => format);
  if (formats.length > 0) return formats.every((format) => format === 'safeint') ? 'integer' : 'other';
  if (type === 'object' && (catchall || Object.keys(shape).some((name) => name in Object.prototype))) return 'other';
  return type;
}

/** @param {Zod} schema @param {Set<Zod>} seen has each object so far, so that a recursive schema ends
 *  @returns {Form} */
function formOf(schema, seen) {
  const type = seen.has(schema) ? 'other' : quickTypeOf(schema);
  if (type === 'object') seen.add(schema);
  if (type === 'optional' || type === 'default' || type === 'nullable') {
    const inner = formOf(innerOf(schema), seen);
    inner[type === 'nullable' ? 'isNullable' : 'isOptional'] = true;
    inner.hasDefault ||= type === 'default';
    return inner;
  }

  const [def, values] = [schema._zod.def, valuesOf(schema) || undefined];
  const shape = type === 'object' ? def.shape : {};
  const parts = (type === 'array' ? [def.element] : Object.values(shape)).map((part) => formOf(part, seen));
  return { type, isOptional: false, isNullable: false, hasDefault: false, names: Object.keys(shape), parts, values };
}

/** @param {Form} form of an object @param {any} value */
function hasFields({ names, parts }, value) {
  if (value.constructor !== Object || value.toJSON) return false;
  for (let i = 0; i < names.length; i++) if (!hasForm(parts[i], value[names[i]])) return false;
  return true;
}

/** @param {Form} element @param {any} value */
function hasElements(element, value) {
  if (!Array.isArray(value) || 'toJSON' in value) return false;
  for (let i = 0; i < value.length; i++) if (!hasForm(element, value[i])) return false;
  return true;
}

/** @param {Form} form @param {any} value @returns {boolean} */
function hasForm(form, value) {
  if (value === undefined) return form.isOptional;
  if (value === null) return form.isNullable;
  switch (form.type) {
    case 'string': return typeof value === 'string';
    case 'integer': return Number.isSafeInteger(value);
    case 'number': return Number.isFinite(value);
    case 'boolean': return typeof value === 'boolean';
    case 'date': return value instanceof Date ? !Number.isNaN(value.getTime()) : isTimeText(value);
    case 'object': return typeof value === 'object' && hasFields(form, value);
    case 'array': return hasElements(form.parts[0], value);
    case 'enum': return Boolean(form.values?.has(value));
    default: return false;
  }
}

/** @param {Form} form @param {any} value that has this form @returns {boolean} */
function isComplete(form, value) {
  if (value === undefined) return !form.hasDefault;
  if (value === null) return false; // A merge would remove the field.
  const { type, names, parts } = form;
  if (type === 'array') return value.every((/** @type {unknown} */ element) => isComplete(parts[0], element));
  if (type !== 'object') return true;

  let given = 0;
  for (let i = 0; i < names.length; i++) {
    const field = value[names[i]];
    if (!isComplete(parts[i], field)) return false;
    if (field !== undefined) given++;
  }
  // Any further field is unknown or undefined, and a merge has rules of its own for both.
  return given === Object.keys(value).length;
}

/** Returns a test for a document that fits, lacks no default, and has only known fields and no null. The model treats
 *  it alike as a new document and as a merge. @type {(schema: Zod) => (value: unknown) => boolean} */
export const completeTestOf = oncePerSchema((schema) => {
  const form = formOf(schema, new Set());
  return (value) => hasForm(form, value) && isComplete(form, value);
});

/** @type {(schema: Zod) => (value: unknown) => boolean} */
export const quickTestOf = oncePerSchema((schema) => {
  const form = formOf(schema, new Set());
  return (value) => hasForm(form, value);
});
