// A patchAll() whose results a model must check. Each document is written only if it is unchanged since its read.
//
// All results are checked before the first write, so a document that the model refuses stops the call in time.
// Transactions only bundle the writes: if one is refused, its writes are sent singly, and a changed document is read
// again. By their change id, one undo takes back all of them.
//
// A revision says nothing about related documents. So with $has, each write also checks that its match still holds.

import { batchPreference, batchesOf } from './batches.js';
import { checkPatchOf, refuseComputations } from './checked.js';
import { MINIMAL } from './cluster.js';
import { rejectPaths } from './dotted.js';
import { query, segment, writeParameters } from './encode.js';
import { CoracleError, Unavailable, hasCode } from './errors.js';
import { errorOfProblem } from './failures.js';
import { bothFilters, encodeFilter } from './filter.js';
import { stringify } from './json.js';
import { fetchReads, readOf, relatedTo } from './matches.js';
import { allPages } from './queries.js';
import { backoffMs, newId, now, pause } from './time.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Collection } from './collection.js' */
/** @import { Matches } from './matches.js' */

/** `text` is the JSON of a transaction's operations. @typedef {{id: api.Id, text: string}} Rewrite */

const BUNDLE = { count: 200, characters: 200 * 1024 };

/** @param {unknown} error @param {api.Id} id of the document that it is about */
function withId(error, id) {
  if (!(error instanceof CoracleError)) return error;
  error.problem.id = String(id);
  if (error.violation) error.violation.id = String(id);
  return error;
}

/** Returns the number of changed documents. An error after the first write has it in `problem.changed`.
 *  @param {Coracle} db @param {Collection} collection @param {Matches} matches @param {any} patch as it is sent
 *  @param {boolean} isDotted @param {api.PatchAllOptions<any> & api.Timestamps} options */
export async function patchEach(db, collection, matches, patch, isDotted, options) {
  refuseComputations(patch);
  const { limit, timeoutSeconds, timestamps, signal } = options;
  const headers = { Prefer: `${MINIMAL.Prefer}, ${batchPreference(newId())}` };
  const expiry = writeParameters(options);
  const hasRelations = relatedTo(matches).length > 0;

  /** Reads and checks matches. With `guard`, the node examines the filter as it does for a change.
   *  @param {Matches['selection']} selection @param {number} most @returns {Promise<Rewrite[]>} */
  async function prepare(selection, most) {
    const parameters = { ...matches.parameters, guard: patch, count: false, with: 'revision' };
    const request = { attemptSeconds: Number(timeoutSeconds ?? 300), signal };
    const fetch = async (/** @type {Matches} */ page) => (await fetchReads(db, [readOf(page)], request)).results[0];
    const { documents: rows } = await allPages({ ...matches, selection, parameters, limit: most }, fetch);

    return rows.map(({ document, revision }) => {
      const { id } = document;
      try {
        if (isDotted) rejectPaths(document, patch);
        const { body } = checkPatchOf(collection, id, document, patch);
        const [name, if_match] = [segment(matches.name), `"${revision}"`];
        const write = stringify({ method: 'patch', path: `${name}/${segment(id)}`, body, if_match, ...expiry });
        if (!hasRelations) return { id, text: write };
        const filter = { $and: [{ id: String(id) }, matches.selection.whole] };
        return { id, text: `${write},${stringify({ method: 'check', path: name, filter, if_match: '*' })}` };
      } catch (error) {
        throw withId(error, id);
      }
    });
  }

  /** Returns the refusal, if any. Throws the errors after which a write may still take effect, or which all other
   *  writes would get too. @param {Rewrite[]} bundle */
  async function send(bundle) {
    const encoded = `{"operations":[${bundle.map(({ text }) => text)}]}`;
    const attemptSeconds = timeoutSeconds === undefined ? undefined : Number(timeoutSeconds);
    try {
      await db.request('POST', `/v1/transactions${query({ timestamps })}`, { encoded, headers, attemptSeconds, signal });
      return undefined;
    } catch (error) {
      if (!(error instanceof CoracleError) || error instanceof Unavailable || error.outcomeUnknown) throw error;
      if (error.status === 401 || error.status === 403) throw error;
      return error.problem.problem ? errorOfProblem(error.problem.problem) : error;
    }
  }

  /** Returns 0 if the document matches no longer, and otherwise 1. @param {Rewrite} first */
  async function sendAlone(first) {
    const deadline = now() + db.retrySeconds * 1000;
    for (let [rewrite, conflicts] = [first, 0]; rewrite; conflicts++) {
      const refusal = await send([rewrite]);
      if (!refusal) return 1;
      const isOutdated = hasCode(refusal, 'precondition_failed', 'document_not_found');
      if (!isOutdated || (conflicts > 0 && now() >= deadline)) throw withId(refusal, first.id);
      await pause(backoffMs(conflicts), signal);
      [rewrite] = await prepare(bothFilters(matches.selection, encodeFilter({ id: String(first.id) })), 1);
    }
    return 0;
  }

  const most = (limit ?? 'all') === 'all' ? Infinity : Number(limit);
  const rewrites = most === 0 ? [] : await prepare(matches.selection, most);
  let changed = 0;
  try {
    for (const bundle of batchesOf(rewrites, BUNDLE)) {
      if (bundle.length > 1 && !(await send(bundle))) changed += bundle.length;
      else for (const rewrite of bundle) changed += await sendAlone(rewrite);
    }
  } catch (error) {
    if (error instanceof CoracleError) error.problem.changed = changed;
    // Without this, an error of the model would read as if nothing were written.
    if (changed > 0 && (error instanceof CoracleError || error instanceof TypeError)) {
      error.message += ` Before that, patchAll() has changed ${changed} of ${rewrites.length} documents.`;
    }
    throw error;
  }
  return changed;
}
