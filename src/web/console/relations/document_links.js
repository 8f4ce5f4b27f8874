// Links to the documents that a document names by their ids. The form shows most declared references, and the rest are
// here. In other fields, the console looks the values up, and links only to documents that exist.
//
// `customer`, `customerId` and `customer_ids` refer to `customers`, and `parent` to the same collection. Other strings
// are looked up in the same collection, and in the first collections by name. A number may be a quantity, so it links
// only by its field's name: `user: 7` and `users: [7]` do, but `users: 7` does not.

import { collectionNames, load } from '../shared/collections.js';
import { make } from '../shared/dom.js';
import { labelOf, stepsOf } from '../shared/fields.js';
import { partAt } from '../shared/json.js';
import { rowOf } from '../shared/list.js';
import { may } from '../shared/rights.js';
import { hashOf } from '../shared/route.js';
import { askReads, documentsIn, idIn, lettersOf, WHOLE_NUMBER } from './names.js';
import { parentLink } from './parent_names.js';

/** @typedef {import('../shared/declarations.js').Reference} Reference */

const VALUES_MAX = 100;
const COLLECTIONS_MAX = 20;
const ID_LENGTH_MAX = 128;

/** Reduces the name of a field or collection to its noun: categoryId, category_ids and categories have the same.
 * @param {string} name */
const nounOf = (name) =>
  name
    .replace(/([a-z])([A-Z])/g, '$1_$2')
    .toLowerCase()
    .replace(/^|[-. ]/g, '_')
    .replace(/_ids?$/, '')
    .replace(/(ie|y|s*e)?s*$/, '');

/** Whether a number in this field is an id in that collection, and no quantity such as `max_users` or `sort_order`.
 * @param {string} field @param {boolean} isInArray @param {string} collection */
function holdsIds(field, isInArray, collection) {
  if (/[-_. ]ids?$/i.test(field) || /[a-z]I[dD]s?$/.test(field)) return true;
  const name = field.slice(field.lastIndexOf('.') + 1);
  const isPlural = /s$/i.test(name) && lettersOf(name) === lettersOf(collection);
  return name === 'parent' || (nounOf(name) === nounOf(collection) && (isInArray || !isPlural));
}

/** Yields the values that could be ids. @param {Value} value @param {string} field
 * @returns {Generator<{field: string, id: string, isInArray: boolean}>} */
function* idsIn({ members, items, text, source }, field, isInArray = false) {
  for (const [name, part] of members ?? []) yield* idsIn(part, field ? `${field}.${name}` : name);
  for (const item of items ?? []) yield* idsIn(item, field, true);
  const id = text ?? (WHOLE_NUMBER.test(source) ? source : '');
  if (id && id.length <= ID_LENGTH_MAX && field !== 'id') yield { field, id, isInArray };
}

/** Returns the values with the collections in which to look for each. A field that is named after a collection refers
 * to that one. Any other string may refer to any collection, but a number would be an id there by chance.
 * @param {string} own the document's collection @param {Value} document */
function candidatesOf(own, document) {
  const names = collectionNames();
  const some = [...new Set([own, ...names.slice(0, COLLECTIONS_MAX)])];
  const candidates = [];
  for (const { field, id, isInArray } of idsIn(document, '')) {
    const noun = nounOf(field.slice(-ID_LENGTH_MAX));
    const named = names.filter((name) => noun.endsWith(nounOf(name)) || (name === own && noun === '_parent'));
    const forNumber = WHOLE_NUMBER.test(id) && named.filter((name) => holdsIds(field, isInArray, name));
    candidates.push({ field, id, collections: forNumber || (named.length > 0 ? named : some) });
    if (candidates.length === VALUES_MAX) break;
  }
  return candidates;
}

/** Returns the items of a list of links, for the fields without a reference.
 * @param {string} own @param {Value} document @param {Reference[]} references @param {AbortSignal} signal */
export async function guessedLinks(own, document, references, signal) {
  const declared = references.map(({ field }) => labelOf(field));
  if (collectionNames().length === 0) await load();
  const candidates = candidatesOf(own, document).filter(({ field }) => !declared.includes(field));
  const names = [...new Set(candidates.flatMap(({ collections }) => collections))];
  if (names.length === 0) return [];
  const reads = names.map((path) => {
    const ids = candidates.filter(({ collections }) => collections.includes(path)).map(({ id }) => id);
    const operands = ids.map((id) => (WHOLE_NUMBER.test(id) ? `${id},"${id}"` : JSON.stringify(id)));
    return { path, where: [`id:in=${operands.join(',')}`], fields: 'id', limit: VALUES_MAX };
  });
  const existing = (await askReads(reads, signal)).map((result) => documentsIn(result).map((one) => rowOf(one, 0).id));
  const links = new Map();
  for (const { field, id, collections } of candidates) {
    for (const collection of collections.filter((name) => existing[names.indexOf(name)]?.includes(id))) {
      if (collection === own && id === rowOf(document, 0).id) continue;
      const link = make('a', { href: hashOf({ collection, id, query: [] }) }, `${collection}/${id}`);
      links.set(`${link.hash} ${field}`, make('li', {}, make('small', {}, `${field} `), link));
    }
  }
  return [...links.values()];
}

/** Returns the items of a list of links. @param {Value} document @param {Reference[]} references */
export const declaredLinks = (document, references) =>
  references.flatMap(({ field, to }) => {
    const id = may('read', to) && idIn(partAt(document, stepsOf(field)));
    return id ? make('li', {}, make('small', {}, `${labelOf(field)} `), parentLink(to, id)) : [];
  });
