// The rows that the user has chosen. They stay chosen from page to page. Each keeps the revision that it had when it
// was chosen, which is the condition of its change.

import { make } from '../shared/dom.js';

export class Selection {
  /** @param {() => void} onChange @param {(action: 'change' | 'delete') => void} onAction */
  constructor(onChange, onAction) {
    this.onChange = onChange;
    this.onAction = onAction;
    /** By id. @type {Map<string, Row>} */
    this.chosen = new Map();
    /** The rows of the page. @type {Map<string, {row: Row, box: HTMLInputElement}>} */
    this.offered = new Map();
    /** The id at which a range begins. */
    this.anchor = '';
    this.all = make('input', {
      type: 'checkbox',
      'aria-label': 'Choose all rows of this page',
      onchange: () => this.choose(this.ids, this.all.checked),
      onkeydown: (/** @type {KeyboardEvent} */ event) => this.handleKey(event, ''),
    });
  }

  /** The rows of the page that can be chosen, in its order. */
  get ids() {
    const place = (/** @type {HTMLElement} */ box) => box.closest('tr')?.rowIndex ?? 0;
    const usable = [...this.offered.values()].filter(({ box }) => !box.disabled);
    return usable.sort((a, b) => place(a.box) - place(b.box)).map(({ row }) => row.id);
  }

  /** Returns the checkbox of a row that is new on the page, or has a new version. @param {Row} row */
  offer(row) {
    const { id } = row;
    const box =
      this.offered.get(id)?.box ??
      make('input', {
        type: 'checkbox',
        'aria-label': `Choose ${id}`,
        'data-key': `row ${id}`,
        onclick: (/** @type {MouseEvent} */ { shiftKey }) => this.toggle(id, shiftKey),
        onkeydown: (/** @type {KeyboardEvent} */ event) => this.handleKey(event, id),
      });
    box.disabled = false;
    this.offered.set(id, { row, box });
    return box;
  }

  /** Handles a document that was deleted, or no longer matches. It may be on another page. @param {string} id */
  withdraw(id) {
    const shown = this.offered.get(id);
    if (shown) shown.box.disabled = true;
    if (this.chosen.delete(id) || shown) this.show();
  }

  /** @param {string} id @param {boolean} isRange */
  toggle(id, isRange) {
    const { ids } = this;
    const [from, to] = [ids.indexOf(isRange && ids.includes(this.anchor) ? this.anchor : id), ids.indexOf(id)];
    this.anchor = id;
    this.choose(ids.slice(Math.min(from, to), Math.max(from, to) + 1), !this.chosen.has(id));
  }

  /** @param {string[]} ids of this page @param {boolean} isChosen */
  choose(ids, isChosen) {
    for (const id of ids) {
      const row = this.offered.get(id)?.row;
      if (!isChosen) this.chosen.delete(id);
      else if (row && !this.chosen.has(id)) this.chosen.set(id, row);
    }
    this.show();
  }

  /** Chooses only these rows.
   * @param {string[]} ids in the version that the page shows now @param {Row[]} rows in the version that they have */
  reset(ids = [], rows = []) {
    this.chosen = new Map(rows.map((row) => [row.id, row]));
    this.choose(this.ids.filter((id) => ids.includes(id)), true);
  }

  /** @param {KeyboardEvent} event @param {string} id '' in the head of the table */
  handleKey(event, id) {
    const { ids } = this;
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step) {
      const next = ids[ids.indexOf(id) + step];
      if (event.shiftKey && id && next) this.choose([id, next], true);
      if (next || step < 0) (this.offered.get(next)?.box ?? this.all).focus();
    } else if (event.key === 'Escape') this.reset();
    else if (event.key === 'Enter' && this.chosen.size > 0) this.onAction('change');
    else if (event.key === 'Delete' && this.chosen.size > 0) this.onAction('delete');
    else return;
    event.preventDefault();
  }

  show() {
    const { ids } = this;
    const n = ids.filter((id) => this.chosen.has(id)).length;
    for (const [id, { box }] of this.offered) box.checked = this.chosen.has(id);
    this.all.checked = n > 0 && n === ids.length;
    this.all.indeterminate = n > 0 && n < ids.length;
    this.onChange();
  }
}
