// A form for a document, made from the collection's schema. The JSON stays the document: each input changes one value
// in that text, and the form is drawn again when the text changes in another way.

import { cell } from './columns.js';
import { button, make, renew, say, set } from './dom.js';
import { withLineBreaks } from './edits.js';
import { Rules } from './form_schema.js';
import { compact, Mistake, pointerTo, read, readDocument, withField } from './json.js';
import { askText, pathOf } from './request.js';

const FIELDS_MAX = 200;
const NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/;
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

/** Throws if the collection has no schema. @param {Editor} editor */
export async function formFor(editor) {
  const request = { signal: editor.window.closing.signal, isQuiet: true };
  const schema = read((await askText(`${pathOf(editor.collection)}/schema/current`, request)).text);
  const rules = new Rules(schema, schema);
  return rules.properties?.size ? new DocumentForm(rules, editor) : undefined;
}

/** Returns the JSON for an empty input; undefined removes the field. @param {Rules} rules */
function emptyOf({ isNullable, isRequired, mayBeEmpty }) {
  if (isNullable) return 'null';
  return isRequired && mayBeEmpty ? '""' : undefined;
}

/** Says what an empty input stands for. */
const placeholderOf = (json = 'not set') => (json === '""' ? '' : json);

/** @param {string} end what follows the seconds of a time */
const zoneOf = (end) => TIME_END.exec(end)?.[1]?.replace(/^Z?/, 'UTC') ?? 'No time zone';

/** An <input> would drop line breaks. But in a text of one line, Enter is a habit, so a new line needs Shift. */
function textInput(text = '') {
  const input = make('textarea', { rows: text.includes('\n') ? 4 : 1 });
  input.addEventListener('keydown', (event) => {
    if (event.key === 'Enter' && !event.shiftKey && !input.value.includes('\n')) event.preventDefault();
  });
  return input;
}

export class DocumentForm {
  /** @param {Rules} rules @param {Editor} editor */
  constructor(rules, editor) {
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

  /** Returns the text of a new document. */
  template() {
    return withField(this.rules.template() ?? '{}', ['id'], undefined);
  }

  /** Draws the editor's text. While that is no document, the inputs are disabled. */
  show() {
    let whole;
    try {
      whole = readDocument(this.editor.field.value);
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
      rows.push(this.row({ steps: [...steps, name], rules: inner, value: members?.get(name) }));
    }
    if (rest.size > 0) rows.push(make('small', { class: 'cut' }, `Only in the JSON: ${[...rest].join(', ')}`));
    return rows;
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
    const required = rules.isRequired && !rules.isNullable;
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
    const none = (!value || !rules.isRequired) && make('option', { value: '' }, 'not set');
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
    hint.prepend(note, hasTime ? `${zoneOf(end)}. ` : '');
    /** @type {string | undefined} undefined while some of its parts are missing */
    let last = first;
    const update = () => {
      const typed = input.validity.badInput ? undefined : input.value;
      if (typed === last) return;
      last = typed;
      note.hidden = Boolean(typed);
      if (typed === undefined) this.mistyped.set(pointer, '');
      else this.mistyped.delete(pointer);
      if (typed === undefined || typed === first) this.change(steps, value?.source);
      else if (!typed) this.change(steps, emptyOf(rules));
      else this.change(steps, JSON.stringify(typed.replace(/(^|T)\d\d:\d\d$/, '$&:00') + end));
    };
    this.mistyped.delete(pointer); // a new input cannot show half a date
    // An incomplete input and an empty one have the same value, so no input event tells them apart.
    set(input, { oninput: update, onkeyup: update, onblur: update });
    return input;
  }

  /** Numbers are typed as text, since an input for numbers would round them. @param {FormField} field */
  inputFor({ steps, rules, value }) {
    const kind = rules.type === 'integer' ? 'number' : rules.type;
    const isEmpty = !value || value.source === 'null';
    if ((kind !== 'string' && kind !== 'number') || (!isEmpty && value.kind !== kind)) return undefined;
    const pointer = pointerTo(steps);
    const input = kind === 'string' ? textInput(value?.text) : make('input');
    input.value = isEmpty ? '' : (value.text ?? value.source);
    const first = input.value; // with line breaks as the browser writes them
    input.value = this.mistyped.get(pointer) ?? first;
    input.placeholder = placeholderOf(first ? emptyOf(rules) : value?.source);
    let exact = value?.text ?? '';
    const oninput = () => {
      const typed = kind === 'number' ? input.value.trim() : input.value;
      exact = typed === first ? (value?.text ?? '') : withLineBreaks(exact, typed);
      this.mistyped.delete(pointer);
      if (kind === 'number' && typed && !NUMBER.test(typed)) this.mistyped.set(pointer, typed);
      if (typed === first || this.mistyped.has(pointer)) this.change(steps, value?.source);
      else if (!typed) this.change(steps, emptyOf(rules));
      else this.change(steps, kind === 'number' ? typed : JSON.stringify(exact));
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
    const isWrong = typed !== undefined && !NUMBER.test(`${typed}0`); // "12." is a number that is still being typed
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
