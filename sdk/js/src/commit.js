// Sends a transaction's operations, and finds out what has become of them if the leader is too old for a content check.
//
// Such a leader answers 400 before it looks up the idempotency key. A newer leader may have committed the request
// already, even at the client's first attempt, since a follower resends requests by itself. See docs/internals/http.md.

import { MINIMAL } from './cluster.js';
import { Unavailable, hasCode } from './errors.js';
import { newKey } from './request.js';
import { backoffMs, now, pause } from './time.js';

/** @import { Coracle } from './client.js' */

/** @typedef {{method: string, path: string, etag?: string}} Step */

/** The operations never write, since one of the checks fails. The cluster then remembers the key as refused.
 *  @param {Step} write whose collection the token may change */
function closingOperations(write) {
  const path = `${write.path.split('/')[0]}/0`;
  const checks = [{ method: 'check', path, if_match: '*' }, { method: 'check', path, if_none_match: '*' }];
  return [...checks, { method: 'delete', path }];
}

/** Returns false if the leader is too old for a content check, and no copy of the request can ever take effect.
 *  @param {Coracle} db @param {Step[]} operations of which the first is a write @param {AbortSignal} [signal] */
export async function sendCommit(db, operations, signal) {
  const headers = { 'Idempotency-Key': newKey(), ...MINIMAL };
  const send = (/** @type {Step[]} */ some) =>
    db.request('POST', '/v1/transactions', { body: { operations: some }, headers, signal });
  const isTooNew = (/** @type {unknown} */ error) =>
    hasCode(error, 'invalid_read') && Boolean(operations[error.problem.operation]?.etag);
  try {
    await send(operations);
    return true;
  } catch (error) {
    if (!isTooNew(error)) throw error;
  }

  const deadline = now() + db.retrySeconds * 1000;
  /** @type {any} */
  let cause = await send(closingOperations(operations[0])).catch((error) => error);
  if (hasCode(cause, 'transaction_failed')) return false;
  // A copy was committed or refused, and only a newer leader tells which.
  let mayRepeat = hasCode(cause, 'idempotency_key_reused');
  for (let attempts = 0; mayRepeat && now() < deadline; attempts++) {
    await pause(backoffMs(attempts), signal);
    try {
      await send(operations);
      return true;
    } catch (error) {
      if (hasCode(error, 'transaction_failed', 'schema_violated')) throw error;
      [cause, mayRepeat] = [error, isTooNew(error)];
    }
  }
  signal?.throwIfAborted();
  const detail = `The transaction may have taken effect, but a leader before version 0.5.0 cannot tell: ${cause.message}`;
  throw Object.assign(new Unavailable({ code: 'outcome_unknown', detail }, { cause }), { outcomeUnknown: true });
}
