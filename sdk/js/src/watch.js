// One long poll tells all live lists, workers and waiting locks of a client when to look again.
//
// The poll carries only ids. Each reader fetches what it needs by itself, so readers may have different filters, and
// one reader's errors stay its own. Only a live list that has the poll to itself gets its documents with it.
//
// A live list fetches its changes if it holds one of the changed documents. For the other lists, one POST /v1/reads
// asks whether those documents match their filters. If over 100 documents change at once, all lists of the collection
// fetch their changes. Python's AsyncCoracle works in the same way. One poll covers up to 48 collections.

import { findCurrentNode } from './cluster.js';
import { query } from './encode.js';
import { FieldsSince } from './fields_since.js';
import { onAbort, pause, startTimer, stopTimer } from './time.js';

/** @import { Coracle } from './client.js' */

/** Something may have changed up to the position `to`, but nothing did until `from`. Without `to`, the poll has failed.
 *  `ids` has the changed documents if they are known and few, each with false if it is gone or cannot match.
 *  `changes` are those of the feed between the two positions, with the reader's filters and whole documents.
 *  @typedef {{from?: string, to?: string, ids?: Map<string, boolean>, changes?: any[]}} Notice */

const POLL_SECONDS = 5;
const NOTICE_IDS_MAX = 100;
const POLL_COLLECTIONS_MAX = 48; // so that the longest names fit into a URL

/** @type {WeakMap<Coracle, Poll[]>} */
const pollsOfClient = new WeakMap();

/** Follows one collection until it is closed. Its first notice says that it has begun. */
export class Watch {
  /** @type {Notice | undefined} */
  #notice;
  /** Is set while next() waits. @type {(() => void) | undefined} */
  wake;
  /** The reader can use the field `changes` of a notice. */
  takesChanges = false;
  #poll;

  /** Make a watch only after a request for the collection has succeeded, since a bad one makes the shared poll fail.
   *  @param {Coracle} db @param {string} collection
   *  @param {string[]} filters The reader's query parameters. They apply while no other reader needs more.
   *  @param {string} [id] The only document of interest. */
  constructor(db, collection, filters, id) {
    this.collection = String(collection);
    this.filters = filters;
    this.id = id;
    const polls = pollsOfClient.get(db) ?? [];
    pollsOfClient.set(db, polls);
    let poll = polls.find((each) => each.count(this.collection) > 0) ?? polls.find((each) => each.hasRoom());
    if (!poll) polls.push((poll = new Poll(db)));
    this.#poll = poll;
    poll.add(this);
  }

  /** Returns the notice of all changes since the last call, or nothing if there is none in time.
   *  @param {number} ms @param {AbortSignal} [signal] */
  async next(ms, signal) {
    if (!this.#notice && !signal?.aborted) {
      await new Promise((resolve) => {
        const wake = () => {
          stopTimer(timer);
          unlink?.();
          this.wake = undefined;
          resolve(undefined);
        };
        const timer = startTimer(wake, ms);
        const unlink = signal && onAbort(signal, wake);
        this.wake = wake;
        this.#poll.run();
      });
    }
    const notice = this.#notice;
    this.#notice = undefined;
    return notice;
  }

  /** @param {Notice} notice */
  notify({ from, to, ids, changes }) {
    const earlier = this.#notice;
    const all = earlier ? earlier.ids && ids && new Map([...earlier.ids, ...ids]) : ids;
    const isFew = all && all.size <= NOTICE_IDS_MAX;
    this.#notice = { from, to, ids: isFew ? all : undefined, changes };
    if (earlier) Object.assign(this.#notice, { from: earlier.from, changes: undefined });
    this.wake?.();
  }

  /** No other reader of the client follows the collection. */
  get isAlone() {
    return this.#poll.count(this.collection) === 1;
  }

  close() {
    this.#poll.remove(this);
  }
}

class Poll {
  #db;
  /** @type {Map<string, Set<Watch>>} */
  #watches = new Map();
  /** @type {string | undefined} */
  #position;
  /** @type {{collections: string[], filters: string[]} | undefined} */
  #request;
  /** It serves one request after another until it is aborted, since a new one is costly. */
  #controller = new AbortController();
  #isRunning = false;

  /** @param {Coracle} db */
  constructor(db) {
    this.#db = db;
  }

  /** @param {string} collection */
  count(collection) {
    return this.#watches.get(collection)?.size ?? 0;
  }

  hasRoom() {
    return this.#watches.size < POLL_COLLECTIONS_MAX;
  }

  /** @param {Watch} watch */
  add(watch) {
    this.#watches.set(watch.collection, (this.#watches.get(watch.collection) ?? new Set()).add(watch));
    if (this.#position) watch.notify({ to: this.#position });
    if (!this.#request) return;
    const { collections, filters } = this.#request;
    const isCovered = collections.includes(watch.collection) && ['', `${watch.filters}`].includes(`${filters}`);
    if (!isCovered) this.#controller.abort();
  }

  /** @param {Watch} watch */
  remove(watch) {
    const watches = this.#watches.get(watch.collection);
    if (watches?.delete(watch) && watches.size === 0) this.#watches.delete(watch.collection);
    if (this.#watches.size > 0) return;
    if (this.#request) this.#controller.abort();
    this.#position = undefined;
  }

  #all() {
    return [...this.#watches.values()].flatMap((watches) => [...watches]);
  }

  /** Polls for as long as a reader waits. */
  async run() {
    if (this.#isRunning) return;
    this.#isRunning = true;
    for (let isQuiet = false, all; (all = this.#all()).some(({ wake }) => wake); ) {
      const collections = [...this.#watches.keys()];
      const isUniform = collections.length === 1 && all.every(({ filters }) => `${filters}` === `${all[0].filters}`);
      if (this.#controller.signal.aborted) this.#controller = new AbortController();
      const { signal } = this.#controller;
      this.#request = { collections, filters: isUniform ? all[0].filters : [] };
      const sole = all.length === 1 && all[0].takesChanges ? all[0] : undefined;
      try {
        isQuiet = await this.#ask(collections, this.#request.filters, sole, isQuiet, signal);
      } catch {
        // Each reader now looks for itself, and so learns whether the error concerns it.
        await pause(250, signal);
        if (signal.aborted) continue;
        this.#position = undefined;
        for (const watch of this.#all()) watch.notify({});
      }
    }
    this.#request = undefined;
    this.#isRunning = false;
  }

  /** Returns whether the node has kept quiet for the whole time.
   *  @param {string[]} collections @param {string[]} filters
   *  @param {Watch | undefined} sole gets the documents @param {boolean} wasQuiet @param {AbortSignal} signal */
  async #ask(collections, filters, sole, wasQuiet, signal) {
    const from = this.#position;
    const once = { retrySeconds: 0, callerRepeats: true, signal };
    // A node that is cut off reports no changes, and no error either.
    if (wasQuiet) await findCurrentNode(this.#db, collections[0], { ...once, lane: 'poll' });
    const fields = sole ? undefined : 'id';
    const parameters = { collection: collections, since: from, fields, wait_ms: from ? POLL_SECONDS * 1000 : 0 };
    const headers = new FieldsSince(from && filters.length > 0 ? Number(from.split('-')[1]) : 0).headers();
    const options = { headers, attemptSeconds: this.#db.attemptSeconds + POLL_SECONDS, ...once };
    const { body } = await this.#db.request('GET', `/v1/changes${query(parameters, filters)}`, options);
    signal.throwIfAborted();
    this.#position = body.position;
    /** @type {Map<string, Map<any, boolean>>} */
    const changed = new Map();
    for (const { collection, id, document } of body.changes) {
      changed.set(collection, (changed.get(collection) ?? new Map()).set(id, Boolean(document)));
    }
    const concernsAll = !from || body.changes.some((/** @type {any} */ { reset }) => reset);
    for (const watch of this.#all()) {
      const ids = changed.get(watch.collection); // a dropped collection has no id
      const changes = watch === sole ? body.changes : undefined;
      if (concernsAll || ids?.has(undefined)) watch.notify({ from, to: body.position });
      else if (ids && (!watch.id || ids.has(watch.id))) watch.notify({ from, to: body.position, ids, changes });
    }
    return Boolean(from) && body.changes.length === 0;
  }
}
