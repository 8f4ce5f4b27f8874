// Asks a node whether written documents match the filters of live lists. The lists of a client share one request.

import { FieldsSince } from './fields_since.js';
import { bothFilters, encodeFilter } from './filter.js';
import { stringify } from './json.js';
import { readOf } from './matches.js';
import { isIn } from './operators.js';
import { nextTask, onAbort } from './time.js';

/** @import { Coracle } from './client.js' */
/** @import { Matches } from './matches.js' */

/** `answer` has the revision at which the node has looked, and for each read whether it has found a document.
 *  `fieldsSince` is that of the oldest list.
 *  @typedef {{reads: {path: string}[], length: number, waiting: number, controller: AbortController,
 *             fieldsSince: number, answer: Promise<{revision: number, found: boolean[]} | undefined>}} Question */

const QUESTION_READS_MAX = 1000;
const QUESTION_LENGTH_MAX = 256 * 1024; // a request may have 1 MiB by default, and a character three bytes

/** The request that has not been sent yet. @type {WeakMap<Coracle, Question>} */
const openQuestions = new WeakMap();

/** Returns a revision at which none of the documents matches. Returns nothing if one matches, or if the node does not
 *  tell. The list then fetches its changes, and so learns whether an error concerns it.
 *  @param {Coracle} db @param {Matches & {fieldsSince: FieldsSince}} matches @param {string[]} ids
 *  @param {AbortSignal} signal */
export async function findNoMatch(db, matches, ids, signal) {
  const selection = bothFilters(matches.selection, encodeFilter({ id: isIn(ids) }));
  const read = readOf({ ...matches, selection, parameters: { ...matches.parameters, limit: 0 } });
  const question = openQuestions.get(db) ?? openQuestion(db);
  const index = question.reads.push(read) - 1;
  question.length += stringify(read).length;
  if (index + 1 === QUESTION_READS_MAX || question.length > QUESTION_LENGTH_MAX) openQuestions.delete(db);
  question.waiting++;
  question.fieldsSince = Math.min(question.fieldsSince, matches.fieldsSince.revision);
  /** @type {Awaited<Question['answer']>} */
  const answer = await new Promise((resolve) => {
    const unlink = onAbort(signal, () => {
      if (--question.waiting === 0) question.controller.abort();
      resolve(undefined);
    });
    question.answer.finally(unlink).then(resolve);
  });
  return answer && !answer.found[index] ? answer.revision : undefined;
}

/** @param {Coracle} db */
function openQuestion(db) {
  const ask = async () => {
    await nextTask();
    if (openQuestions.get(db) === question) openQuestions.delete(db);
    const { reads, controller } = question;
    const headers = new FieldsSince(question.fieldsSince).headers();
    const options = { body: { reads }, headers, retrySeconds: 0, callerRepeats: true, signal: controller.signal };
    const { body } = await db.request('POST', '/v1/reads', options);
    return { revision: body.revision, found: body.results.map((/** @type {any} */ { count }) => count !== 0) };
  };
  const answer = ask().catch(() => undefined);
  /** @type {Question} */
  const question = {
    reads: [], length: 0, waiting: 0, controller: new AbortController(), fieldsSince: Infinity, answer,
  };
  openQuestions.set(db, question);
  return question;
}
