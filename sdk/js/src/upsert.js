// upsert() of a collection, whose result and errors are those of a single write.
//
// With an update that the model can check by itself, it is one operation upsert. Otherwise, and if the node refuses
// that operation, the call is a transaction with one tx.upsert(). That needs no unique index, and has the errors that
// programs know.
//
// After a conflict, that transaction checks only which document has the key, so that patches cannot starve it. Only the
// response then tells the result.

import { sendCommit } from './commit.js';
import { hasDottedName } from './dotted.js';
import { unknownOutcome } from './doubt.js';
import { copyAsJson, documentOf, segment } from './encode.js';
import { CoracleError } from './errors.js';
import { errorOfProblem, throwAsSingleWrite } from './failures.js';
import { fillForAdd, hasModelWithRules, reviveDocument } from './model.js';
import { ID, checkOptions } from './options.js';
import { getsFittingId } from './serial.js';
import { now } from './time.js';
import { runTransaction } from './transaction.js';
import { UPSERT, parseUpsert } from './upsert_key.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Transaction } from './transaction.js' */

/** @typedef {{name: string, path: string}} Target */

const MISSING_INDEX_MS = 60_000;
const MISSING_INDEXES_MAX = 1000;
// With these statuses, no node has looked at the document. A transaction may succeed, or fail for another reason.
const REFUSALS_OF_REQUEST = [400, 403, 413];

/** For each client, until when it takes a collection's key to have no unique index.
 *  @type {WeakMap<Coracle, Map<string, number>>} */
const missingIndexes = new WeakMap();

/** @param {Coracle} db @param {string} index */
function noteMissingIndex(db, index) {
  const known = missingIndexes.get(db) ?? new Map();
  if (known.size >= MISSING_INDEXES_MAX) known.clear();
  missingIndexes.set(db, known.set(index, now() + MISSING_INDEX_MS));
}

/** The response is a replay, and the node has that version no more. Any other error would invite a second write.
 *  @param {Target} collection */
const unknownResult = ({ name }) => unknownOutcome(`upsert() has written to "${name}", but cannot read the result back.`);

/** Returns the new document with the model's defaults. Returns nothing if it has a mistake, which counts only if no
 *  document has the key. @param {Target} collection @param {ReturnType<typeof parseUpsert>} parsed */
function filledDocument(collection, { key, document }) {
  try {
    const filled = fillForAdd(collection, document);
    const body = copyAsJson(documentOf(filled));
    if (hasModelWithRules(collection)) key.checkCreated(body); // The model may have changed the key.
    body.id ??= null; // The node puts its id there, which is where a transaction stores it too.
    return body.id === null || ID.test(body.id) ? body : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the operation upsert, or nothing if the call needs the stored document.
 *  @param {Target} collection @param {ReturnType<typeof parseUpsert>} parsed */
function upsertOperation(collection, parsed) {
  const { key, update, patch } = parsed;
  // Only the stored document tells a dotted name from a path.
  if (hasDottedName(update, patch)) return undefined;
  // Beside other fields, a node takes 7 and "7" for two ids.
  if (key.hasId && key.names.length > 1) return undefined;
  const create = filledDocument(collection, parsed);
  return create && { method: 'upsert', path: segment(collection.name), key: key.values, create, update: patch };
}

/** Returns if the operation was refused for good, and a transaction is to find the error. A failed test is thrown at
 *  once, since it is an ordinary result, such as "sold out". @param {unknown} error */
function throwUnlessRefusal(error) {
  if (!(error instanceof CoracleError)) throw error;
  const ofWrite = error.code === 'transaction_failed' ? error.problem.problem : undefined;
  if (ofWrite && ['patch_test_failed', 'increment_out_of_range'].includes(ofWrite.code)) throw errorOfProblem(ofWrite);
  const isRequestRefused = REFUSALS_OF_REQUEST.includes(error.status ?? 0) && !error.outcomeUnknown;
  if (!ofWrite && !isRequestRefused) throw error;
}

/** Returns the stored document. Returns nothing if the upsert needs a transaction; no copy of the operation can take
 *  effect then. @param {Coracle} db @param {Target} collection @param {ReturnType<typeof parseUpsert>} parsed
 *  @param {AbortSignal} [signal] */
async function upsertAtNode(db, collection, parsed, signal) {
  const index = `${collection.name}/${parsed.key.names}`;
  if (now() < (missingIndexes.get(db)?.get(index) ?? 0)) return undefined;
  const operation = upsertOperation(collection, parsed);
  if (!operation || (operation.create.id === null && !getsFittingId(db, collection))) return undefined;

  /** @type {api.Reply | undefined} */
  let reply;
  try {
    const refusal = await sendCommit(db, [operation], false, { signal }, undefined, (received) => (reply = received));
    if (refusal) noteMissingIndex(db, index);
  } catch (error) {
    throwUnlessRefusal(error);
  }
  if (!reply) return undefined;

  const stored = reply.body?.results?.[0]?.body;
  if (!stored) throw unknownResult(collection);
  return reviveDocument(collection, stored);
}

/** @param {Coracle} db @param {Target} collection @param {unknown} key @param {any} given */
export async function upsertAlone(db, collection, key, given) {
  const { signal, ...options } = checkOptions(UPSERT, given);
  const parsed = parseUpsert(collection, key, options); // The program may change its objects once the call has begun.
  const isBlind = Boolean(parsed.patch) && !parsed.needsDocument;
  if (isBlind) {
    const document = await upsertAtNode(db, collection, parsed, signal);
    if (document) return document;
  }

  /** @type {api.Reply | undefined} */
  let reply;
  let hasRun = false;
  let hasCheckedOnlyIds = false;
  const checksOnlyIds = () => {
    hasCheckedOnlyIds = hasRun && isBlind;
    hasRun = true;
    return hasCheckedOnlyIds;
  };
  const upsert = (/** @type {Transaction} */ tx) => tx.upsertParsed(collection, parsed);
  const commit = (/** @type {Transaction} */ tx) => tx.commit((received) => (reply = received));
  const expected = await runTransaction(db, upsert, { signal, checksOnlyIds }, commit).catch(throwAsSingleWrite);
  const stored = reply?.body?.results?.[0]?.body;
  if (stored) return reviveDocument(collection, stored);
  if (hasCheckedOnlyIds) throw unknownResult(collection);
  // The commit has checked the read, so the stored document differs from the expected one at most in its timestamps.
  return expected;
}
