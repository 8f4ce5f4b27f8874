// A window over the page. The browser keeps the focus in it, and gives it back afterwards.

import { button, byId, fill, make } from './dom.js';

let windows = 0;

/** After a click in a dialog, another button may lie under the pointer: "Save mine", a confirmation, or a notice's
 * "Undo". So the second click of a double click does nothing there, and neither does an Enter that is held. */
export function ignoreRepeats() {
  let wasInDialog = false;
  const ignore = (/** @type {Event} */ event) => {
    event.preventDefault();
    event.stopPropagation();
  };
  const onClick = (/** @type {MouseEvent} */ event) => {
    const isInDialog = event.target instanceof Element && event.target.closest('dialog button') !== null;
    if (event.detail > 1 && (isInDialog || wasInDialog)) ignore(event);
    else if (event.detail === 1) wasInDialog = isInDialog;
  };
  const onKey = (/** @type {KeyboardEvent} */ event) => {
    const isNewLine = event.target instanceof HTMLTextAreaElement && !event.ctrlKey && !event.metaKey;
    if (event.key === 'Enter' && event.repeat && !isNewLine) ignore(event);
  };
  addEventListener('mousedown', onClick, { capture: true }); // it would give the button the focus
  addEventListener('click', onClick, { capture: true });
  addEventListener('keydown', onKey, { capture: true });
}

export class Dialog {
  /** @param {string} title @param {string} kind its class */
  constructor(title, kind) {
    const id = `dialog-${++windows}`;
    const cross = button('×', () => this.leave(), { class: 'quiet', 'aria-label': 'Close' });
    const head = make('header', {}, make('h2', { id, title }, title), cross);
    this.element = make('dialog', { class: kind, 'aria-labelledby': id }, head);
    /** Aborts when the window is closed. */
    this.closing = new AbortController();
    /** Whether it may be closed by Escape, Cancel or the cross; who has something to lose asks first. */
    this.mayLeave = () => true;
    /** Whether leaving or reloading the page would lose something. The browser then asks first. */
    this.hasUnsaved = () => false;
    const { signal } = this.closing;
    addEventListener('beforeunload', (event) => this.hasUnsaved() && event.preventDefault(), { signal });
    this.element.addEventListener('keydown', (event) => {
      if (event.key !== 'Escape') return;
      event.preventDefault();
      this.leave();
    });
    this.element.addEventListener('cancel', (event) => {
      // A file input sends this event too.
      if (event.target === this.element && !this.mayLeave()) event.preventDefault();
    });
    this.element.addEventListener('close', () => this.end());
  }

  /** @param {Child[]} children */
  open(...children) {
    this.element.append(...children.filter((child) => child instanceof Node));
    document.body.append(this.element);
    this.element.showModal();
  }

  /** For mayLeave(): offers to close without saving, and returns false. @param {HTMLElement} status */
  askToDiscard(status) {
    const discard = button('Discard them', () => this.close(), { class: 'link', 'data-key': 'discard' });
    fill(status, 'You have changes that are not saved. ', discard);
    discard.focus();
    return false;
  }

  cancelButton(text = 'Cancel') {
    return button(text, () => this.leave());
  }

  leave() {
    if (this.mayLeave()) this.close();
  }

  /** At once: the browser tells of it only later, when the user may have opened the next one. */
  close() {
    this.element.close();
    this.end();
  }

  end() {
    this.closing.abort();
    this.element.remove();
    if (document.activeElement !== document.body) return;
    // The button that opened this dialog is gone.
    ([...document.querySelectorAll('dialog')].at(-1) ?? byId('main')).focus({ preventScroll: true });
  }
}
