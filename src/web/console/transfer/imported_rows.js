// The rows that earlier runs of an import have stored, so that the next run sends only the rest. Only rows without
// an id or a key are noted, since those would be stored twice.
//
// A row is known by a hash of its text in the file. So it is still known after other rows were corrected, and takes
// only eight bytes. Equal rows are counted, since a file may well have two.

import { askList } from '../shared/list.js';
import { stored } from '../shared/stored.js';

/** By collection. The user may have to close the dialog to mend what has failed. @type {Map<string, ImportedRows>} */
const unfinished = new Map();

/** Returns 53 bits, which a Number holds. @param {string} source */
export function hashOf(source) {
  let [high, low] = [source.length, 1];
  for (let at = 0; at < source.length; at++) {
    const unit = source.charCodeAt(at);
    high = Math.imul(high ^ unit, 0x9e3779b1);
    high ^= high >>> 15;
    low = Math.imul(low ^ unit, 0x85ebca6b);
    low ^= low >>> 13;
  }
  return (high >>> 11) * 2 ** 32 + (low >>> 0);
}

/** Returns the first position whose number is not less. @param {Float64Array} sorted @param {number} wanted */
function positionOf(sorted, wanted) {
  let [from, to] = [0, sorted.length];
  while (from < to) {
    const middle = (from + to) >>> 1;
    if (sorted[middle] < wanted) from = middle + 1;
    else to = middle;
  }
  return from;
}

export class ImportedRows {
  /** @param {string} name of the file; '' for pasted text */
  constructor(name) {
    this.name = name;
    /** Each run can be undone by itself. `someId` is the id of one of its rows.
     * @type {{hashes: number[], someId?: string}[]} */
    this.runs = [];
  }

  get count() {
    return this.runs.reduce((sum, { hashes }) => sum + hashes.length, 0);
  }

  /** Keeps the rows for the collection's next dialog if some are left.
   * @param {string} collection @param {boolean} isFinished */
  keep(collection, isFinished) {
    if (isFinished || !this.runs.some(({ someId }) => someId)) unfinished.delete(collection);
    else unfinished.set(collection, this);
  }

  /** Returns the rows of the collection's unfinished import, unless they were deleted or undone since.
   * @param {string} collection */
  static async recall(collection) {
    const rows = unfinished.get(collection);
    await rows?.forgetUndone(collection);
    return rows?.count ? rows : undefined;
  }

  /** Forgets the runs whose rows were deleted or undone since. Returns whether there are any.
   * @param {string} collection */
  async forgetUndone(collection) {
    const { runs } = this;
    const remain = await Promise.all(runs.map(({ someId }) => !someId || stored(collection, someId).catch(() => true)));
    this.runs = runs.filter((_, n) => remain[n]);
    return this.runs.length < runs.length;
  }

  /** Notes the rows that a run has just stored. Generated ids ascend, so the greatest one belongs to that run.
   * @param {string} collection @param {number[]} hashes */
  async add(collection, hashes) {
    /** @type {Pairs} */
    const query = [['sort', '-id'], ['limit', '1'], ['fields', 'id'], ['count', 'false']];
    const newest = await askList(collection, query, { isQuiet: true, isOptional: true }).catch(() => undefined);
    this.runs.push({ hashes, someId: JSON.parse(newest?.text ?? '[]')[0]?.id.toString() });
  }

  /** Returns a test for one pass over the file: whether the next row was stored before that pass began.
   * @returns {(hash: number) => boolean} */
  newTest() {
    if (this.count === 0) return () => false;
    const sorted = Float64Array.from(this.runs.flatMap(({ hashes }) => hashes)).sort();
    const found = new Uint32Array(sorted.length + 1); // how often, at the first position of each hash
    return (hash) => {
      const first = positionOf(sorted, hash);
      if (sorted[first + found[first]] !== hash) return false;
      found[first]++;
      return true;
    };
  }
}
