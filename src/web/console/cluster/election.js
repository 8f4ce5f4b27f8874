// Divides the nodes' events into episodes: elections, and nodes that join a leader afterwards.
//
// The nodes' clocks may differ, so no time is compared. An event's place follows from the terms in its own node's log.
// Some facts are only in the events' text.

import { byName } from '../shared/written.js';

const VOTING = ['candidate', 'voted', 'refused_vote', 'got_vote'];

/** @param {NodeEvent[]} events @param {string[]} names */
const has = (events, ...names) => events.some(({ name }) => names.includes(name));

/** Whether a node has logged this as that follower's leader. @param {NodeEvent} event @param {string | null} node */
export const isAboutFollower = ({ peer, text }, node) => peer === node && text.includes(`follower ${node}`);

/** Whether a leader has learned that it was replaced while it was away. @param {NodeEvent} event */
const isDeposed = ({ name, text }) => name === 'stepped_down' && text.includes('without this node');

/** Whether a node logs this event while it looks for a leader. @param {NodeEvent} event */
const isSearch = (event) => /^(step_[1-4]|pre_vote)$/.test(event.name) || isDeposed(event);

/** The term that an event belongs to for certain. A pre-vote's term may never begin. @param {NodeEvent} event */
function certainTerm(event) {
  const { name, term, text } = event;
  if (name === 'step_5') return Number(/term (\d+)$/.exec(text)?.[1]) || null;
  if (name === 'stepped_down' && !isDeposed(event)) return Number(term) + 1;
  return [...VOTING, 'leading', 'following'].includes(name) ? term : null;
}

/** Gives each event of one node a term. A search belongs to the term in which it ends, and any other event to the term
 * of the event before it. @param {NodeEvent[]} log @returns {TermEvent[]} */
function withTerms(log) {
  const certain = log.map(certainTerm);
  const nextTerm = (/** @type {number} */ start) =>
    certain.slice(start).find(Boolean) ?? log.slice(start).find(({ name }) => name === 'pre_vote')?.term;
  let term = nextTerm(0) ?? 0;
  let leads = false;
  return log.map((event, n) => {
    if (event.name === 'leading') leads = true;
    else if (['stepped_down', 'following', 'step_1'].includes(event.name)) leads = false;
    // A leader logs steps 2 and 4 too, but it is not searching.
    if (isSearch(event) && !leads) term = nextTerm(n) ?? term;
    // A late reply has an old term, which says nothing about the events after it.
    if (event.name === 'got_vote') return { ...event, term: certain[n] ?? term };
    term = certain[n] ?? term;
    return { ...event, term };
  });
}

/** Splits a follower's events wherever it searches again after a complete handshake with the leader.
 * @param {TermEvent[]} events @param {string} leader */
function splitSearches(events, leader) {
  /** @type {TermEvent[][]} */
  const searches = [[]];
  for (const event of events) {
    const isComplete = searches[searches.length - 1].some(({ name, peer }) => name === 'step_7' && peer === leader);
    if (isComplete && isSearch(event)) searches.push([]);
    searches[searches.length - 1].push(event);
  }
  return searches;
}

/** Whether a follower's first known search began with a start or a return, and had no part in the election.
 * @param {TermEvent[]} search @param {number} term */
function missedElection(search, term) {
  if (!has(search, 'following', 'step_5')) return false;
  // All nodes start in term 1. Only a restarted node knows the members before its first step.
  if (term === 1) return search[0]?.name === 'members' && has(search, 'step_1');
  const wasAway = search.some(({ name, text }) => name === 'stepped_down' && !text.includes('transferred'));
  return !has(search, ...VOTING) && (has(search, 'step_8') || wasAway);
}

/** The events of each time that a node joined the leader after the election. @param {Episode} election
 * @param {string} node */
function joinsOf({ events, term, leader }, node) {
  const [first, ...later] = splitSearches(events.filter((event) => event.node === node), leader);
  const joins = later.filter((search) => has(search, 'step_5'));
  const atLeader = events.filter((event) => event.node === leader && isAboutFollower(event, node));
  // The leader logs one handshake with a node in a term. If the node took part in the election, it is that one.
  const tookPart = term === 1 || events.some(({ name, peer }) => name === 'got_vote' && peer === node);
  if (missedElection(first, term)) joins.unshift(tookPart ? first : [...first, ...atLeader]);
  else if (first.length === 0 && !tookPart && has(atLeader, 'back')) joins.unshift(atLeader);
  return joins;
}

/** Returns the election without its later joins, and then each of them. @param {Episode} election
 * @returns {Episode[]} */
function separateJoins(election) {
  const { term, leader } = election;
  if (!leader) return [election];
  const nodes = new Set(election.events.flatMap(({ node, peer }) => [node, peer ?? node]));
  nodes.delete(leader);
  const joins = [...nodes].sort().flatMap((joiner) =>
    joinsOf(election, joiner).map((events, n) => ({ key: `${term} ${joiner} ${n}`, term, leader, joiner, events })),
  );
  const moved = new Set(joins.flatMap(({ events }) => events));
  return [{ ...election, events: election.events.filter((event) => !moved.has(event)) }, ...joins];
}

/** @param {NodeEvent[][]} logs of each node @returns {Episode[]} by term, the oldest first */
export function episodesOf(logs) {
  const events = logs.flatMap(withTerms).sort((a, b) => byName({ name: a.node }, { name: b.node }));
  /** @type {Map<number, string>} */
  const leaders = new Map();
  for (const { name, term, node, peer } of events) {
    if (name === 'leading') leaders.set(term, node);
    // A dead leader's events are lost, but its followers say that it led.
    else if (name === 'following' && peer && !leaders.has(term)) leaders.set(term, peer);
  }
  const terms = [...leaders.keys()].sort((a, b) => a - b);
  const lastTerm = Math.max(...events.map(({ term }) => term));
  if (events.length > 0 && !leaders.has(lastTerm)) terms.push(lastTerm);
  // A term that nobody has won is part of the next election. Term 0 means that a node's log names no term.
  return terms.flatMap((term, n) => {
    const before = terms[n - 1] ?? 0;
    const own = events.filter((event) => event.term === term || (event.term > before && event.term < term));
    return separateJoins({ key: String(term), term, leader: leaders.get(term) ?? '', joiner: '', events: own });
  });
}

/** The cause as the former leader has logged it. @param {TermEvent} event @returns {ElectionCause} */
function ownCause(event) {
  const former = event.node;
  const reason = event.text.replace('no longer leading: ', '').replace("this node's", 'its').replace('this node', 'it');
  const [, successor, why] = /^transferred leadership to (\S+), (.*)/.exec(reason) ?? [];
  if (!successor) return { kind: 'resigned', former, event, text: `${former} stepped down (${reason})` };
  const text = `${former} handed over to ${successor}, ${why.replace(' is ', ' was ')}`;
  return { kind: 'transfer', former, successor, event, text };
}

/** The cause as the other nodes have seen it. @param {Episode} episode @returns {ElectionCause | undefined} */
function observedCause({ events, leader }) {
  // The winner's reason counts first, since the winner has started the election.
  for (const event of ['leading', 'following'].flatMap((wanted) => events.filter(({ name }) => name === wanted))) {
    const [, former, what] = /without a leader: (\S+) (.*)/.exec(event.text) ?? [];
    // A follower that misses its leader, and finds it again, has seen no election.
    if (!former || former === event.peer) continue;
    if (what.startsWith('transferred'))
      return { kind: 'transfer', former, successor: leader, event, text: `${former} handed over to ${leader}` };
    return { kind: what.includes('silent') ? 'silent' : 'gone', former, event, text: `${former} ${what}` };
  }
  return undefined;
}

/** Why there was an election, if a node has logged that. @param {Episode} episode
 * @returns {ElectionCause | undefined} */
export function causeOf(episode) {
  if (episode.joiner) return undefined;
  const observed = observedCause(episode);
  const resignation = episode.events.find((event) => event.name === 'stepped_down' && !isDeposed(event));
  // A leader that wakes from a pause blames the voters. But the election began with its own silence.
  return resignation && observed?.kind !== 'silent' ? ownCause(resignation) : observed;
}
