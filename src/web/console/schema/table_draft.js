// A table as the panel shows it: one row for each field, with what is stored and what the user wants. This file turns
// declarations into rows, and rows into a schema. It uses neither the DOM nor the network.

import { stepsOfReference } from '../shared/form_schema.js';
import { compact, isNumber, Mistake, partAt, pointerTo, read, withField } from '../shared/json.js';
import { choicesIn, objectOf, otherRulesOf, settingsOf, textsOf, TIMESTAMPS, withSettings } from './field_settings.js';
import { fieldsOf } from './schema_fields.js';

/** @typedef {import('./field_settings.js').FieldSettings} FieldSettings */

/** @type {StoredTable} */
export const NO_TABLE = {
  text: '',
  isTable: false,
  isExtended: false,
  isUnfinished: false,
  indexes: [],
  references: [],
};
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
/** The types whose default is typed without quotes. */
const TEXTS = ['string', 'date', 'time'];
/** The keywords of an object that may name its fields, apart from properties and required. */
const CROSS_RULES = ['if', 'then', 'else', 'not', 'allOf', 'anyOf', 'oneOf', 'dependentRequired', 'dependentSchemas'];
/** @type {FieldInput} */
const BLANK = {
  name: '',
  type: 'string',
  choices: '',
  default: '',
  description: '',
  isRequired: false,
  isUnique: false,
  to: '',
  onDelete: 'refuse',
};
const INPUTS = /** @type {(keyof FieldInput)[]} */ (Object.keys(BLANK));

/** Returns a default as it is typed. A text keeps its quotes if it could be misread. @param {FieldSettings} settings */
function typedDefault({ type, timestamp, default: json = 'null' }) {
  if (timestamp) return timestamp;
  if (json === 'null') return '';
  const text = TEXTS.includes(type) ? read(json).text : undefined;
  return text === undefined || /^$|^["\s]|\s$|[\r\n]/.test(text) ? json : text;
}

/** Returns the kind of ids that a schema asks for: serial, integer, string, or '' for any other rule or none.
 * @param {Value} root */
export function idsOf(root) {
  const id = fieldsOf(root).fields.find(({ name, parent }) => name === 'id' && parent.path.length === 0)?.settings;
  if (id?.isSerial) return 'serial';
  return ['integer', 'string'].find((type) => type === id?.type) ?? '';
}

/** One field other than the id. */
export class Row {
  /** @param {Value} root @param {Value} schema of the field */
  constructor(root = read('{}'), schema = read('{}')) {
    this.schema = schema;
    this.settings = settingsOf(root, schema);
    this.otherRules = otherRulesOf(root, schema);
    /** Undefined for a new field. @type {FieldInput | undefined} */
    this.stored = undefined;
    this.input = { ...BLANK };
    this.isRemoved = false;
    /** Whether a document has a value in it. Only a new reference finds that out. */
    this.hasValues = true;
    /** Whether saving verifies its reference, if that is unverified. */
    this.verifies = false;
    /** The name that it has during a save, while another field still holds its own. */
    this.interimName = '';
  }

  /** @param {(keyof FieldInput)[]} names */
  hasChanged(...names) {
    return names.some((name) => this.input[name] !== this.stored?.[name]);
  }

  /** A new row that the user has left alone is no field. */
  get isBlank() {
    return !this.stored && INPUTS.every((name) => this.input[name] === BLANK[name]);
  }

  get timestamp() {
    return this.input.type === 'time' && TIMESTAMPS.has(this.input.default) ? this.input.default : '';
  }

  /** The collection that it shall refer to, or ''. */
  get parent() {
    return this.input.type === 'reference' && !this.isRemoved ? this.input.to : '';
  }

  /** Returns JSON, or undefined for no default. @param {string} type of its values @throws {Mistake} */
  defaultAs(type) {
    const typed = this.input.default.trim();
    if (!typed || this.timestamp) return undefined;
    if (FITS[type]?.(typed) === false) throw new Mistake(`It must fit the type, such as ${EXAMPLES[type]}`, 0);
    return TEXTS.includes(type) && !typed.startsWith('"') ? JSON.stringify(typed) : compact(read(typed));
  }
}

export class TableDraft {
  /** @param {string} name '' for a new table @param {StoredTable} stored
   * @param {string} text the schema to begin with, such as a proposal */
  constructor(name = '', stored = NO_TABLE, text = stored.text) {
    this.name = name;
    this.isNew = name === '';
    this.stored = stored;
    this.root = read(text && read(text).members ? compact(read(text)) : '{"type":"object","properties":{}}');
    /** The steps to the document's own schema, which may lie behind a $ref. */
    this.top = fieldsOf(this.root).parents[0].steps;
    const ids = idsOf(this.root);
    const isNote = ids === 'serial' && stored.isTable && !stored.isExtended && text === stored.text;
    this.storedIds = isNote ? 'integer' : ids;
    this.ids = this.isNew ? 'serial' : this.storedIds;
    this.rows = [...this.properties].filter(([field]) => field !== 'id').map((entry) => this.rowOf(...entry));
    /** Counted up to 2. */
    this.documents = 0;
    /** The type of the ids of each collection that a new reference names. @type {Map<string, string>} */
    this.idTypes = new Map();
  }

  // ---- From declarations to rows ----

  /** @returns {Map<string, Value>} */
  get properties() {
    return partAt(this.root, [...this.top, 'properties'])?.members ?? new Map();
  }

  get required() {
    return textsOf(partAt(this.root, [...this.top, 'required']));
  }

  get stepsToRemoved() {
    return [...(this.root.members?.has('x-removed') ? [] : this.top), 'x-removed'];
  }

  get removedNames() {
    return textsOf(partAt(this.root, this.stepsToRemoved));
  }

  /** @param {string | undefined} name */
  referenceOn(name) {
    return this.stored.references.find(({ field }) => field === name);
  }

  /** @param {string | undefined} name */
  indexOn(name) {
    return this.stored.indexes.find(({ fields }) => fields?.length === 1 && fields[0] === name);
  }

  /** @param {string} name @param {Value} schema */
  rowOf(name, schema) {
    const row = new Row(this.root, schema);
    const { settings } = row;
    const reference = this.referenceOn(name);
    const typed = typedDefault(settings);
    const isFilled = typed !== '' && !settings.timestamp && settings.type !== 'any';
    row.stored = {
      name,
      type: reference ? 'reference' : settings.type,
      choices: settings.choices.join('\n'),
      default: typed,
      description: settings.description,
      isRequired: !settings.isNullable && (this.required.includes(name) || isFilled),
      isUnique: Boolean(this.indexOn(name)?.unique),
      to: reference?.to ?? '',
      onDelete: reference?.on_delete ?? BLANK.onDelete,
    };
    row.input = { ...row.stored };
    return row;
  }

  /** Puts the user's changes on top of newer declarations. Those are a part of a save, or somebody else's work.
   * @param {StoredTable} stored */
  rebase(stored) {
    const hasNewSchema = stored.text !== '' && stored.text !== this.stored.text;
    const fresh = new TableDraft(this.name, stored, hasNewSchema ? stored.text : this.root.source);
    const { isReordered } = this;
    const unclaimed = new Set(fresh.rows);
    /** @type {Map<Row, number>} */
    const places = new Map();
    // Stored fields come first, since a new row may have the name of one that is still to be removed.
    for (const row of this.rows.toSorted((a, b) => Number(!a.stored) - Number(!b.stored))) {
      const changed = INPUTS.filter((name) => row.hasChanged(name));
      const now = successorOf(row, [...unclaimed]);
      if (!now && row.stored && (row.isRemoved || changed.length === 0)) continue;
      places.set(row, now ? fresh.rows.indexOf(now) : fresh.rows.length);
      row.verifies ||= row.hasChanged('to', 'onDelete');
      row.stored = now?.stored;
      if (!now) continue;
      unclaimed.delete(now);
      const input = { ...now.input, ...Object.fromEntries(changed.map((name) => [name, row.input[name]])) };
      Object.assign(row, { input, schema: now.schema, settings: now.settings, otherRules: now.otherRules });
    }
    const placeOf = (/** @type {Row} */ row) => places.get(row) ?? fresh.rows.indexOf(row);
    this.rows = [...this.rows.filter((row) => places.has(row)), ...unclaimed];
    if (!isReordered) this.rows.sort((a, b) => placeOf(a) - placeOf(b));
    if (this.ids === this.storedIds) this.ids = fresh.ids;
    Object.assign(this, { stored, root: fresh.root, top: fresh.top, storedIds: fresh.storedIds, isNew: false });
  }

  // ---- The user's changes ----

  /** @param {Partial<FieldInput>} input */
  add(input = {}) {
    const row = new Row();
    Object.assign(row.input, input);
    this.rows.push(row);
    return row;
  }

  /** The rows that shall be fields. */
  get fields() {
    return this.rows.filter((row) => !row.isRemoved && !row.isBlank);
  }

  get isReordered() {
    const names = [...this.properties.keys()].filter((name) => name !== 'id');
    return names.some((name, n) => this.rows[n]?.stored?.name !== name);
  }

  get isDirty() {
    if (this.isNew) return this.name !== '' || this.fields.length > 0;
    const hasChanged = (/** @type {Row} */ row) => row.isRemoved || (!row.isBlank && row.hasChanged(...INPUTS));
    return this.ids !== this.storedIds || this.isReordered || this.rows.some(hasChanged);
  }

  /** Whether the row takes a name that another field has, or once had. @param {Row} row */
  reusesName(row) {
    const names = this.rows.filter((other) => other !== row)
      .flatMap((other) => [other.stored?.name, ...other.settings.oldNames]);
    return row.hasChanged('name') && [...names, ...this.removedNames].includes(row.input.name);
  }

  // ---- Mistakes that need no request ----

  /** @returns {TableRefusal[]} */
  mistakes() {
    return this.rows.filter((row) => !row.isBlank).flatMap((row) => {
      const mistake = this.mistakeInName(row) ?? this.mistakeInRules(row) ?? this.mistakeInDefault(row);
      return mistake ? [{ place: row, input: mistake[0], text: mistake[1] }] : [];
    });
  }

  /** @param {Row} row @returns {[keyof FieldInput, string] | undefined} */
  mistakeInName(row) {
    const { name } = row.input;
    if (!row.isRemoved && !row.hasChanged('name')) return undefined;
    const quoted = row.stored && JSON.stringify(row.stored.name);
    const rule = quoted && CROSS_RULES.find((one) => partAt(this.root, [...this.top, one])?.source.includes(quoted));
    if (rule)
      return ['name', `The schema's rule "${rule}" names this field. Change both in the JSON of the Schema tab.`];
    if (row.isRemoved) return undefined;
    if (!name) return ['name', 'Enter a name.'];
    if (name === 'id') return ['name', 'Every document has an id already. Choose another name.'];
    if (/[.,]|^\*$/.test(name)) return ['name', 'Queries could not name this field. Leave out dots, commas and *.'];
    const isTaken = this.fields.some((other) => other !== row && other.input.name === name);
    return isTaken ? ['name', 'Another field has this name.'] : undefined;
  }

  /** @param {Row} row @returns {[keyof FieldInput, string] | undefined} */
  mistakeInRules(row) {
    const { name, type, choices, to, onDelete, isRequired, isUnique } = row.input;
    if (row.isRemoved || !row.hasChanged(...INPUTS)) return undefined;
    if (type === 'choice' && choicesIn(choices).length === 0) return ['choices', 'Enter at least one choice.'];
    if (type === 'reference' && !to) return ['to', 'Choose the table that this field refers to.'];
    if (row.parent && onDelete === 'null' && isRequired)
      return ['onDelete', 'A required field cannot become null. Make it optional, or choose another action.'];
    if ((isUnique || row.parent) && /[.,]|^\*?$/.test(name))
      return ['name', 'An index cannot name this field. Rename it, without dots, commas and *.'];
    return undefined;
  }

  /** @param {Row} row @returns {[keyof FieldInput, string] | undefined} */
  mistakeInDefault(row) {
    if (row.isRemoved || !row.hasChanged('default', 'type')) return undefined;
    try {
      const json = row.defaultAs(this.typeOf(row));
      const makesDuplicates = json && row.input.isUnique && !row.stored && this.documents > 1;
      return makesDuplicates ? ['default', 'All documents would get this default, so it cannot be unique.'] : undefined;
    } catch (error) {
      if (!(error instanceof Mistake)) throw error;
      return ['default', `The default is not valid. ${error.message}.`];
    }
  }

  // ---- From rows to a schema ----

  /** Returns the type of a row's values. A new reference takes that of its parents' ids. But 7 and "7" name the same
   * parent, so stored values keep their type. @param {Row} row */
  typeOf(row) {
    if (row.input.type !== 'reference') return row.input.type;
    const { type } = row.settings;
    const idType = this.idTypes.get(row.input.to);
    const canHoldIds = row.stored && ['string', 'integer', 'number', 'any', ''].includes(type);
    const keepsType = !row.hasChanged('to') || (canHoldIds && (row.hasValues || !idType || !type));
    return keepsType ? type : (idType ?? 'string');
  }

  /** @param {Row} row @param {string[]} names of all fields in the new schema @param {string} name the row's */
  schemaOfRow(row, names, name) {
    const { input, stored, settings } = row;
    const type = this.typeOf(row);
    const oldNames = stored && stored.name !== name ? [...settings.oldNames, stored.name] : settings.oldNames;
    /** @type {Partial<FieldSettings>} */
    const changes = { type, description: input.description, oldNames: this.stillOld(oldNames, names) };
    if (row.hasChanged('type', 'choices') && type === 'choice') changes.choices = choicesIn(input.choices);
    const needsNull = row.parent && input.onDelete === 'null' && row.hasChanged('onDelete');
    if (row.hasChanged('isRequired') || needsNull || type !== settings.type) changes.isNullable = !input.isRequired;
    const losesNull = settings.default === 'null' && changes.isNullable === false;
    if (row.hasChanged('default') || losesNull || (input.default && type !== settings.type))
      Object.assign(changes, { default: row.defaultAs(type), timestamp: row.timestamp });
    return withSettings(this.root, row.schema, changes);
  }

  /** A name that a field takes is no old name any more. @param {string[]} oldNames @param {string[]} names */
  stillOld(oldNames, names) {
    return oldNames.filter((name) => !names.includes(name) || this.properties.has(name));
  }

  /** Whether `required` lists the row. A table gives null to an optional field that is listed. So a new one is not,
   * which spares the filling, but old documents need that null in place of a timestamp. @param {Row} row */
  isListed(row) {
    const wasListed = row.stored !== undefined && this.required.includes(row.stored.name);
    if (!row.hasChanged('isRequired', 'default', 'type')) return wasListed;
    if (row.input.isRequired || (row.timestamp && !row.stored)) return true;
    return wasListed && this.typeOf(row) !== 'any';
  }

  /** Returns the id's schema, or undefined if there shall be none. */
  schemaOfId() {
    const schema = this.properties.get('id');
    if (this.ids === this.storedIds) return schema?.source;
    const type = this.ids === 'string' ? 'string' : 'integer';
    return withSettings(this.root, schema ?? read('{}'), { type, isSerial: this.ids === 'serial' });
  }

  /** Returns the schema on one line. No field may take a name that another one has in the present schema.
   * @param {(row: Row) => string} nameOf */
  schema(nameOf = (row) => row.input.name) {
    const { fields, top, properties } = this;
    const names = fields.map(nameOf);
    let text = this.root.source;
    /** @param {string[]} steps @param {string[]} list */
    const putNames = (steps, list) => {
      if (JSON.stringify(list) === JSON.stringify(textsOf(partAt(this.root, steps)))) return;
      text = withField(text, steps, list.length > 0 ? JSON.stringify(list) : undefined);
    };

    /** @type {[string, string][]} */
    const entries = fields.map((row, n) => [names[n], this.schemaOfRow(row, names, names[n])]);
    const id = this.schemaOfId();
    if (id) entries.splice(Math.max(0, [...properties.keys()].indexOf('id')), 0, ['id', id]);
    if (entries.length > 0 || properties.size > 0) text = withField(text, [...top, 'properties'], objectOf(entries));

    // The list keeps its order, and the names that have no row.
    const listed = fields.filter((row) => this.isListed(row));
    const kept = this.required.flatMap((name) => {
      const row = this.rows.find(({ stored }) => stored?.name === name);
      if (!row) return [name];
      return listed.includes(row) ? [nameOf(row)] : [];
    });
    putNames([...top, 'required'], [...new Set([...kept, ...listed.map(nameOf)])]);

    const removed = this.rows.flatMap(({ isRemoved, stored, settings }) =>
      (isRemoved && stored ? [...settings.oldNames, stored.name] : []));
    putNames(this.stepsToRemoved, this.stillOld([...this.removedNames, ...removed], names));
    return this.detached(text);
  }

  /** Some generators let a $ref point into another field. If that field changes, the $ref gets a copy of its former
   * rules. @param {string} text the new schema */
  detached(text) {
    const root = read(text);
    const fields = `${pointerTo([...this.top, 'properties'])}/`;
    /** @param {Value} value @param {string[]} followed the references that led here @returns {string} */
    const copy = (value, followed) => {
      if (value.items) return `[${value.items.map((item) => copy(item, followed)).join(',')}]`;
      if (!value.members) return value.source;
      const reference = value.members.get('$ref')?.text ?? '';
      const steps = stepsOfReference(reference);
      const former = pointerTo(steps).startsWith(fields) ? partAt(this.root, steps) : undefined;
      if (!former?.members || former.source === partAt(root, steps)?.source || followed.includes(reference))
        return objectOf(Array.from(value.members, ([name, part]) => [name, copy(part, followed)]));
      const members = new Map([...former.members, ...[...value.members].filter(([name]) => name !== '$ref')]);
      return copy({ ...value, members }, [...followed, reference]);
    };
    return copy(root, []);
  }
}

/** Finds a row's field among those of a newer schema, which may have renamed it.
 * @param {Row} row @param {Row[]} rows */
function successorOf({ stored, input, interimName, isBlank }, rows) {
  const named = (/** @type {string} */ name) => rows.find((other) => other.input.name === name);
  if (stored) return named(stored.name) ?? rows.find(({ settings }) => settings.oldNames.includes(stored.name));
  return isBlank ? undefined : named(interimName || input.name);
}
