// Remembers which collections are tables, and which of those have serial ids. This knowledge may be a minute old.

import { findCurrentNode } from './cluster.js';
import { segment } from './encode.js';
import { CoracleError, Unavailable } from './errors.js';
import { isDeclinedByNode } from './failures.js';
import { now, onAbort } from './time.js';

/** @import { Coracle } from './client.js' */

const SCHEMA_LIST_MS = 60_000;
const NEEDED_NAMES_MAX = 1000; // Further names cause no request of their own.
const HIDDEN_PATH_TRIES = 3;

/** Returns the response's JSON, which may still be a proxy's own. Returns undefined if a proxy hides the path, or if
 *  the node refuses the read.
 *  @param {Coracle} db @param {string} collection that the token may read @param {'GET' | 'POST'} method
 *  @param {string} path @param {{body?: unknown, signal?: AbortSignal}} options @returns {Promise<any>} */
export async function readUnlessHidden(db, collection, method, path, { body, signal }) {
  for (let tries = 0; tries < HIDDEN_PATH_TRIES; tries++) {
    try {
      const reply = await db.request(method, path, { body, lane: 'read', raw: true, mayBeHidden: true, signal });
      return JSON.parse(reply.body);
    } catch (error) {
      if (error instanceof SyntaxError) return undefined; // such as for a site's start page
      if (!(error instanceof CoracleError) || isDeclinedByNode(error.cause)) throw error;
      if (!(error instanceof Unavailable)) return undefined;
    }
    // A lost node looks the same. So the path counts as hidden only if it keeps failing while a read gets through.
    await findCurrentNode(db, collection, { raw: true, signal }).catch((error) => {
      if (!(error instanceof CoracleError) || error instanceof Unavailable) throw error;
    });
  }
  return undefined;
}

/** Returns undefined if a proxy hides the list, or if the node refuses it.
 *  @param {Coracle} db @param {string} collection @param {AbortSignal} [signal]
 *  @returns {Promise<{collection: string, table?: true, serial?: true}[] | undefined>} */
async function listSchemas(db, collection, signal) {
  const rows = await readUnlessHidden(db, collection, 'GET', '/v1/schemas', { signal });
  return Array.isArray(rows) && rows.every((row) => typeof row?.collection === 'string') ? rows : undefined;
}

/** Collections are named as in a path. */
export class SchemaKinds {
  #db;
  /** The tables, and whether their ids are serial. @type {Map<string, boolean>} */
  #tables = new Map();
  /** The collections that calls have asked for. @type {Set<string>} */
  #needed = new Set();
  #expires = -Infinity;
  /** The newest request, while it is under way. It never rejects. @type {Promise<void> | undefined} */
  #loading;

  /** @param {Coracle} db */
  constructor(db) {
    this.#db = db;
  }

  /** @param {string} collection */
  isTable(collection) {
    return this.#tables.has(collection);
  }

  /** @param {string} collection */
  hasSerialIds(collection) {
    return this.#tables.get(collection) === true;
  }

  /** Asks a node if one of the collections is new here, or if the last answer is old.
   *  @param {string[]} collections @param {AbortSignal} [signal] */
  async load(collections, signal) {
    if (collections.length === 0) return;
    const { size } = this.#needed;
    if (size < NEEDED_NAMES_MAX) for (const collection of collections) this.#needed.add(collection);
    if (this.#needed.size === size && now() < this.#expires) return this.#awaitLoading(signal);

    this.#expires = now() + SCHEMA_LIST_MS;
    const request = this.#fetch(collections[0], signal);
    const loading = request.catch(() => this.expire());
    this.#loading = loading;
    await loading;
    if (this.#loading === loading) this.#loading = undefined;
    return request;
  }

  /** Makes the next call ask again. */
  expire() {
    this.#expires = -Infinity;
  }

  /** @param {string} name of a collection that has given serial ids */
  noteSerialIds(name) {
    this.#tables.set(segment(name), true);
  }

  /** @param {string} needed a collection @param {AbortSignal} [signal] */
  async #fetch(needed, signal) {
    const schemas = await listSchemas(this.#db, needed, signal);
    if (!schemas) return;
    const tables = schemas.filter(({ table }) => table);
    this.#tables = new Map(tables.map((row) => [segment(row.collection), Boolean(row.serial)]));
  }

  /** Waits for another call's request. @param {AbortSignal} [signal] */
  async #awaitLoading(signal) {
    const loading = this.#loading;
    if (!loading) return;
    signal?.throwIfAborted();
    await new Promise((resolve, reject) => {
      const unlink = signal && onAbort(signal, () => reject(signal.reason));
      loading.then(unlink).then(resolve);
    });
  }
}

/** @type {WeakMap<Coracle, SchemaKinds>} */
const kindsOfClients = new WeakMap();

/** @param {Coracle} db */
export function schemaKindsOf(db) {
  let kinds = kindsOfClients.get(db);
  if (!kinds) {
    kinds = new SchemaKinds(db);
    kindsOfClients.set(db, kinds);
  }
  return kinds;
}
