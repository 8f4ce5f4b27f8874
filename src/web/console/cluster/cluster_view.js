// The cluster in detail: the election, each node, and the earlier elections.

import { cluster, onCluster } from '../shared/cluster.js';
import { draw, make, refresh, say } from '../shared/dom.js';
import { ElectionView } from './election_view.js';
import { entriesShown, logCells } from './log_cells.js';
import { byName, MINUTE, SECOND, sizeOf, spanOf, timeOf, written } from '../shared/written.js';

const MEMORY_SHORT = 0.75; // documents cannot grow any more soon after this share
const DISKS = {
  ok: 'disk ok',
  full: 'disk full',
  hangs: 'disk not responding',
  damaged: 'files damaged',
  gone: 'data directory gone',
  memory: 'in memory only',
};

/** @param {number} since by this machine's clock */
function silence(since) {
  if (!since) return 'not reachable from this browser';
  const ms = Date.now() - since;
  const time = timeOf(new Date(since));
  const span = ms < MINUTE ? `${Math.round(ms / SECOND)} s` : `${written(Math.round(ms / MINUTE))} min`;
  return `silent for ${span}, since ${time}`;
}

/** A version stands out if another node has a newer one. @param {Member} member @param {Member[]} members */
function version({ own }, members) {
  const name = own?.version ?? '';
  const isOlder = members.some((other) => byName({ name: other.own?.version ?? '' }, { name }) > 0);
  return name && make('span', { class: isOlder ? 'version attention' : 'version' }, `${isOlder ? 'older ' : ''}version ${name}`);
}

/** @param {Member} member */
function memory({ own }) {
  const { memory_bytes: used, memory_bytes_max: max } = own?.body ?? {};
  if (typeof used !== 'number' || !max) return [];
  const share = used / max;
  const isShort = share > MEMORY_SHORT;
  const bar = draw('rect', { class: 'used', width: `${Math.ceil(share * 100)}%`, height: '100%' });
  return [
    draw('svg', { class: isShort ? 'meter attention' : 'meter', 'aria-hidden': true }, bar),
    make('small', { class: isShort && 'attention' }, `${sizeOf(used)} of ${sizeOf(max)}${isShort ? ', little is left' : ''}`),
  ];
}

/** @param {Member} member */
function historyOf({ own }) {
  const history = own?.body.history;
  if (history === undefined) return [];
  if (!history?.since) return [make('small', {}, history ? 'none yet' : 'off')];
  const reach = `reaches back ${spanOf(history.reach_s)}`;
  const limit = history.limited_by === 'disk' ? 'cut short: the disk is nearly full' : 'cut short by --history-bytes';
  const note = history.limited_by && make('small', { class: 'attention' }, limit);
  return [make('small', {}, `${reach}, ${sizeOf(history.bytes)}`), note];
}

/** @param {Member} member @param {Member | undefined} leader */
function roleBadge(member, leader) {
  if (!member.up)
    return make('span', { class: member.silent_since ? 'wrong' : 'unknown' }, silence(member.silent_since));
  const role = member === leader ? 'leader' : member.role || 'running';
  const vote = member.votes ? '' : ', without a vote';
  return make('span', { class: 'badge' }, member.standby ? 'standby' : role + vote);
}

/** @param {Member} member @param {number} commit */
function logState({ log, storage, up }, commit) {
  if (log === null) return make('small', {}, 'unknown');
  const behind = log >= commit ? 'up to date' : `${written(commit - log)} behind`;
  const disk = (up && /** @type {Record<string, string>} */ (DISKS)[storage ?? '']) || '';
  const isWrong = storage !== 'ok' && storage !== 'memory';
  return make('small', {}, behind, disk && ', ', make('span', { class: isWrong && 'wrong' }, disk));
}

/** @param {Member} member @param {Cluster} state @param {{first: number, last: number}} shown */
function nodeRow(member, { commit, leader, members }, shown) {
  const link = make('a', { href: member.url, 'data-key': member.id }, new URL(member.url).host);
  const waiting = member.waits_for && make('span', {}, member.waits_for);
  const about = make('small', {}, link, version(member, members), waiting);
  const cell = (/** @type {string} */ title, /** @type {Child[]} */ parts) =>
    make('td', { 'data-title': title }, ...parts);
  return make(
    'tr',
    { class: member === leader && 'leader' },
    make('th', { scope: 'row' }, make('b', {}, member.name), ' ', roleBadge(member, leader), about),
    cell('Log', [logCells(member.log, commit, shown), logState(member, commit)]),
    cell('Memory', memory(member)),
    cell('History', historyOf(member)),
  );
}

export class ClusterView {
  constructor() {
    this.nodes = make('tbody');
    this.entries = make('small');
    this.election = new ElectionView();
    this.nodeCard = make(
      'section',
      { class: 'card node-card', hidden: true },
      make('header', {}, make('h2', {}, 'Nodes'), this.entries),
      make('table', { class: 'nodes' }, this.nodes),
    );
    this.element = make('div', { class: 'cluster' }, this.election.element, this.nodeCard, this.election.history);
    onCluster((state) => this.show(state));
    // Events are fetched only while the view is on the page. When it comes back, it must not wait for the next poll.
    new IntersectionObserver(() => this.show(cluster())).observe(this.element);
  }

  /** @param {Cluster} state */
  show(state) {
    if (this.element.isConnected) this.election.update(state);
    const shown = entriesShown(state);
    this.nodeCard.hidden = state.members.length === 0;
    say(this.entries, `Log entries ${written(shown.first)} to ${written(shown.last)}`);
    refresh(this.nodes, ...state.members.map((member) => nodeRow(member, state, shown)));
  }
}
