// Walks a value along a schema of zod 4. The client does not import zod. It reads the definitions in `_zod.def`, which
// zod offers to libraries, and calls public methods. Nothing here validates, so a value that does not fit stays as it
// is; see model_check.js.

import { dateOfStoredTime } from './iso_times.js';
import { ExactNumber } from './json.js';
import { isPlainObject } from './options.js';
import { dateOfText } from './microseconds.js';
import { isDate } from './realms.js';
import { roundedForRead } from './rounded.js';

/** @typedef {any} Zod */
/** @typedef {(value: any) => any} Reviver */

const DAY_TEXT = /\d{4}-(?:0[1-9]|1[0-2])-(?:0[1-9]|[12]\d|3[01])/.source;
const CLOCK_TEXT = /(?:[01]\d|2[0-3]):[0-5]\d/.source;
const ZONED_TIME = new RegExp(String.raw`^${DAY_TEXT}T${CLOCK_TEXT}(?::[0-5]\d(?:\.\d+)?)?(?:Z|[+-]${CLOCK_TEXT})$`);
const DEFAULT_TYPES = ['default', 'prefault', 'catch'];

/** @param {unknown} value @returns {value is string} */
export const isTimeText = (value) => typeof value === 'string' && ZONED_TIME.test(value);

/** @param {string} behaviour */
export const unsupportedZod = (behaviour) =>
  new TypeError(`This version of zod ${behaviour} in an unexpected way. The client supports zod 4.2 to 4.7.`);

/** Returns a function that remembers its result for each schema.
 *  @template R @param {(schema: Zod) => R} compute @returns {(schema: Zod) => R} */
export function cachedFor(compute) {
  const results = new WeakMap();
  return (schema) => results.get(schema) ?? results.set(schema, compute(schema)).get(schema);
}

// The function of lazy() may make a new schema at each call, and then no walk of a recursive one would end.
const resultOfGetter = cachedFor((getter) => getter());

/** Returns the schema that optional(), lazy(), a pipe or the like puts out. @param {Zod} schema @returns {Zod} */
export const innerOf = ({ _zod: { def } }) => def.innerType ?? def.out ?? (def.getter && resultOfGetter(def.getter));

/** @param {Zod} schema @returns {Zod} */
export const unwrapped = (schema) => (innerOf(schema) ? unwrapped(innerOf(schema)) : schema);

/** Returns the schema and all that it wraps, from the outside in. @param {Zod} schema @returns {Zod[]} */
export const layersOf = (schema) => (schema ? [schema, ...layersOf(innerOf(schema))] : []);

/** Returns the unwrapped schemas that may describe a value: the options of unions, and the sides of intersections.
 *  @param {Zod} schema or none @returns {Zod[]} */
export function alternativesOf(schema) {
  if (!schema) return [];
  const inner = unwrapped(schema);
  const { type, options, left, right } = inner._zod.def;
  if (type !== 'union' && type !== 'intersection') return [inner];
  return (options ?? [left, right]).flatMap(alternativesOf);
}

/** Returns the definitions of a schema and of its checks. @param {Zod} schema */
export const rulesOf = (schema) => [schema, ...(schema._zod.def.checks ?? [])].map((rule) => rule._zod.def);

/** Returns what meta() has set, on the schema or on one that it wraps. @param {Zod} schema @param {string} name */
export const metaOf = (schema, name) =>
  layersOf(schema).map((layer) => layer.meta?.()?.[name]).find((value) => value !== undefined);

/** @param {Zod} schema */
export const isTimestamp = (schema) => Boolean(metaOf(schema, 'x-timestamp'));

/** Returns all values that the schema takes, or false unless it lists them.
 *  @type {(schema: Zod) => Set<unknown> | false} */
export const valuesOf = cachedFor((schema) => {
  const { type, entries, values, options, innerType, in: input } = schema._zod.def;
  if (input ?? innerType) return valuesOf(input ?? innerType);
  if (type === 'null' || type === 'undefined') return new Set([type === 'null' ? null : undefined]);
  if (type === 'literal') return new Set(values);
  if (type === 'enum') {
    // A numeric enum of TypeScript also maps each number back to its name.
    const numbers = Object.values(entries).filter((value) => typeof value === 'number');
    return new Set(Object.keys(entries).filter((key) => !numbers.includes(Number(key))).map((key) => entries[key]));
  }
  const lists = options?.map(valuesOf);
  return Boolean(lists?.every(Boolean)) && new Set(lists.flatMap((/** @type {Set<unknown>} */ list) => [...list]));
});

/** @param {Zod} schema */
const isNullItself = ({ _zod: { def } }) => ['nullable', 'null'].includes(def.type) || def.values?.includes(null);

/** @param {Zod} schema @returns {boolean} */
export const namesNull = (schema) =>
  layersOf(schema).some((layer) => isNullItself(layer) || layer._zod.def.options?.some(namesNull));

/** Tells whether zod's input may lack the field. @param {Zod} schema @returns {boolean} */
export function mayBeAbsent(schema) {
  const { type, options, in: input } = schema._zod.def;
  if (type === 'optional' || DEFAULT_TYPES.includes(type)) return true;
  return type !== 'nonoptional' && (options ?? [input ?? innerOf(schema) ?? []].flat()).some(mayBeAbsent);
}

/** Tells whether zod's output may lack the field. @param {Zod} schema @returns {boolean} */
export function mayStayAbsent(schema) {
  const { type, options } = schema._zod.def;
  if (['default', 'prefault', 'nonoptional'].includes(type)) return false;
  return type === 'optional' || (options ?? [innerOf(schema) ?? []].flat()).some(mayStayAbsent);
}

/** @param {Zod} schema @returns {boolean} */
export function hasDefault(schema) {
  if (!schema) return false;
  const { def } = schema._zod;
  return DEFAULT_TYPES.includes(def.type) || hasDefault(def.in ?? innerOf(schema));
}

/** Returns the schema of a field or an element. @param {any} def @param {string} key @returns {Zod} */
export function childSchema(def, key) {
  if (def.type === 'object') return Object.hasOwn(def.shape, key) ? def.shape[key] : def.catchall;
  if (def.type === 'tuple') return def.items[Number(key)] ?? def.rest;
  return def.element ?? def.valueType;
}

/** Returns the schemas of a field, in any option of the unions. @param {Zod} schema @param {string[]} steps */
export function schemasAt(schema, steps) {
  const childrenOf = (/** @type {Zod[]} */ schemas, /** @type {string} */ step) =>
    schemas.flatMap(alternativesOf).flatMap((each) => childSchema(each._zod.def, step) ?? []);
  return steps.reduce(childrenOf, [schema]);
}

/** Returns the fields of an object, or of a record that has every key of an enum. @param {any} def */
export function fieldNames(def) {
  if (def.type === 'record' && !def.partial) return Array.from(valuesOf(def.keyType) || [], String);
  return Object.keys(def.shape ?? {});
}

/** Returns a function that tells whether a schema has such a part at any depth. A walk skips the other schemas.
 *  @param {(part: Zod) => unknown} isWanted */
export function searchFor(isWanted) {
  const search = cachedFor((schema) => {
    // The loop also visits what it adds, and the set ends a recursive schema.
    const reached = new Set([schema]);
    for (const each of reached) {
      const { shape = {}, options, items, element, valueType, catchall, rest, left, right, in: input } = each._zod.def;
      const parts = [Object.values(shape), options, items, element, valueType, catchall, rest, left, right, input];
      for (const part of [innerOf(each), ...parts.flat()]) if (part?._zod) reached.add(part);
    }
    return [...reached].some(isWanted);
  });
  return (/** @type {Zod} */ schema) => Boolean(schema) && search(schema);
}

const searchForTypes = (/** @type {string[]} */ types) => searchFor((part) => types.includes(part._zod.def.type));
export const containsDefaults = searchForTypes(DEFAULT_TYPES);
export const containsNull = searchFor(isNullItself);
const needsReviving = searchForTypes(['date', 'bigint', 'number']);

// ---- Unions

/** @type {Record<string, ((value: unknown) => boolean) | undefined>} */
const TYPE_TESTS = {
  string: (value) => typeof value === 'string' || isDate(value),
  date: (value) => isTimeText(value) || isDate(value),
  number: (value) => typeof value === 'number' || value instanceof Number,
  bigint: (value) => typeof value === 'bigint' || Number.isInteger(value),
  boolean: (value) => typeof value === 'boolean',
  object: isPlainObject,
  record: isPlainObject,
  array: Array.isArray,
  tuple: Array.isArray,
};

/** Tells whether the schema is about values of another type. A Date is no string here.
 *  @param {Zod} schema @param {unknown} value */
export const hasOtherType = (schema, value) =>
  alternativesOf(schema).every(({ _zod: { def } }) =>
    isDate(value) && def.type === 'string' ? true : TYPE_TESTS[def.type]?.(value) === false,
  );

/** Counts the missing and the unknown fields. A wrong type or literal gives infinity. zod's own parser would not do:
 *  a time is still text, a read may have only some fields, and a newer program may have added others.
 *  @param {Zod} schema @param {any} value @returns {number} */
function countDifferences(schema, value) {
  if (value === undefined || value === null) return 0;
  if (!schema) return 1;
  const inner = unwrapped(schema);
  const [def, values] = [inner._zod.def, valuesOf(inner)];
  if (values) return values.has(value) ? 0 : Infinity;
  if (def.type === 'never') return 1;
  if (def.type === 'union') return Math.min(...differencesOfOptions(def, value));
  if (def.type === 'intersection') return countDifferences(def.left, value) + countDifferences(def.right, value);
  if (def.type === 'number' && typeof value === 'bigint') return 1; // z.bigint() fits better
  const hasType = TYPE_TESTS[def.type];
  if (!hasType) return 0;
  if (!hasType(value)) return Infinity;
  if (!isPlainObject(value) && !Array.isArray(value)) return 0;
  let count = Object.keys(def.shape ?? {}).filter((key) => !(key in value) && !mayBeAbsent(def.shape[key])).length;
  for (const key of Object.keys(value)) count += countDifferences(childSchema(def, key), value[key]);
  return count;
}

/** @param {{options: Zod[]}} union @param {unknown} value */
const differencesOfOptions = ({ options }, value) => options.map((option) => countDifferences(option, value));

/** Returns the schemas of a union or an intersection that describe the value, and nothing for any other type.
 *  @param {any} def @param {any} value @returns {Zod[] | undefined} */
export function branchesFor(def, value) {
  if (def.type === 'intersection') return [def.left, def.right];
  if (def.type !== 'union') return undefined;
  const tag = def.discriminator && value[def.discriminator];
  const counts = differencesOfOptions(def, tag === undefined ? value : { [def.discriminator]: tag });
  const least = Math.min(...counts);
  return least === Infinity ? [] : [def.options[counts.indexOf(least)]];
}

// ---- Writing and reading

/** Returns the value of a missing field, if it has one. The leader sets the timestamps. @param {Zod} schema */
export function defaultOf(schema) {
  if (!hasDefault(schema) || isTimestamp(schema)) return undefined;
  const { def } = schema._zod;
  return def.type === 'default' ? def.defaultValue : schema.safeParse(undefined).data;
}

/** @param {any} def of an array or a tuple @param {unknown[]} given */
function elementsWithDefaults(def, given) {
  const elements = given.map((element, i) => withDefaults(childSchema(def, `${i}`), element));
  for (const item of def.items?.slice(given.length) ?? []) {
    const filled = withDefaults(item, undefined);
    if (filled === undefined) break;
    elements.push(filled);
  }
  return elements;
}

/** Returns a copy of the value in which missing fields have their defaults.
 *  @param {Zod} schema @param {any} given @returns {any} */
export function withDefaults(schema, given) {
  if (!containsDefaults(schema)) return given;
  const value = given === undefined ? defaultOf(schema) : given;
  if (!isPlainObject(value) && !Array.isArray(value)) return value;
  const { def } = unwrapped(schema)._zod;
  const branches = branchesFor(def, value);
  if (branches) return branches.reduce((filled, branch) => withDefaults(branch, filled), value);
  if (Array.isArray(value)) return elementsWithDefaults(def, value);
  const fields = new Map(Object.entries(value));
  for (const key of new Set([...fields.keys(), ...fieldNames(def)])) {
    const filled = withDefaults(childSchema(def, key), fields.get(key));
    if (filled !== undefined) fields.set(key, filled);
  }
  return Object.fromEntries(fields);
}

/** @param {any} value */
const reviveDate = (value) => dateOfStoredTime(value) ?? (isTimeText(value) ? dateOfText(value) : value);
/** @param {any} value */
const reviveBigint = (value) => (Number.isInteger(value) ? BigInt(value) : value);
/** A node adds decimals exactly, so a sum may have more digits than a number holds. That is rounded. But a large
 *  integer stays as it is if a number would be written back with other digits. @param {any} value */
function reviveNumber(value) {
  if (typeof value === 'number') return value;
  if (typeof value === 'bigint') return `${Number(value)}` === `${value}` ? Number(value) : value;
  return value instanceof ExactNumber && Math.abs(+value) <= Number.MAX_SAFE_INTEGER ? roundedForRead(value) : value;
}
/** @type {Record<string, Reviver | undefined>} */
const SCALAR_REVIVERS = { date: reviveDate, bigint: reviveBigint, number: reviveNumber };

/** @param {any} def @returns {Reviver} */
function containerReviver(def) {
  // The usual object has a fixed list of fields, of which few need anything.
  if (def.type === 'object' && !needsReviving(def.catchall)) {
    const names = Object.keys(def.shape).filter((name) => needsReviving(def.shape[name]));
    const revivers = names.map((name) => reviverOf(def.shape[name]));
    return (value) => {
      if (!isPlainObject(value)) return value;
      for (let i = 0; i < names.length; i++) {
        const given = value[names[i]];
        const revived = revivers[i](given);
        if (revived !== given) value[names[i]] = revived;
      }
      return value;
    };
  }

  const element = def.element && reviverOf(def.element);
  return (value) => {
    if (value === undefined || value === null) return value;
    const branches = branchesFor(def, value);
    if (branches) return branches.reduce((revived, branch) => revive(branch, revived), value);
    if (element && Array.isArray(value)) {
      for (let i = 0; i < value.length; i++) value[i] = element(value[i]);
    } else if (isPlainObject(value) || Array.isArray(value)) {
      for (const key of Object.keys(value)) value[key] = revive(childSchema(def, key), value[key]);
    }
    return value;
  };
}

/** Returns a function that makes a function for a schema once, also for a recursive one.
 *  @template {(...given: any[]) => any} F @param {(schema: Zod) => F} make @returns {(schema: Zod) => F} */
export function oncePerSchema(make) {
  /** @type {WeakMap<Zod, any>} */
  const made = new WeakMap();
  return (schema) => {
    const known = made.get(schema);
    if (known) return known;
    // A recursive schema meets itself before its function is complete.
    made.set(schema, (/** @type {unknown[]} */ ...given) => made.get(schema)(...given));
    return made.set(schema, make(schema)).get(schema);
  };
}

/** @type {(schema: Zod) => Reviver} */
const reviverOf = oncePerSchema((schema) => {
  const { def } = unwrapped(schema)._zod;
  return SCALAR_REVIVERS[def.type] ?? containerReviver(def);
});

/** Gives parsed JSON the schema's Dates, bigints and numbers. Objects and arrays are changed in place.
 *  @param {Zod} schema @param {any} value @returns {any} */
export const revive = (schema, value) => (needsReviving(schema) ? reviverOf(schema)(value) : value);

/** Like revive(), for a group's value of the field at these steps.
 *  @param {Zod} schema @param {string[]} steps @param {unknown} value @returns {unknown} */
export function reviveAt(schema, steps, value) {
  if (!needsReviving(schema)) return value;
  const { def } = unwrapped(schema)._zod;
  // An array makes a group of each element.
  if (steps.length === 0) return revive(def.element ?? schema, value);
  /** @type {Zod[] | undefined} */
  const branches = def.type === 'intersection' ? [def.left, def.right] : def.options;
  if (branches) return branches.reduce((revived, branch) => reviveAt(branch, steps, revived), value);
  return reviveAt(childSchema(def, steps[0]), steps.slice(1), value);
}
