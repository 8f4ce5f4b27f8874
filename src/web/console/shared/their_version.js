// What somebody else has stored, beside the field in which the user edits. Lines that differ are marked in both.

import { fill, make } from './dom.js';
import { coloured } from './json_colours.js';
import { differences } from './lines.js';

const COLOURED_LINES_MAX = 2000; // all lines are drawn after each pause in typing

export class TheirVersion {
  /** @param {string} label @param {import('./json_field.js').JsonField} field */
  constructor(label, field) {
    this.field = field;
    this.title = this.text = '';
    this.element = make('div', { class: 'theirs', role: 'region', tabindex: 0, 'aria-label': label, hidden: true });
  }

  /** It takes the focus from the button, so that a second Enter overwrites nothing.
   * @param {string} title @param {string} text */
  show(title, text) {
    this.title = title;
    this.text = text;
    this.element.hidden = false;
    this.mark();
    this.element.focus();
  }

  hide() {
    this.element.hidden = true;
  }

  mark() {
    if (this.element.hidden) return;
    const lines = this.text.split(/\r\n?|\n/);
    const [mine, theirs] = differences(this.field.value.split('\n'), lines);
    if (this.field.isRight) this.field.mark(mine, 'other');
    const different = new Set(theirs);
    const rows = lines.map((line, n) => {
      const parts = line && n < COLOURED_LINES_MAX ? coloured(line) : [line || ' '];
      return make('div', { class: different.has(n) && 'other' }, ...parts);
    });
    fill(this.element, make('h3', {}, this.title), ...rows);
  }
}
