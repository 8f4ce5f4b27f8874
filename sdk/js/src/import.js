// Stores many documents as an import.
//
// It has no idempotency key. So every document has its id before it is sent, and a repeated line cannot store
// a second copy. The attempts are numbered, so that an abandoned one cannot undo later writes.
//
// A new id is a ULID, or a reserved number if the model or the node's refusal says that the ids are serial.
//
// An import cannot depend on the stored documents. If a model needs that, the line is a put() or patch() of its own.
// A merge whose document is missing is first sent as a plain insert, with the model's defaults.

import { newAttemptId } from './attempts.js';
import { batchesOf } from './batches.js';
import { checkPatchOf } from './checked.js';
import { sendNotingDoubt, unknownOutcome } from './doubt.js';
import { copyAsJson, newDocumentOf, query, segment } from './encode.js';
import { Conflict, CoracleError, Unavailable, hasCode } from './errors.js';
import { FieldsSince } from './fields_since.js';
import { parse, stringify } from './json.js';
import {
  fillForAdd, hasModelWithRules, hasSerialModel, idForModel, missingIdViolation, modelOf, refusesUlids,
} from './model.js';
import { encodeChecked, encodeModelPatch, storesNull } from './model_patch.js';
import { COUNT, ID, check, checkOptions, describeValue, optionsOf } from './options.js';
import { schemaKindsOf } from './schema_kinds.js';
import { reserveIds } from './serial.js';
import { backoffMs, newId, now, pause } from './time.js';
import { withUnknownFields } from './unknown.js';
import { containsDefaults, containsNull } from './zod.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Collection } from './collection.js' */

/** `result` is the node's last word on the line. With `isInDoubt`, an attempt may have stored it unnoticed. With
 *  `needsDocument`, the model must see the stored document first. With `lacksId`, the id is not in `text`, since a
 *  number may still replace it. A merge has `lacksDefaults` if a new document needs more than its fields, and then
 *  `insert` if the document was missing. With `storesNull`, it has a null that only a table's import would store.
 *  @typedef {{id: api.Id, text: string, lacksId: boolean, hasNewId: boolean, isInDoubt: boolean,
 *             needsDocument: boolean, lacksDefaults?: boolean, storesNull?: boolean, insert?: string,
 *             result?: any}} ImportLine */

/** All requests of one call have the same preferences. By their change id, one undo takes back all batches.
 *  @typedef {{path: string, prefer: string, fieldsSince: FieldsSince, options: api.AddAllOptions}} Import */

// A batch must fit into the time of one attempt.
const BATCH = { count: 1000, characters: 512 * 1024 };

const ADD_ALL = optionsOf('addAll()', {
  expiresIn: COUNT,
  existing: { takes: "'replace' or 'merge'", test: (value) => value === 'replace' || value === 'merge' },
});

/** Returns the document as the model lets it be stored. A merge gets no defaults, which would overwrite stored values.
 *  @param {Collection} collection @param {unknown} given @param {api.AddAllOptions['existing']} existing */
function preparedDocument(collection, given, existing) {
  const document = newDocumentOf(given);
  if (!modelOf(collection)) return { document, needsDocument: false };
  if (existing !== 'merge' || document.id === undefined) {
    const filled = fillForAdd(collection, document);
    const replaces = existing === 'replace' && filled.id !== undefined;
    return { document: filled, needsDocument: replaces && hasModelWithRules(collection) };
  }
  const changes = copyAsJson(document);
  const { patch, needsDocument } = encodeChecked(collection, changes, check('Its id', ID, document.id));
  const merge = { storesNull: storesNull(collection, changes), lacksDefaults: lacksDefaults(collection, patch) };
  return { document: patch, needsDocument, merge };
}

/** @param {Collection} collection @param {object} patch a merge */
function lacksDefaults(collection, patch) {
  if (!containsDefaults(modelOf(collection)) && !containsNull(modelOf(collection))) return false;
  try {
    return stringify(fillForAdd(collection, patch)) !== stringify(patch);
  } catch (error) {
    if (hasCode(error, 'schema_violated')) return true; // It may be meant for a stored document.
    throw error;
  }
}

/** Notes a violation of the model as the line's result, and throws any other error.
 *  @param {unknown} error @param {ImportLine} line @param {number} index */
function noteViolation(error, line, index) {
  if (error instanceof TypeError) {
    throw new TypeError(`addAll() has stored nothing, because of the document at index ${index}. ${error.message}`);
  }
  if (!hasCode(error, 'schema_violated', 'patch_not_applicable')) throw error;
  line.result = error.problem;
}

/** @param {Collection} collection @param {any} given @param {number} index
 *  @param {api.AddAllOptions['existing']} existing */
function lineOf(collection, given, index, existing) {
  /** @type {ImportLine} */
  const line = {
    id: given?.id, text: '', lacksId: false, hasNewId: false, isInDoubt: false, needsDocument: false, result: undefined,
  };
  try {
    const { document, needsDocument, merge } = preparedDocument(collection, given, existing);
    line.lacksId = line.hasNewId = document.id === undefined;
    line.id = line.hasNewId ? newId() : check('Its id', ID, document.id);
    const isPlain = line.lacksId && document.constructor === Object;
    line.text = stringify(isPlain ? document : { ...document, id: line.lacksId ? undefined : line.id });
    line.needsDocument = needsDocument;
    if (merge) Object.assign(line, merge);
  } catch (error) {
    noteViolation(error, line, index);
  }
  return line;
}

/** @param {ImportLine} line */
const textOfLine = ({ id, text, lacksId }) =>
  lacksId ? `${text.slice(0, -1)}${text === '{}' ? '' : ','}"id":${JSON.stringify(id)}}` : text;

/** Returns the result of a merge, and gives the line an insert if it creates a document that needs defaults.
 *  @param {Collection} collection @param {ImportLine} line @param {unknown} stored or none */
function checkMerge(collection, line, stored) {
  const { patch } = encodeModelPatch(collection, parse(line.text), line.id);
  const { patched } = checkPatchOf(collection, line.id, stored, patch);
  if (stored || !line.lacksDefaults) return patched;
  line.insert = stringify(fillForAdd(collection, { ...patched, id: idForModel(collection, line.id) ?? line.id }));
  return parse(line.insert);
}

/** Lets the model check each line against the document that it will meet, before anything is written.
 *  @param {Coracle} db @param {Collection} collection @param {ImportLine[]} lines @param {api.AddAllOptions} options */
async function checkAgainstStored(db, collection, lines, { existing, signal }) {
  const [kinds, name] = [schemaKindsOf(db), segment(collection.name)];
  const withNull = lines.filter((line) => line.storesNull);
  if (withNull.length > 0) await kinds.load([name], signal);
  const writtenSingly = new Set(kinds.of(name) === 'table' ? [] : withNull.map(({ id }) => String(id)));

  const ids = lines
    .filter((line) => line.needsDocument || line.lacksDefaults || (line.storesNull && writtenSingly.size > 0))
    .map(({ id }) => id);
  if (ids.length === 0) return;
  const found = await db.collection(collection.name).getMany(ids, { signal });
  const documents = new Map(ids.map((id, i) => [String(id), found[i]]));
  // A plain model has only asked whether a document is new. Otherwise all lines of an id keep their order.
  for (const { id, needsDocument } of hasModelWithRules(collection) ? lines : []) {
    if (needsDocument) writtenSingly.add(String(id));
  }

  for (const [index, line] of lines.entries()) {
    const key = String(line.id);
    if (line.result || !documents.has(key)) continue;
    try {
      // A later line with this id meets the result.
      const stored = documents.get(key);
      if (existing === 'merge') documents.set(key, checkMerge(collection, line, stored));
      else documents.set(key, withUnknownFields(modelOf(collection), stored, parse(line.text)));
    } catch (error) {
      noteViolation(error, line, index);
    }
    line.needsDocument = writtenSingly.has(key);
  }
}

const isStored = (/** @type {ImportLine} */ { result }) => result?.status < 300;
const needsRetry = (/** @type {ImportLine} */ { result }) =>
  !result || result.status === 503 || result.status === 504 || ['not_leader', 'write_conflict'].includes(result.code);

/** Sends the lines, and gives each its result.
 *  @param {Coracle} db @param {Import} target @param {ImportLine[]} lines @param {AbortSignal} [signal] */
async function sendLines(db, { path, prefer, fieldsSince }, lines, signal) {
  const encoded = lines.map((line) => `${textOfLine(line)}\n`).join('');
  const headers = { 'Content-Type': 'application/x-ndjson', ...fieldsSince.headers(prefer) };
  const { reply, isRepeat } = await sendNotingDoubt(db, 'POST', path, { encoded, headers, raw: true, signal });
  fieldsSince.note(reply);
  for (const line of lines) line.result = undefined;
  // If a proxy has cut the response, its last line is incomplete.
  for (const text of reply.body.split('\n').slice(0, -1)) {
    const result = JSON.parse(text);
    delete result.optional_questions; // They name parameters for files, which addAll() does not have.
    lines[result.line - 1].result = result;
  }
  for (const line of lines) line.isInDoubt ||= isRepeat || !line.result || line.result.status === 504;
}

/** Finds out whether a document that exists is the one that an earlier attempt has stored.
 *  @param {Collection} collection @param {ImportLine} line @param {AbortSignal} [signal] */
async function recognizeOwn(collection, line, signal) {
  const read = async () => stringify((await collection.get(line.id, { signal })) ?? null);
  // If the schema has changed the line, only the node can compare it.
  const isOwn = line.hasNewId || (line.result.equal ?? (await read()) === stringify(parse(textOfLine(line))));
  if (isOwn) line.result = { status: 201 };
}

/** Writes each line only if its document is unchanged since the model has seen it.
 *  @param {Collection} collection @param {ImportLine[]} lines @param {api.AddAllOptions} options */
async function writeSingly(collection, lines, { existing, expiresIn, signal }) {
  /** @param {ImportLine} line */
  async function write(line) {
    const document = parse(line.text);
    try {
      if (existing === 'merge') await collection.patch(line.id, document, { create: true, expiresIn, signal });
      else await collection.put(line.id, document, { expiresIn, signal });
      line.result = { status: 200 };
    } catch (/** @type {any} */ error) {
      line.isInDoubt ||= error instanceof CoracleError && error.outcomeUnknown;
      if (!(error instanceof CoracleError) || error instanceof Unavailable) throw error;
      line.result = error.problem;
    }
  }

  /** The last write of each document, which its next one waits for. @type {Map<string, Promise<void>>} */
  const writes = new Map();
  for (const line of lines) {
    writes.set(String(line.id), Promise.resolve(writes.get(String(line.id))).then(() => write(line)));
  }
  // An error tells which documents are stored, so no write may still be under way.
  await Promise.allSettled(writes.values());
  await Promise.all(writes.values());
}

/** @param {Coracle} db @param {Collection} collection @param {Import} target @param {ImportLine[]} batch
 *  @param {AbortSignal} [signal] */
async function storeBatch(db, collection, target, batch, signal) {
  const inserted = await insertMissing(db, collection, target, batch, signal);
  const others = inserted.size > 0 ? batch.filter((line) => !inserted.has(line)) : batch;
  await writeSingly(collection, others.filter(({ needsDocument }) => needsDocument), target.options);
  await importLines(db, collection, target, others.filter(({ needsDocument }) => !needsDocument), signal);
}

/** Sends the inserts of merges, and returns the lines that need no merge any more.
 *  @param {Coracle} db @param {Collection} collection @param {Import} target @param {ImportLine[]} batch
 *  @param {AbortSignal} [signal] */
async function insertMissing(db, collection, target, batch, signal) {
  const lines = batch.filter(({ insert }) => insert);
  const inserts = lines.map((line) => ({ ...line, text: String(line.insert) }));
  const path = collection.path + query({ expires_in: target.options.expiresIn });
  try {
    await importLines(db, collection, { ...target, path }, inserts, signal);
  } finally {
    for (const [i, { result, isInDoubt }] of inserts.entries()) {
      // Another client may have created the document meanwhile.
      Object.assign(lines[i], { isInDoubt, result: result?.code === 'document_exists' ? undefined : result });
    }
  }
  return new Set(lines.filter(({ result }) => result));
}

/** @param {Coracle} db @param {Collection} collection @param {Import} target @param {ImportLine[]} all
 *  @param {AbortSignal} [signal] */
async function importLines(db, collection, target, all, signal) {
  let deadline;
  for (let lines = all, failures = 0; lines.length > 0; failures++) {
    await sendLines(db, target, lines, signal);
    const existing = lines.filter(({ isInDoubt, result }) => isInDoubt && result?.code === 'document_exists');
    const withoutModel = db.collection(collection.name);
    await Promise.all(existing.map((line) => recognizeOwn(withoutModel, line, signal)));
    lines = lines.filter(needsRetry);
    if (lines.length === 0) return;
    deadline ??= now() + db.retrySeconds * 1000;
    if (now() >= deadline) {
      const detail = `addAll() has stopped. ${lines[0].result?.detail ?? 'The response was incomplete.'}`;
      throw new Unavailable({ code: 'unavailable', detail });
    }
    await pause(backoffMs(failures), signal);
  }
}

const lacksSerialId = (/** @type {ImportLine} */ { hasNewId, result }) => hasNewId && result?.rule === 'x-serial';

/** Puts reserved numbers in place of the ULIDs that were refused, or are not sent yet.
 *  @param {Coracle} db @param {Collection} collection @param {ImportLine[]} lines @param {AbortSignal} [signal] */
async function numberLines(db, { name }, lines, signal) {
  const unnumbered = lines.filter((line) => lacksSerialId(line) || (line.hasNewId && !line.result));
  if (unnumbered.length === 0) return;
  const first = await reserveIds(db, name, unnumbered.length, lines.map(({ id }) => id), signal);
  if (first === undefined) return;
  for (const [i, line] of unnumbered.entries()) {
    // Unlike a ULID, a number may be another client's given id, so only an equal document counts as the line's own.
    Object.assign(line, { id: first + i, hasNewId: false, isInDoubt: false, result: undefined });
  }
}

/** Returns the lines that were refused because their parent is another line, which is stored by now or comes before
 *  them in the result. @param {ImportLine[]} lines */
function waitingChildren(lines) {
  const lacksParent = (/** @type {ImportLine} */ { result }) =>
    result?.code === 'reference_missing' && result.reference.to === result.reference.collection;
  if (!lines.some(lacksParent)) return [];
  const stored = new Set();
  const lastOfId = new Map(lines.map((line) => [String(line.id), line]));
  /** @type {Map<string, ImportLine[]>} */
  const childrenOf = new Map();
  for (const line of lines) {
    if (isStored(line)) stored.add(String(line.id));
    // A line must not overwrite a later one with its id.
    if (!lacksParent(line) || lastOfId.get(String(line.id)) !== line) continue;
    const parent = String(line.result.other_id);
    if (!childrenOf.has(parent)) childrenOf.set(parent, []);
    childrenOf.get(parent)?.push(line);
  }
  const children = [];
  // The loop also visits the ids that it adds.
  for (const id of stored) {
    for (const child of childrenOf.get(id) ?? []) {
      children.push(child);
      stored.add(String(child.id));
    }
  }
  return children;
}

/** @param {ImportLine[]} lines of which the model has refused some, before any was sent */
function refusalOf(lines) {
  const unfit = lines.findIndex(({ result }) => result);
  const detail = `addAll() has stored nothing, because of the document at index ${unfit}.`;
  return new CoracleError({ code: 'import_incomplete', detail, problem: lines[unfit].result });
}

/** @param {Coracle} db @param {Collection} collection @param {Import} target @param {ImportLine[]} lines
 *  @param {AbortSignal} [signal] */
async function storeLines(db, collection, target, lines, signal) {
  const store = (/** @type {ImportLine[]} */ batch) => storeBatch(db, collection, target, batch, signal);
  if (hasSerialModel(collection) || refusesUlids(collection)) await numberLines(db, collection, lines, signal);
  const unnumbered = refusesUlids(collection) ? lines.filter(({ hasNewId }) => hasNewId) : [];
  for (const line of unnumbered) line.result = missingIdViolation().problem;
  if (unnumbered.length > 0) throw refusalOf(lines);

  for (const batch of batchesOf(lines, BATCH)) {
    await store(batch);
    const refused = batch.filter(lacksSerialId);
    if (refused.length === 0) continue;
    await numberLines(db, collection, lines, signal);
    await store(refused);
  }
  // A node finds a later parent only within one request. A line may have several parents, and so need several rounds.
  for (let hasProgress = true; hasProgress; ) {
    const children = waitingChildren(lines);
    const missed = children.map(({ result }) => result.other_id);
    for (const batch of batchesOf(children, BATCH)) await store(batch);
    hasProgress = children.some((line, i) => isStored(line) || line.result.other_id !== missed[i]);
  }
}

/** Adds to an error which documents are stored, and which were refused.
 *  @param {CoracleError} cause @param {ImportLine[]} lines */
function withProgress(cause, lines) {
  const isUnknown = lines.some((line) => line.isInDoubt && !isStored(line));
  const error = isUnknown && cause.code === 'unavailable' ? unknownOutcome(cause.message, cause) : cause;
  error.outcomeUnknown ||= isUnknown;
  error.problem.ids = lines.map((line) => (isStored(line) ? line.id : null));
  error.problem.failures = lines.flatMap((line, index) =>
    isStored(line) || needsRetry(line) ? [] : [{ ...line.result, line: undefined, index, id: line.id }],
  );
  return error;
}

/** @param {Coracle} db @param {Collection} collection @param {any} documents @param {api.AddAllOptions} [options] */
export async function importDocuments(db, collection, documents, options) {
  const checked = checkOptions(ADD_ALL, options);
  const { expiresIn, existing, signal } = checked;
  if (typeof documents !== 'object' || !documents?.[Symbol.iterator]) {
    throw new TypeError(`addAll() has got ${describeValue(documents)}, but takes an array of documents.`);
  }
  const lines = Array.from(documents, (given, index) => lineOf(collection, given, index, existing));
  await checkAgainstStored(db, collection, lines, checked);
  if (lines.some(({ result }) => result)) throw withProgress(refusalOf(lines), lines);

  const prefer = `change=${newId()}, ${newAttemptId()}`;
  const path = collection.path + query({ expires_in: expiresIn, existing });
  const target = { path, prefer, fieldsSince: new FieldsSince(), options: checked };
  try {
    await storeLines(db, collection, target, lines, signal);
  } catch (error) {
    throw error instanceof CoracleError ? withProgress(error, lines) : error;
  }
  const failed = lines.filter((line) => !isStored(line));
  if (failed.length === 0) return lines.map(({ id }) => id);
  const { id, result } = failed[0];
  const detail = `Of ${lines.length} documents, ${failed.length} are not stored. The first is "${id}":`;
  const problem = { code: 'import_incomplete', detail, problem: result };
  throw withProgress(result.status === 409 ? new Conflict(problem) : new CoracleError(problem), lines);
}
