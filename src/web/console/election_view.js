// The elections, told term by term, and the eight steps in which nodes find each other.

import { collect, refusalOfEvents, stories } from './election.js';
import { make, renew, say } from './dom.js';
import { fold } from './fold.js';
import { lanes } from './lanes.js';
import { rights } from './rights.js';
import { MINUTE, SECOND, timeOf } from './written.js';

const STEPS = [
  'Every node tries to bind the same UDP port, the election address.',
  'One node binds the UDP port. That node starts a new cluster as leader or, in an existing cluster, asks for votes.',
  'The other nodes find the port in use, and become followers.',
  'Each follower offers to follow the leader (an ACCEPT message to the UDP port) until the leader answers.',
  'The leader answers with its credentials: its HTTP address and a token for writes.',
  'The follower sends its own HTTP address and token to the leader.',
  'The leader stores the follower\'s credentials, and starts to replicate its log to the follower.',
  'The nodes serve HTTP. The leader accepts writes; followers answer reads, and take writes only from the leader.',
];
const LABEL_MAX = 4; // letters over a lane; longer names stand upright

/** @param {number} ms */
function span(ms) {
  if (ms < SECOND) return `${ms} ms`;
  if (ms < MINUTE) return `${(ms / SECOND).toFixed(1)} s`;
  return `${Math.round(ms / MINUTE)} min`;
}

/** @param {number} ms */
function dayOf(ms) {
  const date = new Date(ms);
  return date.toDateString() === new Date().toDateString() ? timeOf(date) : date.toLocaleString('en-GB');
}

/** @param {Story} story @param {Story | undefined} before */
function titleOf({ term, leader }, before) {
  if (!leader) return `Term ${term}: no leader yet`;
  if (!before?.leader) return `Term ${term}: ${leader} leads`;
  if (leader === before.leader) return `Term ${term}: ${leader} leads again`;
  return `Term ${term}: ${leader} took over from ${before.leader}`;
}

/** The part of each name in which all differ: nodes are called HOST-8001 and HOST-8002 unless somebody names them.
 * @param {string[]} names */
function short(names) {
  const parts = names.map((name) => name.split(/[-._]/));
  for (let n = 1; names.length > 1 && parts.every((own) => own.length >= n); n++) {
    const own = parts.map((all) => all[all.length - n]);
    if (new Set(own).size === names.length) return own;
  }
  return names;
}

export class ElectionView {
  constructor() {
    this.stories = make('div', { class: 'stories' });
    const steps = make('ol', { class: 'steps' }, ...STEPS.map((text) => make('li', {}, text)));
    this.element = make(
      'div',
      { class: 'election' },
      make('section', {}, make('h2', {}, 'Elections'), this.stories),
      fold('How nodes find each other', steps),
    );
    /** Which terms the user has opened or closed. @type {Map<number, boolean>} */
    this.isOpen = new Map();
  }

  /** @param {Cluster} cluster */
  async update({ members, term, leader }) {
    const names = members.map(({ name }) => name);
    const state = JSON.stringify([term, leader?.id, rights(), names]);
    const isSame = state === this.state;
    this.state = state;
    if (isSame && refusalOfEvents()) return; // the nodes would refuse again, every second
    const isNew = await collect();
    if (refusalOfEvents()) say(this.stories, refusalOfEvents());
    else if (isNew || !isSame) this.show(names);
  }

  /** @param {string[]} names of the members */
  show(names) {
    const all = stories();
    /** @type {Map<string, Life>} */
    const lives = new Map();
    const told = all.toReversed().map((story, place) => {
      const nodes = [...new Set([...names, ...story.moments.flatMap((moment) => moment.nodes)])].sort();
      return this.tell(story, all[all.length - place], nodes, lives, place === all.length - 1);
    });
    renew(this.stories, ...told.reverse());
  }

  /** @param {Story} story @param {Story | undefined} before @param {string[]} names
   * @param {Map<string, Life>} lives
   * @param {boolean} isLatest */
  tell(story, before, names, lives, isLatest) {
    const { term, moments } = story;
    const drawings = lanes(moments, names, lives);
    const began = moments[0].at;
    const rows = moments.map(({ at, nodes, name, text }, n) => {
      const step = /^step_(\d)/.exec(name)?.[1];
      const words = text.replace(/^(step \d|membership|pre-vote): /, '');
      const badge = make('i', step ? { title: `Step ${step}` } : {}, step);
      const sentence = make('span', {}, make('b', {}, nodes.toSorted().join(', ')), `: ${words}`);
      return make('li', {}, make('time', {}, span(at - began)), drawings[n], badge, sentence);
    });
    const labels = short(names);
    const isTall = labels.some((name) => name.length > LABEL_MAX);
    const heads = make(
      'div',
      { class: isTall ? 'heads tall' : 'heads', 'aria-hidden': true },
      make('span'),
      ...labels.map((name) => make('span', {}, name)),
    );
    const summary = make('summary', { 'data-key': term }, titleOf(story, before), ' ', make('small', {}, dayOf(began)));
    const list = make('ol', { class: 'moments' }, ...rows);
    const element = make('details', { open: this.isOpen.get(term) ?? isLatest }, summary, heads, list);
    element.style.setProperty('--lanes', String(names.length));
    summary.addEventListener('click', () => this.isOpen.set(term, !element.open));
    return element;
  }
}
