// Work that runs in the background until it is stopped.

import { CoracleError } from './errors.js';
import { refuseOptions } from './options.js';
import { forwardAbort, pause } from './time.js';

/** @import * as api from '../coracle.js' */

/** @type {WeakMap<object, Set<() => unknown>>} */
const stopsOfClient = new WeakMap();

/** Makes the client's close() call `stop`, until the returned function is called.
 *  @param {object} db @param {() => unknown} stop */
export function stopAtClose(db, stop) {
  const stops = stopsOfClient.get(db) ?? new Set();
  stopsOfClient.set(db, stops.add(stop));
  return () => stops.delete(stop);
}

/** A task's error stays with its own `done`. @param {object} db */
export const stopTasks = (db) => Promise.allSettled(Array.from(stopsOfClient.get(db) ?? [], (stop) => stop()));

/** Repeats `step` until it is stopped. Only a malformed request or a changed field ends it, since no retry would
 *  help.
 *  @param {object} db @param {api.TaskOptions} options @param {(signal: AbortSignal) => Promise<unknown>} step
 *  @param {() => Promise<void>} [close] Runs after the last step. @returns {api.Task} */
export function startTask(db, { signal: given, onError = console.error }, step, close) {
  const controller = new AbortController();
  const { signal } = controller;
  const run = async () => {
    while (!signal.aborted) {
      try {
        await step(signal);
      } catch (error) {
        if (signal.aborted) return;
        if (error instanceof CoracleError && (error.status === 400 || error.code === 'schema_replaced')) throw error;
        onError(error);
        await pause(1000, signal);
      }
    }
  };
  const unlink = forwardAbort(given, controller);
  const done = run().finally(unlink).finally(close).finally(() => forget());
  const stop = (options = undefined) => {
    refuseOptions('stop()', options);
    controller.abort();
    return done;
  };
  const forget = stopAtClose(db, stop);
  return { done, stop };
}
