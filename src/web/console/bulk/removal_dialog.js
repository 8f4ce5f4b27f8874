// The dialog that deletes a collection whole, as `coracle drop --declarations` does. Its name is free afterwards.
//
// That takes several requests. The references go first, and then the documents, while the schema and the unique
// indexes still guard them. Each try reads what is left, so the same button finishes an interrupted one.

import { forgetAll } from '../grid/remembered.js';
import { referencesTo } from '../relations/children.js';
import { readTable } from '../schema/table_saving.js';
import { ActionDialog, VERBATIM } from '../shared/action_dialog.js';
import { documents, listedSchema, load } from '../shared/collections.js';
import { curl } from '../shared/curl.js';
import { announceDeclarations } from '../shared/declarations.js';
import { fill, make, say } from '../shared/dom.js';
import { labelOf } from '../shared/fields.js';
import { count } from '../shared/list.js';
import { here } from '../shared/nodes.js';
import { askText, hasCode, messageOf, pathOf, write } from '../shared/request.js';
import { go, hashOf, route } from '../shared/route.js';
import { Undo } from '../shared/undo_line.js';
import { UndoOutlook } from '../shared/undo_outlook.js';

const HIDDEN_LIST = 'A proxy hides /v1/references, so it is unknown whether other collections refer to this one.';
const HIDDEN_CHILD = 'A collection that your token may not read refers to it. Use a token for all collections.';

/** A request's path after that of the collection. The kind begins the code of its error 404.
 * @typedef {{kind: 'reference' | 'documents' | 'schema' | 'search' | 'index', path: string}} RemovalStep */

/** The schema goes before the indexes, since serial ids need theirs.
 * @param {StoredTable} stored @returns {RemovalStep[]} */
function stepsFor({ text, search, indexes, references }) {
  /** @type {RemovalStep[]} */
  const steps = [];
  for (const { field } of references)
    steps.push({ kind: 'reference', path: `/references/${encodeURIComponent(field)}` });
  steps.push({ kind: 'documents', path: '?drop=true' });
  if (text) steps.push({ kind: 'schema', path: '/schema/current' });
  if (search) steps.push({ kind: 'search', path: '/search/current' });
  for (const { member } of indexes) steps.push({ kind: 'index', path: `/indexes/${encodeURIComponent(member)}` });
  return steps;
}

/** Returns what a collection has, in words. @param {StoredTable} stored @param {number} total of its documents */
function contentsOf({ text, isTable, search, indexes, references }, total) {
  const members = indexes.map(({ member }) => (member === '*' ? 'all text' : member));
  return [
    documents(total),
    text && (isTable ? 'the fields and their rules' : 'the schema'),
    ...references.map(({ field, to }) => `the reference from ${labelOf(field)} to ${to}`),
    indexes.length > 0 && `the ${indexes.length === 1 ? 'index' : 'indexes'} on ${members.join('; ')}`,
    search && 'the ranked search',
  ].filter(Boolean);
}

export class RemovalDialog {
  /** @param {string} collection */
  constructor(collection) {
    this.collection = collection;
    this.noun = listedSchema(collection)?.table ? 'table' : 'collection';
    this.outlook = new UndoOutlook(collection, 'drop');
    this.undo = new Undo(collection, this.outlook);
    /** The requests that are left. @type {RemovalStep[]} */
    this.steps = [];
    this.isDeleted = false;
    this.name = make('input', { ...VERBATIM, required: true });
    this.scope = make('div', { role: 'status' }, 'Loading…');
    this.question = make('label', {}, `Type the ${this.noun} name to confirm`, this.name);
    this.dialog = new ActionDialog(`Delete ${collection}`, `Delete ${this.noun}`, {
      isDanger: true,
      line: () => this.curlLine(),
      act: () => this.remove(),
    });
    const { dialog } = this;
    dialog.mayLeave = () => !dialog.isBusy;
    dialog.hasUnsaved = () => dialog.isBusy;
    dialog.closing.signal.addEventListener('abort', () => this.end());
    dialog.open(this.scope, this.outlook.element, this.question);
    this.look().catch((error) => say(this.scope, messageOf(error)));
  }

  /** The line stops at a refusal, since documents that stay must keep their schema. */
  curlLine() {
    const url = here().url + pathOf(this.collection);
    const request = { method: 'DELETE', options: ['--fail-with-body'] };
    return this.steps.map(({ path }) => curl(url + path, request)).join(' && ');
  }

  /** Shows what a delete would remove now, or why it is refused. Returns whether it is allowed. */
  async look() {
    const { collection, dialog, outlook } = this;
    const { signal } = dialog.closing;
    const [stored, { total }, references] = await Promise.all([
      readTable((method, path) => askText(path, { method, signal }), collection),
      count(collection, [], { signal }),
      referencesTo(collection, signal),
      outlook.renew(),
    ]);
    const children = references?.filter((reference) => reference.collection !== collection);
    if (!children) return this.refuse(make('p', {}, HIDDEN_LIST));
    if (children.length > 0) return this.refuseFor(children);
    if (outlook.hasHiddenReferences) return this.refuse(make('p', {}, HIDDEN_CHILD));

    this.steps = stepsFor(stored);
    dialog.curl.show(this.curlLine());
    const contents = make('ul', {}, ...contentsOf(stored, total).map((text) => make('li', {}, text)));
    const serial = /"x-serial":true/.test(stored.text) && ' Serial ids then continue after the last one.';
    const after = make('p', {}, 'You can use its name again.', serial);
    const other = make('small', {}, `To delete only the documents, choose Empty ${this.noun} instead.`);
    fill(this.scope, make('div', { class: 'effects' }, `This deletes the whole ${this.noun}:`, contents, after, other));
    return true;
  }

  /** @param {import('../shared/declarations.js').Reference[]} references from other collections */
  refuseFor(references) {
    const lines = references.map(({ collection, field }) => {
      const href = hashOf({ collection, query: [['tab', 'schema']] });
      const link = make('a', { href, onclick: () => this.dialog.close() }, collection);
      return make('li', {}, link, ` refers to it by ${labelOf(field)}.`);
    });
    return this.refuse(
      make('ul', {}, ...lines),
      make('p', {}, 'First delete each table in this list, or remove its reference with Edit table.'),
    );
  }

  /** @param {HTMLElement[]} reasons */
  refuse(...reasons) {
    const { dialog } = this;
    const heading = make('p', {}, make('b', {}, `${this.collection} cannot be deleted.`));
    fill(this.scope, make('div', { class: 'effects warning', role: 'alert' }, heading, ...reasons));
    this.question.hidden = dialog.button.hidden = dialog.curl.element.hidden = this.outlook.element.hidden = true;
    dialog.cancel.focus();
    return false;
  }

  async remove() {
    const { collection, dialog, undo } = this;
    if (this.name.value !== collection) throw new Error(`The name does not match. Type ${collection} to confirm.`);
    if (!(await this.look())) return;
    const { steps } = this;
    try {
      for (const step of steps) await this.send(step);
    } catch (error) {
      if (!undo.hasChanged) throw error;
      const advice = `The ${this.noun} may be partly deleted. Try again to delete the rest, or cancel to get the undo.`;
      throw new Error(`${messageOf(error)} ${advice}`);
    }
    this.isDeleted = true;
    forgetAll(collection);
    await load().catch(() => {}); // the next view must not list it
    dialog.close();
    if (route().collection === collection) go({ view: 'data', query: [] });
  }

  /** @param {RemovalStep} step */
  async send({ kind, path }) {
    await write('DELETE', pathOf(this.collection) + path, { change: this.undo.change }).catch((error) => {
      if (!hasCode(error, `${kind}_not_found`)) throw error; // the response to an earlier try may have been lost
    });
  }

  end() {
    const { collection, noun, undo } = this;
    if (this.isDeleted) undo.tell(`Deleted the ${noun} ${collection}.`);
    else if (undo.hasChanged) {
      undo.tell(`The ${noun} ${collection} may be partly deleted.`);
      announceDeclarations();
    }
  }
}
