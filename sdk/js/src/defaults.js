// Tells constant defaults from computed ones. A library writes the result of `default(() => …)` into its JSON Schema
// like a constant, and a table would give that one time or UUID to every document.

import { parse, stringify } from './json.js';

const DEFAULT_SAMPLES = 32; // even the toss of a coin does not repeat so often
// The range is fixed, so that a model gives the same table in every year.
const [FIRST_YEAR, LAST_YEAR] = [2025, 2045];
const DATE_OR_TIME = /\d{4}-\d\d-\d\d|\d:\d\d:\d\d/;
const GENERATED_UUID = /[\da-f]{8}-[\da-f]{4}-[147][\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}/i;
const RECENT_MS = 3600 * 1000; // short, since any word is a number in base 36

/** Tells whether the number may be a clock's year, seconds or milliseconds. @param {number} number */
function looksLikeClock(number) {
  // Limits and sizes are round, in base 10 or 2.
  if (number % 1e6 === 0 || [number, number + 1].some((each) => Number.isInteger(Math.log2(each)))) return false;
  const years = [number, new Date(number).getUTCFullYear(), new Date(number * 1000).getUTCFullYear()];
  return years.some((year) => Number.isInteger(year) && year >= FIRST_YEAR && year <= LAST_YEAR);
}

/** Tells whether a word begins like Date.now().toString(36), or 16. @param {string} word */
function isEncodedClock(word) {
  const now = Date.now();
  return [16, 36].some((base) => Math.abs(now - parseInt(word.slice(0, now.toString(base).length), base)) < RECENT_MS);
}

/** @param {unknown} value parsed JSON @returns {boolean} */
function looksComputed(value) {
  if (typeof value === 'number') return looksLikeClock(value);
  if (typeof value === 'string') {
    if (DATE_OR_TIME.test(value) || GENERATED_UUID.test(value)) return true;
    return value.split(/\D+/).map(Number).some(looksLikeClock) || value.split(/[\W_]+/).some(isEncodedClock);
  }
  return typeof value === 'object' && value !== null && Object.entries(value).flat().some(looksComputed);
}

/** Reports each read of a property, unless it is missing or frozen. Returns the function that ends this.
 *  @param {object} holder @param {string} name @param {() => void} report */
function watchProperty(holder, name, report) {
  const original = Object.getOwnPropertyDescriptor(holder, name);
  if (!original?.configurable) return () => {};
  Object.defineProperty(holder, name, {
    get() {
      report();
      return original.get ? original.get.call(this) : original.value;
    },
  });
  return () => Object.defineProperty(holder, name, original);
}

/** Like watchProperty(), but `instanceof Date` does not count. @param {() => void} report */
function watchDate(report) {
  const original = Date;
  const watched = new Proxy(original, {
    apply(target) {
      report();
      return target();
    },
    construct(target, values) {
      report();
      return Reflect.construct(target, values);
    },
    get(target, name) {
      if (name === 'now') report();
      return Reflect.get(target, name);
    },
  });
  Reflect.set(globalThis, 'Date', watched); // does nothing where the globals are frozen
  return () => Reflect.set(globalThis, 'Date', original);
}

/** A weekday or a rare chance repeats, and looks like any constant. Only its source gives it away, so the sources are
 *  watched during this one synchronous call. @param {() => unknown} compute */
function usesClockOrChance(compute) {
  let isUsed = false;
  const report = () => (isUsed = true);
  const formatter = globalThis.Intl?.DateTimeFormat.prototype ?? {};
  const before = Date.now();
  const stops = [
    watchDate(report),
    watchProperty(globalThis, 'Temporal', report),
    watchProperty(formatter, 'format', report),
    watchProperty(formatter, 'formatToParts', report),
    watchProperty(Math, 'random', report),
  ];
  let value;
  try {
    value = compute();
  } finally {
    for (const stop of stops) stop();
  }
  // default(Date.now) took its function before the watch began.
  return isUsed || holdsNumberBetween(value, before, Date.now());
}

/** @param {unknown} value @param {number} least @param {number} most @returns {boolean} */
function holdsNumberBetween(value, least, most) {
  if (typeof value === 'number') return value >= least && value <= most;
  if (typeof value !== 'object' || value === null) return false;
  return Object.values(value).some((inner) => holdsNumberBetween(inner, least, most));
}

/** `constant` is the default as JSON, if it is constant. A doubtful default repeats, but may have been computed when
 *  the program started, as default(new Date()) is.
 *  @param {() => unknown} compute @returns {{constant?: unknown, isDoubtful?: boolean}} */
export function examineDefault(compute) {
  const sample = () => stringify({ value: compute() });
  const text = sample();
  if (usesClockOrChance(compute)) return {};
  for (let i = 1; i < DEFAULT_SAMPLES; i++) if (sample() !== text) return {};
  const { value } = parse(text);
  return looksComputed(value) ? { isDoubtful: true } : { constant: value };
}

/** The model's output always has a field with a default. Returns whether the table can insist on a value for it.
 *  @param {any} schema @param {string[]} path to the field @param {any} field */
function requireField(schema, path, field) {
  const allowsNull = [field, ...(field.anyOf ?? [])].some(({ type }) => [type].flat().includes('null'));
  if (allowsNull || path.at(-2) !== 'properties') return false;
  const holder = path.slice(0, -2).reduce((outer, step) => outer[step], schema);
  holder.required = [...new Set([...(holder.required ?? []), path.at(-1)])];
  return true;
}

/** For libraries other than zod. Returns the JSON Schema without the defaults that are computed.
 *  @param {() => object} convert @param {(path: string[], mustBeGiven: boolean) => void} report
 *  gets each subschema that loses its default, and whether the table then refuses a document without a value */
export function withoutComputedDefaults(convert, report) {
  const [schema, ...samples] = Array.from({ length: DEFAULT_SAMPLES }, () => parse(stringify(convert())));
  /** @param {any} part @param {any[]} others the same part of each sample @param {boolean} hasNames as its keys
   *  @param {string[]} path */
  function visit(part, others, hasNames, path) {
    if (typeof part !== 'object' || part === null) return;
    for (const [key, value] of Object.entries(part)) {
      const values = others.map((other) => other?.[key] ?? null);
      if (hasNames) {
        visit(value, values, false, [...path, key]);
      } else if (key === 'default') {
        if (looksComputed(value) || values.some((other) => stringify(other) !== stringify(value))) {
          delete part[key];
          report(path, requireField(schema, path, part));
        }
      } else if (key !== 'const' && key !== 'enum') {
        visit(value, values, ['properties', 'patternProperties', '$defs'].includes(key), [...path, key]);
      }
    }
  }
  visit(schema, samples, false, []);
  return schema;
}
