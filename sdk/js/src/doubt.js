// Writes whose response means something else if an earlier attempt may have taken effect.

import { CoracleError, Unavailable } from './errors.js';
import { now } from './time.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Options } from './request.js' */

/** @param {string} detail @param {unknown} [cause] */
export const unknownOutcome = (detail, cause) =>
  Object.assign(new Unavailable({ code: 'outcome_unknown', detail }, { cause }), { outcomeUnknown: true });

/** Like request() with `retry: 'plain'`. `isRepeat` tells that an earlier attempt may have taken effect. The time for
 *  retries begins at the first failure.
 *  @param {Coracle} db @param {string} method @param {string} path @param {Options} options
 *  @param {number} [deadline] the time by now() at which the caller's timeout ends
 *  @returns {Promise<{reply: api.Reply, isRepeat: boolean}>} */
export async function sendNotingDoubt(db, method, path, options, deadline = Infinity) {
  const callerRepeats = db.retrySeconds > 0;
  const repeat = { ...options };
  // The repeat gets the time that the first attempt has given up.
  const onLeave = () => (repeat.retrySeconds = Number(db.retrySeconds) + Number(db.attemptSeconds));
  try {
    // In Node.js 20, a spread that is followed by new fields makes each later use of the object slow.
    const once = Object.assign({}, options, { retry: 'never', callerRepeats, onLeave });
    return { reply: await db.request(method, path, once), isRepeat: false };
  } catch (error) {
    if (!(error instanceof Unavailable && error.outcomeUnknown && callerRepeats && now() < deadline)) throw error;
  }
  if (deadline < Infinity) {
    repeat.attemptSeconds = (deadline - now()) / 1000;
    repeat.retrySeconds = Math.min(Number(db.retrySeconds), repeat.attemptSeconds);
  }
  try {
    return { reply: await db.request(method, path, { ...repeat, retry: 'plain' }), isRepeat: true };
  } catch (error) {
    if (!(error instanceof CoracleError) || error.outcomeUnknown) throw error;
    // A node gives cluster_too_old without looking the key up, so that says nothing about an earlier attempt.
    if (error.status === 409 && error.code !== 'cluster_too_old') throw error;
    if (error instanceof Unavailable) throw unknownOutcome(`${error.message} An earlier attempt may have taken effect.`, error);
    throw Object.assign(error, { outcomeUnknown: true });
  }
}
