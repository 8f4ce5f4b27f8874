// Numbers the attempts of the writes that no idempotency key protects. The leader can then refuse an attempt that
// arrives after a later one. docs/internals/http.md has the rules.

import { newId } from './time.js';

/** @import { Prepared } from './request.js' */

// Documents, collections, reservations of ids and transactions. Requests for other paths ignore a key.
const KEYED_PATH = /^\/v1\/(?:collections\/[^/?]+(?:\/[^/?]+|\/ids\/next)?|transactions)(?:\?|$)/;
const ATTEMPT = /(\battempt=[^.,\s]+)[^,\s]*/;

/** Returns a preference for requests that are sent one after the other. Each ends the attempts before it. */
export const newAttemptId = () => `attempt=${newId()}`;

/** Tells whether a late copy of the write is harmless as it is. @param {Prepared} request */
function takesEffectOnce({ path, headers }) {
  if (headers.has('Idempotency-Key')) return KEYED_PATH.test(path);
  return (headers.get('If-Match') ?? '*') !== '*';
}

export class Attempts {
  #count = 0;
  /** The leader tells its stamp when it refuses another. */
  #stamp = '0';

  /** Prepares the write's next attempt. @param {Prepared} request @param {boolean} isRepeatable */
  number(request, isRepeatable) {
    let prefer = request.headers.get('Prefer') ?? '';
    if (!ATTEMPT.test(prefer)) {
      if (!isRepeatable || takesEffectOnce(request)) return;
      prefer = prefer ? `${prefer}, ${newAttemptId()}` : newAttemptId();
    }
    this.#count++;
    request.headers.set('Prefer', prefer.replace(ATTEMPT, `$1.${this.#count}.${this.#stamp}`));
  }

  /** Takes the stamp, and returns true, if the error is the leader's refusal of an attempt. @param {any} error */
  learnStamp(error) {
    if (error?.code !== 'stale_attempt' || !/^\w+$/.test(error.problem.stamp)) return false;
    this.#stamp = error.problem.stamp;
    return true;
  }
}
