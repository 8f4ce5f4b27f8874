// The dialog that empties a collection by a drop, which keeps its declarations. A drop has no actions, so any child in
// another collection refuses it.

import { referencesTo } from '../relations/children.js';
import { askReads } from '../relations/names.js';
import { ActionDialog, VERBATIM } from '../shared/action_dialog.js';
import { documents, listedSchema, reloadCounts } from '../shared/collections.js';
import { curl } from '../shared/curl.js';
import { button, fill, make } from '../shared/dom.js';
import { Fields, labelOf } from '../shared/fields.js';
import { here } from '../shared/nodes.js';
import { hasCode, pathOf, write } from '../shared/request.js';
import { may } from '../shared/rights.js';
import { hashOf } from '../shared/route.js';
import { Undo } from '../shared/undo_line.js';
import { UndoOutlook } from '../shared/undo_outlook.js';
import { withDialogs } from '../frame/with_dialogs.js';

/** @typedef {import('../shared/declarations.js').Reference} Reference */

/** Returns the references that have children, with their number. @param {string} name @param {AbortSignal} signal */
async function obstaclesOf(name, signal) {
  const references = (await referencesTo(name, signal))?.filter(({ collection }) => collection !== name) ?? [];
  if (references.length === 0) return [];
  const reads = references.map(({ collection, field }) =>
    ({ path: collection, filter: { $has: { one: name, by: field } }, limit: 0 }));
  return (await askReads(reads, signal))
    .map(({ members }, n) => ({ ...references[n], count: Number(members?.get('count')?.source) }))
    .filter(({ count }) => count > 0);
}

/** @param {string} name @param {(Reference & {count: number})[]} obstacles @param {ActionDialog} dialog */
function dropRefusal(name, obstacles, dialog) {
  const lines = obstacles.map(({ collection, field, count }) => {
    const href = hashOf({ collection, query: [[`${field}:isNull`, 'false']] });
    const link = make('a', { href, onclick: () => dialog.close() }, `${documents(count)} of ${collection}`);
    return make('li', {}, link, ` by ${labelOf(field)}`);
  });
  const deleteAll = () => {
    dialog.close();
    withDialogs(({ ChangeDialog }) => new ChangeDialog(new Fields(name), 'delete', { filters: [] }));
  };
  const canDelete = obstacles.every((one) => one.on_delete !== 'refuse' && may('write', one.collection));
  const offer = canDelete ? [', or ', button('let the references do that', deleteAll, { class: 'link' })] : [];
  return make(
    'div',
    { class: 'effects warning', role: 'alert' },
    make('p', {}, make('b', {}, `${name} cannot be emptied`), ', because these refer to it:'),
    make('ul', {}, ...lines),
    make('p', {}, 'Emptying never changes other collections. Delete or change them first', ...offer, '.'),
  );
}

/** @param {string} collection @param {number | undefined} count */
export function openDrop(collection, count) {
  const path = `${pathOf(collection)}?drop=true`;
  const name = make('input', { ...VERBATIM, required: true });
  const noun = listedSchema(collection)?.table ? 'table' : 'collection';
  const kept = noun === 'table' ? 'The table stays, with its fields and indexes.' : 'Any schema and indexes stay.';
  const scope = make('div', {}, `${count === undefined ? 'All documents' : documents(count)} will be deleted. ${kept}`);
  const question = make('label', {}, `Type the ${noun} name to confirm`, name);
  const outlook = new UndoOutlook(collection, 'drop');
  const undo = new Undo(collection, outlook);
  const showObstacles = async () => {
    const obstacles = await obstaclesOf(collection, dialog.closing.signal).catch(() => []); // the node still decides
    if (obstacles.length === 0) return;
    fill(scope, dropRefusal(collection, obstacles, dialog));
    question.hidden = dialog.button.hidden = dialog.curl.element.hidden = true;
    dialog.cancel.focus();
  };
  const dialog = new ActionDialog(`Empty ${collection}`, `Empty ${noun}`, {
    isDanger: true,
    line: () => curl(here().url + path, { method: 'DELETE' }),
    act: async () => {
      if (name.value !== collection) throw new Error(`The name does not match. Type ${collection} to confirm.`);
      await outlook.ready;
      await write('DELETE', path, { change: undo.change }).catch((error) => {
        if (hasCode(error, 'still_referenced')) showObstacles();
        throw error;
      });
      dialog.close();
      undo.show(`Emptied ${collection}.`);
      reloadCounts();
    },
  });
  outlook.update();
  showObstacles();
  dialog.open(scope, outlook.element, question);
}
