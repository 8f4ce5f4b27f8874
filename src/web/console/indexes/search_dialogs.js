// The dialogs that declare, change and remove a collection's ranked search.

import { ActionDialog, VERBATIM } from '../shared/action_dialog.js';
import { curl } from '../shared/curl.js';
import { make } from '../shared/dom.js';
import { suggestFields } from './field_suggestions.js';
import { here } from '../shared/nodes.js';
import { tell } from '../shared/notices.js';
import { hasCode, write } from '../shared/request.js';
import { searchPath } from '../shared/search.js';
import { unchanged } from '../shared/stored.js';
import { Undo } from '../shared/undo_line.js';

const FIELDS_MAX = 16;
const WEIGHT_MAX = 100;

/** @param {unknown} error of a write on condition that the search is as the dialog has found it */
function explainChange(error) {
  if (!hasCode(error, 'precondition_failed')) throw error;
  throw new Error('Somebody else has changed the search, so nothing was written. Close this dialog to see it.');
}

/** The inputs for the fields and their weights. The next row appears when the last one is filled.
 * @param {string} collection @param {[string, number][]} given */
function weightInputs(collection, given) {
  const suggestions = suggestFields(collection);
  const rows = Array.from({ length: FIELDS_MAX }, (_, n) => {
    const [value, weighs] = given[n] ?? ['', 1];
    const path = make('input', {
      ...{ ...VERBATIM, list: suggestions.id, value },
      ...{ 'aria-label': `Field ${n + 1}`, placeholder: n === 0 ? 'field' : 'next field' },
    });
    const weight = make('input', {
      ...{ type: 'number', min: 1, max: WEIGHT_MAX, value: weighs, required: true },
      'aria-label': `Weight ${n + 1}`,
    });
    return { path, weight, element: make('div', { class: 'weighted' }, path, weight) };
  });
  const reveal = () => {
    const last = rows.findLastIndex(({ path }) => path.value !== '');
    for (const [n, { path, weight, element }] of rows.entries()) {
      element.hidden = n > last + 1;
      weight.disabled = path.value === '';
    }
  };
  reveal();
  const element = make(
    'fieldset',
    { oninput: reveal },
    make('legend', {}, 'Fields and weights'),
    ...rows.map((row) => row.element),
    suggestions,
    make('small', {}, 'A word in a field of weight 3 counts three times. Empty a field to remove it.'),
  );
  /** @returns {[string, number][]} */
  const value = () =>
    rows.flatMap(({ path, weight }) => (path.value.trim() ? [[path.value.trim(), Number(weight.value)]] : []));
  return { element, value };
}

/** @param {string} collection @param {Search | undefined} search the one that it has now */
export function openSearchDeclaration(collection, search) {
  const path = searchPath(collection);
  const fields = weightInputs(collection, Object.entries(search?.fields ?? {}));
  const value = search?.language === 'none' ? '' : search?.language;
  const language = make('input', { ...VERBATIM, value, placeholder: 'Optional, such as english' });
  const json = () =>
    JSON.stringify({
      fields: Object.fromEntries(fields.value()),
      language: language.value.trim().toLowerCase() || 'none',
    });
  const effect = 'New weights apply at once. With other fields or another language, searches wait for a new index.';
  new ActionDialog(`Ranked search of ${collection}`, search ? 'Change search' : 'Make search', {
    line: () => curl(here().url + path, { method: 'PUT', json: json() }),
    act: async (dialog) => {
      const repeated = fields.value().find(([name], n, all) => all.findIndex(([other]) => other === name) < n);
      if (repeated) throw new Error(`The field ${repeated[0]} is named twice. Empty one of the two.`);
      const undo = new Undo(collection);
      await write('PUT', path, { json: json(), headers: unchanged(search), change: undo.change }).catch(explainChange);
      dialog.close();
      if (search) undo.tell('Changed the ranked search.');
      else tell('Made the ranked search.');
    },
  }).open(fields.element, make('label', {}, 'Language', language), search && make('small', {}, effect));
}

/** @param {string} collection @param {Search} search */
export function openSearchRemoval(collection, search) {
  const path = searchPath(collection);
  new ActionDialog('Remove the ranked search', 'Remove search', {
    isDanger: true,
    line: () => curl(here().url + path, { method: 'DELETE' }),
    act: async (dialog) => {
      const undo = new Undo(collection);
      await write('DELETE', path, { headers: unchanged(search), change: undo.change }).catch((error) => {
        if (!hasCode(error, 'search_not_found')) explainChange(error); // an earlier try's response may have been lost
      });
      dialog.close();
      undo.tell('Removed the ranked search.');
    },
  }).open(make('p', {}, `From then on, every request that searches ${collection} with match fails.`));
}
