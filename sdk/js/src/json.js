// JSON that keeps all digits.

import { isoTextOf } from './iso_times.js';
import { Operators } from './operators.js';
import { shareClass } from './realms.js';
import { newId } from './time.js';

export class ExactNumber extends Number {
  /** @param {string} text */
  constructor(text) {
    if (!/^-?(0|[1-9]\d*)(\.\d+)?(e[+-]?\d+)?$/i.test(text)) throw new TypeError(`${text} is not a JSON number.`);
    super(text);
    this.text = text;
  }

  toString() {
    return this.text;
  }
}
shareClass(ExactNumber, 'ExactNumber');

// JSON.parse() and JSON.stringify() see an exact number as a string that begins with a random mark. It is drawn at
// its first use, since Cloudflare's workers give no random numbers while they load.
let drawnMark = '';
const numberMark = () => (drawnMark ||= newId());

// A double keeps every number that has at most 15 digits, and at most two more in its exponent. This pattern finds the
// others, and some look-alikes in strings. It spells out its first characters, and looks behind for the whole number
// only afterwards, since V8 then leaps over most of a text.
const AFTER_DIGIT = {
  manyDigits: String.raw`${'[\\d.]'.repeat(15)}(?<=[:,[]\s*-?.{16})[\d.eE+-]*`,
  longExponent: String.raw`[eE][\d+-]\d\d\d*(?!\w)(?<=[:,[]\s*-?[\d.]+[eE][+-]?\d{3,})`,
};
const DOUBTFUL_NUMBER = new RegExp(
  String.raw`\d(?:${AFTER_DIGIT.manyDigits}|${AFTER_DIGIT.longExponent})(?<=([\d.eE+-]+))`,
  'g',
);
const LONG_INTEGER = /[:,[]-?\d{16}/;
const JSON_STRING = /"[^"\\]*(?:\\.[^"\\]*)*"/g;
const JSON_NUMBER = /-?\d[\d.e+-]*/gi;
const STRING_OR_NUMBER = new RegExp(`${JSON_STRING.source}|${JSON_NUMBER.source}`, 'gi');

const significantDigits = (/** @type {string} */ text) => text.replace(/e.*|\D/gi, '').replace(/^0+|0+$/g, '');

/** Returns whether a double keeps the number. @param {string} text */
function fitsDouble(text) {
  if (text.length < 16 && !/e/i.test(text)) return true;
  if (text.length > 1000) return false;
  const number = Number(text);
  if (Math.abs(number) > Number.MAX_SAFE_INTEGER && /^-?\d+$/.test(text)) return false;
  const shortest = String(number);
  return shortest === text || (Number.isFinite(number) && significantDigits(text) === significantDigits(shortest));
}

/** A number fits a double if it is printed as it was read. JSON.stringify() prints many numbers several times faster
 *  than String(), so only those that it prints differently are examined one by one.
 *  @param {string} text @param {unknown} value what JSON.parse() has made of the text */
function hasLostDigits(text, value) {
  const read = text.replace(JSON_STRING, '');
  const printed = JSON.stringify(value).replace(JSON_STRING, '');
  const hasLongInteger = LONG_INTEGER.test(printed); // it may be unsafe, though it is printed alike
  if (read === printed && !hasLongInteger) return false;
  const printedItems = hasLongInteger ? [] : printed.split(',');
  const isChanged = (/** @type {string} */ item, /** @type {number} */ i) =>
    item.trim() !== printedItems[i] && item.match(JSON_NUMBER)?.some((number) => !fitsDouble(number));
  return read.split(',').some(isChanged);
}

/** Returns false only if no digit is lost. @param {string} text @param {unknown} value as for hasLostDigits() */
function mayHaveLostDigits(text, value) {
  DOUBTFUL_NUMBER.lastIndex = 0;
  for (let count = 0, found; (found = DOUBTFUL_NUMBER.exec(text)); count++) {
    if (!fitsDouble(found[1])) return true;
    const areDense = count > 8 + found.index / 64;
    if (areDense) return hasLostDigits(text, value);
  }
  return false;
}

/** Turns the marked strings into numbers, several times faster than a reviver.
 *  @param {any} holder @param {string} mark */
function restoreNumbers(holder, mark) {
  for (const key of Array.isArray(holder) ? holder.keys() : Object.keys(holder)) {
    const value = holder[key];
    if (typeof value === 'object' && value !== null) {
      restoreNumbers(value, mark);
    } else if (typeof value === 'string' && value.startsWith(mark)) {
      const text = value.slice(mark.length);
      holder[key] = /^-?\d+$/.test(text) && text.length <= 1000 ? BigInt(text) : new ExactNumber(text);
    }
  }
  return holder;
}

/** @param {string} text @returns {any} */
export function parse(text) {
  const plain = JSON.parse(text);
  if (typeof plain !== 'object' || !mayHaveLostDigits(text, plain)) return plain;
  const mark = numberMark();
  const marked = text.replace(STRING_OR_NUMBER, (token) =>
    token[0] === '"' || fitsDouble(token) ? token : `"${mark}${token}"`,
  );
  return marked.length === text.length ? plain : restoreNumbers(JSON.parse(marked), mark);
}

/** Returns whether the value has only what JSON has. The depth ends the search in a circle.
 *  @param {any} value @param {number} depth @returns {boolean} */
function isPlainData(value, depth) {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return true;
  if (typeof value !== 'object') return Number.isFinite(value);
  if (depth === 0) return false;
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) {
      if (!isPlainData(value[i], depth - 1)) return false;
    }
    return !('toJSON' in value);
  }
  if (Object.getPrototypeOf(value) !== Object.prototype) return false;
  for (const field in value) {
    const inner = value[field];
    if (typeof inner !== 'string' && inner !== undefined && !isPlainData(inner, depth - 1)) return false;
  }
  return !value.toJSON;
}

/** Returns nothing unless the value is a valid Date, whose JSON is the usual one. @param {any} value */
function textOfDate(value) {
  const { toJSON, toISOString } = Date.prototype;
  const isUsual = value.toJSON === toJSON && value.toISOString === toISOString && value instanceof Date;
  return (isUsual && isoTextOf(value)) || undefined;
}

/** Returns what parse() would make of the value's JSON, or undefined unless that is obvious.
 *  @param {any} value @param {number} depth ends the search in a circle @returns {any} */
export function copyOfPlainData(value, depth = 64) {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return value;
  // JSON has no -0, and parse() makes a bigint of a large integer.
  if (typeof value === 'number') return Math.abs(value) <= Number.MAX_SAFE_INTEGER ? value + 0 : undefined;
  if (typeof value !== 'object' || depth === 0) return undefined;
  if ('toJSON' in value) return textOfDate(value);
  if (Array.isArray(value)) {
    const elements = [];
    for (let i = 0; i < value.length; i++) elements.push(copyOfPlainData(value[i], depth - 1));
    return elements.includes(undefined) ? undefined : elements;
  }
  return Object.getPrototypeOf(value) === Object.prototype ? copyOfPlainFields(value, depth) : undefined;
}

/** @param {any} value a plain object @param {number} depth as for copyOfPlainData() */
function copyOfPlainFields(value, depth) {
  /** @type {Record<string, unknown>} */
  const copy = {};
  // V8 reads the fields of such a loop without a look-up. The test keeps out what a program has added to all objects.
  for (const field in value) {
    const inner = value[field];
    if (inner === undefined || !Object.prototype.hasOwnProperty.call(value, field)) continue;
    if (field === '__proto__' || (copy[field] = copyOfPlainData(inner, depth - 1)) === undefined) return undefined;
  }
  return copy;
}

/** Says why JSON would lose an object's contents, if it would. @param {any} value */
function objectLoss(value) {
  if (typeof value.then === 'function') return 'JSON has no promise. Use await.';
  const kind = Object.prototype.toString.call(value).slice('[object '.length, -1);
  if (['Array', 'String', 'Boolean'].includes(kind)) return undefined;
  if (kind === 'Number') {
    if (!Number.isFinite(Number(value))) return `JSON has no ${value}.`;
    const isRounded = Math.abs(value) > Number.MAX_SAFE_INTEGER || significantDigits(`${value}`).length >= 15;
    return isRounded ? 'structuredClone() has rounded this ExactNumber. Copy with { ...document }.' : undefined;
  }
  if (kind === 'Map') return 'JSON has no Map. Use Object.fromEntries().';
  if (kind === 'Set' || ArrayBuffer.isView(value)) return `JSON has no ${kind}. Use Array.from().`;
  if (kind === 'Error') return 'JSON has no Error. Use its message.';
  if (Object.keys(value).length > 0) return undefined;
  const members = Object.entries(Object.getOwnPropertyDescriptors(Object.getPrototypeOf(value) ?? {}));
  const hasGetter = members.some(([name, { get }]) => get && name !== '__proto__');
  if (kind === 'Object' && !hasGetter && !value[Symbol.iterator]) return undefined;
  return `JSON would store this ${value.constructor?.name || kind} as {}. Convert it, or give it a toJSON().`;
}

const ONLY_IN_FILTER = "Operators such as gt() work only in a filter, as a field's condition.";

/** Returns the result of the value's toJSON(), if it has one. That of an operator is only for saving a filter.
 *  @param {any} value */
export function jsonOf(value) {
  if (typeof value?.toJSON !== 'function') return value;
  if (value instanceof Operators) throw new TypeError(ONLY_IN_FILTER);
  return value.toJSON('');
}

/** Says why JSON would lose or change a value, if it would. Most would become null, which removes a field in a patch.
 *  @param {any} holder @param {string} field @param {any} value the result of toJSON(), if there is one */
function valueLoss(holder, field, value) {
  if (value instanceof Change) return 'increment(), compute(), include(), exclude() and setTo() work only in a patch.';
  if (holder[field] instanceof Operators) return ONLY_IN_FILTER;
  if (value === null) return Number.isNaN(holder[field]?.valueOf?.()) ? 'The date is invalid.' : undefined;
  if (value === undefined) return Array.isArray(holder) ? 'An array cannot hold undefined. Use null.' : undefined;
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : `JSON has no ${value}.`;
  if (typeof value === 'object') return objectLoss(value);
  // An instance's own function is a method, not data.
  const isMethod = typeof value === 'function' && !['Object', 'Array', undefined].includes(holder.constructor?.name);
  return ['function', 'symbol'].includes(typeof value) && !isMethod ? `JSON has no ${typeof value}.` : undefined;
}

/** Throws a TypeError for a value that JSON cannot hold. @param {unknown} whole @returns {string} */
export function stringify(whole) {
  if (isPlainData(whole, 64)) return JSON.stringify(whole);
  // A copy with its times as texts costs less than JSON.stringify() spends on the Dates.
  const plain = copyOfPlainData(whole);
  if (plain !== undefined) return JSON.stringify(plain);
  const mark = numberMark();
  const text = JSON.stringify(whole, function replace(field, value) {
    if (typeof value === 'bigint' || value instanceof ExactNumber) return mark + value.toString();
    const loss = valueLoss(this, field, value);
    if (loss) throw new TypeError(field === '' ? loss : `"${field}": ${loss}`);
    return value;
  });
  if (text === undefined) throw new TypeError('JSON has no undefined.');
  return text.replace(new RegExp(`"${mark}([^"]+)"`, 'g'), '$1');
}

/** An operation of a JSON patch that does not know its path yet. */
export class Change {
  /** A copy without the class must not be stored as data. structuredClone() and stringify() both refuse a symbol. */
  doNotCopy = Symbol.for('increment(), include() or exclude()');

  /** @param {{op: string} & Record<string, unknown>} operation */
  constructor(operation) {
    this.operation = operation;
  }
}
shareClass(Change, 'Change');
