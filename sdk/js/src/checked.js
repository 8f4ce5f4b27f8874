// Writes through a model that need the stored document. They read it first, and write only if it is unchanged.

import { DocumentLocks } from './document_locks.js';
import { unknownOutcome } from './doubt.js';
import { copyAsJson, segment } from './encode.js';
import { hasCode, revisionOf } from './errors.js';
import { computationsOf } from './expressions.js';
import { throwAsSingleWrite } from './failures.js';
import { idForModel, modelOf, reviveDocument } from './model.js';
import { checkPatched, withUnknownInArrays } from './model_patch.js';
import { isOn } from './options.js';
import { applyPatch } from './patch.js';
import { runTransaction } from './transaction.js';
import { withUnknownFields } from './unknown.js';
import { queryWithWhere } from './where.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Collection } from './collection.js' */
/** @import { Transaction } from './transaction.js' */

/** `batchId` is the change id of the addAll() that the write belongs to. `unlock` is the preference that releases
 *  the lock of its document.
 *  @typedef {api.PatchOptions & api.Where<any> & api.Timestamps & api.Abortable &
 *            {batchId?: string, unlock?: string}} WriteOptions */

/** Calls `write` with the stored document and the conditions that it is unchanged, until they hold.
 *  @template R @param {Coracle} db @param {Collection} collection @param {api.Id} id @param {WriteOptions} options
 *  @param {(stored: any, conditions: WriteOptions) => Promise<R>} write
 *  @param {(options: WriteOptions) => Promise<R>} writeUnchecked is called only where the node must refuse it */
async function writeIfUnchanged(db, collection, id, options, write, writeUnchecked) {
  const { ifRevision, ifMissing, where, signal } = options;
  const key = `${segment(collection.name)}/${segment(id)}`;
  const path = `${collection.path}/${segment(id)}${queryWithWhere(where)}`;
  const locks = new DocumentLocks(db, signal);
  try {
    for (;;) {
      await locks.beforeUpdate(key);
      const reply = await db.request('GET', path, { signal }).catch((error) => {
        // Only a write without `where` may create the document.
        if (where || !hasCode(error, 'document_not_found')) throw error;
      });
      const revision = reply ? revisionOf(reply) : undefined;
      // A revision never returns, so the node gives this write its usual error.
      if (ifRevision !== undefined && Number(ifRevision) < (revision ?? Infinity)) return await writeUnchecked(options);

      // With a condition of the program, a conflict is the result.
      const hasCondition = ifRevision !== undefined || isOn(ifMissing);
      const unchanged = reply ? { ifRevision: revision } : { ifMissing: true };
      try {
        const unlock = locks.unlockPreference();
        return await write(reply?.body, hasCondition ? { ...options, unlock } : { ...options, ...unchanged, unlock });
      } catch (error) {
        const isOutdated = hasCode(error, 'precondition_failed') || (reply && hasCode(error, 'document_not_found'));
        if (hasCondition || !isOutdated || !(await locks.afterConflict(key))) throw error;
      }
    }
  } finally {
    locks.leave();
  }
}

/** @template R @param {Coracle} db @param {Collection} collection @param {api.Id} id @param {object} given
 *  @param {WriteOptions} options @param {(document: object, conditions: WriteOptions) => Promise<R>} send */
export function putChecked(db, collection, id, given, options, send) {
  const document = copyAsJson(given); // The program may change its object once the call has begun.
  const write = async (/** @type {unknown} */ stored, /** @type {WriteOptions} */ conditions) =>
    send(withUnknownFields(modelOf(collection), stored, document), conditions);
  return writeIfUnchanged(db, collection, id, options, write, (conditions) => send(document, conditions));
}

/** Takes a patch that the client would have to apply itself. In a transaction, a node does that.
 *  @param {unknown} patch */
export function refuseComputations(patch) {
  if (computationsOf(patch).length === 0) return;
  throw new TypeError(
    'The model must check the result of this patch, but only a node evaluates compute(). For an integer, round the ' +
      'result to 0 digits. Otherwise make the patch in a transaction, or use the collection without its model.',
  );
}

/** Returns the patch to send for this document, and its result. Throws unless that fits the model.
 *  @param {Collection} collection @param {api.Id} id @param {any} stored or none; it is changed
 *  @param {unknown} patch */
export function checkPatchOf(collection, id, stored, patch) {
  const body = withUnknownInArrays(collection, stored, patch);
  const patched = applyPatch(stored ?? { id }, copyAsJson(body));
  checkPatched(collection, { ...patched, id: idForModel(collection, id) }, body);
  return { body, patched };
}

/** @template R @param {Coracle} db @param {Collection} collection @param {api.Id} id @param {unknown} patch
 *  @param {WriteOptions} options @param {(body: unknown, conditions: WriteOptions) => Promise<R>} send */
export function patchChecked(db, collection, id, patch, options, send) {
  refuseComputations(patch);
  const write = async (/** @type {unknown} */ stored, /** @type {WriteOptions} */ conditions) => {
    // If the patch has no document to apply to, the node refuses it.
    const base = isOn(options.ifMissing) ? undefined : stored;
    return send(base || isOn(options.create) ? checkPatchOf(collection, id, base, patch).body : patch, conditions);
  };
  return writeIfUnchanged(db, collection, id, options, write, (conditions) => send(patch, conditions));
}

/** A claim cannot depend on its document, but a transaction can.
 *  @param {Coracle} db @param {Collection} collection @param {unknown} filter @param {unknown} changes
 *  @param {api.ClaimOptions<any> & api.Timestamps} options */
export async function claimChecked(db, collection, filter, changes, options) {
  const { signal, timestamps, ...others } = options;
  /** @type {api.Reply | undefined} */
  let reply;
  const patchOne = (/** @type {Transaction} */ tx) => tx.patchAll(collection, filter, changes, { ...others, limit: 1 });
  const commit = (/** @type {Transaction} */ tx) => tx.commit((received) => (reply = received));
  const count = await runTransaction(db, patchOne, { signal, timestamps }, commit).catch(throwAsSingleWrite);
  if (count === 0) return undefined;
  const { body, etag } = reply?.body?.results?.[0] ?? {};
  if (!body) throw unknownOutcome(`claim() has patched a document of "${collection.name}", but cannot read it back.`);
  return { document: reviveDocument(collection, body), revision: Number(etag.replace(/\D/g, '')) };
}
