// Tells a silent node from a slow call. A frozen process or a vanished host closes no connection, so its calls would
// wait a whole attempt.
//
// A client that knows several nodes sends a probe: GET /livez, without a token. All calls at a node share one probe.
// - When a call has waited 0.25 s, and its node has not responded to anything for 0.5 s, the client probes the node. So
//   a long poll costs two probes a second, and an idle client none.
// - When the probe has waited 0.25 s, the client probes the other nodes.
// - When it has waited 0.5 s, and another node has responded with a status below 500, the client repeats the calls
//   elsewhere, with the same keys and bytes. For one second, it ignores redirects to the silent node.
// - A call that cannot be repeated keeps waiting: a write with `retry: 'never'`, or a call whose `retrySeconds` are
//   over.
// - A silent node may only have paused, and perhaps no other node takes over. So the first time that the client moves a
//   call away from a silent node, it adds `attemptSeconds` to the call's `retrySeconds`.
// - A slow link must not look like silence. So before it leaves the silent node, the client also waits twice as long as
//   the other node took to answer. If the client has left silent nodes `n` times in the last 20 seconds, it waits
//   n * n * 0.5 s for a probe's response, instead of 0.5 s.
// - Before its first request to a node, the Python client gives the node one second to show that it is alive.

import { prepare } from './request.js';
import { environment, isNodeJs, nextTask, now, pause, startTimer, stopTimer } from './time.js';

/** @import { Attempt, Transport } from './request.js' */

const OVERDUE_MS = 250; // for a call, and for a probe
const QUIET_MS = 500; // a node that has responded within this time gets no probe
const PATIENCE_MS = 500;
const PROBE_EXTRA_MS = 2000; // a probe ends this long after the patience
const DEPARTURES_KEPT_MS = 20000;
const BROWSER_CONNECTIONS = 6;

/** How long a client waits for a probe. A client that leaves nodes again and again probably mistakes a slow link for
 *  silence, so it waits longer each time. */
export class Patience {
  /** @type {number[]} */
  #departures = [];

  noteDeparture() {
    this.#departures.push(now());
  }

  get ms() {
    this.#departures = this.#departures.filter((time) => now() < time + DEPARTURES_KEPT_MS);
    return PATIENCE_MS * Math.max(this.#departures.length, 1) ** 2;
  }
}

/** Watches the attempts at one node. They share one timer and one probe. */
export class Monitor {
  #node;
  #others;
  #patience;
  #moveTo;
  /** Each knows its index. A Set would cost a pipelined call much of its time. @type {Attempt[]} */
  #attempts = [];
  #heardAt = -Infinity;
  #busySince = 0;
  #timerAt = -Infinity;
  /** @type {any} */
  #timer;
  /** @type {AbortController | undefined} */
  #probing;

  /** @param {string} node @param {string[]} others @param {Patience} patience
   *  @param {(other: string) => void} moveTo is called when the node is silent */
  constructor(node, others, patience, moveTo) {
    this.#node = node;
    this.#others = others;
    this.#patience = patience;
    this.#moveTo = moveTo;
  }

  /** Returns a new attempt. It is abandoned if the node turns out to be silent before the time `leavesUntil`.
   *  @param {Transport} transport @param {number} leavesUntil @returns {Attempt | undefined} */
  add(transport, leavesUntil) {
    if (this.#others.length === 0) return undefined; // there is no node to turn to
    const attempt = { index: this.#attempts.length, leavesUntil, abandon: undefined, isLeft: false };
    if (this.#attempts.push(attempt) > 1) return attempt;
    this.#busySince = now();
    if (!isNodeJs || this.#timerAt <= this.#busySince) this.#checkIn(OVERDUE_MS, transport);
    return attempt;
  }

  /** @param {Attempt | undefined} attempt */
  remove(attempt) {
    if (!attempt || this.#attempts[attempt.index] !== attempt) return;
    const last = /** @type {Attempt} */ (this.#attempts.pop());
    if (last !== attempt) this.#attempts[(last.index = attempt.index)] = last;
    if (this.#attempts.length > 0) return;
    // A timer for each call is costly. But only in Node.js can one run on without keeping the program alive.
    if (!isNodeJs) stopTimer(this.#timer);
    this.#probing?.abort();
  }

  noteResponse() {
    this.#heardAt = now();
  }

  /** @param {number} ms @param {Transport} transport */
  #checkIn(ms, transport) {
    if (this.#attempts.length === 0) return;
    stopTimer(this.#timer);
    this.#timerAt = now() + ms;
    this.#timer = startTimer(() => this.#check(transport), ms);
    this.#timer.unref?.();
  }

  /** @param {Transport} transport */
  async #check(transport) {
    this.#timerAt = -Infinity;
    if (this.#attempts.length === 0) return undefined;
    const leftMs = Math.max(this.#busySince + OVERDUE_MS, this.#heardAt + QUIET_MS) - now();
    if (leftMs > 0) return this.#checkIn(leftMs, transport);
    // A browser would hold the probe back until one of the calls has ended.
    const hasNoConnection = environment.location && this.#attempts.length >= BROWSER_CONNECTIONS;
    const other = hasNoConnection ? undefined : await this.#findBetter(transport);
    if (!other) return this.#checkIn(OVERDUE_MS, transport);
    this.#patience.noteDeparture();
    this.#moveTo(other);
    const error = new Error('The node is silent, while another one responds.');
    for (const attempt of this.#attempts.splice(0)) {
      attempt.isLeft = now() < attempt.leavesUntil;
      if (attempt.isLeft) attempt.abandon?.(error);
    }
    return undefined;
  }

  /** Returns a node that responds, if this one does not. @param {Transport} transport */
  async #findBetter(transport) {
    const controller = (this.#probing = new AbortController());
    const { signal } = controller;
    const [began, patienceMs] = [now(), this.#patience.ms];
    const probeMs = patienceMs + PROBE_EXTRA_MS;
    const isSilent = () => !signal.aborted && this.#heardAt < began;
    const request = prepare('GET', '/livez', { lane: 'urgent' });
    const probe = (/** @type {string} */ url) => transport.send(url, request, probeMs / 1000, signal);
    const timer = startTimer(() => controller.abort(), probeMs);
    probe(this.#node).then(() => this.noteResponse(), () => {});
    try {
      await pause(OVERDUE_MS, signal);
      if (!isSilent()) return undefined;
      const askedAt = now();
      // A proxy says 502 for a node that is down.
      const ask = async (/** @type {string} */ url) => ((await probe(url)).status < 500 ? url : Promise.reject());
      const other = await Promise.any(this.#others.map(ask)).catch(() => undefined);
      // A slow link or a busy program delays both probes.
      await pause(Math.max(began + patienceMs - now(), 2 * (now() - askedAt)), signal);
      await nextTask(); // a busy program runs its timers before it reads
      return isSilent() ? other : undefined;
    } finally {
      stopTimer(timer);
      controller.abort();
      if (this.#probing === controller) this.#probing = undefined;
    }
  }
}
