// An election in plain sentences. They state only what the nodes have logged.

import { causeOf } from './election.js';

/** What a follower does with a client's write, by its --follower-writes. @type {Record<string, string>} */
const FOLLOWER_WRITES = {
  redirect: 'is redirected to the leader',
  forward: 'is forwarded to the leader',
  reject: 'is refused',
  auto: 'is redirected to the leader, or forwarded if the client cannot follow a redirect',
};
const UNREPORTED_WRITES = 'is redirected, forwarded or refused, as --follower-writes says';

/** Such as "a, b and c". @param {string[]} names */
export function listed(names, conjunction = 'and') {
  const all = [...new Set(names)].sort();
  return all.length > 1 ? `${all.slice(0, -1).join(', ')} ${conjunction} ${all.at(-1)}` : all.join();
}

/** @param {Episode} episode */
const isRestart = ({ events, leader }) =>
  events.some(({ node, name, text }) => node === leader && name === 'step_8' && text.includes('HTTP open'));

/** @param {Episode} episode */
export function titleOf(episode) {
  const { term, leader, joiner } = episode;
  if (joiner) return `${joiner} joined ${leader}`;
  if (!leader) return 'No winner yet';
  if (term === 1) return `${leader} created the cluster`;
  const cause = causeOf(episode);
  if (!cause) return isRestart(episode) ? `${leader} won after a restart` : `${leader} was elected`;
  if (cause.former === leader) return `${leader} was elected again`;
  return cause.successor === leader ? `${cause.former} handed over to ${leader}` : `${leader} took over from ${cause.former}`;
}

/** @param {string} leader @param {NodeAction[]} actions */
function foundingText(leader, actions) {
  if (actions.some(({ kind, to }) => kind === 'bound' && to[0] === leader))
    return `Node ${leader} was the first to bind the UDP port, so it created the cluster.`;
  if (actions.some(({ kind, from }) => kind === 'first' && from === leader))
    return `Node ${leader} has the lowest address in --peers, so it created the cluster.`;
  return `Node ${leader} created the cluster, so it needed no votes.`;
}

/** The last term before the winner's that had several candidates. @param {number} won @param {NodeAction[]} actions */
function splitText(won, actions) {
  const failed = actions.filter(({ kind, term }) => kind === 'request' && term < won);
  const last = failed.findLast((one) => failed.some((other) => other !== one && other.term === one.term));
  if (!last) return '';
  const candidates = failed.filter(({ term }) => term === last.term).map(({ from }) => from);
  return `The vote in term ${last.term} was split between ${listed(candidates)}.`;
}

/** Why the episode ended as it did. @param {Episode} episode @param {DiagramRow[]} rows */
export function reasonOf(episode, rows) {
  const { term, leader, joiner } = episode;
  const actions = rows.flat();
  if (joiner) return `Node ${joiner} found that ${leader} already led term ${term}, and followed it without an election.`;
  if (leader && term === 1) return foundingText(leader, actions);

  const cause = causeOf(episode);
  const sentences = [];
  if (cause) sentences.push(`The former leader ${cause.text}.`);
  else if (isRestart(episode)) sentences.push(`Node ${leader} restarted, and found no leader.`);
  sentences.push(splitText(term, actions));
  if (leader) {
    const votes = actions.filter((action) => action.kind === 'vote' && action.term === term && action.to[0] === leader);
    const others = `${votes.length > 1 ? 'those' : 'that'} of ${listed(votes.map(({ from }) => from))}`;
    const voters = votes.length > 0 ? ` with its own vote and ${others}` : '';
    sentences.push(`Node ${leader} won term ${term}${voters}.`);
  } else {
    const asking = actions.filter(({ kind }) => kind === 'preVote' || kind === 'request').map(({ from }) => from);
    sentences.push(asking.length > 0 ? `No majority has voted for ${listed(asking, 'or')} yet.` : 'No node has asked for votes yet.');
  }
  return sentences.filter(Boolean).join(' ');
}

/** The text of step 8. @param {string[]} followers @param {Map<string, string>} settings by node */
export function servingText(followers, settings) {
  if (followers.length === 0) return 'The leader takes reads and writes.';
  const handling = (/** @type {string} */ node) => FOLLOWER_WRITES[settings.get(node) ?? ''] ?? UNREPORTED_WRITES;
  const reached = followers.filter((node) => settings.has(node));
  const ways = [...new Set(reached.map(handling))];
  if (ways.length <= 1) return `Followers answer reads. A write to a follower ${ways[0] ?? UNREPORTED_WRITES}.`;
  const sentences = ways.map(
    (text) => `A write to ${listed(reached.filter((node) => handling(node) === text), 'or')} ${text}.`,
  );
  return ['Followers answer reads.', ...sentences].join(' ');
}
