// Imports a file as one request. The node gives the ids, waits for parents, and rejects repeated keys. After a failure,
// the same body goes out again with the same idempotency key, and the node continues where it has stopped.

import { linesOf } from '../shared/feed.js';
import { Mistake, readDocument } from '../shared/json.js';
import { ask, newKey, pathOf, pause, Problem, write } from '../shared/request.js';
import { queryText, withValue } from '../shared/route.js';
import { Undo } from '../shared/undo_line.js';
import { hashOf } from './imported_rows.js';
import { uploadWith } from './upload.js';

const TRIES = 10;
const PAUSE_MS = 500;
const FAULTS_MAX = 100; // that are shown
const PART_CHARACTERS = 1 << 20;
// A browser reads nothing until it has sent the whole body, and a node waits if it has too many unread results.
const PREFERENCES = 'return=minimal, reasons=first';
const UNEXPLAINED = 'The node has rejected it too. Only the first rejected rows get a reason.';
const REASON_LOST = 'The node has rejected it, but the reason was lost with a response.';

/** Collects a text in blobs, which a browser keeps outside the page's memory. */
class LongText {
  /** @type {Blob[]} */
  parts = [];
  rest = '';

  /** @param {string} text */
  add(text) {
    this.rest += text;
    if (this.rest.length < PART_CHARACTERS) return;
    this.parts.push(new Blob([this.rest]));
    this.rest = '';
  }

  get blob() {
    return new Blob([...this.parts, this.rest]);
  }
}

/** Returns the document's id, or null. @param {string} text @throws {Mistake} */
function givenId(text) {
  let document;
  try {
    document = JSON.parse(text);
  } catch {
    document = undefined;
  }
  if (!document || typeof document !== 'object' || Array.isArray(document)) readDocument(text); // says what is wrong
  return document.id ?? null;
}

/** Whether the same request may get further. @param {unknown} error */
const isTemporary = (error) =>
  error instanceof Problem && ([0, 503, 504].includes(error.status) || error.code === 'idempotency_key_in_flight');

export class Importer {
  /** @param {string} collection @param {Source} source @param {Pairs} query the user's choices
   * @param {import('../shared/declarations.js').Declarations} declared as in the preview
   * @param {import('./imported_rows.js').ImportedRows} imported by earlier runs; it gets the rows of this one too */
  constructor(collection, source, query, declared, imported) {
    this.collection = collection;
    this.source = source;
    this.query = withValue([...query, ['file', source.format], ['summary', 'true']], 'id_copy', source.idCopyField);
    this.declared = declared;
    this.imported = imported;
    this.key = newKey();
    this.undo = new Undo(collection);

    /** Each document stands in the line that has its number, so the node's results and messages have those numbers. */
    this.body = new LongText();
    /** The number and the source of each row, for the file of rejected rows. */
    this.rows = new LongText();
    /** By number: the hashes of the rows that have neither an id nor a key. @type {number[]} */
    this.newRows = [];
    this.greatestId = 0;
    /** By number: why a row is not sent. @type {Map<number, string>} */
    this.unsent = new Map();
    /** By number: why the node has rejected a row. @type {Map<number, string>} */
    this.failures = new Map();

    /** @type {ImportCounts} */
    this.counts = { read: 0, created: 0, replaced: 0, unchanged: 0, skipped: 0, failed: 0 };
    /** The node may have stored rows, but has not sent its summary. */
    this.isInterrupted = false;
    /** @type {string[]} */
    this.warnings = [];
    /** The first failures, as sentences. @type {string[]} */
    this.faults = [];
    /** The rejected rows, as a file that can be corrected and imported again. */
    this.refused = new LongText();
  }

  /** How many rejected rows have had their results in lost responses. */
  get unknownFailures() {
    return this.counts.failed - this.unsent.size - this.failures.size;
  }

  get merges() {
    return this.query.some(([name, value]) => name === 'existing' && value === 'merge');
  }

  get hasKey() {
    return this.query.some(([name]) => name === 'by');
  }

  // ---- Making the body ----

  /** @param {AbortSignal} signal @param {(share: number) => void} onProgress */
  async read(signal, onProgress) {
    const isStored = this.imported.newTest();
    let last = 0;
    for await (const items of this.source.documents(signal, onProgress)) {
      signal.throwIfAborted();
      for (const item of items) {
        this.body.add(`${'\n'.repeat(item.number - last - 1)}${this.lineOf(item, isStored)}\n`);
        this.rows.add(`${JSON.stringify([item.number, item.source])}\n`);
        last = item.number;
      }
      this.counts.read += items.length;
    }
  }

  /** Returns '' for a row that is not to be sent. @param {Item} item @param {(hash: number) => boolean} isStored */
  lineOf(item, isStored) {
    let text, id;
    try {
      text = this.source.documentOf(item);
      id = givenId(text);
    } catch (error) {
      const why = error instanceof Mistake ? `${error.message}, at character ${error.offset + 1}` : String(error);
      this.unsent.set(item.number, why);
      return '';
    }

    const hash = id === null && !this.hasKey ? hashOf(item.source) : undefined;
    if (hash !== undefined && isStored(hash)) {
      this.counts.skipped++;
      return '';
    }
    if (item.refused) {
      this.unsent.set(item.number, item.refused);
      return '';
    }

    if (hash !== undefined) this.newRows[item.number] = hash;
    if (Number.isSafeInteger(Number(id))) this.greatestId = Math.max(this.greatestId, Number(id));
    return text;
  }

  // ---- Sending it ----

  /** Finds out what the import would do. @param {AbortSignal} signal @param {(share: number) => void} onProgress */
  async foretell(signal, onProgress) {
    await this.send([...this.query, ['dry_run', 'true']], { signal, send: uploadWith(onProgress) });
  }

  /** After an error, another call continues the import.
   * @param {AbortSignal} signal @param {(share: number) => void} onProgress */
  async store(signal, onProgress) {
    const { collection, greatestId, undo: { change } } = this;
    const hasNewRows = this.newRows.length > 0;
    // The node numbers rows as they come, so it might take an id that a later row gives.
    if (this.declared.isSerial && hasNewRows && greatestId > 0)
      await write('POST', `${pathOf(collection)}/ids/next?count=0&after=${greatestId}`);

    const request = { signal, send: uploadWith(onProgress), change, headers: { 'Idempotency-Key': this.key } };
    try {
      const { revision } = await this.send(this.query, request);
      if (revision && !change.number) Object.assign(change, { number: revision, time: new Date() });
      this.isInterrupted = false;
    } catch (error) {
      // Only a node's own refusal of the first attempt shows that nothing was stored.
      const isRefused = error instanceof Problem && error.code !== '' && error.status < 500;
      this.isInterrupted ||= !isRefused || change.isUnsure === true;
      change.isUnsure ||= this.isInterrupted;
      throw error;
    }

    const hashes = this.newRows.filter((_, number) => !this.failures.has(number));
    if (hashes.length > 0 && this.counts.created > 0) await this.imported.add(collection, hashes);
  }

  /** Repeats the request until its summary arrives, and returns that. @param {Pairs} query @param {Asking} request */
  async send(query, request) {
    const path = pathOf(this.collection) + queryText(query);
    const headers = { ...request.headers, 'Content-Type': 'application/x-ndjson', Prefer: PREFERENCES };
    const whole = { ...request, method: 'POST', headers, body: this.body.blob, fieldsSince: this.declared.revision };
    for (let turn = 1; ; turn++) {
      try {
        const summary = await this.readResults(await ask(path, whole));
        const { created, replaced, unchanged, failed, warnings = [] } = summary;
        Object.assign(this.counts, { created, replaced, unchanged, failed: failed + this.unsent.size });
        this.warnings = warnings;
        await this.collectRefused();
        return summary;
      } catch (error) {
        request.signal?.throwIfAborted();
        if (!isTemporary(error) || turn === TRIES) throw error;
        if (request.change) request.change.isUnsure = true;
      }
      await pause(PAUSE_MS);
    }
  }

  /** Notes the failed lines, and returns the summary. @param {Response} response */
  async readResults(response) {
    // A response that breaks off may end within a line, and a proxy's page has no results.
    const lines = (await response.text()).split('\n').slice(0, -1).filter((json) => json.startsWith('{"'));
    let cause = new Problem(0, 'The response to the import broke off.');
    for (const [n, json] of lines.entries()) {
      const result = JSON.parse(json);
      const { resumed, summary, line, status, code, id, detail } = result;
      if (n === 0) this.takeEarlierAttempts(resumed);
      for (const number of summary?.unexplained_lines ?? []) this.failures.set(number, UNEXPLAINED);
      if (summary) return summary;
      if (status >= 500) cause = new Problem(status, detail, result);
      const exists = code === 'document_exists' && !this.hasKey;
      if (status >= 400) this.failures.set(line, exists ? `${id} exists already` : detail);
    }
    throw cause;
  }

  /** An attempt answers all lines again that the cluster had not taken, also the one at which the last has stopped. Of
   * the others, it names the last rejected ones. @param {{lines?: number, failed_lines?: number[]}} [resumed] */
  takeEarlierAttempts({ lines = 0, failed_lines: failed = [] } = {}) {
    const { failures } = this;
    for (const line of failures.keys()) if (line > lines) failures.delete(line);
    for (const line of failed) if (!failures.has(line)) failures.set(line, REASON_LOST);
  }

  async collectRefused() {
    const { source, unsent, failures, faults, refused } = this;
    if (unsent.size + failures.size === 0) return;
    refused.add(source.refusalHead());
    for await (const json of linesOf(this.rows.blob.stream())) {
      const [number, row] = JSON.parse(json);
      const why = unsent.get(number) ?? failures.get(number);
      if (why === undefined) continue;
      if (faults.length < FAULTS_MAX) faults.push(`${source.unit} ${number}: ${why}`);
      refused.add(source.refusal(row, why));
    }
  }
}
