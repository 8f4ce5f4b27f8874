// The stored form of a job.

/** @import * as api from '../coracle.js' */

/** @param {unknown} data @param {api.PushOptions} [options] */
export function newJob(data, { id, delaySeconds = 0 } = {}) {
  return { id, data, state: 'ready', due: Math.round(Date.now() + delaySeconds * 1000), tries: 0 };
}

/** @param {string} id */
export const jobLost = (id) => ({
  code: 'job_lost',
  detail: `The job "${id}" was put back or removed, so this worker cannot finish it.`,
});
