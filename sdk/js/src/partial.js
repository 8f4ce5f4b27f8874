// A read with onlyFields may return the elements of an array without some of their fields. A patch replaces an array as
// a whole, so it would remove those fields if it stored such elements again.

import { isPosition } from './encode.js';
import { CoracleError } from './errors.js';
import { Change, parse, stringify } from './json.js';
import { fetchReads } from './matches.js';
import { isPlainObject } from './options.js';

/** @import { Coracle } from './client.js' */
/** @import { Overlay } from './writes.js' */

/** `text` is the document as it was returned.
 *  @typedef {{path: string, fields: string, text: string, overlay?: Overlay}} PartialRead */
/** @typedef {{read: PartialRead, steps: string[]}} ElementOrigin */

/** @param {any} value @returns {[string, any][]} */
const childrenOf = (value) => (Array.isArray(value) || isPlainObject(value) ? Object.entries(value) : []);

/** Elements may move, so all positions count as the same. @param {string[]} steps */
const starredPath = (steps) => steps.map((step) => (isPosition(step) ? '*' : step)).join('.');

/** Yields the objects that are elements of arrays, at any depth of a document or a merge patch, with their paths.
 *  @param {any} value @param {string[]} steps @returns {Generator<[object, string[]]>} */
function* elementsIn(value, steps, isElement = false) {
  if (isElement && isPlainObject(value)) yield [value, steps];
  if (value instanceof Change && value.operation.op === 'add') yield* elementsIn(value.operation.value, steps, true);
  if (typeof value?.toJSON === 'function') return;
  for (const [step, child] of childrenOf(value)) yield* elementsIn(child, [...steps, step], Array.isArray(value));
}

/** `add` inserts a single element, and so replaces none. @param {any} operation of a JSON patch */
function elementsInOperation(operation) {
  const steps = `${operation?.path}`.split('/').slice(1).map((s) => s.replaceAll('~1', '/').replaceAll('~0', '~'));
  const replaces = operation?.op === 'replace' || (operation?.op === 'add' && !isPosition(steps[steps.length - 1]));
  return replaces ? [...elementsIn(operation.value, steps, true)] : [];
}

/** Returns the paths of a value's fields. Elements of inner arrays are checked on their own.
 *  @param {unknown} value @returns {string[]} */
const fieldPathsOf = (value) =>
  childrenOf(isPlainObject(value) && value).flatMap(([name, child]) => [
    name,
    ...fieldPathsOf(child).map((path) => `${name}.${path}`),
  ]);

/** Returns a stored field that the element at `steps` has neither in the read nor in the patch.
 *  @param {any} part @param {any} whole @param {string[]} steps @param {string[]} patched */
function lostField(part, whole, steps, patched) {
  let [element, candidates] = [part, [whole]];
  for (const step of steps) {
    // If the read has left out elements, this one may be any of the stored ones.
    const isCut = (/** @type {unknown} */ stored) => Array.isArray(stored) && stored.length !== element.length;
    candidates = candidates.flatMap((stored) => (isCut(stored) ? stored : [stored?.[step]]));
    element = element[step];
  }
  const returned = fieldPathsOf(element);
  const lost = candidates
    .filter(isPlainObject)
    .map(fieldPathsOf)
    .filter((paths) => returned.every((path) => paths.includes(path)))
    .map((paths) => paths.find((path) => !returned.includes(path) && !patched.includes(path)));
  return lost.includes(undefined) ? undefined : lost[0];
}

export class PartialElements {
  /** @type {Map<object, ElementOrigin>} */
  #returned = new Map();
  /** @type {(ElementOrigin & {patched: string[]})[]} */
  #reused = [];

  get areReused() {
    return this.#reused.length > 0;
  }

  /** @param {string} path @param {string} fields @param {object} document @param {Overlay} [overlay] of the read */
  noteRead(path, fields, document, overlay) {
    if (!/[./]/.test(fields)) return;
    const read = { path, fields, text: stringify(document), overlay };
    for (const [element, steps] of elementsIn(document, [])) this.#returned.set(element, { read, steps });
  }

  /** @param {string} path @param {unknown} changes as the program gave them */
  notePatch(path, changes) {
    if (this.#returned.size === 0) return;
    const elements = Array.isArray(changes) ? changes.flatMap(elementsInOperation) : elementsIn(changes, []);
    for (const [element, steps] of elements) {
      const origin = this.#returned.get(element);
      if (origin?.read.path !== path || starredPath(origin.steps) !== starredPath(steps)) continue;
      this.#reused.push({ ...origin, patched: fieldPathsOf(element) });
    }
  }

  /** Throws if a patch would remove fields that the program has not seen.
   *  @param {Coracle} db @param {AbortSignal} [signal] */
  async check(db, signal) {
    for (const read of new Set(this.#reused.map((each) => each.read))) {
      const { path, fields, text, overlay } = read;
      let own = overlay?.find((each) => each.path === path);
      if (own?.writes) {
        const overlaid = { path, overlay: [own] };
        try {
          [own] = (await fetchReads(db, [overlaid], { signal })).results;
        } catch (error) {
          if (!(error instanceof CoracleError) || error.problem.overlay === undefined) throw error;
          continue; // The stored document has changed, which the commit will report.
        }
      }
      const reads = [{ path, fields }, { path }];
      const [part, whole] = own ? [{ document: parse(text) }, own] : (await fetchReads(db, reads, { signal })).results;
      if (stringify(part.document) !== text) continue; // The commit will report the conflict.
      for (const { steps, patched } of this.#reused.filter((each) => each.read === read)) {
        const lost = lostField(part.document, whole.document, steps, patched);
        if (lost === undefined) continue;
        throw new TypeError(
          `The patch of "${path}" would remove "${starredPath(steps)}.${lost}", which onlyFields has left out. ` +
            `Nothing was written. Read all of "${steps[0]}", or patch single elements by their position.`,
        );
      }
    }
  }
}
