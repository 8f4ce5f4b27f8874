// Documents in a file of JSON: one on each line or one after the other, an array of them, or an object around such
// an array.

import { compact, readDocument } from '../shared/json.js';
import { encodingOf, encodingQuestion } from './encodings.js';
import { Splitter } from './splitter.js';

const [QUOTE, BACKSLASH, COLON] = Array.from('"\\:', (character) => character.charCodeAt(0));
const [OPEN, CLOSE, FIRST, LAST] = Array.from('{}[]', (character) => character.charCodeAt(0));
const ONE_MAX = 4 << 20; // characters of a text that can be one document
const PIECE = 1 << 18; // bytes that are read at a time, since a file may be larger than the memory of a tab
const BREAK = /\s/;
const LINE_END = /[\r\n]/;
const STRING_OR_LINE_END = /"(?:[^"\\]+|\\.)*"?|[\r\n]/gs;

/** A document on one line, as NDJSON has it. A line end within a string stays: it is a mistake, which is told.
 * @param {string} text */
const inOneLine = (text) =>
  LINE_END.test(text) ? text.replace(STRING_OR_LINE_END, (part) => (part[0] === '"' ? part : ' ')) : text;

/** The text in pieces, without a byte order mark. @param {Blob} file @param {string} encoding
 * @param {AbortSignal} signal @param {(share: number) => void} [onProgress] @throws {TypeError} */
async function* texts(file, encoding, signal, onProgress) {
  const decoder = new TextDecoder(encoding, { fatal: true });
  for (let from = 0; from < file.size; from += PIECE) {
    const end = Math.min(from + PIECE, file.size);
    const bytes = await file.slice(from, end).arrayBuffer();
    signal.throwIfAborted();
    yield decoder.decode(bytes, { stream: end < file.size });
    onProgress?.(end / file.size);
  }
}

/** The arrays of objects that the members of the first object are. */
class Outline {
  constructor() {
    this.depth = 0;
    this.isString = false;
    this.isEscaped = false;
    this.name = ''; // the last string between the members
    this.offset = 0; // of the text so far
    this.isOver = false; // the object
    this.hasMore = false; // something stands behind it
    this.members = 0;
    /** @type {{name: string, from: number, to: number, documents: number}[]} */
    this.arrays = [];
    this.isArray = false; // it is in the last one
  }

  /** @param {string} text */
  push(text) {
    for (let at = 0; at < text.length && !this.hasMore; at++) {
      const character = text.charCodeAt(at);
      if (this.isOver) this.hasMore = !BREAK.test(text[at]);
      else if (this.isString) this.string(character, text[at]);
      else if (character === QUOTE) {
        this.isString = true;
        if (this.depth === 1) this.name = '';
      } else if (character === OPEN || character === FIRST) this.open(character, this.offset + at);
      else if (character === CLOSE || character === LAST) this.close(this.offset + at);
      else if (character === COLON && this.depth === 1) this.members++;
    }
    this.offset += text.length;
  }

  /** @param {number} character @param {string} letter */
  string(character, letter) {
    if (character === QUOTE && !this.isEscaped) this.isString = false;
    else if (this.depth === 1) this.name += letter;
    this.isEscaped = character === BACKSLASH && !this.isEscaped;
  }

  /** @param {number} character @param {number} at */
  open(character, at) {
    this.depth++;
    if (this.depth === 2 && character === FIRST) {
      this.arrays.push({ name: this.name, from: at, to: at, documents: 0 });
      this.isArray = true;
    } else if (this.depth === 3 && character === OPEN && this.isArray) this.arrays[this.arrays.length - 1].documents++;
  }

  /** @param {number} at */
  close(at) {
    this.depth--;
    if (this.depth === 1 && this.isArray) {
      this.arrays[this.arrays.length - 1].to = at;
      this.isArray = false;
    }
    this.isOver = this.depth === 0;
  }
}

export class JsonFile {
  /** @param {Blob} file @param {string[]} [required] fields that stay in a document even if they give its id */
  constructor(file, required = []) {
    this.file = file;
    this.required = required;
    this.format = 'json';
    this.unit = 'Document';
    this.encoding = '';
    this.scanned = ''; // the options that `part` depends on
    /** The array that has the documents. @type {{from: number, to: number}} */
    this.part = { from: 0, to: Infinity };
    /** @type {ReadingOptions} */
    this.options = {};
    /** @type {Item[]} */
    this.items = [];
  }

  /** @param {ReadingOptions} options @param {number} count @param {AbortSignal} signal
   * @param {(share: number) => void} [onProgress] @returns {Promise<Question[]>} */
  async open(options, count, signal, onProgress) {
    this.options = options;
    const scanned = JSON.stringify([options.encoding, options.member]);
    if (scanned === this.scanned) return [];
    this.scanned = '';
    const question = await this.scan(signal, onProgress);
    if (question) return [question];
    const first = [];
    for await (const items of this.documents(signal)) {
      first.push(...items.slice(0, count - first.length));
      if (first.length === count) break;
    }
    this.items = first;
    this.scanned = scanned;
    return [];
  }

  /** Checks the encoding of the whole file, and finds the part with the documents. @param {AbortSignal} signal
   * @param {(share: number) => void} [onProgress] @returns {Promise<Question | undefined>} */
  async scan(signal, onProgress) {
    const { options } = this;
    const outline = new Outline();
    this.part = { from: 0, to: Infinity };
    this.encoding = await encodingOf(this.file, options.encoding);
    try {
      for await (const text of texts(this.file, this.encoding, signal, onProgress)) {
        if (text.includes('\0')) return encodingQuestion('The file', options.encoding);
        if (outline.offset === 0 && !/^\s*\{/.test(text)) outline.hasMore = true;
        outline.push(text);
      }
    } catch (error) {
      if (!(error instanceof TypeError)) throw error;
      return encodingQuestion('The file', options.encoding);
    }
    if (outline.hasMore) return undefined;
    const arrays = outline.arrays.filter(({ documents }) => documents > 0);
    const isWrapper = arrays.length === 1 && (outline.members === 1 || outline.offset > ONE_MAX);
    const part = arrays.find(({ name }) => name === options.member) ?? (isWrapper ? arrays[0] : undefined);
    if (part) this.part = part;
    if (part || arrays.length === 0 || options.member !== undefined) return undefined;
    const choices = [
      ...arrays.map(({ name, documents }) => ({ label: `Import the ${documents} in “${name}”`, value: name })),
      { label: 'Import the whole file as one document', value: '' },
    ];
    const detail = 'Which part of the file contains the documents?';
    return { detail, choices: choices.map((one) => ({ ...one, parameter: 'member' })) };
  }

  /** The documents, in batches, each on one line. @param {AbortSignal} signal
   * @param {(share: number) => void} [onProgress] @returns {AsyncGenerator<Item[], void>} */
  async *documents(signal, onProgress) {
    const { from, to } = this.part;
    const splitter = new Splitter();
    let offset = 0;
    let number = 0;
    const itemsOf = (/** @type {Iterable<string>} */ sources) => {
      /** @type {Item[]} */
      const items = [];
      for (const source of sources) {
        const text = inOneLine(source);
        if (!text.startsWith('//')) items.push({ text, number: ++number, source: text });
      }
      return items;
    };
    for await (const text of texts(this.file, this.encoding, signal, onProgress)) {
      yield itemsOf(splitter.push(text.slice(Math.max(0, from - offset), Math.max(0, to - offset))));
      offset += text.length;
    }
    yield itemsOf(splitter.end());
  }

  /** The field that keeps a copy of the id, if there is one. */
  get idCopyField() {
    const { id } = this.options;
    return id !== undefined && id !== 'id' && this.required.includes(id) ? id : undefined;
  }

  /** With the member as its id that was chosen. @param {Item} item @throws {import('../shared/json.js').Mistake} */
  documentOf({ text }) {
    const { id } = this.options;
    if (id === undefined || id === 'id') return text;
    const { members } = readDocument(text);
    const renamed = Array.from(members, ([name, value]) => {
      const member = name === id ? 'id' : name === 'id' ? 'id 2' : name;
      const objectId = name === id ? value.members?.get('$oid') : undefined; // of mongoexport
      return `${JSON.stringify(member)}:${compact(objectId ?? value)}`;
    });
    const kept = this.idCopyField !== undefined && members.get(id);
    if (kept) renamed.push(`${JSON.stringify(id)}:${compact(kept)}`);
    return `{${renamed.join(',')}}`;
  }

  /** For a file with those that were refused, which `coracle import` reads, too.
   * @param {string} source @param {string} why */
  refusal(source, why) {
    return `// ${why.replaceAll('\n', ' ')}\n${source}\n`;
  }

  refusalHead() {
    return '';
  }
}
