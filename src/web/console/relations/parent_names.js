// Shows a reference as a link with its parent's name. All names that a page needs from one collection come in one
// request.

import { fill, make, refresh, set } from '../shared/dom.js';
import { pause } from '../shared/request.js';
import { hashOf } from '../shared/route.js';
import { askReads, documentsIn, idIn, mayRead, readPath, withNaming } from './names.js';

const READS_MAX = 1000; // of a request
const REMEMBERED_MAX = 5000;
const BETWEEN_MS = 300; // so that a busy list causes few requests

/** Gets '' for a parent without a name, and undefined for a missing parent.
 * @typedef {(name: string | undefined) => void} NameListener */

/** By collection and id. @type {Map<string, Map<string, NameListener[]>>} */
const waiting = new Map();
/** The last names, by readPath(). Without them, a row would flicker at each change. @type {Map<string, string>} */
const remembered = new Map();
/** How each element that shows a name asks for it again. @type {WeakMap<Element, () => void>} */
const renewals = new WeakMap();

/** Returns '' for a parent without a name, and undefined for a missing parent.
 * @param {string} collection @param {string[]} ids no more than one request can read */
export const namesOf = (collection, ids) =>
  withNaming(collection, async (naming) => {
    const reads = ids.map((id) => ({ path: readPath(collection, id), fields: naming.fields }));
    const results = reads.length > 0 ? await askReads(reads) : [];
    return results.map(documentsIn).map(([parent]) => parent && naming.named(parent).name);
  });

/** @param {string} collection @param {Map<string, NameListener[]>} queue @param {string[]} ids */
async function answer(collection, queue, ids) {
  const listeners = ids.map((id) => queue.get(id) ?? []);
  const paths = ids.map((id) => readPath(collection, id));
  for (const id of ids) queue.delete(id);
  const names = await namesOf(collection, ids);
  if (remembered.size > REMEMBERED_MAX) remembered.clear();
  for (const [n, name] of names.entries()) {
    remembered.set(paths[n], name ?? '');
    for (const listener of listeners[n]) listener(name);
  }
}

/** @param {string} collection @param {Map<string, NameListener[]>} queue */
async function serve(collection, queue) {
  while (queue.size > 0) {
    await answer(collection, queue, [...queue.keys()].slice(0, READS_MAX)).catch(() => {}); // the ids stay
    await pause(BETWEEN_MS);
  }
  waiting.delete(collection);
}

/** @param {string} collection @param {string} id @param {NameListener} listener */
function queueName(collection, id, listener) {
  const queue = waiting.get(collection) ?? new Map();
  if (!waiting.has(collection)) queueMicrotask(() => serve(collection, queue));
  waiting.set(collection, queue);
  if (!queue.has(id)) queue.set(id, []);
  queue.get(id).push(listener);
}

/** Calls the listener at once with the last known name, and again when the node has answered.
 * @param {string} collection @param {string} id @param {NameListener} listener */
export function askName(collection, id, listener) {
  listener(remembered.get(readPath(collection, id)) ?? '');
  queueName(collection, id, listener);
}

/** The same for an element that shows the name for long, so that renewNames() reaches it.
 * @param {HTMLElement} element @param {string} collection @param {string} id @param {NameListener} listener */
export function showName(element, collection, id, listener) {
  set(element, { 'data-named': true });
  renewals.set(element, () => queueName(collection, id, listener));
  askName(collection, id, listener);
}

/** Asks again for all names on the page. */
export function renewNames() {
  for (const element of document.querySelectorAll('[data-named]')) renewals.get(element)?.();
}

/** Returns a link to a document. @param {string} collection @param {string} id @param {string} name */
export function documentLink(collection, id, name) {
  const about = { class: 'related', href: hashOf({ collection, id, query: [] }), title: `${collection} / ${id}` };
  return make('a', about, make('bdi', {}, name || id));
}

/** Returns a link that gets the parent's name. @param {string} collection @param {string} id */
export function parentLink(collection, id) {
  const link = documentLink(collection, id, '');
  showName(link, collection, id, (name) => {
    refresh(link, make('bdi', {}, name || id), name === undefined && ' (missing)');
    link.classList.toggle('wrong', name === undefined);
  });
  return link;
}

/** Puts the link into a cell, unless the value is no id, or the token may not read the parent.
 * @param {HTMLElement} cell @param {string} collection of the parent @param {Value | undefined} value */
export async function showParent(cell, collection, value) {
  const id = idIn(value);
  if (id === undefined || !(await mayRead(collection))) return;
  set(cell, { title: undefined });
  fill(cell, parentLink(collection, id));
}
