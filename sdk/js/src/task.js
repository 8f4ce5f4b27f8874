// Work that runs in the background until it is stopped.

import { CoracleError } from './errors.js';
import { forwardAbort, pause } from './time.js';

/** @import * as api from '../coracle.js' */

/** Repeats `step` until it is stopped. Only a malformed request ends it, since no retry would help.
 *  @param {api.TaskOptions} options @param {(signal: AbortSignal) => Promise<unknown>} step
 *  @param {() => Promise<void>} [close] Runs after the last step. @returns {api.Task} */
export function startTask({ signal: given, onError = console.error }, step, close) {
  const controller = new AbortController();
  const { signal } = controller;
  const run = async () => {
    while (!signal.aborted) {
      try {
        await step(signal);
      } catch (error) {
        if (signal.aborted) return;
        if (error instanceof CoracleError && error.status === 400) throw error;
        onError(error);
        await pause(1000, signal);
      }
    }
  };
  const unlink = forwardAbort(given, controller);
  const done = run().finally(unlink).finally(close);
  const stop = () => {
    controller.abort();
    return done;
  };
  return { done, stop };
}
