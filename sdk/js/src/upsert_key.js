// The key of an upsert: how it finds its document, and how a new or patched document keeps it.
//
// A write that lost the key would make each repetition of the upsert add another document. So it is refused.

import { copyAsJson, newDocumentOf, operationsOfMerge, stepsOfPath } from './encode.js';
import { ExactNumber } from './json.js';
import { hasModelWithRules } from './model.js';
import { encodeModelPatch, normalizedAt } from './model_patch.js';
import { ANY, ID, check, describeValue, isPlainObject, optionsOf } from './options.js';
import { childOf, isEqual, isNumber, setField } from './patch.js';
import { isDate } from './realms.js';
import { readUnlessHidden } from './schema_kinds.js';
import { isTimeText } from './zod.js';

/** @import { Coracle } from './client.js' */
/** @import { Kind } from './options.js' */

/** `value` is in its JSON form. @typedef {{name: string, steps: string[], value: any}} KeyField */
/** The names of the fields that ignore case, each with the letters that it folds.
 *  @typedef {Map<string, 'ascii' | 'unicode'>} Foldings */

export const UPSERT = optionsOf('upsert()', { create: ANY, update: ANY }, 'Put the fields into create or update.');
const UPDATE_WITHOUT_CREATE =
  'upsert() has update but no create, so a new document would not get the values of update. ' +
  'Put them into create too, or pass create: {} if the key is all that it needs.';
/** @type {Foldings} */
export const NO_FOLDINGS = new Map();
// A node may know more letters than this JavaScript does, and toUpperCase() does not show these three foldings.
const HAS_UNKNOWN_CASE = /[\p{Cn}\u1fd3\u1fe3\ufb05]/u;
const DECIMAL_PARTS = /^(-?)(\d+)\.?(\d*)(?:e(.+))?$/i;
const BEGINS_AS_TIME = /^\d{4}-\d\d-\d\d[t ]\d\d:/i;
/** @type {Kind} */
const KEY = {
  takes: "an object with at least one field, such as { email: 'ada@example.org' }",
  test: (key) => isPlainObject(key) && Object.keys(key).length > 0,
};
/** @type {Kind} */
const KEY_VALUE = {
  takes: 'a string, a number, a boolean or a date. Name a nested field by its path, such as "address.city"',
  test: (value) =>
    typeof value === 'string' || typeof value === 'boolean' || typeof value === 'bigint' || Number.isFinite(value) ||
    value instanceof ExactNumber || (isDate(value) && !Number.isNaN(+value)),
};

/** @param {string[]} steps @param {string[]} start */
function beginsWith(steps, start) {
  for (let i = 0; i < start.length; i++) if (start[i] !== steps[i]) return false;
  return true;
}

/** @param {string[]} a @param {string[]} b */
const isSamePath = (a, b) => a.length === b.length && beginsWith(a, b);

/** @param {unknown} holder @param {string[]} steps */
const valueAt = (holder, steps) => steps.reduce(childOf, holder);

/** @param {Pick<KeyField, 'steps'>} field */
const isIdField = ({ steps }) => steps.length === 1 && steps[0] === 'id';

/** The ids 7 and "7" name one document. @param {KeyField} field @param {unknown} value */
const isKeyValue = (field, value) => (isIdField(field) ? `${field.value}` === `${value}` : isEqual(field.value, value));

/** @param {unknown} value */
const isTime = (value) => typeof value === 'string' && BEGINS_AS_TIME.test(value);

/** @param {KeyField} field */
const hasCase = ({ value }) => typeof value === 'string' && /[a-z\x80-\uffff]/i.test(value) && !isTime(value);

/** @param {unknown} value */
const foldAscii = (value) => `${value}`.replace(/[A-Z]/g, (letter) => letter.toLowerCase());

/** Unicode's simple folding keeps each letter one letter, and tells the Turkish ı from i. @param {string} letter */
function foldLetter(letter) {
  const isOneLetter = (/** @type {string} */ text) => text.length === letter.length;
  const upper = letter.toUpperCase();
  const lower = (isOneLetter(upper) && letter !== 'ı' ? upper : letter).toLowerCase();
  return isOneLetter(lower) ? lower : letter;
}

/** Returns one text for all spellings of a number. @param {unknown} number */
function formOfNumber(number) {
  const [, sign, whole, fraction, exponent = 0] = DECIMAL_PARTS.exec(`${number}`) ?? [];
  const digits = (whole + fraction).replace(/^0+/, '');
  const significant = digits.replace(/0+$/, '');
  const power = Number(exponent) - fraction.length + digits.length - significant.length;
  return significant ? `${sign}${significant}e${power}` : '0';
}

/** Values that a node may take for equal have the same form. Of those, only two times may yet differ.
 *  @param {unknown} value @param {'ascii' | 'unicode'} [folding] */
function formOfValue(value, folding) {
  if (isNumber(value)) return formOfNumber(value);
  if (typeof value !== 'string') return typeof value === 'boolean' ? `${value}` : '';
  if (isTime(value)) return `@${Date.parse(value)}`;
  if (folding === 'unicode') return JSON.stringify(value.replace(/[^\0-@[-\x7f]/gu, foldLetter));
  return JSON.stringify(folding ? foldAscii(value) : value);
}

/** @param {string} name @param {unknown} value @returns {KeyField} */
function keyFieldOf(name, value) {
  const steps = stepsOfPath(name);
  if (steps.includes('*')) throw new TypeError(`The key of upsert() has "${name}". Name a single value, without *.`);
  check(`The value of "${name}" in the key of upsert()`, isIdField({ steps }) ? ID : KEY_VALUE, value);
  return { name, steps, value: copyAsJson(value, name) };
}

/** Tells whether an operation may change the field, by its `path` or `from`.
 *  @param {any} operation @param {unknown} pointer @param {KeyField} field */
function changesKeyField({ op, value }, pointer, field) {
  if (typeof pointer !== 'string' || op === 'test') return false;
  const steps = pointer === '' ? [] : stepsOfPath(pointer);
  if (!beginsWith(field.steps, steps)) return beginsWith(steps, field.steps);
  return !((op === 'add' || op === 'replace') && isKeyValue(field, valueAt(value, field.steps.slice(steps.length))));
}

export class UpsertKey {
  names;
  /** Is equal for keys with the same fields in the same order. */
  shape;
  #fields;

  /** @param {any} key */
  constructor(key) {
    this.names = Object.keys(check('The key of upsert()', KEY, key));
    this.shape = JSON.stringify(this.names);
    this.#fields = this.names.map((name) => keyFieldOf(name, key[name]));
  }

  get hasId() {
    return this.#fields.some(isIdField);
  }

  /** The key as the operation upsert takes it. */
  get values() {
    const values = {};
    for (const { name, value } of this.#fields) setField(values, name, value);
    return values;
  }

  get hasCase() {
    return this.#fields.some(hasCase);
  }

  /** Tells whether the signature is sure to agree with a node's comparison. */
  get isComparable() {
    return this.#fields.every(({ value }) => (isTime(value) ? isTimeText(value) : !HAS_UNKNOWN_CASE.test(value)));
  }

  /** @returns {string[]} */
  times() {
    return this.#fields.map(({ value }) => value).filter(isTime);
  }

  /** Returns what each field must equal. Unlike a program's filter, this takes no number as text.
   *  @param {Foldings} foldings */
  conditions(foldings) {
    return this.#fields.map((field) => ({
      value: isIdField(field) ? `${field.value}` : field.value,
      isCaseless: foldings.has(field.name) && hasCase(field),
    }));
  }

  /** Returns a text that is the same for equal keys of one shape. @param {Foldings} foldings */
  signature(foldings) {
    return this.#signatureWith(({ value }) => value, foldings);
  }

  /** Returns the signature of the document's own key of this shape. @param {unknown} document
   *  @param {Foldings} foldings */
  signatureOf(document, foldings) {
    return this.#signatureWith(({ steps }) => valueAt(document, steps), foldings);
  }

  /** @param {(field: KeyField) => unknown} valueOf @param {Foldings} foldings */
  #signatureWith(valueOf, foldings) {
    const formOfField = (/** @type {KeyField} */ field) =>
      formOfValue(isIdField(field) ? `${valueOf(field)}` : valueOf(field), foldings.get(field.name));
    return this.#fields.map(formOfField).join();
  }

  /** A filter finds more than the key means: it looks into arrays, and it ignores case in every alphabet, which an
   *  `ascii` index does not. @param {unknown} document one that the conditions have found @param {Foldings} foldings */
  isKeyOf(document, foldings) {
    return this.#fields.every((field) => {
      const stored = valueAt(document, field.steps);
      const isInAscii = foldings.get(field.name) === 'ascii' && hasCase(field);
      return isInAscii ? foldAscii(stored) === foldAscii(field.value) : stored !== undefined;
    });
  }

  /** Returns the fields that ignore case: those of each caseless unique index that has only fields of the
   *  key. The answer is not kept, since an outdated one could choose another user's document. If a proxy hides the
   *  indexes, there are none, and the commit refuses another spelling as not unique.
   *  @param {Coracle} db @param {string} collection @param {AbortSignal} [signal] @returns {Promise<Foldings>} */
  async foldings(db, collection, signal) {
    /** @type {Foldings} */
    const foldings = new Map();
    const rows = await readUnlessHidden(db, collection, 'GET', '/v1/indexes', { signal });
    const ownField = (/** @type {string} */ name) =>
      this.#fields.find(({ steps }) => isSamePath(steps, stepsOfPath(name)));
    for (const index of Array.isArray(rows) ? rows : []) {
      if (index?.collection !== collection || index.unique !== 'caseless') continue;
      const fields = index.fields.map(ownField);
      for (const { name } of fields.includes(undefined) ? [] : fields)
        if (foldings.get(name) !== 'unicode') foldings.set(name, index.folding ?? 'ascii');
    }
    return foldings;
  }

  /** Returns a copy of `create` with the key. A null there is no value. @param {unknown} create */
  newDocument(create) {
    const document = copyAsJson(newDocumentOf(create));
    for (const field of this.#fields) {
      let holder = document;
      const { steps } = field;
      for (let i = 0; i < steps.length; i++) {
        const isMissing = isPlainObject(holder) && (childOf(holder, steps[i]) ?? null) === null;
        if (isMissing) setField(holder, steps[i], i === steps.length - 1 ? field.value : {});
        holder = childOf(holder, steps[i]);
      }
      if (!isKeyValue(field, holder)) {
        throw new TypeError(`The option create of upsert() contradicts the key's "${field.name}". Leave that field out.`);
      }
    }
    return document;
  }

  /** Gives the key the form in which the model stores it, or it would never find the document that it has added.
   *  @param {unknown} collection */
  normalize(collection) {
    if (!hasModelWithRules(collection)) return;
    for (const field of this.#fields) field.value = normalizedAt(collection, field.steps, field.value);
  }

  /** Refuses a patch that may change a field of the key. @param {any} patch as it is sent */
  checkPatch(patch) {
    for (const operation of Array.isArray(patch) ? patch : operationsOfMerge(patch)) {
      const { op, path, from } = operation;
      const isChanged = (/** @type {KeyField} */ field) =>
        changesKeyField(operation, path, field) || (op === 'move' && changesKeyField(operation, from, field));
      const changed = this.#fields.find(isChanged);
      if (changed) {
        const remedy = 'Leave that field out, or use patch().';
        throw new TypeError(`The option update of upsert() would change the key's "${changed.name}". ${remedy}`);
      }
    }
  }

  /** A table converts times, and sets its timestamps itself. @param {object} created as the node has completed it */
  checkCreated(created) {
    for (const field of this.#fields) {
      const stored = copyAsJson(valueAt(created, field.steps) ?? null);
      if (isKeyValue(field, stored) || (isTime(stored) && Date.parse(stored) === Date.parse(field.value))) continue;
      const remedy = 'Choose a field that the table does not set.';
      throw new TypeError(`The new document would have ${describeValue(stored)} in the key's "${field.name}". ${remedy}`);
    }
  }
}

/** @typedef {ReturnType<typeof parseUpsert>} ParsedUpsert */

/** Checks the arguments of an upsert. Returns its key, its new document, and its update as given and as it is sent.
 *  @param {unknown} collection @param {unknown} givenKey
 *  @param {{create?: unknown, update?: any}} options checked ones */
export function parseUpsert(collection, givenKey, { create, update }) {
  const key = new UpsertKey(givenKey);
  const document = key.newDocument(create ?? {});
  key.normalize(collection);
  if (update === undefined || update === null) return { key, document };

  const { patch, needsDocument } = encodeModelPatch(collection, update);
  const body = copyAsJson(patch);
  key.checkPatch(body);
  // This throws even if the document exists, so that a program learns of the mistake before a new key meets it.
  if (create === undefined || create === null) throw new TypeError(UPDATE_WITHOUT_CREATE);
  return { key, document, update, patch: body, needsDocument };
}
