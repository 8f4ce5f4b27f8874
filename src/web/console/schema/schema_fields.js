// The fields of a JSON Schema, as a list and a form show them, and changes to one of them. A change touches only the
// keywords that it is about. Values stay JSON text, so that no digit is lost.

import { Rules, stepsOfReference } from '../shared/form_schema.js';
import { compact, partAt, read, withField } from '../shared/json.js';

const TIME = { type: 'string', format: 'date-time' };
/** The types that the form offers. @type {Record<string, {label: string, keywords: Record<string, string>}>} */
export const FIELD_TYPES = {
  string: { label: 'Text', keywords: { type: 'string' } },
  integer: { label: 'Integer', keywords: { type: 'integer' } },
  number: { label: 'Number', keywords: { type: 'number' } },
  boolean: { label: 'True or false', keywords: { type: 'boolean' } },
  choice: { label: 'Choice', keywords: { type: 'string' } },
  date: { label: 'Date', keywords: { type: 'string', format: 'date' } },
  time: { label: 'Date and time', keywords: TIME },
  created: { label: 'Time of creation', keywords: { ...TIME, 'x-timestamp': 'created' } },
  updated: { label: 'Time of last write', keywords: { ...TIME, 'x-timestamp': 'updated' } },
  array: { label: 'Array', keywords: { type: 'array' } },
  object: { label: 'Object', keywords: { type: 'object' } },
  any: { label: 'Any JSON', keywords: {} },
};
/** The form cannot say whether a field with one of these allows null, or change its choices. */
const INDIRECT = ['$ref', 'anyOf', 'oneOf', 'allOf', 'const'];
/** A new type replaces these. */
const OF_TYPE = [...INDIRECT, 'type', 'format', 'x-timestamp', 'enum', 'items', 'properties', 'required',
  'additionalProperties'];

/** What the form sets. `type` is a key of FIELD_TYPES, or '' for a type that only the JSON can say. `default` is JSON.
 * @typedef {{type: string, choices: string[], default: string | undefined, isRequired: boolean, isNullable: boolean,
 *   description: string}} FieldSettings */
/** `steps` lead to an object's schema, and `path` to such an object in a document.
 * @typedef {{steps: string[], path: string[]}} FieldParent */
/** @typedef {{parent: FieldParent, name: string, label: string, settings: FieldSettings}} SchemaField */

/** Returns the steps to a field's own schema. @param {{parent: FieldParent, name: string}} field */
export const stepsTo = ({ parent, name }) => [...parent.steps, 'properties', name];

/** @param {Rules} rules */
const choicesOf = (rules) => rules.choices?.filter(({ source }) => source !== 'null') ?? [];

/** @param {Rules} rules */
function typeOf(rules) {
  if (rules.timestamp) return rules.timestamp;
  if (rules.choices) return 'choice';
  if (rules.type === 'string' && rules.format === 'date-time') return 'time';
  if (rules.type === 'string' && rules.format === 'date') return 'date';
  if (rules.types.length === 0 && !rules.isNullable) return rules.properties ? 'object' : 'any';
  return rules.type && Object.hasOwn(FIELD_TYPES, rules.type) ? rules.type : '';
}

/** @param {Rules} rules @param {boolean} isIndirect */
function labelOf(rules, isIndirect) {
  const type = typeOf(rules);
  if (type === 'choice') return `One of ${choicesOf(rules).map((one) => one.text || compact(one)).join(', ')}`;
  if (isIndirect && rules.types.length === 0 && !rules.properties) return 'See the JSON';
  if (type) return FIELD_TYPES[type].label;
  return rules.types.map((name) => FIELD_TYPES[name]?.label ?? name).join(' / ') || 'Only null';
}

/** @param {Rules} rules @param {Value} schema of the field */
function describe(rules, schema) {
  const isIndirect = schema.source === 'false' || INDIRECT.some((keyword) => schema.members?.has(keyword));
  const choices = choicesOf(rules).map(({ text }) => text ?? '');
  const fitsLines = choices.every((choice) => /^\S(.*\S)?$/.test(choice));
  const settings = {
    type: isIndirect || !fitsLines ? '' : typeOf(rules),
    choices,
    default: rules.default,
    isRequired: rules.isRequired,
    isNullable: rules.isNullable || choices.length < (rules.choices?.length ?? 0),
    description: rules.description ?? '',
  };
  return { label: labelOf(rules, isIndirect), settings };
}

/** Lists the fields, each followed by those inside it, and the objects that can get a field. The first of these is the
 * document. A definition that several fields refer to is listed once. @param {Value} root */
export function fieldsOf(root) {
  /** @type {SchemaField[]} */
  const fields = [];
  /** @type {FieldParent[]} */
  const parents = [];
  const seen = new Set();
  /** @param {string[]} steps @param {string[]} path @returns {void} */
  const visit = (steps, path) => {
    const schema = partAt(root, steps);
    if (!schema?.members || seen.has(schema)) return undefined;
    seen.add(schema);
    const properties = schema.members.get('properties')?.members;
    const reference = schema.members.get('$ref')?.text;
    if (!properties && reference?.startsWith('#/')) return visit(stepsOfReference(reference), path);
    if (!properties) return visit([...steps, 'items'], [...path, '*']);
    const parent = { steps, path };
    const { required } = new Rules(root, schema);
    parents.push(parent);
    for (const [name, part] of properties) {
      fields.push({ parent, name, ...describe(new Rules(root, part, required.has(name)), part) });
      visit([...steps, 'properties', name], [...path, name]);
    }
    return undefined;
  };
  visit([], []);
  if (parents[0]?.path.length !== 0) parents.unshift({ steps: [], path: [] });
  return { fields, parents };
}

/** Returns a field's schema with the settings that have changed.
 * @param {Value} schema @param {FieldSettings | undefined} old @param {FieldSettings} wanted */
function withSettings(schema, old, wanted) {
  if (schema.source === 'false' && !wanted.type) return 'false';
  let json = schema.members ? schema.source : '{}';
  /** @param {string} keyword @param {unknown} value undefined removes the keyword */
  const put = (keyword, value) => (json = withField(json, [keyword], JSON.stringify(value)));
  const hasChanged = (/** @type {keyof FieldSettings} */ name) =>
    JSON.stringify(old?.[name]) !== JSON.stringify(wanted[name]);
  const keywords = FIELD_TYPES[wanted.type]?.keywords ?? {};
  if (hasChanged('type')) for (const keyword of OF_TYPE) put(keyword, keywords[keyword]);
  if (keywords.type && (hasChanged('type') || hasChanged('isNullable')))
    put('type', wanted.isNullable ? [keywords.type, 'null'] : keywords.type);
  if (wanted.type === 'choice') put('enum', wanted.isNullable ? [...wanted.choices, null] : wanted.choices);
  if (hasChanged('default')) json = withField(json, ['default'], wanted.default);
  if (hasChanged('description')) put('description', wanted.description || undefined);
  return json;
}

/** Returns the schema with one field set, or removed if `json` is undefined.
 * @param {string} text @param {FieldParent} parent @param {string} name @param {string | undefined} json
 * @param {boolean} isRequired */
export function withProperty(text, { steps }, name, json, isRequired) {
  let result = read(text).members ? text : '{}'; // `true` is a schema too
  const object = partAt(read(result), steps);
  if (!partAt(object, ['properties'])?.members) result = withField(result, [...steps, 'properties'], '{}');
  result = withField(result, [...steps, 'properties', name], json);
  const required = partAt(object, ['required'])?.items ?? [];
  if (required.some((one) => one.text === name) === isRequired) return result;
  const names = required.filter((one) => one.text !== name).map(compact);
  if (isRequired) names.push(JSON.stringify(name));
  return withField(result, [...steps, 'required'], names.length > 0 ? `[${names.join(',')}]` : undefined);
}

/** Returns the schema with a field added or changed. @param {string} text
 * @param {{parent: FieldParent, name: string, settings?: FieldSettings}} field @param {FieldSettings} wanted */
export function withSchemaField(text, { parent, name, settings }, wanted) {
  const schema = partAt(read(text), stepsTo({ parent, name })) ?? read('{}');
  return withProperty(text, parent, name, withSettings(schema, settings, wanted), wanted.isRequired);
}

/** Returns the schema with the top-level fields that only the proposal has.
 * @param {string} text @param {string} proposal */
export function withProposed(text, proposal) {
  const [root, proposed] = [read(text), read(proposal)];
  const [top] = fieldsOf(root).parents;
  const [mine, theirs] = [new Rules(root, root), new Rules(proposed, proposed)];
  let result = text;
  for (const [name, { source }] of theirs.properties ?? []) {
    if (mine.properties?.has(name)) continue;
    result = withProperty(result, top, name, source, mine.required.has(name) || theirs.required.has(name));
  }
  return result;
}
