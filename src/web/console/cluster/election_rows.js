// Turns an episode's events into the rows of its diagram, in causal order.
//
// The contest comes first: binding the port, and voting. A message stands where it was sent: below all that its sender
// had done or received before. Steps 4 to 7 follow. The leader's handshakes with different followers do not depend on
// each other, so they share four rows. Step 8 shows the result.
//
// One side's event is enough to prove a message, so the messages of a dead node are drawn too.

import { causeOf, isAboutFollower } from './election.js';
import { ACTIONS, PORT } from './election_steps.js';

const KINDS = Object.keys(ACTIONS);
const HANDSHAKE = /** @type {const} */ (['step_4', 'step_5', 'step_6', 'step_7']);

/** The follower, if the event is part of a handshake with this leader. A former leader may still answer an ACCEPT, even
 * that of its successor. @param {TermEvent} event @param {string} leader */
function followerOf(event, leader) {
  const { name, node, peer } = event;
  if (!HANDSHAKE.some((step) => step === name)) return null;
  if (node === leader) return isAboutFollower(event, peer) ? peer : null;
  return (peer ?? leader) === leader ? node : null;
}

/** A voter finds the port in use at once, but logs that only after it has voted. Moves the event back to its step 1.
 * @param {TermEvent[]} log of one node */
function inOrderOfOccurrence(log) {
  /** @type {TermEvent[]} */
  const ordered = [];
  for (const event of log) {
    const last = ordered.findLastIndex(({ name }) => name !== 'voted' && name !== 'following');
    const isDelayed = describe(event)?.[0] === 'taken' && ordered[last]?.name === 'step_1';
    ordered.splice(isDelayed ? last + 1 : ordered.length, 0, event);
  }
  return ordered;
}

/** Steps 1 to 3 are arrows only where the nodes compete for one port.
 * @param {TermEvent} event @returns {[kind: ActionKind, from: string, to?: string] | undefined} */
function describeBinding({ name, node, text }) {
  if (name === 'step_1') return text.includes('--peers') ? ['bindOwn', node] : ['bind', node, PORT];
  if (name === 'step_3') return text.includes('is taken') ? ['taken', PORT, node] : ['yields', node];
  if (text.includes('bound the election address')) return ['bound', PORT, node];
  if (text.includes('created the new cluster')) return ['founds', node];
  if (text.includes('won the vote')) return ['leads', node];
  return /--peers|asking for votes/.test(text) ? ['first', node] : undefined;
}

/** The action that an event of the contest proves.
 * @param {TermEvent} event @returns {[kind: ActionKind, from: string, to?: string] | undefined} */
function describe(event) {
  const { name, node, term } = event;
  const peer = event.peer ?? '';
  const victory = term === 1 ? 'founds' : 'leads';
  if (/^step_[1-3]$/.test(name)) return describeBinding(event);
  if (name === 'pre_vote') return ['preVote', node];
  if (name === 'candidate') return ['request', node];
  if (name === 'voted') return ['vote', node, peer];
  if (name === 'got_vote') return ['vote', peer, node];
  if (name === 'refused_vote') return ['refusal', node, peer];
  if (name === 'leading') return [victory, node];
  if (name === 'following') return [victory, peer];
  return name === 'stepped_down' ? ['resigned', node] : undefined;
}

/** The actions before the handshakes, and the actions that each must follow. */
class Contest {
  constructor() {
    /** @type {Map<string, NodeAction & {after: Set<NodeAction>}>} */
    this.actions = new Map();
  }

  /** Finds or adds an action. A message that is repeated, or that both sides report, is one action.
   * @param {number} term @param {ActionKind} kind @param {string} from @param {string} [to] */
  action(term, kind, from, to) {
    const key = JSON.stringify([term, kind, from, to]);
    const action = this.actions.get(key) ?? { kind, term, from, to: to ? [to] : [], events: [], after: new Set() };
    this.actions.set(key, action);
    return action;
  }

  /** @param {TermEvent[]} log of one node @param {Episode} episode */
  addLog(log, { leader, joiner }) {
    /** All that this node has done or heard of so far. @type {Set<NodeAction>} */
    const past = new Set();
    let isOver = false;
    for (const event of inOrderOfOccurrence(log)) {
      const { name, term } = event;
      if (name === 'step_5' && followerOf(event, leader)) isOver = true;
      const isHeard = name === 'got_vote' || name === 'following';
      const description = describe(event);
      // A node's actions after its handshake are no part of the contest, and the victory is no part of a join.
      if (!description || (isHeard ? joiner : isOver)) continue;
      const action = this.action(term, ...description);
      action.events.push(event);
      if (!isHeard && !past.has(action)) past.forEach((earlier) => action.after.add(earlier));
      past.add(action);
    }
  }

  /** A vote proves that the voter has received a request. A refusal has the voter's term, which may be newer than the
   * request's. So a refusal proves no request in that term. */
  linkRequests() {
    const all = () => [...this.actions.values()];
    for (const vote of all().filter(({ kind }) => kind === 'vote')) {
      const request = this.action(vote.term, 'request', vote.to[0]);
      if (!request.events.some(({ name }) => name === 'candidate')) request.events.push(...vote.events);
    }
    const requests = all().filter(({ kind }) => kind === 'request');
    for (const reply of all().filter(({ kind }) => kind === 'vote' || kind === 'refusal')) {
      const request = requests.findLast(({ from, term }) => from === reply.to[0] && term <= reply.term);
      if (!request) continue;
      reply.after.add(request);
      if (!request.to.includes(reply.from)) request.to.push(reply.from);
    }
  }

  /** Sorts the actions topologically. @returns {DiagramRow[]} */
  rows() {
    const rows = [];
    let left = [...this.actions.values()].sort(
      (a, b) => a.term - b.term || KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind) || (a.from < b.from ? -1 : 1),
    );
    while (left.length > 0) {
      const ready = left.filter(({ after }) => !left.some((other) => after.has(other)));
      // Logs can contradict each other, as when two nodes have had the same name. The page must not hang then.
      const row = ready.length > 0 ? nextRow(ready, left) : [left[0]];
      rows.push(row);
      left = left.filter((action) => !row.includes(action));
    }
    return rows;
  }
}

/** The arrows of a row lie on one line, so they must have one sender or one receiver.
 * @param {NodeAction} first @param {NodeAction} other */
function sharesRow(first, other) {
  if (first.kind !== other.kind || first.term !== other.term) return false;
  if (first.kind === 'vote' || first.kind === 'refusal') return first.to[0] === other.to[0];
  if (first.kind === 'request' || first.kind === 'bound') return first === other;
  return true; // the other kinds have no arrow, or share the port
}

/** Chooses among the actions that may come next. A row that other nodes will join later waits if it can, so that it is
 * drawn once. @param {NodeAction[]} ready @param {NodeAction[]} left all that are not drawn yet */
function nextRow(ready, left) {
  const isComplete = (/** @type {NodeAction} */ action) =>
    left.every((other) => !sharesRow(action, other) || ready.includes(other));
  // The victory never moves up: without the winner's log, only the table's order keeps it below the votes.
  const choices = ready.filter(({ kind, term }) => kind !== 'leads' && term === ready[0].term);
  const first = choices.find(isComplete) ?? ready[0];
  return ready.filter((action) => sharesRow(first, action));
}

/** A leader that has stepped down by itself is part of the contest. @param {Episode} episode @returns {DiagramRow} */
function causeRow(episode) {
  const cause = causeOf(episode);
  if (!cause || cause.kind === 'resigned') return [];
  const { kind, former, successor, event } = cause;
  return [{ kind, term: episode.term, from: former, to: successor ? [successor] : [], events: [event] }];
}

/** Steps 4 to 8. @param {Episode} episode @returns {DiagramRow[]} */
function handshakeRows({ events, leader, term }) {
  const steps = events.filter((event) => event.term === term);
  // A follower does not know who gets its ACCEPT. So only an event that names the other side proves a handshake.
  const named = steps.filter(({ peer }) => peer).flatMap((event) => followerOf(event, leader) ?? []);
  const followers = [...new Set(named)].sort();
  const rows = HANDSHAKE.map((kind) =>
    followers.flatMap((follower) => {
      const own = steps.filter((event) => followerOf(event, leader) === follower);
      // A reply proves the request before it, whose event may be lost.
      const proof = own.find(({ name }) => name >= kind);
      if (!proof) return [];
      const logged = own.filter(({ name }) => name === kind);
      const [from, to] = kind === 'step_4' || kind === 'step_6' ? [follower, leader] : [leader, follower];
      return [{ kind, term, from, to: [to], events: logged.length > 0 ? logged : [proof] }];
    }),
  );
  const saved = rows[rows.length - 1].flatMap(({ to }) => to);
  /** @type {DiagramRow} */
  const serving = [leader, ...saved].map((from) => {
    const own = events.filter(({ name, node }) => name === 'step_8' && node === from);
    return { kind: 'serves', term, from, to: [], events: own };
  });
  return [...rows, serving];
}

/** @param {Episode} episode @returns {DiagramRow[]} from top to bottom */
export function rowsOf(episode) {
  const { events, leader } = episode;
  const contest = new Contest();
  for (const name of new Set(events.map(({ node }) => node)))
    contest.addLog(events.filter(({ node }) => node === name), episode);
  contest.linkRequests();
  const rows = [causeRow(episode), ...contest.rows(), ...(leader ? handshakeRows(episode) : [])];
  return rows.filter((row) => row.length > 0);
}
