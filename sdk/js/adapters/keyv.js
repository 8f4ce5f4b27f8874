// A store for Keyv. Each entry is a document whose id is the namespace, a colon and the key.

import { isIn, prefix } from '../coracle.js';
import { repeatAfterFailover } from './repeat.js';

/** @import { Coracle } from '../coracle.js' */

/** `expires` is in milliseconds since 1970. The cluster deletes an entry a little later, since it counts whole seconds.
 *  @typedef {{id: string, key: string, value: any, expires?: number}} Entry */

const NAME_LENGTH_MAX = 250; // two of them fit into an id
const EXPIRY_SECONDS_MAX = 315_360_000;
const BATCH_KEYS = 1000;

/** Spells any string, even a malformed one, in characters that an id may have. @param {string} text */
const escapeName = (text) =>
  text.replace(/[^\w:.@-]/g, (unit) => `~${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);

/** @param {string} name */
const unescapeName = (name) => name.replace(/~(.{4})/g, (_, hex) => String.fromCharCode(parseInt(hex, 16)));

/** Replaces a long name by its digest. No escaped name begins with "~~". @param {string} name an escaped one */
async function shorten(name) {
  if (name.length <= NAME_LENGTH_MAX) return name;
  const digest = new Uint8Array(await crypto.subtle.digest('SHA-256', new TextEncoder().encode(name)));
  return `~~${Array.from(digest, (byte) => byte.toString(16).padStart(2, '0')).join('')}`;
}

/** The prefix has only one colon, so no namespace contains another. @param {string | undefined} namespace */
const prefixOf = async (namespace) => `${await shorten(escapeName(namespace ?? '').replaceAll(':', '~003a'))}:`;

/** @param {string | undefined} namespace @param {string} key */
const idOf = async (namespace, key) => (await prefixOf(namespace)) + (await shorten(escapeName(String(key))));

/** @param {Entry | undefined} entry @returns {entry is Entry} */
const isCurrent = (entry) => entry !== undefined && Date.now() <= (entry.expires ?? Infinity);

/** Limits how many requests are under way.
 *  @template T, R @param {T[]} items @param {(batch: T[]) => Promise<R[]>} run */
async function inBatches(items, run) {
  const results = [];
  for (let i = 0; i < items.length; i += BATCH_KEYS) results.push(...(await run(items.slice(i, i + BATCH_KEYS))));
  return results;
}

export class KeyvCoracle {
  /** Keyv sets this. @type {string | undefined} */
  namespace;
  /** Keyv 5 offers its iterator only if `url` has the name of a database that it knows. */
  opts = { dialect: 'coracle', url: 'iterable-like-etcd' };
  #entries;
  /** @type {((error: unknown) => void)[]} */
  #errorListeners = [];
  #reportsEachKey = false;

  /** @param {Coracle} db @param {{collection?: string}} [options] */
  constructor(db, { collection = 'keyv', ...others } = {}) {
    if (typeof db?.collection !== 'function') throw new TypeError('KeyvCoracle needs a client: new Coracle(nodes).');
    const [other] = Object.keys(others);
    if (other) throw new TypeError(`KeyvCoracle has no option "${other}". It has collection. Pass namespace and ttl to new Keyv().`);
    this.#entries = /** @type {import('../coracle.js').Collection<Entry>} */ (db.collection(collection));
  }

  /** Keyv 6 asks for this when it gets its store. Keyv 5 never does, and expects another result of deleteMany(). */
  get capabilities() {
    this.#reportsEachKey = true;
    return { expires: false };
  }

  /** @param {string} event @param {(error: unknown) => void} listener */
  on(event, listener) {
    if (event === 'error') this.#errorListeners.push(listener);
    return this;
  }

  /** @param {string} key */
  async get(key) {
    const entry = await this.#entries.get(await idOf(this.namespace, key)).catch((error) => {
      // Keyv 5 takes this error for a missing key. Those of all other calls it reports or throws itself.
      for (const listener of this.#errorListeners) listener(error);
      throw error;
    });
    return isCurrent(entry) ? entry.value : undefined;
  }

  /** @param {string[]} keys */
  async getMany(keys) {
    return (await this.#find(keys)).map((entry) => (isCurrent(entry) ? entry.value : undefined));
  }

  /** @param {string} key */
  async has(key) {
    return (await this.hasMany([key]))[0];
  }

  /** @param {string[]} keys */
  async hasMany(keys) {
    return (await this.#find(keys, ['id', 'expires'])).map(isCurrent);
  }

  /** @param {string[]} keys @param {(keyof Entry)[]} [fields] */
  #find(keys, fields) {
    const { namespace } = this;
    return inBatches(keys, async (batch) => {
      const ids = await Promise.all(batch.map((key) => idOf(namespace, key)));
      const found = await this.#entries.list({ id: isIn(ids) }, { fields }).toArray();
      const byId = new Map(found.map((entry) => [entry.id, entry]));
      return ids.map((id) => byId.get(id));
    });
  }

  /** @param {string} key @param {unknown} value @param {number} [ttl] in milliseconds */
  async set(key, value, ttl) {
    const expires = ttl && Number.isFinite(ttl) ? Math.floor(Date.now() + ttl) : undefined;
    const seconds = ttl ? Math.max(1, Math.ceil(ttl / 1000)) : Infinity;
    const options = seconds <= EXPIRY_SECONDS_MAX ? { expiresIn: seconds } : {};
    await this.#entries.put(await idOf(this.namespace, key), { key: escapeName(String(key)), value, expires }, options);
    return true;
  }

  /** @param {{key: string, value: unknown, ttl?: number}[]} entries */
  async setMany(entries) {
    // Writes that are under way together have no order, so only the last entry of a key is sent.
    const last = [...new Map(entries.map((entry) => [entry.key, entry])).values()];
    await inBatches(last, (batch) => Promise.all(batch.map(({ key, value, ttl }) => this.set(key, value, ttl))));
    return entries.map(() => true);
  }

  /** @param {string} key */
  async delete(key) {
    return this.#entries.delete(await idOf(this.namespace, key));
  }

  /** @param {string[]} keys */
  async deleteMany(keys) {
    const distinct = [...new Set(keys)];
    const existed = await inBatches(distinct, (batch) => Promise.all(batch.map((key) => this.delete(key))));
    const deleted = new Set(distinct.filter((_, i) => existed[i]));
    return this.#reportsEachKey ? keys.map((key) => deleted.has(key)) : existed.every(Boolean);
  }

  async clear() {
    const filter = { id: prefix(await prefixOf(this.namespace)) };
    await repeatAfterFailover(() => this.#entries.deleteAll(filter));
  }

  /** @param {string} [namespace] */
  async *iterator(namespace = this.namespace) {
    for await (const entry of this.#entries.list({ id: prefix(await prefixOf(namespace)) })) {
      if (isCurrent(entry)) yield [unescapeName(entry.key), entry.value];
    }
  }
}

export default KeyvCoracle;
