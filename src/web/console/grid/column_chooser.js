// The popup with a checkbox for each known field, nested ones included.

import { listOf, titleOf, TTL, typeNameOf } from '../shared/columns.js';
import { button, make, renew, set } from '../shared/dom.js';
import { iconButton } from '../shared/icons.js';
import { Popup } from '../shared/popup.js';
import { remember } from './remembered.js';

export class ColumnChooser {
  /** @param {import('../shared/fields.js').Fields} fields
   * @param {(list: string) => void} onChoice gets '' for the default */
  constructor(fields, onChoice) {
    this.fields = fields;
    this.onChoice = onChoice;
    /** @type {string[]} */
    this.columns = [];
    const label = 'Find a column';
    this.search = make('input', { type: 'search', 'aria-label': label, placeholder: label });
    this.search.addEventListener('input', () => this.draw());
    this.boxes = make('div');
    this.reset = button('Reset', () => this.choose(''), { class: 'quiet' });
    const about = { class: 'chooser', role: 'group', 'aria-label': 'Columns' };
    const opener = iconButton('columns', 'Columns', () => this.draw(), { class: 'toggle' });
    this.popup = new Popup(opener, make('div', about, this.search, this.reset, this.boxes));
    this.element = this.popup.element;
  }

  /** @param {string} list */
  choose(list) {
    remember(this.fields.collection, 'columns', list);
    this.onChoice(list);
  }

  /** @param {string[]} columns @param {boolean} areChosen */
  show(columns, areChosen) {
    this.columns = columns;
    set(this.reset, { 'aria-disabled': !areChosen });
    if (this.popup.isOpen) this.draw();
  }

  draw() {
    const wanted = this.search.value.trim().toLowerCase();
    const paths = [...new Set([...this.fields.plainPaths(), TTL, ...this.columns])];
    const found = paths.filter((path) => titleOf(path, this.fields).toLowerCase().includes(wanted));
    const none = found.length === 0 && make('small', {}, 'No known field has such a name.');
    renew(this.boxes, ...found.map((path) => this.checkbox(path)), none);
  }

  /** @param {string} path */
  checkbox(path) {
    const checked = this.columns.includes(path);
    const others = this.columns.filter((other) => other !== path);
    const onchange = () => this.choose(listOf(checked ? others : [...others, path]));
    const box = make('input', { type: 'checkbox', checked, onchange, 'data-key': `column ${path}` });
    const title = titleOf(path, this.fields);
    const type = make('span', { class: 'column-type', 'aria-hidden': true }, typeNameOf(path, this.fields));
    return make('label', { title }, box, make('span', {}, title), type);
  }
}
