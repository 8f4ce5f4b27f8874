// The documents of a live list with their revisions, in the order of their ids.
//
// They lie in short blocks, so that a change moves only its neighbours. The revisions that a program gets must stay
// those of its documents, but a copy of them all would cost more than the rest of a change. So the program gets a view
// of the blocks, and a later change replaces the one block that it touches.

import { compareIds } from './window.js';

/** A block is never empty. With `isShown`, a view has its ids and revisions.
 *  @typedef {{ids: string[], revisions: number[], documents: unknown[], isShown?: boolean}} Block */

const BLOCK_MAX = 512;

/** Returns the first position whose id is not before `id`, or else the last one.
 *  @param {number} count @param {(position: number) => string} idAt @param {string} id */
function positionOfId(count, idAt, id) {
  let [low, high] = [0, count - 1];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareIds(idAt(middle), id) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns where the id is, or belongs. @param {Block[]} blocks @param {string} id */
function placeOfId(blocks, id) {
  const number = positionOfId(blocks.length, (i) => blocks[i].ids[blocks[i].ids.length - 1], id);
  const ids = blocks[number]?.ids ?? [];
  const at = positionOfId(ids.length + 1, (i) => ids[i], id);
  return { number, at, isFound: ids[at] === id };
}

/** @param {Block} block @param {number} [start] @param {number} [end] @returns {Block} */
const sliceOfBlock = ({ ids, revisions, documents }, start, end) => ({
  ids: ids.slice(start, end),
  revisions: revisions.slice(start, end),
  documents: documents.slice(start, end),
});

/** Returns a Map that gets its entries only when the program uses more than get() and has().
 *  @param {Block[]} blocks @returns {Map<string, number>} */
function viewOfRevisions(blocks) {
  /** @type {Map<string, number>} */
  const map = new Map();
  const filled = () => {
    for (const { ids, revisions } of blocks.splice(0)) ids.forEach((id, i) => map.set(id, revisions[i]));
    return map;
  };
  const get = (/** @type {string} */ id) => {
    if (blocks.length === 0 || typeof id !== 'string') return map.get(id);
    const { number, at, isFound } = placeOfId(blocks, id);
    return isFound ? blocks[number].revisions[at] : undefined;
  };
  // The console of Node.js looks behind a proxy.
  Object.defineProperty(map, Symbol.for('nodejs.util.inspect.custom'), { value: () => new Map(filled()) });
  return new Proxy(map, {
    get(_, name) {
      if (name === 'get') return get;
      if (name === 'has') return (/** @type {string} */ id) => get(id) !== undefined;
      const value = Reflect.get(name === 'size' ? filled() : map, name);
      const isMethod = typeof value === 'function' && name !== 'constructor' && name in Map.prototype;
      return isMethod ? value.bind(filled()) : value;
    },
  });
}

export class SortedDocuments {
  /** @type {Block[]} */
  #blocks = [];

  /** @param {string} id */
  has(id) {
    return placeOfId(this.#blocks, id).isFound;
  }

  /** Returns whether the documents have changed. @param {any[]} changes of the feed */
  apply(changes) {
    let hasChanged = false;
    for (const { id, document, revision, reset, dropped } of changes) {
      if (document) this.#set(id, document, revision);
      else if (reset || dropped) this.#blocks = [];
      else if (!this.#delete(id)) continue;
      hasChanged = true;
    }
    return hasChanged;
  }

  /** Returns the documents and their revisions. Later changes leave both alone.
   *  @returns {[any[], Map<string, number>]} */
  shown() {
    for (const block of this.#blocks) block.isShown = true;
    const documents = /** @type {unknown[]} */ ([]).concat(...this.#blocks.map((block) => block.documents));
    return [documents, viewOfRevisions([...this.#blocks])];
  }

  /** @param {string} id @param {unknown} document @param {number} revision */
  #set(id, document, revision) {
    const { number, at, isFound } = placeOfId(this.#blocks, id);
    const block = this.#changeable(number);
    block.ids.splice(at, Number(isFound), id);
    block.revisions.splice(at, Number(isFound), revision);
    block.documents.splice(at, Number(isFound), document);
    if (block.ids.length <= BLOCK_MAX) return;
    this.#blocks.splice(number, 1, sliceOfBlock(block, 0, BLOCK_MAX / 2), sliceOfBlock(block, BLOCK_MAX / 2));
  }

  /** Returns whether the list had the document. @param {string | undefined} id */
  #delete(id) {
    if (id === undefined) return false;
    const { number, at, isFound } = placeOfId(this.#blocks, id);
    if (!isFound) return false;
    const { ids, revisions, documents } = this.#changeable(number);
    for (const column of [ids, revisions, documents]) column.splice(at, 1);
    if (ids.length === 0) this.#blocks.splice(number, 1);
    return true;
  }

  /** @param {number} number of a block, or 0 in an empty list */
  #changeable(number) {
    const block = this.#blocks[number] ?? { ids: [], revisions: [], documents: [] };
    return (this.#blocks[number] = block.isShown ? sliceOfBlock(block) : block);
  }
}
