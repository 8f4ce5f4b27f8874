// Locks follow docs/internals/clients.md, so they work together with other clients.

import { conditionHeaders, query, segment } from './encode.js';
import { Conflict, Unavailable, hasCode, isMismatch, revisionOf } from './errors.js';
import { encodeFilter } from './filter.js';
import { Lease } from './lease.js';
import { FUNCTION, ID, NUMBER, POSITIVE, SECONDS, check, checkOptions, optionsOf } from './options.js';
import { forwardAbort, newId, now } from './time.js';
import { Watch } from './watch.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Options } from './request.js' */

const FAILOVER_SECONDS = 3; // even the shortest wait has this long to find a node that answers

const LOCK_OPTIONS = optionsOf('lock()', {
  seconds: POSITIVE,
  // The time until a deadline is negative once that has passed.
  waitSeconds: { ...SECONDS, test: (value) => SECONDS.test(value) || NUMBER.test(value) },
});

export class Lock extends Lease {
  holder = newId();
  test = [{ op: 'test', path: '/holder', value: this.holder }];
  token = 0;
  #db;
  #seconds;
  #path;
  #revision = 0;

  /** @param {Coracle} db @param {string} collection @param {string} name @param {number} seconds */
  constructor(db, collection, name, seconds) {
    const detail = `The lock "${name}" is no longer held. Another client may have it now.`;
    super(db, seconds, () => ({ code: 'lock_lost', detail }), (options) => this.#write('PATCH', this.test, options));
    this.#db = db;
    this.#seconds = seconds;
    this.#path = `/v1/collections/${segment(collection)}/${segment(name)}`;
    this.collection = collection;
    this.name = name;
  }

  /** Returns false if somebody else has the lock.
   *  @param {AbortSignal} [signal] @param {number} [deadline] in the time of now() */
  async take(signal, deadline = Infinity) {
    const headers = { 'If-None-Match': '*', 'Idempotency-Key': this.holder };
    const options = () => ({ signal, ...limitsUntil(deadline, this.#db, this.urgently.attemptSeconds) });
    try {
      await this.#write('PUT', { holder: this.holder }, { headers, ...options() });
      this.token = this.#revision;
      for (let isLate = false; this.isRenewalDue && !isLate; isLate = now() >= deadline) {
        await this.renew(options());
      }
    } catch (/** @type {any} */ error) {
      if (isMismatch(error?.code)) return false;
      // The request may have arrived. A node that has just failed is not waited for again.
      if (signal?.aborted) await this.#delete(0);
      else if (error?.outcomeUnknown) this.#delete(0);
      throw error;
    }
    this.keepRenewing();
    return this.held;
  }

  async release() {
    const retrySeconds = this.held ? Math.min(this.#seconds / 2, this.#db.retrySeconds) : 0;
    this.end();
    await this.#delete(retrySeconds);
  }

  /** A failure does no harm, since the lock expires. @param {number} retrySeconds */
  async #delete(retrySeconds) {
    // Renewals and transactions change the revision, and their responses may be lost.
    for (let ifRevision = this.#revision || 1; ifRevision; ) {
      try {
        const headers = conditionHeaders({ ifRevision });
        await this.#db.request('DELETE', this.#path, { headers, retry: 'plain', retrySeconds, ...this.urgently });
        return;
      } catch (/** @type {any} */ error) {
        ifRevision = error?.problem?.current?.holder === this.holder ? error.revision : 0;
      }
    }
  }

  /** @param {string} method @param {unknown} body @param {Options} options */
  async #write(method, body, options) {
    const path = this.#path + query({ expires_in: this.#seconds });
    this.#revision = revisionOf(await this.#db.request(method, path, { body, ...options }));
  }
}

/** Returns the options of a request that should end near the deadline, and still get past a node that hangs.
 *  @param {number} deadline @param {Coracle} db @param {number} attemptSeconds */
function limitsUntil(deadline, db, attemptSeconds) {
  const left = Math.max((deadline - now()) / 1000, FAILOVER_SECONDS);
  return { retrySeconds: Math.min(left, db.retrySeconds), attemptSeconds: Math.min(left / 2, attemptSeconds) };
}

/** @template R
 *  @param {Coracle} db @param {string} name @param {api.LockOptions} options @param {(lock: Lock) => R} work */
export async function withLock(db, name, options, work) {
  check('The name of a lock', ID, name);
  const { seconds = 30, waitSeconds = Infinity, signal } = checkOptions(LOCK_OPTIONS, options);
  check('The third argument of lock()', FUNCTION, work);
  const lock = await waitForLock(db, name, Number(seconds), Number(waitSeconds), signal);
  const unlink = signal && forwardAbort(signal, lock.controller);
  try {
    const result = await work(lock);
    if (!lock.held) throw lock.loss;
    return result;
  } finally {
    unlink?.();
    await lock.release();
  }
}

/** @param {Coracle} db @param {string} name @param {number} seconds @param {number} waitSeconds
 *  @param {AbortSignal} [signal] */
async function waitForLock(db, name, seconds, waitSeconds, signal) {
  const deadline = now() + waitSeconds * 1000;
  const path = `/v1/collections/locks/${segment(name)}`;
  /** @type {Watch | undefined} */
  let watch;
  try {
    for (;;) {
      try {
        // A take that fails is still a write, so a client that waits reads first.
        if (!watch || (await isMissing(db, path, { ...limitsUntil(deadline, db, db.attemptSeconds), signal }))) {
          const lock = new Lock(db, 'locks', name, seconds);
          if (await lock.take(signal, deadline)) return lock;
        }
      } catch (error) {
        if (!(error instanceof Unavailable) || now() >= deadline) throw error;
      }
      const leftMs = deadline - now();
      if (leftMs <= 0) throw new Conflict({ code: 'lock_held', detail: `Another client holds the lock "${name}".` });
      watch ??= new Watch(db, 'locks', encodeFilter({ id: String(name) }).conditions, String(name));
      await watch.next(Math.min(leftMs, 1000), signal);
    }
  } finally {
    watch?.close();
  }
}

/** @param {Coracle} db @param {string} path @param {Options} options */
async function isMissing(db, path, options) {
  try {
    await db.request('GET', path, options);
    return false;
  } catch (error) {
    if (hasCode(error, 'document_not_found')) return true;
    throw error;
  }
}
