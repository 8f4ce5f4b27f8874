// The stored form of a job.

import { ID, NUMBER, optionsOf, orNull } from './options.js';

/** @import * as api from '../coracle.js' */

export const PUSH = optionsOf('push()', { id: orNull(ID), delaySeconds: orNull(NUMBER) });

/** @param {unknown} data @param {api.PushOptions} options checked ones */
export function newJob(data, { id, delaySeconds = 0 }) {
  return { id: id ?? undefined, data, state: 'ready', due: Math.round(Date.now() + delaySeconds * 1000), tries: 0 };
}

/** @param {string} id */
export const jobLost = (id) => ({
  code: 'job_lost',
  detail: `The job "${id}" was put back or removed, so this worker cannot finish it.`,
});
