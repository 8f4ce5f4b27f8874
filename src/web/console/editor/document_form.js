// A form for a document, made from the collection's schema, or else from its first documents. The JSON stays the
// document: each input changes one value in that text, and the form is drawn again when the text changes otherwise.

import { cell } from '../shared/columns.js';
import { button, make, renew, say, set } from '../shared/dom.js';
import { withLineBreaks } from './edits.js';
import { stepsOf } from '../shared/fields.js';
import { Rules } from '../shared/form_schema.js';
import { compact, isNumber, Mistake, partAt, pointerTo, read, withField } from '../shared/json.js';
import { Proposal } from '../schema/proposal.js';
import { askText } from '../shared/request.js';
import { askSchema, firstDocuments } from '../schema/schema_requests.js';

const FIELDS_MAX = 200;
/** Each key in a form rewrites the whole text. Without a schema, a longer document therefore gets no form. */
const GUESSED_LENGTH_MAX = 50000;
const NO_NUMBER = 'Enter a number, such as 12 or 1234.50.';
const NO_TIME = 'Complete this date or time, or clear all its parts.';
/** By format: the type of the input, the part of a string that it shows, and what follows that part in a new value.
 * A new time has the form in which the clients store times, so that they compare as strings. */
const TIMES = new Map([
  ['date', { type: 'date', shown: /^\d{4}-\d\d-\d\d$/, end: '' }],
  ['date-time', { type: 'datetime-local', shown: /^\d{4}-\d\d-\d\dT\d\d:\d\d(:\d\d)?/, end: '.000Z' }],
  ['time', { type: 'time', shown: /^\d\d:\d\d(:\d\d)?/, end: '' }],
]);
const TIME_END = /^(?:\.\d+)?(Z|[+-]\d\d(?::?\d\d)?)?$/;

/** @typedef {{steps: string[], rules: Rules, value: Value | undefined}} FormField */
/** @typedef {import('./editor.js').Editor} Editor */

/** Returns undefined if no fields are known.
 * @param {Editor} editor @param {Promise<string | undefined>} opened the document, while it is being loaded */
export async function formFor(editor, opened) {
  const request = { signal: editor.window.closing.signal, isQuiet: true };
  const found = await askSchema(editor.collection, request);
  const schema = read(found?.text ?? 'true');
  const rules = new Rules(schema, schema);
  const origin = found?.headers.has('Coracle-Table') ? 'table' : 'schema';
  if (found) return rules.properties?.size ? new DocumentForm(rules, origin, editor) : undefined;

  const text = await opened;
  if (text && text.length > GUESSED_LENGTH_MAX) return undefined;
  const others = await firstDocuments(editor.collection, request);
  const proposal = new Proposal();
  if (text) proposal.add(read(text)); // first, so that the form has its order
  for (const other of others) proposal.add(other);
  const guess = read(proposal.count > 0 ? proposal.json() : 'true');
  if (!guess.members?.has('properties')) return undefined;
  const hasNumericIds = others.length > 0 && others.every((other) => partAt(other, ['id'])?.kind === 'number');
  return new DocumentForm(new Rules(guess, guess), 'sample', editor, hasNumericIds);
}

/** Returns the steps to each field of the collection's unique indexes. @param {Editor} editor */
export async function uniqueFields(editor) {
  const { text } = await askText('/v1/indexes', { signal: editor.window.closing.signal, isQuiet: true });
  return /** @type {Index[]} */ (JSON.parse(text))
    .filter(({ collection, unique }) => unique && collection === editor.collection)
    .flatMap(({ fields, member }) => (fields ?? [member]).map(stepsOf));
}

/** Returns what a field's input takes. A string stays a string, even if the field allows numbers too.
 * @param {FormField} field @param {boolean} isGuessed whether its rules come from a sample */
function inputKindOf({ rules, value }, isGuessed) {
  const isEmpty = !value || value.source === 'null';
  const kinds = rules.types.map((type) => (type === 'integer' ? 'number' : type));
  const takesBoth = (isGuessed && kinds.length === 0) || (kinds.includes('string') && kinds.includes('number'));
  if (takesBoth && (isEmpty || value.kind === 'number')) return 'either';
  return ['string', 'number'].find((kind) => kinds.includes(kind) && (isEmpty || value.kind === kind));
}

/** Returns a time by the user's clock, if that differs from how it is written. @param {string} text */
function localTimeOf(text) {
  const time = new Date(text);
  if (!text.endsWith('Z') || !time.getTimezoneOffset()) return '';
  return `Your time: ${time.toLocaleString('en-GB', { dateStyle: 'medium', timeStyle: 'short' })}. `;
}

/** Returns the JSON for an empty input; undefined removes the field. @param {Rules} rules */
function emptyOf({ isNullable, isRequired, mayBeEmpty }) {
  if (isNullable) return 'null';
  return isRequired && mayBeEmpty ? '""' : undefined;
}

/** @param {string} end what follows the seconds of a time */
const zoneOf = (end) => TIME_END.exec(end)?.[1]?.replace(/^Z?/, 'The time is in UTC') ?? 'No time zone';

/** An <input> would drop line breaks. But in a text of one line, Enter is a habit, so a new line needs Shift. */
function textInput(text = '') {
  const input = make('textarea', { rows: text.includes('\n') ? 4 : 1 });
  input.addEventListener('keydown', (event) => {
    if (event.key === 'Enter' && !event.shiftKey && !input.value.includes('\n')) event.preventDefault();
  });
  return input;
}

export class DocumentForm {
  /** @param {Rules} rules @param {import('../shared/form_schema.js').Origin} origin @param {Editor} editor */
  constructor(rules, origin, editor, hasNumericIds = false) {
    this.hasNumericIds = hasNumericIds;
    this.origin = origin;
    /** The names of the fields that the table sets. */
    this.timestamps = [...rules.fields()].flatMap(([name, { timestamp }]) =>
      (origin === 'table' && timestamp ? [name] : []));
    this.rules = rules;
    this.editor = editor;
    this.isReadOnly = false;
    this.count = 0;
    /** By JSON pointer. @type {Map<string, {input: HTMLElement, error: HTMLElement}>} */
    this.inputs = new Map();
    /** What is typed into inputs, and is no number or time, by JSON pointer. @type {Map<string, string>} */
    this.mistyped = new Map();
    this.fields = make('fieldset');
    this.element = make('section', { class: 'form', tabindex: 0, 'aria-label': 'The document as a form' }, this.fields);
  }

  /** Returns the text of a new document. No unique field begins as "", which only one document can have.
   * @param {string[][]} unique */
  template(unique) {
    let json = this.origin === 'sample' ? this.rules.blank() : (this.rules.template() ?? '{}');
    for (const steps of unique) if (partAt(read(json), steps)?.text === '') json = withField(json, steps, undefined);
    return this.withoutTimestamps(withField(json, ['id'], undefined));
  }

  /** A new document would keep the time of creation that it brings. @param {string} json */
  withoutTimestamps(json) {
    return this.timestamps.reduce((text, name) => withField(text, [name], undefined), json);
  }

  /** Whether the table ignores what a write says for this field. An old document without a time of creation can be
   * given one. @param {string} name */
  isFixed(name) {
    const { base } = this.editor;
    if (!this.timestamps.includes(name)) return false;
    const { timestamp } = new Rules(this.rules.root, this.rules.properties?.get(name));
    return timestamp === 'updated' || (base !== undefined && partAt(read(base.text), [name])?.kind === 'string');
  }

  /** Says what an empty input stands for. @param {FormField} field @param {string} [json] undefined: it is missing */
  placeholderOf({ steps, rules }, json) {
    if (json !== undefined) return json === '""' ? '' : json;
    if (pointerTo(steps) === '/id') return rules.isRequired ? '' : 'generated';
    if (this.origin !== 'table' || rules.default === undefined) return 'not set';
    return `default: ${read(rules.default).text || rules.default}`;
  }

  /** Whether the user has to give a value. @param {Rules} rules */
  needsValue({ isRequired, isNullable, default: initial }) {
    if (this.origin === 'sample' || (this.origin === 'table' && initial !== undefined)) return false;
    return isRequired && !isNullable;
  }

  /** Draws the editor's text. While that is no document, the inputs are disabled. */
  show() {
    let whole;
    try {
      whole = this.editor.field.read();
    } catch (error) {
      if (!(error instanceof Mistake)) throw error;
    }
    this.fields.disabled = !whole;
    if (!whole) return;
    this.isReadOnly = this.editor.field.text.readOnly;
    this.count = 0;
    this.inputs.clear();
    const rows = [this.editor.id === undefined && this.idRow(whole), ...this.rowsOf([], this.rules, whole)];
    renew(this.fields, ...rows);
    for (const pointer of this.mistyped.keys()) if (!this.inputs.has(pointer)) this.mistyped.delete(pointer);
  }

  /** The cluster generates an id that is left out, but only as a string. @param {Value} whole */
  idRow(whole) {
    const rules = new Rules(this.rules.root, this.rules.properties?.get('id'));
    rules.type ??= 'string';
    rules.types = this.hasNumericIds ? ['string', 'integer'] : [rules.type];
    rules.isNullable = false;
    rules.isRequired = rules.type !== 'string';
    return this.row({ steps: ['id'], rules, value: whole.members?.get('id') });
  }

  /** @param {string[]} steps of an object @param {Rules} rules @param {Value} object @returns {HTMLElement[]} */
  rowsOf(steps, rules, { members }) {
    const rest = new Set(members?.keys());
    const rows = [];
    if (steps.length === 0) rest.delete('id');
    for (const [name, inner] of rules.fields()) {
      if (this.count >= FIELDS_MAX) break;
      if (steps.length === 0 && name === 'id') continue;
      rest.delete(name);
      const field = { steps: [...steps, name], rules: inner, value: members?.get(name) };
      rows.push(this.timestampRow(field) ?? this.row(field));
    }
    const others = [...rest].slice(0, FIELDS_MAX).join(', ');
    if (rest.size > 0) rows.push(make('small', { class: 'cut' }, `Only in the JSON: ${others}`));
    return rows;
  }

  /** Returns a row without an input, if the table sets this field. @param {FormField} field */
  timestampRow({ steps, rules, value }) {
    const [name] = steps;
    const isComing = this.timestamps.includes(name) && !this.editor.base && !value;
    if (steps.length > 1 || !(isComing || this.isFixed(name))) return undefined;
    const time = value?.text ?? '';
    const text = time.replace(/T(.{8}).*Z$/, ' $1 UTC') || 'automatic';
    const when = rules.timestamp === 'created' ? 'Set when the document is created.' : 'Set by every write.';
    const hint = make('small', {}, localTimeOf(time), when);
    return make('div', {}, make('div', {}, name), make('p', { class: 'outline' }, text), hint);
  }

  /** @param {FormField} field */
  row(field) {
    const { steps, rules, value } = field;
    const id = `form-${++this.count}`;
    const name = steps.at(-1)?.trim() || JSON.stringify(steps.at(-1));
    const hint = make('small', {}, rules.description);
    if (rules.properties?.size && value?.members) {
      const canGo = rules.isNullable || !rules.isRequired;
      const legend = make('legend', {}, name, ' ', canGo && this.setter('Remove', steps, () => emptyOf(rules)));
      return make('fieldset', {}, legend, hint, ...this.rowsOf(steps, rules, value));
    }
    const required = this.needsValue(rules);
    const mark = required && make('small', {}, ' required');
    const input = this.selectFor(field) ?? this.timeInputFor(field, hint) ?? this.inputFor(field);
    if (!input) return make('div', {}, make('div', {}, name, mark), this.outlineOf(field), hint);
    const pointer = pointerTo(steps);
    const error = make('small', { class: 'wrong', 'aria-live': 'polite' });
    set(input, { id, 'data-key': pointer, 'aria-required': required, 'aria-describedby': `${id}-notes` });
    this.inputs.set(pointer, { input, error });
    this.showError(pointer);
    const notes = make('p', { id: `${id}-notes` }, error, hint);
    return make('div', {}, make('div', {}, make('label', { for: id }, name), mark), input, notes);
  }

  /** Returns a button that sets a whole object or array.
   * @param {string} verb @param {string[]} steps @param {() => string | undefined} jsonOf */
  setter(verb, steps, jsonOf) {
    const act = () => {
      this.editor.setField(steps, jsonOf());
      this.show();
    };
    const about = { class: 'link', 'aria-label': `${verb} ${steps.join('.')}`, 'data-key': pointerTo(steps) };
    return !this.isReadOnly && button(verb, act, about);
  }

  /** Shows a value that has no input: an array, a union, or a value of another type than the schema's.
   * @param {FormField} field */
  outlineOf({ steps, rules, value }) {
    const text = make('span', { class: 'cut' }, value ? cell(value).textContent : 'not set');
    if (!value || (value.source === 'null' && rules.template() !== undefined))
      return make('p', { class: 'outline' }, text, this.setter('Add', steps, () => rules.template() ?? 'null'));
    const about = { class: 'link', 'aria-label': `Go to the JSON of ${steps.join('.')}`, 'data-key': pointerTo(steps) };
    const go = button('Go to the JSON', () => this.editor.field.goTo(pointerTo(steps)), about);
    return make('p', { class: 'outline' }, text, go);
  }

  /** @param {FormField} field */
  selectFor({ steps, rules, value }) {
    const choices = rules.choices ?? (rules.type === 'boolean' && [read('true'), read('false')]);
    if (!choices) return undefined;
    // A string may have other escapes in the document than in the schema.
    const keyOf = (/** @type {Value} */ one) => (one.text === undefined ? compact(one) : JSON.stringify(one.text));
    const all = [...choices, ...(rules.isNullable ? [read('null')] : []), ...(value ? [value] : [])];
    const options = Array.from(new Map(all.map((one) => [keyOf(one), one])).values(), (one) =>
      make('option', { value: one.source, selected: one === value }, one.text || one.source));
    const missing = this.placeholderOf({ steps, rules, value });
    const none = (!value || !rules.isRequired) && make('option', { value: '' }, missing);
    const onchange = () => this.change(steps, select.value || undefined);
    const select = make('select', { onchange, disabled: this.isReadOnly }, none, ...options);
    return select;
  }

  /** The input shows a time in the zone in which it is written. That zone and the fraction of a second stay.
   * @param {FormField} field @param {HTMLElement} hint gets the zone, or a value that the input cannot show */
  timeInputFor({ steps, rules, value }, hint) {
    const kind = TIMES.get(rules.format ?? '');
    if (!kind || rules.type !== 'string' || (value && value.source !== 'null' && value.text === undefined))
      return undefined;
    const [pointer, text, hasTime] = [pointerTo(steps), value?.text ?? '', kind.type !== 'date'];
    const max = { date: '9999-12-31', 'datetime-local': '9999-12-31T23:59:59' }[kind.type]; // years have four digits
    const input = make('input', { type: kind.type, step: hasTime && 1, max, readonly: this.isReadOnly });
    const shown = kind.shown.exec(text)?.[0] ?? '';
    if (TIME_END.test(text.slice(shown.length))) input.value = shown; // it stays empty for 30 February
    const first = input.value;
    const end = first ? text.slice(shown.length) : kind.end;
    const isInvalid = !first && value?.text !== undefined;
    const note = make('span', {}, isInvalid && `${value.source} is not a valid ${rules.format}. `);
    const local = make('span', {}, localTimeOf(text));
    hint.prepend(note, hasTime ? `${zoneOf(end)}. ` : '', local);
    /** @type {string | undefined} undefined while some of its parts are missing */
    let last = first;
    const update = () => {
      const typed = input.validity.badInput ? undefined : input.value;
      if (typed === last) return;
      last = typed;
      note.hidden = Boolean(typed);
      const time = typed ? typed.replace(/(^|T)\d\d:\d\d$/, '$&:00') + end : '';
      say(local, localTimeOf(time));
      if (typed === undefined) this.mistyped.set(pointer, '');
      else this.mistyped.delete(pointer);
      if (typed === undefined || typed === first) this.change(steps, value?.source);
      else if (!typed) this.change(steps, emptyOf(rules));
      else this.change(steps, JSON.stringify(time));
    };
    this.mistyped.delete(pointer); // a new input cannot show half a date
    // An incomplete input and an empty one have the same value, so no input event tells them apart.
    set(input, { oninput: update, onkeyup: update, onblur: update });
    return input;
  }

  /** Numbers are typed as text, since an input for numbers would round them. @param {FormField} field */
  inputFor(field) {
    const { steps, rules, value } = field;
    const kind = inputKindOf(field, this.origin === 'sample');
    if (!kind) return undefined;
    const isEmpty = !value || value.source === 'null';
    const pointer = pointerTo(steps);
    const input = kind === 'string' ? textInput(value?.text) : make('input');
    input.value = isEmpty ? '' : (value.text ?? value.source);
    const first = input.value; // with line breaks as the browser writes them
    input.value = this.mistyped.get(pointer) ?? first;
    input.placeholder = this.placeholderOf(field, first ? emptyOf(rules) : value?.source);
    let exact = value?.text ?? '';
    const oninput = () => {
      const typed = kind === 'number' ? input.value.trim() : input.value;
      exact = typed === first ? (value?.text ?? '') : withLineBreaks(exact, typed);
      this.mistyped.delete(pointer);
      if (kind === 'number' && typed && !isNumber(typed)) this.mistyped.set(pointer, typed);
      if (typed === first || this.mistyped.has(pointer)) this.change(steps, value?.source);
      else if (!typed) this.change(steps, emptyOf(rules));
      else this.change(steps, kind !== 'string' && isNumber(typed) ? typed : JSON.stringify(exact));
    };
    set(input, { oninput, readonly: this.isReadOnly, autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false' });
    return input;
  }

  /** @param {string[]} steps @param {string | undefined} json */
  change(steps, json) {
    this.editor.setField(steps, json);
    this.showError(pointerTo(steps));
  }

  /** @param {string} pointer @param {string} [objection] of a node */
  showError(pointer, objection) {
    const typed = this.mistyped.get(pointer);
    const isWrong = typed !== undefined && !isNumber(`${typed}0`); // "12." is a number that is still being typed
    const text = objection ?? (isWrong ? NO_NUMBER : '');
    const shown = this.inputs.get(pointer);
    if (!shown) return;
    say(shown.error, text);
    set(shown.input, { 'aria-invalid': text !== '' });
  }

  /** Says at a field why the document is not saved. @param {string} pointer @param {string} objection */
  showRefusal(pointer, objection) {
    this.showError(pointer, objection);
    this.inputs.get(pointer)?.input.focus();
  }

  /** Returns whether the JSON has all that is typed. If not, it goes to the input that needs a correction. */
  check() {
    const [pointer] = this.mistyped.keys();
    if (pointer) this.showRefusal(pointer, this.mistyped.get(pointer) ? NO_NUMBER : NO_TIME);
    return !pointer;
  }
}
