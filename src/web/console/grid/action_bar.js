// The buttons that change or delete the chosen rows. They appear with the first chosen row.

import { button, make, refresh } from '../shared/dom.js';
import { written } from '../shared/written.js';

export class ActionBar {
  /** @param {import('./selection.js').Selection} selection */
  constructor(selection) {
    this.selection = selection;
    this.element = make('div', { class: 'actions chosen', role: 'group', 'aria-label': 'Chosen rows', hidden: true });
  }

  /** @param {boolean} canChange */
  show(canChange) {
    const { selection } = this;
    const which = `${written(selection.chosen.size)} chosen`;
    const clear = () => {
      selection.reset();
      selection.all.focus();
    };
    this.element.hidden = !canChange || selection.chosen.size === 0;
    refresh(
      this.element,
      button(`Change ${which}`, () => selection.onAction('change')),
      button(`Delete ${which}`, () => selection.onAction('delete'), { class: 'danger' }),
      button('Clear', clear, { class: 'quiet' }),
    );
  }
}
