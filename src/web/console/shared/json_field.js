// A field for JSON, with colours and numbered lines. A mistake is marked where it is.
//
// The browser's text area does the editing, so Undo, input methods and screen readers work. Its text is transparent,
// and a coloured copy lies behind it. That copy has only the lines in view, so it costs the same in any document.

import { button, fill, make, set } from './dom.js';
import { Mistake, offsetOf, readDocument } from './json.js';
import { coloured, COLOURED_LENGTH_MAX } from './json_colours.js';

const TYPING_MS = 500; // nobody is told of a mistake in the middle of a word

/** Returns the offset at which each line begins. @param {string} text */
function lineStarts(text) {
  const starts = [0];
  for (let at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1)) starts.push(at + 1);
  return starts;
}

export class JsonField {
  /** @param {string} label @param {() => void} onChange after each pause in typing
   * @param {(text: string) => Value} reader throws a Mistake for a text that the field does not take */
  constructor(label, onChange, reader = readDocument) {
    this.reader = reader;
    this.onChange = onChange;
    /** A node's objection stays until the text changes. @type {{text: string, mistake: Mistake} | undefined} */
    this.refusal = undefined;
    this.starts = [0];
    this.marked = { lines: new Set(), kind: '' };
    /** The last text that was read without a mistake. @type {{text: string, value: Value} | undefined} */
    this.parsed = undefined;
    this.offset = 0; // of the mistake
    this.isRight = true;
    this.text = make('textarea', {
      wrap: 'off',
      spellcheck: 'false',
      autocapitalize: 'off',
      autocomplete: 'off',
      'aria-label': label,
    });
    this.rows = make('div');
    this.copy = make('div', { class: 'json-copy', inert: true }, this.rows);
    this.frame = make('div', { class: 'lines' }, this.copy, this.text);
    this.mistake = make('p', { class: 'mistake', role: 'status' });
    this.element = make('div', { class: 'json' }, this.frame, this.mistake);
    new ResizeObserver(() => this.draw()).observe(this.frame);
    this.text.addEventListener('scroll', () => this.draw());
    this.text.addEventListener('keydown', (event) => this.indent(event));
    this.text.addEventListener('input', () => {
      this.findLines();
      this.mark([], ''); // the marked places have moved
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
    this.findLines();
    this.document();
  }

  findLines() {
    this.starts = lineStarts(this.text.value);
    this.frame.style.setProperty('--digits', String(Math.max(2, String(this.starts.length).length)));
  }

  /** Both count from 0. @param {number} offset */
  placeOf(offset) {
    const line = this.starts.findLastIndex((start) => start <= offset);
    return { line, column: offset - this.starts[line] };
  }

  get lineHeight() {
    return parseFloat(getComputedStyle(this.text).lineHeight);
  }

  /** Draws the lines in view. */
  draw() {
    const { value, scrollTop, scrollLeft, clientHeight } = this.text;
    if (clientHeight === 0) return;
    const { lineHeight, starts, marked } = this;
    const first = Math.max(0, Math.floor(scrollTop / lineHeight) - 1);
    const end = Math.ceil((scrollTop + clientHeight) / lineHeight);
    const lines = value.slice(starts[first], end < starts.length ? starts[end] - 1 : value.length).split('\n');
    // With a very long line in view, the text area shows its own text.
    const hasColours = lines.every((line) => line.length <= COLOURED_LENGTH_MAX);
    const rows = lines.map((line, n) => {
      const kind = marked.lines.has(first + n) && marked.kind;
      const parts = hasColours ? coloured(line, kind === 'wrong' ? this.offset - starts[first + n] : -1) : [];
      const clipped = make('span', {}, make('code', {}, ...parts));
      return make('div', { 'data-line': first + n + 1, 'data-mark': kind }, clipped);
    });
    fill(this.rows, ...rows);
    this.text.classList.toggle('coloured', hasColours);
    this.rows.style.marginTop = `${first * lineHeight - scrollTop}px`;
    this.rows.style.setProperty('--scrolled', `${-scrollLeft}px`);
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
    this.marked = { lines: new Set(lines), kind };
    this.draw();
  }

  /** Reads the text, once for each change. @throws {Mistake} */
  read() {
    const text = this.value;
    if (this.parsed?.text !== text) this.parsed = { text, value: this.reader(text) };
    return this.parsed.value;
  }

  /** What stands in the field; undefined where it is no document, and then the field says why.
   * @returns {Value | undefined} */
  document() {
    try {
      const document = this.read();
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
    this.refusal = { text, mistake: new Mistake(sentence, offsetOf(this.read(), pointer)) };
    this.show(this.refusal.mistake);
    this.goToMistake();
  }

  /** @param {Mistake} mistake */
  show({ message, offset }) {
    this.offset = offset;
    const { line, column } = this.placeOf(offset);
    this.isRight = false;
    this.mark([line], 'wrong');
    set(this.text, { 'aria-invalid': true });
    const there = button(`Line ${line + 1}, character ${column + 1}`, () => this.goToMistake(), { class: 'link' });
    fill(this.mistake, there, `: ${message}${/[.?]$/.test(message) ? '' : '.'}`);
  }

  /** @param {string} pointer */
  goTo(pointer) {
    this.select(offsetOf(this.read(), pointer), 0);
  }

  goToMistake() {
    this.select(this.offset, 1);
  }

  /** @param {number} offset @param {number} length */
  select(offset, length) {
    const { text } = this;
    text.focus();
    text.setSelectionRange(offset, Math.min(offset + length, text.value.length));
    const { line, column } = this.placeOf(offset);
    const characterWidth = 0.6 * parseFloat(getComputedStyle(text).fontSize); // of usual monospace fonts
    text.scrollTop = line * this.lineHeight - text.clientHeight / 2;
    text.scrollLeft = column * characterWidth - 0.75 * text.clientWidth;
  }
}
