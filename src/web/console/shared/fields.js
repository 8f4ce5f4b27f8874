// The fields of a collection: how the API writes their paths, and which kinds of values they have. The console
// learns them from the schema, if there is one, and from the documents that it loads.

import { partAt, pointerTo, stepsIn } from './json.js';
import { sample } from './list.js';

const FIELDS_MAX = 300;
const LEVELS_MAX = 3;
const VALUES_MAX = 40; // suggestions for one field
const VALUE_LENGTH_MAX = 80;
const DATE = /^\d{4}-\d\d-\d\d(?:$|[T ])/;

/** Returns a path with dots, or a JSON pointer if a name has unusual characters. @param {string[]} steps */
export const pathTo = (...steps) =>
  steps.every((step, n) => /^[A-Za-z_]\w*$/.test(step) || (n > 0 && /^(\*|\d+)$/.test(step)))
    ? steps.join('.')
    : pointerTo(steps);

/** @param {string} path */
export const stepsOf = (path) => (path.startsWith('/') ? stepsIn(path) : path.split('.'));

/** Returns the name that people see. @param {string} path */
export const labelOf = (path) => stepsOf(path).join('.') || '""';

/** @param {Row} row @param {string} path @returns {Value | undefined} */
export function valueAt({ members }, path) {
  const [first, ...rest] = stepsOf(path);
  return partAt(members.get(first), rest);
}

/** Writes a path as an item of `sort`, `group` or a similar parameter. @param {string} path */
export const itemOf = (path) => (/^"|[,:]/.test(path) ? JSON.stringify(path) : path);

/** Splits a list at the commas that are not in quotes. Items keep their quotes. @param {string} list */
export const itemsOf = (list) =>
  Array.from(list.matchAll(/\s*("(?:[^"\\]|\\.)*"[^,]*|[^,]+)/gs), ([, item]) => item.trim()).filter(Boolean);

/** The reverse of itemOf(). @param {string} item @returns {string} */
export function unquoted(item) {
  try {
    return item.startsWith('"') ? JSON.parse(item) : item;
  } catch {
    return item;
  }
}

/** Whether a string could be taken for a number, true, false or null. @param {string} text */
export const looksLikeJson = (text) => /^(true|false|null|-?\d+(\.\d+)?([eE][+-]?\d+)?)$/.test(text);

/** Writes a value for a filter. A string gets quotes if the node could read it as something else.
 * @param {Value} value */
export const operandOf = ({ text, source }) =>
  text === undefined || looksLikeJson(text) || /^$|^["([{'\s]|\s$|[,\u0000-\u001f]/.test(text) ? source : text;

/** @param {Value} value @returns {FieldKind | undefined} undefined for null, which fits any field */
function kindOf({ kind, text, source }) {
  if (kind === 'word') return source === 'null' ? undefined : 'boolean';
  return kind === 'string' && DATE.test(text ?? '') ? 'date' : kind;
}

/** @typedef {import('./form_schema.js').Rules} Rules */

/** @param {Rules} rules @returns {Field} */
function declaredField(rules) {
  const { types, format, choices = [] } = rules;
  const kinds = new Set(choices.flatMap((choice) => kindOf(choice) ?? []));
  for (const type of types) {
    if (type === 'string' && (format === 'date' || format === 'date-time')) kinds.add('date');
    else kinds.add(/** @type {FieldKind} */ (type === 'integer' ? 'number' : type));
  }
  const values = new Set(rules.type === 'boolean' ? ['true', 'false'] : choices.map(operandOf));
  return { kinds, values, rules, hasTimes: format === 'date-time' };
}

export class Fields {
  /** @param {string} collection */
  constructor(collection) {
    this.collection = collection;
    /** By path, in the order in which they were declared or seen. @type {Map<string, Field>} */
    this.known = new Map();
    /** @type {import('./declarations.js').Declarations | undefined} */
    this.declared = undefined;
    /** The fields of those parents that were asked for, by collection. @type {Map<string, Fields>} */
    this.parents = new Map();
  }

  /** A new schema replaces all that was learnt, since it may have removed fields.
   * @param {import('./declarations.js').Declarations} declared */
  declare(declared) {
    const isSame = declared.text === (this.declared?.text ?? '');
    this.declared = declared;
    if (isSame) return;
    this.known.clear();
    this.known.set('id', { kinds: new Set(), values: new Set() });
    for (const { name, rules } of declared.columns) this.declareField([name], rules);
  }

  /** @param {string[]} steps @param {Rules} rules */
  declareField(steps, rules) {
    this.known.set(pathTo(...steps), declaredField(rules));
    for (const [name, inner] of rules.fields()) {
      if (steps.length === LEVELS_MAX || this.known.size >= FIELDS_MAX) break;
      this.declareField([...steps, name], inner);
    }
  }

  /** Returns the collection that a field refers to, if it has a reference. @param {string} path */
  parentOf(path) {
    return this.declared?.references.find(({ field }) => pathTo(...stepsOf(field)) === path)?.to;
  }

  /** Splits a path that leads through a reference to a field of the parent, such as customerId.city.
   * @param {string} path @returns {{reference: string, parent: string, inner: string} | undefined} */
  throughReference(path) {
    const steps = stepsOf(path);
    for (let n = 1; n < steps.length; n++) {
      const reference = pathTo(...steps.slice(0, n));
      const parent = this.parentOf(reference);
      if (parent !== undefined) return { reference, parent, inner: pathTo(...steps.slice(n)) };
    }
    return undefined;
  }

  /** Returns what is known of a field, which may be a parent's. @param {string} path */
  at(path) {
    const through = this.throughReference(path);
    return through ? this.parents.get(through.parent)?.known.get(through.inner) : this.known.get(path);
  }

  /** Returns the fields that have a reference. */
  referencePaths() {
    return this.declared?.references.map(({ field }) => pathTo(...stepsOf(field))) ?? [];
  }

  /** @param {Row[]} rows */
  learn(rows) {
    for (const { members } of rows) this.learnObject([], members);
  }

  /** @param {string[]} steps @param {Map<string, Value>} members */
  learnObject(steps, members) {
    let seen = 0;
    for (const [name, value] of members) {
      if (++seen > FIELDS_MAX) break;
      const path = pathTo(...steps, name);
      if (this.known.size < FIELDS_MAX || this.known.has(path)) this.learnValue(path, value);
      if (steps.length + 1 >= LEVELS_MAX) continue;
      if (value.members) this.learnObject([...steps, name], value.members);
      else if (value.items?.[0]?.members) this.learnObject([...steps, name, '*'], value.items[0].members);
    }
  }

  /** @param {string} path @param {Value} value */
  learnValue(path, value) {
    /** @type {Field} */
    const field = this.known.get(path) ?? { kinds: new Set(), values: new Set() };
    const kind = kindOf(value);
    this.known.set(path, field);
    if (kind) field.kinds.add(kind);
    if (kind === 'date') field.hasTimes ||= value.source.includes(':');
    else if (kind && value.text !== '') field.hasOtherValues = true;
    for (const one of value.items?.slice(0, VALUES_MAX) ?? [value]) {
      const isShort = !one.members && !one.items && one.source.length <= VALUE_LENGTH_MAX;
      if (isShort && field.values.size < VALUES_MAX) field.values.add(operandOf(one));
    }
  }

  /** Asks the node about a field that no loaded document has. @param {string} path */
  async lookUp(path) {
    if (this.known.get(path)?.kinds.size || this.throughReference(path)) return;
    const rows = await sample(this.collection, [[`${path}:isNull`, 'false']]).catch(() => []);
    for (const value of rows.map((row) => valueAt(row, path))) if (value) this.learnValue(path, value);
  }

  /** Returns the known fields, except the id and the fields of array elements. */
  plainPaths() {
    return [...this.known.keys()].filter((path) => path !== 'id' && !stepsOf(path).includes('*', 1));
  }

  /** Returns the known fields of the parents that hold single values, as paths through the references. */
  parentPaths() {
    return this.referencePaths().flatMap((reference) => {
      const inner = this.parents.get(this.parentOf(reference) ?? '')?.plainPaths() ?? [];
      const paths = inner.map((path) => pathTo(...stepsOf(reference), ...stepsOf(path)));
      return paths.filter((path) => !this.has(path, 'object') && !this.has(path, 'array'));
    });
  }

  /** @param {string} path @param {FieldKind} kind */
  has(path, kind) {
    return this.at(path)?.kinds.has(kind) ?? false;
  }

  /** @param {string} path @param {FieldKind} kind */
  hasOnly(path, kind) {
    return this.has(path, kind) && this.at(path)?.kinds.size === 1;
  }

  /** Returns the path that the user means: "a.b" may be the name of one field. @param {string} typed */
  pathFor(typed) {
    const named = [typed, pathTo(typed), pathTo(typed.trim())].find((path) => this.known.has(path));
    const isMeant = (/** @type {string} */ path) => labelOf(path) === typed.trim();
    return named ?? [...this.known.keys()].find(isMeant) ?? this.parentPaths().find(isMeant) ?? typed.trim();
  }

  /** Returns a text for which pathFor() finds this path. @param {string} path */
  nameOf(path) {
    return this.pathFor(labelOf(path)) === path ? labelOf(path) : path;
  }
}
