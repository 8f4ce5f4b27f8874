// The calls that declare which fields of a collection `match` searches.

import { hasCode, warnOnce } from './errors.js';
import { TEXT, check, checkOptions, isPlainObject, optionsOf } from './options.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Collection } from './collection.js' */
/** @import { Kind } from './options.js' */

/** @type {Kind} */
const WEIGHTS = {
  takes: 'an object with a weight for each field, such as { title: 3, body: 1 }',
  test: (value) => isPlainObject(value) && Object.values(value).every(Number.isFinite),
};
const DECLARE_SEARCH = optionsOf('declareSearch()', { language: TEXT });
const GET_SEARCH = optionsOf('getSearch()', {});
const REMOVE_SEARCH = optionsOf('removeSearch()', {}, 'It removes the whole declaration.');

/** Returns nothing if the collection has no search. @param {Coracle} db @param {Collection} collection
 *  @param {string} method @param {api.Abortable} options @param {object} [body] */
async function requestSearch(db, collection, method, { signal }, body) {
  try {
    return await db.request(method, `${collection.path}/search/current`, { retry: 'plain', signal, body });
  } catch (error) {
    if (hasCode(error, 'search_not_found')) return undefined;
    throw error;
  }
}

/** @param {Coracle} db @param {Collection} collection @param {unknown} fields @param {api.SearchOptions} [given] */
export async function declareSearch(db, collection, fields, given) {
  const options = checkOptions(DECLARE_SEARCH, given);
  check('The first argument of declareSearch()', WEIGHTS, fields);
  const reply = await requestSearch(db, collection, 'PUT', options, { fields, language: options.language });
  if (reply?.body?.warning) warnOnce(`declareSearch() in "${collection.name}": ${reply.body.warning}`);
}

/** @param {Coracle} db @param {Collection} collection @param {api.Abortable} [options] */
export const readSearch = async (db, collection, options) =>
  (await requestSearch(db, collection, 'GET', checkOptions(GET_SEARCH, options)))?.body;

/** @param {Coracle} db @param {Collection} collection @param {api.Abortable} [options] */
export const deleteSearch = async (db, collection, options) =>
  Boolean(await requestSearch(db, collection, 'DELETE', checkOptions(REMOVE_SEARCH, options)));
