// Asks the leader for document locks, so that transactions which would conflict run one after another.
//
// - A retry locks the read that has conflicted.
// - A first run locks the reads of a kind that has recently conflicted in this client, if its function wrote the last
//   time. It shares the locks of the kinds that the function only checked then.
// - Each request for locks names all that the transaction wants. The commit releases them.
//
// Locks only save work: the commit's checks keep a transaction correct, with or without them.

import { fetchReads } from './matches.js';
import { backoffMs, now, pause } from './time.js';

/** @import { Coracle } from './client.js' */
/** @import { Options } from './request.js' */
/** @import { Read } from './snapshot.js' */

/** A function's last run that wrote: the kinds of reads that it changed, and how long it took.
 *  @typedef {{changed: Set<string>, runMs: number}} Habit */
/** What the transactions of one client share: when each kind of read and each path last conflicted, and the habits.
 *  @typedef {{conflictedAt: Map<string, number>, habits: Map<string, Habit>}} History */

const RECENT_CONFLICT_MS = 60_000; // as in the Python client
const HISTORY_MAX = 1024;
const LOCK_MS = 1000; // Locks last this long, plus twice the time of the last run.
const LOCK_MS_MAX = 10_000; // the node's limit for lock_ms
const WAIT_SECONDS = 5; // After this time, the leader answers without the locks.
const LOCKS_MAX = 256; // the node's limit for one transaction
const NAME_LENGTH_MAX = 1000;
const CONFLICTS_FOR_COLLECTION = 3;
const BY_IDS = 'id:in=';

/** @type {WeakMap<object, History>} */
const historyOfClients = new WeakMap();

/** Reads of one kind differ only in their ids or values. @param {Read & {where?: string[]}} read */
const kindOfRead = ({ path, where, fields }) =>
  `${path.split('/')[0]}?${where?.map((condition) => condition.split('=')[0]) ?? ''}&${fields ?? ''}`;

/** A read by ids locks its documents, and another query a name of its own. An id that needs escapes gets a name that
 *  other reads do not use, which costs only time. @param {string} key @param {Read & {where?: string[]}} read */
function namesOfRead(key, { path, where }) {
  if (path.includes('/') || key.length > NAME_LENGTH_MAX) return [path];
  if (where?.length !== 1 || !where[0].startsWith(BY_IDS)) return [`${path}/${key}`];
  return where[0].slice(BY_IDS.length).replaceAll('"', '').split(',').map((id) => `${path}/${id}`);
}

/** @template V @param {Map<string, V>} map @param {string} key @param {V} value */
function remember(map, key, value) {
  if (map.size >= HISTORY_MAX) map.clear();
  map.set(key, value);
}

/** The locks of one transaction across its runs. Call leave() at the end. */
export class DocumentLocks {
  #db;
  #signal;
  #work;
  #history;
  #deadline;
  /** Names the function together with its first reads. @type {string | undefined} */
  #habitKey;
  /** @type {Habit | undefined} */
  #habit;
  /** The locks that it wants. @type {Map<string, 'shared' | 'exclusive'>} */
  #modes = new Map();
  /** The next request must ask for them. */
  #mustAsk = false;
  /** The leader's number for the transaction, which keeps its place in the queues. @type {number | undefined} */
  #ticket;
  #mayHold = false;
  #wasGranted = false;
  #hasLeft = false;
  #conflicts = 0;
  #runBegan = now();
  #runMs = 0;

  /** @param {Coracle} db @param {AbortSignal} [signal] @param {Function} [work] the program's function */
  constructor(db, signal, work) {
    this.#history = historyOfClients.get(db) ?? { conflictedAt: new Map(), habits: new Map() };
    historyOfClients.set(db, this.#history);
    this.#db = db;
    this.#signal = signal;
    this.#work = work;
    this.#deadline = this.#runBegan + db.retrySeconds * 1000;
  }

  /** Chooses the locks for these reads. @param {Map<string, Read>} reads by their keys */
  beforeReads(reads) {
    if (this.#history.conflictedAt.size === 0) return;
    if (this.#habitKey === undefined) {
      // Programs make a new closure for each call, so only the source identifies a function.
      this.#habitKey = `${this.#work}${[...new Set(Array.from(reads.values(), kindOfRead))]}`;
      this.#habit = this.#history.habits.get(this.#habitKey);
      this.#runMs ||= this.#habit?.runMs ?? 0;
    }
    if (this.#habit) reads.forEach((read, key) => this.#wantIfBusy(key, read));
  }

  /** Like fetchReads(), but takes the chosen locks first. @param {Read[]} reads @param {Options} options */
  fetchReads(reads, options) {
    return this.#mustAsk ? this.#lockAndRead(reads, options) : fetchReads(this.#db, reads, options);
  }

  /** Takes the lock of a document that will be read and written, if it has recently conflicted. @param {string} path */
  async beforeUpdate(path) {
    if (this.#hasConflicted(path)) this.#want(path, 'exclusive');
    if (this.#mustAsk) await this.#lockAndRead([], { signal: this.#signal });
  }

  /** Notes what a finished run changes. @param {() => Read[] | undefined} changedReads none if it writes nothing */
  learn(changedReads) {
    if (this.#habitKey === undefined) return;
    const changed = changedReads();
    this.#habit = changed && { changed: new Set(changed.map(kindOfRead)), runMs: now() - this.#runBegan };
    if (this.#habit) remember(this.#history.habits, this.#habitKey, this.#habit);
    else this.#history.habits.delete(this.#habitKey);
  }

  /** Returns the preference by which a write releases the locks, if there are any. */
  unlockPreference() {
    if (!this.#mayHold) return undefined;
    this.#mayHold = false;
    return `unlock=${this.#ticket}`;
  }

  /** Chooses the locks of the next run. Returns false if the time is up.
   *  @param {string} changed the key of the read that has conflicted @param {Map<string, {read: Read}>} [seen] */
  async afterConflict(changed, seen = new Map()) {
    if (now() >= this.#deadline) return false;
    const read = seen.get(changed)?.read ?? { path: changed };
    this.#runMs = now() - this.#runBegan;
    for (const key of [kindOfRead(read), read.path]) remember(this.#history.conflictedAt, key, now());
    this.#wantIfBusy(changed, read);
    seen.forEach((each, key) => this.#wantIfBusy(key, each.read));
    // Queries with different filters can conflict too. They meet at the lock of their collection.
    if (++this.#conflicts >= CONFLICTS_FOR_COLLECTION) this.#want(read.path, 'exclusive');
    this.#mustAsk = true;

    // Without locks, as for a token that only reads, nothing else would spread the retries.
    if (this.#conflicts > 1 && !this.#wasGranted) await pause(backoffMs(this.#conflicts - 2), this.#signal);
    this.#signal?.throwIfAborted();
    this.#runBegan = now();
    return true;
  }

  /** Releases locks that no commit has released. They expire anyway, so this neither waits nor retries. */
  leave() {
    this.#hasLeft = true;
    if (!this.unlockPreference()) return;
    /** @type {Options} */
    const options = { body: { reads: [] }, lane: 'urgent', retrySeconds: 0, attemptSeconds: LOCK_MS / 1000 };
    this.#db.request('POST', `/v1/reads?lock=${this.#ticket}`, options).catch(() => {});
  }

  /** @param {string} key a kind of read, or a path */
  #hasConflicted(key) {
    return now() < (this.#history.conflictedAt.get(key) ?? -Infinity) + RECENT_CONFLICT_MS;
  }

  /** @param {string} key @param {Read} read */
  #wantIfBusy(key, read) {
    const kind = kindOfRead(read);
    if (!this.#hasConflicted(kind)) return;
    const mode = this.#habit && !this.#habit.changed.has(kind) ? 'shared' : 'exclusive';
    for (const name of namesOfRead(key, read)) this.#want(name, mode);
  }

  /** @param {string} name @param {'shared' | 'exclusive'} mode */
  #want(name, mode) {
    const earlier = this.#modes.get(name);
    if (earlier === mode || earlier === 'exclusive' || this.#modes.size === LOCKS_MAX) return;
    this.#modes.set(name, mode);
    this.#mustAsk = true;
  }

  /** @param {Read[]} reads @param {Options} options @returns {ReturnType<typeof fetchReads>} */
  async #lockAndRead(reads, options) {
    /** @type {{reads: Read[], exclusive: string[], shared: string[]}} */
    const body = { reads, exclusive: [], shared: [] };
    this.#modes.forEach((mode, name) => body[mode].push(name));
    this.#mustAsk = false;
    const lockMs = Math.round(Math.min(LOCK_MS + 2 * this.#runMs, LOCK_MS_MAX));
    const path = `/v1/reads?lock=${this.#ticket ?? 'new'}&lock_ms=${lockMs}`;
    // A holder must not wait for a place behind the transactions that wait for its locks.
    const lane = this.#mayHold ? 'poll' : 'lock';
    const attemptSeconds = this.#db.attemptSeconds + WAIT_SECONDS;
    const began = now();
    const { body: reply } = await this.#db.request('POST', path, { body, lane, attemptSeconds, ...options });

    this.#ticket = reply.lock;
    this.#wasGranted = reply.locked;
    this.#mayHold ||= reply.locked;
    this.#runBegan += now() - began;
    this.#deadline += now() - began;
    if (this.#hasLeft) this.leave(); // The function has not awaited this read.
    return reply;
  }
}
