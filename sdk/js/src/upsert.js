// upsert() of a collection, whose result and errors are those of a single write.
//
// With an update that the model can check by itself, it is one operation upsert. Otherwise, and if the node refuses
// that operation, the call is a transaction with one tx.upsert(). That needs no unique index, and has the errors that
// programs know.
//
// After a conflict, that transaction checks only which document has the key, so that patches cannot starve it. Only the
// response then tells the result.
//
// In both forms, calls that start together share a transaction. If that fails or has a conflict, each runs alone.

import { sendCommit } from './commit.js';
import { hasDottedName } from './dotted.js';
import { unknownOutcome } from './doubt.js';
import { copyAsJson, documentOf, segment } from './encode.js';
import { CoracleError } from './errors.js';
import { errorOfProblem, throwAsSingleWrite } from './failures.js';
import { stringify } from './json.js';
import { fillForAdd, hasModelWithRules, reviveDocument } from './model.js';
import { ID, checkOptions } from './options.js';
import { getsFittingId } from './serial.js';
import { now } from './time.js';
import { Together } from './together.js';
import { runTransaction } from './transaction.js';
import { NO_FOLDINGS, UPSERT, parseUpsert } from './upsert_key.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Transaction } from './transaction.js' */
/** @import { ParsedUpsert } from './upsert_key.js' */

/** @typedef {{name: string, path: string}} Target */
/** @typedef {{collection: Target, parsed: ParsedUpsert, operation?: ReturnType<typeof upsertOperation>}} Upsert */
/** Returns the result or error of each call.
 *  @typedef {(db: Coracle, calls: Upsert[], signal?: AbortSignal) => Promise<any[]>} SendUpserts */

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
 *  document has the key. @param {Target} collection @param {ParsedUpsert} parsed */
function filledDocument(collection, { key, document }) {
  try {
    const filled = fillForAdd(collection, document);
    const body = filled === document ? document : copyAsJson(documentOf(filled));
    if (hasModelWithRules(collection)) key.checkCreated(body); // The model may have changed the key.
    body.id ??= null; // The node puts its id there, which is where a transaction stores it too.
    return body.id === null || ID.test(body.id) ? body : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the operation upsert, or nothing if the call needs the stored document or a reserved id.
 *  @param {Coracle} db @param {Target} collection @param {ParsedUpsert} parsed */
function upsertOperation(db, collection, parsed) {
  const { key, update, patch } = parsed;
  // Only the stored document tells a dotted name from a path.
  if (hasDottedName(update, patch)) return undefined;
  // Beside other fields, a node takes 7 and "7" for two ids.
  if (key.hasId && key.names.length > 1) return undefined;
  const create = filledDocument(collection, parsed);
  if (!create || (create.id === null && !getsFittingId(db, collection))) return undefined;
  const method = 'upsert';
  const path = segment(collection.name);
  return { method, path, text: stringify({ method, path, key: key.values, create, update: patch }) };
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

/** @param {Upsert} call */
const indexOfUpsert = ({ collection, parsed }) => `${collection.name}/${parsed.key.shape}`;

/** Tells whether the result does not depend on the stored version. @param {ParsedUpsert} parsed */
const isBlind = ({ patch, needsDocument }) => Boolean(patch) && !needsDocument;

/** Sends the operations. A call gets nothing if it needs a transaction; no copy of its operation can take effect then.
 *  @type {SendUpserts} */
async function upsertAtNode(db, calls, signal) {
  const operations = calls.flatMap(({ operation }) => operation ?? []);
  /** @type {api.Reply | undefined} */
  let reply;
  try {
    const refusal = await sendCommit(db, operations, { signal }, undefined, (received) => (reply = received));
    if (refusal) noteMissingIndex(db, indexOfUpsert(calls[0]));
  } catch (error) {
    if (calls.length > 1) throw error;
    throwUnlessRefusal(error);
  }
  return calls.map(({ collection }, i) => {
    if (!reply) return undefined;
    const stored = reply.body?.results?.[i]?.body;
    return stored ? reviveDocument(collection, stored) : unknownResult(collection);
  });
}

/** @type {SendUpserts} */
async function upsertInTransaction(db, calls, signal) {
  /** @type {api.Reply | undefined} */
  let reply;
  let runs = 0;
  let hasCheckedOnlyIds = false;
  const checksOnlyIds = () => (hasCheckedOnlyIds = runs++ > 0 && isBlind(calls[0].parsed));
  const upsert = (/** @type {Transaction} */ tx) => {
    // One busy document would hold up all the calls.
    if (runs > 1 && calls.length > 1) throw new Error('The shared transaction has had a conflict.');
    return Promise.all(calls.map(({ collection, parsed }) => tx.upsertParsed(collection, parsed)));
  };
  const commit = (/** @type {Transaction} */ tx) => tx.commit((received) => (reply = received));
  // A combined write would not tell each call's own result.
  const options = { signal, checksOnlyIds, combineWrites: false };
  const expected = await runTransaction(db, upsert, options, commit).catch(throwAsSingleWrite);

  const written = new Map();
  for (const { body } of reply?.body?.results ?? []) if (body) written.set(`${body.id}`, body);
  return calls.map(({ collection }, i) => {
    const stored = written.get(`${expected[i].id}`);
    written.delete(`${expected[i].id}`); // Two callers must not share one document.
    if (stored) return reviveDocument(collection, stored);
    // The commit has checked the read, so the stored document differs from the expected one at most in its timestamps.
    return hasCheckedOnlyIds ? unknownResult(collection) : expected[i];
  });
}

/** @param {Upsert} call */
const shareOfUpsert = ({ parsed: { key, document, patch }, operation }) => ({
  subject: key.signature(NO_FOLDINGS).toLowerCase(), // An index may ignore case.
  text: operation?.text ?? stringify([document, patch ?? null]),
});

/** The groups that calls may still join, by their clients and signals, and then by what else they must agree in.
 *  @type {WeakMap<Coracle, Map<unknown, Map<string, Together<Upsert, any>>>>} */
const openGroups = new WeakMap();

/** @param {SendUpserts} send @param {Coracle} db @param {Upsert} call @param {AbortSignal} [signal] */
function shareUpsert(send, db, call, signal) {
  const bySignal = openGroups.get(db) ?? new Map();
  // A function may choose the token by its caller, such as with an AsyncLocalStorage.
  const scope = typeof db.token === 'function' ? call : signal;
  const groups = bySignal.get(scope) ?? new Map();
  openGroups.set(db, bySignal.set(scope, groups));

  const name = `${Boolean(call.operation)}/${indexOfUpsert(call)}`;
  const close = () => groups.delete(name) && groups.size === 0 && bySignal.delete(scope);
  if (!groups.has(name)) groups.set(name, new Together(shareOfUpsert, (calls) => send(db, calls, signal), close));
  return groups.get(name).add(call);
}

/** @param {Coracle} db @param {Target} collection @param {unknown} key @param {any} given */
export async function upsertAlone(db, collection, key, given) {
  const options = checkOptions(UPSERT, given);
  const { signal } = options;
  const parsed = parseUpsert(collection, key, options); // The program may change its objects once the call has begun.
  const call = { collection, parsed };
  const missingUntil = missingIndexes.get(db)?.get(indexOfUpsert(call));
  const mayHaveIndex = missingUntil === undefined || now() >= missingUntil;
  const operation = isBlind(parsed) && mayHaveIndex && upsertOperation(db, collection, parsed);
  if (operation) {
    const document = await shareUpsert(upsertAtNode, db, { collection, parsed, operation }, signal);
    if (document) return document;
  }
  return shareUpsert(upsertInTransaction, db, call, signal);
}
