// Claims the jobs of a queue and runs them, by the rules of docs/internals/clients.md.
//
// A node may reject the writes to a job:
// - If the store has no room for the worker's lock or the claim, or the job's size or schema does not allow `worker`,
//   the job stays `ready`. The worker increments `tries`, sets `due` to `seconds` from now, and keeps postponing it
//   like a lock. If the worker dies, the job becomes due by itself. If the workers' clocks differ by more than a fifth
//   of `seconds`, such a job may run twice at once, but only one worker can finish it.
// - If there is no room for `error`, or the schema rejects it, the worker shortens or omits the message. A failed job's
//   `due` then becomes 0, to save space.
// - If a unique index rejects the claim, the worker postpones the job by a second.
// - If the claim's patch cannot be applied, as when `tries` is not a number, the job fails with the reason in `error`.
// - If the node rejects these writes too, the worker reports the error, and for five seconds claims only later jobs.

import { newAttemptId } from './attempts.js';
import { Claim, doesNotFit } from './claim.js';
import { encodePatch, increment, query } from './encode.js';
import { CoracleError, hasCode, revisionOf } from './errors.js';
import { FieldsSince } from './fields_since.js';
import { encodeFilter } from './filter.js';
import { jobLost } from './job.js';
import { stringify } from './json.js';
import { Lease, RENEW_AFTER } from './lease.js';
import { Lock } from './lock.js';
import { fetchPage } from './matches.js';
import { reviveDocument } from './model.js';
import { exists, lte, prefix } from './operators.js';
import { refuseOptions } from './options.js';
import { allPages } from './queries.js';
import { newId, now } from './time.js';
import { Watch } from './watch.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Collection } from './collection.js' */

const UNFINISHED = 'Its worker did not finish it.';
/** A program may give a job any value as its error. With ne(), or without exists(), a node would find some of these
 *  ambiguous, and refuse every claim while that job is the first. */
const NO_SUSPECT = { $or: [{ error: exists(false) }, { $not: { error: prefix(UNFINISHED) } }] };
/** A collection of the queue's name may have documents that are no jobs. */
const READY_JOB = { state: 'ready', $or: [{ tries: exists() }, { data: exists() }] };
// The claims of a busy worker differ only in `due`, so the rest of their filters is encoded once.
const ANY_READY_JOB = encodeFilter(READY_JOB);
const UNSUSPECTED_READY_JOB = encodeFilter({ ...READY_JOB, $and: [NO_SUSPECT] });
const SKIP_MS = 5000;

// A job whose workers keep dying is a suspect. A process runs one suspect at a time, so that the job that ends the
// process does not use up the tries of its neighbours. Only the holder of this turn may claim a suspect.
let isSuspectsTurnTaken = false;

/** Returns the body of a claim. @param {object} changes */
const encodeClaim = (changes) => stringify(encodePatch({ ...changes, tries: increment(1) }));

/** The node has rejected a write because of this one job. @param {unknown} error @returns {error is CoracleError} */
const concernsOneJob = (error) =>
  doesNotFit(error) ||
  (error instanceof CoracleError && [400, 409, 422].includes(error.status ?? 0) && error.code !== 'schema_replaced');

export class QueueWorker {
  #db;
  #jobs;
  #handler;
  #options;
  /** Shows that this worker is alive. A full store has no room for it. @type {Lock | undefined} */
  #alive;
  /** The body of each claim in the name of that lock. */
  #claimAsAlive = '';
  /** @type {Watch | undefined} */
  #watch;
  /** The id of each job that is running. @type {Map<Promise<void>, string>} */
  #running = new Map();
  /** The ids of the jobs that were run since the last look for abandoned jobs. */
  #ran = new Set();
  /** The errors of jobs that could not be given up. step() throws them. @type {unknown[]} */
  #errors = [];
  /** @type {(value?: unknown) => void} */
  #wake = () => {};
  #nextLook = 0;
  #claimsAtOnce = 1; // grows while claims find jobs
  #hasIndex = false;
  /** Each claim renews it, since a node that has restarted cannot vouch for the time before. */
  #fieldsSince = new FieldsSince();
  /** For a while, claims skip a job that cannot be written at all, and those before it. */
  #skipped = { due: 0, until: 0 };

  /** @param {Coracle} db @param {Collection} jobs @param {api.Handler<any>} handler
   *  @param {Required<Omit<api.WorkOptions, 'signal'>>} options */
  constructor(db, jobs, handler, options) {
    this.#db = db;
    this.#jobs = jobs;
    this.#handler = handler;
    this.#options = options;
  }

  /** Starts some jobs, or waits for one to end or to arrive. @param {AbortSignal} stop */
  async step(stop) {
    if (this.#errors.length > 0) throw this.#errors.shift();
    const free = this.#options.concurrency - this.#running.size;
    if (free === 0) return new Promise((resolve) => (this.#wake = resolve));
    try {
      await this.#prepare(stop);
      if (stop.aborted) return;
      // All claims end before the next look, which would take their jobs for abandoned.
      const starting = [];
      while (starting.length < Math.min(free, this.#claimsAtOnce)) starting.push(this.#startJob());
      const claims = await Promise.allSettled(starting);
      const found = claims.filter((claim) => claim.status === 'fulfilled' && claim.value).length;
      this.#claimsAtOnce = found === claims.length ? Math.min(2 * this.#claimsAtOnce, 64) : 1;
      for (const claim of claims) if (claim.status === 'rejected') throw claim.reason;
      if (found > 0) return this.#stopWatching(); // the changes of a busy queue are of no interest
      this.#watch ??= new Watch(this.#db, this.#jobs.name, encodeFilter({ state: 'ready' }).conditions);
      await this.#watch.next(800 + 200 * Math.random(), stop); // so that no worker always misses the suspects' turn
    } catch (error) {
      this.#stopWatching();
      throw error;
    }
  }

  async close() {
    this.#stopWatching();
    await Promise.all(this.#running.keys());
    await this.#alive?.release();
  }

  #stopWatching() {
    this.#watch?.close();
    this.#watch = undefined;
  }

  /** @param {AbortSignal} stop */
  async #prepare(stop) {
    const { seconds } = this.#options;
    if (this.#alive && !this.#alive.held) {
      if (this.#running.size === 0) await this.#alive.release(); // else its jobs keep their time to stop
      this.#alive = undefined;
    }
    if (!this.#alive) {
      try {
        if (!this.#hasIndex) await this.#jobs.index(['state', 'due'], { signal: stop });
        this.#hasIndex = true;
      } catch (error) {
        if (!hasCode(error, 'too_many_indexes', 'store_full')) throw error; // claims work without it, but scan
      }
      try {
        const lock = new Lock(this.#db, `${this.#jobs.name}.workers`, newId(), seconds);
        this.#claimAsAlive = encodeClaim({ state: 'running', worker: lock.name });
        if (await lock.take(stop)) this.#alive = lock;
      } catch (error) {
        if (!doesNotFit(error)) throw error;
      }
    }
    if (now() < this.#nextLook) return;
    await this.#putBackAbandoned(stop);
    this.#nextLook = now() + seconds * 1000 * RENEW_AFTER;
  }

  /** Returns whether there was a job. */
  async #startJob() {
    let hasTurn = !isSuspectsTurnTaken;
    isSuspectsTurnTaken = true;
    try {
      const claimed = await this.#claim(hasTurn);
      if (!claimed) return false;
      const { claim, lease } = claimed;
      const isSuspect = hasTurn && claim.job.error === UNFINISHED;
      if (isSuspect) hasTurn = false; // the turn passes to the job
      this.#ran.add(claim.job.id);
      const run = this.#perform(claim, lease)
        .catch((error) => void this.#errors.push(error))
        .then(() => {
          if (isSuspect) isSuspectsTurnTaken = false;
          if (!(lease instanceof Lock)) lease.stopRenewing();
          this.#running.delete(run);
          this.#wake();
        });
      this.#running.set(run, claim.job.id);
      return true;
    } catch (error) {
      if (hasCode(error, 'document_changed')) return false;
      if (hasCode(error, 'store_full')) await this.#skipFirst();
      if (!concernsOneJob(error) || error.problem.id === undefined) throw error;
      await this.#setAside(error.problem.id, error);
      return true;
    } finally {
      if (hasTurn) isSuspectsTurnTaken = false;
    }
  }

  #claimableDue() {
    return now() < this.#skipped.until ? lte(Date.now()).gt(this.#skipped.due) : lte(Date.now());
  }

  /** @param {string} encoded @param {boolean} takesSuspects @param {AbortSignal} [signal] */
  async #sendClaim(encoded, takesSuspects, signal) {
    const { conditions, rest } = takesSuspects ? ANY_READY_JOB : UNSUSPECTED_READY_JOB;
    const filter = stringify({ due: this.#claimableDue().toJSON(), ...rest });
    const path = this.#jobs.path + query({ sort: 'due', limit: 1, filter }, conditions);
    // A node does not remember that a key has found nothing, so a late copy could claim a job that nobody runs.
    const headers = this.#fieldsSince.headers(newAttemptId());
    const reply = await this.#db.request('PATCH', path, { encoded, headers, shape: this.#jobs.path, signal });
    this.#fieldsSince = new FieldsSince();
    this.#fieldsSince.note(reply);
    if (reply.body.changed === 0) return undefined;
    return new Claim(this.#db, this.#jobs, reply.body.documents[0], revisionOf(reply));
  }

  /** A claim is not aborted when the worker stops, since that would abandon its job. @param {boolean} takesSuspects */
  async #claim(takesSuspects) {
    const alive = this.#alive;
    try {
      if (alive) {
        const claim = await this.#sendClaim(this.#claimAsAlive, takesSuspects, alive.signal);
        return claim && { claim, lease: alive };
      }
    } catch (error) {
      if (!doesNotFit(error)) throw error;
    }
    // The worker's id does not fit. So the job stays ready, and is postponed for as long as it runs.
    const { seconds } = this.#options;
    const postponed = () => ({ due: Date.now() + seconds * 1000 });
    const describeLoss = () => jobLost(claim?.job.id ?? '');
    const lease = new Lease(this.#db, seconds, describeLoss, async (options) => claim?.patch(postponed(), options));
    const claim = await this.#sendClaim(encodeClaim(postponed()), takesSuspects);
    if (claim) lease.keepRenewing();
    return claim && { claim, lease };
  }

  /** The store is so full that the next job cannot even be postponed. The error does not name that job. */
  async #skipFirst() {
    const claimable = { ...READY_JOB, due: this.#claimableDue() };
    const [first] = await this.#jobs.list(claimable, { sort: 'due', limit: 1, fields: 'due' }).toArray();
    if (first) this.#skip(first);
  }

  /** @param {{due: number}} job */
  #skip({ due }) {
    this.#skipped = { due, until: now() + SKIP_MS };
  }

  /** Gets a job that cannot be claimed out of the way. @param {string} id @param {CoracleError} error */
  async #setAside(id, error) {
    const stored = await this.#jobs.read(id);
    if (stored?.document.state !== 'ready') return;
    const claim = new Claim(this.#db, this.#jobs, stored.document, stored.revision);
    try {
      // A unique index may allow the job later, when another one has ended.
      if (error.code === 'not_unique') return await claim.giveUp({ state: 'ready', due: Date.now() + 1000 });
      await claim.giveUp({ state: 'failed' }, `It cannot be claimed. ${error.message}`);
    } catch (failure) {
      if (!concernsOneJob(failure)) throw failure;
      this.#skip(claim.job);
    }
    this.#options.onError(error);
  }

  /** @param {Claim} claim @param {Lease} lease */
  async #perform(claim, lease) {
    const { id, data, tries, error: lastError = null } = reviveDocument(this.#jobs, claim.job);
    const { tries: triesMax, onError } = this.#options;
    if (!lease.held) return claim.giveUp({ state: 'ready', tries: tries - 1 });
    if (tries > triesMax) {
      // With an error, this is a failed job that somebody has set to ready. Without one, its last try was abandoned.
      // A table may store null for no error.
      if (lastError === null) return claim.giveUp({ state: 'failed', tries: tries - 1 }, UNFINISHED);
      await claim.patch({ error: null });
    }
    let isFinished = false;
    /** @type {api.Job<unknown>['finish']} */
    const finish = async (build, options = undefined) => {
      refuseOptions('finish()', options);
      await claim.finish(build);
      isFinished = true;
      if (!(lease instanceof Lock)) lease.stopRenewing();
    };
    const job = { id, data, tries, signal: lease.signal, finish };
    try {
      await this.#handler(data, job);
      if (!isFinished) await finish();
    } catch (error) {
      onError(error, job);
      if (isFinished) return;
      const due = Date.now() + Math.min(2 ** (tries - 1), 3600) * 1000;
      await claim.giveUp({ state: tries < triesMax ? 'ready' : 'failed', due }, String(error));
    }
  }

  /** Jobs are listed first: a worker exists before its claims, so one that is missing afterwards is gone for good.
   *  @param {AbortSignal} signal */
  async #putBackAbandoned(signal) {
    const busy = new Set(this.#running.values());
    const own = this.#alive?.name;
    const parameters = { fields: 'id,state,worker,tries,due', with: 'revision', count: false };
    const selection = encodeFilter({ state: 'running', due: exists(), tries: exists() });
    const wanted = { name: this.#jobs.name, selection, parameters, limit: Infinity, signal };
    const { documents: running } = await allPages(wanted, (page) => fetchPage(this.#db, page));
    const workers = this.#db.collection(`${this.#jobs.name}.workers`).list({}, { fields: 'id', signal });
    const living = new Set(running.length > 0 ? (await workers.toArray()).map(({ id }) => id) : []);
    for (const { document: job, revision } of running) {
      const isOwn = own !== undefined && job.worker === own;
      if (busy.has(job.id) || (living.has(job.worker) && !isOwn)) continue;
      try {
        await this.#putBack(new Claim(this.#db, this.#jobs, job, revision), isOwn);
      } catch (error) {
        if (!concernsOneJob(error)) throw error;
        this.#options.onError(error);
      }
    }
    this.#ran = busy;
  }

  /** @param {Claim} claim @param {boolean} isOwn */
  #putBack(claim, isOwn) {
    const { id, tries } = claim.job;
    // A claim that a hanging node passes on late gets a job of which this worker has never heard.
    if (isOwn && !this.#ran.has(id)) return claim.giveUp({ state: 'ready', tries: tries - 1 });
    if (tries >= this.#options.tries) return claim.giveUp({ state: 'failed' }, UNFINISHED);
    // One death is usually a restart, after which the jobs should run side by side again.
    const isSuspect = tries >= Math.min(2, this.#options.tries - 1);
    return claim.giveUp({ state: 'ready' }, isSuspect ? UNFINISHED : undefined);
  }
}
