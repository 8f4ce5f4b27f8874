// Judges the cluster's health, and names the remedies, in the words of `coracle status` and by the same rules
// (src/cli/survey.c, src/cli/cluster_view.c). A test compares the two.

import { byName } from './written.js';

const LACKS = {
  disk_full : 'its disk is full: make room there',
  disk_hangs : 'its disk hangs: nothing was written for seconds',
  memory_short : 'short of memory: takes no more entries. Delete documents, or give its process more',
  stands_still : 'behind and standing still: takes no more entries. What it logs may say why',
  catching_up : 'catching up: wait before you stop another node',
};
const LEADER_LACKS = { ...LACKS, memory_short: 'short of memory: delete documents, or give its process more' };

/** Of the voters that do not count. */
const REASONS = {
  out_of_contact : 'silent',
  disk_full : 'with a full disk',
  disk_hangs : 'with a disk that hangs',
  memory_short : 'short of memory',
  stands_still : 'standing still',
  catching_up : 'catching up',
};

/** @param {number} n @param {string} noun */
const counted = (n, noun) => `${n} ${noun}${n === 1 ? '' : 's'}`;

/** Followers and older nodes do not tell what counts: there a voter does, unless it is silent.
 * @param {any} member @returns {string} why it does not; '' if it does */
const whyNot = ({ up, counts, why_not }) =>
  (counts ?? up !== false) ? '' : counts === undefined || counts === null ? 'out_of_contact' : why_not;

/** @param {any} view @returns {any[]} */
const votersOf = ({ members }) => members.filter((/** @type {any} */ { role }) => role === 'voter');

/** "size 3, 3 voters, 1 of them silent; none of the others may fail" @param {any} view */
function summaryOf(view) {
  const { size, leader, may_fail } = view;
  const voters = votersOf(view);
  const why = voters.map(whyNot).filter(Boolean);
  const majority = Math.floor(voters.length / 2) + 1;
  const parts = Object.entries(REASONS).flatMap(([reason, text]) => {
    const n = why.filter((other) => other === reason).length;
    return n > 0 ? [{ n, text }] : [];
  });
  const rest = why.length - parts.reduce((sum, { n }) => sum + n, 0);
  if (rest > 0) parts.push({ n: rest, text: 'not to be counted on' });
  const lacking = parts.map(({ n, text }, place) => `, ${n}${place === 0 ? ' of them' : ''} ${text}`).join('');
  const others = why.length > 0 ? ' of the others' : '';
  const silent = voters.filter(({ up }) => up === false).length;
  const spare = may_fail ?? Math.max(0, voters.length - why.length - majority);
  const end = !leader
    ? 'no leader, so no writes'
    : voters.length - silent < majority
      ? 'that is no majority'
      : `${spare || 'none'}${others} may fail`;
  return `${size ? `size ${size}, ` : ''}${counted(voters.length, 'voter')}${lacking}; ${end}`;
}

/** What a cluster lacks that has not the size that it is to have. @param {any} view @returns {string[]} */
function awaited(view) {
  const { size, members } = view;
  const voters = votersOf(view).length;
  if (!size || voters === size) return [];
  if (voters > size) return [`awaited: ${counted(voters - size, 'voter')} less`];
  const learners = members.filter((/** @type {any} */ { role }) => role !== 'voter');
  const isComing = (/** @type {any} */ { waits_for, up }) => !waits_for && up !== false;
  const coming = learners.filter(isComing).map((/** @type {any} */ { name }) => name);
  const names = coming.length > 0 ? ` (${coming.join(', ')})` : '';
  const missing = size - voters - learners.length;
  const start = missing > 0 ? `; start ${counted(missing, 'more node')}` : '';
  return [
    `awaited: ${counted(size - voters, 'more voter')}${names}${start}`,
    ...learners
      .filter((/** @type {any} */ learner) => !isComing(learner))
      .map((/** @type {any} */ { name, waits_for }) => `${name}: ${waits_for || 'it is silent'}`),
  ];
}

/** @param {Answer} answer */
const leads = ({ body }) => body.leader?.id === body.self;

/** Why nothing is written; '' if it is. @param {any} view @param {Map<string, Answer>} answers */
function refusal(view, answers) {
  const leader = [...answers.values()].find(leads);
  if (leader?.body.writes_taken === false) return leader.body.writes_refused;
  // A node is ready when it can ask the leader. So the leader answers other nodes, if not this page.
  const asked = leader ? [leader] : [...answers.values()];
  if (asked.some(({ unready }) => !unready)) return '';
  const voters = votersOf(view);
  const there = voters.filter(({ id }) => answers.has(id)).length;
  const majority = Math.floor(voters.length / 2) + 1;
  if (view.members.length > 0 && there < majority)
    return `${there} of ${counted(voters.length, 'voter')} answer${there === 1 ? 's' : ''} here, and ${majority} are needed`;
  return answers.get(view.self)?.unready || 'there is no leader';
}

const REFUSED = 'the leader refuses this node';

/** What a member has no room for, on its disk or in its memory. @param {any} member @param {any} view
 * @param {Map<string, Answer>} answers @returns {string[]} */
function lacksOf({ id, storage, why_not }, view, answers) {
  const all = [];
  const lacks = /** @type {Record<string, string>} */ (id === view.leader?.id ? LEADER_LACKS : LACKS);
  const lack = lacks[`disk_${storage}`] ?? lacks[why_not];
  if (lack) all.push(lack);
  const most = answers.get(id)?.body.data_bytes_max;
  if (id !== view.leader?.id && typeof most === 'number' && view.data_bytes > most)
    all.push(`if it led, no document could grow: all have ${view.data_bytes} bytes, and its --max-data-bytes is ${most}`);
  return all;
}

/** What is wrong with a member, and what to do. @param {any} member @param {any} view
 * @param {Map<string, Answer>} answers @param {boolean} isWritten @returns {string[]} */
function troubles(member, view, answers, isWritten) {
  const { id, name, up } = member;
  const unready = answers.get(id)?.unready ?? '';
  const all = [];
  if (!answers.has(id)) {
    const gone = isWritten && up === false ? `; if it is gone for good: coracle remove ${name}` : '.';
    all.push(`no answer. Start it, or look at its log${gone}`);
  } else if (unready.startsWith(REFUSED)) all.push(unready);
  else if (up === false && answers.get(id)?.body.datagrams_unopened > 0)
    all.push(
      'it answers here, and the leader does not hear it. Since its start it has dropped ' +
        `${answers.get(id)?.body.datagrams_unopened} datagrams that another secret had sealed: give it the secret ` +
        'file of the others, and restart it.',
    );
  else if (up === false)
    all.push(
      'it answers here, and the leader does not hear it. Look at its log, at the secret files of both, and whether ' +
        `UDP gets from one to the other.${unready && ` It says: ${unready}`}`,
    );
  else if (unready && isWritten) all.push(`not ready: ${unready}`);
  return [...all, ...lacksOf(member, view, answers)].map((text) => `${name}: ${text}`);
}

/** Why a member has no vote; that is no reason to worry while there are enough voters. @param {any} member
 * @param {any} view @param {Map<string, Answer>} answers @returns {string[]} */
function waiting({ id, name, waits_for }, view, answers) {
  const isRefused = answers.get(id)?.unready.startsWith(REFUSED);
  return waits_for && !isRefused && votersOf(view).length >= (view.size ?? 0) ? [`${name}: ${waits_for}`] : [];
}

/** The options that have to be the same on all nodes, and are not: each value with its nodes. An older node does not
 * tell its options. @param {any} view @param {Map<string, Answer>} answers @returns {string[]} */
function differences({ members }, answers) {
  /** @type {Map<string, Map<string, string[]>>} the names of the nodes, by option and value */
  const told = new Map();
  for (const { id, name } of members)
    for (const [option, value] of Object.entries(answers.get(id)?.body.options ?? {})) {
      const text = (Array.isArray(value) ? value.toSorted().join() : `${value}`) || 'none';
      const values = told.get(option) ?? new Map();
      told.set(option, values.set(text, [...(values.get(text) ?? []), name]));
    }
  return [...told].flatMap(([option, values]) => {
    if (values.size < 2) return [];
    const each = [...values].map(([value, names]) => `${value} on ${names.join(', ')}`).join('; ');
    const name = `--${option.replaceAll('_', '-')}`;
    return [`${name} differs: ${each}. Give all nodes the same, and restart those that had another.`];
  });
}

/** @param {any} view @param {Map<string, Answer>} answers @returns {string[]} */
function versions({ members }, answers) {
  /** @type {[string, string][]} */
  const known = members
    .map((/** @type {any} */ { id, name }) => [name, answers.get(id)?.version])
    .filter((/** @type {string[]} */ [, version]) => version);
  if (new Set(known.map(([, version]) => version)).size < 2) return [];
  return [`versions differ: ${known.map((pair) => pair.join(' has ')).join(', ')}; upgrade the older ones`];
}

/** What each right lets those do that come without a token. */
const OPEN = {
  manage: 'read and write everything',
  write: 'read and write',
  read: 'read',
  watch: 'see how the cluster does',
};
const EXPIRING_DAYS = 14;

/** Names open clusters, and tokens that expire soon. @param {any} view @param {Map<string, Answer>} answers
 * @returns {string[]} */
function access({ anyone, tokens_expire_in, members }, answers) {
  const notes = [];
  const may = /** @type {Record<string, string>} */ (OPEN)[anyone];
  const open = members.find((/** @type {any} */ { id }) => answers.get(id)?.body.reachable);
  if (may && open)
    notes.push(
      `anybody who reaches port ${open.http.split(':').at(-1)} may ${may}: ` +
        "'coracle token set anyone --may nothing' ends that",
    );
  const days = Math.ceil((tokens_expire_in ?? Infinity) / 86400);
  if (days <= EXPIRING_DAYS)
    notes.push(`a token expires within ${counted(days, 'day')}: 'coracle token list' shows which`);
  return notes;
}

/** What is to be done, and whether all is well without it. @param {any} view
 * @param {Map<string, Answer>} answers @param {boolean} isWritten */
function findings(view, answers, isWritten) {
  // The page may come through a proxy or a tunnel. So a node that it does not reach is well if the leader hears it, or
  // if nobody but the leader could say so.
  const isAlone = isWritten && answers.size === 1 && !answers.has(view.leader?.id);
  const isBeyond = (/** @type {any} */ { id, up }) => !answers.has(id) && (up === true || isAlone);
  let isWell = true;
  const notes = [];
  for (const member of view.members) {
    const found = isBeyond(member) ? [] : troubles(member, view, answers, isWritten);
    isWell &&= found.length === 0;
    notes.push(...found, ...waiting(member, view, answers));
  }
  if (isWritten) notes.push(...awaited(view));
  if (view.stays) notes.push(view.stays);
  const voters = votersOf(view);
  const reached = voters.filter(({ id }) => answers.has(id)).length;
  if (!isWritten && voters.length > 0 && reached <= voters.length / 2)
    notes.push(
      'Writes go on by themselves as soon as enough voters are there. Only if they are gone for good: ' +
        'coracle recover --help',
    );
  const differing = differences(view, answers);
  isWell &&= differing.length === 0;
  notes.push(...differing, ...versions(view, answers), ...access(view, answers));
  if (view.members.some(isBeyond))
    notes.push(
      'This page cannot reach every node at its own address. If the one that answers here fails, the page may have ' +
        'to wait for it; the cluster does not.',
    );
  return { notes, isWell: isWell && voters.length >= (view.size ?? 0) };
}

/**
 * @param {any} told the answer of the node that knows most; undefined: nobody answers
 * @param {Map<string, Answer>} answers of all nodes that gave one, by id
 * @returns {Health}
 */
export function judge(told, answers) {
  if (!told) return { verdict: 'no writes', summary: 'no node answers here', notes: [] };
  const view = { ...told, members: told.members.toSorted(byName) };
  const summary = refusal(view, answers);
  const { notes, isWell } = findings(view, answers, summary === '');
  if (summary) return { verdict: 'no writes', summary, notes };
  const { leader } = view;
  const who = leader ? `, ${leader.name} leads${answers.has(leader.id) ? '' : ' and does not answer here'}` : '';
  return {
    verdict: isWell ? 'healthy' : 'attention',
    summary: `writes are taken${who}; ${summaryOf(view)}`,
    notes,
  };
}
