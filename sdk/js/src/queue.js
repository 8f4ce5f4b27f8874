// Queues follow docs/internals/clients.md, so they work together with other clients.

import { jsonPatch, segment } from './encode.js';
import { hasCode, isMismatch } from './errors.js';
import { PUSH, newJob } from './job.js';
import { jobModel } from './model.js';
import { exists } from './operators.js';
import { FUNCTION, POSITIVE, check, checkOptions, optionsOf } from './options.js';
import { startTask } from './task.js';
import { QueueWorker } from './worker.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */

const RETRY_OPTIONS = optionsOf('retry()', {}, 'It only takes the id of a job that has failed.');
const RETRY_ALL_OPTIONS = optionsOf('retryAll()', {}, 'It retries all failed jobs. Use retry(id) for some of them.');
const WORK_OPTIONS = optionsOf('work()', {
  tries: { ...POSITIVE, test: (value) => value === Infinity || POSITIVE.test(value) },
  seconds: POSITIVE,
  concurrency: POSITIVE,
  onError: FUNCTION,
});

export class Queue {
  #db;

  /** @param {Coracle} db @param {string} name @param {unknown} [model] of a job's data */
  constructor(db, name, model) {
    this.#db = db;
    this.jobs = db.collection(name, { model: model && jobModel(model) });
  }

  /** @type {api.Queue<any>['push']} */
  async push(data, options) {
    const checked = checkOptions(PUSH, options);
    return (await this.jobs.add(newJob(data, checked), { signal: checked.signal })).id;
  }

  /** @type {api.Queue<any>['retry']} */
  async retry(id, options) {
    const { signal } = checkOptions(RETRY_OPTIONS, options);
    try {
      await this.#db.request('PATCH', `${this.jobs.path}/${segment(id)}`, { body: retryPatch(), signal });
      return true;
    } catch (/** @type {any} */ error) {
      if (isMismatch(error?.code) || hasCode(error, 'patch_not_applicable')) return false;
      throw error;
    }
  }

  /** @type {api.Queue<any>['retryAll']} */
  async retryAll(options) {
    const { signal } = checkOptions(RETRY_ALL_OPTIONS, options);
    const failed = { state: 'failed', due: exists(), tries: exists() };
    return this.jobs.patchAll(failed, jsonPatch(retryPatch()), { signal });
  }

  /** @type {api.Queue<any>['work']} */
  work(handler, options) {
    check('The handler of work()', FUNCTION, handler);
    const given = checkOptions(WORK_OPTIONS, options);
    const { tries = 5, seconds = 30, concurrency = 1, onError = console.error, signal } = given;
    const numbers = { tries: Number(tries), seconds: Number(seconds), concurrency: Number(concurrency) };
    const worker = new QueueWorker(this.#db, this.jobs, handler, { ...numbers, onError });
    return startTask(this.#db, { onError, signal }, (stop) => worker.step(stop), () => worker.close());
  }
}

/** It fails for a job that has not failed, and for a document that is no job. */
const retryPatch = () => [
  { op: 'test', path: '/state', value: 'failed' },
  { op: 'replace', path: '/state', value: 'ready' },
  { op: 'replace', path: '/due', value: Date.now() },
  { op: 'replace', path: '/tries', value: 0 },
  { op: 'add', path: '/error', value: null }, // to remove a missing field is an error
  { op: 'remove', path: '/error' },
];
