// Puts a node's check of the documents against a schema into words, and chooses the declaration that can follow it.

import { make } from '../shared/dom.js';
import { stepsIn } from '../shared/json.js';
import { hashOf } from '../shared/route.js';
import { counted, written } from '../shared/written.js';

/** @typedef {{collection: string, strict?: true, table?: true, checked: number, violations: number,
 *   documents: {id: string, rule: string, detail: string}[], incomplete?: number, filling?: string[],
 *   removed_values?: Record<string, number>, ignored?: string[], warnings?: string[]}} SchemaCheck */
/** The text of a button, and the query with which it sends the schema. @typedef {{verb: string, query: string}} Step */

export const CHECK = { verb: 'Check the documents', query: 'dry_run=true' };
export const FILL = { verb: 'Declare and fill', query: 'existing=fill' };
export const KEEP = { verb: 'Declare it anyway', query: 'existing=keep' };
const DECLARE = { verb: 'Declare schema', query: '' };
const REMOVAL_FROM_TABLE = 'To remove or rename a field with its values, discard this draft, and use "Edit table".';
const REMOVAL_FROM_SCHEMA = 'To remove a field that documents have, first declare it as optional. ' +
  'Then remove it from the documents with "Change all", and last from the schema.';

/** @param {string[]} pointers of the fields that a filling changes */
export const filledFields = (pointers) =>
  pointers.map((pointer) => stepsIn(pointer).join('.') || 'any field').join(', ');

/** @param {string} collection @param {{id: string, other_id?: string, detail?: string}[]} documents */
export function documentList(collection, documents) {
  // Another window keeps this list in view. With an opener it inherits the token.
  const link = (/** @type {string} */ id) =>
    make('a', { href: hashOf({ collection, id, query: [] }), target: '_blank', rel: 'opener' }, id);
  const items = documents.map(({ id, other_id, detail = '' }) =>
    make('li', {}, link(id), ...(other_id && !detail ? [' has the same value as ', link(other_id)] : [` ${detail}`])));
  return make('ul', { class: 'refused-documents' }, ...items);
}

/** @param {SchemaCheck} check @param {boolean} mayKeep false if the node has refused that already */
export function stepAfter({ violations, incomplete, strict, table, documents }, mayKeep) {
  if (violations === 0) return incomplete ? FILL : DECLARE;
  const isBinding = (/** @type {{rule: string}} */ { rule }) =>
    (strict && ['additionalProperties', 'type', 'format'].includes(rule)) || (table && rule === 'enum');
  // One request cannot both keep wrong documents and fill the others.
  return mayKeep && !incomplete && !documents.some(isBinding) ? KEEP : CHECK;
}

/** @param {SchemaCheck} check @param {Step} next @param {boolean} hasRemovals */
function adviceOn({ table, documents }, next, hasRemovals) {
  const breaks = (/** @type {string} */ name) => documents.some(({ rule }) => rule === name);
  const advice = [];
  if (table && breaks('required')) advice.push('A new field needs a default, or must be nullable or optional.');
  if (hasRemovals && breaks('additionalProperties'))
    advice.push(table ? REMOVAL_FROM_TABLE : REMOVAL_FROM_SCHEMA);
  if (next === KEEP) advice.push('If you declare it anyway, they stay, and each must fit when it is next written.');
  return advice.join(' ') || 'Correct them, or the schema.';
}

/** @param {SchemaCheck} check @param {Step} next @param {boolean} hasRemovals whether the draft removes fields
 * @returns {HTMLElement[]} */
export function reportOf(check, next, hasRemovals) {
  const { collection, checked, violations, documents, incomplete, filling = [], warnings = [] } = check;
  const all = counted(checked, 'document');
  const losses = Object.entries(check.removed_values ?? {})
    .map(([name, count]) => `The backfill deletes ${counted(count, 'value')} of ${name}.`);
  const notes = [...losses, ...warnings].map((warning) => make('p', { class: 'warning' }, warning));
  if (violations > 0) {
    const list = documentList(collection, documents);
    const summary = make('b', { class: 'wrong' }, `It rejects ${written(violations)} of ${all}.`);
    return [make('p', {}, summary, ` ${adviceOn(check, next, hasRemovals)}`), ...notes, list];
  }
  const fit = checked > 0 ? `It fits the ${all}.` : 'It is valid.';
  const change = incomplete
    ? ` The backfill changes fields in ${counted(incomplete, 'document')}: ${filledFields(filling)}.`
    : '';
  return [make('p', {}, make('b', {}, 'The schema is not declared yet.'), ` ${fit}${change}`), ...notes];
}
