// The panel that creates and changes a table. table_draft.js holds what the user has entered, and table_saving.js
// stores it. This file only shows both.

import { VERBATIM } from '../shared/action_dialog.js';
import { collectionNames } from '../shared/collections.js';
import { announceDeclarations } from '../shared/declarations.js';
import { Dialog } from '../shared/dialog.js';
import { button, fill, make, say, set } from '../shared/dom.js';
import { iconButton } from '../shared/icons.js';
import { tell } from '../shared/notices.js';
import { askText, leaderLink, messageOf, newKey } from '../shared/request.js';
import { may, rights } from '../shared/rights.js';
import { go } from '../shared/route.js';
import { Undo } from '../shared/undo_line.js';
import { UndoOutlook } from '../shared/undo_outlook.js';
import { counted } from '../shared/written.js';
import { captioned, FieldRow, selectOf } from './field_row.js';
import { documentList } from './schema_check.js';
import { proposalFor } from './schema_requests.js';
import { TableDraft } from './table_draft.js';
import { Refused } from './table_refusals.js';
import { loadDraft, TableSaving } from './table_saving.js';

/** @typedef {import('./table_draft.js').Row} Row */

const IDS = [
  ['serial', 'Serial: 1, 2, 3, …'],
  ['string', 'Text, generated unless you give one'],
  ['integer', 'An integer that you give'],
];
const UNDO = 'Afterwards you get the command that undoes this. It works as long as a node’s history has the values.';
const HEADINGS = ['', 'Field', 'Type', 'Default', 'Required', 'Unique'];

/** @param {WholeChange} [change] of which its writes are a part @returns {import('./table_saving.js').Send} */
const senderOf = (change) => (method, path, body, headers) =>
  askText(path, { method, body, change, headers: { ...headers, ...(body && { 'Content-Type': 'application/json' }) } });
const send = senderOf();

/** @param {string} table @param {import('./table_saving.js').Consequence[]} consequences
 * @param {UndoOutlook} outlook @returns {Promise<boolean>} */
function confirmChanges(table, consequences, outlook) {
  const window = new Dialog(`Save the changes to ${table}?`, 'transfer consequences');
  const verb = consequences.find((one) => one.verb)?.verb;
  const hasLoss = verb !== undefined;
  if (hasLoss) outlook.renew();
  return new Promise((resolve) => {
    const agree = () => {
      resolve(true);
      window.close();
    };
    window.closing.signal.addEventListener('abort', () => resolve(false));
    const back = window.cancelButton('Go back');
    const proceed = button(hasLoss ? `${verb} and save` : 'Save changes', agree, { class: hasLoss ? 'danger' : 'main' });
    window.open(
      make('ul', {}, ...consequences.map(({ title, text }) =>
        make('li', {}, make('b', {}, title), make('p', {}, text)))),
      hasLoss && make('small', {}, UNDO),
      hasLoss && outlook.element,
      make('footer', { class: 'actions' }, proceed, back));
    back.focus(); // a second Enter does no harm
  });
}

export class TablePanel {
  /** @param {Dialog} window @param {TableDraft} draft */
  constructor(window, draft) {
    this.window = window;
    this.draft = draft;
    this.creates = draft.isNew;
    /** @type {'editing' | 'checking' | 'storing'} */
    this.phase = 'editing';
    this.hasWritten = false;
    this.isSaved = false;
    /** Why the last save has failed. @type {string | undefined} */
    this.failure = undefined;
    this.outlook = new UndoOutlook(draft.name, 'patch');
    /** A new table has no earlier state to go back to. */
    this.undo = this.creates ? undefined : new Undo(draft.name, this.outlook);
    this.saving = new TableSaving(senderOf(this.undo?.change ?? { id: newKey() }), draft);
    /** @type {Map<Row, FieldRow>} */
    this.views = new Map();
    /** @type {Row | undefined} */
    this.dragged = undefined;

    this.name = make('input', { ...VERBATIM, 'data-key': 'table', maxlength: 128, placeholder: 'Such as customers' });
    this.name.addEventListener('input', () => this.takeName());
    this.nameRow = make('div', { role: 'group', hidden: !draft.isNew },
      captioned('Table name', this.name), make('div', { class: 'refusals' }));
    this.notice = make('p', { class: 'warning' });
    this.idRow = make('div', { class: 'field-row', role: 'group', 'aria-label': 'Field id' });
    this.list = make('div');
    this.others = make('small');
    this.add = iconButton('plus', 'Add field', () => this.addField());
    this.addTimes = button('Add created and updated times', () => this.addTimestamps());
    const headings = make('div', { class: 'field-row headings', 'aria-hidden': true },
      ...HEADINGS.map((text) => make('small', {}, text)));
    this.inputs = make('fieldset', {}, this.notice, this.nameRow,
      make('div', { class: 'field-rows' }, headings, this.idRow, this.list),
      make('div', { class: 'actions' }, this.add, this.addTimes), this.others);
    this.state = make('div', { class: 'state', role: 'status' });
    this.saveButton = button('', () => this.save(), { class: 'main' });
  }

  get isStoring() {
    return this.phase === 'storing';
  }

  show() {
    const { window, draft } = this;
    window.hasUnsaved = () => draft.isDirty || this.isStoring;
    window.mayLeave = () => this.mayLeave();
    window.closing.signal.addEventListener('abort', () => this.isStoring || this.end());
    window.element.addEventListener('keydown', (event) => this.handleKey(event));
    // This comes before a row's own listener, which may replace the control.
    this.inputs.addEventListener('input', ({ target }) => {
      this.clearRefusals(/** @type {Element} */ (target).closest('[role=group]') ?? this.inputs);
    }, { capture: true });
    const footer = make('footer', { class: 'actions' }, this.saveButton, window.cancelButton());
    window.element.append(make('div', { class: 'inputs' }, this.inputs), this.state, footer);
    if (draft.rows.length === 0) draft.add();
    this.draw();
    if (draft.isNew) this.name.focus();
  }

  mayLeave() {
    if (!this.isStoring) return !this.draft.isDirty || this.window.askToDiscard(this.state);
    const close = button('Close the panel', () => this.window.close(), { class: 'link' });
    fill(this.state, 'Saving cannot be stopped, and continues as long as this page is open. ', close);
    close.focus();
    return false;
  }

  /** Enter in a name leads to the next one, since a table is rarely complete then. @param {KeyboardEvent} event */
  handleKey({ key, ctrlKey, metaKey, isComposing, target }) {
    if (key !== 'Enter' || isComposing) return;
    const names = [this.name, ...this.draft.rows.flatMap((row) => this.viewOf(row).control('name') ?? [])];
    const place = names.findIndex((one) => one === target);
    if (ctrlKey || metaKey) this.save();
    else if (place === names.length - 1) this.addField();
    else if (place >= 0) names[place + 1].focus();
  }

  // ---- Editing ----

  /** A reference needs write permission on its parents too. */
  parents() {
    return [...new Set([...collectionNames(), this.draft.name])].filter((name) => name && may('write', name));
  }

  /** References to the new table itself follow its name. */
  takeName() {
    const { draft } = this;
    const before = draft.name;
    draft.name = this.name.value.trim();
    for (const row of draft.rows.filter(({ input }) => input.type === 'reference')) {
      if (before && row.input.to === before && !collectionNames().includes(before)) row.input.to = draft.name;
      this.viewOf(row).draw();
    }
  }

  addField() {
    const last = this.draft.rows.at(-1);
    const row = last?.isBlank ? last : this.draft.add();
    this.draw();
    this.viewOf(row).control('name')?.focus();
    this.add.scrollIntoView({ block: 'nearest' });
  }

  missingTimestamps() {
    const taken = this.draft.fields.flatMap((row) => [row.timestamp, row.input.name]);
    return ['created', 'updated'].filter((name) => !taken.includes(name));
  }

  /** Old documents have no times to give, so only an empty table can require them. */
  addTimestamps() {
    for (const name of this.missingTimestamps())
      this.draft.add({ name, type: 'time', default: name, isRequired: this.draft.documents === 0 });
    this.add.focus();
    this.draw();
  }

  /** A stored field stays in the list, so that the user can keep it after all. @param {Row} row */
  toggleRemoval(row) {
    if (row.stored) row.isRemoved = !row.isRemoved;
    else this.draft.rows = this.draft.rows.filter((other) => other !== row);
    this.clearRefusals(this.viewOf(row).element);
    this.draw();
    if (!row.stored) this.add.focus();
  }

  /** @param {Row} row @param {number} place */
  move(row, place) {
    const { rows } = this.draft;
    if (place < 0 || place >= rows.length || this.phase !== 'editing') return;
    rows.splice(place, 0, ...rows.splice(rows.indexOf(row), 1));
    this.draw();
  }

  // ---- Drawing ----

  /** @param {Row} row */
  viewOf(row) {
    const known = this.views.get(row);
    if (known) return known;
    const view = new FieldRow(this, row);
    view.element.addEventListener('dragstart', ({ target, dataTransfer }) => {
      if (!(target instanceof HTMLElement && target.draggable)) return; // selected text can be dragged too
      this.dragged = row;
      dataTransfer?.setDragImage(view.element, 0, 0);
    });
    view.element.addEventListener('dragover', (event) => this.dragged && event.preventDefault());
    view.element.addEventListener('dragend', () => (this.dragged = undefined));
    view.element.addEventListener('drop', () => {
      if (this.dragged) this.move(this.dragged, this.draft.rows.indexOf(row));
      this.dragged = undefined;
    });
    this.views.set(row, view);
    return view;
  }

  draw() {
    const { draft } = this;
    const views = draft.rows.map((row) => this.viewOf(row));
    for (const view of views) view.draw();
    const focused = document.activeElement;
    fill(this.list, ...views.map(({ element }) => element));
    if (focused instanceof HTMLElement) focused.focus();

    const unchanged = draft.properties.has('id') ? 'As in the JSON' : 'Any, generated unless you give one';
    const kinds = draft.isNew || draft.storedIds ? IDS : [['', unchanged], ...IDS];
    const ids = selectOf(kinds, draft.ids, { 'data-key': 'ids' });
    ids.addEventListener('input', () => (draft.ids = ids.value));
    fill(this.idRow, make('code', {}, 'id'), captioned('Kind of ids', ids), make('div', { class: 'refusals' }));

    this.name.readOnly = !draft.isNew;
    this.addTimes.hidden = this.missingTimestamps().length === 0;
    say(this.saveButton, draft.isNew ? 'Create table' : 'Save table');
    this.drawNotes();
  }

  drawNotes() {
    const { stored, isNew, name, rows } = this.draft;
    this.notice.hidden = isNew || (stored.isTable && !stored.isUnfinished);
    say(this.notice, stored.isUnfinished
      ? 'The backfill of this table was interrupted, or is still running. Saving finishes it.'
      : `Saving makes ${name} a table, which refuses unknown fields in documents and queries.`);
    const hasRow = (/** @type {string} */ path) => rows.some((row) => row.stored?.name === path);
    const indexes = stored.indexes.filter(({ unique, member }) => unique && !hasRow(member));
    const others = [
      ...indexes.map(({ member }) => `${member} is unique`),
      ...stored.references.filter(({ field }) => !hasRow(field)).map(({ field, to }) => `${field} refers to ${to}`),
    ];
    say(this.others, others.length > 0 ? `Also declared: ${others.join('; ')}.` : '');
  }

  /** @param {Element} part of the panel */
  clearRefusals(part) {
    for (const list of part.querySelectorAll('.refusals')) fill(list);
    for (const control of part.querySelectorAll('[aria-invalid]'))
      set(control, { 'aria-invalid': undefined, 'aria-describedby': undefined });
  }

  /** @param {TableRefusal['place']} place */
  elementAt(place) {
    if (typeof place === 'string') return place === 'id' ? this.idRow : this.nameRow;
    return place && this.draft.rows.includes(place) ? this.viewOf(place).element : undefined;
  }

  /** @param {TableRefusal[]} refusals */
  showRefusals(refusals) {
    const { done } = this.saving;
    let outcome = this.hasWritten ? 'Saving did not finish.' : 'Nothing was changed.';
    if (done.length > 0) outcome = `Already stored: ${done.join('; ')}. Save again to store the rest.`;
    const isMarked = refusals.some(({ place }) => this.elementAt(place));
    fill(this.state, make('p', { class: 'wrong' }, isMarked && 'Correct what is marked above. ', outcome));
    for (const [n, { place, input, text, documents, cause }] of refusals.entries()) {
      const part = this.elementAt(place);
      const message = make('p', { class: 'wrong', id: `refusal-${n}` }, text, leaderLink(cause));
      const list = part?.querySelector('.refusals') ?? this.state;
      list.append(message, documents ? documentList(this.draft.name, documents) : '');
      const control = part?.querySelector(`[data-key="${input}"]`) ?? part?.querySelector('[data-key]');
      if (control) set(control, { 'aria-invalid': true, 'aria-describedby': message.id });
    }
    const first = this.inputs.querySelector('[aria-invalid]');
    if (first instanceof HTMLElement) first.focus();
    first?.closest('[role=group]')?.scrollIntoView({ block: 'nearest' });
  }

  // ---- Saving ----

  /** @param {TablePanel['phase']} phase @param {string} [doing] */
  enter(phase, doing) {
    this.phase = phase;
    this.inputs.disabled = phase !== 'editing';
    set(this.saveButton, { 'aria-disabled': phase !== 'editing' }); // a disabled button would lose the focus
    fill(this.state, doing && make('progress', { 'aria-hidden': true }), doing);
  }

  /** @param {TableStep} step */
  showStep({ kind, subject = 'an index' }) {
    const count = kind === 'schema' && this.saving.report.incomplete;
    const filling = count ? `, and changing ${counted(count, 'document')}` : '';
    this.hasWritten = true;
    this.enter('storing', `Storing ${subject}${filling}… Keep this page open until that ends.`);
  }

  async save() {
    const { draft, window } = this;
    if (this.phase !== 'editing') return;
    this.saveButton.focus();
    this.clearRefusals(this.inputs);
    this.enter('checking', 'Checking…');
    /** @type {TableRefusal[]} */
    let refusals = [];
    let isSaved = false;
    try {
      const allowed = rights().collections;
      if (draft.isNew && allowed && !may('write', draft.name))
        throw new Refused({ place: 'name', text: `Your token may write only in ${allowed.join(', ')}.` });
      isSaved = await this.saving.save((consequences) => this.confirm(consequences), (step) => this.showStep(step));
    } catch (cause) {
      refusals = cause instanceof Refused ? cause.refusals : [{ text: messageOf(cause), cause }];
    }
    const wasStoring = this.isStoring;
    this.enter('editing');
    this.isSaved = isSaved;
    this.failure = refusals[0]?.text;

    if (window.closing.signal.aborted) {
      if (wasStoring) this.end();
    } else if (isSaved) {
      window.close();
      if (this.creates) go({ collection: draft.name, query: [] });
    } else {
      this.draw();
      if (refusals.length > 0) this.showRefusals(refusals);
    }
  }

  /** A user who has closed the panel during the checks wants no change.
   * @param {import('./table_saving.js').Consequence[]} consequences */
  async confirm(consequences) {
    if (this.window.closing.signal.aborted) return false;
    fill(this.state);
    if (consequences.length > 0 && !(await confirmChanges(this.draft.name, consequences, this.outlook))) return false;
    this.enter('storing', 'Saving…');
    return true;
  }

  /** Tells what was stored, once the panel is closed and has stopped saving. */
  end() {
    if (!this.hasWritten) return;
    announceDeclarations();
    const { name } = this.draft;
    const saved = `${this.creates ? 'Created' : 'Saved'} the table ${name}.`;
    const news = this.isSaved ? saved : `The table ${name} is not completely saved.`;
    const remark = this.isSaved ? this.saving.report.warnings?.join(' ') : this.failure;
    const note = remark ? make('p', {}, remark) : undefined;
    if (this.undo) this.undo.tell(news, note);
    else tell(news, '', undefined, note);
  }
}

/** A collection without a schema begins with the fields of its documents.
 * @param {string} [collection] undefined for a new table @param {string} [text] a schema to begin with */
export async function openTablePanel(collection, text) {
  const window = new Dialog(collection ? `Edit table ${collection}` : 'New table', 'table-panel');
  const { signal } = window.closing;
  const state = make('p', { role: 'status' }, 'Loading…');
  window.open(state);
  try {
    let draft = collection ? await loadDraft(send, collection, text) : new TableDraft();
    if (!text && !draft.stored.text && draft.documents > 0) {
      say(state, 'Reading the documents, to propose their fields…');
      draft = await loadDraft(send, draft.name, (await proposalFor(draft.name, signal, () => {})).json(true));
    }
    state.remove();
    if (!signal.aborted) new TablePanel(window, draft).show();
  } catch (error) {
    fill(state, make('span', { class: 'wrong' }, messageOf(error)));
  }
}
