// Builds the health line and its notes. The nodes evaluate health (`health` in GET /v1/cluster). This module merges
// their findings, and adds what only a client knows: which nodes it cannot reach, and how the nodes differ.

import { byName } from './written.js';

const JUST_STARTED_MS = 5000;

/** @param {any} view @returns {any[]} */
const votersOf = ({ members }) => members.filter((/** @type {any} */ { role }) => role === 'voter');

/** All findings of `view`, and those of each other node about itself. Critical findings are left out, because the
 * health line says why writes fail. @param {any} view @param {Map<string, Answer>} answers @returns {Finding[]} */
function reportedFindings(view, answers) {
  const own = view.members.flatMap((/** @type {any} */ { id, name }) =>
    (answers.get(id)?.body.health?.findings ?? []).filter((/** @type {Finding} */ { node }) => node === name),
  );
  // A follower also cannot connect to a node that is down, or has only just started.
  const isRunning = (/** @type {string} */ id) =>
    view.members.some((/** @type {any} */ member) => member.id === id && member.up) &&
    !(answers.get(id)?.body.uptime_ms < JUST_STARTED_MS);
  return [...view.health.findings, ...own].filter(
    ({ severity, peer_id }) => severity !== 'critical' && (!peer_id || isRunning(peer_id)),
  );
}

/** Why writes fail; '' if they succeed. @param {any} view @param {Map<string, Answer>} answers */
function whyWritesFail(view, answers) {
  const leader = [...answers.values()].find(({ body }) => body.leader?.id === body.self);
  if (leader?.body.writes_taken === false) return leader.body.writes_refused;
  // A ready follower proves that the leader works, even if this browser cannot reach the leader.
  if ((leader ? [leader] : [...answers.values()]).some(({ unready }) => !unready)) return '';
  const voters = votersOf(view);
  const reached = voters.filter(({ id }) => answers.has(id)).length;
  const majority = Math.floor(voters.length / 2) + 1;
  if (view.members.length > 0 && reached < majority)
    return `only ${reached} of ${voters.length} voters can be reached from here, and writes need ${majority}`;
  return answers.get(view.self)?.unready || 'there is no leader';
}

/** The members that do not answer this browser, or are not ready. @param {any} view
 * @param {Map<string, Answer>} answers @param {boolean} acceptsWrites @returns {Finding[]} */
function reachability(view, answers, acceptsWrites) {
  // Behind a proxy or a tunnel the browser reaches only one node. An unreached node is therefore no problem if the
  // leader hears it. If the leader cannot be asked either, mergeHealth() says that the view is partial.
  const isBehindProxy = acceptsWrites && answers.size === 1 && !answers.has(view.leader?.id);
  const findings = [];
  for (const { id, name, up, standby } of view.members) {
    if (standby) continue; // no write depends on it, and the leader has a finding if it lags
    const unready = answers.get(id)?.unready;
    if (unready && (acceptsWrites || up === false))
      findings.push({ severity: 'warning', text: `Node ${name} is running, but is not ready: ${unready}` });
    if (answers.has(id) || up === false) continue; // the leader has a finding for a silent member
    const hidden =
      'The console cannot reach every node directly. If the node that serves the console fails, the console may be ' +
      'unavailable, although the cluster keeps working.';
    const text = `Node ${name} cannot be reached from here. Start the node, or check its log.`;
    findings.push(up || isBehindProxy ? { severity: 'info', text: hidden } : { severity: 'warning', text });
  }
  const voters = votersOf(view);
  const text =
    'Writes resume automatically when a majority of the voters is running. If that majority is permanently lost, ' +
    "see 'coracle recover --help'.";
  if (!acceptsWrites && voters.length > 0 && voters.filter(({ id }) => answers.has(id)).length <= voters.length / 2)
    findings.push({ severity: 'info', text });
  return findings;
}

/** The options and versions that differ between the nodes, such as "50 on a, c; 2000 on b".
 * @param {any} view @param {Map<string, Answer>} answers @returns {Finding[]} */
function differences({ members }, answers) {
  /** @type {Map<string, Map<string, string[]>>} node names, by option and value */
  const nodes = new Map();
  for (const { id, name } of members) {
    const { body, version } = answers.get(id) ?? {};
    for (const [option, value] of Object.entries({ ...body?.options, ...(version && { version }) })) {
      const text = (Array.isArray(value) ? value.toSorted().join() : `${value}`) || 'none';
      const values = nodes.get(option) ?? new Map();
      nodes.set(option, values.set(text, [...(values.get(text) ?? []), name]));
    }
  }
  return [...nodes].flatMap(([option, values]) => {
    if (values.size < 2) return [];
    const each = [...values].map(([value, names]) => `${value} on ${names.join(', ')}`).join('; ');
    if (option === 'version')
      return { severity: 'info', text: `The nodes' versions differ: ${each}. Upgrade the older nodes.` };
    const advice = 'Set the same value on all nodes, and restart the nodes that you changed.';
    return { severity: 'warning', text: `--${option.replaceAll('_', '-')} differs: ${each}. ${advice}` };
  });
}

/** A follower does not know whether the other followers run, so its word is not enough for "healthy".
 * @param {any} view @param {string[]} notes @returns {Health} */
function partialView({ leader, members, self }, notes) {
  const reached = members.find((/** @type {any} */ { id }) => id === self)?.name ?? 'this node';
  const advice =
    `Only the leader knows whether all nodes are running. Open the console of ${leader.name}, or run ` +
    "'coracle status' on the host of a node.";
  const summary = `accepts writes, the leader is ${leader.name}; the console reaches only ${reached}, and cannot check the others`;
  return { verdict: 'partial view', summary, notes: [advice, ...notes] };
}

/** Rewords a node's "size 3, 3 voters; 1 may fail". The size matters only if it is not the number of voters.
 * @param {string} summary */
const explained = (summary) =>
  summary
    .replace(/^size (\d+), ((\d+) voters?)/, (_, size, voters, n) => (n === size ? voters : `${voters} (${size} intended)`))
    .replace(/; [1-9]\d*( of the others)? may fail$/, '$& without stopping writes');

/**
 * @param {any} best the response body of the best informed node; undefined if no node answers
 * @param {Map<string, Answer>} answers the responses of all nodes that answered, by node id
 * @returns {Health}
 */
export function mergeHealth(best, answers) {
  if (!best) return { verdict: 'no writes', summary: 'no node can be reached from here', notes: [] };
  const view = { ...best, members: best.members.toSorted(byName) };
  const failure = whyWritesFail(view, answers);
  const findings = [
    ...reportedFindings(view, answers),
    ...reachability(view, answers, !failure),
    ...differences(view, answers),
  ];
  const notes = [...new Set(findings.map(({ text }) => text))];
  if (failure) return { verdict: 'no writes', summary: failure, notes };
  const { leader } = view;
  const isWell = findings.every(({ severity }) => severity === 'info');
  if (isWell && leader && !answers.has(leader.id)) return partialView(view, notes);
  if (isWell && view.members.length === 1)
    return { verdict: 'healthy', summary: `one node, ${view.members[0].name}, takes reads and writes`, notes };
  const leads = leader && `, the leader is ${leader.name}${answers.has(leader.id) ? '' : ' but cannot be reached from here'}`;
  let voters = explained(view.health.summary);
  if (findings.some(({ peer_id }) => peer_id)) voters = voters.replace(/;[^;]*$/, '; links between them are broken');
  return {
    verdict: isWell ? 'healthy' : 'attention',
    summary: `accepts writes${leads ?? ''}; ${voters}`,
    notes,
  };
}
