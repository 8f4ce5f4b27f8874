// A field for a document: numbered lines, and a mistake is marked where it is.

import { button, fill, make, say, set } from './dom.js';
import { Mistake, offsetOf, readDocument } from './json.js';

const TYPING_MS = 500; // nobody is told of a mistake in the middle of a word
const MARKS_MAX = 500;

/** @param {string} text */
const linesIn = (text) => text.split('\n').length;

export class JsonField {
  /** @param {string} label @param {() => void} onChange after each pause in typing
   * @param {(text: string) => Value} reader throws a Mistake for a text that the field does not take */
  constructor(label, onChange, reader = readDocument) {
    this.reader = reader;
    this.onChange = onChange;
    /** A node's objection stays until the text changes. @type {{text: string, mistake: Mistake} | undefined} */
    this.refusal = undefined;
    this.lines = 0;
    this.offset = 0; // of the mistake
    this.isRight = true;
    this.text = make('textarea', {
      wrap: 'off',
      spellcheck: 'false',
      autocapitalize: 'off',
      autocomplete: 'off',
      'aria-label': label,
    });
    this.numbers = make('pre');
    this.marks = make('div', { class: 'marks' });
    this.gutter = make('div', { class: 'gutter', 'aria-hidden': true }, this.marks, this.numbers);
    this.mistake = make('p', { class: 'mistake', role: 'status' });
    this.element = make(
      'div',
      { class: 'json' },
      make('div', { class: 'lines' }, this.gutter, this.text),
      this.mistake,
    );
    this.text.addEventListener('scroll', () => (this.gutter.scrollTop = this.text.scrollTop));
    this.text.addEventListener('keydown', (event) => this.indent(event));
    this.text.addEventListener('input', () => {
      this.number();
      this.afterPause();
    });
  }

  afterPause() {
    clearTimeout(this.typing);
    this.typing = setTimeout(() => {
      this.document();
      this.onChange();
    }, TYPING_MS);
  }

  get value() {
    return this.text.value;
  }

  set value(text) {
    this.text.value = text;
    this.number();
    this.document();
  }

  number() {
    const lines = linesIn(this.text.value);
    if (lines !== this.lines)
      say(this.numbers, Array.from({ length: lines }, (_, line) => line + 1).join('\n'));
    this.lines = lines;
  }

  /** Begins a line where the one before began. @param {KeyboardEvent} event */
  indent(event) {
    const { value, selectionStart } = this.text;
    const line = value.slice(value.lastIndexOf('\n', selectionStart - 1) + 1, selectionStart);
    if (event.key !== 'Enter' || event.ctrlKey || event.metaKey || event.isComposing) return;
    const indent = (/^ */.exec(line)?.[0] ?? '') + (/[{[]\s*$/.test(line) ? '  ' : '');
    if (indent && document.execCommand('insertText', false, `\n${indent}`)) event.preventDefault(); // Undo knows of it
  }

  /** Marks lines, the first being 0. @param {number[]} lines @param {string} kind */
  mark(lines, kind) {
    const marks = lines.slice(0, MARKS_MAX).map((line) => {
      const mark = make('i', { class: kind });
      mark.style.setProperty('--line', String(line));
      return mark;
    });
    fill(this.marks, ...marks);
  }

  /** What stands in the field; undefined where it is no document, and then the field says why.
   * @returns {Value | undefined} */
  document() {
    try {
      const document = this.reader(this.text.value);
      fill(this.mistake);
      this.mark([], '');
      this.isRight = true;
      set(this.text, { 'aria-invalid': undefined });
      if (this.refusal?.text === this.text.value) this.show(this.refusal.mistake);
      else this.refusal = undefined;
      return document;
    } catch (error) {
      if (!(error instanceof Mistake)) throw error;
      this.show(error);
      return undefined;
    }
  }

  /** Shows a node's objection to the text at the place that it names. @param {string} pointer
   * @param {string} sentence */
  showRefusal(pointer, sentence) {
    const text = this.value;
    this.refusal = { text, mistake: new Mistake(sentence, offsetOf(this.reader(text), pointer)) };
    this.show(this.refusal.mistake);
    this.goToMistake();
  }

  /** @param {Mistake} mistake */
  show({ message, offset }) {
    const before = this.text.value.slice(0, offset);
    const line = linesIn(before);
    const column = offset - before.lastIndexOf('\n');
    this.offset = offset;
    this.isRight = false;
    this.mark([line - 1], 'wrong');
    set(this.text, { 'aria-invalid': true });
    const there = button(`Line ${line}, character ${column}`, () => this.goToMistake(), { class: 'link' });
    fill(this.mistake, there, `: ${message}${/[.?]$/.test(message) ? '' : '.'}`);
  }

  /** @param {string} pointer */
  goTo(pointer) {
    this.select(offsetOf(this.reader(this.value), pointer), 0);
  }

  goToMistake() {
    this.select(this.offset, 1);
  }

  /** @param {number} offset @param {number} length */
  select(offset, length) {
    const { text } = this;
    text.focus();
    text.setSelectionRange(offset, Math.min(offset + length, text.value.length));
    const line = linesIn(text.value.slice(0, offset));
    text.scrollTop = (line / linesIn(text.value)) * text.scrollHeight - text.clientHeight / 2;
  }
}
