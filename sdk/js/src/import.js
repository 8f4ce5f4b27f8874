// Stores many documents as an import.
//
// import_sender.js makes each line take effect once. Every document has its id before it is sent, so a lost response
// loses no id.
//
// A new id is a ULID, or a reserved number if the model, the list of schemas or the node's refusal says that the ids
// are serial.
//
// With `by`, the key takes the place of the id: the node makes the ids, and leaves a repeated line's document alone. If
// a model needs the stored documents, their ids are found first.
//
// An import cannot depend on the stored documents. If a model needs that, the line is a put() or patch() of its own.
// A merge whose document is missing is first sent as a plain insert, with the model's defaults.

import { checkPatchOf } from './checked.js';
import { unknownOutcome } from './doubt.js';
import { copyAsJson, newDocumentOf, query, segment } from './encode.js';
import { Conflict, CoracleError, Unavailable, hasCode } from './errors.js';
import { getByIds } from './ids.js';
import { ImportKey, batchesOfGroups } from './import_key.js';
import { ImportSender, LOST_FAILURE, LOST_SUCCESS } from './import_sender.js';
import { parse, stringify } from './json.js';
import { fetchPage } from './matches.js';
import {
  fillForAdd, hasModelWithRules, hasSerialModel, idForModel, missingIdViolation, modelOf, needsReplacedDocument,
  refusesUlids, requireSameId,
} from './model.js';
import { encodeChecked, encodeModelPatch, storesNull } from './model_patch.js';
import { completeTestOf } from './model_quick.js';
import { COUNT, FIELD_NAMES, ID, TIMESTAMPS, check, checkOptions, describeValue, optionsOf } from './options.js';
import { isEqual } from './patch.js';
import { allPages, listQuery } from './queries.js';
import { hasRoundedAny, holdsRounded } from './rounded.js';
import { schemaKindsOf } from './schema_kinds.js';
import { reserveIds } from './serial.js';
import { backoffMs, newId, now, pause } from './time.js';
import { withUnknownFields } from './unknown.js';
import { alternativesOf, containsDefaults, containsNull, isTimestamp, metaOf } from './zod.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Collection } from './collection.js' */

/** `result` is the node's last word on the line. With `isInDoubt`, an attempt may have stored it unnoticed. With
 *  `needsDocument`, the model must see the stored document first. With `lacksId`, the id is not in `text`, since a
 *  number may still replace it. A merge has `lacksDefaults` if a new document needs more than its fields, and then
 *  `insert` if the document was missing. With `storesNull`, it has a null that only a table's import would store.
 *  With `by`, a line may have no `id` until its result comes. `key` has the key's values, and `group` the lines that
 *  may have the same key. A line with a `refusal` is not sent, nor one that `isUnchanged`.
 *  @typedef {{index: number, id: api.Id, text: string, lacksId: boolean, hasNewId: boolean, isInDoubt: boolean,
 *             needsDocument: boolean, lacksDefaults?: boolean, storesNull?: boolean, insert?: string,
 *             isUnchanged?: boolean,
 *             key?: unknown[], group?: Map<string, ImportLine>, refusal?: object, result?: any}} ImportLine */

/** @typedef {{path: string, sender: ImportSender, options: api.AddAllOptions, key?: ImportKey,
 *             isLookup?: boolean}} Import */

// A batch must fit into the time of one attempt.
const BATCH = { count: 1000, characters: 512 * 1024 };
const BATCH_BY_KEY = { count: 1000, characters: 2048 * 1024 };
const BATCH_OF_KEYS = { count: 10_000, characters: 512 * 1024 };
// With so many new ids, a request for the schemas costs less than a batch that a serial table refuses.
const MANY_NEW_IDS = 100;

const ADD_ALL = optionsOf('addAll()', {
  expiresIn: COUNT,
  existing: { takes: "'replace' or 'merge'", test: (value) => value === 'replace' || value === 'merge' },
  by: FIELD_NAMES,
  ...TIMESTAMPS,
});

/** Returns the document as the model lets it be stored. A merge gets no defaults, which would overwrite stored values.
 *  @param {Collection} collection @param {unknown} given @param {api.AddAllOptions['existing']} existing
 *  @param {any} [found] the result of looking its key up
 *  @returns {{document: any, needsDocument: boolean, merge?: Partial<ImportLine>, insertHasId?: boolean}} */
function preparedDocument(collection, given, existing, found) {
  const document = newDocumentOf(given);
  if (!modelOf(collection)) return { document, needsDocument: false };
  if (found?.status === 404) {
    const filled = fillForAdd(collection, document);
    if (!existing) return { document: filled, needsDocument: false };
    if (document.id !== undefined) requireSameId(document.id, filled.id);
    // The line itself is only for a document that another client creates meanwhile.
    const merge = { insert: stringify(filled) };
    const insertHasId = filled.id !== undefined;
    return { document: existing === 'merge' ? document : filled, needsDocument: true, merge, insertHasId };
  }
  if (found?.status === 200 && existing === 'merge') {
    const changes = copyAsJson({ ...document, id: undefined });
    const { patch, needsDocument } = encodeChecked(collection, changes, undefined);
    const merge = { storesNull: storesNull(collection, changes) };
    return { document: { ...patch, id: found.id }, needsDocument, merge };
  }
  if (found?.status === 200) return preparedDocument(collection, { ...document, id: found.id }, existing);
  if (existing !== 'merge' || document.id === undefined) {
    const filled = fillForAdd(collection, document);
    const replaces = existing === 'replace' && filled.id !== undefined;
    if (replaces && document.id !== undefined) requireSameId(document.id, filled.id);
    return { document: filled, needsDocument: replaces && needsReplacedDocument(collection, filled) };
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

/** @param {number} index @param {any} id @returns {ImportLine} */
const newLine = (index, id) => ({
  index, id, text: '', lacksId: false, hasNewId: false, isInDoubt: false, needsDocument: false, result: undefined,
});

/** @param {Collection} collection @param {any} given @param {number} index
 *  @param {api.AddAllOptions['existing']} existing @param {ImportKey} [key] @param {any} [found] by that key */
function lineOf(collection, given, index, existing, key, found) {
  const line = newLine(index, given?.id);
  if (found && found.status !== 200 && found.status !== 404) return Object.assign(line, { refusal: found });
  try {
    const { document, needsDocument, merge, insertHasId } = preparedDocument(collection, given, existing, found);
    // With a key, the node makes the id, unless the model may not take a generated one.
    const leavesId = key && document.id === undefined && (insertHasId || !needsOwnNumbers(collection));
    line.lacksId = line.hasNewId = document.id === undefined && !leavesId;
    line.id = document.id === undefined ? document.id : check('Its id', ID, document.id);
    const isPlain = document.id === undefined && document.constructor === Object;
    line.text = stringify(isPlain ? document : { ...document, id: line.id });
    line.needsDocument = needsDocument;
    if (merge) Object.assign(line, merge);
    if (!found) key?.note(line, document);
  } catch (error) {
    noteViolation(error, line, index);
  }
  return line;
}

const needsOwnNumbers = (/** @type {Collection} */ collection) =>
  refusesUlids(collection) && !hasSerialModel(collection);

/** @param {ImportLine} line */
const textOfLine = ({ id, text, lacksId }) =>
  lacksId ? `${text.slice(0, -1)}${text === '{}' ? '' : ','}"id":${JSON.stringify(id)}}` : text;

/** Returns the result of a merge, and gives the line an insert if it creates a document that needs defaults.
 *  @param {Collection} collection @param {ImportLine} line @param {unknown} stored or none; it stays as it is */
function checkMerge(collection, line, stored) {
  const { patch } = encodeModelPatch(collection, parse(line.text), line.id);
  const { patched } = checkPatchOf(collection, line.id, stored && copyAsJson(stored), patch);
  if (stored || !line.lacksDefaults) return patched;
  line.insert = stringify(fillForAdd(collection, { ...patched, id: idForModel(collection, line.id) ?? line.id }));
  return parse(line.insert);
}

/** @param {Collection} collection @param {any} stored @param {any} result */
function differsOnlyInTimestamps(collection, stored, result) {
  const fields = alternativesOf(modelOf(collection)).flatMap((each) => Object.entries(each._zod.def.shape ?? {}));
  const isSetByTable = (/** @type {[string, any]} */ [name, schema]) =>
    isTimestamp(schema) && (metaOf(schema, 'x-timestamp') !== 'default' || result[name] === undefined);
  const blanks = Object.fromEntries(fields.filter(isSetByTable).map(([name]) => [name, null]));
  return isEqual({ ...stored, ...blanks }, { ...result, ...blanks });
}

/** Returns `document` and `expires_in` for each id, or undefined in its place.
 *  @param {Coracle} db @param {string} name @param {api.Id[]} ids @param {AbortSignal} [signal] */
function readWithExpiry(db, name, ids, signal) {
  return getByIds(ids, async (filter) => {
    const wanted = listQuery('list', name, filter, { signal });
    wanted.parameters.with = 'expires_in';
    const { documents } = await allPages(wanted, (page) => fetchPage(db, page));
    return documents.map((row) => ({ ...row, id: row.document.id }));
  });
}

/** Lets the model check each line against the document that it will meet, before anything is written.
 *  @param {Coracle} db @param {Collection} collection @param {ImportLine[]} lines @param {api.AddAllOptions} options */
async function checkAgainstStored(db, collection, lines, { existing, by, expiresIn, timestamps, signal }) {
  const [kinds, name] = [schemaKindsOf(db), segment(collection.name)];
  const withNull = lines.filter((line) => line.storesNull);
  if (withNull.length > 0) await kinds.load([name], signal);
  const writtenSingly = new Set(kinds.isTable(name) ? [] : withNull.map(({ id }) => String(id)));

  const ids = lines
    .filter((line) => line.needsDocument || line.lacksDefaults || (line.storesNull && writtenSingly.size > 0))
    .filter(({ insert }) => !insert)
    .map(({ id }) => id);
  if (ids.length === 0) return;
  const found = await readWithExpiry(db, collection.name, ids, signal);
  const documents = new Map(ids.map((id, i) => [String(id), found[i]?.document]));
  const expiring = new Set(found.filter((row) => row?.expires_in > 0).map(({ id }) => String(id)));
  // A plain model may only have asked whether a document is new. Otherwise all lines of an id keep their order.
  const keepsParts = (/** @type {string} */ text) =>
    hasModelWithRules(collection) || (hasRoundedAny() && holdsRounded(parse(text)));
  for (const { id, needsDocument, text } of lines) {
    if (needsDocument && keepsParts(text)) writtenSingly.add(String(id));
  }

  for (const line of lines.filter(({ id }) => id !== undefined)) {
    const key = String(line.id);
    if (line.result || !documents.has(key)) continue;
    try {
      // A later line with this id meets the result.
      const stored = documents.get(key);
      if (existing === 'merge') documents.set(key, checkMerge(collection, line, stored));
      else documents.set(key, withUnknownFields(modelOf(collection), stored, parse(line.text)));
      // As in an import by a key, an equal document is left alone, unless the line sets or removes a time to live.
      const changesExpiry = expiresIn !== undefined || (existing === 'replace' && expiring.has(key));
      const mayBeLeft = by && stored && !changesExpiry && !timestamps;
      line.isUnchanged = Boolean(mayBeLeft) && differsOnlyInTimestamps(collection, stored, documents.get(key));
    } catch (error) {
      noteViolation(error, line, line.index);
    }
    line.needsDocument = writtenSingly.has(key);
  }
}

const isStored = (/** @type {ImportLine} */ { result }) => result?.status < 300;
const needsRetry = (/** @type {ImportLine} */ { result }) =>
  !result || result.status === 503 || result.status === 504 || ['not_leader', 'write_conflict'].includes(result.code);

/** @param {ImportLine} line @param {any} result */
function noteResult(line, result) {
  // They name parameters for files, which addAll() does not have.
  if (result?.optional_questions) delete result.optional_questions;
  line.result = result;
  if (result?.status < 300) line.id ??= result.id;
}

/** Sends the lines, and gives each its result. @param {Import} target @param {ImportLine[]} lines */
async function sendLines({ path, sender, isLookup }, lines) {
  let encoded = '';
  for (const line of lines) encoded += `${textOfLine(line)}\n`;
  const results = new Array(lines.length);
  const sending = isLookup ? sender.lookUp(path, encoded, results) : sender.write(path, encoded, results);
  await sending.catch((error) => {
    results.forEach((result, i) => noteResult(lines[i], result));
    throw error;
  });
  lines.forEach((line, i) => {
    noteResult(line, results[i]);
    line.isInDoubt ||= line.result?.status === 504;
  });
}

/** @param {Collection} collection @param {Import} target @returns {Import} */
const lookupOf = (collection, target) =>
  ({ ...target, path: collection.path + query({ by: target.key?.parameter, find: 'ids' }), isLookup: true });

/** Finds out what a lost response has said about the lines of a batch. The keys lead to the ids that the node has made.
 *  A refused line has had no effect, so it is left to be sent again, which tells the reason.
 *  @param {Coracle} db @param {Collection} collection @param {Import} target @param {ImportLine[]} lines */
async function recoverResults(db, collection, target, lines) {
  const isLost = (/** @type {ImportLine} */ { result }) => result === LOST_SUCCESS || result === LOST_FAILURE;
  if (!lines.some(isLost)) return;
  if (lines.some(({ id, group }) => id === undefined || group)) {
    const found = lines.map((line) => ({ ...line }));
    await importLines(db, collection, lookupOf(collection, target), found, target.options.signal);
    for (const [i, { id, result }] of found.entries()) {
      if (lines[i].result === LOST_SUCCESS) lines[i].id = id;
      // Without the rest of its group, such a line would be stored.
      if (lines[i].result === LOST_FAILURE && result.code === 'key_repeated') lines[i].result = result;
    }
  }

  // A line must not overwrite a later one with its id.
  const lastStored = new Map(lines.filter(isStored).map(({ id, index }) => [String(id), index]));
  for (const line of lines) {
    const isOvertaken = line.id !== undefined && (lastStored.get(String(line.id)) ?? -1) > line.index;
    if (line.result === LOST_FAILURE && !isOvertaken) line.result = undefined;
  }
}

/** Writes each line only if its document is unchanged since the model has seen it.
 *  @param {Collection} collection @param {ImportLine[]} lines @param {Import} target */
async function writeSingly(collection, lines, { sender, options: { existing, expiresIn, timestamps, signal } }) {
  const options = { expiresIn, timestamps, signal, batchId: sender.changeId };
  /** @param {ImportLine} line */
  async function write(line) {
    const document = parse(line.text);
    try {
      if (existing === 'merge') await collection.patch(line.id, document, { create: true, ...options });
      else await collection.put(line.id, document, options);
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
  await writeSingly(collection, others.filter(({ needsDocument }) => needsDocument), target);
  await importLines(db, collection, target, others.filter(({ needsDocument }) => !needsDocument), signal);
}

/** Sends the inserts of merges, and returns the lines that need no merge any more.
 *  @param {Coracle} db @param {Collection} collection @param {Import} target @param {ImportLine[]} batch
 *  @param {AbortSignal} [signal] */
async function insertMissing(db, collection, target, batch, signal) {
  const lines = batch.filter(({ insert }) => insert);
  const inserts = lines.map((line) => ({ ...line, text: String(line.insert) }));
  const path = collection.path + query({ expires_in: target.options.expiresIn, by: target.key?.parameter });
  try {
    await importLines(db, collection, { ...target, path }, inserts, signal);
  } finally {
    for (const [i, { id, result, isInDoubt }] of inserts.entries()) {
      // Another client may have created the document meanwhile.
      const exists = result?.code === 'document_exists' && (!target.key || id === undefined);
      Object.assign(lines[i], { id: exists ? id ?? result.id : id, isInDoubt, result: exists ? undefined : result });
    }
  }
  return new Set(lines.filter(({ result }) => result));
}

/** @param {Coracle} db @param {Collection} collection @param {Import} target @param {ImportLine[]} all
 *  @param {AbortSignal} [signal] */
async function importLines(db, collection, target, all, signal) {
  let deadline;
  for (let lines = all, failures = 0; lines.length > 0; failures++) {
    await sendLines(target, lines);
    await recoverResults(db, collection, target, lines);
    // Without the rest of its group, a lookup would not notice a repeated key. A write's summary has settled that.
    const undecided = target.isLookup ? lines.filter((line) => line.group && needsRetry(line)) : [];
    const groups = new Set(undecided.map(({ group }) => group));
    lines = lines.filter((line) => needsRetry(line) || groups.has(line.group));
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

/** Gives reserved numbers to the new documents whose ULIDs were refused, or that are not sent yet.
 *  @param {Coracle} db @param {Collection} collection @param {ImportLine[]} lines @param {AbortSignal} [signal] */
async function numberLines(db, { name }, lines, signal) {
  const unnumbered = lines.filter((line) => lacksSerialId(line) || (line.hasNewId && !line.result));
  if (unnumbered.length === 0) return;
  const givenIds = lines.filter(({ hasNewId }) => !hasNewId).map(({ id }) => id);
  const first = await reserveIds(db, name, unnumbered.length, givenIds, signal);
  if (first === undefined) return;
  unnumbered.forEach((line, i) => {
    line.id = first + i;
    line.hasNewId = line.isInDoubt = false;
    line.result = undefined;
  });
}

/** Tells whether to reserve numbers before a node has refused a ULID.
 *  @param {Coracle} db @param {Collection} collection @param {ImportLine[]} lines @param {AbortSignal} [signal] */
async function expectsSerialIds(db, collection, lines, signal) {
  if (hasSerialModel(collection) || refusesUlids(collection)) return true;
  if (lines.filter(({ hasNewId }) => hasNewId).length < MANY_NEW_IDS) return false;
  const [kinds, name] = [schemaKindsOf(db), segment(collection.name)];
  await kinds.load([name], signal);
  return kinds.hasSerialIds(name);
}

/** Returns the lines that were refused because their parent is another line, which is stored by now or comes before
 *  them in the result. @param {ImportLine[]} lines */
function waitingChildren(lines) {
  const lacksParent = (/** @type {ImportLine} */ { result }) =>
    result?.code === 'reference_missing' && result.reference.to === result.reference.collection;
  if (!lines.some(lacksParent)) return [];
  const stored = new Set();
  const standing = lines.filter((line) => isStored(line) || lacksParent(line));
  const lastOfId = new Map(standing.map((line) => [String(line.id), line]));
  /** @type {Map<string, ImportLine[]>} */
  const childrenOf = new Map();
  for (const line of lines) {
    if (isStored(line)) stored.add(String(line.id));
    // A line must not overwrite a later one with its id, unless that one was refused.
    if (!lacksParent(line) || (line.id !== undefined && lastOfId.get(String(line.id)) !== line)) continue;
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
  if (await expectsSerialIds(db, collection, lines, signal)) await numberLines(db, collection, lines, signal);
  for (const line of lines) if (line.hasNewId) line.id ??= newId();
  const unnumbered = refusesUlids(collection) ? lines.filter(({ hasNewId }) => hasNewId) : [];
  for (const line of unnumbered) line.result = missingIdViolation().problem;
  if (unnumbered.length > 0) throw refusalOf(lines);

  const most = target.key ? BATCH_BY_KEY : BATCH;
  for (const line of lines) line.result ??= line.refusal ?? (line.isUnchanged ? { status: 200 } : undefined);
  const open = lines.filter(({ result }) => !result);
  // Inserts need requests of their own. With a key, no two lines have one document, so their order is free.
  if (target.key) open.sort((a, b) => Number(!a.insert) - Number(!b.insert));
  for (const batch of batchesOfGroups(open, most)) {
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
    for (const batch of batchesOfGroups(children, most)) await store(batch);
    hasProgress = children.some((line, i) => isStored(line) || line.result.other_id !== missed[i]);
  }
}

/** Adds to an error which documents are stored, and which were refused.
 *  @param {CoracleError} cause @param {ImportLine[]} lines */
function withProgress(cause, lines) {
  const isUnknown = lines.some((line) => (isStored(line) ? line.id === undefined : line.isInDoubt));
  const error = isUnknown && cause.code === 'unavailable' ? unknownOutcome(cause.message, cause) : cause;
  error.outcomeUnknown ||= isUnknown;
  error.problem.ids = lines.map((line) => (isStored(line) ? line.id ?? null : null));
  error.problem.failures = lines.flatMap((line, index) =>
    isStored(line) || needsRetry(line) ? [] : [{ ...line.result, line: undefined, index, id: line.id }],
  );
  return error;
}

/** Tells whether the collection's model, if it has one, takes all rows as they are, whichever documents are stored.
 *  @param {Collection} collection @param {object[]} rows */
function needNothingOfModel(collection, rows) {
  if (!modelOf(collection)) return true;
  if (hasModelWithRules(collection) || needsOwnNumbers(collection) || holdsRounded(rows)) return false;
  return rows.every(completeTestOf(modelOf(collection)));
}

/** Sends an array of plain objects with distinct keys, and encodes each batch in one call. It stops at the first batch
 *  that is not stored whole, or lacks an id. It returns the ids before that batch, and the batch's results. The other
 *  rows then take the usual way.
 *  @param {Import} target @param {object[]} rows */
async function sendPlainRows({ path, sender }, rows) {
  const { count, characters } = BATCH_BY_KEY;
  const sent = { ids: /** @type {api.Id[]} */ ([]), results: /** @type {any[]} */ ([]) };
  const bodies = [];
  try {
    for (let start = 0; start < rows.length; start += count) bodies.push(stringify(rows.slice(start, start + count)));
  } catch {
    return sent; // The usual way names the document.
  }
  if (bodies.some(({ length }) => length > characters)) return sent;

  for (const encoded of bodies) {
    const results = new Array(Math.min(count, rows.length - sent.ids.length)).fill(undefined);
    await sender.write(path, encoded, results).catch((error) => {
      if (error instanceof CoracleError) {
        Object.assign(error.problem, { ids: rows.map((_, i) => sent.ids[i] ?? null), failures: [] });
      }
      throw error;
    });
    if (!results.every((result) => result.status < 300 && result !== LOST_SUCCESS)) return { ...sent, results };
    for (const { id } of results) sent.ids.push(id);
  }
  return sent;
}

/** Gives the lines the results of sendPlainRows(), so that no stored row is sent again.
 *  @param {Coracle} db @param {Collection} collection @param {Import} target @param {ImportLine[]} lines
 *  @param {Awaited<ReturnType<typeof sendPlainRows>>} sent */
async function continuePlainRows(db, collection, target, lines, { ids, results }) {
  for (const [i, id] of ids.entries()) Object.assign(lines[i], { id, result: { status: 200 } });
  const batch = lines.slice(ids.length, ids.length + results.length);
  for (const [i, line] of batch.entries()) {
    noteResult(line, results[i]);
    line.isInDoubt = line.result.status === 504;
    if (needsRetry(line)) line.result = undefined;
  }
  await recoverResults(db, collection, target, batch);
}

/** Returns the node's result for the key of each document: the status 200 with its id, 404, or a refusal.
 *  @param {Coracle} db @param {Collection} collection @param {Import} target @param {ImportKey} key
 *  @param {unknown[]} documents */
async function findIds(db, collection, target, key, documents) {
  const lines = documents.map((given, index) => {
    const line = newLine(index, undefined);
    try {
      const part = key.partOf(collection, newDocumentOf(given));
      line.text = stringify(part);
      key.note(line, part);
    } catch (error) {
      noteViolation(error, line, index);
    }
    return line;
  });
  for (const batch of batchesOfGroups(lines.filter(({ refusal, result }) => !refusal && !result), BATCH_OF_KEYS)) {
    await importLines(db, collection, lookupOf(collection, target), batch, target.options.signal);
  }
  return lines.map(({ refusal, result }) => refusal ?? result);
}

/** @param {Coracle} db @param {Collection} collection @param {Import} target @param {any} documents */
async function linesOfDocuments(db, collection, target, documents) {
  const { key, options: { existing } } = target;
  // A model treats a new document and a stored one differently. A generator may reuse its document, so each is copied.
  const mayKeepParts = hasModelWithRules(collection) || hasRoundedAny();
  const dependsOnStored = existing === 'merge' || (existing === 'replace' && mayKeepParts);
  const findsFirst = key && modelOf(collection) && (dependsOnStored || needsOwnNumbers(collection));
  const rows = findsFirst ? Array.from(documents, (given) => ({ ...newDocumentOf(given) })) : documents;
  const found = findsFirst ? await findIds(db, collection, target, key, rows) : [];
  return Array.from(rows, (given, index) => lineOf(collection, given, index, existing, key, found[index]));
}

/** Throws unless all lines are stored. @param {ImportLine[]} lines */
function idsOfStored(lines) {
  const failed = lines.filter((line) => !isStored(line));
  if (failed.length === 0) {
    const lost = lines.find(({ id }) => id === undefined);
    if (!lost) return lines.map(({ id }) => id);
    const detail = `addAll() has stored all documents, but cannot tell the id of the one at index ${lost.index}.`;
    throw withProgress(unknownOutcome(`${detail} A response was lost, and no document has its key any more.`), lines);
  }
  const { id, index, result } = failed[0];
  const first = id === undefined ? `has the index ${index}` : `is "${id}"`;
  const detail = `Of ${lines.length} documents, ${failed.length} are not stored. The first ${first}:`;
  const problem = { code: 'import_incomplete', detail, problem: result };
  throw withProgress(result.status === 409 ? new Conflict(problem) : new CoracleError(problem), lines);
}

/** @param {Coracle} db @param {Collection} collection @param {any} documents @param {api.AddAllOptions} [options] */
export async function importDocuments(db, collection, documents, options) {
  const checked = checkOptions(ADD_ALL, options);
  const { expiresIn, existing, by, timestamps, signal } = checked;
  if (typeof documents !== 'object' || !documents?.[Symbol.iterator]) {
    throw new TypeError(`addAll() has got ${describeValue(documents)}, but takes an array of documents.`);
  }
  const key = by === undefined ? undefined : new ImportKey(by);
  const path = collection.path + query({ expires_in: expiresIn, existing, by: key?.parameter, timestamps });
  const target = { path, sender: new ImportSender(db, signal), options: checked, key };

  const isPlain = key && Array.isArray(documents) && key.arePlainAndDistinct(documents);
  const isReady = isPlain && needNothingOfModel(collection, documents);
  const sent = isReady ? await sendPlainRows(target, documents) : undefined;
  if (sent && sent.ids.length === documents.length) return sent.ids;

  const lines = await linesOfDocuments(db, collection, target, documents);
  await checkAgainstStored(db, collection, lines, checked);
  if (lines.some(({ result }) => result)) throw withProgress(refusalOf(lines), lines);

  try {
    if (sent) await continuePlainRows(db, collection, target, lines, sent);
    await storeLines(db, collection, target, lines, signal);
  } catch (error) {
    throw error instanceof CoracleError ? withProgress(error, lines) : error;
  }
  return idsOfStored(lines);
}
