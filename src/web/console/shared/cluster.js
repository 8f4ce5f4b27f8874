// What the cluster is like now. Every member is asked for itself, and the leader for all.

import { mergeHealth } from './health.js';
import { here, isReached, know, leave, note, places } from './nodes.js';
import { keepUpWithHttps } from './policy.js';
import { rest } from './request.js';
import { learnRights } from './rights.js';
import { signed, token } from './token.js';
import { byName } from './written.js';

const EVERY_MS = 1000;
const REFUSED_MS = 5000; // where it needs another token
const PATIENCE_MS = 2500;
const STRANGER_MS = 15000; // between two requests to a node that has never answered: a firewall may hide it
const LEADER_MS = 10000; // the leader's last answer counts so long: a proxy may lead to one node after the other

const news = new EventTarget();
/** @type {Map<string, number>} when each node was heard last, by id */
const heard = new Map();
/** The last entry that each was known to have. @type {Map<string, number>} */
const logs = new Map();
/** When a node was asked last that has never answered, by URL; 0 once it has.
 * @type {Map<string, number>} */
const strangers = new Map();
/** The last answer of a leader. @type {{answer: Answer, at: number} | undefined} */
let led;
let wasWell = false;
/** @type {Refusal | undefined} */
let refusal;
/** @type {Cluster} */
let latest = {
  id: '',
  members: [],
  leader: undefined,
  term: 0,
  commit: 0,
  health: { verdict: '', summary: '', notes: [] },
  refusal,
  answers: true,
  at: Date.now(),
};

/** Before the first answer it has no members. */
export const cluster = () => latest;

/** @param {(cluster: Cluster) => void} listener is called about once a second
 * @param {AbortSignal} [signal] ends the calls */
export const onCluster = (listener, signal) => news.addEventListener('news', () => listener(latest), { signal });

/** The id of the cluster, as soon as a node has told it. @returns {Promise<string>} */
export const clusterId = () =>
  new Promise((resolve) => {
    const see = () => {
      if (!latest.id) return;
      news.removeEventListener('news', see);
      resolve(latest.id);
    };
    news.addEventListener('news', see);
    see();
  });

/** The answer of a node, whatever its status; undefined: there was none, or no JSON.
 * @param {string} url @param {string} path @returns {Promise<Answer | undefined>} */
export async function askNode(url, path) {
  try {
    const signal = AbortSignal.timeout(PATIENCE_MS);
    const response = await fetch(url + path, { signal, headers: signed(), cache: 'no-store' });
    const { headers } = response;
    const version = /^coracle\/(.*)/.exec(headers.get('Server') ?? '')?.[1] ?? '';
    return { role: headers.get('Coracle-Role') ?? '', version, unready: '', body: await response.json() };
  } catch {
    return undefined;
  }
}

/** @param {string} id @param {number | null} ms ago @param {boolean} isSure this page or the leader hears it now */
function hear(id, ms, isSure) {
  if (ms !== null && (isSure || !heard.has(id))) heard.set(id, Date.now() - ms);
}

/** A follower knows of others only what it hears from them. @param {number | null} ms */
const isRecent = (ms) => ms !== null && ms < PATIENCE_MS;

/** Followers do not talk to each other. So only the leader can call a node silent, or a page that has reached it.
 * @param {any} told @param {string} url */
const canBeMissed = (told, url) => told.up === false || strangers.get(url) === 0;

/** Returns the last entry that a member is known to have. @param {any} told @param {Answer | undefined} own */
function logOf(told, own) {
  const log = own?.body.applied || told.match || logs.get(told.id);
  if (log) logs.set(told.id, log);
  return log ?? null;
}

/** Damaged or missing files matter more than the state of their disk. @param {any} told @param {any} self */
function storageOf(told, self) {
  return self?.files ?? told.files ?? self?.storage ?? told.storage;
}

/** @param {any} told what the best informed node says of it
 * @param {Answer | undefined} own what it says itself @returns {Member} */
function memberOf(told, own) {
  hear(told.id, own ? 0 : told.last_contact_ms, own !== undefined || told.up === true);
  const self = own?.body.members.find((/** @type {any} */ { id }) => id === told.id);
  const up = own !== undefined || (told.up ?? isRecent(told.last_contact_ms));
  const url = places().find(({ id }) => id === told.id)?.url ?? told.http;
  const isKnown = up || canBeMissed(told, url);
  return {
    id: told.id,
    name: told.name,
    url,
    votes: told.role === 'voter',
    standby: told.standby === true,
    role: own?.role ?? '',
    up,
    silent_since: up || !isKnown ? 0 : (heard.get(told.id) ?? 0),
    log: isKnown ? logOf(told, own) : null,
    storage: storageOf(told, self),
    waits_for: told.waits_for,
    own,
  };
}

/** The answer of the node that knows best. @param {Map<string, Answer>} answers by id */
function best(answers) {
  const all = [...answers.values()].sort((a, b) => b.body.term - a.body.term);
  return all.find((answer) => answer.role === 'leader') ?? all[0];
}

/** Null: no node knows of a backup. @param {Map<string, Answer>} answers */
function backupAge(answers) {
  const ages = [...answers.values()].flatMap(({ body }) => body.last_backup?.age_s ?? []);
  return ages.length > 0 ? Math.min(...ages) : null;
}

/** @param {Map<string, Answer>} answers of the nodes that gave one, by id @returns {Cluster} */
function summary(answers) {
  const { body } = best(answers);
  const members = body.members
    .map((/** @type {any} */ told) => memberOf(told, answers.get(told.id)))
    .sort(byName);
  return {
    id: body.cluster_id ?? '',
    members,
    leader: members.find((/** @type {Member} */ { id }) => id === body.leader?.id),
    term: body.term,
    commit: body.commit,
    health: mergeHealth(body, answers),
    anyone: body.anyone,
    data_bytes: body.data_bytes,
    data_bytes_max: body.data_bytes_max,
    backup_age_s: backupAge(answers),
    refusal: undefined,
    answers: true,
    at: Date.now(),
  };
}

/** Remembers the leader's answer, and adds it to answers that lack it for a moment.
 * @param {Map<string, Answer>} answers */
function addLeader(answers) {
  const known = best(answers);
  if (known.role === 'leader') led = { answer: known, at: Date.now() };
  else if (led && led.answer.body.term === known.body.term && Date.now() - led.at < LEADER_MS && !known.unready)
    answers.set(led.answer.body.self, led.answer);
}

/** Undefined: the node did not refuse. @param {Answer | undefined} answer @returns {Refusal | undefined} */
export const refusalOf = (answer) =>
  ['token_needed', 'not_allowed'].includes(answer?.body?.code) ? answer?.body : undefined;

/** @param {Place} place @returns {Promise<Answer | undefined>} */
async function survey(place) {
  const used = token();
  const answer = await askNode(place.url, '/v1/cluster');
  const { members, code } = answer?.body ?? {};
  const isNode = Array.isArray(members);
  const isHere = place.url === here().url;
  keepUpWithHttps(place.url, code);
  if (isHere) refusal = refusalOf(answer);
  if (isHere && used === token()) learnRights(answer);
  note(place.url, isNode || (isHere && refusal !== undefined));
  if (strangers.get(place.url) !== 0) strangers.set(place.url, isNode ? 0 : Date.now());
  if (!answer || !isNode) return undefined;
  const ready = await askNode(place.url, '/readyz');
  if (ready?.body?.status !== 'ok') answer.unready = ready?.body?.detail ?? 'GET /readyz got no response';
  return answer;
}

async function look() {
  const node = here();
  let { id } = latest;
  /** @type {Map<string, Answer>} */
  const answers = new Map();
  /** @type {Set<string>} */
  const asked = new Set();
  // The first answers name the others.
  const isDue = (/** @type {Place} */ { url }) =>
    !asked.has(url) && (url === node.url || Date.now() - (strangers.get(url) ?? 0) > STRANGER_MS);
  for (let turn = places().filter(isDue); turn.length > 0; turn = places().filter(isDue)) {
    const told = await Promise.all(turn.map(survey));
    id = told[turn.indexOf(node)]?.body.cluster_id || id;
    for (const [n, place] of turn.entries()) {
      const answer = told[n];
      asked.add(place.url);
      if (!answer) continue;
      // Behind a tunnel an address may be that of another cluster's node, to which the page must not go.
      const isOther = id && answer.body.cluster_id && answer.body.cluster_id !== id;
      note(place.url, !isOther);
      if (isOther) continue;
      answers.set(answer.body.self, answer);
      place.id = answer.body.self; // a node without a disk comes back under another one
    }
    if (answers.size === 0) break;
    know(
      best(answers).body.members.map((/** @type {any} */ member) => ({
        id: member.id,
        name: member.name,
        url: member.http,
      })),
    );
  }
  if (!isReached(node.url)) leave(node);
  if (answers.size > 0) {
    addLeader(answers);
    const now = summary(answers);
    const isWell = ['healthy', 'partial view'].includes(now.health.verdict);
    // An election, or a node that is behind for a moment, is no trouble yet: trouble is what two looks find.
    if (!isWell && wasWell) now.health = latest.health;
    wasWell = isWell;
    latest = now;
  } else if (refusal) {
    const [advice, notes] = token()
      ? ['this token may not read the cluster\'s status', [refusal.detail]]
      : ['sign in with a token', []];
    const health = { verdict: 'closed', summary: advice, notes };
    wasWell = false;
    latest = { ...latest, leader: undefined, answers: true, health, refusal, members: [], at: Date.now() };
  } else {
    const health = mergeHealth(undefined, answers);
    latest = { ...latest, leader: undefined, answers: false, health, members: latest.members.map(silent) };
  }
}

/** @param {Member} member @returns {Member} */
const silent = (member) => ({ ...member, up: false, role: '', silent_since: heard.get(member.id) ?? 0 });

/** Looks again and again, while somebody sees the page. */
export async function watchCluster() {
  for (;;) {
    if (!document.hidden) {
      await look();
      news.dispatchEvent(new Event('news'));
    }
    await rest(refusal ? REFUSED_MS : EVERY_MS);
  }
}
