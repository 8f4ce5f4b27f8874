// What the nodes tell of their elections, put together: each knows what it did itself, and what it heard.

import { askNode, refusalOf } from './cluster.js';
import { isReached, places } from './nodes.js';

const EVENTS_MAX = 600; // of all nodes together
const SAME_MS = 2000; // the same said by several nodes within this is one thing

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

/** What happened, told by terms. @returns {Story[]} the newest first */
export function stories() {
  /** @type {Story[]} */
  const all = [];
  let term = events.find((event) => event.term !== null)?.term ?? 0;
  for (const event of events) {
    term = Math.max(term, event.term ?? 0);
    let story = all.at(-1);
    // A term that nobody has won is part of the next one's story.
    if (!story || (story.term !== term && story.leader))
      all.push((story = { term, leader: '', moments: [] }));
    story.term = term;
    // Who died has taken what it knew with it, so its followers say that it led.
    if (event.name === 'leading' || event.name === 'following')
      story.leader = event.name === 'leading' ? event.node : (event.peer ?? '');
    const recent = story.moments.filter(({ at }) => event.at - at < SAME_MS);
    const same = recent.find(
      ({ name, text, nodes }) => name === event.name && text === event.text && !nodes.includes(event.node),
    );
    if (same) same.nodes.push(event.node);
    else if (!recent.some((other) => isOtherSide(other, event)))
      story.moments.push({ ...event, nodes: [event.node] });
  }
  return all.reverse();
}
