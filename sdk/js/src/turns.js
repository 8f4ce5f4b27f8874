// Lets the transactions of one client take turns where they conflict. docs/internals/clients.md has the rules.
//
// Turns only save work: the commit's checks keep a transaction correct, with or without its turn. Nothing can deadlock,
// since a waiting transaction holds no turn, and all lines have the same order.

import { now, onAbort, pause, startTimer, stopTimer } from './time.js';

const TURN_MS = 1000; // A turn lasts this long, plus twice the time of the transaction's last run.
const TURN_MS_MAX = 10_000;
const PAUSE_RUNS_MAX = 64;
const PAUSE_MS_MAX = 250;
const URGENT_MS = 1000; // After this time of conflicts, a transaction skips most pauses.
const SKIPPED_PAUSES_MAX = 0.8;
const RECENT_WRITES_MAX = 4096;

/** The transactions that contend for one read. */
class Line {
  /** The oldest is first. @type {Turn[]} */
  waiting = [];
  running = 0;
  /** How many may run at once. It grows while they do not change the read's result. */
  width = 1;
  /** The etag that the last successful transaction has read. @type {unknown} */
  etag;
  succeededAt = 0;
  /** The running transaction whose commit is changing the result. @type {Turn | undefined} */
  changer;

  /** @param {string} key */
  constructor(key) {
    this.key = key;
  }
}

/** A client's lines by their keys, and when it has last committed a write to each document and collection.
 *  @type {WeakMap<object, {lines: Map<string, Line>, writtenAt: Map<string, number>}>} */
const contentionOfClients = new WeakMap();
let lastTicket = 0;

/** The state of one transaction across its runs. Call leave() at the end. */
export class Turn {
  #all;
  #writtenAt;
  #signal;
  #deadline;
  #ticket = ++lastTicket;
  /** The lines in which it waits or runs. @type {Line[]} */
  #lines = [];
  /** The keys of its last turn, even if that has expired. @type {string[]} */
  #keys = [];
  #isRunning = false;
  #wake = () => {};
  /** @type {ReturnType<typeof startTimer> | undefined} */
  #timer;
  #runBegan = now();
  #runMs = 0;
  #conflicts = 0;
  #lostMs = 0; // in runs that have conflicted, and in pauses

  /** @param {{retrySeconds: number}} db @param {AbortSignal} [signal] */
  constructor(db, signal) {
    const contention = contentionOfClients.get(db) ?? { lines: new Map(), writtenAt: new Map() };
    contentionOfClients.set(db, contention);
    this.#all = contention.lines;
    this.#writtenAt = contention.writtenAt;
    this.#signal = signal;
    this.#deadline = this.#runBegan + db.retrySeconds * 1000;
  }

  /** For tests: whether the client has any line left. */
  get isContended() {
    return this.#all.size > 0;
  }

  /** Comes before a commit that may change these reads. Returns true if it had to wait, so that they are outdated.
   *  @param {string[]} keys that it surely changes, which get a line at once
   *  @param {string[]} others that it may change
   *  @param {string[]} checked that it only checks, which fails behind a commit that is changing them */
  async giveWay(keys, others = [], checked = []) {
    this.#endChange();
    const contended = others.filter((key) => this.#all.has(key));
    const changing = [...keys, ...contended, ...checked].filter((key) => this.#all.get(key)?.changer);
    const wanted = new Set([...this.#keys, ...keys, ...contended, ...changing]);
    if ((wanted.size > this.#keys.length || changing.length > 0) && now() < this.#deadline) {
      this.#runMs = now() - this.#runBegan;
      for (const key of changing) this.#lineOf(key).width = 1;
      if (await this.#take([...wanted])) return true;
    }
    const changed = new Set(keys);
    for (const line of this.#lines) if (changed.has(line.key)) line.changer = this;
    return false;
  }

  /** Waits until the next run may begin. Returns false if the time is up.
   *  @param {string} changed the read that has conflicted @param {string[]} keys all reads of the run
   *  @param {string} path the document or collection of `changed` */
  async afterConflict(changed, keys = [], path = changed) {
    if (now() >= this.#deadline) return false;
    this.#endChange();
    this.#runMs = now() - this.#runBegan;
    this.#lostMs += this.#runMs;
    // Lists with different filters can conflict too. They meet in the line of their collection.
    const isWider = ++this.#conflicts % 3 === 0 && path !== changed;
    this.#lineOf(changed).width = 1;
    const wanted = new Set([changed, ...keys.filter((key) => this.#all.has(key)), ...(isWider ? [path] : [])]);
    const isOwnConflict = (this.#writtenAt.get(path) ?? -1) >= this.#runBegan;
    const hasWaited = await this.#take([...wanted]);
    if (!hasWaited && !isWider && !isOwnConflict) await this.#pause();
    this.#signal?.throwIfAborted();
    this.#runBegan = now();
    return true;
  }

  /** @param {(key: string) => unknown} [etagOf] @param {Iterable<string>} paths that the commit has written */
  succeed(etagOf, paths = this.#keys) {
    const time = now();
    if (this.#writtenAt.size > RECENT_WRITES_MAX) this.#writtenAt.clear();
    for (const path of paths) this.#writtenAt.set(path, time);
    for (const line of this.#lines) {
      const etag = etagOf?.(line.key);
      line.width = etag !== undefined && etag === line.etag ? line.width + 1 : 1;
      line.etag = etag;
      line.succeededAt = time;
    }
  }

  leave() {
    if (this.#lines.length > 0) this.#moveTo([]);
  }

  /** The conflict came from another process. A run that follows its refusal at once has the best chance, since it
   *  begins together with the winner's next one. */
  async #pause() {
    if (this.#conflicts === 1 || Math.random() < Math.min(this.#lostMs / URGENT_MS, SKIPPED_PAUSES_MAX)) return;
    const runs = Math.min(4 ** this.#conflicts, PAUSE_RUNS_MAX);
    const ms = Math.min(runs * this.#runMs, PAUSE_MS_MAX) * (0.5 + Math.random());
    this.#lostMs += ms;
    await pause(ms, this.#signal);
  }

  /** Returns whether it had to wait. @param {string[]} keys */
  async #take(keys) {
    const [lines, began, signal] = [keys.map((key) => this.#lineOf(key)), now(), this.#signal];
    const isOwn = (/** @type {Line} */ line) => line.running === 1 && this.#lines.includes(line);
    this.#keys = keys;
    if (lines.length !== this.#lines.length || !lines.every(isOwn)) this.#moveTo(lines);
    if (this.#isRunning) return false;
    signal?.throwIfAborted();
    const unlink = signal && onAbort(signal, () => this.#wake());
    await new Promise((resolve) => (this.#wake = () => resolve(undefined)));
    unlink?.();
    signal?.throwIfAborted();
    // The wait counts only from when the line has stopped making progress.
    this.#deadline += Math.max(0, ...lines.map((line) => line.succeededAt - began));
    this.#runBegan = now();
    return true;
  }

  #endChange() {
    for (const line of this.#lines) if (line.changer === this) line.changer = undefined;
  }

  /** @param {string} key @returns {Line} */
  #lineOf(key) {
    if (!this.#all.has(key)) this.#all.set(key, new Line(key));
    return this.#all.get(key);
  }

  /** Leaves its lines, enters these, and starts every transaction whose turn has come. @param {Line[]} lines */
  #moveTo(lines) {
    stopTimer(this.#timer);
    this.#endChange();
    for (const line of this.#lines) {
      if (this.#isRunning) line.running--;
      else line.waiting.splice(line.waiting.indexOf(this), 1);
    }
    for (const { waiting } of lines) {
      let position = waiting.length;
      while (position > 0 && waiting[position - 1].#ticket > this.#ticket) position--;
      waiting.splice(position, 0, this);
    }
    const changed = [...this.#lines, ...lines];
    [this.#lines, this.#isRunning] = [lines, false];
    for (const line of changed) {
      const [first] = line.waiting;
      if (!first) {
        if (line.running === 0) this.#all.delete(line.key);
      } else if (first.#lines.every((each) => each.waiting[0] === first && each.running < each.width)) {
        first.#start();
        changed.push(...first.#lines);
      }
    }
  }

  #start() {
    for (const line of this.#lines) {
      line.waiting.shift();
      line.running++;
    }
    this.#isRunning = true;
    this.#timer = startTimer(() => this.#expire(), Math.min(TURN_MS + 2 * this.#runMs, TURN_MS_MAX));
    this.#wake();
  }

  /** The function is stuck, or waits for a nested transaction. Two others take its place, since they may be so too. */
  #expire() {
    for (const line of this.#lines) line.width++;
    this.leave();
    this.#ticket = ++lastTicket;
  }
}
