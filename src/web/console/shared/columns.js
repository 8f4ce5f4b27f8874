// Decides which fields are columns, by the schema or else by the documents, and what a cell shows. The user can choose
// other columns, which the address then names, and the browser remembers.

import { make } from './dom.js';
import { itemOf, itemsOf, pathTo, stepsOf, unquoted, valueAt } from './fields.js';
import { counted, SECOND, spanOf } from './written.js';

const COLUMNS_MAX = 11; // beside the id; all other fields are counted in the last column
const DECLARED_MAX = 60; // the same for the fields of a schema
const LEVELS_MAX = 3; // of a nested field that is a column by default
const TEXT_MAX = 160; // characters of a value; no screen shows more of it in a line
const UNCUT_MAX = 30; // a longer text may not fit its cell, so it is a tooltip too
const PARTS_MAX = 50; // of an array or object in a cell; they fill TEXT_MAX
const TIME = /^(\d{4}-\d\d-\d\d)T(\d\d:\d\d(?::\d\d)?)([\d.:Z+-]*)$/;

/** The column of the time to live. pathTo() writes no field like this. */
export const TTL = '@ttl';

/** @param {string} column @param {import('./fields.js').Fields} fields */
export const titleOf = (column, fields) => (column === TTL ? 'time to live' : fields.nameOf(column));

/** By a schema's type or format. */
const TYPE_NAMES = new Map([
  ['string', 'text'],
  ['boolean', 'true or false'],
  ['date', 'date'],
  ['date-time', 'date and time'],
]);

/** Returns a column's declared type in words, or ''.
 * @param {string} path @param {import('./fields.js').Fields} fields */
export function typeNameOf(path, fields) {
  const parent = fields.parentOf(path);
  const rules = fields.known.get(path)?.rules;
  if (parent !== undefined) return `→ ${parent}`;
  if (path === 'id' && fields.declared?.isSerial) return 'serial';
  if (!rules) return '';
  if (rules.choices) return 'choice';
  const nameOf = (/** @type {string} */ type) =>
    (type === 'string' && TYPE_NAMES.get(rules.format ?? '')) || (TYPE_NAMES.get(type) ?? type);
  return rules.types.map(nameOf).join(' or ') || (rules.properties ? 'object' : 'JSON');
}

/** Returns the values of a field that are not null. @param {Row[]} rows @param {string} path */
const valuesAt = (rows, path) =>
  rows.flatMap((row) => valueAt(row, path) ?? []).filter(({ source }) => source !== 'null');

/** Returns the paths of the first fields in a field, or none unless it holds only objects and null.
 * @param {Row[]} rows @param {string} path */
export function pathsIn(rows, path) {
  const values = valuesAt(rows, path);
  if (!values.every(({ members }) => members && !members.has('*'))) return [];
  const names = new Set(values.flatMap(({ members }) => [...(members?.keys() ?? [])].slice(0, PARTS_MAX)));
  return [...names].slice(0, PARTS_MAX).map((name) => pathTo(...stepsOf(path), name));
}

/** Replaces objects by their fields, level by level, as far as they fit. Larger objects then share the spare columns,
 * for the fields that have a value in most documents. @param {Row[]} rows @param {string[]} paths */
function unfolded(rows, paths) {
  const columns = [...paths];
  const isUsual = (/** @type {string} */ path) => valuesAt(rows, path).length > rows.length / 2;
  const large = [];
  for (let level = 1; level < LEVELS_MAX; level++) {
    for (const path of columns.filter((column) => stepsOf(column).length === level)) {
      const inner = pathsIn(rows, path);
      if (columns.length - 1 + inner.length > COLUMNS_MAX) large.push({ path, usual: inner.filter(isUsual) });
      else if (inner.length > 0) columns.splice(columns.indexOf(path), 1, ...inner);
    }
  }
  const spare = COLUMNS_MAX - columns.length;
  const sharing = large.filter(({ usual }) => usual.length > 1);
  for (const { path, usual } of sharing) {
    const shown = usual.slice(0, 1 + Math.floor(spare / sharing.length));
    if (shown.length > 1) columns.splice(columns.indexOf(path), 1, ...shown);
  }
  return columns;
}

/** Returns the schema's fields in their order. An object is replaced by its fields if they fit.
 * @param {import('./declarations.js').Column[]} declared */
function declaredPaths(declared) {
  const columns = declared.filter(({ name }) => name !== 'id').slice(0, DECLARED_MAX);
  let spare = COLUMNS_MAX - columns.length;
  return columns.flatMap(({ name, path, rules }) => {
    const inner = [...(rules.properties?.keys() ?? [])];
    if (inner.length === 0 || inner.length - 1 > spare || inner.includes('*') || rules.types.length > 1) return path;
    spare -= inner.length - 1;
    return inner.map((step) => pathTo(name, step));
  });
}

/** Returns the columns of the address. Without them, it returns the time to live if a document has one, the declared
 * fields, and the other fields that have a value in most documents.
 * @param {Row[]} rows @param {string} [chosen] @param {import('./declarations.js').Column[]} [declared]
 * @returns {string[]} */
export function columnsOf(rows, chosen, declared = []) {
  if (chosen) return [...new Set(itemsOf(chosen).map(unquoted))].filter((path) => path !== 'id');
  /** @type {Map<string, number>} */
  const times = new Map();
  for (const { members } of rows)
    for (const [name, { source }] of members) times.set(name, (times.get(name) ?? 0) + (source === 'null' ? 0 : 1));
  times.delete('id');
  for (const { name } of declared) times.delete(name);
  const often = [...times].sort(([, a], [, b]) => b - a).slice(0, COLUMNS_MAX);
  const kept = new Set(often.map(([name]) => name));
  const others = unfolded(rows, [...times.keys()].filter((name) => kept.has(name)).map((name) => pathTo(name)));
  const paths = [...declaredPaths(declared), ...others];
  return rows.some(({ expires }) => expires) ? [TTL, ...paths] : paths;
}

/** @param {Row[]} rows @param {string} path */
export const isNumeric = (rows, path) => valuesAt(rows, path).every(({ kind }) => kind === 'number');

/** Writes columns for the address, or for the parameter `fields`. @param {string[]} columns */
export const listOf = (columns) => ['id', ...columns].map(itemOf).join(',');

/** @param {string} text */
const cut = (text) => (text.length > TEXT_MAX ? `${text.slice(0, TEXT_MAX)}…` : text);

/** Returns a value as one short line. @param {Value} value */
export function textOf({ text, source }) {
  if (text?.trim() === '') return cut(source);
  const line = text?.slice(0, 2 * TEXT_MAX).replace(/\s*\n\s*/g, ' ↵ ');
  return cut(line ?? source.slice(0, 2 * TEXT_MAX).replace(/\s+/g, ' '));
}

/** Returns a value inside an array or object. A string keeps its quotes if it could be misread. @param {Value} value */
function partOf(value) {
  if (value.items) return counted(value.items.length, 'item');
  if (value.members) return counted(value.members.size, 'field');
  return value.text?.includes(',') ? cut(value.source) : textOf(value);
}

/** Returns a value for a cell: "bug, vip", "city: Kiel, zip: 24103" or "3 items". @param {Value} value */
function outlineOf(value) {
  const { items, members } = value;
  if (items?.length === 0 || items?.some((item) => item.members || item.items)) return partOf(value);
  const fields = [...(members ?? [])].slice(0, PARTS_MAX).map(([name, part]) => `${name}: ${partOf(part)}`);
  const parts = items?.slice(0, PARTS_MAX).map(partOf) ?? fields;
  return parts.length > 0 ? cut(parts.join(', ')) : textOf(value);
}

/** Sets the date and the time of day of a timestamp apart. Its text stays exact, for copying. @param {string} text */
function styled(text) {
  const [, date, time, end] = TIME.exec(text) ?? [];
  if (!date) return [text];
  return [date, make('span', { class: 'time-mark' }, 'T'), time, make('span', { class: 'time-end' }, end)];
}

/** @param {Value | undefined} value */
export function cell(value) {
  if (!value) return make('td', { class: 'missing' });
  const text = outlineOf(value);
  const kind = value.text === '' || value.source === 'null' || value.items?.length === 0 ? 'blank' : value.kind;
  return make('td', { class: kind, title: text.length > UNCUT_MAX && text }, make('span', {}, ...styled(text)));
}

/** @param {Row} row */
export function ttlOf({ expires }) {
  if (!expires) return 'never expires';
  const seconds = Math.max(0, Math.ceil((expires - Date.now()) / SECOND));
  return seconds < 60 ? counted(seconds, 'second') : spanOf(seconds);
}

/** Counts the fields that have no column. @param {Row} row @param {string[]} columns */
export function restOf(row, columns) {
  const shown = columns.filter((path) => path !== TTL).map(stepsOf);
  /** @type {(members: Map<string, Value>, paths: string[][]) => number} */
  const rest = (members, paths) => {
    let n = 0;
    for (const [name, value] of members) {
      const inner = paths.filter(([first]) => first === name).map((steps) => steps.slice(1));
      if (inner.length === 0) n++;
      else if (inner.some((steps) => steps.length === 0) || value.source === 'null') continue;
      else n += value.members ? rest(value.members, inner) : 1;
    }
    return n;
  };
  return rest(row.members, [['id'], ...shown]);
}
