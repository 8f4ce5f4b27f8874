// Locks follow docs/locks.md, so they work together with other clients.

import { conditionHeaders, query, segment } from './encode.js';
import { Conflict, Unavailable, isMismatch, revisionOf } from './errors.js';
import { watch } from './live.js';
import { newId, pause, stopwatch } from './time.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */

// These are parts of a lock's time to live.
export const RENEW_AFTER = 1 / 4;
const ATTEMPT_FOR = 1 / 5;
const LOST_AFTER = 4 / 5;

export class Lock {
  controller = new AbortController();
  signal = this.controller.signal;
  holder = newId();
  test = [{ op: 'test', path: '/holder', value: this.holder }];
  token = 0;
  /** @type {Conflict | undefined} */
  loss;
  #db;
  #seconds;
  #path;
  #revision = 0;
  #age = stopwatch(); // since the take, or the last successful renewal, was sent
  #isRenewing = false;
  /** @type {unknown} */
  #renewalError;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /** @param {Coracle} db @param {string} collection @param {string} name @param {number} seconds */
  constructor(db, collection, name, seconds) {
    this.#db = db;
    this.#seconds = seconds;
    this.#path = `/v1/collections/${segment(collection)}/${segment(name)}`;
    this.collection = collection;
    this.name = name;
  }

  /** This reads the clock, since a busy program runs its timers late. */
  get held() {
    if (this.#age() >= this.#seconds * 1000 * LOST_AFTER) this.lose(this.#renewalError);
    return !this.loss;
  }

  /** Returns false if somebody else has the lock. @param {AbortSignal} [signal] */
  async take(signal) {
    const headers = { 'If-None-Match': '*', 'Idempotency-Key': this.holder };
    try {
      const reply = await this.#send('PUT', { body: { holder: this.holder }, headers, signal });
      this.token = this.#revision = revisionOf(reply);
      while (this.#age() >= this.#seconds * 1000 * RENEW_AFTER) await this.#renew({ signal });
    } catch (/** @type {any} */ error) {
      if (isMismatch(error?.code)) return false;
      if (signal?.aborted) await this.#delete(0); // the request may have arrived
      throw error;
    }
    this.#tick();
    return true;
  }

  /** @param {unknown} [cause] */
  lose(cause) {
    const detail = `The lock "${this.name}" is no longer held. Another client may have it now.`;
    this.loss ??= new Conflict({ code: 'lock_lost', detail }, { cause });
    clearTimeout(this.#timer);
    this.controller.abort(this.loss);
    return this.loss;
  }

  async release() {
    const retrySeconds = this.held ? Math.min(this.#seconds / 2, this.#db.retrySeconds) : 0;
    this.lose();
    await this.#delete(retrySeconds);
  }

  /** A failure does no harm, since the lock expires. @param {number} retrySeconds */
  async #delete(retrySeconds) {
    // Renewals and transactions change the revision, and their responses may be lost.
    for (let ifRevision = this.#revision || 1; ifRevision; ) {
      try {
        await this.#send('DELETE', { headers: conditionHeaders({ ifRevision }), retry: 'plain', retrySeconds });
        return;
      } catch (/** @type {any} */ error) {
        ifRevision = error.problem?.current?.holder === this.holder ? error.revision : 0;
      }
    }
  }

  /** The timer never waits for a renewal. It runs at least once a second, to notice that the machine has slept. */
  #tick() {
    clearTimeout(this.#timer);
    if (!this.held) return;
    const renewInMs = this.#seconds * 1000 * RENEW_AFTER - this.#age();
    const lostInMs = this.#seconds * 1000 * LOST_AFTER - this.#age();
    this.#timer = setTimeout(() => this.#tick(), Math.min(renewInMs > 0 ? renewInMs : lostInMs, 1000));
    if (renewInMs <= 0 && !this.#isRenewing) this.#keep();
  }

  /** Each attempt is a request of its own, so that the new time counts from the attempt that has succeeded. */
  async #keep() {
    this.#isRenewing = true;
    try {
      await this.#renew({ retrySeconds: 0 });
    } catch (/** @type {any} */ error) {
      this.#renewalError = error;
      if (isMismatch(error.code)) this.lose(error);
      else await pause(Math.min(this.#seconds * 20, 250));
    }
    this.#isRenewing = false;
    this.#tick();
  }

  /** @param {api.RequestOptions} options */
  async #renew(options) {
    const age = stopwatch();
    this.#revision = revisionOf(await this.#send('PATCH', { body: this.test, retry: 'plain', ...options }));
    this.#age = age;
  }

  /** @param {string} method @param {api.RequestOptions} options */
  #send(method, options) {
    const path = this.#path + query({ expires_in: options.body && this.#seconds });
    const attemptSeconds = Math.min(Math.max(this.#seconds, 1) * ATTEMPT_FOR, this.#db.attemptSeconds);
    return this.#db.request(method, path, { ...options, attemptSeconds });
  }
}

/** @param {Coracle} db @param {string} name @param {number} seconds @param {number} waitSeconds
 *  @param {AbortSignal} [signal] */
export async function waitForLock(db, name, seconds, waitSeconds, signal) {
  const deadline = performance.now() + waitSeconds * 1000;
  const changed = watch(db, 'locks', { id: String(name) }, signal);
  for (let isFirst = true; ; isFirst = false) {
    try {
      // A take that fails is still a write, so a client that waits reads first.
      if (isFirst || !(await db.collection('locks').get(name, { signal }))) {
        const lock = new Lock(db, 'locks', name, seconds);
        if (await lock.take(signal)) return lock;
      }
    } catch (error) {
      if (!(error instanceof Unavailable) || performance.now() >= deadline) throw error;
    }
    const leftMs = deadline - performance.now();
    if (leftMs <= 0) throw new Conflict({ code: 'lock_held', detail: `Another client holds the lock "${name}".` });
    await changed(leftMs);
  }
}
