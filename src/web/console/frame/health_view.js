// The cluster's health: a badge in every view that opens the details, and the same details above the cluster's view.
// While no node answers, the foot of the page says how old the view is.

import { accessText } from './account.js';
import { cluster, onCluster } from '../shared/cluster.js';
import { byId, make, refresh, say } from '../shared/dom.js';
import { here } from '../shared/nodes.js';
import { Popup } from '../shared/popup.js';
import { timeOf } from '../shared/written.js';

/** @param {Health} health */
const sentence = ({ verdict, summary }) => [make('b', { class: 'verdict' }, verdict), `: ${summary}`];

/** @param {Health} health */
const noteItems = ({ notes }) => notes.map((note) => make('li', { class: 'warning' }, note));

/** @param {Member} member @param {Member | undefined} leader */
function nodeItem(member, leader) {
  const role = member === leader ? 'leader' : member.standby ? 'standby' : member.role || 'running';
  const state = member.up ? role : member.silent_since ? 'silent' : 'not reachable';
  const isSilent = !member.up && member.silent_since > 0;
  const address = make('small', {}, new URL(member.url).host);
  return make('li', {}, make('b', {}, member.name), address, make('span', { class: isSilent && 'wrong' }, state));
}

/** @param {Cluster} cluster @param {() => void} onLeave */
const details = ({ health, members, leader, answers }, onLeave) => [
  make('p', {}, ...sentence(health)),
  make('ul', { class: 'notes' }, ...noteItems(health)),
  make('ul', { class: 'members' }, ...members.map((member) => nodeItem(member, leader))),
  make('small', {}, answers && members.length > 1 && `The console is connected to node ${here().name}. `, accessText()),
  make('a', { href: '#/', onclick: onLeave }, 'Show the nodes and elections'),
];

export function showHealth() {
  const badge = make('button', { id: 'health', type: 'button', 'aria-live': 'polite' }, 'Connecting…');
  const panel = make('section', { 'aria-label': 'Health' });
  const showDetails = () => refresh(panel, ...(popup.isOpen ? details(cluster(), () => popup.close()) : []));
  const popup = new Popup(badge, panel, showDetails);
  badge.disabled = true;
  byId('brand').after(popup.element);
  onCluster(({ health, leader, answers, at }) => {
    document.body.dataset.health = health.verdict;
    badge.disabled = false;
    const leads = leader && make('small', {}, `leader: ${leader.name}`);
    refresh(badge, make('b', { class: 'verdict' }, health.verdict), ' ', leads);
    showDetails();
    const since = `No node answers. This data is from ${timeOf(new Date(at))}. The console keeps trying to reconnect.`;
    say(byId('since'), answers ? '' : since);
  });
}

/** Returns the cluster's view with its heading and the health. @param {HTMLElement} content */
export function withHealth(content) {
  const headline = make('h2', { id: 'headline', hidden: true });
  const notes = make('ul', { id: 'notes', class: 'notes' });
  onCluster(({ health }) => {
    headline.hidden = false;
    refresh(headline, ...sentence(health));
    refresh(notes, ...noteItems(health));
  });
  return make('div', { class: 'view' }, make('header', {}, make('h1', {}, 'Cluster'), headline), notes, content);
}
