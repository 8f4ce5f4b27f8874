// The documents of an import whose parent may come later in the same file. They are tried again at its end.

import { read } from '../shared/json.js';

const TEXT_MAX = 64 << 20; // characters that are kept in memory

/** `why` is the node's refusal. @typedef {{item: Item, parentId: string, why: string}} Orphan */

/** @param {Item} item */
function idOf({ text }) {
  const id = read(text).members?.get('id');
  return id?.text ?? id?.source;
}

export class Orphans {
  constructor() {
    /** @type {Orphan[]} */
    this.waiting = [];
    this.length = 0;
  }

  /** Keeps a refused document if its parent belongs to the same collection, and there is room.
   * @param {Item} item @param {any} result its line in the node's response */
  keep(item, { code, reference, other_id: parentId, detail }) {
    if (code !== 'reference_missing' || reference?.to !== reference?.collection || this.length > TEXT_MAX) return false;
    this.waiting.push({ item, parentId, why: detail });
    this.length += item.text.length;
    return true;
  }

  /** Removes all documents, and returns them with parents first. So a chain of any length needs one round. */
  take() {
    const byId = new Map(this.waiting.map((orphan) => [idOf(orphan.item), orphan]));
    const rest = new Set(this.waiting);
    const ordered = this.waiting.flatMap((first) => {
      const ancestors = [];
      /** @type {Orphan | undefined} */
      let orphan = first;
      for (; orphan && rest.delete(orphan); orphan = byId.get(orphan.parentId)) ancestors.push(orphan.item);
      return ancestors.reverse();
    });
    this.waiting = [];
    this.length = 0;
    return ordered;
  }
}
