// The option `where` of a call for one document. A document that does not match it counts as missing.

import { query } from './encode.js';
import { encodeFilter } from './filter.js';
import { stringify } from './json.js';

/** @param {object} where */
function encodeWhere(where) {
  const selection = encodeFilter(where);
  if (Object.keys(where).length > 0) return selection;
  throw new TypeError('The option where is empty, so every document would match. Give it a condition.');
}

/** Returns the query of a URL with this filter, which must not be empty. @param {object | undefined} where
 *  @param {Record<string, any>} [parameters] */
export function queryWithWhere(where, parameters = {}) {
  if (where === undefined) return query(parameters);
  const { conditions, rest } = encodeWhere(where);
  return query(rest ? { ...parameters, filter: stringify(rest) } : parameters, conditions);
}

/** Returns the field `filter` of a transaction's write. @param {object | undefined} where */
export const filterOfWrite = (where) => where && encodeWhere(where).whole;

/** A read of /v1/reads takes a filter only for a list. Returns the filter of a list that has at most this document.
 *  @param {unknown} id a valid one @param {object} [where] */
export function filterOfDocument(id, where) {
  if (where === undefined) return { id: String(id) };
  encodeWhere(where);
  return { $and: [{ id: String(id) }, where] };
}
