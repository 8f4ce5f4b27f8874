// Takes documents out of a text that comes in pieces: one a line, over several lines, or in an array.

const TEXT_MAX = 4 << 20; // no document is longer; so much without an end is a mistake in its first line
const [QUOTE, BACKSLASH, OPEN, CLOSE] = Array.from('"\\{}', (character) => character.charCodeAt(0));
const BETWEEN = /[\s,[\]}]*/y; // documents

export class Splitter {
  constructor() {
    this.text = '';
    this.start = 0; // of the next document, or of what is before it
    this.at = 0; // looked at up to here
    this.depth = 0;
    this.isString = false;
  }

  /** @param {number} start */
  begin(start) {
    this.start = this.at = start;
    this.depth = 0;
    this.isString = false;
  }

  /** The texts that are whole now. One that is no JSON comes as it stands. @param {string} piece */
  *push(piece) {
    this.text = this.text.slice(this.start) + piece;
    this.at -= this.start;
    this.start = 0;
    yield* this.take();
    while (this.text.length - this.start > TEXT_MAX) yield* this.giveUp();
  }

  /** What is left at the end. */
  *end() {
    while (this.text.slice(this.start).trim()) yield* this.giveUp();
  }

  *take() {
    for (;;) {
      if (this.depth === 0) {
        BETWEEN.lastIndex = this.start;
        BETWEEN.exec(this.text);
        this.begin(BETWEEN.lastIndex);
        if (this.text.charCodeAt(this.start) !== OPEN) {
          const end = this.text.indexOf('\n', this.start);
          if (end < 0) return;
          yield this.cut(end);
          continue;
        }
      }
      if (!this.look()) return;
      yield this.cut(this.at);
    }
  }

  /** Goes on to the end of the document. False: it is not there yet. */
  look() {
    const { text } = this;
    let { at, depth, isString } = this;
    for (; at < text.length; at++) {
      const character = text.charCodeAt(at);
      if (character === QUOTE) isString = !isString;
      else if (isString) at += character === BACKSLASH ? 1 : 0;
      else if (character === OPEN) depth++;
      else if (character === CLOSE && --depth === 0) break;
    }
    const isWhole = at < text.length;
    Object.assign(this, { at: isWhole ? at + 1 : at, depth, isString });
    return isWhole;
  }

  /** @param {number} end */
  cut(end) {
    const text = this.text.slice(this.start, end);
    this.begin(end);
    return text;
  }

  /** Takes the first line for what is wrong, and begins again behind it. */
  *giveUp() {
    const end = this.text.indexOf('\n', this.start);
    yield this.cut(end < 0 ? this.text.length : end);
    yield* this.take();
  }
}
