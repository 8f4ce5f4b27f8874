// A collection between its parents and its children. Each of them is a link to its own Schema tab.

import { make } from '../shared/dom.js';
import { may } from '../shared/rights.js';
import { hashOf } from '../shared/route.js';

/** @type {Record<string, string>} */
const ACTIONS = { refuse: 'refuses deletes', cascade: 'deletes cascade', null: 'deletes set null' };
const UNVERIFIED = 'Some documents may lack their parent. "Edit table" or coracle reference --verify checks them.';

/** @param {StoredReference} reference */
const lineOf = ({ field, on_delete, unverified }, prefix = 'by ') =>
  make('small', {}, prefix, make('code', {}, field), `, ${ACTIONS[on_delete]} `,
    unverified && make('span', { class: 'badge attention', title: UNVERIFIED }, 'unverified'));

/** @param {string} title @param {StoredReference[]} references @param {'to' | 'collection'} end the other collection */
function sideOf(title, references, end) {
  const names = [...new Set(references.map((reference) => reference[end]))];
  const boxes = names.map((name) => {
    const href = hashOf({ collection: name, query: [['tab', 'schema']] });
    const lines = references.filter((reference) => reference[end] === name).map((reference) => lineOf(reference));
    const link = make('a', { href, 'data-key': `${end} ${name}` }, name);
    return make('li', {}, may('read', name) ? link : make('b', {}, name), ...lines);
  });
  return make('div', { class: 'relatives' },
    make('h3', {}, boxes.length > 1 ? `${title} (${boxes.length})` : title),
    boxes.length > 0 ? make('ul', { 'aria-label': title, tabindex: 0 }, ...boxes) : make('small', {}, 'None'));
}

/** Returns nothing for a collection without references.
 * @param {string} collection @param {StoredReference[]} references of all collections */
export function relationDiagram(collection, references) {
  const own = references.filter((reference) => reference.collection === collection);
  const parents = own.filter(({ to }) => to !== collection);
  const children = references.filter((reference) => reference.to === collection && !own.includes(reference));
  if (own.length + children.length === 0) return [];
  const loops = own.filter(({ to }) => to === collection).map((reference) => lineOf(reference, 'refers to itself by '));
  return [
    sideOf('Parents', parents, 'to'),
    make('span', { class: parents.length > 0 && 'refers' }),
    make('div', { class: 'itself' }, make('b', {}, collection), ...loops),
    make('span', { class: children.length > 0 && 'refers' }),
    sideOf('Children', children, 'collection'),
  ];
}
