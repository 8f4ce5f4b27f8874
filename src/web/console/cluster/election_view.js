// Who leads and why, the diagram of that election, and the list of the earlier ones.

import { button, make, refresh, renew, say, set } from '../shared/dom.js';
import { episodesOf } from './election.js';
import { diagram, logLines } from './election_diagram.js';
import { ElectionLogs } from './election_logs.js';
import { rowsOf } from './election_rows.js';
import { PORT } from './election_steps.js';
import { listed, reasonOf, servingText, titleOf } from './election_text.js';
import { rights } from '../shared/rights.js';
import { timeOf } from '../shared/written.js';

const ROWS_MAX = 17; // more do not fit a laptop's screen

/** When an episode took place, by the clock of one of its nodes. @param {Episode} episode */
function dateOf({ events }) {
  const { time } = events.find(({ name }) => name === 'leading' || name === 'following') ?? events[0] ?? {};
  if (!time) return '';
  const date = new Date(time);
  return date.toDateString() === new Date().toDateString() ? timeOf(date) : date.toLocaleString('en-GB');
}

/** Names the nodes that are drawn only from what others have logged.
 * @param {Episode} episode @param {DiagramRow[]} rows */
function missingText({ events, joiner }, rows) {
  const nodes = joiner ? [joiner] : rows.flat().flatMap(({ from, to }) => (to.length > 0 ? [from, ...to] : []));
  const missing = nodes.filter((name) => name !== PORT && !events.some(({ node }) => node === name));
  return missing.length > 0 && ` The events of ${listed(missing)} are not available, so steps may be missing.`;
}

export class ElectionView {
  constructor() {
    this.logs = new ElectionLogs();
    /** The key of the episode that the user has chosen; '' follows the latest election. */
    this.chosen = '';
    /** The rows that the user has opened. @type {Set<string>} */
    this.opened = new Set();
    this.showsLog = false;
    this.showsFailedTerms = false;
    /** @type {Cluster | undefined} */
    this.cluster = undefined;

    this.heading = make('h2', { tabindex: -1 });
    this.term = make('small');
    this.reason = make('p', { class: 'election-reason' });
    this.latest = button('Back to the latest', () => this.choose(''));
    this.logButton = button('Log', () => this.toggleLog(), { class: 'toggle' });
    this.body = make('div', { class: 'election-body' });
    const actions = make('div', { class: 'actions' }, this.latest, this.logButton);
    const header = make('header', {}, this.heading, this.term, actions);
    this.element = make('section', { class: 'card election', hidden: true }, header, this.reason, this.body);

    this.list = make('ol');
    this.history = make('section', { class: 'card elections', hidden: true }, make('h2', {}, 'Elections'), this.list);
  }

  /** @param {Cluster} cluster */
  async update(cluster) {
    const { id, members, term, leader, refusal, answers } = cluster;
    if (members.length === 0 && !refusal) return; // no node has answered yet
    // Another cluster at the same address counts its terms from 1 again.
    if (this.cluster?.id !== id) this.logs = new ElectionLogs();
    this.cluster = cluster;
    const state = JSON.stringify([id, term, leader?.id, answers, rights(), members.map(({ name }) => name)]);
    const isSame = state === this.state;
    this.state = state;
    if (isSame && this.logs.refusal) return; // the nodes would refuse again, every second
    const hasNews = await this.logs.collect();
    if (hasNews || !isSame || this.logs.refusal) this.show();
  }

  /** @param {string} key */
  choose(key) {
    this.chosen = key;
    this.show();
    this.heading.focus({ preventScroll: true });
    this.element.scrollIntoView({ block: 'nearest' });
  }

  toggleLog() {
    this.showsLog = !this.showsLog;
    this.show();
  }

  toggleFailedTerms() {
    this.showsFailedTerms = !this.showsFailedTerms;
    this.show();
  }

  show() {
    const { leader, term, answers } = this.cluster ?? {};
    const { refusal, byNode } = this.logs;
    // While the cluster has a leader, a node that asks for votes in vain is no election.
    const episodes = refusal ? [] : episodesOf([...byNode.values()]).filter((episode) => episode.leader || !leader);
    // The events are fetched after the cluster's state, so they may know of a newer leader.
    const latest = episodes.findLast((episode) => !episode.joiner && (!leader || episode.term >= Number(term)));
    const shown = episodes.find(({ key }) => key === this.chosen) ?? latest;

    this.element.hidden = false;
    this.history.hidden = episodes.length === 0;
    this.latest.hidden = shown === latest;
    set(this.logButton, { hidden: !shown, 'aria-pressed': String(this.showsLog) });
    refresh(this.list, ...episodes.toReversed().map((episode) => this.listItem(episode, shown, latest)));
    if (!shown) {
      say(this.heading, leader ? `Node ${leader.name} leads` : 'Election');
      say(this.term, leader ? `Term ${term}` : '');
      say(this.reason, '');
      const lost = 'The nodes have no events of this election. Each keeps its last 64 events until it restarts.';
      renew(this.body, make('p', { class: 'empty' }, refusal || lost));
      return;
    }

    let heading = titleOf(shown);
    if (shown === latest && leader) heading = `Node ${shown.leader} leads`;
    else if (!shown.leader && answers) heading = 'No leader is known';
    say(this.heading, heading);
    this.showEpisode(shown);
  }

  /** @param {Episode} episode */
  showEpisode(episode) {
    const rows = rowsOf(episode);
    // Without a winner, the term may be that of a pre-vote, and so may never begin.
    say(this.term, [episode.leader && `Term ${episode.term}`, dateOf(episode)].filter(Boolean).join(', '));
    say(this.reason, reasonOf(episode, rows));
    if (this.showsLog) {
      const lines = logLines(episode.events, [episode.leader]);
      renew(this.body, lines, make('small', {}, 'Each time is by the clock of its own node.'));
      return;
    }
    const serving = rows.flat().filter(({ kind }) => kind === 'serves');
    const followers = serving.map(({ from }) => from).filter((node) => node !== episode.leader);
    // A long election begins folded to its last term.
    const lastTerm = rows.filter(([{ term }]) => term === episode.term);
    const isLong = rows.length > ROWS_MAX && lastTerm.length < rows.length;
    const offer = `${this.showsFailedTerms ? 'Hide' : 'Show'} the terms that nobody won`;
    renew(
      this.body,
      isLong && button(offer, () => this.toggleFailedTerms(), { class: 'link', 'data-key': 'failed terms' }),
      diagram(episode, isLong && !this.showsFailedTerms ? lastTerm : rows, this.opened),
      serving.length > 0 && make('p', { class: 'election-result' }, servingText(followers, this.logs.followerWrites)),
      make('small', {}, 'Read from top to bottom. Open a step to see its log lines.', missingText(episode, rows)),
    );
  }

  /** @param {Episode} episode @param {Episode | undefined} shown @param {Episode | undefined} latest */
  listItem(episode, shown, latest) {
    const { key, term, joiner } = episode;
    // refresh() keeps a button's listener while its attributes are the same, so they must include the choice.
    const value = episode === latest ? '' : key;
    const attributes = { type: 'button', class: 'quiet', value, 'data-key': key, 'aria-current': episode === shown };
    const choice = make(
      'button',
      { ...attributes, onclick: () => this.choose(value) },
      make('b', {}, !joiner && (episode.leader ? `Term ${term}` : 'Now')),
      make('span', {}, titleOf(episode)),
      make('small', {}, dateOf(episode)),
    );
    return make('li', { class: Boolean(joiner) && 'join' }, choice);
  }
}
