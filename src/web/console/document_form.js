// A form for a document, made from the collection's schema. The JSON stays the document: each input changes one value
// in that text, and the form is drawn again when the text changes in another way.

import { cell } from './columns.js';
import { button, make, renew, say, set } from './dom.js';
import { Rules } from './form_schema.js';
import { compact, Mistake, pointerTo, read, readDocument, withField } from './json.js';
import { askText, pathOf } from './request.js';

const FIELDS_MAX = 200;
const NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/;
const NO_NUMBER = 'Enter a number, such as 12 or 1234.50.';
const EXAMPLES = new Map([['date', '2026-12-31'], ['date-time', '2026-12-31T18:00:00Z']]);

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
function emptyOf({ isNullable, isRequired, type }) {
  if (isNullable) return 'null';
  return isRequired && type === 'string' ? '""' : undefined;
}

/** Says what an empty input stands for. @param {Rules} rules */
function placeholderOf({ format = '' }, json = 'not set') {
  return [json !== '""' && json, EXAMPLES.has(format) && `like ${EXAMPLES.get(format)}`].filter(Boolean).join('; ');
}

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
    /** What is typed into inputs for numbers, and is no number, by JSON pointer. @type {Map<string, string>} */
    this.mistyped = new Map();
    this.fields = make('fieldset');
    this.element = make('section', { class: 'form', tabindex: 0, 'aria-label': 'The document as a form' }, this.fields);
  }

  /** Returns the text of a new document. */
  template() {
    return withField(this.rules.template(), ['id'], undefined);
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
    const input = this.selectFor(field) ?? this.inputFor(field);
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
    if (!value || (value.source === 'null' && rules.template() !== 'null'))
      return make('p', { class: 'outline' }, text, this.setter('Add', steps, () => rules.template()));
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
    input.placeholder = placeholderOf(rules, first ? emptyOf(rules) : value?.source);
    const oninput = () => {
      const typed = kind === 'number' ? input.value.trim() : input.value;
      this.mistyped.delete(pointer);
      if (kind === 'number' && typed && !NUMBER.test(typed)) this.mistyped.set(pointer, typed);
      if (typed === first || this.mistyped.has(pointer)) this.change(steps, value?.source);
      else if (!typed) this.change(steps, emptyOf(rules));
      else this.change(steps, kind === 'number' ? typed : JSON.stringify(typed));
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
    if (pointer) this.showRefusal(pointer, NO_NUMBER);
    return !pointer;
  }
}
