// Sends a transaction's operations, and finds out what has become of them if the leader has no index for an upsert.
//
// The cluster does not remember such a refusal for the idempotency key. Another leader may have committed the request
// already, or may still do so. That holds even at the client's first attempt, since a follower resends requests by
// itself. See docs/internals/http.md.

import { MINIMAL } from './cluster.js';
import { query } from './encode.js';
import { Unavailable, hasCode } from './errors.js';
import { stringify } from './json.js';
import { newKey, withPreferences } from './request.js';
import { backoffMs, now, pause } from './time.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { CoracleError } from './errors.js' */

/** If the operations are encoded already, each has its JSON in `text`.
 *  @typedef {{method: string, path: string, text?: string}} Step */

/** @param {unknown} error @returns {error is CoracleError} */
const lacksIndex = (error) => hasCode(error, 'unique_index_needed');

/** The operations never write, since one of the checks fails. The cluster then remembers the key as refused.
 *  @param {Step} write whose collection the token may change */
function closingOperations(write) {
  const path = `${write.path.split('/')[0]}/0`;
  const checks = [{ method: 'check', path, if_match: '*' }, { method: 'check', path, if_none_match: '*' }];
  return [...checks, { method: 'delete', path }];
}

/** @param {Step[]} operations */
const bodyOfCommit = (operations) =>
  operations[0].text ? `{"operations":[${operations.map(({ text }) => text).join()}]}` : stringify({ operations });

/** Returns the leader's refusal if an upsert lacks its index, and no copy of the request can ever take effect.
 *  @param {Coracle} db @param {Step[]} operations of which the first is a write
 *  @param {{signal?: AbortSignal, unlock?: string}} options `unlock` is the preference that releases its locks
 *  @param {'keep'} [timestamps]
 *  @param {(reply: api.Reply) => void} [receive] asks for the stored documents, and gets the response */
export async function sendCommit(db, operations, { signal, unlock }, timestamps, receive) {
  const headers = withPreferences({ 'Idempotency-Key': newKey() }, !receive && MINIMAL.Prefer, unlock);
  const path = `/v1/transactions${query({ timestamps })}`;
  const send = (/** @type {Step[]} */ some) =>
    db.request('POST', path, { encoded: bodyOfCommit(some), headers, signal });
  let refusal;
  try {
    const reply = await send(operations);
    receive?.(reply);
    return undefined;
  } catch (error) {
    if (!lacksIndex(error)) throw error;
    refusal = error;
  }

  const deadline = now() + db.retrySeconds * 1000;
  /** @type {any} */
  let cause = await send(closingOperations(operations[0])).catch((error) => error);
  if (hasCode(cause, 'transaction_failed')) return refusal;
  // A copy was committed or refused, and its replay tells which.
  let mayRepeat = hasCode(cause, 'idempotency_key_reused');
  for (let attempts = 0; mayRepeat && now() < deadline; attempts++) {
    await pause(backoffMs(attempts), signal);
    try {
      const reply = await send(operations);
      receive?.(reply);
      return undefined;
    } catch (error) {
      if (hasCode(error, 'transaction_failed', 'schema_violated')) throw error;
      [cause, mayRepeat] = [error, lacksIndex(error)];
    }
  }
  signal?.throwIfAborted();
  const detail = `The transaction may have taken effect, but the leader cannot tell: ${cause.message}`;
  throw Object.assign(new Unavailable({ code: 'outcome_unknown', detail }, { cause }), { outcomeUnknown: true });
}
