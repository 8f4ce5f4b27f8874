// Lets the transactions of one client take turns where they conflict. docs/internals/clients.md has the terms.
//
// - A transaction enters lines at three moments. For an early turn, it enters those of the reads that it is expected to
//   change, or to check while the client is changing them. Before its commit, it enters those of the reads that it
//   changes. After a conflict, it enters the line of the read that has changed, and every existing line of its reads.
// - A list gets a line only after a conflict. If a list causes a transaction's third, sixth, ninth, ... conflict, the
//   transaction also waits in a line for the list's whole collection.
// - Transactions that only check a read share its line. When one of them gets its turn, the others start too.
// - Otherwise a line lets one transaction run at a time, and more while they leave the read's result unchanged. So one
//   change to a widely read document slows its readers only briefly.
// - A conflict is blamed on another process, unless the client itself wrote to that document or collection while the
//   transaction ran.
//
// Turns only save work: the commit's checks keep a transaction correct, with or without its turn. Nothing can deadlock,
// since a waiting transaction holds no turn, and all lines have the same order.

import { Predictor } from './predictions.js';
import { now, onAbort, pause, startTimer, stopTimer } from './time.js';

/** @import { Changes, History } from './predictions.js' */
/** @import { Lane, Options } from './request.js' */
/** @import { Read } from './snapshot.js' */

/** The keys of a turn's lines. It shares a line if it only checks that read.
 *  @typedef {Map<string, 'shared' | 'exclusive'>} Modes */

const TURN_MS = 1000; // A turn lasts this long, plus twice the time of the transaction's last run.
const TURN_MS_MAX = 10_000;
const TICK_MS = 5; // A tick lasts this long, plus twice the usual time of a commit.
const TICK_MS_MAX = 100;
const EARLY_TICKS = 3; // Unlike a clock, ticks hardly advance while the whole process is held up.
const SLOW_RUN_MS = 2; // A run of this time, plus that of three commits, makes its lines slow.
const LAST_COMMIT_WEIGHT = 0.125; // in the usual time of a commit
const LAST_COLLISION_WEIGHT = 0.03; // in the rate of collisions
const EARLY_COLLISION_RATE = 0.3; // Below this rate, early turns cost more time than the runs that they save.
const EARLY_WAITING_MAX = 32; // A prediction may be wrong, so it makes nobody wait behind a longer line.
const SHARERS_SEARCHED_MAX = 64; // So the start of a turn stays cheap in a long line.
const TURN_LANES = 8;
const WAITING_FOR_LANE = 2; // A shorter line is not worth a connection.
const FOREIGN_CONFLICT_MS = 1000; // So long after a conflict with another process, commits are expected to fail.
const PAUSE_RUNS_MAX = 64;
const PAUSE_MS_MAX = 250;
const URGENT_MS = 1000; // After this time of conflicts, a transaction skips most pauses.
const SKIPPED_PAUSES_MAX = 0.8;
const RECENT_WRITES_MAX = 4096;

/** Clients share their connections, and so these. @type {Lane[]} */
const freeLanes = Array.from({ length: TURN_LANES }, (_, i) => /** @type {Lane} */ (`turn ${i}`));

/** In most lines a transaction is alone. @param {Turn[]} turns @param {Turn} turn */
function removeTurn(turns, turn) {
  if (turns.length === 1) turns.pop();
  else turns.splice(turns.indexOf(turn), 1);
}

/** The transactions that contend for one read. */
class Line {
  /** The oldest is first. @type {Turn[]} */
  waiting = [];
  /** @type {Turn[]} */
  running = [];
  /** So many of the running ones share the line. */
  sharing = 0;
  /** How many may run at once without sharing. It grows while they do not change the read's result. */
  width = 1;
  /** The etag that the last successful transaction has read. @type {unknown} */
  etag;
  succeededAt = 0;
  succeededTick = 0;
  /** Its turns are so long that a transaction which only checks the read can commit between two changes. */
  isSlow = false;
  /** @type {Lane | undefined} */
  lane;

  /** @param {string} key */
  constructor(key) {
    this.key = key;
  }
}

/** What the transactions of one client share. */
class Contention {
  /** @type {Map<string, Line>} */
  lines = new Map();
  /** When the client has last committed a write to each document and collection. @type {Map<string, number>} */
  writtenAt = new Map();
  /** @type {Map<string, History>} */
  histories = new Map();
  /** These wait or run only because of a prediction. @type {Set<Turn>} */
  early = new Set();
  /** The share of the recent commits that have waited for the client's other transactions, or conflicted with them. */
  collisionRate = 0;
  foreignConflictAt = -Infinity;
  commitMs = 0;
  tick = 0;
  /** @type {ReturnType<typeof startTimer> | undefined} */
  tickTimer;

  get hasForeignConflicts() {
    return now() < this.foreignConflictAt + FOREIGN_CONFLICT_MS;
  }

  get tickMs() {
    return Math.min(TICK_MS + 2 * this.commitMs, TICK_MS_MAX);
  }

  /** @param {string} key */
  lineOf(key) {
    let line = this.lines.get(key);
    if (!line) this.lines.set(key, (line = new Line(key)));
    return line;
  }

  /** @param {Line} line */
  remove(line) {
    this.lines.delete(line.key);
    if (line.lane) freeLanes.push(line.lane);
    line.lane = undefined;
  }
}

/** @type {WeakMap<object, Contention>} */
const contentionOfClients = new WeakMap();
let lastTicket = 0;

/** The state of one transaction across its runs. Call leave() at the end. */
export class Turn {
  #all;
  #predictor;
  #signal;
  #deadline;
  #ticket = ++lastTicket;
  /** The lines in which it waits or runs. @type {Line[]} */
  #lines = [];
  /** Those of its last turn, even if that has expired. @type {Modes} */
  #modes = new Map();
  /** The reads that its last complete run has only checked. @type {string[]} */
  #checked = [];
  #mayBeEarly;
  #isRunning = false;
  #takesLane = false;
  /** Its next reads must follow the commits in this lane. @type {Lane | undefined} */
  #readLane;
  /** Its commit is under way in this lane's pipeline. @type {Lane | undefined} */
  #commitLane;
  /** The tick in which it has begun to wait or to run. */
  #tick = 0;
  /** Ends its wait. @type {((value?: unknown) => void) | undefined} */
  #wake;
  /** @type {ReturnType<typeof startTimer> | undefined} */
  #timer;
  #runBegan = now();
  #runMs = 0;
  #conflicts = 0;
  #hasCollided = false;
  #lostMs = 0; // in runs that have conflicted, and in pauses

  /** @param {{retrySeconds: number}} db @param {AbortSignal} [signal] @param {Function} [work] the program's */
  constructor(db, signal, work) {
    this.#all = contentionOfClients.get(db) ?? new Contention();
    contentionOfClients.set(db, this.#all);
    this.#predictor = new Predictor(this.#all.histories, work);
    this.#mayBeEarly = this.#all.collisionRate >= EARLY_COLLISION_RATE;
    this.#signal = signal;
    this.#deadline = this.#runBegan + db.retrySeconds * 1000;
  }

  /** For tests: whether the client has any line left. */
  get isContended() {
    return this.#all.lines.size > 0;
  }

  /** Takes an early turn in the first run, if the transaction is expected to write and to collide. With `takesLane`,
   *  the caller sends the reads with the returned options.
   *  @param {Map<string, Read>} reads by their keys @returns {Promise<Options | undefined>} */
  async beforeReads(reads, { takesLane = false } = {}) {
    const changes = this.#mayBeEarly && this.#predictor.predict(reads);
    const modes = changes && this.#modesFor(changes);
    if (!modes) return undefined;
    for (const key of modes.keys()) {
      const waiting = this.#all.lines.get(key)?.waiting.length ?? 0;
      if (waiting >= EARLY_WAITING_MAX && !this.#modes.has(key)) return undefined;
    }
    this.#takesLane = takesLane;
    this.#all.early.add(this);
    Turn.#tickSoon(this.#all);
    if (this.#extend(modes)) return undefined;
    await this.#take(modes);
    return this.#readLane && { lane: this.#readLane };
  }

  /** Comes before a commit with these Changes. Returns true if it had to wait, so that its reads are outdated.
   *  @param {string[]} sure @param {string[]} possible @param {string[]} checked */
  async giveWay(sure, possible = [], checked = []) {
    this.#endRun();
    this.#checked = checked;
    this.#predictor.learn({ sure, possible, checked }, this.#runMs > EARLY_TICKS * this.#all.tickMs);
    const modes = this.#modesFor({ sure, possible, checked: [] });
    if (!modes) return false;
    // A finished run is worth more than a prediction. But where others wait, the run is probably outdated.
    for (const key of sure) {
      const line = this.#all.lines.get(key);
      if (line?.waiting.length === 0) for (const other of [...line.running]) other.#cancelIfEarly();
    }
    return !this.#extend(modes) && this.#take(modes);
  }

  /** Returns the options with which a commit lets the next transactions send their reads right behind it.
   *  @returns {Options | undefined} */
  commitOptions() {
    if (!this.#isRunning || this.#all.hasForeignConflicts) return undefined;
    const longest = this.#lines.reduce((a, b) => (b.waiting.length > a.waiting.length ? b : a));
    if (longest.waiting.length >= WAITING_FOR_LANE) longest.lane ??= freeLanes.pop();
    const { lane } = longest;
    if (!lane) return undefined;
    const onPipelined = () => {
      this.#commitLane = lane;
      this.#startNext([...this.#lines]);
    };
    return { lane, onPipelined };
  }

  /** Waits until the next run may begin. Returns false if the time is up.
   *  @param {string} changed the read that has conflicted @param {string[]} keys all reads of the run
   *  @param {string} path the document or collection of `changed` */
  async afterConflict(changed, keys = [], path = changed) {
    if (now() >= this.#deadline) return false;
    // The first run may have ended before the reads for which it has waited.
    /** @type {Modes} */
    const modes = new Map(this.#all.early.has(this) ? this.#modes : []);
    this.#endRun();
    this.#lostMs += this.#runMs;
    this.#all.lineOf(changed).width = 1;
    for (const key of [changed, ...keys]) {
      if (this.#all.lines.has(key)) modes.set(key, this.#checked.includes(key) ? 'shared' : 'exclusive');
    }
    // Lists with different filters can conflict too. They meet in the line of their collection.
    const isWider = ++this.#conflicts % 3 === 0 && path !== changed;
    if (isWider) modes.set(path, 'exclusive');

    const isOwnConflict = (this.#all.writtenAt.get(path) ?? -1) >= this.#runBegan;
    if (isOwnConflict) this.#hasCollided = true;
    else this.#all.foreignConflictAt = now();
    const isKept = (/** @type {Line} */ line) => line.running.length === 1 && modes.has(line.key);
    const keepsTurn = modes.size === this.#lines.length && this.#lines.every(isKept);
    const hasWaited = !keepsTurn && (await this.#take(modes));
    if (!hasWaited && !isWider && !isOwnConflict) await this.#pause();
    this.#signal?.throwIfAborted();
    this.#runBegan = now();
    return true;
  }

  /** @param {(key: string) => unknown} [etagOf] @param {Iterable<string>} paths that the commit has written */
  succeed(etagOf, paths = this.#modes.keys()) {
    const all = this.#all;
    const time = now();
    if (all.writtenAt.size > RECENT_WRITES_MAX) all.writtenAt.clear();
    for (const path of paths) all.writtenAt.set(path, time);
    if (!this.#isRunning) return;
    all.commitMs += (time - this.#runBegan - this.#runMs - all.commitMs) * LAST_COMMIT_WEIGHT;
    all.collisionRate += (Number(this.#hasCollided) - all.collisionRate) * LAST_COLLISION_WEIGHT;
    for (const line of this.#lines) {
      line.succeededAt = time;
      line.succeededTick = all.tick;
      if (this.#shares(line)) continue;
      const etag = etagOf?.(line.key);
      line.width = etag !== undefined && etag === line.etag ? line.width + 1 : 1;
      line.etag = etag;
      line.isSlow = this.#runMs > SLOW_RUN_MS + 3 * all.commitMs;
    }
  }

  leave() {
    this.#mayBeEarly = false;
    this.#all.early.delete(this);
    if (this.#lines.length > 0) this.#moveTo(new Map());
    this.#wake?.();
    if (this.#all.early.size > 0) return;
    stopTimer(this.#all.tickTimer);
    this.#all.tickTimer = undefined;
  }

  /** Returns its modes together with those for these Changes, or nothing if it needs no further turn.
   *  @param {Changes} changes */
  #modesFor({ sure, possible, checked }) {
    const { lines, writtenAt } = this.#all;
    const changed = sure.concat(possible.filter((key) => lines.has(key)));
    const exclusive = changed.filter((key) => this.#modes.get(key) !== 'exclusive');
    const isBusy = (/** @type {string} */ key) => (lines.has(key) ? !lines.get(key)?.isSlow : writtenAt.has(key));
    const shared = checked.filter((key) => isBusy(key) && !this.#modes.has(key));
    if (exclusive.length + shared.length === 0 || now() >= this.#deadline) return undefined;
    const modes = new Map(this.#modes);
    for (const key of shared) modes.set(key, 'shared');
    for (const key of exclusive) modes.set(key, 'exclusive');
    return modes;
  }

  /** An early turn becomes an ordinary one. A read that nothing awaits may still be waiting for it. */
  #endRun() {
    this.#runMs = now() - this.#runBegan;
    this.#mayBeEarly = this.#takesLane = false;
    this.#commitLane = undefined;
    if (!this.#isRunning) this.#cancelIfEarly();
    else if (this.#all.early.delete(this)) this.#expireLater();
  }

  /** The transaction goes on as if there had been no prediction. */
  #cancelIfEarly() {
    if (this.#all.early.has(this)) this.leave();
  }

  /** The longer its lines have moved while it waited, the longer they may stand still. Otherwise one slow commit would
   *  dissolve a long line. */
  #isStalled() {
    const successes = this.#isRunning ? [] : this.#lines.map((line) => line.succeededTick);
    const movedTick = Math.max(this.#tick, ...successes);
    return this.#all.tick - movedTick >= EARLY_TICKS + (movedTick - this.#tick) / 2;
  }

  /** Cancels the early turns that run for too long, or wait in lines that stand still. @param {Contention} all */
  static #tickSoon(all) {
    if (all.tickTimer || all.early.size === 0) return;
    all.tickTimer = startTimer(() => {
      all.tick++;
      for (const turn of [...all.early].filter((each) => each.#isStalled()).reverse()) {
        for (const line of turn.#lines) line.isSlow = true;
        turn.leave();
      }
      all.tickTimer = undefined;
      Turn.#tickSoon(all);
    }, all.tickMs);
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

  /** Adds lines to a running turn, if nobody is in them. @param {Modes} modes which include its own */
  #extend(modes) {
    if (!this.#isRunning) return false;
    const added = [...modes.keys()].filter((key) => modes.get(key) !== this.#modes.get(key));
    if (added.some((key) => this.#all.lines.has(key))) return false;
    this.#modes = modes;
    for (const line of added.map((key) => this.#all.lineOf(key))) {
      this.#lines.push(line);
      this.#runIn(line);
    }
    return true;
  }

  /** Returns whether it had to wait. @param {Modes} modes */
  async #take(modes) {
    this.#moveTo(modes);
    if (this.#isRunning) return false;
    this.#hasCollided = true;
    const lines = this.#lines;
    const signal = this.#signal;
    const isEarly = this.#all.early.has(this);
    const began = now();
    signal?.throwIfAborted();
    const unlink = signal && onAbort(signal, () => this.#wake?.());
    await new Promise((resolve) => (this.#wake = resolve));
    unlink?.();
    signal?.throwIfAborted();
    this.#runBegan = now();
    // An ordinary wait counts from when the line has stopped making progress, and an early one not at all.
    this.#deadline += isEarly ? this.#runBegan - began : Math.max(0, ...lines.map((line) => line.succeededAt - began));
    return true;
  }

  /** Leaves its lines, enters these, and starts every transaction whose turn has come. @param {Modes} modes */
  #moveTo(modes) {
    stopTimer(this.#timer);
    for (const line of this.#lines) {
      removeTurn(this.#isRunning ? line.running : line.waiting, this);
      if (this.#isRunning && line.sharing > 0 && this.#shares(line)) line.sharing--;
    }
    const changed = this.#lines.slice();
    this.#lines = [];
    for (const key of modes.keys()) {
      const line = this.#all.lineOf(key);
      this.#waitIn(line);
      this.#lines.push(line);
      changed.push(line);
    }
    this.#modes = modes;
    this.#isRunning = false;
    this.#tick = this.#all.tick;
    this.#readLane = undefined;
    this.#startNext(changed);
  }

  /** @param {Line} line */
  #waitIn({ waiting }) {
    let position = waiting.length;
    while (position > 0 && waiting[position - 1].#ticket > this.#ticket) position--;
    if (position === waiting.length) waiting.push(this);
    else waiting.splice(position, 0, this);
  }

  /** @param {Line[]} changed the lines in which a turn may have come */
  #startNext(changed) {
    /** One transaction is often first in many of these lines, and is examined only once. @type {Turn | undefined} */
    let blocked;
    for (const line of changed) {
      const first = line.waiting.at(0);
      if (!first) {
        if (line.running.length === 0) this.#all.remove(line);
      } else if (first === blocked || first.#lines.some((each) => each.waiting[0] !== first) || !first.#fits()) {
        blocked = first;
      } else {
        blocked = undefined;
        first.#start(changed);
        for (const each of first.#lines) {
          if (each.waiting.length > 0 && first.#shares(each)) Turn.#startSharers(each, changed);
        }
      }
    }
  }

  /** Starts the others that share a line along with its first. They pass only lines whose first must wait for this one
   *  anyway, so the oldest transaction is never passed. @param {Line} line @param {Line[]} changed */
  static #startSharers(line, changed) {
    for (const turn of line.waiting.slice(0, SHARERS_SEARCHED_MAX)) {
      const mayPass = (/** @type {Line} */ each) => each.waiting[0].#modes.has(line.key);
      if (turn.#shares(line) && turn.#lines.every(mayPass) && turn.#fits()) turn.#start(changed);
    }
  }

  /** @param {Line} line */
  #shares(line) {
    return this.#modes.get(line.key) === 'shared';
  }

  /** Returns the running transactions that leave it no room in its lines. */
  #blockers() {
    const blockers = [];
    for (const line of this.#lines) {
      if (line.running.length === 0) continue;
      const shares = this.#shares(line);
      if (line.running.length - (shares ? line.sharing : 0) < line.width) continue;
      for (const other of line.running) if (!shares || !other.#shares(line)) blockers.push(other);
    }
    return blockers;
  }

  /** It need not wait for commits if they are all in one pipeline, where its reads can follow them. */
  #fits() {
    const blockers = this.#blockers();
    if (blockers.length === 0) return true;
    const lane = blockers[0].#commitLane;
    return this.#takesLane && lane !== undefined && blockers.every((other) => other.#commitLane === lane);
  }

  /** @param {Line[]} changed gets the lines in which another transaction may now be first */
  #start(changed) {
    const blocker = this.#blockers().at(0);
    this.#readLane = blocker && blocker.#commitLane;
    for (const line of this.#lines) {
      removeTurn(line.waiting, this);
      this.#runIn(line);
      changed.push(line);
    }
    this.#isRunning = true;
    this.#tick = this.#all.tick;
    if (!this.#all.early.has(this)) this.#expireLater();
    this.#wake?.();
  }

  /** @param {Line} line */
  #runIn(line) {
    line.running.push(this);
    if (this.#shares(line)) line.sharing++;
  }

  #expireLater() {
    this.#timer = startTimer(() => this.#expire(), Math.min(TURN_MS + 2 * this.#runMs, TURN_MS_MAX));
  }

  /** The function is stuck, or waits for a nested transaction. Two others take its place, since they may be so too. */
  #expire() {
    const modes = this.#modes;
    for (const line of this.#lines) line.width++;
    this.leave();
    this.#modes = modes; // So it does not wait for these lines again before its commit.
    this.#ticket = ++lastTicket;
  }
}
