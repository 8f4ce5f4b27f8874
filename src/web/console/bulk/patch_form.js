// The form that says how to change several documents. It makes a patch of what the user has entered.

import { make, set } from '../shared/dom.js';
import { looksLikeJson, stepsOf } from '../shared/fields.js';
import { suggest } from '../grid/filters.js';
import { compact, pointerTo, read } from '../shared/json.js';
import { counted } from '../shared/written.js';

const POSITION = /^(\d+|\*|-)$/; // in an array
const DIGITS_MAX = 45; // to which a node rounds
const CENT_DIGITS = 2;

/** The words of each action, and the inputs that it needs. @type {Record<string, [string, ...string[]]>} */
const ACTIONS = {
  set: ['Set a field', 'field', 'value'],
  remove: ['Remove a field', 'field'],
  increment: ['Add to a number', 'field', 'value'],
  percentage: ['Add a percentage', 'field', 'percent', 'digits'],
  include: ['Add to an array', 'field', 'value'],
  exclude: ['Remove from an array', 'field', 'value'],
  expire: ['Set the time to live', 'seconds'],
  patch: ['Apply a patch', 'patch'],
};

/** Returns the exact factor for a percentage, such as 1.075 for 7.5. @param {string} typed */
function factorOf(typed) {
  const [, whole, fraction = ''] = /^([+-]?\d{1,9})(?:\.(\d{1,9}))?\s*%?$/.exec(typed.trim()) ?? [];
  if (!whole) throw new Error('Enter a percentage, such as 10 or -2.5.');
  const places = fraction.length + 2;
  const scaled = 10n ** BigInt(places) + BigInt(whole + fraction);
  if (scaled < 0n) throw new Error('A number cannot fall by more than 100 percent.');
  const digits = String(scaled).padStart(places + 1, '0');
  return `${digits.slice(0, -places)}.${digits.slice(-places)}`.replace(/\.?0*$/, '');
}

/** Returns the decimal places that a field's numbers need. Whole numbers may be cents or round prices, so only the
 * schema can tell that they have to stay whole. @param {Field | undefined} field */
function usualDigits(field) {
  if (field?.rules?.type === 'integer') return 0;
  const places = Array.from(field?.values ?? [], (value) => /^-?\d+\.(\d+)$/.exec(value)?.[1].length ?? 0);
  const seen = Math.max(0, ...places);
  return seen > 0 ? Math.min(DIGITS_MAX, Math.max(CENT_DIGITS, seen)) : undefined;
}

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
    this.percent = make('input', { ...plain, placeholder: '10 or -2.5' });
    this.digits = make('input', { ...plain, inputmode: 'numeric' });
    this.seconds = make('input', { ...plain, inputmode: 'numeric' });
    this.patch = make('textarea', { ...plain, rows: 5, placeholder: '{"status": "closed", "assignee": null}' });
    this.labels = {
      field: make('label', {}, 'Field', this.field),
      value: make('label', {}, 'Value', this.value),
      percent: make('label', {}, 'Percent', this.percent),
      digits: make('label', {}, 'Decimal places', this.digits),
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
    set(this.digits, { placeholder: usualDigits(this.fields.known.get(this.path)) });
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
    if (action === 'percentage') return this.readPercentage();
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

  /** The node refuses to compute with null, so the edit leaves those documents out. @returns {Edit} */
  readPercentage() {
    const { path } = this;
    const name = this.fields.nameOf(path);
    const [factor, digits] = [factorOf(this.percent.value), this.readDigits()];
    const value = `{"round":[{"times":[${JSON.stringify(path)},${factor}]},${digits}]}`;
    const json = `[{"op":"compute","path":${JSON.stringify(pointerTo(stepsOf(path)))},"value":${value}}]`;
    const words =
      `Multiplies ${name} by ${factor}, and rounds it to ${counted(digits, 'decimal place')}. ` +
      `Documents in which ${name} is null or missing stay as they are.`;
    return { json, isRepeatable: false, words, needs: path, needsValue: true };
  }

  readDigits() {
    const typed = this.digits.value.trim() || this.digits.placeholder;
    if (/^\d+$/.test(typed) && Number(typed) <= DIGITS_MAX) return Number(typed);
    throw new Error(`Enter the decimal places of the results, from 0 to ${DIGITS_MAX}. Prices usually have 2.`);
  }

  readNumber() {
    const typed = this.value.value.trim();
    if (!/^-?(0|[1-9]\d*)(\.\d+)?$/.test(typed)) throw new Error('Enter a number, such as 1 or -2.5.');
    return read(typed);
  }
}
