// A store for Keyv. docs/reference/frameworks.md is its manual.

import type { Coracle } from '../coracle.js';

export interface KeyvCoracleOptions {
  /** The collection of the entries. The default is `keyv`. */
  collection?: string;
}

/** Give each Keyv a store of its own, since Keyv sets the store's namespace. Stores may share a client. They may also
 *  share a collection.
 *  - Any string is a key. A key and its value must fit into a document.
 *  - Listen for errors, with `cache.on('error', console.error)`. Keyv 5 reports a failed `get` as a missing key, unless
 *    you set `throwOnErrors`.
 *  - `clear` and `iterator` cover one namespace. `setMany`, `deleteMany` and `clear` are not atomic.
 *
 *  The store passes Keyv 5's test suite. It also works with Keyv 6. */
export class KeyvCoracle {
  constructor(db: Coracle, options?: KeyvCoracleOptions);
  namespace: string | undefined;
  opts: any;
  on(event: string, listener: (...values: any[]) => void): this;
  get(key: string): Promise<any>;
  getMany(keys: string[]): Promise<any[]>;
  has(key: string): Promise<boolean>;
  hasMany(keys: string[]): Promise<boolean[]>;
  /** `ttl` is in milliseconds. */
  set(key: string, value: unknown, ttl?: number): Promise<boolean>;
  /** Returns `true` for each entry. Keyv passes that on, although its own type says `void`. */
  setMany(entries: { key: string; value: unknown; ttl?: number }[]): Promise<any>;
  delete(key: string): Promise<boolean>;
  /** For Keyv 6, returns whether each key existed, and otherwise whether all did. */
  deleteMany(keys: string[]): Promise<any>;
  /** Deletes the entries of this store's namespace. */
  clear(): Promise<void>;
  iterator(namespace?: string): AsyncGenerator<[key: string, value: any], void>;
}

export default KeyvCoracle;
