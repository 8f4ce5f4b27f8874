// Changes by filter, and claims. They obey each of their options, or throw: a dropped one could widen the change.

import { MINIMAL, findCurrentNode } from './cluster.js';
import { hasDottedName, rejectPathsInMatches } from './dotted.js';
import { sendNotingDoubt, unknownOutcome } from './doubt.js';
import { encodePatch, writeParameters } from './encode.js';
import { hasCode, revisionOf } from './errors.js';
import { encodeFilter } from './filter.js';
import { relatedCollections } from './joins.js';
import { stringify } from './json.js';
import { sendChange } from './matches.js';
import { reviveDocument } from './model.js';
import {
  COUNT, EXPIRY, FIELDS, FLAG, FUNCTION, KEEP, SEARCH, SORTING, TIMEOUT, checkOptions, isOn, optionsOf, orNull, orWord,
} from './options.js';
import { newId, now } from './time.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Collection } from './collection.js' */
/** @import { Kind } from './options.js' */
/** @import { Matches } from './matches.js' */
/** @import { Options } from './request.js' */

const SELECTION = { ...SEARCH, ...SORTING };
/** @type {Record<string, Kind>} */
const CHANGE_ALL = {
  ...SELECTION,
  limit: orNull(orWord(COUNT, 'all')),
  timeoutSeconds: TIMEOUT,
  // The options of a list may have these. They do not change which documents match.
  offset: orNull({ takes: '0, since a change cannot skip documents', test: (value) => value === 0 || value === '0' }),
  fields: FIELDS,
  onError: FUNCTION,
};
const STRICT = 'Leave it out: a change by filter ignores no option. Conditions belong in the filter.';
const DELETE_ALL = optionsOf('deleteAll()', { ...CHANGE_ALL, atomic: FLAG }, STRICT);
const PATCH_ALL = optionsOf('patchAll()', { ...CHANGE_ALL, ...EXPIRY, timestamps: KEEP }, STRICT);
const CLAIM = optionsOf('claim()', { ...SELECTION, ...EXPIRY, timestamps: KEEP }, STRICT);
const TX_CHANGE_ALL = { ...SELECTION, limit: orWord(COUNT, 'all') };
export const TX_CHANGES = {
  deleteAll: optionsOf('tx.deleteAll()', TX_CHANGE_ALL, STRICT),
  patchAll: optionsOf('tx.patchAll()', { ...TX_CHANGE_ALL, ...EXPIRY }, STRICT),
};

/** @param {'deleteAll' | 'patchAll' | 'claim'} call @param {{name: string}} collection @param {any} filter
 *  @param {api.ClaimOptions<any>} options @returns {Matches} */
export function matchesOf(call, { name }, filter, options) {
  const { q, search, sort, collation } = options;
  if (q?.trim() === '' || (search && !('q' in options))) {
    throw new TypeError('The option q has no words, so it selects everything. Add words, or leave out q and search.');
  }
  const selection = encodeFilter(filter);
  if (relatedCollections({ filter: selection.rest }).length > 0) {
    throw new TypeError(`${call}() takes no $has. List the matches in a transaction, and change them by their ids.`);
  }
  return { name, selection, parameters: { ...(q && { q: q.trim(), search }), sort, collation } };
}

/** @param {Coracle} db @param {Collection} collection @param {unknown} filter
 *  @param {api.DeleteAllOptions<any>} [given] */
export async function deleteMatches(db, collection, filter, given) {
  const options = checkOptions(DELETE_ALL, given);
  return changeMatches(db, matchesOf('deleteAll', collection, filter, options), undefined, options);
}

/** @param {Coracle} db @param {Collection} collection @param {unknown} filter @param {unknown} changes
 *  @param {api.PatchAllOptions<any>} [given] */
export async function patchMatches(db, collection, filter, changes, given) {
  const options = checkOptions(PATCH_ALL, given);
  const [matches, patch] = [matchesOf('patchAll', collection, filter, options), encodePatch(changes)];
  if (hasDottedName(changes, patch)) {
    const { timeoutSeconds = 300, signal } = options;
    await rejectPathsInMatches(db, matches, patch, { attemptSeconds: +timeoutSeconds, signal });
  }
  return changeMatches(db, matches, patch, options);
}

/** With its key, a retry continues the change. A cluster whose upgrade is not finished refuses the key, and gets one
 *  attempt without.
 *  @param {Coracle} db @param {string} method @param {string} path @param {Options} options */
async function sendBulkChange(db, method, path, options) {
  const deadline = now() + Number(options.attemptSeconds) * 1000;
  try {
    const headers = { ...MINIMAL, 'Idempotency-Key': newId() };
    return (await sendNotingDoubt(db, method, path, { ...options, headers }, deadline)).reply;
  } catch (error) {
    if (!hasCode(error, 'invalid_idempotency_key')) throw error;
  }
  return db.request(method, path, { ...options, headers: MINIMAL, retry: 'never' });
}

/** @param {Coracle} db @param {Matches} matches @param {any} patch none to delete
 *  @param {api.PatchAllOptions<any> & api.DeleteAllOptions<any> & api.Timestamps} options
 *  @returns {Promise<number>} */
async function changeMatches(db, matches, patch, options) {
  const { limit = 'all', timeoutSeconds = 300, timestamps, signal } = options;
  const atomic = isOn(options.atomic ?? true) ? undefined : false;
  // The limit is always sent, since a DELETE without any parameter would drop the collection. The node refuses null.
  const parameters = { limit: String(limit), ...writeParameters(options), timestamps, atomic };
  const [method, body] = patch ? ['PATCH', stringify(patch)] : ['DELETE'];
  const request = { attemptSeconds: +timeoutSeconds, signal };
  await findCurrentNode(db, matches.name, { signal });
  const reply = await sendChange(matches, parameters, body, (path, encoded) =>
    sendBulkChange(db, method, path, { ...request, encoded }),
  );
  return reply.body.changed;
}

/** @param {Coracle} db @param {Collection} collection @param {unknown} filter @param {unknown} changes
 *  @param {api.ClaimOptions<any> & api.Timestamps} [given] */
export async function claimMatch(db, collection, filter, changes, given) {
  const options = checkOptions(CLAIM, given);
  const { timestamps, signal } = options;
  const [matches, patch] = [matchesOf('claim', collection, filter, options), encodePatch(changes)];
  const body = stringify(patch);
  if (hasDottedName(changes, patch)) await rejectPathsInMatches(db, matches, patch, { signal });
  const parameters = { limit: 1, ...writeParameters(options), timestamps };
  const { reply, isRepeat } = await sendChange(matches, parameters, body, (path, encoded) =>
    sendNotingDoubt(db, 'PATCH', path, { encoded, headers: { 'Idempotency-Key': newId() }, signal }),
  );
  if (reply.body.changed > 0) {
    return { document: reviveDocument(collection, reply.body.documents[0]), revision: revisionOf(reply) };
  }
  // A node does not remember that a key has found nothing.
  if (isRepeat) throw unknownOutcome('No document matches now, but a lost attempt of this claim may still get one.');
  return undefined;
}
