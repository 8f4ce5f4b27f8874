// The form for a field that the table panel does not show: one of a plain or strict schema, or a nested one. It changes
// only the Schema tab's draft, and sends nothing.

import { VERBATIM } from '../shared/action_dialog.js';
import { Dialog } from '../shared/dialog.js';
import { button, make, say, set } from '../shared/dom.js';
import { pointerTo, read } from '../shared/json.js';
import { choicesIn, FIELD_TYPES } from './field_settings.js';
import { fieldsOf, stepsTo, withProperty, withSchemaField } from './schema_fields.js';

/** @typedef {HTMLInputElement | HTMLSelectElement | HTMLTextAreaElement} Control */

const NEW_FIELD = { type: 'string', choices: [], isNullable: false, description: '' };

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

export class FieldDialog {
  /** @param {string} schema
   * @param {import('./schema_fields.js').SchemaField | undefined} field undefined: a new one
   * @param {(text: string, place: string) => void} onDone gets the changed schema, and the field's JSON pointer */
  constructor(schema, field, onDone) {
    this.schema = schema;
    this.field = field;
    this.onDone = onDone;
    this.known = fieldsOf(read(schema));
    const old = field?.settings ?? NEW_FIELD;
    const types = Object.entries(FIELD_TYPES).map(([value, { label }]) => make('option', { value }, label));
    const places = this.known.parents.map(({ path }) => make('option', {}, path.join('.') || 'The document'));
    this.name = make('input', VERBATIM);
    this.place = make('select', {}, ...places);
    this.type = make('select', {}, !old.type && make('option', { value: '' }, 'As in the JSON'), ...types);
    this.type.value = old.type;
    this.choices = make('textarea', { ...VERBATIM, rows: 3 }, old.choices.join('\n'));
    this.required = make('input', { type: 'checkbox', checked: field?.isRequired });
    this.nullable = make('input', { type: 'checkbox', checked: old.isNullable });
    this.description = make('textarea', { rows: 1, placeholder: 'Optional' }, old.description);
    this.rows = {
      choices: labelled('Choices, one per line', this.choices),
      required: checkbox(this.required, 'Required', 'Every document has this field.'),
      nullable: checkbox(this.nullable, 'Nullable', 'Its value may be null.'),
    };
    this.error = make('p', { id: 'field-error', class: 'wrong', role: 'status' });
    this.window = new Dialog(field ? `Field ${field.name}` : 'New field', 'field-dialog');
  }

  open() {
    const { field } = this;
    const remove = field && button('Remove field', () => {
      this.end(field, withProperty(this.schema, field.parent, field.name, undefined, false));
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
      this.error,
      make('footer', { class: 'actions' }, proceed, this.window.cancelButton(), remove));
    this.show();
    this.window.open(form);
    (field ? this.type : this.name).focus();
  }

  /** Shows the inputs that the type needs. */
  show() {
    const type = this.type.value;
    this.rows.choices.hidden = type !== 'choice';
    this.rows.nullable.hidden = type === '' || type === 'any';
    say(this.error, '');
    for (const control of this.window.element.querySelectorAll('[aria-invalid]'))
      set(control, { 'aria-invalid': undefined, 'aria-describedby': undefined });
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
      const type = this.type.value;
      const choices = choicesIn(this.choices.value);
      if (type === 'choice' && choices.length === 0) throw new WrongInput(this.choices, 'Enter at least one choice.');
      const changes = { type, isNullable: this.nullable.checked, description: this.description.value.trim() };
      if (type === 'choice') Object.assign(changes, { choices });
      this.end(field, withSchemaField(this.schema, field, changes, this.required.checked));
    } catch (error) {
      if (!(error instanceof WrongInput)) throw error;
      say(this.error, error.message);
      set(error.control, { 'aria-invalid': true, 'aria-describedby': this.error.id });
      error.control.focus();
    }
  }

  /** @param {Parameters<typeof stepsTo>[0]} field @param {string} text */
  end(field, text) {
    this.window.close();
    this.onDone(text, pointerTo(stepsTo(field)));
  }
}
