// The buttons above the table that change or delete the chosen rows, or else all documents that match.

import { button, make, refresh } from './dom.js';
import { written } from './written.js';

export class ActionBar {
  /** @param {import('./selection.js').Selection} selection
   * @param {(action: 'change' | 'delete', isForAll: boolean) => void} onAction */
  constructor(selection, onAction) {
    this.selection = selection;
    this.onAction = onAction;
    this.element = make('div', { class: 'actions', role: 'group', 'aria-label': 'Several documents' });
  }

  /** @param {number | undefined} matches @param {boolean} isFiltered */
  show(matches, isFiltered) {
    const chosen = this.selection.chosen.size;
    const which = chosen > 0 ? `${written(chosen)} chosen` : `all ${matches === undefined ? 'matches' : written(matches)}`;
    const canDelete = chosen > 0 || isFiltered; // Drop deletes a whole collection, and asks for its name
    const clear = () => {
      this.selection.reset();
      this.selection.all.focus();
    };
    // The buttons for all have other keys, so they never get a click or the focus that was meant for chosen rows.
    const press = (/** @type {'change' | 'delete'} */ action, /** @type {string} */ verb) =>
      button(`${verb} ${which}`, () => this.onAction(action, chosen === 0), { 'data-key': `${action} ${chosen > 0}` });
    this.element.classList.toggle('chosen', chosen > 0);
    refresh(
      this.element,
      press('change', 'Change'),
      canDelete && press('delete', 'Delete'),
      chosen > 0 && button('Clear', clear, { class: 'link', 'data-key': 'clear' }),
    );
  }
}
