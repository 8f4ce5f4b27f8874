// Knows which earlier reads, and which entries of an overlay, a request of a long transaction can leave out.
//
// A node gives hashes of what each result depends on, of what was written since the last confirmation, and of each
// entry of an overlay. Things that share no hash do not bear on each other. The client never interprets a hash. See
// docs/internals/clients.md.

import { shapeOfRead } from './matches.js';

/** @import { Overlay } from './writes.js' */

/** The field `dependencies` of a result. @typedef {{key: string, hashes: string[], overlay?: string[][]}} Hashes */

/** @param {Map<string, Set<string>>} sets @param {string[]} hashes @param {string} name */
function addForHashes(sets, hashes, name) {
  for (const hash of hashes) sets.set(hash, (sets.get(hash) ?? new Set()).add(name));
}

/** Reads are named as in Snapshot.seen. */
export class ReadDependencies {
  /** The reads that are unchanged unless a write has one of their hashes. @type {Set<string>} */
  omissible = new Set();
  /** A node hashes writes only for the keys in the request, so one read of each key is always sent.
   *  @type {Map<string, string>} */
  #readOfKey = new Map();
  /** @type {Map<string, Set<string>>} */
  #readsOfHash = new Map();
  /** The reads that a write has touched. They are always sent, since more writes are likely. @type {Set<string>} */
  #busy = new Set();

  /** Notes a confirmed result. @param {string} read @param {Hashes} [dependencies] */
  noteResult(read, dependencies) {
    this.omissible.delete(read);
    if (!dependencies) return;
    const { key, hashes } = dependencies;
    if (!this.#readOfKey.has(key)) this.#readOfKey.set(key, read);
    if (this.#readOfKey.get(key) === read || this.#busy.has(read)) return;
    this.omissible.add(read);
    addForHashes(this.#readsOfHash, hashes, read);
  }

  /** Returns the omissible reads that may have changed, or nothing if the response cannot tell.
   *  @param {{results: {dependencies?: Hashes}[], written?: string[]}} reply */
  noteWrites({ results, written }) {
    const keys = new Set(results.map(({ dependencies }) => dependencies?.key));
    if (!written || [...this.#readOfKey.keys()].some((key) => !keys.has(key))) {
      this.omissible.clear();
      this.#readOfKey.clear();
      this.#readsOfHash.clear();
      return undefined;
    }
    const touched = [];
    for (const hash of written) {
      for (const read of this.#readsOfHash.get(hash) ?? []) {
        this.#busy.add(read);
        if (this.omissible.delete(read)) touched.push(read);
      }
      this.#readsOfHash.delete(hash);
    }
    return touched;
  }
}

/** Entries are known by their identity. Their hashes hold while the stored documents and the schemas are unchanged. */
export class OverlayDependencies {
  /** By the shapes of the reads, since one shape mostly has one key.
   *  @type {Map<string, {key: string, entries: WeakSet<object>, pathsOfHash: Map<string, Set<string>>}>} */
  #shapes = new Map();

  /** @param {{path: string}} read @param {Overlay} overlay */
  unknownEntries(read, overlay) {
    const known = this.#shapes.get(shapeOfRead(read));
    return known ? overlay.filter((entry) => !known.entries.has(entry)) : overlay;
  }

  /** Returns the entries that were sent, and those that may bear on a result with these dependencies.
   *  @param {{path: string}} read @param {Overlay} overlay @param {Overlay} sent @param {Hashes} [dependencies] */
  neededEntries(read, overlay, sent, dependencies) {
    const known = this.#shapes.get(shapeOfRead(read));
    if (!known || known.key !== dependencies?.key) return overlay;
    const paths = new Set(sent.map(({ path }) => path));
    for (const hash of dependencies.hashes) for (const path of known.pathsOfHash.get(hash) ?? []) paths.add(path);
    return paths.size === sent.length ? sent : overlay.filter(({ path }) => paths.has(path));
  }

  /** The transaction's reads must cover the stored versions of the entries by now.
   *  @param {{path: string}} read @param {Overlay} sent @param {Hashes} [dependencies] */
  noteResult(read, sent, dependencies) {
    const shape = shapeOfRead(read);
    if (!dependencies?.overlay) {
      this.#shapes.delete(shape);
      return;
    }
    let known = this.#shapes.get(shape);
    if (known?.key !== dependencies.key) {
      known = { key: dependencies.key, entries: new WeakSet(), pathsOfHash: new Map() };
      this.#shapes.set(shape, known);
    }
    for (const [i, entry] of sent.entries()) {
      known.entries.add(entry);
      addForHashes(known.pathsOfHash, dependencies.overlay[i], entry.path);
    }
  }

  clear() {
    this.#shapes.clear();
  }
}
