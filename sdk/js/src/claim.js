// A worker's hold on one job. Its writes succeed only while the job is still this worker's.

import { MINIMAL } from './cluster.js';
import { sendCommit } from './commit.js';
import { conditionHeaders, segment } from './encode.js';
import { Conflict, hasCode, isMismatch, revisionOf } from './errors.js';
import { jobLost } from './job.js';
import { FUNCTION, check } from './options.js';
import { runTransaction } from './transaction.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Options } from './request.js' */
/** @import { Collection } from './collection.js' */
/** @import { Transaction } from './transaction.js' */

const WRITE_ATTEMPTS_MAX = 100;

/** The job does not fit into a document, the store, or the queue's schema. With fewer fields it may.
 *  @param {unknown} error */
export const doesNotFit = (error) => hasCode(error, 'document_too_large', 'store_full', 'schema_violated');

export class Claim {
  #db;
  #jobs;
  #path;
  #revision;
  /** The job has one of these values for `due`, since the response to a renewal may be lost. */
  #dues;

  /** @param {Coracle} db @param {Collection} jobs @param {api.StoredJob<unknown>} job @param {number} revision */
  constructor(db, jobs, job, revision) {
    this.#db = db;
    this.#jobs = jobs;
    this.#path = `${jobs.path}/${segment(job.id)}`;
    this.#revision = revision;
    this.#dues = new Set([String(job.due)]);
    this.job = job;
  }

  /** Deletes the job, in one transaction with the writes of `build`. @type {api.Job<unknown>['finish']} */
  async finish(build) {
    if (!build) {
      await this.#write(() => this.#delete());
      return;
    }
    check('The argument of finish()', FUNCTION, build);
    const collect = (/** @type {Transaction} */ tx) => {
      tx.finishJob(this.#jobs.name, this.job.id);
      return build(/** @type {any} */ (tx));
    };
    await runTransaction(this.#db, collect, { work: build }, (tx) =>
      this.#write(() => {
        tx.expectJobRevision(this.#revision);
        return tx.commit();
      }),
    );
  }

  /** Sends the commit of a transaction that has no other write, and so needs no snapshot and no locks. */
  async #delete() {
    const path = `${segment(this.#jobs.name)}/${segment(this.job.id)}`;
    const operation = { method: 'delete', path, if_match: `"${this.#revision}"` };
    try {
      await sendCommit(this.#db, [operation], {});
    } catch (error) {
      const isChanged = hasCode(error, 'transaction_failed') && isMismatch(error.problem.problem?.code);
      throw isChanged ? new Conflict(jobLost(this.job.id)) : error;
    }
  }

  /** @param {Record<string, unknown>} changes @param {Options} [options] */
  async patch(changes, options) {
    if (changes.due !== undefined && !changes.state) this.#dues.add(String(changes.due));
    await this.#write(async () => {
      const headers = { ...MINIMAL, ...conditionHeaders({ ifRevision: this.#revision }) };
      this.#revision = revisionOf(await this.#db.request('PATCH', this.#path, { ...options, body: changes, headers }));
    }, options);
  }

  /** Ends the claim without finishing the job. Does nothing if the job is no longer this worker's.
   *  @param {{state: 'ready' | 'failed', due?: number, tries?: number}} changes @param {string} [message] */
  async giveUp(changes, message) {
    // The state matters more than the message. A failed job needs no time, which makes room for the longer state.
    const shorter = { ...changes, ...(changes.state === 'failed' && { due: 0 }) };
    const cut = (/** @type {number} */ length) => message?.slice(0, length).replace(/\p{Surrogate}/gu, '');
    const versions = [{ ...changes, error: cut(1000) }, { ...shorter, error: cut(40) }, { ...shorter, error: null }];
    for (const version of versions) {
      try {
        return await this.patch({ ...version, worker: null });
      } catch (error) {
        if (hasCode(error, 'job_lost')) return;
        if (!doesNotFit(error) || version === versions.at(-1)) throw error;
      }
    }
  }

  /** Repeats the write while only other fields have changed, such as the job's progress.
   *  @param {() => Promise<unknown>} send @param {Options} [options] */
  async #write(send, options) {
    for (let attempts = 0; attempts < WRITE_ATTEMPTS_MAX; attempts++) {
      try {
        return await send();
      } catch (/** @type {any} */ error) {
        if (!isMismatch(error?.code) && !hasCode(error, 'job_lost')) throw error;
      }
      const reply = await this.#db.request('GET', this.#path, options).catch((error) => {
        if (!hasCode(error, 'document_not_found')) throw error;
      });
      if (!reply || !this.#isSameClaim(reply.body)) break;
      this.#revision = revisionOf(reply);
    }
    throw new Conflict(jobLost(this.job.id));
  }

  /** @param {api.StoredJob<unknown>} current */
  #isSameClaim({ state, worker, tries, due }) {
    const { job } = this;
    return state === job.state && worker === job.worker && `${tries}` === `${job.tries}` && this.#dues.has(`${due}`);
  }
}
