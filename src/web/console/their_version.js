// What somebody else has stored, beside the field in which the user edits. Lines that differ are marked in both.

import { fill, make } from './dom.js';
import { differences } from './lines.js';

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
    const rows = lines.map((line, n) => make('div', { class: theirs.includes(n) && 'other' }, line || ' '));
    fill(this.element, make('h3', {}, this.title), ...rows);
  }
}
