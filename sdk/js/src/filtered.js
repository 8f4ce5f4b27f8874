// Changes by filter, and claims.

import { claimChecked } from './checked.js';
import { MINIMAL, findCurrentNode } from './cluster.js';
import { hasDottedName, rejectPathsInMatches } from './dotted.js';
import { sendNotingDoubt, unknownOutcome } from './doubt.js';
import { writeParameters } from './encode.js';
import { revisionOf } from './errors.js';
import { stringify } from './json.js';
import { sendChange } from './matches.js';
import { reviveDocument } from './model.js';
import { encodeModelPatch } from './model_patch.js';
import { COUNT, EXPIRY, FLAG, TIMEOUT, TIMESTAMPS, checkOptions, isOn, optionsOf, orNull, orWord } from './options.js';
import { patchEach } from './rewrites.js';
import { IN_FILTER, SELECTION, matchesOf } from './selection.js';
import { newId, now } from './time.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Collection } from './collection.js' */
/** @import { Matches } from './matches.js' */

const CHANGE_ALL = { ...SELECTION, limit: orNull(orWord(COUNT, 'all')), timeoutSeconds: TIMEOUT };
const DELETE_ALL = optionsOf('deleteAll()', { ...CHANGE_ALL, atomic: FLAG }, IN_FILTER);
const PATCH_ALL = optionsOf('patchAll()', { ...CHANGE_ALL, ...EXPIRY, ...TIMESTAMPS }, IN_FILTER);
const CLAIM = optionsOf('claim()', { ...SELECTION, ...EXPIRY, ...TIMESTAMPS }, IN_FILTER);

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
  const matches = matchesOf('patchAll', collection, filter, options);
  const { patch, needsDocument } = encodeModelPatch(collection, changes);
  if (needsDocument) return patchEach(db, collection, matches, patch, hasDottedName(changes, patch), options);
  if (hasDottedName(changes, patch)) {
    const { timeoutSeconds = 300, signal } = options;
    await rejectPathsInMatches(db, matches, patch, { attemptSeconds: +timeoutSeconds, signal });
  }
  return changeMatches(db, matches, patch, options);
}

/** @param {Coracle} db @param {Matches} matches @param {any} patch none to delete
 *  @param {api.PatchAllOptions<any> & api.DeleteAllOptions<any> & api.Timestamps} options
 *  @returns {Promise<number>} */
async function changeMatches(db, matches, patch, options) {
  const { limit = 'all', timeoutSeconds = 300, timestamps, signal } = options;
  const atomic = isOn(options.atomic ?? true) ? undefined : false;
  // The limit is always sent, since the node needs one. It refuses null.
  const parameters = { limit: String(limit), ...writeParameters(options), timestamps, atomic };
  const body = patch && stringify(patch);
  await findCurrentNode(db, matches.name, { signal });

  // With its key, a retry continues the change.
  const headers = { Prefer: MINIMAL.Prefer, 'Idempotency-Key': newId() };
  const attemptSeconds = Number(timeoutSeconds);
  const deadline = now() + attemptSeconds * 1000;
  const { reply } = await sendChange(matches, parameters, body, (path, encoded) =>
    sendNotingDoubt(db, patch ? 'PATCH' : 'DELETE', path, { attemptSeconds, signal, encoded, headers }, deadline),
  );
  return reply.body.changed;
}

/** @param {Coracle} db @param {Collection} collection @param {unknown} filter @param {unknown} changes
 *  @param {api.ClaimOptions<any> & api.Timestamps} [given] */
export async function claimMatch(db, collection, filter, changes, given) {
  const options = checkOptions(CLAIM, given);
  const { timestamps, signal } = options;
  const matches = matchesOf('claim', collection, filter, options);
  const { patch, needsDocument } = encodeModelPatch(collection, changes);
  if (needsDocument) return claimChecked(db, collection, filter, changes, options);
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
