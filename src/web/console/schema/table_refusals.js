// Puts a node's refusals of a table into the panel's words, each at the field that it is about.

import { stepsIn } from '../shared/json.js';
import { counted, written } from '../shared/written.js';

/** @typedef {import('./table_draft.js').TableDraft} TableDraft */

export const CHANGED =
  'The stored table has changed meanwhile. The panel now shows it with your changes. Check it, and save again.';

export class Refused extends Error {
  /** @param {TableRefusal[]} refusals */
  constructor(...refusals) {
    super(refusals.map(({ text }) => text).join(' '));
    this.refusals = refusals;
  }
}

/** @param {TableDraft} draft @param {string} name of a field, in the schema that was sent or in a document */
function placeOf({ fields }, name) {
  if (name === 'id') return name;
  return fields.find((row) => name === (row.interimName || row.input.name)) ??
    fields.find((row) => name === row.stored?.name);
}

/** @param {TableRefusal['place']} place @param {string} rule that a document breaks */
function adviceOn(place, rule) {
  if (!place) return 'Change them, or add the fields that they have.';
  if (typeof place === 'string') return 'Stored ids cannot change, so choose a kind that fits them.';
  if (rule === 'required' && place.timestamp) return 'Coracle invents no times for them, so make the field optional.';
  if (rule === 'required') return 'Give the field a default, or make it optional.';
  return 'Their values are not converted. Change them, or this field.';
}

/** @param {TableDraft} draft
 * @param {{violations: number, checked: number, documents: {id: string, path: string, rule: string}[]}} report
 * @returns {TableRefusal[]} */
export function violationsIn(draft, { violations, checked, documents }) {
  const ownPlace = (/** @type {{path: string}} */ { path }) => placeOf(draft, stepsIn(path)[0]);
  const summary = `The table would reject ${written(violations)} of ${counted(checked, 'document')}.`;
  return [...new Set(documents.map(ownPlace))].map((place) => {
    const own = documents.filter((one) => ownPlace(one) === place);
    return { place, text: `${summary} ${adviceOn(place, own[0].rule)}`, documents: own };
  });
}

/** @param {TableStep} step @param {TableRefusal['documents']} documents @returns {TableRefusal} */
export function duplicatesAt({ row }, documents) {
  const text = 'Some documents have the same value. Change them, or allow duplicates.';
  return { place: row, input: 'isUnique', text, documents };
}

/** @param {TableDraft} draft @param {TableStep} step @param {any} cause its request's error, or that of its dry run
 * @returns {TableRefusal[]} */
export function refusalsOf(draft, step, cause) {
  if (cause instanceof Refused) return cause.refusals;
  const { code, body, message } = cause;
  const place = step.row;
  if (code === 'precondition_failed') return [{ text: CHANGED }];
  if (code === 'documents_violate_schema') return violationsIn(draft, body);
  if (code === 'not_unique' && step.kind === 'unique') return [duplicatesAt(step, body.documents)];
  if (code === 'documents_violate_reference') {
    const text = `In ${counted(body.orphans, 'document')}, this field is no id of ${place?.parent}. ` +
      'Correct the values, or add what they refer to.';
    return [{ place, input: 'to', text, documents: body.documents }];
  }
  if (code === 'invalid_schema') {
    const [keyword, name] = stepsIn(body.path ?? '').slice(draft.top.length);
    return [{ place: keyword === 'properties' ? placeOf(draft, name) : undefined, text: message }];
  }
  return [{ place, text: message, cause }];
}
