// The inputs of one field in the table panel. They write straight into their row of the draft.

import { VERBATIM } from '../shared/action_dialog.js';
import { button, make, renew, set } from '../shared/dom.js';
import { iconButton, removeButton } from '../shared/icons.js';
import { may } from '../shared/rights.js';
import { choicesIn, FIELD_TYPES, TIMESTAMPS } from './field_settings.js';

/** @typedef {import('./table_draft.js').Row} Row */
/** @typedef {import('./table_panel.js').TablePanel} TablePanel */

const ON_DELETE = [
  ['refuse', 'Refuse the delete'],
  ['cascade', 'Delete this document too'],
  ['null', 'Set this field to null'],
];

/** A value that is none of the options becomes one, so that it is not lost.
 * @param {string[][]} options each a value and its text
 * @param {string} value @param {Record<string, any>} attributes */
export function selectOf(options, value, attributes) {
  const all = options.some(([one]) => one === value) ? options : [...options, [value, value]];
  return make('select', attributes,
    ...all.map(([one, text]) => make('option', { value: one, selected: one === value }, text)));
}

/** @param {string} text @param {HTMLElement} control */
export function captioned(text, control) {
  set(control, { 'aria-label': text }); // wide screens hide some captions, and show column headings
  return make('label', { class: `for-${control.dataset.key}` }, make('small', {}, text), control);
}

/** Returns the table that a field such as customer_id is named after, or ''.
 * @param {string} field @param {string[]} tables */
function namesake(field, tables) {
  const word = field.toLowerCase().replace(/_?id$/, '');
  const names = [word, `${word}s`, `${word}es`, word.replace(/y$/, 'ies')];
  return tables.find((table) => names.includes(table.toLowerCase())) ?? '';
}

export class FieldRow {
  /** @param {TablePanel} panel @param {Row} row */
  constructor(panel, row) {
    this.panel = panel;
    this.row = row;
    this.isUnfolded = false;
    this.element = make('div', { class: 'field-row', role: 'group' });
    this.notes = make('small', { class: 'notes' });
    this.defaultPlace = make('div', { class: 'default' });
    this.refusals = make('div', { class: 'refusals' });
  }

  /** @param {string} key @returns {HTMLElement | null} */
  control(key) {
    return this.element.querySelector(`[data-key="${key}"]`);
  }

  /** Returns the attributes that tie a control to an input of the row.
   * @param {keyof FieldInput} key @param {() => void} [then] */
  bound(key, then) {
    const oninput = (/** @type {{target: HTMLInputElement}} */ { target }) => {
      const text = key === 'name' ? target.value.trim() : target.value;
      Object.assign(this.row.input, { [key]: target.type === 'checkbox' ? target.checked : text });
      then?.();
      this.drawNotes();
    };
    return { 'data-key': key, oninput };
  }

  draw() {
    const { row, panel } = this;
    const { input } = row;
    this.element.classList.toggle('removed', row.isRemoved);
    this.drawNotes();
    if (row.isRemoved) {
      const keep = button('Keep it', () => panel.toggleRemoval(row), { class: 'link', 'data-key': 'remove' });
      renew(this.element, make('p', {}, make('s', {}, row.stored?.name), ' will be removed. ', keep), this.refusals);
      return;
    }
    const types = Object.entries(FIELD_TYPES).map(([value, { label }]) => [value, label]);
    types.splice(types.findIndex(([value]) => value === 'array'), 0, ['reference', 'Reference to a table']);
    if (row.settings.type === '') types.push(['', 'As in the JSON']);
    const checkbox = (/** @type {'isRequired' | 'isUnique'} */ key) =>
      make('input', { type: 'checkbox', checked: input[key], ...this.bound(key) });
    const unfold = () => {
      this.isUnfolded = !this.isUnfolded;
      this.draw();
    };
    const more = iconButton('more', '', unfold, { class: 'square quiet toggle', 'data-key': 'more' });
    set(more, { title: 'Description and order', 'aria-expanded': String(this.isUnfolded) });
    const name = make('input', { ...VERBATIM, value: input.name, placeholder: 'Field name', ...this.bound('name') });
    const parts = [
      make('span', { class: 'grip', draggable: 'true', title: 'Drag to move', 'aria-hidden': true }),
      captioned('Name', name),
      captioned('Type', selectOf(types, input.type, this.bound('type', () => this.takeType()))),
      this.defaultPlace,
      captioned('Required', checkbox('isRequired')),
      captioned('Unique', checkbox('isUnique')),
      make('div', { class: 'tools' }, more, removeButton('Remove field', () => panel.toggleRemoval(row), 'remove')),
      input.type === 'choice' && this.choiceInputs(),
      input.type === 'reference' && this.referenceInputs(),
      this.isUnfolded && this.rareInputs(),
    ];
    this.drawDefault();
    renew(this.element, ...parts, this.notes, this.refusals);
  }

  /** The default of one type means nothing to another. */
  takeType() {
    const { input, stored } = this.row;
    input.default = input.type === stored?.type ? stored.default : '';
    if (input.type === 'reference') input.to ||= namesake(input.name, this.panel.parents());
    this.draw();
  }

  /** Returns undefined if the default is typed. */
  defaultOptions() {
    const { input, timestamp } = this.row;
    if (input.type === 'boolean') return [['false', 'false'], ['true', 'true']];
    if (input.type === 'choice') return choicesIn(input.choices).map((choice) => [JSON.stringify(choice), choice]);
    if (input.type !== 'time' || (input.default && !timestamp)) return undefined;
    return [...TIMESTAMPS, [`${new Date().toJSON().slice(0, 10)}T00:00:00Z`, 'A fixed time…']];
  }

  drawDefault() {
    const { type, default: value } = this.row.input;
    const options = this.defaultOptions();
    // A time's default turns from a list into a text, and back when that is emptied.
    const about = this.bound('default', () => !options !== !this.defaultOptions() && this.drawDefault());
    const placeholder = type === 'date' ? 'None, or YYYY-MM-DD' : 'None';
    const control = options
      ? selectOf([['', 'None'], ...options], value, about)
      : make('input', { ...VERBATIM, value, placeholder, ...about });
    renew(this.defaultPlace, captioned('Default', control));
  }

  choiceInputs() {
    const about = { ...VERBATIM, rows: 3, ...this.bound('choices', () => this.drawDefault()) };
    return make('div', { class: 'extra' },
      captioned('Choices, one per line', make('textarea', about, this.row.input.choices)));
  }

  referenceInputs() {
    const { row, panel } = this;
    const parents = panel.parents().map((name) => [name, name === panel.draft.name ? `${name} (this table)` : name]);
    const isLocked = Boolean(row.input.to) && !may('write', row.input.to);
    const onDelete = selectOf(ON_DELETE, row.input.onDelete, { ...this.bound('onDelete'), disabled: isLocked });
    const verify = make('input', { type: 'checkbox', checked: row.verifies });
    verify.addEventListener('input', () => (row.verifies = verify.checked));
    const isUnverified = panel.draft.referenceOn(row.stored?.name)?.unverified && !isLocked;
    parents.unshift(['', 'Choose a table']);
    const to = selectOf(parents, row.input.to, this.bound('to', () => isLocked && this.draw()));
    return make('div', { class: 'extra' },
      captioned('Refers to', to),
      captioned('When the referenced document is deleted', onDelete),
      isUnverified && make('label', { class: 'check attention' }, verify, 'This reference is unverified. Verify it.'));
  }

  rareInputs() {
    const { row, panel } = this;
    const move = (/** @type {number} */ by) => panel.move(row, panel.draft.rows.indexOf(row) + by);
    return make('div', { class: 'extra' },
      captioned('Description', make('textarea', { rows: 1, ...this.bound('description') }, row.input.description)),
      button('Move up', () => move(-1), { 'data-key': 'up' }),
      button('Move down', () => move(1), { 'data-key': 'down' }));
  }

  drawNotes() {
    const { row } = this;
    const { stored, input, otherRules } = row;
    const isCaseless = input.isUnique && this.panel.draft.indexOn(stored?.name)?.unique === 'caseless';
    const fate = row.hasChanged('type') ? 'A new type may replace them.' : 'They stay as they are.';
    set(this.element, { 'aria-label': input.name ? `Field ${input.name}` : 'New field' });
    renew(this.notes,
      stored && row.hasChanged('name') && `Renamed from ${stored.name}. `,
      isCaseless && 'Unique, ignoring case. ',
      otherRules.length > 0 && `More rules in the JSON: ${otherRules.join(', ')}. ${fate}`);
  }
}
