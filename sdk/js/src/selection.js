// The documents that a change by filter selects, inside a transaction and outside.

import { refuseOrderOfDurations } from './durations.js';
import { nameOf } from './encode.js';
import { encodeFilter, operatorsIn, withRelatedFilters } from './filter.js';
import { relatedCollections } from './joins.js';
import { NO_JOINS, SEARCH, SORTING, TEXT, asCondition } from './options.js';

/** @import * as api from '../coracle.js' */
/** @import { Matches } from './matches.js' */

export const SELECTION = { ...SEARCH, q: asCondition(TEXT), ...SORTING, ...NO_JOINS };
export const IN_FILTER = 'If it is a condition, put it into the filter, before the options.';

/** @param {'deleteAll' | 'patchAll' | 'claim'} call @param {unknown} collection @param {any} filter
 *  @param {api.ClaimOptions<any>} options @returns {Matches} */
export function matchesOf(call, collection, filter, options) {
  const { q, search, sort, collation, nulls } = options;
  if (q?.trim() === '' || (search && q === undefined)) {
    throw new TypeError('The option q has no words, so it selects everything. Add words, or leave out q and search.');
  }

  const selection = encodeFilter(filter);
  if (call === 'claim' && relatedCollections({ filter: selection.rest }).length > 0) {
    throw new TypeError('claim() takes no $has. Find the match in a transaction, and change it by its id.');
  }
  // Hardly any value equals a whole array, so the change would take the documents that it should spare. Such a
  // condition never fits into a URL.
  const operators = selection.rest ? operatorsIn({ $and: withRelatedFilters(filter) }) : [];
  for (const { steps, operator, operand } of operators) {
    if (operator !== 'ne' || !Array.isArray(operand)) continue;
    throw new TypeError(
      `The filter of ${call}() on "${steps.join('.')}" has an array for ne. For several values, use notIn(). ` +
        'To compare with the whole array, use $not with eq().',
    );
  }
  refuseOrderOfDurations(collection, {}, filter, sort);
  const parameters = { ...(q && { q: q.trim(), search }), sort, collation, nulls };
  return { name: nameOf(collection), selection, parameters };
}
