// Draws groups: a table with a bar in each row, and for days or months also columns on an axis of time.

import { textOf } from '../shared/columns.js';
import { button, draw, make } from '../shared/dom.js';
import { labelOf, looksLikeJson } from '../shared/fields.js';
import { canFilter } from './groups.js';
import { counted, DAY_S, SECOND, written } from '../shared/written.js';

const PERIOD = /^\d{4}-\d\d(-\d\d)?$/;
const MONTH_DAYS = 30.436875;
const COLUMNS_MIN = 12; // the axis has room for so many, so that a few columns do not fill it

/** Puts commas into a decimal, which may have more digits than a Number holds. @param {string} decimal */
const withCommas = (decimal) => decimal.replace(/\d+/, (whole) => whole.replace(/\B(?=(\d{3})+$)/g, ','));

/** The length of a bar needs no exact number. @param {Group} group */
const sizeOf = ({ count, sum, distinct }) => Number(sum ?? distinct ?? count);

/** @param {Group} group */
const amountOf = ({ count, sum, distinct }) => (sum === undefined ? written(distinct ?? count) : withCommas(sum));

/** A string that looks like another value keeps its quotes. @param {Group} group */
function nameOf({ value, name }) {
  if (name) return name;
  if (!value) return 'no value';
  if (value.members) return 'empty object';
  return looksLikeJson(value.text ?? '') ? value.source : textOf(value);
}

/** @param {Group[]} groups @param {Grouping} grouping @param {Group | undefined} total
 * @param {(group: Group) => void} onChoice */
export function tableOf(groups, { path, sum, times, distinct }, total, onChoice) {
  const largest = Math.max(...groups.map((group) => Math.abs(sizeOf(group))));
  // Sums are padded to the same number of decimals, so that their points line up.
  const decimalsOf = (/** @type {Group | undefined} */ group) => group?.sum?.split('.')[1]?.length ?? 0;
  const decimals = Math.max(...[...groups, total].map(decimalsOf));
  const numbers = (/** @type {Group} */ group) => {
    const zeros = (decimalsOf(group) === 0 && decimals > 0 ? '.' : '') + '0'.repeat(decimals - decimalsOf(group));
    const texts = [written(group.count), distinct && written(group.distinct ?? 0), sum && amountOf(group) + zeros];
    return texts.filter(Boolean).map((text) => make('td', { class: 'number' }, text));
  };
  const rows = groups.map((group) => {
    const name = nameOf(group);
    const bar = make('i', { class: sizeOf(group) < 0 && 'negative' });
    bar.style.width = `${(100 * Math.abs(sizeOf(group))) / (largest || 1)}%`;
    // A click on the button reaches the row.
    const about = { title: name, 'data-key': `group ${group.value?.source}`, class: 'link' };
    const label = canFilter(group) ? button(name, () => {}, about) : name;
    const head = make('th', { scope: 'row', class: !group.name && group.value?.text === undefined && 'word' }, label);
    const attributes = canFilter(group) ? { class: 'filter', onclick: () => onChoice(group) } : {};
    return make('tr', attributes, head, ...numbers(group), make('td', { class: 'bar' }, bar));
  });
  const summed = [sum, times].flatMap((factor) => (factor ? labelOf(factor) : [])).join(' × ');
  const titles = ['documents', distinct && `distinct ${labelOf(distinct)}`, sum && `sum of ${summed}`];
  const heads = titles.filter(Boolean).map((title) => make('th', { scope: 'col', class: 'number' }, title));
  const gap = () => make('td', { class: 'bar' });
  return make(
    'table',
    {},
    make('thead', {}, make('tr', {}, make('th', { scope: 'col' }, labelOf(path)), ...heads, gap())),
    make('tbody', {}, ...rows),
    total && make('tfoot', {}, make('tr', {}, make('th', { scope: 'row' }, 'all'), ...numbers(total), gap())),
  );
}

/** Returns the number of a day or a month; NaN for any other value. @param {Group} group @param {number} characters */
function positionOf({ value }, characters) {
  const text = value?.text ?? '';
  const days = PERIOD.test(text) && text.length === characters ? Date.parse(text) / SECOND / DAY_S : NaN;
  return Math.round(text.length === 7 ? days / MONTH_DAYS : days);
}

/** A day without documents is a gap. The table has the same groups, for the keyboard and for screen readers.
 * @param {Group[]} groups the latest first @param {Grouping} grouping @param {(group: Group) => void} onChoice
 * @returns {HTMLElement | undefined} undefined if the groups are no days or months */
export function timelineOf(groups, { characters, sum, distinct }, onChoice) {
  const dated = groups.filter((group) => !Number.isNaN(positionOf(group, characters)));
  if (dated.length === 0) return undefined;
  const [latest, earliest] = [dated[0], dated[dated.length - 1]];
  const first = positionOf(earliest, characters);
  const span = positionOf(latest, characters) - first + 1;
  const highest = dated.reduce((a, b) => (sizeOf(b) > sizeOf(a) ? b : a));
  const [top, bottom] = [Math.max(0, sizeOf(highest)), Math.min(0, ...dated.map(sizeOf))];
  const yOf = (/** @type {number} */ size) => (100 * (top - size)) / (top - bottom || 1);
  const columns = dated.map((group) => {
    const x = positionOf(group, characters) - first;
    const [from, to] = [yOf(0), yOf(sizeOf(group))];
    const totals = [distinct && `${written(group.distinct ?? 0)} distinct`, sum && `sum ${amountOf(group)}`];
    const text = `${nameOf(group)}: ${[counted(group.count, 'document'), ...totals].filter(Boolean).join(', ')}`;
    return draw(
      'g',
      { onclick: () => onChoice(group) },
      draw('title', {}, text),
      draw('rect', { x, y: 0, width: 1, height: 100, class: 'target' }),
      draw('rect', { x: x + 0.12, y: Math.min(from, to), width: 0.76, height: Math.abs(to - from) }),
    );
  });
  const names = Array.from(new Set([earliest, latest]), (group) => make('span', {}, nameOf(group)));
  const ends = make('p', { class: 'ends' }, ...names);
  ends.style.minWidth = `${100 * Math.min(1, span / COLUMNS_MIN)}%`;
  const box = { viewBox: `0 0 ${Math.max(span, COLUMNS_MIN)} 100`, preserveAspectRatio: 'none' };
  const scale = make('p', {}, `highest: ${amountOf(highest)}`);
  return make('div', { class: 'timeline', 'aria-hidden': true }, scale, draw('svg', box, ...columns), ends);
}
