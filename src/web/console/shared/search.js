// Ranked search. The address has the search as `q`, which is sent as `match` if the collection declares a search.

import { askText, pathOf, Problem } from './request.js';

/** @param {Pairs} query as it is sent */
export const hasMatch = (query) => query.some(([name]) => name === 'match');

/** Whether the filters test parents. The console sends a filter as JSON only for that.
 * @param {Pairs} query as it is sent */
export const hasJoin = (query) => query.some(([name]) => name === 'filter');

/** Whether only a list is sure to take these filters. The change feed refuses `match` and `$has`.
 * @param {Pairs} query as it is sent */
export const isOnlyForLists = (query) => hasMatch(query) || hasJoin(query);

/** @param {Pairs} query */
export const withoutMatch = (query) => query.filter(([name]) => name !== 'match' && name !== 'words');

/** @param {string} collection */
export const searchPath = (collection) => `${pathOf(collection)}/search/current`;

/** Returns the collection's search, if it has one.
 * @param {string} collection @param {Asking} request @returns {Promise<Search | undefined>} */
export async function searchOf(collection, request) {
  try {
    const { text, headers } = await askText(searchPath(collection), request);
    return { ...JSON.parse(text), etag: headers.get('ETag') };
  } catch (error) {
    // A proxy may answer like this too.
    if (error instanceof Problem && [400, 403, 404].includes(error.status)) return undefined;
    throw error;
  }
}

/** Returns the fields of the collection's search, or none if the node cannot answer `match` now.
 * @param {string} collection @param {AbortSignal} signal */
export async function searchedFields(collection, signal) {
  const search = await searchOf(collection, { signal });
  return search?.state === 'ready' ? Object.keys(search.fields) : [];
}
