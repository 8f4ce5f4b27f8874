// getMany(): any number of documents by their ids.

import { isIn } from './operators.js';
import { ID, check } from './options.js';

/** @import { Kind } from './options.js' */

const IDS_PER_LIST = 1000; // so that the longest ids fit into one filter
const INTEGER_ID = /^(0|-?[1-9]\d{0,254})$/;

/** @type {Kind} */
const IDS = { takes: 'an array of ids', test: (ids) => typeof ids === 'object' && Boolean(ids?.[Symbol.iterator]) };

/** Returns an id as a number if it spells an integer. @param {string} id */
export function idValue(id) {
  if (!INTEGER_ID.test(id)) return id;
  return Number.isSafeInteger(Number(id)) ? Number(id) : BigInt(id);
}

/** Returns the document of each id, or undefined in its place.
 *  @param {Iterable<unknown>} given @param {(filter: object) => Promise<any>} list returns all matches */
export async function getByIds(given, list) {
  const ids = [...check('The list of getMany()', IDS, given)].map((id) => String(check('An id', ID, id)));
  const values = [...new Set(ids)];
  const found = new Map();
  for (let start = 0; start < values.length; start += IDS_PER_LIST) {
    const documents = await list({ id: isIn(values.slice(start, start + IDS_PER_LIST)) });
    for (const document of documents) found.set(String(document.id), document);
  }
  return ids.map((id) => found.get(id));
}
