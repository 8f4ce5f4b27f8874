// A read with onlyFields may return an array or an object without some of its parts. A patch that replaces such a value
// would remove the parts that the program has not seen, so it is refused.

import { isPosition, namesIn, operationsOfMerge, stepsOfPath } from './encode.js';
import { isPlainObject } from './options.js';

/** Tells how a field of onlyFields lies to the path of a value: it returns all of that value, a part, or nothing.
 *  @param {string[]} field @param {string[]} steps @returns {'all' | 'part' | undefined} */
function shareOf(field, steps) {
  if (field.every((step) => step === '*')) return 'all';
  if (steps.length === 0) return 'part';
  if (field[0] === '*' || field[0] === steps[0]) return shareOf(field.slice(1), steps.slice(1));
  // A name also looks into the elements of an array.
  return isPosition(steps[0]) && !isPosition(field[0]) ? shareOf(field, steps.slice(1)) : undefined;
}

/** Tells whether an operation stores an array or an object in place of another. An empty one holds nothing that was
 *  read, so it is meant to clear the field. Outside a merge, `add` inserts an element. @param {any} operation */
function replacesContainer({ op, path, value, merge }) {
  if (!(Array.isArray(value) || isPlainObject(value)) || Object.keys(value).length === 0) return false;
  if (typeof path !== 'string') return false; // The node reports that.
  return op === 'replace' || (op === 'add' && (merge !== undefined || !/\/(\d+|-)$/.test(path)));
}

export class PartialReads {
  /** By the paths of documents, the parameter `fields` of each read. @type {Map<string, Set<string>>} */
  #reads = new Map();

  /** @param {string} path @param {string} fields */
  noteRead(path, fields) {
    if (/[./]/.test(fields)) this.#reads.set(path, (this.#reads.get(path) ?? new Set()).add(fields));
  }

  /** @param {string} path @param {any} patch as it is sent */
  checkPatch(path, patch) {
    for (const read of this.#reads.get(path) ?? []) {
      const fields = namesIn(read).map(stepsOfPath);
      for (const operation of Array.isArray(patch) ? patch : operationsOfMerge(patch)) {
        if (!replacesContainer(operation ?? {})) continue;
        const steps = operation.path === '' ? [] : stepsOfPath(operation.path);
        const shares = fields.map((field) => shareOf(field, steps));
        if (!shares.includes('part') || shares.includes('all')) continue;
        const name = steps.join('.');
        throw new TypeError(
          `The patch of "${path}" replaces "${name}", of which onlyFields has read only a part, so it would remove ` +
            `the rest. Read all of "${name}", or patch single fields, and elements by their position.`,
        );
      }
    }
  }
}
