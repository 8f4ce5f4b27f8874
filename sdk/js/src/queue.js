// Queues follow docs/locks.md, so they work together with other clients.

import { paginate, toArray } from './collection.js';
import { encodeFilter, encodePatch, increment, query } from './encode.js';
import { hasCode, isMismatch, revisionOf } from './errors.js';
import { newJob } from './job.js';
import { watch } from './live.js';
import { Lock, RENEW_AFTER } from './lock.js';
import { startTask } from './task.js';
import { newId } from './time.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Collection } from './collection.js' */

export class Queue {
  #db;

  /** @param {Coracle} db @param {string} name */
  constructor(db, name) {
    this.#db = db;
    this.jobs = db.collection(name);
  }

  /** @type {api.Queue<any>['push']} */
  async push(data, options = {}) {
    return (await this.jobs.add(newJob(data, options), { signal: options.signal })).id;
  }

  /** @type {api.Queue<any>['work']} */
  work(handler, { tries = 5, seconds = 30, onError = console.error, signal } = {}) {
    return startTask({ onError, signal }, async (stop) => {
      await this.jobs.index(['state', 'due'], { signal: stop }).catch((error) => {
        if (!hasCode(error, 'too_many_indexes', 'store_full')) throw error; // claims work without it, but scan
      });
      const alive = new Lock(this.#db, `${this.jobs.name}.workers`, newId(), seconds);
      if (!(await alive.take(stop))) return;
      try {
        await new Worker(this.#db, this.jobs, alive, handler, { tries, seconds, onError }).run(stop);
      } finally {
        await alive.release();
      }
    });
  }
}

/** Runs jobs one after the other, for as long as it holds the lock that shows that it is alive. */
class Worker {
  /** The ids of the jobs that were run since the last look for abandoned jobs. */
  #ran = new Set();

  /** @param {Coracle} db @param {Collection} jobs @param {Lock} alive @param {api.Handler<any>} handler
   *  @param {Required<Omit<api.WorkOptions, 'signal'>>} options */
  constructor(db, jobs, alive, handler, options) {
    this.db = db;
    this.jobs = jobs;
    this.alive = alive;
    this.handler = handler;
    this.options = options;
  }

  /** @param {AbortSignal} stop */
  async run(stop) {
    let changed;
    for (let nextLook = 0; this.alive.held && !stop.aborted; ) {
      if (performance.now() >= nextLook) {
        await this.#putBackAbandoned();
        nextLook = performance.now() + this.options.seconds * 1000 * RENEW_AFTER;
      }
      const claimed = await this.#claim();
      if (claimed && this.alive.held) {
        changed = undefined; // the changes during the job are of no interest
        await this.#perform(claimed.job, claimed.revision);
      } else {
        changed ??= watch(this.db, this.jobs.name, { state: 'ready' }, stop);
        await changed();
      }
    }
  }

  /** `stop` does not abort a claim, since that would abandon its job. */
  async #claim() {
    const filters = encodeFilter({ state: 'ready', due: { lte: Date.now() } });
    const body = encodePatch({ state: 'running', worker: this.alive.name, tries: increment(1) });
    try {
      const path = this.jobs.path + query({ sort: 'due', limit: 1 }, filters);
      const reply = await this.db.request('PATCH', path, { body, signal: this.alive.signal });
      return reply.body.changed > 0 ? { job: reply.body.documents[0], revision: revisionOf(reply) } : undefined;
    } catch (error) {
      if (hasCode(error, 'document_changed')) return undefined;
      throw error;
    }
  }

  /** @param {api.StoredJob<unknown>} stored @param {number} revision */
  async #perform({ id, data, tries }, revision) {
    const { tries: triesMax, onError } = this.options;
    if (tries > triesMax) {
      await this.#giveUp(id, revision, { state: 'failed', tries: tries - 1, error: 'Its worker did not finish it.' });
      return;
    }
    let isFinished = false;
    /** @type {api.Job<unknown>['finish']} */
    const finish = async (build) => {
      await this.db.transaction(async (tx) => {
        tx.finishJob(this.jobs.name, id, revision);
        await build?.(/** @type {any} */ (tx));
      });
      isFinished = true;
    };
    const job = { id, data, tries, signal: this.alive.signal, finish };
    this.#ran.add(id);
    try {
      await this.handler(data, job);
      if (!isFinished) await finish();
    } catch (error) {
      onError(error, job);
      if (isFinished) return;
      const due = Date.now() + Math.min(2 ** (tries - 1), 3600) * 1000;
      const message = String(error).slice(0, 1000).replace(/\p{Surrogate}/gu, '');
      await this.#giveUp(id, revision, { state: tries < triesMax ? 'ready' : 'failed', due, error: message });
    }
  }

  /** Jobs are listed first: a worker exists before its claims, so one that is missing afterwards is gone for good. */
  async #putBackAbandoned() {
    const { signal } = this.alive;
    const parameters = { fields: 'id,worker,tries', with: 'revision' };
    const filters = encodeFilter({ state: 'running' });
    const running = await toArray(paginate(this.db, this.jobs.path, filters, parameters, Infinity, signal));
    const workers = this.db.collection(this.alive.collection).list({ id: { ne: this.alive.name } }, { signal });
    const others = new Set(running.length > 0 ? (await workers.toArray()).map(({ id }) => id) : []);
    for (const { document: { id, worker, tries }, revision } of running) {
      if (others.has(worker)) continue;
      // A claim that a hanging node passes on late gets a job of which this worker has never heard.
      const wasNeverRun = worker === this.alive.name && !this.#ran.has(id);
      await this.#giveUp(id, revision, { state: 'ready', tries: wasNeverRun ? tries - 1 : tries });
    }
    this.#ran.clear();
  }

  /** Does nothing if the job has changed since that revision.
   *  @param {string} id @param {number} revision @param {object} changes */
  async #giveUp(id, revision, changes) {
    try {
      await this.jobs.patch(id, { ...changes, worker: null }, { ifRevision: revision });
    } catch (/** @type {any} */ error) {
      if (!isMismatch(error.code)) throw error;
    }
  }
}
