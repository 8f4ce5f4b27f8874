// How a file is read before its documents are imported: what the page has found out, what it has to ask, the id, and
// the first documents as a grid.

import { listedSchema } from '../shared/collections.js';
import { cell, columnsOf, isNumeric, restOf } from '../shared/columns.js';
import { declarationsOf, NO_DECLARATIONS } from '../shared/declarations.js';
import { button, make, renew } from '../shared/dom.js';
import { labelOf, stepsOf, valueAt } from '../shared/fields.js';
import { read } from '../shared/json.js';
import { askText } from '../shared/request.js';
import { withValue } from '../shared/route.js';
import { asksForEncoding, encodingChoices } from './encodings.js';
import { JsonFile } from './json_file.js';
import { CsvFile } from './csv_file.js';

const SHOWN = 10; // documents
const LOOKED_AT = 1000; // for the id
const SEPARATORS = ['comma', 'semicolon', 'tab', 'bar'];
const NO_OR_YES = [['', 'no'], ['true', 'yes']]; // prettier-ignore
const NEAR_KEYS = [['', 'reject'], ['allow']]; // prettier-ignore
const DATE_ORDERS = [['dmy', 'day/month/year'], ['mdy', 'month/day/year']]; // prettier-ignore
const UNIX_UNITS = [['', 'detect'], ['seconds'], ['milliseconds']]; // prettier-ignore
/** The options that are lists, with their labels. Each answer adds to its list. */
const LISTS = new Map([
  ['rename', 'Renamed columns'],
  ['skip', 'Columns to leave out'],
  ['text', 'Columns of text'],
  ['numbers', 'Columns of numbers'],
  ['times', 'Columns of times'],
  ['missing', 'Words for no number'],
]);
const ID_NAME = /^(?:_?id|key|sku|ean|gtin|isbn|code|slug|uuid|guid|nr|no|number|nummer)\.?$/i;
const ID_ENDING = /(?:_id|Id|ID|[-_ ](?:[Nn]r|[Nn]o|[Cc]ode|[Kk]ey))\.?$/;
const ID_VALUE = /^(?:"[^]+"|\d+|\{\s*"\$oid"[^]+)$/;
const BEYOND_ASCII = /[\u0080-\uffff]/;
const JSON_NAME = /\.(?:ndjson|jsonl?|geojson)$/i;
const JSON_TEXT = /^(?:\s*\/\/.*)*\s*(?:\{|\[\s*(?:[{\]]|$))/;

/** @typedef {import('../shared/declarations.js').Declarations} Declarations */

/** @param {File} file @param {string} collection @param {Declarations} declared @returns {Promise<Source>} */
async function sourceOf(file, collection, { columns }) {
  const bytes = new Uint8Array(await file.slice(0, 2000).arrayBuffer()).filter((byte) => byte > 0 && byte < 128);
  const isJson = JSON_NAME.test(file.name) || JSON_TEXT.test(new TextDecoder().decode(bytes));
  const required = columns.filter(({ rules }) => rules.isRequired).map(({ name }) => name);
  return isJson ? new JsonFile(file, required) : new CsvFile(file, collection);
}

/** Returns the names of the collection's unique indexes that can be a key.
 * @param {string} collection @param {AbortSignal} signal */
async function keysOf(collection, signal) {
  /** @type {Index[]} */
  const indexes = JSON.parse((await askText('/v1/indexes', { signal, isQuiet: true })).text);
  const hasSingleValues = (/** @type {Index} */ { fields = [] }) => !fields.some((path) => stepsOf(path).includes('*'));
  return indexes
    .filter((index) => index.collection === collection && index.unique && hasSingleValues(index))
    .map(({ member }) => member);
}

/** A node takes "Boss Id" for the declared field boss_id. @param {string} name */
const lettersOf = (name) => name.toLowerCase().replace(/[-_ ]/g, '');

/** @param {string} name @param {Declarations} declared */
const isFieldOfSerialTable = (name, { isSerial, columns }) =>
  isSerial && columns.some((column) => lettersOf(column.name) === lettersOf(name) && column.name !== 'id');

/** The member that tells the documents apart: by its name, and since no two have the same. @param {string[]} names
 * @param {Row[]} rows @param {Declarations} declared @returns {string} '' if there is none */
function proposeId(names, rows, declared) {
  const isId = (/** @type {string} */ name) => {
    if (declared.references.some(({ field }) => labelOf(field) === name)) return false;
    if (isFieldOfSerialTable(name, declared)) return false;
    const values = rows.map(({ members }) => members.get(name)?.source ?? '');
    return values.every((value) => ID_VALUE.test(value)) && new Set(values).size === values.length;
  };
  if (names.includes('id')) return 'id';
  return names.find((name) => (ID_NAME.test(name) || ID_ENDING.test(name)) && isId(name)) ?? '';
}

/** @param {string} label @param {string[][]} options values and their texts @param {string | undefined} value
 * @param {(value: any) => void} onChoice undefined for the value '' */
function choose(label, options, value = '', onChoice) {
  const rows = options.map(([name, text]) => make('option', { value: name, selected: name === value }, text ?? name));
  const select = make('select', { 'data-key': label }, ...rows);
  select.addEventListener('change', () => onChoice(select.value || undefined));
  return make('label', {}, label, select);
}

/** The first documents; one that is wrong is told in the import. @param {Source} source @returns {Row[]} */
const rowsOf = (source) =>
  source.items.map((item) => {
    try {
      return { id: '', revision: 0, members: read(source.documentOf(item)).members ?? new Map() };
    } catch {
      return { id: '', revision: 0, members: new Map() };
    }
  });

export class Reading {
  /** @param {string} collection @param {(isReady: boolean) => void} onChange
   * @param {(share: number) => void} onRead */
  constructor(collection, onChange, onRead) {
    this.element = make('div', { class: 'reading', tabindex: -1 });
    this.collection = collection;
    this.onChange = onChange;
    this.onRead = onRead;
    /** @type {Source | undefined} */
    this.source = undefined;
    /** @type {ReadingOptions} */
    this.options = {};
    /** The chosen id. The options lack it while the file is read. @type {string | undefined} */
    this.id = undefined;
    /** Of the members. @type {string[]} */
    this.names = [];
    this.declared = NO_DECLARATIONS;
    /** @type {Existing} */
    this.existing = 'fail';
    /** The collection's unique indexes. @type {string[]} */
    this.keys = [];
    this.isOpen = false; // the part with how the CSV file is read
    this.looking = new AbortController();
  }

  /** Ends the look at a file that is under way, and returns the signal of the next. */
  restart() {
    this.looking.abort();
    this.looking = new AbortController();
    this.onChange(false);
    return this.looking.signal;
  }

  /** @param {File | undefined} file */
  async take(file) {
    this.source = undefined;
    this.options = {};
    this.id = undefined;
    this.names = [];
    this.element.replaceChildren();
    this.onRead(1);
    const signal = this.restart();
    if (file) this.declared = await declarationsOf(this.collection, { signal }).catch(() => this.declared);
    if (file) this.keys = await keysOf(this.collection, signal).catch(() => this.keys);
    const source = file && (await sourceOf(file, this.collection, this.declared));
    if (signal.aborted) return;
    this.source = source;
    this.look({});
  }

  /** A merge leaves out the empty cells that would otherwise become null, and an import that changes documents has
   * more doubts. @param {Existing} existing */
  setExisting(existing) {
    if (existing === this.existing) return;
    this.existing = existing;
    if (this.source instanceof CsvFile || this.declared.isSerial) this.look({});
  }

  /** Reads the file, and chooses its id unless the user has. Returns why it cannot be imported yet.
   * @param {Source} source @param {ReadingOptions} chosen @param {AbortSignal} signal */
  async read(source, chosen, signal) {
    const { id } = this;
    const open = () => source.open(this.options, LOOKED_AT, signal, this.onRead);
    let questions = await open();
    signal.throwIfAborted();
    if (questions.length === 0 && this.options.id === undefined) {
      const rows = rowsOf(source);
      this.names = [...new Set(rows.flatMap(({ members }) => [...members.keys()]))];
      const isThere = id === '' || (id !== undefined && this.names.includes(id));
      this.options.id = isThere ? id : proposeId(this.names, rows, this.declared);
      if (this.options.id !== (this.names.includes('id') ? 'id' : '')) questions = await open();
    }
    if (questions.length > 0) return questions;

    // The answer to a question may have chosen the id before the names were known.
    if (chosen.id !== undefined && this.names.length === 0) {
      const others = rowsOf(source).flatMap(({ members }) => [...members.keys()].filter((name) => name !== 'id'));
      this.names = [...new Set([chosen.id, ...others])].filter((name) => name !== '');
    }
    if (source.items.length === 0) throw new Error('The input contains no documents.');
    return [];
  }

  /** Reads the file with what was chosen now. @param {ReadingOptions} chosen */
  async look(chosen) {
    const signal = this.restart();
    const { source } = this;
    if (!source) return;
    this.id = this.options.id ?? this.id;
    const existing = this.existing === 'fail' ? undefined : this.existing;
    this.options = { ...this.options, id: undefined, existing, ...chosen };
    this.onRead(0);
    /** @type {Question[]} */
    let questions;
    try {
      questions = await this.read(source, chosen, signal);
    } catch (error) {
      questions = [{ detail: error instanceof Error ? error.message : String(error), choices: [] }];
    }
    if (signal.aborted) return;
    this.options.id ??= this.id;
    if (questions.length > 0) this.ask(questions);
    else this.show(rowsOf(source));
    this.onRead(1);
    this.onChange(questions.length === 0 && !this.mayChangeOthers());
  }

  /** @param {Child[]} children */
  renew(...children) {
    const hadFocus = this.element.contains(document.activeElement);
    renew(this.element, ...children);
    if (hadFocus && !this.element.contains(document.activeElement)) this.element.focus();
  }

  /** @param {Question[]} questions */
  ask(questions) {
    const [first] = questions;
    if (asksForEncoding(first)) this.renew(make('p', { role: 'alert' }, first.detail), this.encodingList());
    else {
      const encodings = this.options.encoding && this.encodingList();
      this.renew(encodings, ...this.partsOf(questions), this.lists(), this.ways());
    }
  }

  encodingList() {
    const choices = encodingChoices(this.source instanceof CsvFile);
    return choose('Encoding', choices, this.options.encoding, (encoding) => this.look({ encoding }));
  }

  /** The rows of the preview. A wrong encoding shows only in letters beyond ASCII, so those come first.
   * @param {Row[]} rows */
  shownOf(rows) {
    const items = this.source?.items ?? [];
    if (!this.options.encoding || rows.length <= SHOWN) return rows.slice(0, SHOWN);
    const telling = rows.filter((_, i) => BEYOND_ASCII.test(items[i].text));
    return [...new Set([...telling, ...rows])].slice(0, SHOWN);
  }

  /** A choice may be older than the last answer, so a list keeps all its items.
   * @param {string} parameter @param {string} value */
  answer(parameter, value) {
    const before = LISTS.has(parameter) && this.options[parameter];
    this.look({ [parameter]: before ? [...new Set(`${before},${value}`.split(','))].join() : value });
  }

  /** @param {Choice} choice */
  offer({ label, parameter, value }) {
    if (value !== undefined) return button(label, () => this.answer(parameter, value));
    const input = make('input', { autocomplete: 'off', spellcheck: 'false' });
    input.addEventListener('change', () => input.value.trim() && this.answer(parameter, input.value.trim()));
    return make('label', {}, `${label} (${parameter})`, input);
  }

  /** @param {Question[]} questions */
  partsOf(questions) {
    return questions.flatMap(({ detail, choices }) => [
      make('p', { role: 'alert' }, detail),
      choices.length > 0 && make('div', { class: 'choices' }, ...choices.map((choice) => this.offer(choice))),
    ]);
  }

  /** @param {Row[]} rows */
  show(rows) {
    const present = this.declared.columns.filter(({ name }) => rows.some(({ members }) => members.has(name)));
    const columns = columnsOf(rows, undefined, present);
    const hasRest = rows.some((row) => restOf(row, columns) > 0);
    const isNew = (/** @type {Row} */ { members }) => !members.has('id');
    const lines = this.shownOf(rows).map((row) =>
      make(
        'tr',
        {},
        isNew(row) ? make('td', { class: 'word' }, this.options.by ? 'by key' : 'new') : cell(row.members.get('id')),
        ...columns.map((path) => cell(valueAt(row, path))),
        hasRest && make('td', { class: 'word' }, `+${restOf(row, columns)}`),
      ),
    );
    const heads = ['id', ...columns].map((path) =>
      make('th', { scope: 'col', class: isNumeric(rows, path) && 'number' }, labelOf(path)),
    );
    const more = hasRest && make('th', { scope: 'col' }, 'more');
    const head = make('thead', {}, make('tr', {}, ...heads, more));
    const table = make('table', {}, head, make('tbody', {}, ...lines));
    const ids = [['', 'generate ids'], ...(this.names ?? []).map((name) => [name])];
    const report = this.source instanceof CsvFile ? this.source.report : {};
    const optional = this.source instanceof CsvFile ? this.source.optionalQuestions : [];
    const signed = report.columns?.filter((column) => column.has_signs) ?? [];
    const noted = report.columns?.filter(({ name, note }) => note && name !== this.options.id) ?? [];
    this.renew(
      this.options.encoding && this.encodingList(),
      this.keys.length > 0 && this.keyChoice(),
      !this.options.by && choose('Field to use as id', ids, this.options.id, (id = '') => this.look({ id })),
      this.idWarning(),
      make('div', { class: 'scroll', role: 'region', tabindex: 0, 'aria-label': 'The first documents' }, table),
      ...this.partsOf(optional),
      optional.length > 0 &&
        make('p', { class: 'about' }, 'Without an answer, only the rows that already fit the schema are stored.'),
      ...noted.map(({ name, note }) => make('p', { class: 'about' }, `${name}: ${note}.`)),
      ...signed.map(({ name }) =>
        this.offer({ label: `Store ${name} as numbers, without units or symbols`, parameter: 'numbers', value: name }),
      ),
      this.lists(),
      this.ways(),
    );
  }

  /** True if the chosen id is another field of a serial table, so that rows would change other rows' documents. */
  mayChangeOthers() {
    const { id, rename = '' } = this.options;
    const isConfirmed = rename.split(',').includes(`${id}=id`);
    return Boolean(id && this.existing !== 'fail' && !isConfirmed && isFieldOfSerialTable(id, this.declared));
  }

  /** With a key, no other column gives the ids, since a stored document keeps its own. */
  keyChoice() {
    const keys = [['', 'their ids'], ...this.keys.map((name) => [name])]; // prettier-ignore
    const id = this.names.includes('id') ? 'id' : '';
    return choose('Find documents by', keys, this.options.by, (by) => this.look({ by, id }));
  }

  /** Warns if the chosen id lets rows miss their documents in a serial table. */
  idWarning() {
    const { id, by } = this.options;
    const remedy = this.keys.length > 0 ? 'choose it above' : 'give it a unique index first';
    const advice = `To find documents by a unique field, ${remedy}.`;
    const warn = (/** @type {string} */ text) => make('p', { role: 'alert' }, `${text} ${advice}`);
    if (this.mayChangeOthers())
      return warn(`The values of ${id} cannot be the serial ids, since a row might change another row’s document.`);
    const findsNothing = !id && !by && this.existing === 'merge' && this.declared.isSerial;
    return findsNothing && warn('The rows have no ids, so all are added, and none is merged.');
  }

  /** The parameters with which a node fits JSON to a strict schema. The dry run has done that for CSV.
   * @returns {Pairs} */
  conversion() {
    const isStrict = this.declared.isTable || listedSchema(this.collection)?.strict;
    if (!isStrict || !(this.source instanceof JsonFile)) return [];
    return withValue(withValue([['convert', 'true']], 'timezone', this.options.timezone), 'unix', this.options.unix);
  }

  /** @param {string} label @param {string} name @param {'number' | 'text'} type */
  field(label, name, type, value = this.options[name]) {
    const input = make('input', { type, min: type === 'number' && 1, value, 'data-key': name });
    input.addEventListener('change', () => this.look({ [name]: input.value || undefined }));
    return make('label', {}, label, input);
  }

  /** The answers so far about single columns, to be corrected. */
  lists() {
    const fields = [...LISTS].flatMap(([name, label]) => (this.options[name] ? this.field(label, name, 'text') : []));
    return fields.length > 0 && make('div', { class: 'ways lists' }, ...fields);
  }

  timeOptions() {
    const unit = choose('Unix times', UNIX_UNITS, this.options.unix, (unix) => this.look({ unix }));
    return [this.field('Time zone', 'timezone', 'text'), unit];
  }

  /** How the file is read, to be changed. */
  ways() {
    const { source, options } = this;
    if (!(source instanceof CsvFile)) {
      const hasTimes = this.declared.columns.some(({ rules }) => rules.format === 'date-time');
      return hasTimes && this.conversion().length > 0 && make('div', { class: 'ways' }, ...this.timeOptions());
    }
    const { encoding, separator, decimal, quotes, exported, escapes, dates, header } = options;
    const found = (/** @type {string | undefined} */ what) => ['', what ? `detected: ${what}` : 'detect'];
    const { report } = source;
    const separators = [found(report.separator), ...SEPARATORS.map((name) => [name])];
    const escapings = [found(report.escapes), ['backslash'], ['none']];
    const decimals = [found(report.decimal), ['comma'], ['point']];
    return make(
      'details',
      { open: this.isOpen, ontoggle: (/** @type {any} */ { target }) => (this.isOpen = target.open) },
      make('summary', {}, 'CSV options'),
      make(
        'div',
        { class: 'ways' },
        !encoding && this.encodingList(),
        choose('Separator', separators, separator, (value) => this.look({ separator: value })),
        choose('Decimal separator', decimals, decimal, (value) => this.look({ decimal: value })),
        choose('Quotes', [found(''), ['double'], ['none']], quotes, (value) => this.look({ quotes: value })),
        choose('Exported by Coracle', NO_OR_YES, exported, (value) => this.look({ exported: value })),
        choose('Escapes', escapings, escapes, (value) => this.look({ escapes: value })),
        choose('Dates', [found(''), ...DATE_ORDERS], dates, (value) => this.look({ dates: value })),
        choose('Near matches of stored ids', NEAR_KEYS, options.near_keys, (value) => this.look({ near_keys: value })),
        ...this.timeOptions(),
        this.field('Two-digit years from', 'century', 'number'),
        this.field('Word for no value', 'null', 'text'),
        this.field('Header line', 'header', 'number', header ?? report.header?.toString()),
        this.field('Column names, without a header', 'columns', 'text'),
        this.field('Last line to import', 'last', 'number'),
      ),
    );
  }
}
