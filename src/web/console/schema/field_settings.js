// The settings that a form can show of one field's schema, and that schema with other settings. A change touches only
// the keywords that it is about, and never a definition that other fields share. Values stay JSON text, so that no
// digit is lost.

import { stepsOfReference } from '../shared/form_schema.js';
import { compact, partAt, read, withField } from '../shared/json.js';

/** @type {Record<string, {label: string, type?: string, format?: string}>} */
export const FIELD_TYPES = {
  string: { label: 'Text', type: 'string' },
  integer: { label: 'Integer', type: 'integer' },
  number: { label: 'Number', type: 'number' },
  boolean: { label: 'True or false', type: 'boolean' },
  choice: { label: 'Choice', type: 'string' },
  date: { label: 'Date', type: 'string', format: 'date' },
  time: { label: 'Date and time', type: 'string', format: 'date-time' },
  array: { label: 'Array', type: 'array' },
  object: { label: 'Object', type: 'object' },
  any: { label: 'Any JSON' },
};
/** By the value of x-timestamp. */
export const TIMESTAMPS = new Map([
  ['default', 'Now'],
  ['created', 'Time of creation'],
  ['updated', 'Time of last write'],
]);

const LEVELS_MAX = 16; // of references and alternatives that lead to a field's rules
const ALL_TYPES = ['string', 'number', 'boolean', 'array', 'object'];
const UNIONS = ['anyOf', 'oneOf'];
const INDIRECT = ['$ref', 'allOf', ...UNIONS, 'const'];
/** A new type replaces these. */
const OF_TYPE = [...INDIRECT, 'type', 'format', 'x-timestamp', 'enum', 'items', 'properties', 'required',
  'additionalProperties'];
/** The keywords that the settings stand for, and notes that are no rule. */
const SHOWN = ['type', 'enum', 'default', 'description', 'title', 'x-timestamp', 'x-renamed-from', 'x-serial'];
const NULL_SCHEMA = '{"type":"null"}';

/** `type` is a key of FIELD_TYPES, or '' for a type that only the JSON can say. `default` is JSON.
 * @typedef {{type: string, choices: string[], default: string | undefined, timestamp: string, isNullable: boolean,
 *   description: string, oldNames: string[], isSerial: boolean}} FieldSettings */

/** @param {Iterable<[string, string]>} entries each with its value as JSON */
export const objectOf = (entries) =>
  `{${Array.from(entries, ([name, json]) => `${JSON.stringify(name)}:${json}`).join(',')}}`;

/** @param {Value | undefined} value one string, or an array of them */
export const textsOf = (value) => (value?.items ?? [value]).flatMap((one) => one?.text ?? []);

/** @param {string} text one choice in each line */
export const choicesIn = (text) => [...new Set(text.split('\n').map((line) => line.trim()).filter(Boolean))];

/** @param {Value} schema */
const isNullSchema = (schema) => schema.members?.get('type')?.text === 'null';

/** Collects a schema's keywords with those of the one schema that its $ref or its alternatives lead to.
 * @param {Value} root @param {Value} schema */
function resolve(root, schema) {
  let keywords = new Map(schema.members);
  let hasNull = false;
  for (let level = 0; level < LEVELS_MAX; level++) {
    const keyword = INDIRECT.find((name) => keywords.has(name));
    if (!keyword || keyword === 'const') break;
    const { text = '', items = [] } = keywords.get(keyword) ?? {};
    const others = items.filter((one) => !isNullSchema(one));
    const inner = /^#(\/|$)/.test(text) ? partAt(root, stepsOfReference(text)) : others[0];
    hasNull ||= others.length < items.length;
    if (!inner?.members || others.length > 1) break;
    keywords.delete(keyword);
    keywords = new Map([...inner.members, ...keywords]);
  }
  return { keywords, hasNull };
}

/** @param {Value} root @param {Value} schema */
export const keywordsOf = (root, schema) => resolve(root, schema).keywords;

/** @param {Map<string, Value>} keywords */
function typeOf(keywords) {
  if (INDIRECT.some((name) => keywords.has(name))) return '';
  const fitsLine = (/** @type {Value} */ { source, text }) => source === 'null' || /^\S(.*\S)?$/.test(text ?? '');
  if (keywords.has('enum')) return keywords.get('enum')?.items?.every(fitsLine) ? 'choice' : '';
  if (!keywords.has('type')) return keywords.has('properties') ? 'object' : 'any';
  const [type, ...others] = textsOf(keywords.get('type')).filter((name) => name !== 'null');
  if (ALL_TYPES.every((name) => name === type || others.includes(name))) return 'any';
  if (others.length > 0 || !Object.hasOwn(FIELD_TYPES, type)) return '';
  const format = type === 'string' && keywords.get('format')?.text;
  return ['date', 'time'].find((name) => FIELD_TYPES[name].format === format) ?? type;
}

/** @param {Value} root @param {Value} schema of the field @returns {FieldSettings} */
export function settingsOf(root, schema) {
  const { keywords, hasNull } = resolve(root, schema);
  const initial = keywords.get('default');
  const listsNull = keywords.get('enum')?.items?.some(({ source }) => source === 'null');
  return {
    type: schema.source === 'false' ? '' : typeOf(keywords),
    choices: textsOf(keywords.get('enum')),
    default: initial && compact(initial),
    timestamp: keywords.get('x-timestamp')?.text ?? '',
    isNullable: hasNull || (listsNull ?? textsOf(keywords.get('type')).includes('null')),
    description: schema.members?.get('description')?.text ?? '',
    oldNames: textsOf(keywords.get('x-renamed-from')),
    isSerial: keywords.get('x-serial')?.source === 'true',
  };
}

/** Returns the keywords that the settings do not show. @param {Value} root @param {Value} schema */
export function otherRulesOf(root, schema) {
  const { keywords } = resolve(root, schema);
  if (FIELD_TYPES[typeOf(keywords)]?.format) keywords.delete('format');
  return [...keywords.keys()].filter((name) => !SHOWN.includes(name));
}

/** Returns a field's schema that allows null, or forbids it. @param {string} json @param {boolean} isAllowed */
function withNull(json, isAllowed) {
  /** @type {Map<string, Value>} */
  const keywords = read(json).members ?? new Map();
  let result = json;
  /** @param {string} keyword @param {string} entry that stands for null in the keyword's list */
  const adjust = (keyword, entry) => {
    const value = keywords.get(keyword);
    if (!value) return;
    const list = (value.items ?? [value]).filter((one) => one.source !== entry && !isNullSchema(one)).map(compact);
    if (isAllowed) list.push(entry);
    result = withField(result, [keyword], keyword === 'type' && list.length === 1 ? list[0] : `[${list.join(',')}]`);
  };
  adjust('type', '"null"');
  adjust('enum', 'null');
  for (const keyword of UNIONS) adjust(keyword, NULL_SCHEMA);

  // These keywords have no list that null could join, so they become one of two alternatives.
  const closed = [...keywords].filter(([name]) => ['$ref', 'allOf', 'const'].includes(name));
  if (!isAllowed || closed.length === 0 || keywords.has('anyOf')) return result;
  for (const [name] of closed) result = withField(result, [name], undefined);
  const alternative = objectOf(closed.map(([name, value]) => [name, value.source]));
  return withField(result, ['anyOf'], `[${alternative},${NULL_SCHEMA}]`);
}

/** @param {FieldSettings} old @param {FieldSettings} wanted */
const differences = (old, wanted) =>
  /** @type {(keyof FieldSettings)[]} */ (Object.keys(old))
    .filter((name) => JSON.stringify(old[name]) !== JSON.stringify(wanted[name]));

/** Changes only the keywords at the top of `text`.
 * @param {string} text @param {FieldSettings} old @param {FieldSettings} wanted */
function withKeywords(text, old, wanted) {
  let json = text;
  /** @param {string} keyword @param {unknown} [value] an empty one removes the keyword */
  const put = (keyword, value) => (json = withField(json, [keyword], JSON.stringify(value || undefined)));
  const changed = differences(old, wanted);
  const hasNewValues = changed.includes('type') || changed.includes('choices');
  if (changed.includes('type')) {
    if (read(json).members?.has('format')) put('pattern'); // zod repeats a format as a pattern
    /** @type {Record<string, string | undefined>} */
    const keywords = FIELD_TYPES[wanted.type];
    for (const keyword of OF_TYPE) put(keyword, keywords[keyword]);
  }
  if (hasNewValues && wanted.type === 'choice') put('enum', wanted.choices);
  if (hasNewValues || changed.includes('isNullable')) json = withNull(json, wanted.isNullable);
  if (changed.includes('default')) json = withField(json, ['default'], wanted.default);
  if (changed.includes('timestamp')) put('x-timestamp', wanted.timestamp);
  if (changed.includes('isSerial')) put('x-serial', wanted.isSerial);
  if (changed.includes('description')) put('description', wanted.description);
  if (changed.includes('oldNames'))
    put('x-renamed-from', wanted.oldNames.length > 1 ? wanted.oldNames : wanted.oldNames[0]);
  return json;
}

/** Returns a field's schema with other settings.
 * @param {Value} root @param {Value} schema @param {Partial<FieldSettings>} changes */
export function withSettings(root, schema, changes) {
  const old = settingsOf(root, schema);
  const wanted = { ...old, ...changes };
  const changed = differences(old, wanted);
  if (changed.length === 0) return schema.source;
  if (!schema.members) return withKeywords(wanted.type ? '{}' : '{"not":{}}', old, wanted);

  // Most changes fit beside a $ref or an anyOf.
  const { keywords, hasNull } = resolve(root, schema);
  const isInner = (/** @type {string} */ name) => keywords.has(name) && !schema.members?.has(name);
  const hasInnerKeyword = Object.entries({ default: 'default', timestamp: 'x-timestamp', oldNames: 'x-renamed-from' })
    .some(([setting, keyword]) => changed.some((name) => name === setting) && isInner(keyword));
  if (!changed.includes('type') && !changed.includes('choices') && !hasInnerKeyword) {
    const json = withKeywords(schema.source, old, wanted);
    if (differences(settingsOf(root, read(json)), wanted).length === 0) return json;
  }

  // For the others, the field gets its own copy of the rules.
  for (const name of ['$id', '$anchor', '$defs', '$schema'].filter(isInner)) keywords.delete(name);
  const copy = objectOf(Array.from(keywords, ([name, value]) => [name, value.source]));
  return withKeywords(hasNull ? withNull(copy, true) : copy, old, wanted);
}
