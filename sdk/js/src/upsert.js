// upsert() of a collection: a transaction with one tx.upsert(), whose result and errors are those of a single write.

import { segment } from './encode.js';
import { hasCode, revisionOf } from './errors.js';
import { errorOfProblem } from './failures.js';
import { reviveDocument, withModels } from './model.js';
import { checkOptions } from './options.js';
import { UPSERT, runTransaction } from './transaction.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Transaction } from './transaction.js' */

/** Returns the document that a commit has stored, or nothing if the response is a replay and that version is gone.
 *  @param {Coracle} db @param {string} path @param {api.Reply} reply @param {AbortSignal} [signal] */
async function committedDocument(db, path, reply, signal) {
  const body = reply.body?.results?.[0]?.body;
  if (body) return body;
  // The write has succeeded, so the call must not fail.
  const current = await db.request('GET', path, { signal }).catch(() => undefined);
  return current && revisionOf(current) === revisionOf(reply) ? current.body : undefined;
}

/** @param {Coracle} db @param {{path: string}} collection @param {unknown} key @param {any} given */
export async function upsertAlone(db, collection, key, given) {
  const { signal } = checkOptions(UPSERT, given);
  /** @type {api.Reply | undefined} */
  let reply;
  const upsert = (/** @type {Transaction} */ tx) => withModels(tx).upsert(collection, key, given);
  const commit = (/** @type {Transaction} */ tx) => tx.commit((received) => (reply = received));
  const expected = await runTransaction(db, upsert, { signal }, commit).catch((error) => {
    const ofWrite = hasCode(error, 'transaction_failed') && error.problem.problem;
    throw ofWrite ? errorOfProblem(ofWrite) : error;
  });
  // The commit has checked the read, so the stored document differs from the expected one at most in its timestamps.
  const stored = reply && (await committedDocument(db, `${collection.path}/${segment(expected.id)}`, reply, signal));
  return stored ? reviveDocument(collection, stored) : expected;
}
