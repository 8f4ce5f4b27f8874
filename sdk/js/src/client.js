// The object that an application makes once.

import { Cluster } from './cluster.js';
import { Collection } from './collection.js';
import { waitForLock } from './lock.js';
import { Queue } from './queue.js';
import { forwardAbort } from './time.js';
import { Transaction } from './transaction.js';

/** @import * as api from '../coracle.js' */
/** @import { Lock } from './lock.js' */

export class Coracle extends Cluster {
  /** @param {string} name */
  collection(name) {
    return new Collection(this, name);
  }

  /** @param {string} name */
  queue(name) {
    return new Queue(this, name);
  }

  /** @template R @param {(tx: Transaction) => R} build @param {api.Abortable} [options] */
  async transaction(build, { signal } = {}) {
    const tx = new Transaction();
    const result = await build(tx);
    await tx.commit(this, signal);
    return result;
  }

  /** @template R @param {string} name @param {api.LockOptions} options @param {(lock: Lock) => R} work */
  async lock(name, { seconds = 30, waitSeconds = Infinity, signal }, work) {
    const lock = await waitForLock(this, name, seconds, waitSeconds, signal);
    const unlink = forwardAbort(signal, lock.controller);
    try {
      const result = await work(lock);
      if (!lock.held) throw lock.loss;
      return result;
    } finally {
      unlink();
      await lock.release();
    }
  }
}
