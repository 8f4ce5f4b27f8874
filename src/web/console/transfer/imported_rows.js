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
    /** The id of a row that was stored. @type {string | undefined} */
    this.someId = undefined;
    /** @type {number[]} */
    this.hashes = [];
  }

  /** Keeps the rows for the collection's next dialog if some are left.
   * @param {string} collection @param {boolean} isFinished */
  keep(collection, isFinished) {
    if (isFinished || this.someId === undefined) unfinished.delete(collection);
    else unfinished.set(collection, this);
  }

  /** Returns the rows of the collection's unfinished import, unless they were deleted or undone since.
   * @param {string} collection */
  static async recall(collection) {
    const rows = unfinished.get(collection);
    return rows?.someId && !(await rows.areGone(collection)) ? rows : undefined;
  }

  /** Tells whether the rows were deleted or undone since. @param {string} collection */
  async areGone(collection) {
    return this.someId !== undefined && !(await stored(collection, this.someId).catch(() => true));
  }

  /** @param {number} hash of a row that is stored */
  add(hash) {
    this.hashes.push(hash);
  }

  /** Generated ids ascend, so the greatest one belongs to the import that has just ended. @param {string} collection */
  async noteNewest(collection) {
    /** @type {Pairs} */
    const query = [['sort', '-id'], ['limit', '1'], ['fields', 'id'], ['count', 'false']];
    const newest = await askList(collection, query, { isQuiet: true, isOptional: true }).catch(() => undefined);
    this.someId = JSON.parse(newest?.text ?? '[]')[0]?.id.toString() ?? this.someId;
  }

  /** Returns a test for one pass over the file: whether the next row was stored before that pass began.
   * @returns {(hash: number) => boolean} */
  newTest() {
    if (this.hashes.length === 0) return () => false;
    const sorted = Float64Array.from(this.hashes).sort();
    const found = new Uint32Array(sorted.length + 1); // how often, at the first position of each hash
    return (hash) => {
      const first = positionOf(sorted, hash);
      if (sorted[first + found[first]] !== hash) return false;
      found[first]++;
      return true;
    };
  }
}
