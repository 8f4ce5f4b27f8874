// The clock of something that is held for a time, and renewed in the background: a lock, or a job without a worker.

import { Conflict, hasCode, isMismatch } from './errors.js';
import { pause, startTimer, stopTimer, stopwatch } from './time.js';

/** @import * as api from '../coracle.js' */
/** @import { Options } from './request.js' */

// These are parts of the time to live.
export const RENEW_AFTER = 1 / 4;
const ATTEMPT_FOR = 1 / 5;
const LOST_AFTER = 4 / 5;

export class Lease {
  // Most leases end before anybody asks for their signal or their error. Both are costly, so they are made on demand.
  /** @type {AbortController | undefined} */
  #controller;
  /** @type {Conflict | undefined} */
  #loss;
  #hasEnded = false;
  #ms;
  #describeLoss;
  #sendRenewal;
  #age = stopwatch(); // since the take, or the last successful renewal, was sent
  #isRenewing = false;
  /** @type {unknown} */
  #renewalError;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /** Make it before the request that takes it is sent.
   *  @param {{attemptSeconds: number}} db @param {number} seconds @param {() => api.Problem} describeLoss
   *  @param {(options: Options) => Promise<unknown>} sendRenewal */
  constructor(db, seconds, describeLoss, sendRenewal) {
    this.#ms = seconds * 1000;
    this.#describeLoss = describeLoss;
    this.#sendRenewal = sendRenewal;
    /** The options of its requests. @type {Options & {attemptSeconds: number}} */
    this.urgently = { lane: 'urgent', attemptSeconds: Math.min(Math.max(seconds, 1) * ATTEMPT_FOR, db.attemptSeconds) };
  }

  get controller() {
    this.#controller ??= new AbortController();
    if (this.#hasEnded) this.#controller.abort(this.loss);
    return this.#controller;
  }

  get signal() {
    return this.controller.signal;
  }

  /** The error of a lease that has ended. */
  get loss() {
    if (this.#hasEnded) this.#loss ??= new Conflict(this.#describeLoss());
    return this.#loss;
  }

  /** This reads the clock, since a busy program runs its timers late. */
  get held() {
    if (this.#age() >= this.#ms * LOST_AFTER) this.lose(this.#renewalError);
    return !this.#hasEnded;
  }

  get isRenewalDue() {
    return this.#age() >= this.#ms * RENEW_AFTER;
  }

  /** @param {unknown} [cause] */
  lose(cause) {
    if (!this.#hasEnded) this.#loss = new Conflict(this.#describeLoss(), { cause });
    this.end();
    return this.loss;
  }

  end() {
    this.#hasEnded = true;
    this.stopRenewing();
    this.#controller?.abort(this.loss);
  }

  /** The timer never waits for a renewal. It runs at least once a second, to notice that the machine has slept. */
  keepRenewing() {
    stopTimer(this.#timer);
    if (!this.held) return;
    const renewInMs = this.#ms * RENEW_AFTER - this.#age();
    const lostInMs = this.#ms * LOST_AFTER - this.#age();
    this.#timer = startTimer(() => this.keepRenewing(), Math.min(renewInMs > 0 ? renewInMs : lostInMs, 1000));
    if (renewInMs <= 0 && !this.#isRenewing) this.#tryRenewal();
  }

  stopRenewing() {
    stopTimer(this.#timer);
    this.#timer = undefined;
  }

  /** Each attempt is a request of its own, so that the new time counts from the attempt that has succeeded. */
  async #tryRenewal() {
    this.#isRenewing = true;
    try {
      await this.renew({ retrySeconds: 0, callerRepeats: true });
    } catch (/** @type {any} */ error) {
      this.#renewalError = error;
      if (isMismatch(error?.code) || hasCode(error, 'job_lost')) this.lose(error);
      else await pause(Math.min(this.#ms / 50, 250));
    }
    this.#isRenewing = false;
    if (this.#timer !== undefined) this.keepRenewing();
  }

  /** @param {Options} options */
  async renew(options) {
    const age = stopwatch();
    await this.#sendRenewal({ ...this.urgently, retry: 'plain', ...options });
    this.#age = age;
  }
}
