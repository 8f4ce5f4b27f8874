// Repeats a costly request when documents have changed, but so rarely that it takes little of a node's time.

import { pause } from '../shared/request.js';

const PAUSE_MIN_MS = 2000;
const SHARE = 20; // the request takes at most one part in so many of the time

export class Refresher {
  /** @param {(signal: AbortSignal) => Promise<void>} work */
  constructor(work) {
    this.work = work;
    this.isDue = false;
    /** The signal of the loop that is running. @type {AbortSignal | undefined} */
    this.running = undefined;
  }

  /** Does the work soon, or at once for a new signal. @param {AbortSignal} signal */
  async request(signal) {
    this.isDue = true;
    if (this.running === signal) return;
    this.running = signal;
    while (this.isDue && !signal.aborted) {
      const began = performance.now();
      this.isDue = false;
      await this.work(signal).catch(() => {}); // the last result stays
      await pause(Math.max(PAUSE_MIN_MS, SHARE * (performance.now() - began)));
    }
    if (this.running === signal) this.running = undefined;
  }
}
