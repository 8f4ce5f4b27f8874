// A form for a document, made from the collection's schema, or else from its first documents. The JSON stays the
// document: each input changes one value in that text, and the form is drawn again when the text changes otherwise.

import { idIn, WHOLE_NUMBER } from '../relations/names.js';
import { parentLink } from '../relations/parent_names.js';
import { ParentPicker } from '../relations/parent_picker.js';
import { Proposal } from '../schema/proposal.js';
import { askSchema, firstDocuments } from '../schema/schema_requests.js';
import { cell } from '../shared/columns.js';
import { button, make, renew, say, set } from '../shared/dom.js';
import { stepsOf } from '../shared/fields.js';
import { Rules } from '../shared/form_schema.js';
import { compact, isNumber, Mistake, partAt, pointerTo, read, withField } from '../shared/json.js';
import { askText } from '../shared/request.js';
import { may } from '../shared/rights.js';
import { withLineBreaks } from './edits.js';

const FIELDS_MAX = 200;
/** Each key in a form rewrites the whole text. Without a schema, a longer document therefore gets no form. */
const GUESSED_LENGTH_MAX = 50000;
const NO_NUMBER = 'Enter a number, such as 12 or 1234.50.';
const NO_TIME = 'Complete this date or time, or clear all its parts.';
const TOGETHER = 'This field is a part of the same unique index.';
const NO_PARENT = 'Choose a document from the list, or press Escape.';
/** A date, a time, or both, also in forms that are no standard. */
const ANY_TIME = /^(\d{4}[-/]\d\d([-/]\d\d)?($|[T ]\d)|\d\d?[./]\d\d?[./]\d{4}($|,? \d)|\d{8}T\d|\d\d:\d\d[\d:.Z+-]*$)/;
/** By format: the type of the input, the part of a string that it shows, and what follows that part in a new value.
 * A new time has the form in which the clients store times, so that they compare as strings. */
const TIMES = new Map([
  ['date', { type: 'date', shown: /^\d{4}-\d\d-\d\d$/, end: '' }],
  ['date-time', { type: 'datetime-local', shown: /^\d{4}-\d\d-\d\dT\d\d:\d\d(:\d\d)?/, end: '.000Z' }],
  ['time', { type: 'time', shown: /^\d\d:\d\d(:\d\d)?/, end: '' }],
]);
const TIME_END = /^(?:\.\d+)?(Z|[+-]\d\d(?::?\d\d)?)?$/;

/** @typedef {import('../shared/declarations.js').Reference} Reference */
/** @typedef {{steps: string[], rules: Rules, value: Value | undefined}} FormField */
/** @typedef {import('./editor.js').Editor} Editor */
/** @typedef {{field: string, parent: {id: string, json: string}}} NewChild */

/** Returns undefined if no fields are known.
 * @param {Editor} editor @param {Promise<string | undefined>} opened the document, while it is being loaded */
export async function formFor(editor, opened) {
  const request = { signal: editor.window.closing.signal, isQuiet: true };
  const found = await askSchema(editor.collection, request);
  const schema = read(found?.text ?? 'true');
  const rules = new Rules(schema, schema);
  const text = await opened;
  await editor.referencesLoaded;
  const own = text ? [read(text)] : [];
  const hasReferences = editor.references.length > 0;
  if (found) {
    if (!rules.properties?.size && !hasReferences) return undefined;
    const origin = found.headers.has('Coracle-Table') ? 'table' : 'schema';
    const sample = text ? own : await firstDocuments(editor.collection, request).catch(() => []);
    return new DocumentForm(rules, origin, editor, sample, found.headers.get('Coracle-Extended'));
  }

  if (text && text.length > GUESSED_LENGTH_MAX) return undefined;
  // The opened document comes first, so that the form has its order.
  const sample = [...own, ...(await firstDocuments(editor.collection, request))];
  const proposal = new Proposal();
  for (const one of sample) proposal.add(one);
  const guess = read(proposal.count > 0 ? proposal.json() : 'true');
  if (!guess.members?.has('properties') && !hasReferences) return undefined;
  return new DocumentForm(new Rules(guess, guess), 'sample', editor, sample);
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

/** Returns a parent's id in the type of the field, or else as the parent has it.
 * @param {Rules} rules @param {{id: string, json: string}} parent */
function idAs({ types }, { id, json }) {
  const takesNumber = types.includes('integer') || types.includes('number');
  if (takesNumber === types.includes('string')) return json;
  return takesNumber && WHOLE_NUMBER.test(id) ? id : JSON.stringify(id);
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
  /** @param {Rules} rules @param {import('../shared/form_schema.js').Origin} origin @param {Editor} editor
   * @param {Value[]} sample some documents @param {string | null} extended the schema's header Coracle-Extended */
  constructor(rules, origin, editor, sample, extended = null) {
    const ids = origin === 'sample' ? sample.flatMap((one) => partAt(one, ['id']) ?? []) : [];
    this.hasNumericIds = ids.length > 0 && ids.every(({ kind }) => kind === 'number');
    this.sample = sample;
    this.isExtended = extended !== null;
    this.isSerial = extended === 'serial';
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
    /** What is typed into inputs, and is no number, time or parent, by JSON pointer. @type {Map<string, string>} */
    this.mistyped = new Map();
    /** By JSON pointer. @type {Map<string, ParentPicker>} */
    this.pickers = new Map();
    /** The references whose parents the form shows. @type {Set<Reference>} */
    this.linked = new Set();
    this.fields = make('fieldset');
    this.element = make('section', { class: 'form', tabindex: 0, 'aria-label': 'The document as a form' }, this.fields);
  }

  /** Returns the text of a new document. No unique field begins as "", which only one document can have. A table
   * adds its defaults itself. @param {string[][]} unique */
  template(unique) {
    const isGuessed = this.origin === 'sample' && this.rules.properties;
    let json = this.withoutFalseBlanks([], isGuessed ? this.rules.blank() : (this.rules.template() ?? '{}'));
    for (const steps of unique) if (partAt(read(json), steps)?.text === '') json = withField(json, steps, undefined);
    for (const [name, rules] of this.rules.fields())
      if (this.origin === 'table' && rules.default !== undefined) json = withField(json, [name], undefined);
    return this.withoutTimestamps(withField(json, ['id'], undefined));
  }

  /** Removes each "" that stands for a time or a parent. @param {string[]} steps of a new value @param {string} json
   * @returns {string} */
  withoutFalseBlanks(steps, json) {
    let result = json;
    for (const [name, { text, members, source }] of read(json).members ?? []) {
      if (members) result = withField(result, [name], this.withoutFalseBlanks([...steps, name], source));
      else if (text === '' && !this.isText([...steps, name])) result = withField(result, [name], undefined);
    }
    return result;
  }

  /** Whether "" is a harmless value. It names no parent, and as a time it would be before every date. Many times have
   * no format in the schema, so the documents tell. @param {string[]} steps */
  isText(steps) {
    return !this.referenceAt(steps) && !this.sample.some((one) => ANY_TIME.test(partAt(one, steps)?.text ?? ''));
  }

  /** Returns the JSON for an empty input; undefined removes the field. A node then refuses a field that its schema
   * requires, whereas it would take "". @param {string[]} steps @param {Rules} rules */
  emptyOf(steps, { isNullable, isRequired, mayBeEmpty }) {
    if (isNullable) return 'null';
    return this.origin === 'sample' && isRequired && mayBeEmpty && this.isText(steps) ? '""' : undefined;
  }

  /** @param {string[]} steps */
  referenceAt(steps) {
    return this.editor.references.find(({ field }) => pointerTo(stepsOf(field)) === pointerTo(steps));
  }

  /** Returns a new document that refers to this parent. @param {string} json @param {NewChild} child */
  withParent(json, { field, parent }) {
    const steps = stepsOf(field);
    let [result, rules] = [json, this.rules];
    for (const [n, name] of steps.entries()) {
      const path = steps.slice(0, n + 1);
      rules = new Rules(rules.root, rules.properties?.get(name));
      if (path.length === steps.length) result = withField(result, path, idAs(rules, parent));
      else if (!partAt(read(result), path)?.members) result = withField(result, path, '{}');
    }
    return result;
  }

  /** A new document would keep the times that it brings. @param {string} json */
  withoutTimestamps(json) {
    const defaults = [...this.rules.fields()].flatMap(([name, rules]) => (this.isNow([name], rules) ? [name] : []));
    return [...this.timestamps, ...defaults].reduce((text, name) => withField(text, [name], undefined), json);
  }

  /** Whether the table sets this time if it is missing. @param {string[]} steps @param {Rules} rules */
  isNow(steps, rules) {
    return this.isExtended && steps.length === 1 && rules.defaultsToNow;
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
    if (this.isNow(steps, rules)) return 'default: now';
    if (pointerTo(steps) === '/id' && this.isSerial) return 'the next number';
    if (pointerTo(steps) === '/id') return rules.isRequired ? '' : 'generated';
    if (this.origin !== 'table' || rules.default === undefined) return 'not set';
    return `default: ${read(rules.default).text || rules.default}`;
  }

  /** Whether the user has to give a value. @param {FormField} field */
  needsValue({ steps, rules }) {
    return this.origin !== 'sample' && !this.hasDefault(steps, rules) && rules.isRequired && !rules.isNullable;
  }

  /** Whether the node gives a missing field a value. @param {string[]} steps @param {Rules} rules */
  hasDefault(steps, rules) {
    return this.origin === 'table' && (rules.default !== undefined || this.isNow(steps, rules));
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
    this.pickers.clear();
    this.linked.clear();
    const rows = [this.editor.id === undefined && this.idRow(whole), ...this.rowsOf([], this.rules, whole)];
    renew(this.fields, ...rows);
    for (const pointer of this.mistyped.keys()) if (!this.inputs.has(pointer)) this.mistyped.delete(pointer);
  }

  /** The cluster generates an id that is left out, but a number only for serial ids. @param {Value} whole */
  idRow(whole) {
    const rules = new Rules(this.rules.root, this.rules.properties?.get('id'));
    const takesBoth = this.hasNumericIds || (!rules.type && this.referenceAt(['id']));
    rules.type ??= 'string';
    rules.types = takesBoth ? ['string', 'integer'] : [rules.type];
    rules.isNullable = false;
    rules.isRequired = (rules.type !== 'string' && !this.isSerial) || this.referenceAt(['id']) !== undefined;
    return this.row({ steps: ['id'], rules, value: whole.members?.get('id') });
  }

  /** Returns an object's fields. A reference needs no schema, so it may add one.
   * @param {string[]} steps @param {Rules} rules */
  fieldsOf(steps, rules) {
    const fields = new Map(rules.fields());
    for (const { field } of this.editor.references) {
      const name = stepsOf(field)[steps.length];
      if (name && !fields.has(name) && this.referenceAt([...steps, name])) fields.set(name, new Rules(rules.root));
    }
    return fields;
  }

  /** @param {string[]} steps of an object @param {Rules} rules @param {Value} object @returns {HTMLElement[]} */
  rowsOf(steps, rules, { members }) {
    const rest = new Set(members?.keys());
    const rows = [];
    if (steps.length === 0) rest.delete('id');
    for (const [name, inner] of this.fieldsOf(steps, rules)) {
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
    this.count++;
    const name = steps.at(-1)?.trim() || JSON.stringify(steps.at(-1));
    const hint = make('small', {}, rules.description);
    if (rules.properties?.size && value?.members) {
      const canGo = rules.isNullable || !rules.isRequired;
      const remove = canGo && this.setter('Remove', steps, () => this.emptyOf(steps, rules));
      const legend = make('legend', {}, name, ' ', remove);
      return make('fieldset', {}, legend, hint, ...this.rowsOf(steps, rules, value));
    }
    return this.inputRow(field, name, hint);
  }

  /** @param {FormField} field @param {string} name @param {HTMLElement} hint */
  inputRow(field, name, hint) {
    const id = `form-${this.count}`;
    const required = this.needsValue(field);
    const mark = required && make('small', {}, ' required');
    const parent = this.parentFor(field);
    if (parent instanceof HTMLElement) return make('div', {}, make('div', {}, name, mark), parent, hint);
    const input = parent?.input ?? this.selectFor(field) ?? this.timeInputFor(field, hint) ?? this.inputFor(field);
    if (!input) return make('div', {}, make('div', {}, name, mark), this.outlineOf(field), hint);
    const pointer = pointerTo(field.steps);
    // An input for a time shows no placeholder.
    if (input.matches('[type]') && !field.value && this.hasDefault(field.steps, field.rules))
      hint.prepend(`If empty, it gets its ${this.placeholderOf(field)}. `);
    const error = make('small', { class: 'wrong', 'aria-live': 'polite' });
    set(input, { id, 'data-key': pointer, 'aria-required': required, 'aria-describedby': `${id}-notes` });
    this.inputs.set(pointer, { input, error });
    this.showError(pointer);
    const notes = make('p', { id: `${id}-notes` }, error, hint);
    return make('div', {}, make('div', {}, make('label', { for: id }, name), mark), parent?.element ?? input, notes);
  }

  /** Returns the search for a reference's parent, or only its link for a reader. If the token may not read the parents,
   * the field keeps its plain input. @param {FormField} field */
  parentFor(field) {
    const { steps, rules, value } = field;
    const [reference, id, pointer] = [this.referenceAt(steps), idIn(value), pointerTo(steps)];
    if (!reference || !may('read', reference.to) || (value && value.source !== 'null' && !id)) return undefined;
    this.linked.add(reference);
    if (this.isReadOnly) return id ? make('p', {}, parentLink(reference.to, id)) : undefined;
    const picker = new ParentPicker(reference.to, id, {
      name: steps.join('.'),
      isOptional: !this.needsValue(field),
      onChoose: (parent) => {
        this.mistyped.delete(pointer);
        if (parent?.id === id) this.change(steps, value?.source);
        else this.change(steps, parent ? idAs(rules, parent) : this.emptyOf(steps, rules));
      },
      onType: (text) => {
        if (text === undefined) this.mistyped.delete(pointer);
        else this.mistyped.set(pointer, text);
        this.showError(pointer);
      },
    });
    if (!value && this.hasDefault(steps, rules)) picker.input.placeholder = this.placeholderOf(field);
    this.pickers.set(pointer, picker);
    const typed = this.mistyped.get(pointer);
    if (typed) picker.type(typed);
    return picker;
  }

  /** Waits until each typed id or name has been looked up. */
  async finishSearches() {
    await Promise.all(Array.from(this.pickers.values(), (picker) => picker.finish()));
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
  outlineOf(field) {
    const { steps, rules, value } = field;
    const text = make('span', { class: 'cut' }, value ? cell(value).textContent : this.placeholderOf(field));
    const initial = !value && rules.default !== 'null' ? rules.default : undefined;
    const added = () => initial ?? this.withoutFalseBlanks(steps, rules.template() ?? 'null');
    if (!value || (value.source === 'null' && rules.template() !== undefined))
      return make('p', { class: 'outline' }, text, this.setter('Add', steps, added));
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
      else if (!typed) this.change(steps, this.emptyOf(steps, rules));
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
    input.placeholder = this.placeholderOf(field, first ? this.emptyOf(steps, rules) : value?.source);
    let exact = value?.text ?? '';
    const oninput = () => {
      const typed = kind === 'number' ? input.value.trim() : input.value;
      exact = typed === first ? (value?.text ?? '') : withLineBreaks(exact, typed);
      this.mistyped.delete(pointer);
      if (kind === 'number' && typed && !isNumber(typed)) this.mistyped.set(pointer, typed);
      if (typed === first || this.mistyped.has(pointer)) this.change(steps, value?.source);
      else if (!typed) this.change(steps, this.emptyOf(steps, rules));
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
    const typed = this.pickers.has(pointer) ? undefined : this.mistyped.get(pointer);
    const isWrong = typed !== undefined && !isNumber(`${typed}0`); // "12." is a number that is still being typed
    const text = objection ?? (isWrong ? NO_NUMBER : '');
    const shown = this.inputs.get(pointer);
    if (!shown) return;
    say(shown.error, text);
    set(shown.input, { 'aria-invalid': text !== '' });
  }

  /** Marks the fields of one refusal, and no others. The first gets its text.
   * @param {string[]} pointers @param {string} objection */
  showErrors(pointers, objection) {
    const [first, ...others] = pointers;
    for (const pointer of this.inputs.keys()) this.showError(pointer, others.includes(pointer) ? TOGETHER : undefined);
    this.showError(first, objection);
  }

  /** Says at a field why the document is not saved. @param {string} pointer @param {string} objection */
  showRefusal(pointer, objection) {
    this.showError(pointer, objection);
    this.inputs.get(pointer)?.input.focus();
  }

  /** Returns whether the JSON has all that is typed. If not, it goes to the input that needs a correction. */
  check() {
    const [pointer] = this.mistyped.keys();
    if (this.pickers.has(pointer)) this.showRefusal(pointer, NO_PARENT);
    else if (pointer) this.showRefusal(pointer, this.mistyped.get(pointer) ? NO_NUMBER : NO_TIME);
    return !pointer;
  }
}
