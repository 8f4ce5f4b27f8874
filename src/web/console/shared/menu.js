// A menu for rare actions. The destructive ones come last, in red and below a line.

import { make, refresh } from './dom.js';
import { icon, iconButton } from './icons.js';
import { Popup } from './popup.js';

/** @import {IconName} from './icons.js' */

/** An item stays while its `key` stays, and keeps its first `act`. Its text may change.
 * @typedef {{key: string, text: string, icon: IconName, act(): void, isDanger?: boolean}} MenuItem */

export class Menu {
  /** @param {string} label */
  constructor(label) {
    const about = { class: 'square toggle', title: label, 'aria-label': label, 'aria-haspopup': 'menu' };
    this.list = make('div', { role: 'menu', 'aria-label': label });
    this.popup = new Popup(make('button', about, icon('more')), this.list, () => this.focusFirst());
    this.element = this.popup.element;
    this.element.addEventListener('keydown', (event) => this.handleKey(event));
  }

  /** A menu without items is hidden. @param {(MenuItem | false)[]} offered */
  show(offered) {
    const items = offered.filter((item) => item !== false);
    const harmless = items.filter(({ isDanger }) => !isDanger).map((item) => this.buttonFor(item));
    const dangerous = items.filter(({ isDanger }) => isDanger).map((item) => this.buttonFor(item));
    refresh(this.list, ...harmless, harmless.length > 0 && dangerous.length > 0 && make('hr'), ...dangerous);
    this.element.hidden = items.length === 0;
  }

  /** @param {MenuItem} item */
  buttonFor(item) {
    const choose = () => {
      this.popup.close(); // first, so that a dialog gives the focus back to the menu's button
      item.act();
    };
    const about = { role: 'menuitem', tabindex: -1, class: item.isDanger && 'danger', 'data-key': item.key };
    return iconButton(item.icon, item.text, choose, about);
  }

  focusFirst() {
    if (this.popup.isOpen) this.list.querySelector('button')?.focus();
  }

  /** @param {KeyboardEvent} event */
  handleKey(event) {
    const items = [...this.list.querySelectorAll('button')];
    const at = items.findIndex((item) => item === document.activeElement);
    const next = { ArrowDown: (at + 1) % items.length, ArrowUp: Math.max(at, 0) - 1, Home: 0, End: -1 }[event.key];
    if (next === undefined) return;
    event.preventDefault();
    if (!this.popup.isOpen) this.popup.open();
    items.at(next)?.focus();
  }
}
