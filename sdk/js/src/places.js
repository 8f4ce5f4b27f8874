// Bounds the calls of one lane that are under way. Further calls wait here, in the order of their arrival.

import { onAbort } from './time.js';

/** @typedef {{admit?: () => void, next?: Waiter}} Waiter An aborted one has no `admit`. */

export class Places {
  #taken = 0;
  /** @type {Waiter | undefined} */
  #first;
  /** @type {Waiter | undefined} */
  #last;
  /** Set while calls give up on the cluster: the last one's error, and when the first one began.
   *  @type {{error: unknown, since: number} | undefined} */
  outage;

  get isUnused() {
    return this.#taken === 0;
  }

  /** Takes a place if one is free. @param {number} limit */
  take(limit) {
    if (this.#taken >= limit) return false;
    this.#taken++;
    return true;
  }

  /** Waits until another call hands its place over. @param {AbortSignal} [signal] @returns {Promise<void>} */
  wait(signal) {
    return new Promise((resolve, reject) => {
      /** @type {Waiter} */
      const waiter = { admit: resolve, next: undefined };
      if (this.#last) this.#last.next = waiter;
      else this.#first = waiter;
      this.#last = waiter;
      if (!signal) return;
      const unlink = onAbort(signal, () => {
        waiter.admit = undefined;
        unlink();
        reject(signal.reason);
      });
      const admit = () => {
        unlink();
        resolve();
      };
      waiter.admit = admit;
    });
  }

  leave() {
    while (this.#first) {
      const { admit, next } = this.#first;
      this.#first = next;
      if (!next) this.#last = undefined;
      if (!admit) continue;
      admit();
      return;
    }
    this.#taken--;
  }
}
