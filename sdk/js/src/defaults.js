// Tells constant defaults from computed ones. A library writes the result of `default(() => …)` into its JSON Schema
// like a constant, and a table would give that one time or UUID to every document.

import { parse, stringify } from './json.js';
import { isDate } from './realms.js';
import { isTimeText } from './zod.js';

const DEFAULT_SAMPLES = 32; // even the toss of a coin does not repeat so often
const SECONDS_OF_DAY = 24 * 3600;
const NEAR_CLOCK_SECONDS = 2 * 366 * SECONDS_OF_DAY; // for deadlines, such as a year from now
const DATE_OR_TIME = /\d{4}-\d\d-\d\d|\d:\d\d:\d\d/;

/** Tells whether the number is this year, or near the clock's seconds or milliseconds. @param {number} number */
function isNearClock(number) {
  const today = new Date();
  if (number === today.getFullYear() || number === today.getUTCFullYear()) return true;
  return [number, number / 1000].some((seconds) => Math.abs(seconds - today.getTime() / 1000) < NEAR_CLOCK_SECONDS);
}

/** @param {unknown} value parsed JSON @returns {boolean} */
function holdsClockValue(value) {
  if (typeof value === 'number') return isNearClock(value);
  if (typeof value === 'string') return DATE_OR_TIME.test(value) || value.split(/\D+/).map(Number).some(isNearClock);
  return typeof value === 'object' && value !== null && Object.entries(value).flat().some(holdsClockValue);
}

/** The month or the weekday repeats, and looks like any constant. Only the use of Date gives it away, so Date is
 *  watched during this one synchronous call. @param {() => unknown} compute */
function usesDate(compute) {
  const original = Date;
  let isUsed = false;
  const watched = new Proxy(original, {
    construct(target, values) {
      isUsed = true;
      return Reflect.construct(target, values);
    },
    get(target, name) {
      if (name === 'now') isUsed = true;
      return Reflect.get(target, name);
    },
  });
  Reflect.set(globalThis, 'Date', watched); // does nothing where the globals are frozen
  try {
    compute();
  } finally {
    Reflect.set(globalThis, 'Date', original);
  }
  return isUsed;
}

/** Returns the default as JSON if it is constant. @param {() => unknown} compute */
export function constantOf(compute) {
  const sample = () => stringify({ value: compute() });
  const text = sample();
  const { value } = parse(text);
  if (holdsClockValue(value) || usesDate(compute)) return undefined;
  for (let i = 1; i < DEFAULT_SAMPLES; i++) if (sample() !== text) return undefined;
  return value;
}

/** Tells whether the default is a recent time that does not move, as with default(new Date()).
 *  @param {() => unknown} compute */
export function isStartTime(compute) {
  const before = Date.now();
  const value = compute();
  if (!isDate(value) && !isTimeText(value) && typeof value !== 'number') return false;
  const ageMs = before - new Date(value).getTime();
  return ageMs > 0 && ageMs < SECONDS_OF_DAY * 1000 && !usesDate(compute);
}

/** For libraries other than zod. Returns the JSON Schema without the defaults that are computed.
 *  @param {() => object} convert */
export function withoutComputedDefaults(convert) {
  const [schema, ...samples] = Array.from({ length: DEFAULT_SAMPLES }, () => parse(stringify(convert())));
  /** @param {any} part @param {any[]} others the same part of each sample @param {boolean} hasNames as its keys */
  function visit(part, others, hasNames) {
    if (typeof part !== 'object' || part === null) return;
    for (const [key, value] of Object.entries(part)) {
      const values = others.map((other) => other?.[key] ?? null);
      if (hasNames) {
        visit(value, values, false);
      } else if (key === 'default') {
        if (holdsClockValue(value) || values.some((other) => stringify(other) !== stringify(value))) delete part[key];
      } else if (key !== 'const' && key !== 'enum') {
        visit(value, values, ['properties', 'patternProperties', '$defs'].includes(key));
      }
    }
  }
  visit(schema, samples, false);
  return schema;
}
