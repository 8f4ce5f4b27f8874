// Keeps the stored fields that a model does not know when a write replaces their document. A newer program may have
// added them, and the result of zod's parse() lacks them.

import { copyAsJson } from './encode.js';
import { stringify } from './json.js';
import { checkWithCreationTime } from './model.js';
import { containsRules } from './model_check.js';
import { isPlainObject } from './options.js';
import { childOf, setField } from './patch.js';
import { hasExactNumber, withStoredDigits } from './rounded.js';
import { alternativesOf, cachedFor, childSchema, metaOf } from './zod.js';

/** @import { Zod } from './zod.js' */

/** What a model knows of one value, in any option of its unions. `fields` has the names of all its objects. `others`
 *  describes any other name, and the elements of an array.
 *  @typedef {{hasObject: boolean, fields: Map<string, Zod[]>, others: Zod[], children: Map<unknown, Outline>}}
 *    Outline */

/** @param {Zod[]} schemas @returns {Outline} */
function outlineOf(schemas) {
  /** @type {Outline} */
  const outline = { hasObject: false, fields: new Map(), others: [], children: new Map() };
  const add = (/** @type {string} */ name, /** @type {Zod[]} */ ...more) =>
    outline.fields.set(name, [...(outline.fields.get(name) ?? []), ...more]);

  for (const schema of schemas) {
    for (const { _zod: { def } } of alternativesOf(schema)) {
      outline.hasObject ||= def.type === 'object';
      for (const name of Object.keys(def.shape ?? def.items ?? {})) {
        add(name, childSchema(def, name));
        // The model knows the names that it has given up, and must not bring them back.
        for (const old of metaOf(childSchema(def, name), 'x-renamed-from') ?? []) add(old);
      }
      const other = def.catchall ?? def.rest ?? def.element ?? def.valueType;
      if (other && other._zod.def.type !== 'never') outline.others.push(other);
    }
    for (const old of metaOf(schema, 'x-removed') ?? []) add(old);
  }
  return outline;
}

const outlineOfModel = cachedFor((model) => {
  const outline = outlineOf([model]);
  if (!outline.fields.has('id')) outline.fields.set('id', []);
  return outline;
});

/** @param {Outline} outline @param {string} name */
function innerOutline({ fields, others, children }, name) {
  const schemas = fields.get(name) ?? others;
  if (!children.has(schemas)) children.set(schemas, outlineOf(schemas));
  return /** @type {Outline} */ (children.get(schemas));
}

/** @param {Outline} outline @param {string} name */
const isUnknownName = ({ hasObject, fields, others }, name) => hasObject && others.length === 0 && !fields.has(name);

/** Returns the path of an unknown field in the value, if it has one.
 *  @param {Outline} outline @param {any} value @returns {string | undefined} */
function findUnknown(outline, value) {
  const isArray = Array.isArray(value);
  if (!isArray && !isPlainObject(value)) return undefined;
  for (const name in value) {
    if (!isArray && isUnknownName(outline, name)) return name;
    const path = typeof value[name] === 'object' && findUnknown(innerOutline(outline, name), value[name]);
    if (path) return `${isArray ? '*' : name}.${path}`;
  }
  return undefined;
}

/** Returns a text that is equal for values whose known fields are.
 *  @param {Outline} outline @param {any} value @returns {string} */
function knownText(outline, value) {
  if (!Array.isArray(value) && !isPlainObject(value)) return stringify(value);
  const names = Object.keys(value).filter((name) => Array.isArray(value) || !isUnknownName(outline, name));
  return `{${names.sort().map((name) => stringify(name) + knownText(innerOutline(outline, name), value[name]))}}`;
}

/** Elements may move, so only an equal one is known to be the same.
 *  @param {Outline} outline @param {unknown[]} stored @param {unknown[]} given @param {string[]} steps */
function keepInElements(outline, stored, given, steps) {
  const outlineAt = (/** @type {number} */ i) => innerOutline(outline, `${i}`);
  /** The positions of the stored elements that no given one equals so far. @type {Map<string, number[]>} */
  const unmatched = new Map();
  stored.forEach((element, i) => {
    const text = knownText(outlineAt(i), element);
    unmatched.set(text, [...(unmatched.get(text) ?? []), i]);
  });

  // An element that brings unknown fields is the program's own copy of a stored one, and needs nothing. It claims its
  // original first, since another element may be equal in the known fields.
  const positions = [...given.keys()];
  const copies = new Set(positions.filter((i) => findUnknown(outlineAt(i), given[i])));
  const changed = [...copies, ...positions.filter((i) => !copies.has(i))].filter((i) => {
    const candidates = unmatched.get(knownText(outlineAt(i), given[i])) ?? [];
    const same = candidates.findIndex((each) => stringify(stored[each]) === stringify(given[i]));
    const [match] = candidates.splice(Math.max(same, 0), 1);
    if (match !== undefined) keepInValue(outlineAt(i), stored[match], given[i], [...steps, '*']);
    return match === undefined;
  });

  // The other stored elements were removed or changed. If a changed one lacks unknown fields, they may be lost.
  const lost = [...unmatched.values()].flat().flatMap((i) => findUnknown(outlineAt(i), stored[i]) ?? []);
  const kept = changed.filter((i) => copies.has(i)).length;
  if (kept >= Math.min(lost.length, changed.length)) return;
  throw new TypeError(
    `The write would lose "${[...steps, '*', lost[0]].join('.')}", which the model does not know. Copy each changed ` +
      'element from the stored one, or patch it by its position. ' +
      'To erase the field, use the collection without its model.',
  );
}

/** @param {Outline} outline @param {any} stored @param {any} given is changed in place @param {string[]} steps */
function keepInValue(outline, stored, given, steps) {
  if (Array.isArray(stored) && Array.isArray(given) && findUnknown(outline, stored)) {
    keepInElements(outline, stored, given, steps);
  }
  if (!isPlainObject(stored) || !isPlainObject(given)) return;
  for (const [name, value] of Object.entries(stored)) {
    const own = childOf(given, name);
    if (!isUnknownName(outline, name)) keepInValue(innerOutline(outline, name), value, own, [...steps, name]);
    else if (own === undefined) setField(given, name, value);
  }
}

/** Gives the value at these steps the unknown fields of the stored one. Throws if it cannot tell where one belongs.
 *  @param {Zod} model @param {string[]} steps @param {unknown} stored @param {unknown} given is changed in place */
export function keepUnknownAt(model, steps, stored, given) {
  keepInValue(steps.reduce(innerOutline, outlineOfModel(model)), stored, given, steps);
}

/** Tells whether the model hides a part of the document: an unknown field, or the last digits of a number.
 *  @param {Zod} model or none @param {unknown} stored */
export const hasHiddenParts = (model, stored) =>
  Boolean(model && (findUnknown(outlineOfModel(model), stored) || hasExactNumber(stored)));

/** Returns the document with the unknown fields and the digits of the stored one. Throws if it cannot tell where a
 *  field belongs, or if the document does not fit the stored time of its creation.
 *  @param {Zod} model @param {unknown} stored @param {object} document
 *  @param {boolean} [keepsFields] A plain model's put() replaces them. @returns {object} */
export function withUnknownFields(model, stored, document, keepsFields = containsRules(model)) {
  checkWithCreationTime(model, stored, document);
  if (!hasHiddenParts(model, stored)) return document;
  const whole = copyAsJson(document);
  withStoredDigits(stored, whole);
  if (keepsFields) keepInValue(outlineOfModel(model), stored, whole, []);
  return whole;
}
