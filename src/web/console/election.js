// What the nodes tell of their elections, put together: each knows what it did itself, and what it heard.

import { askNode, refusalOf } from './cluster.js';
import { isReached, places } from './nodes.js';

const EVENTS_MAX = 600; // of all nodes together
const SAME_MS = 2000; // the same said by several nodes within this is one thing
const PAUSE_MS = 5000; // an event that is followed by a longer pause has not led to the next election

/** The number of the last event of each node. @type {Map<string, number>} */
const last = new Map();
/** @type {Tiding[]} */
let events = [];
/** @type {Refusal | undefined} */
let refusal;

/** Why this token does not get them; '' if it does. */
export const refusalOfEvents = () => refusal?.detail ?? '';

/** Asks the nodes that answer for what is new. @returns {Promise<boolean>} whether anything was */
export async function collect() {
  const known = events.length;
  const ask = async (/** @type {Place} */ { url }) => {
    const answer = await askNode(url, `/v1/cluster/events?after=${last.get(url) ?? 0}`);
    if (answer) refusal = refusalOf(answer);
    for (const event of answer?.body?.events ?? []) {
      if (event.number <= (last.get(url) ?? 0)) continue;
      last.set(url, event.number);
      events.push({ ...event, node: answer?.body.node, at: Date.parse(event.time) });
    }
  };
  await Promise.all(places().filter(({ url }) => isReached(url)).map(ask));
  if (events.length === known) return false;
  events = events.sort((a, b) => a.at - b.at || a.number - b.number).slice(-EVENTS_MAX);
  return true;
}

/** Both sides of a message tell it; one is enough. @param {Moment} a @param {Tiding} b */
function isOtherSide(a, b) {
  const votes = ['voted', 'got_vote'];
  const isSameThing = a.name === b.name || (votes.includes(a.name) && votes.includes(b.name));
  return (
    isSameThing &&
    a.nodes.includes(b.peer ?? '') &&
    b.node === a.peer &&
    (a.term ?? b.term) === (b.term ?? a.term)
  );
}

/** Whether an event shows that the leader is leaving, or that a node misses it.
 * @param {Tiding} event @param {string} leader */
function isFirstStep({ name, node }, leader) {
  if (['hands_over', 'stepped_down', 'leaderless'].includes(name)) return true;
  return node === leader ? name === 'stopping' : /^step_[1-4]/.test(name);
}

/** An election's first steps have no term, or the old one. So only a later event shows where they belong.
 * Removes them from the end of the old story, and returns them. @param {Story} old @param {Tiding} next */
function takeFirstSteps({ moments, leader }, next) {
  const lastKept = moments.findLastIndex(
    (moment, n) => !isFirstStep(moment, leader) || (moments[n + 1] ?? next).at - moment.at > PAUSE_MS,
  );
  return moments.splice(lastKept + 1);
}

/** Adds an event to a story, unless another node has reported the same. @param {Story} story @param {Tiding} event */
function add({ moments }, event) {
  const recent = moments.filter(({ at }) => event.at - at < SAME_MS);
  const same = recent.find(
    ({ name, text, nodes }) => name === event.name && text === event.text && !nodes.includes(event.node),
  );
  if (same) same.nodes.push(event.node);
  else if (!recent.some((other) => isOtherSide(other, event))) moments.push({ ...event, nodes: [event.node] });
}

/** What happened, told by terms. @returns {Story[]} the newest first */
export function stories() {
  /** @type {Story[]} */
  const all = [{ term: 0, leader: '', moments: [] }];
  for (const event of events) {
    const term = event.term ?? 0;
    const [story, before] = all;
    // A term that nobody has won is part of the next one's story.
    if (term > story.term && story.leader) all.unshift({ term, leader: '', moments: takeFirstSteps(story, event) });
    else if (event.name === 'following' && !story.leader && term === before?.term) {
      // The node has found its old leader again, so its pre-vote has led to no election.
      before.moments.push(...story.moments);
      all.shift();
    } else story.term = Math.max(story.term, term);
    // A dead leader's events are lost, so its followers say that it led.
    if (event.name === 'leading' || event.name === 'following')
      all[0].leader = event.name === 'leading' ? event.node : (event.peer ?? '');
    add(all[0], event);
  }
  return events.length > 0 ? all : [];
}
