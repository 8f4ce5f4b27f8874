// The form that adds a field to a schema, or changes one. It changes only the Schema tab's draft, and sends nothing.

import { VERBATIM } from '../shared/action_dialog.js';
import { Dialog } from '../shared/dialog.js';
import { button, fill, make, say, set } from '../shared/dom.js';
import { compact, isNumber, Mistake, pointerTo, read } from '../shared/json.js';
import { FIELD_TYPES, fieldsOf, stepsTo, withProperty, withSchemaField } from './schema_fields.js';

/** @typedef {import('./schema_fields.js').FieldSettings} FieldSettings */
/** @typedef {HTMLInputElement | HTMLSelectElement | HTMLTextAreaElement} Control */

/** @type {FieldSettings} */
const NEW_FIELD = {
  type: 'string',
  choices: [],
  default: undefined,
  isRequired: false,
  isNullable: false,
  description: '',
};
/** The types whose default is typed without quotes. */
const TEXTS = ['string', 'date', 'time'];
/** A default of each type, as it is typed. @type {Record<string, string>} */
const EXAMPLES = {
  integer: '0',
  number: '12.50',
  date: '2026-03-01',
  time: '2026-03-01T12:00:00Z',
  array: '[]',
  object: '{}',
};
/** Whether a typed default has the form of its type. The node checks all else.
 * @type {Record<string, (typed: string) => boolean>} */
const FITS = {
  integer: (typed) => /^-?(0|[1-9]\d*)$/.test(typed),
  number: isNumber,
  date: (typed) => /^\d{4}-\d\d-\d\d$/.test(typed),
  time: (typed) => /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/.test(typed),
  array: (typed) => typed.startsWith('['),
  object: (typed) => typed.startsWith('{'),
};

class WrongInput extends Error {
  /** @param {Control} control @param {string} message */
  constructor(control, message) {
    super(message);
    this.control = control;
  }
}

/** @param {string} name @param {Control} control */
function labelled(name, control) {
  control.id = `field-${name.replace(/\W+/g, '-')}`;
  return make('div', {}, make('label', { for: control.id }, name), control);
}

/** @param {HTMLInputElement} box @param {string} name @param {string} hint */
const checkbox = (box, name, hint) =>
  make('label', { class: 'check' }, box, make('span', {}, name, ' ', make('small', {}, hint)));

/** Returns a default as it is typed. A text keeps its quotes if it could be misread. @param {FieldSettings} settings */
function typedDefault({ type, default: json = '' }) {
  const text = json && TEXTS.includes(type) ? read(json).text : undefined;
  return text === undefined || /^(null)?$|^["\s]|\s$|[\r\n]/.test(text) ? json : text;
}

export class FieldDialog {
  /** @param {{text: string, isTable: boolean, hasDocuments: boolean}} schema
   * @param {import('./schema_fields.js').SchemaField | undefined} field undefined: a new one
   * @param {(text: string, needsTable: boolean, place: string) => void} onDone gets the changed schema, and the
   *   field's JSON pointer in it */
  constructor(schema, field, onDone) {
    this.schema = schema;
    this.field = field;
    this.onDone = onDone;
    this.known = fieldsOf(read(schema.text));
    const old = (this.old = field?.settings ?? NEW_FIELD);
    const types = Object.entries(FIELD_TYPES).map(([value, { label }]) => make('option', { value }, label));
    const places = this.known.parents.map(({ path }) => make('option', {}, path.join('.') || 'The document'));
    this.name = make('input', VERBATIM);
    this.place = make('select', {}, ...places);
    this.type = make('select', {}, !old.type && make('option', { value: '' }, 'As in the JSON'), ...types);
    this.type.value = old.type;
    this.choices = make('textarea', { ...VERBATIM, rows: 3 }, old.choices.join('\n'));
    /** The default is typed, or chosen if its type has few values. */
    this.typed = make('input', { ...VERBATIM, value: typedDefault(old) });
    this.chosen = make('select', {}, make('option', { value: old.default ?? '' }));
    this.required = make('input', { type: 'checkbox', checked: old.isRequired });
    this.nullable = make('input', { type: 'checkbox', checked: old.isNullable });
    this.description = make('textarea', { rows: 1, placeholder: 'Optional' }, old.description);
    this.rows = {
      choices: labelled('Choices, one per line', this.choices),
      default: make('div'),
      required: checkbox(this.required, 'Required', 'Every document has this field.'),
      nullable: checkbox(this.nullable, 'Nullable', 'Its value may be null.'),
    };
    this.effect = make('p', { class: 'effect', role: 'status' });
    this.error = make('p', { id: 'field-error', class: 'wrong', role: 'status' });
    this.window = new Dialog(field ? `Field ${field.name}` : 'New field', 'field-dialog');
  }

  open() {
    const { field } = this;
    const remove = field && button('Remove field', () => {
      this.end(field, withProperty(this.schema.text, field.parent, field.name, undefined, false), false);
    }, { class: 'danger' });
    const onsubmit = (/** @type {Event} */ event) => {
      event.preventDefault();
      this.submit();
    };
    const proceed = make('button', { class: 'main' }, 'Continue');
    const form = make('form', { onsubmit, oninput: () => this.show() },
      !field && labelled('Name', this.name),
      !field && this.known.parents.length > 1 && labelled('Inside', this.place),
      labelled('Type', this.type),
      ...Object.values(this.rows),
      labelled('Description', this.description),
      this.effect,
      this.error,
      make('footer', { class: 'actions' }, proceed, this.window.cancelButton(), remove));
    this.show();
    this.window.open(form);
    (field ? this.type : this.name).focus();
  }

  get isTimestamp() {
    return ['created', 'updated'].includes(this.type.value);
  }

  /** Old documents have no time to give, so a new timestamp is required and nullable without asking. */
  get isNewTimestamp() {
    return this.isTimestamp && !this.field;
  }

  get defaultControl() {
    return ['boolean', 'choice'].includes(this.type.value) ? this.chosen : this.typed;
  }

  get needsTable() {
    if (this.isTimestamp) return this.type.value !== this.old.type;
    return this.defaultControl.value.trim() !== '' && this.defaultControl.value !== typedDefault(this.old);
  }

  choiceList() {
    return [...new Set(this.choices.value.split('\n').map((line) => line.trim()).filter(Boolean))];
  }

  /** Shows the inputs that the type needs. */
  show() {
    const { rows, defaultControl } = this;
    const type = this.type.value;
    rows.choices.hidden = type !== 'choice';
    rows.default.hidden = this.isTimestamp;
    rows.required.hidden = this.isNewTimestamp;
    rows.nullable.hidden = this.isNewTimestamp || type === '' || type === 'any';
    if (!rows.default.contains(defaultControl)) fill(rows.default, labelled('Default', defaultControl));
    const example = type === 'string' ? '"" for an empty text' : (EXAMPLES[type] ?? 'JSON');
    this.typed.placeholder = `None. Or enter ${EXAMPLES[type] ? 'one, such as ' : ''}${example}`;
    if (defaultControl === this.chosen && document.activeElement !== this.chosen) this.showDefaults();
    const table = this.needsTable && !this.schema.isTable ? ' For that, the collection becomes a table.' : '';
    say(this.effect, this.effectText() + table);
    say(this.error, '');
    for (const control of this.window.element.querySelectorAll('[aria-invalid]'))
      set(control, { 'aria-invalid': undefined, 'aria-describedby': undefined });
  }

  showDefaults() {
    const before = this.chosen.value ? JSON.parse(this.chosen.value) : undefined;
    /** @type {unknown[]} */
    const values = this.type.value === 'choice' ? this.choiceList() : [false, true];
    if (this.nullable.checked) values.push(null);
    const options = values.map((value) =>
      make('option', { value: JSON.stringify(value), selected: value === before }, String(value)));
    fill(this.chosen, make('option', { value: '' }, 'None'), ...options);
  }

  effectText() {
    const { hasDocuments, isTable } = this.schema;
    if (this.isTimestamp)
      return `Coracle sets this time.${this.isNewTimestamp && hasDocuments ? ' Existing documents get null.' : ''}`;
    if (this.defaultControl.value.trim() && (isTable || this.needsTable))
      return 'New and existing documents get the default if they lack this field.';
    if (!this.required.checked) return 'A document may leave this field out.';
    if (this.nullable.checked && isTable) return 'New and existing documents get null if they lack this field.';
    return 'A document without this field is refused.';
  }

  /** Returns JSON, or undefined for no default. @throws {WrongInput} */
  readDefault() {
    const [type, typed] = [this.type.value, this.defaultControl.value.trim()];
    if (this.isTimestamp || !typed) return undefined;
    if (this.defaultControl === this.chosen) return typed;
    if (type === this.old.type && typed === typedDefault(this.old)) return this.old.default;
    if (typed === 'null') {
      if (this.nullable.checked || this.rows.nullable.hidden) return typed;
      throw new WrongInput(this.typed, 'The default can be null only if the field is nullable.');
    }
    if (FITS[type]?.(typed) === false)
      throw new WrongInput(this.typed, `The default must fit the type, such as ${EXAMPLES[type]}.`);
    if (TEXTS.includes(type) && !typed.startsWith('"')) return JSON.stringify(typed);
    try {
      return compact(read(typed));
    } catch (error) {
      if (!(error instanceof Mistake)) throw error;
      throw new WrongInput(this.typed, `The default is not valid JSON. ${error.message}.`);
    }
  }

  /** @throws {WrongInput} */
  readNewField() {
    const [parent, name] = [this.known.parents[this.place.selectedIndex], this.name.value.trim()];
    if (!name) throw new WrongInput(this.name, 'Enter a name.');
    if (name === 'id' && parent.path.length === 0) throw new WrongInput(this.name, 'Every document has an id already.');
    if (this.known.fields.some((other) => other.parent === parent && other.name === name))
      throw new WrongInput(this.name, `The field ${name} exists already. Choose another name.`);
    return { parent, name };
  }

  submit() {
    try {
      const field = this.field ?? this.readNewField();
      if (this.isTimestamp && field.parent.path.length > 0)
        throw new WrongInput(this.type, 'Coracle sets times only at the top level of a document.');
      if (this.type.value === 'choice' && this.choiceList().length === 0)
        throw new WrongInput(this.choices, 'Enter at least one choice.');
      const settings = {
        type: this.type.value,
        choices: this.choiceList(),
        default: this.readDefault(),
        isRequired: this.isNewTimestamp || this.required.checked,
        isNullable: this.isNewTimestamp ? this.schema.hasDocuments : this.nullable.checked,
        description: this.description.value.trim(),
      };
      this.end(field, withSchemaField(this.schema.text, field, settings), this.needsTable);
    } catch (error) {
      if (!(error instanceof WrongInput)) throw error;
      say(this.error, error.message);
      set(error.control, { 'aria-invalid': true, 'aria-describedby': this.error.id });
      error.control.focus();
    }
  }

  /** @param {Parameters<typeof stepsTo>[0]} field @param {string} text @param {boolean} needsTable */
  end(field, text, needsTable) {
    this.window.close();
    this.onDone(text, needsTable, pointerTo(stepsTo(field)));
  }
}
