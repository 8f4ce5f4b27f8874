// The stored form of a job.

import { ID, NUMBER, checkOptions, optionsOf, orNull } from './options.js';

/** @import * as api from '../coracle.js' */

const PUSH_OPTIONS = optionsOf('push()', { id: orNull(ID), delaySeconds: orNull(NUMBER) });

/** @param {unknown} data @param {api.PushOptions} [options] */
export function newJob(data, options) {
  const { id, delaySeconds = 0 } = checkOptions(PUSH_OPTIONS, options);
  return { id: id ?? undefined, data, state: 'ready', due: Math.round(Date.now() + delaySeconds * 1000), tries: 0 };
}

/** @param {string} id */
export const jobLost = (id) => ({
  code: 'job_lost',
  detail: `The job "${id}" was put back or removed, so this worker cannot finish it.`,
});
