// Predicts which of its reads a transaction will change, from earlier transactions of the same function whose reads had
// the same shape. A wrong prediction costs only time.

/** @import { Read } from './snapshot.js' */

/** The keys of the reads that a transaction surely changes, of those that it may change, and of the others that its
 *  commit checks. All are empty if it only reads.
 *  @typedef {{sure: string[], possible: string[], checked: string[]}} Changes */

/** How many more transactions must write, and must change each read, until the client expects that again.
 *  @typedef {{untilWrites: number, untilChanges: number[]}} History */

/** A read's key, and those of the documents that it names. @typedef {{key: string, documents: string[]}} NamedRead */

const PREDICTED_REQUESTS_MAX = 4;
const PREDICTED_READS_MAX = 64; // of one request
const HISTORIES_MAX = 1024;
const RUNS_AFTER_MISS = 16; // So a function that often writes nothing does not wait.
const BY_IDS = 'id:in=';

/** Returns the keys of the documents that a read names. Ids that need escapes get keys that no write has.
 *  @param {string} key @param {Read & {where?: string[]}} read */
function documentKeys(key, { path, where, fields }) {
  if (path.includes('/')) return [key];
  if (fields || where?.length !== 1 || !where[0].startsWith(BY_IDS)) return [];
  return where[0].slice(BY_IDS.length).replaceAll('"', '').split(',').map((id) => `${path}/${id}`);
}

/** @param {number} left @param {boolean} hasHappened */
const countDown = (left, hasHappened) => (hasHappened ? Math.max(left - 1, 0) : RUNS_AFTER_MISS);

/** The predictions for one transaction. */
export class Predictor {
  #histories;
  #shape;
  /** @type {{shape: string, reads: NamedRead[]}[]} */
  #requests = [];

  /** @param {Map<string, History>} histories of the client, by shape @param {Function} [work] the program's function */
  constructor(histories, work) {
    this.#histories = histories;
    // Programs make a new closure for each call, so only the source identifies a function.
    this.#shape = typeof work === 'function' ? Function.prototype.toString.call(work) : '';
  }

  /** Returns nothing unless the transaction is expected to write.
   *  @param {Map<string, Read>} wanted the reads of its next request, by their keys @returns {Changes | undefined} */
  predict(wanted) {
    if (this.#requests.length >= PREDICTED_REQUESTS_MAX || wanted.size > PREDICTED_READS_MAX) return undefined;
    /** @type {NamedRead[]} */
    const reads = [];
    this.#shape += '\n';
    wanted.forEach((read, key) => {
      const withoutId = read.path.slice(0, read.path.indexOf('/') + 1) || read.path;
      this.#shape += ` ${withoutId}?${read.fields ?? ''}`;
      reads.push({ key, documents: documentKeys(key, read) });
    });
    this.#requests.push({ shape: this.#shape, reads });

    const history = this.#histories.get(this.#shape);
    if (!history || history.untilWrites > 0) return undefined;
    /** @type {Changes} */
    const changes = { sure: [], possible: [], checked: [] };
    reads.forEach(({ key, documents }, i) => {
      if (history.untilChanges[i] === 0) {
        changes.sure.push(...documents);
        changes.possible.push(key);
      } else {
        changes.checked.push(key, ...documents);
      }
    });
    return changes;
  }

  /** @param {Changes} changes of a run @param {boolean} wasSlow Then the next transaction gets no prediction. */
  learn({ sure, possible, checked }, wasSlow) {
    if (this.#requests.length === 0) return;
    const changed = new Set(sure);
    const writes = sure.length + possible.length + checked.length > 0;
    if (this.#histories.size > HISTORIES_MAX) this.#histories.clear();
    for (const { shape, reads } of this.#requests) {
      const last = this.#histories.get(shape);
      const untilChanges = reads.map(({ key, documents }, i) => {
        const isChanged = documents.length > 0 ? documents.every((each) => changed.has(each)) : possible.includes(key);
        return countDown(last?.untilChanges[i] ?? 0, isChanged);
      });
      const untilWrites = Math.max(countDown(last?.untilWrites ?? 0, writes), wasSlow ? 1 : 0);
      this.#histories.set(shape, { untilWrites, untilChanges });
    }
  }
}
