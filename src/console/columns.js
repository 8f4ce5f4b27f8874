// Documents have any shape. Here it is decided which of their members are columns, and what stands in a
// cell.

import { make } from './dom.js';

const COLUMNS_MAX = 11; // beside the id; all others are counted in the last column
const TEXT_MAX = 160; // characters of a value; no screen shows more of it in a line

/** The members that most of the documents have, in the order in which they stand there.
 * @param {Row[]} rows @returns {string[]} */
export function columnsOf(rows) {
  /** @type {Map<string, number>} */
  const times = new Map();
  for (const { members } of rows)
    for (const name of members.keys()) times.set(name, (times.get(name) ?? 0) + 1);
  times.delete('id');
  const often = [...times].sort(([, a], [, b]) => b - a).slice(0, COLUMNS_MAX);
  const kept = new Set(often.map(([name]) => name));
  return [...times.keys()].filter((name) => kept.has(name));
}

/** How the API writes a member: its name, or a JSON pointer where the name has other characters.
 * @param {string} name */
export const pathTo = (name) =>
  /^[A-Za-z_]\w*$/.test(name) ? name : `/${name.replaceAll('~', '~0').replaceAll('/', '~1')}`;

/** The same as `sort` takes it. @param {string} path @param {boolean} descends */
export function sortBy(path, descends) {
  const key = (descends ? '-' : '') + path;
  return /^"|,/.test(key) ? JSON.stringify(key) : key;
}

/** @param {string} text */
const cut = (text) => (text.length > TEXT_MAX ? `${text.slice(0, TEXT_MAX)}…` : text);

/** @param {string} source of an object or the like */
const oneLine = (source) => source.slice(0, 2 * TEXT_MAX).replace(/\s+/g, ' ');

/** @param {Value | undefined} value */
export function cell(value) {
  if (!value) return make('td', { class: 'missing' });
  if (value.text === '') return make('td', { class: 'word' }, '""');
  const text = value.text?.slice(0, 2 * TEXT_MAX).replace(/\s*\n\s*/g, ' ↵ ') ?? oneLine(value.source);
  return make('td', { class: value.kind }, make('span', {}, cut(text)));
}

/** How many members have no column. @param {Row} row @param {string[]} columns */
export function restOf({ members }, columns) {
  const shown = columns.filter((name) => members.has(name)).length;
  return members.size - shown - (members.has('id') ? 1 : 0);
}
