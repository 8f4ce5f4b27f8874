// Sends the batches of one addAll(), and reads their results.
//
// Each batch has an idempotency key, so a retry continues it, and no line takes effect twice. The retry's response
// lacks the results of earlier attempts, but its summary says which of their lines have failed.
//
// The attempts are also numbered, so a batch that changes nothing needs no log entry.

import { newAttemptId } from './attempts.js';
import { sendNotingDoubt, unknownOutcome } from './doubt.js';
import { CoracleError } from './errors.js';
import { FieldsSince } from './fields_since.js';
import { parse } from './json.js';
import { backoffMs, newId, now, pause } from './time.js';

/** @import { Coracle } from './client.js' */

/** These stand for results that were lost with their response. The id, or the reason for the failure, is unknown. */
export const LOST_SUCCESS = { status: 200 };
export const LOST_FAILURE = {
  status: 409,
  code: 'import_incomplete',
  detail: 'The node has refused the document, but the reason was lost with the response.',
};

export class ImportSender {
  /** By this id, one undo takes back all of the call's writes. */
  changeId = newId();
  #attemptId = newAttemptId();
  #fieldsSince = new FieldsSince();
  #db;
  #signal;

  /** @param {Coracle} db @param {AbortSignal} [signal] */
  constructor(db, signal) {
    this.#db = db;
    this.#signal = signal;
  }

  /** Sends a lookup, which has no effect and so needs no key. Lines may remain without a result.
   *  @param {string} path @param {string} encoded @param {any[]} results */
  async lookUp(path, encoded, results) {
    await this.#send(path, encoded, {}, results);
  }

  /** Sends a batch, and gives each line its result.
   *  @param {string} path @param {string} encoded
   *  @param {any[]} results has a place for each line, and keeps what is known if the call throws */
  async write(path, encoded, results) {
    const headers = { 'Idempotency-Key': newId() };
    const withSummary = `${path}${path.includes('?') ? '&' : '?'}summary=true`;
    let deadline;
    for (let failures = 0; ; failures++) {
      const { summary, resultsCount } = await this.#send(withSummary, encoded, headers, results).catch((error) => {
        // An earlier attempt may have stored lines, even if this one has not.
        if (!(error instanceof CoracleError) || (failures === 0 && error.code !== 'change_incomplete')) throw error;
        if (error.code === 'unavailable') throw unknownOutcome(error.message, error);
        throw Object.assign(error, { outcomeUnknown: true });
      });
      if (summary) return resultsCount === results.length ? undefined : fillFromSummary(results, summary);

      // The import was interrupted, or a proxy has cut the response.
      deadline ??= now() + this.#db.retrySeconds * 1000;
      if (now() >= deadline) throw unknownOutcome('addAll() has stopped. The response was incomplete.');
      await pause(backoffMs(failures), this.#signal);
    }
  }

  /** @param {string} path @param {string} encoded @param {Record<string, string>} others headers
   *  @param {any[]} results */
  async #send(path, encoded, others, results) {
    const prefer = this.#fieldsSince.headers(`change=${this.changeId}, ${this.#attemptId}`);
    const headers = { 'Content-Type': 'application/x-ndjson', ...prefer, ...others };
    const options = { encoded, headers, raw: true, signal: this.#signal };
    const { reply } = await sendNotingDoubt(this.#db, 'POST', path, options);
    const { body } = this.#fieldsSince.note(reply);

    // If a proxy has cut the response, its last line is incomplete.
    const lines = parse(`[${body.slice(0, Math.max(body.lastIndexOf('\n'), 0)).replaceAll('\n', ',')}]`);
    const summary = lines.at(-1)?.summary;
    if (summary || lines.at(-1)?.code === 'change_interrupted') lines.pop();
    for (const result of lines) results[result.line - 1] = result;
    return { summary, resultsCount: lines.length };
  }
}

/** Gives each line a result that agrees with the summary of a retry.
 *  @param {any[]} results @param {{failed: number, failed_lines?: number[]}} summary */
function fillFromSummary(results, summary) {
  const failed = new Set(summary.failed_lines);
  if (failed.size !== summary.failed) {
    throw unknownOutcome(`addAll() has lost a response, and cannot tell which ${summary.failed} documents failed.`);
  }
  for (const [i, result] of results.entries()) {
    if (failed.has(i + 1)) results[i] = result?.status >= 300 ? result : LOST_FAILURE;
    else results[i] = result?.status < 300 ? result : LOST_SUCCESS;
  }
}
