// The errors of calls that need newer nodes.
//
// A node before version 0.8.0 refuses a new parameter with the same code as a wrong value. The client tells the two
// apart by asking for the references, whose route such a node lacks.

import { CoracleError, hasCode } from './errors.js';

/** @import { Coracle } from './client.js' */

/** @param {string} what @param {unknown} cause */
export function tooOld(what, cause, version = '0.3.0') {
  const detail = `${what} needs nodes of version ${version} or later. Upgrade all nodes.`;
  return new CoracleError({ code: 'cluster_too_old', detail }, { cause });
}

/** Returns the error of a request that needs version 0.8.0, or a clearer one if the node is older.
 *  @param {Coracle} db @param {string} what @param {unknown} error @param {AbortSignal} [signal] */
export async function blameOldNode(db, what, error, signal) {
  if (!hasCode(error, 'invalid_parameter', 'invalid_read') || error.outcomeUnknown) return error;
  const answer = await db.request('GET', '/v1/references', { retrySeconds: 0, signal }).catch((failure) => failure);
  return hasCode(answer, 'not_found') ? tooOld(what, error, '0.8.0') : error;
}
