// Follows the changes of a collection by long polls.

import { findCurrentNode } from './cluster.js';
import { refuseOrderOfDurations } from './durations.js';
import { searchParameters } from './encode.js';
import { encodeFilter } from './filter.js';
import { changesOf } from './matches.js';
import { reviveChanges } from './model.js';
import { FIELDS, NO_JOINS, SEARCH, checkOptions, listOptionsOf, orNull } from './options.js';
import { stopAtClose } from './task.js';
import { forwardAbort } from './time.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */

const CHANGES_WAIT_SECONDS = 5;
const CHANGES = listOptionsOf('changes()', {
  ...SEARCH,
  ...NO_JOINS,
  fields: FIELDS,
  since: orNull({ takes: 'a position, or 0', test: (value) => value === 0 || typeof value === 'string' }),
});

/** @param {Coracle} db @param {{name: string}} collection @param {unknown} filter
 *  @param {api.ChangesOptions<any>} [options] */
export function followChanges(db, collection, filter, options) {
  const { since, fields, q, search, signal } = checkOptions(CHANGES, options);
  const parameters = { fields, ...searchParameters(q, search) };
  const matches = { name: collection.name, selection: encodeFilter(filter), parameters };
  refuseOrderOfDurations(collection, {}, filter);
  return pollChanges(db, collection, changesOf(db, matches), since, signal);
}

/** The first response is yielded even if it has no changes, since it tells the position.
 *  @param {Coracle} db @param {{name: string}} collection @param {ReturnType<typeof changesOf>} fetchChanges
 *  @param {string | 0 | null | undefined} start @param {AbortSignal} [given]
 *  @returns {AsyncGenerator<api.Changes<any>, void>} */
async function* pollChanges(db, collection, fetchChanges, start, given) {
  const controller = new AbortController();
  const { signal } = controller;
  const [unlink, forget] = [forwardAbort(given, controller), stopAtClose(db, () => controller.abort())];
  try {
    for (let since = start, isFirst = true, isQuiet = true; ; isFirst = false) {
      // A node that is cut off reports no changes, and no error either.
      if (isQuiet) await findCurrentNode(db, collection.name, { signal, lane: 'poll' });
      const parameters = { since, wait_ms: isFirst ? 0 : CHANGES_WAIT_SECONDS * 1000 };
      // The first response may have all documents.
      const attemptSeconds = db.attemptSeconds + (isFirst && `${since}` === '0' ? 60 : CHANGES_WAIT_SECONDS);
      const { changes, position } = await fetchChanges(parameters, { attemptSeconds, signal });
      reviveChanges(collection, changes);
      since = position;
      isQuiet = changes.length === 0;
      if (isFirst || !isQuiet) yield { changes, position };
    }
  } catch (error) {
    if (!signal.aborted || given?.aborted) throw error; // close() ends the loop without an error
  } finally {
    unlink();
    forget();
  }
}
