// The cluster in detail: each node, backup and access, and the elections.

import { showBackupAndAccess } from './backup_and_access.js';
import { onCluster } from './cluster.js';
import { draw, make, refresh, say } from './dom.js';
import { ElectionView } from './election_view.js';
import { entriesShown, logCells } from './log_cells.js';
import { byName, MINUTE, SECOND, sizeOf, spanOf, timeOf, written } from './written.js';

const MEMORY_SHORT = 0.75; // documents cannot grow any more soon after this share
const DISKS = { ok: 'disk ok', full: 'disk full', hangs: 'disk not responding', memory: 'in memory only' };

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
  if (!history?.since) return [history ? 'none yet' : 'off'];
  const reach = `reaches back ${spanOf(history.reach_s)}`;
  const limit = history.limited_by === 'disk' ? 'cut short: the disk is nearly full' : 'cut short by --history-bytes';
  const note = history.limited_by && make('small', { class: 'attention' }, limit);
  return [reach, make('small', {}, `${sizeOf(history.bytes)} on disk`), note];
}

export class ClusterView {
  /** @param {() => void} openBackup */
  constructor(openBackup) {
    this.nodes = make('tbody');
    this.entries = make('th', { scope: 'col' });
    this.election = new ElectionView();
    const column = (/** @type {string} */ name) => make('th', { scope: 'col' }, name);
    const head = make('tr', {}, column('Node'), this.entries, column('Memory'), column('History'));
    const sections = make('div', { class: 'sections' });
    this.element = make(
      'section',
      { class: 'cluster' },
      make('h2', {}, 'Nodes'),
      make('table', { class: 'nodes' }, make('thead', {}, head), this.nodes),
      sections,
      this.election.element,
    );
    onCluster((cluster) => {
      this.show(cluster);
      showBackupAndAccess(sections, cluster, openBackup);
    });
  }

  /** @param {Cluster} cluster */
  show(cluster) {
    if (this.element.isConnected) this.election.update(cluster);
    const shown = entriesShown(cluster);
    say(this.entries, `Log, entries ${written(shown.first)} to ${written(shown.last)}`);
    refresh(this.nodes, ...cluster.members.map((member) => this.row(member, cluster, shown)));
  }

  /** @param {Member} member @param {Cluster} cluster @param {{first: number, last: number}} shown */
  row(member, { commit, leader, members }, shown) {
    const role = member === leader ? 'leader' : member.role || 'running';
    const vote = member.votes ? '' : ', without a vote';
    const state = !member.up ? silence(member.silent_since) : member.standby ? 'standby' : role + vote;
    const behind =
      member.log === null
        ? ''
        : member.log >= commit
          ? 'up to date'
          : `${written(commit - member.log)} behind`;
    const disk = /** @type {Record<string, string>} */ (DISKS)[member.storage ?? ''] ?? '';
    const kind = member === leader ? 'leader' : member.silent_since ? 'silent' : '';
    const link = make('a', { href: member.url, 'data-key': member.id }, new URL(member.url).host);
    const about = make('small', {}, link, version(member, members), member.waits_for && ` ${member.waits_for}`);
    const name = [make('b', {}, member.name), ' ', make('span', { class: 'state' }, state), about];
    const isWrong = ['full', 'hangs'].includes(member.storage ?? '');
    const log = make('small', {}, behind, behind && disk && ', ', make('span', { class: isWrong && 'wrong' }, disk));
    return make(
      'tr',
      { class: kind },
      make('th', { scope: 'row' }, ...name),
      make('td', {}, logCells(member.log, commit, shown), log),
      make('td', { 'data-title': 'Memory' }, ...memory(member)),
      make('td', { 'data-title': 'History' }, ...historyOf(member)),
    );
  }
}
