// Lets calls that start together share requests, while each keeps its own result and error.

import { batchesOf } from './batches.js';
import { CoracleError, Unavailable } from './errors.js';

/** Calls with the same `subject` get different requests. `text` stands for the call's share of the request.
 *  @typedef {{subject: string, text: string}} Share */

// The request stays small enough for a pipeline, and for a replay with all its documents.
const SHARES_OF_REQUEST = { count: 100, characters: 48 * 1024 };

/** Tells whether the calls may be sent again, since nothing was written. If no node is available, they would only wait
 *  a second time. @param {unknown} error */
const mayRepeatAlone = (error) =>
  !(error instanceof Unavailable) && !(error instanceof CoracleError && error.outcomeUnknown);

/** Calls of one microtask that may share requests. @template C, R */
export class Together {
  /** @type {{call: C, resolve: (result: R | Promise<R>) => void}[]} */
  #waiting = [];
  #describe;
  #send;

  /** @param {(call: C) => Share} describe
   *  @param {(calls: C[]) => Promise<(R | Error)[]>} send takes effect for all the calls or for none. An Error among
   *  its results is that of one call.
   *  @param {() => void} close is called when no further call may join */
  constructor(describe, send, close) {
    this.#describe = describe;
    this.#send = send;
    Promise.resolve().then(() => {
      close();
      this.#sendAll();
    });
  }

  /** @param {C} call @returns {Promise<R>} */
  add(call) {
    return new Promise((resolve) => this.#waiting.push({ call, resolve }));
  }

  #sendAll() {
    if (this.#waiting.length === 1) {
      this.#sendBatch(this.#waiting);
      return;
    }

    // The second call of each subject goes into the second round, and so on. All rounds leave at once.
    /** @type {{call: C, resolve: (result: R | Promise<R>) => void, text: string}[][]} */
    const rounds = [];
    /** @type {Map<string, number>} */
    const counts = new Map();
    for (const { call, resolve } of this.#waiting) {
      const { subject, text } = this.#describe(call);
      const round = counts.get(subject) ?? 0;
      counts.set(subject, round + 1);
      (rounds[round] ??= []).push({ call, resolve, text });
    }
    for (const round of rounds) for (const batch of batchesOf(round, SHARES_OF_REQUEST)) this.#sendBatch(batch);
  }

  /** One call's mistake fails the whole request. Each call is then sent alone, and so gets its own outcome.
   *  @param {{call: C, resolve: (result: R | Promise<R>) => void}[]} batch */
  async #sendBatch(batch) {
    try {
      const results = await this.#send(batch.map(({ call }) => call));
      results.forEach((result, i) => batch[i].resolve(result instanceof Error ? Promise.reject(result) : result));
    } catch (error) {
      for (const each of batch) {
        if (batch.length > 1 && mayRepeatAlone(error)) this.#sendBatch([each]);
        else each.resolve(Promise.reject(error));
      }
    }
  }
}
