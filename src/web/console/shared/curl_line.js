// A line for the terminal, with a button that copies it.

import { copy } from './curl.js';
import { button, make, say } from './dom.js';

const COPIED_MS = 1500;

export class CurlLine {
  /** @param {string} label what screen readers call the line */
  constructor(label = 'The same request with curl') {
    this.code = make('code', { role: 'group', tabindex: 0, 'aria-label': label });
    this.button = button('Copy', () => this.copy());
    this.element = make('div', { class: 'curl' }, this.code, this.button);
  }

  /** @param {string} line */
  show(line) {
    say(this.code, line);
  }

  async copy() {
    try {
      await copy(this.code.textContent ?? '');
      say(this.button, 'Copied');
    } catch {
      getSelection()?.selectAllChildren(this.code);
      say(this.button, 'Press Ctrl+C');
    }
    setTimeout(() => say(this.button, 'Copy'), COPIED_MS);
  }
}
