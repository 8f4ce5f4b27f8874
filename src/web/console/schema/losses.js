// What a change of a schema takes away, apart from fields: the digits and zones of times, and the rules that go
// with a type or with the whole schema. It uses neither the DOM nor the network.

import { read, stepsIn } from '../shared/json.js';
import { keywordsOf, otherRulesOf, settingsOf } from './field_settings.js';
import { fieldsOf } from './schema_fields.js';

/** @typedef {import('./table_draft.js').Row} Row */
/** @typedef {import('./table_draft.js').TableDraft} TableDraft */
/** With a `verb`, stored values are lost. @typedef {{title: string, text: string, verb?: string}} Consequence */

/** What a reference does to a document whose parent is deleted. @type {Record<string, string>} */
const ON_DELETE = {
  refuse: 'is refused while documents of TABLE refer to it',
  cascade: 'also deletes the documents of TABLE that refer to it',
  null: 'sets this field to null in the documents of TABLE that refer to it',
};

/** Returns how many digits of a second the times at a path keep, or undefined if it has no times.
 * @param {Value} root @param {string[]} path in a document, with * for the elements of an array */
function digitsAt(root, path) {
  let keywords = keywordsOf(root, root);
  for (const step of path) {
    const next = keywords.get('properties')?.members?.get(step) ?? keywords.get('items') ??
      keywords.get('additionalProperties');
    if (!next) return undefined;
    keywords = keywordsOf(root, next);
  }
  // A time may be one of several alternatives.
  const others = (keywords.get('anyOf') ?? keywords.get('oneOf'))?.items ?? [];
  const time = [keywords, ...others.map((one) => keywordsOf(root, one))]
    .find((one) => one.get('format')?.text === 'date-time');
  return time && Number(time.get('x-digits')?.source ?? 3);
}

/** A node's dry run names the paths that a filling changes, but not why. So this finds those that become times, or
 * keep fewer digits.
 * @param {string} before the stored schema, or '' unless that is a table @param {string} after
 * @param {string[]} filling as JSON pointers
 * @param {(name: string) => string | undefined} oldNameOf a top-level field; undefined if it has no values to lose
 * @returns {Consequence[]} */
export function convertedTimes(before, after, filling, oldNameOf = (name) => name) {
  const [oldRoot, root] = [read(before || '{}'), read(after)];
  return filling.map(stepsIn).flatMap((path) => {
    const [digits, oldName] = [digitsAt(root, path), oldNameOf(path[0])];
    if (!digits || oldName === undefined) return [];
    const oldDigits = digitsAt(oldRoot, [oldName, ...path.slice(1)]);
    if (oldDigits && oldDigits <= digits) return [];
    const unit = digits === 3 ? 'milliseconds' : 'microseconds';
    const text = `Stored times become UTC with ${unit}. Any further digits and their own time zones are lost.`;
    return { title: `Convert the times in ${path.join('.')}`, text, verb: 'Convert' };
  });
}

/** @param {TableDraft} draft @param {Row} row @param {FieldInput} stored @returns {Generator<Consequence>} */
function* changedReferenceOf(draft, row, stored) {
  const { input } = row;
  if (stored.to && stored.to !== row.parent) {
    const text = `Its values need no longer be ids of ${stored.to}, and a delete there ignores this field.`;
    yield { title: `End the reference from ${stored.name} to ${stored.to}`, text };
  }
  // A field's first reference takes nothing away if it only refuses.
  if (row.parent && row.hasChanged('to', 'onDelete') && (stored.to || input.onDelete !== 'refuse')) {
    const effect = ON_DELETE[input.onDelete].replace('TABLE', draft.name);
    const text = `From now on, deleting a document of ${row.parent} ${effect}.`;
    yield { title: `Change what a delete in ${row.parent} does`, text };
  }
}

/** Returns the rules that a stored field loses, although it stays.
 * @param {TableDraft} draft @param {Row} row @returns {Generator<Consequence>} */
function* lostRulesOf(draft, row) {
  const { stored, input, settings } = row;
  if (!stored) return;
  yield* changedReferenceOf(draft, row, stored);
  if (stored.isUnique && !input.isUnique)
    yield { title: `Allow duplicates in ${stored.name}`, text: 'Its index stays, but is no longer unique.' };
  if (!row.hasChanged('type')) return;

  const schema = read(draft.schemaOfRow(row, [], stored.name));
  const kept = otherRulesOf(draft.root, schema);
  const lost = row.otherRules.filter((rule) => !kept.includes(rule));
  const text = [
    lost.length > 0 && `These rules of its JSON are removed: ${lost.join(', ')}.`,
    settings.type === 'choice' && 'Its list of choices is removed.',
    settings.timestamp && !settingsOf(draft.root, schema).timestamp && 'Coracle no longer sets its time.',
    !settings.timestamp && stored.default && !input.default && `Its default ${stored.default} is removed.`,
  ].filter(Boolean).join(' ');
  if (text) yield { title: `Change the type of ${stored.name}`, text };
}

/** @param {TableDraft} draft @returns {Generator<Consequence>} */
export function* lostRules(draft) {
  if (draft.storedIds === 'serial' && draft.ids !== 'serial')
    yield { title: 'End the serial ids', text: 'New documents are no longer numbered 1, 2, 3.' };
  for (const row of draft.fields) yield* lostRulesOf(draft, row);
}

/** Returns a sentence for each thing that a table gives to its documents. @param {string} text its schema */
export function lostWithTable(text) {
  const { fields } = fieldsOf(read(text));
  /** @param {(settings: import('./field_settings.js').FieldSettings) => unknown} has */
  const names = (has) => fields.filter(({ settings }) => has(settings))
    .map(({ parent, name }) => [...parent.path, name].join('.')).join(', ');
  const [times, defaults] = [names((one) => one.timestamp), names((one) => one.default)];
  return [
    names((one) => one.isSerial) && 'Serial ids end: a new document without an id gets a generated text.',
    times && `These times are no longer set: ${times}.`,
    defaults && `These fields no longer get their defaults: ${defaults}.`,
  ].filter(Boolean);
}
