// Documents have any shape. This file decides which of their fields are columns, and what a cell shows. The user can
// choose other columns, which the address then names.

import { button, make, renew } from './dom.js';
import { itemOf, itemsOf, labelOf, pathTo, stepsOf, unquoted, valueAt } from './fields.js';
import { counted, SECOND, spanOf } from './written.js';

const COLUMNS_MAX = 11; // beside the id; all other fields are counted in the last column
const TEXT_MAX = 160; // characters of a value; no screen shows more of it in a line

/** The column of the time to live. pathTo() writes no field like this. */
export const TTL = '@ttl';

/** @param {string} column */
export const titleOf = (column) => (column === TTL ? 'time to live' : labelOf(column));

/** Returns the columns of the address. Without them, it returns the time to live if a document has one, and the
 * fields that most documents have.
 * @param {Row[]} rows @param {string} [chosen] @returns {string[]} */
export function columnsOf(rows, chosen) {
  if (chosen) return [...new Set(itemsOf(chosen).map(unquoted))].filter((path) => path !== 'id');
  /** @type {Map<string, number>} */
  const times = new Map();
  for (const { members } of rows)
    for (const name of members.keys()) times.set(name, (times.get(name) ?? 0) + 1);
  times.delete('id');
  const often = [...times].sort(([, a], [, b]) => b - a).slice(0, COLUMNS_MAX);
  const kept = new Set(often.map(([name]) => name));
  const paths = [...times.keys()].filter((name) => kept.has(name)).map((name) => pathTo(name));
  return rows.some(({ expires }) => expires) ? [TTL, ...paths] : paths;
}

/** @param {Row[]} rows @param {string} path */
export const isNumeric = (rows, path) => rows.every((row) => (valueAt(row, path)?.kind ?? 'number') === 'number');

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

/** @param {Value | undefined} value */
export function cell(value) {
  if (!value) return make('td', { class: 'missing' });
  return make('td', { class: value.text === '' ? 'word' : value.kind }, make('span', {}, textOf(value)));
}

/** @param {Row} row */
export function ttlOf({ expires }) {
  if (!expires) return 'never expires';
  const seconds = Math.max(0, Math.ceil((expires - Date.now()) / SECOND));
  return seconds < 60 ? counted(seconds, 'second') : spanOf(seconds);
}

/** Counts the fields that have no column. @param {Row} row @param {string[]} columns */
export function restOf({ members }, columns) {
  const shown = columns.filter((path) => path !== TTL && members.has(stepsOf(path)[0])).length;
  return members.size - shown - (members.has('id') ? 1 : 0);
}

/** A checkbox for each known field. */
export class ColumnChooser {
  /** @param {import('./fields.js').Fields} fields @param {(list: string) => void} onChoice gets '' for the default */
  constructor(fields, onChoice) {
    this.fields = fields;
    this.onChoice = onChoice;
    this.element = make('div', { class: 'chooser', role: 'group', 'aria-label': 'Columns', hidden: true });
  }

  /** @param {string[]} columns @param {boolean} areChosen */
  show(columns, areChosen) {
    const known = this.fields.plainPaths();
    const boxes = Array.from(new Set([...known, TTL, ...columns]), (path) => {
      const checked = columns.includes(path);
      const others = columns.filter((other) => other !== path);
      const onchange = () => this.onChoice(listOf(checked ? others : [...others, path]));
      const box = make('input', { type: 'checkbox', checked, onchange, 'data-key': `column ${path}` });
      return make('label', {}, box, make('span', {}, titleOf(path)));
    });
    const reset = { class: 'link', 'data-key': 'reset', 'aria-disabled': !areChosen };
    renew(this.element, ...boxes, button('Reset', () => this.onChoice(''), reset));
  }
}
