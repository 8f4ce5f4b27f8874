// A panel that opens below its button. It closes on Escape, on a click elsewhere, and when the focus leaves it.

import { make, set } from './dom.js';

export class Popup {
  /** @param {HTMLButtonElement} opener @param {HTMLElement} panel @param {() => void} [onToggle] */
  constructor(opener, panel, onToggle) {
    this.opener = opener;
    this.panel = panel;
    this.onToggle = onToggle;
    this.closing = new AbortController();
    this.element = make('div', { class: 'popup' }, opener, panel);
    panel.classList.add('panel');
    set(panel, { hidden: true, tabindex: -1 }); // a click on its text leaves the focus in it
    set(opener, { 'aria-expanded': 'false', onclick: () => (this.isOpen ? this.close() : this.open()) });
  }

  get isOpen() {
    return !this.panel.hidden;
  }

  open() {
    this.closing = new AbortController();
    const { signal } = this.closing;
    const closeIfOutside = (/** @type {Event} */ event) => event.composedPath().includes(this.element) || this.close();
    addEventListener('pointerdown', closeIfOutside, { signal });
    addEventListener('focusin', closeIfOutside, { signal });
    addEventListener('keydown', ({ key }) => key === 'Escape' && this.close(), { signal });
    this.show(true);
  }

  close() {
    this.closing.abort();
    if (this.panel.contains(document.activeElement)) this.opener.focus();
    this.show(false);
  }

  /** @param {boolean} isOpen */
  show(isOpen) {
    this.panel.hidden = !isOpen;
    set(this.opener, { 'aria-expanded': String(isOpen) });
    this.onToggle?.();
  }
}
