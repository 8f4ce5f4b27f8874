// JSON that keeps all digits.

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

// JSON.parse() and JSON.stringify() see a long number as a string that begins with this random mark.
const MARK = newId();
const MARKED = new RegExp(`"${MARK}([^"]+)"`, 'g');
const LONG_NUMBER = /[:,[]\s*-?(?:[\d.]{16}|[\d.]+e)/i;
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.e+-]*/gi;

/** @param {string} text */
function parseNumber(text) {
  const number = Number(text);
  const digits = (/** @type {string} */ of) => of.replace(/e.*|\D/gi, '').replace(/^0+|0+$/g, '');
  if (text.length > 1000) return new ExactNumber(text);
  if (/^-?\d+$/.test(text)) return Number.isSafeInteger(number) ? number : BigInt(text);
  return digits(text) === digits(String(number)) ? number : new ExactNumber(text);
}

/** @param {string} text @returns {any} */
export function parse(text) {
  if (!LONG_NUMBER.test(text)) return JSON.parse(text);
  const marked = text.replace(STRING_OR_NUMBER, (token) => (token[0] === '"' ? token : `"${MARK}${token}"`));
  return JSON.parse(marked, (_, value) =>
    typeof value === 'string' && value.startsWith(MARK) ? parseNumber(value.slice(MARK.length)) : value,
  );
}

/** @param {unknown} whole */
export function stringify(whole) {
  const text = JSON.stringify(whole, (field, value) => {
    if (typeof value === 'bigint' || value instanceof ExactNumber) return MARK + value.toString();
    if (value instanceof Change) throw new TypeError(`"${field}": ${value.operation.op}() works only in a patch.`);
    // JSON.stringify() would write null, which removes the field in a patch.
    if (typeof value === 'number' && !Number.isFinite(value)) throw new TypeError(`"${field}": JSON has no ${value}.`);
    return value;
  });
  return text.replace(MARKED, '$1');
}

/** An operation of a JSON patch that does not know its path yet. */
export class Change {
  /** @param {{op: string} & Record<string, unknown>} operation */
  constructor(operation) {
    this.operation = operation;
  }
}
