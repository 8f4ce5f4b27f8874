// The cluster in detail: each node, and the elections.

import { onCluster } from './cluster.js';
import { make, renew, say } from './dom.js';
import { ElectionView } from './election_view.js';
import { entriesShown, logCells } from './log_cells.js';
import { MINUTE, SECOND, timeOf, written } from './written.js';

const DISKS = { ok: 'disk ok', full: 'disk full', hangs: 'disk not responding', memory: 'in memory only' };

/** @param {number} since by this machine's clock */
function silence(since) {
  if (!since) return 'not reachable from this browser';
  const ms = Date.now() - since;
  const time = timeOf(new Date(since));
  const span = ms < MINUTE ? `${Math.round(ms / SECOND)} s` : `${written(Math.round(ms / MINUTE))} min`;
  return `silent for ${span}, since ${time}`;
}

export class ClusterView {
  constructor() {
    this.state = '';
    this.nodes = make('tbody');
    this.entries = make('th', { scope: 'col' });
    this.election = new ElectionView();
    const head = make('tr', {}, make('th', { scope: 'col' }, 'Node'), this.entries);
    this.element = make(
      'section',
      { class: 'cluster' },
      make('h2', {}, 'Nodes'),
      make('table', { class: 'nodes' }, make('thead', {}, head), this.nodes),
      this.election.element,
    );
    onCluster((cluster) => this.show(cluster));
  }

  /** @param {Cluster} cluster */
  show(cluster) {
    if (this.element.isConnected) this.election.update(cluster);
    // Who reads or selects something is left in peace as long as nothing is new.
    const isAging = cluster.members.some((member) => member.silent_since);
    const { members, leader, commit } = cluster;
    const state = JSON.stringify([members, leader, commit, isAging && Math.round(Date.now() / SECOND)]);
    if (state === this.state) return;
    this.state = state;
    const shown = entriesShown(cluster);
    say(this.entries, `Log, entries ${written(shown.first)} to ${written(shown.last)}`);
    renew(this.nodes, ...members.map((member) => this.row(member, cluster, shown)));
  }

  /** @param {Member} member @param {Cluster} cluster @param {{first: number, last: number}} shown */
  row(member, { commit, leader }, shown) {
    const role = member === leader ? 'leader' : member.role || 'running';
    const vote = member.votes ? '' : ', without a vote';
    const state = member.up ? role + vote : silence(member.silent_since);
    const behind =
      member.log === null
        ? ''
        : member.log >= commit
          ? 'up to date'
          : `${written(commit - member.log)} behind`;
    const disk = /** @type {Record<string, string>} */ (DISKS)[member.storage ?? ''] ?? '';
    const kind = member === leader ? 'leader' : member.silent_since ? 'silent' : '';
    const link = make('a', { href: member.url, 'data-key': member.id }, new URL(member.url).host);
    const about = make('small', {}, link, member.waits_for && ` ${member.waits_for}`);
    const name = [make('b', {}, member.name), ' ', make('span', { class: 'state' }, state), about];
    const isWrong = ['full', 'hangs'].includes(member.storage ?? '');
    const log = make('small', {}, behind, behind && disk && ', ', make('span', { class: isWrong && 'wrong' }, disk));
    return make(
      'tr',
      { class: kind },
      make('th', { scope: 'row' }, ...name),
      make('td', {}, logCells(member.log, commit, shown), log),
    );
  }
}
