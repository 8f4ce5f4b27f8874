// JSON as it is written: numbers keep their digits, however many, and a mistake has its place. The rules
// are the server's: no name twice, at most 64 levels.

const LEVELS_MAX = 64; // of a document
const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const SPACE = /[ \t\r\n]*/y;
const PLAIN = /[^"\\\u0000-\u001f]*/y;
const WORD = /[A-Za-z_$][\w$]*/y;

export class Mistake extends Error {
  /** @param {string} message @param {number} offset in the text, in UTF-16 units */
  constructor(message, offset) {
    super(message);
    this.offset = offset;
  }
}

class Reader {
  /** @param {string} text @param {number} levels */
  constructor(text, levels) {
    this.text = text;
    this.levels = levels;
    this.at = 0;
  }

  /** @param {RegExp} pattern */
  take(pattern) {
    pattern.lastIndex = this.at;
    const start = this.at;
    if (pattern.test(this.text)) this.at = pattern.lastIndex;
    return this.text.slice(start, this.at);
  }

  /** The next character that counts; '' at the end. */
  next() {
    this.take(SPACE);
    return this.text.charAt(this.at);
  }

  /** @param {string} message @param {number} [offset] @returns {never} */
  fail(message, offset = this.at) {
    throw new Mistake(message, offset);
  }

  /** @param {number} level @returns {Value} */
  value(level) {
    const first = this.next();
    const start = this.at;
    if (level > this.levels) this.fail(`The JSON is nested more than ${this.levels} levels deep`);
    /** @type {Partial<Value> & Pick<Value, 'kind'>} */
    let value;
    if (first === '{') value = { kind: 'object', members: this.members(level) };
    else if (first === '[') value = { kind: 'array', items: this.items(level) };
    else if (first === '"') value = { kind: 'string', text: this.string() };
    else if (this.take(NUMBER)) value = { kind: 'number' };
    else value = this.word();
    value.start = start;
    value.source = this.text.slice(start, this.at);
    return /** @type {Value} */ (value);
  }

  /** @returns {{kind: 'word'}} */
  word() {
    const start = this.at;
    const word = this.take(WORD);
    if (['true', 'false', 'null'].includes(word)) return { kind: 'word' };
    if (word) this.fail(`Put quotes around ${word}: "${word}"`, start);
    const found = this.text.charAt(start);
    if (found === '') this.fail('The text ends here, and a value is missing');
    if (found === "'") this.fail('Strings need double quotes: "…"');
    return this.fail(`Expected a value, but found ${found}`);
  }

  string() {
    const start = this.at++;
    for (;;) {
      this.take(PLAIN);
      const end = this.text.charAt(this.at);
      if (end === '"') break;
      if (end === '') this.fail('This string has no closing quote', start);
      if (end !== '\\') this.fail('Write a line break or tab in a string as \\n or \\t');
      if (!/^\\(?:["\\/bfnrt]|u[\da-fA-F]{4})/.test(this.text.slice(this.at, this.at + 6)))
        this.fail('Invalid escape sequence. Write a backslash as \\\\');
      this.at += 2;
    }
    this.at++;
    return /** @type {string} */ (JSON.parse(this.text.slice(start, this.at)));
  }

  /** What stands between two brackets, with commas. @param {string} end @param {() => void} one */
  list(end, one) {
    this.at++;
    if (this.next() === end) return void this.at++;
    for (;;) {
      one();
      const found = this.next();
      const place = this.at++;
      if (found === end) return undefined;
      if (found !== ',') this.fail(`A comma or ${end} is missing here`, place);
      if (this.next() === end) this.fail('Remove the trailing comma', place);
    }
  }

  /** @param {number} level */
  items(level) {
    /** @type {Value[]} */
    const items = [];
    this.list(']', () => items.push(this.value(level + 1)));
    return items;
  }

  /** @param {number} level */
  members(level) {
    /** @type {Map<string, Value>} */
    const members = new Map();
    this.list('}', () => {
      const first = this.next();
      if (first === ',') this.fail('Remove this extra comma');
      if (first !== '"') this.fail('Expected a field name in double quotes');
      const start = this.at;
      const name = this.string();
      if (members.has(name)) this.fail(`Duplicate field ${JSON.stringify(name)}`, start);
      if (this.next() !== ':') this.fail('A colon is missing after the field name');
      this.at++;
      members.set(name, Object.assign(this.value(level + 1), { nameStart: start }));
    });
    return members;
  }
}

/** `around` is how many levels are around the documents in it. @param {string} text @returns {Value}
 * @throws {Mistake} */
export function read(text, around = 0) {
  const reader = new Reader(text, LEVELS_MAX + around);
  const value = reader.value(1);
  if (reader.next() !== '') reader.fail('Unexpected text after the end of the document');
  return value;
}

/** A document, which is an object. @param {string} text @throws {Mistake} */
export function readDocument(text) {
  const value = read(text);
  if (!value.members) throw new Mistake('A document must be a JSON object: { … }', text.search(/\S/));
  return { ...value, members: value.members };
}

/** @param {string} text */
export const isNumber = (text) => text !== '' && new Reader(text, 1).take(NUMBER) === text;

/** @param {string[]} steps */
export const pointerTo = (steps) =>
  steps.map((step) => `/${step.replaceAll('~', '~0').replaceAll('/', '~1')}`).join('');

/** @param {string} pointer */
export const stepsIn = (pointer) =>
  pointer.split('/').slice(1).map((step) => step.replaceAll('~1', '/').replaceAll('~0', '~'));

/** @param {Value | undefined} whole @param {string[]} steps */
export const partAt = (whole, steps) =>
  steps.reduce((value, step) => value?.members?.get(step) ?? value?.items?.[Number(step)], whole);

/** Sets or removes one field of an object that exists. All other characters of the text stay as they are.
 * @param {string} text @param {string[]} steps @param {string | undefined} json undefined removes the field */
export function withField(text, steps, json) {
  const name = steps[steps.length - 1];
  const parent = /** @type {Required<Value>} */ (partAt(read(text), steps.slice(0, -1)));
  const fields = /** @type {Required<Value>[]} */ ([...parent.members.values()]);
  const n = [...parent.members.keys()].indexOf(name);
  const end = (/** @type {Required<Value>} */ value) => value.start + value.source.length;
  const splice = (from = 0, to = 0, part = '') => text.slice(0, from) + part + text.slice(to);
  if (json === undefined) {
    if (n < 0) return text;
    if (fields[n + 1]) return splice(fields[n].nameStart, fields[n + 1].nameStart);
    return splice(n > 0 ? end(fields[n - 1]) : parent.start + 1, end(fields[n]));
  }
  if (n >= 0) return splice(fields[n].start, end(fields[n]), json);
  // A new field is indented like the first one.
  const space = text.slice(parent.start + 1, fields[0]?.nameStart ?? 0);
  const field = `${space}${JSON.stringify(name)}:${space && ' '}${json}`;
  const last = fields.at(-1);
  return last ? splice(end(last), end(last), `,${field}`) : splice(parent.start + 1, parent.start + 1, field);
}

/** Returns the offset of the value that a JSON pointer names, or of its nearest parent if it is missing.
 * @param {Value} whole @param {string} pointer */
export function offsetOf(whole, pointer) {
  let value = whole;
  for (const step of stepsIn(pointer)) {
    const part = partAt(value, [step]);
    if (!part) break;
    value = part;
  }
  return value.start ?? 0;
}

/** On one line, without spaces. @param {Value} value @returns {string} */
export function compact(value) {
  if (value.items) return `[${value.items.map(compact).join(',')}]`;
  if (!value.members) return value.source;
  return `{${Array.from(value.members, ([name, of]) => `${JSON.stringify(name)}:${compact(of)}`).join(',')}}`;
}

const LINE = 72; // what fits is not broken into lines

/** In lines, as people read it. @param {Value} value @param {string} [indent] @returns {string} */
export function inLines(value, indent = '') {
  const parts = value.items ?? (value.members && [...value.members]);
  if (!parts?.length) return compact(value);
  const deeper = `${indent}  `;
  if (value.items) {
    if (value.source.length <= LINE && !value.items.some((item) => item.members)) {
      const line = value.items.map(compact).join(', ');
      if (line.length <= LINE) return `[${line}]`;
    }
    return `[\n${value.items.map((item) => deeper + inLines(item, deeper)).join(',\n')}\n${indent}]`;
  }
  const members = Array.from(
    value.members ?? [],
    ([name, of]) => `${deeper}${JSON.stringify(name)}: ${inLines(of, deeper)}`,
  );
  return `{\n${members.join(',\n')}\n${indent}}`;
}

const LONG_LINE = 500;

/** In long lines: a short value stays whole, and shares its line with its neighbours.
 * @param {Value} value @param {string} [indent] @returns {string} */
export function inLongLines(value, indent = '') {
  if (value.source.length <= LONG_LINE || !(value.items || value.members)) return compact(value);
  const deeper = `${indent}  `;
  const parts = value.items?.map((item) => inLongLines(item, deeper)) ??
    Array.from(value.members ?? [], ([name, of]) => `${JSON.stringify(name)}: ${inLongLines(of, deeper)}`);
  /** @type {string[]} */
  const lines = [];
  for (const part of parts) {
    const last = lines.length - 1;
    if (last >= 0 && lines[last].length + part.length <= LONG_LINE) lines[last] += `, ${part}`;
    else lines.push(deeper + part);
  }
  const [open, close] = value.items ? '[]' : '{}';
  return `${open}\n${lines.join(',\n')}\n${indent}${close}`;
}
