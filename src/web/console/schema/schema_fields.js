// The fields of a JSON Schema, also the nested ones, as a list and a form show them, and changes to one of them.

import { Rules, stepsOfReference } from '../shared/form_schema.js';
import { compact, partAt, read, withField } from '../shared/json.js';
import { FIELD_TYPES, settingsOf, withSettings } from './field_settings.js';

/** @typedef {import('./field_settings.js').FieldSettings} FieldSettings */
/** `steps` lead to an object's schema, and `path` to such an object in a document.
 * @typedef {{steps: string[], path: string[]}} FieldParent */
/** @typedef {{parent: FieldParent, name: string, label: string, isRequired: boolean,
 *   settings: FieldSettings}} SchemaField */

/** Returns the steps to a field's own schema. @param {{parent: FieldParent, name: string}} field */
export const stepsTo = ({ parent, name }) => [...parent.steps, 'properties', name];

/** @param {Rules} rules @param {FieldSettings} settings */
function labelOf(rules, { type, isSerial }) {
  const choices = rules.choices?.filter(({ source }) => source !== 'null');
  if (choices) return `One of ${choices.map((one) => one.text || compact(one)).join(', ')}`;
  if (type) return isSerial ? 'Serial' : FIELD_TYPES[type].label;
  return rules.types.map((name) => FIELD_TYPES[name]?.label ?? name).join(' / ') || 'See the JSON';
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
      const settings = settingsOf(root, part);
      const label = labelOf(new Rules(root, part), settings);
      fields.push({ parent, name, label, isRequired: required.has(name), settings });
      visit([...steps, 'properties', name], [...path, name]);
    }
    return undefined;
  };
  visit([], []);
  if (parents[0]?.path.length !== 0) parents.unshift({ steps: [], path: [] });
  return { fields, parents };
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
 * @param {{parent: FieldParent, name: string}} field @param {Partial<FieldSettings>} changes */
export function withSchemaField(text, field, changes, isRequired = false) {
  const root = read(text);
  const json = withSettings(root, partAt(root, stepsTo(field)) ?? read('{}'), changes);
  return withProperty(text, field.parent, field.name, json, isRequired);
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
