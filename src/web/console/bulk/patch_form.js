// The form that says how to change several documents. It makes a patch of what the user has entered.

import { make, set } from '../shared/dom.js';
import { looksLikeJson, stepsOf } from '../shared/fields.js';
import { suggest } from '../grid/filters.js';
import { compact, pointerTo, read } from '../shared/json.js';

const POSITION = /^(\d+|\*|-)$/; // in an array

/** The words of each action, and the inputs that it needs. @type {Record<string, [string, ...string[]]>} */
const ACTIONS = {
  set: ['Set a field', 'field', 'value'],
  remove: ['Remove a field', 'field'],
  increment: ['Add to a number', 'field', 'value'],
  include: ['Add to an array', 'field', 'value'],
  exclude: ['Remove from an array', 'field', 'value'],
  expire: ['Set the time to live', 'seconds'],
  patch: ['Apply a patch', 'patch'],
};

export class PatchForm {
  /** @param {import('../shared/fields.js').Fields} fields */
  constructor(fields) {
    const plain = { autocomplete: 'off', spellcheck: 'false' };
    const options = Object.entries(ACTIONS).map(([value, [words]]) => make('option', { value }, words));
    const names = make('datalist', { id: 'patch-fields' });
    this.fields = fields;
    this.action = make('select', { id: 'patch-action' }, ...options);
    this.field = make('input', { ...plain, list: 'patch-fields', autofocus: true });
    this.values = make('datalist', { id: 'patch-values' });
    this.value = make('input', { ...plain, list: 'patch-values' });
    this.seconds = make('input', { ...plain, inputmode: 'numeric' });
    this.patch = make('textarea', { ...plain, rows: 5, placeholder: '{"status": "closed", "assignee": null}' });
    this.labels = {
      field: make('label', {}, 'Field', this.field),
      value: make('label', {}, 'Value', this.value),
      seconds: make('label', {}, 'Seconds from now', this.seconds),
      patch: make('label', { class: 'wide' }, 'Merge patch or JSON patch', this.patch),
    };
    const action = make('div', {}, make('label', { for: 'patch-action' }, 'Action'), this.action);
    const parts = [action, ...Object.values(this.labels), names, this.values];
    this.element = make('fieldset', { class: 'patch', oninput: () => this.showInputs() }, ...parts);
    suggest(names, fields.plainPaths().map((path) => fields.nameOf(path)));
    this.showInputs();
  }

  get path() {
    return this.fields.pathFor(this.field.value);
  }

  showInputs() {
    const [, ...needed] = ACTIONS[this.action.value];
    for (const [name, label] of Object.entries(this.labels)) set(label, { hidden: !needed.includes(name) });
    if (document.activeElement === this.value) return;
    suggest(this.values, this.action.value === 'increment' ? [] : (this.fields.known.get(this.path)?.values ?? []));
  }

  /** Reads the value as JSON. Other text is a string, and so is 123 in a field that has only strings. In a field
   * of numbers or booleans, such text is more likely a slip: 12,50 or True. @returns {Value} */
  readValue() {
    const typed = this.value.value.trim();
    if (!typed) throw new Error('Enter a value. The empty string is written "".');
    const asString = read(JSON.stringify(typed));
    if (this.fields.hasOnly(this.path, 'string') && !/^"|^null$/.test(typed)) return asString;
    try {
      return read(typed);
    } catch (error) {
      if (/^["[{]/.test(typed)) throw error;
      const seen = [...(this.fields.known.get(this.path)?.values ?? [])].filter((value) => value !== 'null');
      if (seen.length === 0 || !seen.every(looksLikeJson) || this.fields.has(this.path, 'string')) return asString;
      const wanted = /\d/.test(seen[0]) ? 'a number, such as 1234.50' : 'true or false';
      throw new Error(`Enter ${wanted}. To store a string in this field, write ${asString.source}.`);
    }
  }

  /** @returns {Edit} @throws {Error} if the form is incomplete; the message says what is missing */
  read() {
    const action = this.action.value;
    if (action === 'expire') {
      const seconds = this.seconds.value.trim();
      if (!/^[1-9]\d{0,8}$/.test(seconds)) throw new Error('Enter a whole number of seconds, such as 3600.');
      return { json: '{}', seconds, isRepeatable: true, words: `Lets them expire in ${seconds} seconds.` };
    }
    if (action !== 'patch') return this.readFieldEdit(action);
    const patch = this.patch.value.trim() ? read(this.patch.value) : undefined;
    if (!patch?.members?.size && !patch?.items?.length) throw new Error('Enter an object, or an array of operations.');
    const words = patch.members ? 'Sets these fields; null removes a field.' : 'Applies these operations in order.';
    return { json: compact(patch), isRepeatable: !patch.items, words };
  }

  /** @param {string} action @returns {Edit} */
  readFieldEdit(action) {
    const { path } = this;
    const steps = stepsOf(path);
    const name = this.fields.nameOf(path);
    if (!path) throw new Error('Enter a field.');
    if (path === 'id') throw new Error('The id of a document cannot be changed.');
    // "add" would insert an element instead of replacing it.
    if (steps.slice(1).some((step) => POSITION.test(step)))
      throw new Error('To change an element of an array, choose "Apply a patch".');
    const operation = (/** @type {string} */ op, rest = '') =>
      `{"op":"${op}","path":${JSON.stringify(pointerTo(steps))}${rest}}`;
    // A merge patch is easier to read. But it cannot set null, makes missing parents, and refuses a new dotted name.
    const isPlainName = steps.length === 1 && !steps[0].includes('.');
    const merge = (/** @type {string} */ json) => isPlainName && `{${JSON.stringify(steps[0])}:${json}}`;
    if (action === 'remove') {
      // In a table, a merge patch would store null in a nullable field.
      const json = `[${operation('remove')}]`;
      const words = `Removes ${name}. In a table, a field with a default gets that again.`;
      return { json, isRepeatable: true, words, pending: [`${path}:exists`, 'true'], needs: path };
    }
    const value = action === 'increment' ? this.readNumber() : this.readValue();
    const text = compact(value);
    const patch = (/** @type {string} */ op, rest = '') => `[${operation(op, `,"value":${text}${rest}`)}]`;
    /** @type {(operator: string) => Pair | undefined} */
    const pending = (operator) => (value.members || value.items ? undefined : [`${path}:${operator}`, text]);
    if (action === 'increment')
      return { json: patch(action, ',"from":0'), isRepeatable: false, words: `Adds ${text} to ${name}.` };
    if (action === 'set') {
      const json = (text !== 'null' && !value.members && merge(text)) || patch('add');
      const parent = steps.length > 1 ? ` Each document must have ${steps.slice(0, -1).join('.')}.` : '';
      return { json, isRepeatable: true, words: `Sets ${name} to ${text}.${parent}`, pending: pending('ne') };
    }
    const [words, operator] =
      action === 'include'
        ? [`Adds ${text} to ${name}, unless it is there.`, 'notContains']
        : [`Removes ${text} from ${name}.`, 'contains'];
    return { json: patch(action), isRepeatable: true, words, pending: pending(operator) };
  }

  readNumber() {
    const typed = this.value.value.trim();
    if (!/^-?(0|[1-9]\d*)(\.\d+)?$/.test(typed)) throw new Error('Enter a number, such as 1 or -2.5.');
    return read(typed);
  }
}
