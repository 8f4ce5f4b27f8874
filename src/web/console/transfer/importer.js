// Many documents at once, in batches. A batch that was lost with its node is sent again, so each document
// has its id before, or a unique key by which the node finds it.

import { Mistake } from '../shared/json.js';
import { here } from '../shared/nodes.js';
import { ask, hasCode, isRefusal, mayHaveHappened, pathOf, pause } from '../shared/request.js';
import { queryText, withValue } from '../shared/route.js';
import { stored } from '../shared/stored.js';
import { Undo } from '../shared/undo_line.js';
import { IdCopies } from './id_copies.js';
import { ImportKey } from './import_key.js';
import { NewIds } from './new_ids.js';
import { Orphans } from './orphans.js';

const BATCH = 2000; // documents
const BATCH_TEXT = 1 << 20;
const TRIES = 10;
const PAUSE_MS = 500;
const FAULTS_MAX = 100; // that are shown
const REFUSED_PARTS = 1000;
const OUTCOME_UNKNOWN = 504;

export class Importer {
  /** @param {string} collection @param {Existing} existing @param {Pairs} conversion parameters of each request
   * @param {string | undefined} by the key
   * @param {import('./imported_rows.js').ImportedRows} imported by earlier runs; it gets the rows of this one too
   * @param {(progress: Progress) => void} onProgress */
  constructor(collection, existing, conversion, by, imported, onProgress) {
    this.imported = imported;
    this.isSkipped = imported.newTest();
    this.collection = collection;
    this.by = by;
    this.key = by ? new ImportKey(collection, by, conversion) : undefined;
    this.existing = existing;
    this.conversion = conversion;
    /** Of the first batch that has some. @type {string[]} */
    this.warnings = [];
    this.onProgress = onProgress;
    /** It makes all batches one change for `coracle undo`. */
    this.undo = new Undo(collection);
    this.earlierTotals = { created: 0, replaced: 0 };
    /** The revision of the preview's schema, or else of the first response. */
    this.fieldsSince = 0;
    /** @type {Progress} */
    this.progress = { share: 0, read: 0, created: 0, replaced: 0, unchanged: 0, skipped: 0, failed: 0, faults: [] };
    /** The refused ones, as a file that can be corrected and imported again. @type {BlobPart[]} */
    this.refused = [];
    this.ids = new NewIds();
    this.idCopies = new IdCopies(collection);
    this.orphans = new Orphans();
  }

  /** Makes this run a part of an earlier one's change, so that one undo takes back both. @param {Importer} earlier */
  continueFrom({ undo, totals }) {
    this.undo = undo;
    this.earlierTotals = totals;
  }

  /** What the whole change has stored. */
  get totals() {
    const { progress, earlierTotals: earlier } = this;
    return { created: earlier.created + progress.created, replaced: earlier.replaced + progress.replaced };
  }

  get path() {
    const query = withValue([['summary', 'true']], 'existing', this.existing === 'fail' ? '' : this.existing);
    return pathOf(this.collection) + queryText([...withValue(query, 'by', this.by), ...this.conversion]);
  }

  /** @param {Source} source @param {import('../shared/declarations.js').Declarations} declared as in the preview
   * @param {AbortSignal} cancel ends it after the batch that is on its way
   * @param {AbortSignal} closing ends it at once */
  async take(source, { isSerial, revision = 0 }, cancel, closing) {
    const { progress, orphans } = this;
    this.source = source;
    this.idCopies.field = source.idCopyField;
    this.fieldsSince = revision;
    if (isSerial && !this.key) await this.ids.reserve(this.collection, source, this.imported.newTest(), cancel);
    try {
      const documents = source.documents(cancel, (share) => (progress.share = share));
      await this.sendAll(documents, (item) => this.prepare(item, closing), cancel, closing);
      // A document with several references may need several rounds.
      for (let before = Infinity; orphans.waiting.length < before && !cancel.aborted; ) {
        before = orphans.waiting.length;
        await this.sendAll([orphans.take()], () => true, cancel, closing);
      }
    } finally {
      for (const { item, why } of orphans.waiting.sort((a, b) => a.item.number - b.item.number)) this.fail(item, why);
    }
  }

  /** @param {AsyncIterable<Item[]> | Item[][]} documents
   * @param {(item: Item) => boolean | Promise<boolean>} prepare false skips it
   * @param {AbortSignal} cancel @param {AbortSignal} closing */
  async sendAll(documents, prepare, cancel, closing) {
    /** @type {Item[]} */
    let batch = [];
    let length = 0;
    let sending = Promise.resolve(); // the batch before, while the next one is read
    const send = async () => {
      await sending;
      this.onProgress(this.progress);
      sending = this.send(batch, cancel, closing);
      sending.catch(() => {}); // told when it is waited for
      [batch, length] = [[], 0];
    };
    try {
      for await (const items of documents) {
        for (const item of items) {
          if (cancel.aborted) return;
          const isReady = prepare(item);
          if (isReady !== true && !(await isReady)) continue;
          batch.push(item);
          length += item.text.length;
          if (batch.length >= BATCH || length >= BATCH_TEXT) await send();
        }
      }
      if (!cancel.aborted) await send();
    } finally {
      await sending;
    }
  }

  /** Gives it its id, or checks its key. False: it is not to be sent.
   * @param {Item} item @param {AbortSignal} signal */
  prepare(item, signal) {
    this.progress.read++;
    if (this.isSkipped(item)) return this.skip(item, signal);
    if (item.refused) {
      this.fail(item, item.refused);
      return false;
    }
    try {
      item.text = this.source?.documentOf(item) ?? item.text;
      if (!this.key) this.ids.complete(item, () => this.imported.takeUnsureId(item));
      const repeated = this.key?.findRepeated(item, signal);
      return !repeated || repeated.then((earlier) => this.refuseRepeated(item, earlier));
    } catch (error) {
      this.fail(
        item,
        error instanceof Mistake ? `${error.message}, at character ${error.offset + 1}` : String(error),
      );
      return false;
    }
  }

  /** A later row with the same key must be refused, as it was in the earlier run.
   * @param {Item} item @param {AbortSignal} signal */
  skip(item, signal) {
    this.progress.skipped++;
    if (!this.key || item.refused) return false;
    item.text = this.source?.documentOf(item) ?? item.text;
    return this.key.findRepeated(item, signal)?.then(() => false) ?? false;
  }

  /** Returns true if the key is new after all. @param {Item} item @param {number | undefined} earlier */
  refuseRepeated(item, earlier) {
    if (earlier !== undefined) this.fail(item, `${this.source?.unit} ${earlier} has the same key`);
    return earlier === undefined;
  }

  /** @param {Item} item @param {string} why */
  fail(item, why) {
    const { progress, source } = this;
    progress.failed++;
    if (item.isUnsure) this.imported.addUnsure(item);
    if (progress.faults.length < FAULTS_MAX) progress.faults.push(`${source?.unit} ${item.number}: ${why}`);
    if (this.refused.length === 0) this.refused.push(source?.refusalHead() ?? '');
    this.refused.push(source?.refusal(item.source, why) ?? '');
    if (this.refused.length > REFUSED_PARTS) this.refused = [new Blob(this.refused)]; // which need not be in memory
  }

  /** @param {Item[]} items @param {AbortSignal} cancel @param {AbortSignal} closing */
  async send(items, cancel, closing) {
    let rest = items;
    try {
      for (let turn = 1; rest.length > 0; turn++) {
        const node = here();
        const answers = await this.post(rest, closing).catch((error) => {
          const isFinal = turn === TRIES || isRefusal(error) || hasCode(error, 'invalid_parameter');
          if (closing.aborted || cancel.aborted || isFinal) throw error;
          return undefined;
        });
        if (!answers || here() !== node || answers.some(({ status }) => status === OUTCOME_UNKNOWN)) {
          this.undo.change.isUnsure = true;
          for (const item of rest) item.isUnsure = true;
        }
        if (answers) rest = await this.note(rest, answers, turn === TRIES || cancel.aborted);
        if (rest.length > 0) await pause(PAUSE_MS);
      }
    } catch (error) {
      if (mayHaveHappened(error)) this.undo.change.isUnsure = true;
      for (const item of rest) this.imported.addUnsure(item);
      throw error;
    }
  }

  /** @param {Item[]} items @param {AbortSignal} signal @returns {Promise<any[]>} */
  async post(items, signal) {
    if (this.existing === 'merge') await this.idCopies.removeFromStored(items, signal);
    const { change } = this.undo;
    // A response that begins with a rejected line names no number. The revision of any stored document is one too.
    const headers = { 'Content-Type': 'application/x-ndjson', ...(change.number && { Prefer: 'return=minimal' }) };
    const body = new Blob([items.map(({ text }) => text).join('\n')]); // which takes less time than a text
    const request = { method: 'POST', headers, body, signal, change, attemptId: change.id };
    const response = await ask(this.path, { ...request, fieldsSince: this.fieldsSince });
    this.fieldsSince ||= Number(response.headers.get('Coracle-Revision'));
    const answers = (await response.text())
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
    if (!answers.at(-1)?.summary) throw new Error('The node\'s response to the import was cut off');
    const written = answers.find(({ revision, unchanged }) => revision && !unchanged);
    if (written && !change.number) Object.assign(change, { number: written.revision, time: new Date() });
    return answers.filter(({ status, summary }) => summary || status >= 300);
  }

  /** @param {Item} item @param {string} id
   * @param {boolean | undefined} equal the node's comparison, if the schema has completed the document */
  async isStored(item, id, equal) {
    return equal ?? (await stored(this.collection, id))?.text === item.text;
  }

  /** Counts what became of the documents. @param {Item[]} items @param {any[]} answers @param {boolean} isEnd
   * @returns {Promise<Item[]>} those that the cluster could not take now */
  async note(items, answers, isEnd) {
    const { created, replaced, unchanged = 0, warnings = [] } = answers.pop().summary;
    if (this.warnings.length === 0) this.warnings = warnings;
    this.progress.created += created;
    this.progress.replaced += replaced;
    this.progress.unchanged += unchanged;
    const again = [];
    const done = new Set(items);
    for (const answer of answers) {
      const { line, status, code, id, equal } = answer;
      const item = items[line - 1];
      done.delete(item);
      const detail = this.idCopies.detailOf(item, answer);
      const exists = code === 'document_exists' && !this.key;
      if ((status === 503 || status === OUTCOME_UNKNOWN) && !isEnd) again.push(item);
      else if (!isEnd && this.idCopies.removeFromRefused(item, answer)) again.push(item);
      else if (exists && item.isUnsure && (await this.isStored(item, id, equal))) {
        this.progress.created++;
        done.add(item);
      } else if (!this.orphans.keep(item, answer)) this.fail(item, exists ? `${id} exists already` : detail);
    }
    for (const item of done) this.imported.add(item);
    return again;
  }
}
