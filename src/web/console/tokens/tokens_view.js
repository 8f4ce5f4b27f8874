// The tokens of the cluster, and what requests without one may do.

import { button, make, refresh, say } from '../shared/dom.js';
import { iconButton, removeButton } from '../shared/icons.js';
import { messageOf, rest } from '../shared/request.js';
import { isSignedInAs, may, rights } from '../shared/rights.js';
import { openChange, openClosing, openNewToken, openRemoval, openRenewal, openRenewalEnd } from './token_dialogs.js';
import { knownTokens, loadTokens, onTokens } from './token_requests.js';
import { DAY_S, rightsText, spanOf } from '../shared/written.js';

const EVERY_MS = 2000;
const SOON_S = 7 * DAY_S;
/** By what requests without a token may do. With any other right, the cluster is closed.
 * @type {Record<string, string | undefined>} */
const OPENINGS = {
  read: 'Anybody who reaches a node can read documents.',
  write: 'Anybody who reaches a node can change and delete documents.',
  manage: 'The cluster is open.',
};

/** The grant is looked up at the click, since a button outlives changes of its token.
 * @param {string} name @param {(grant: Grant) => void} open */
function openFor(name, open) {
  const grant = knownTokens().find((other) => other.name === name);
  if (grant) open(grant);
}

/** @param {string} text @param {string} name @param {(grant: Grant) => void} open @param {string} [label] */
const action = (text, name, open, label = `${text} ${name}`) =>
  button(text, () => openFor(name, open), { 'aria-label': label, 'data-key': label });

/** @param {Grant} grant */
function entry(grant) {
  const { name, made = '', tokens, expires_in } = grant;
  const renewal = make(
    'div',
    { class: 'renewal warning' },
    make('p', {}, 'This token is being renewed: the old and the new token are both valid.'),
    action('Finish', name, () => openRenewalEnd(name, 'former'), `Finish the renewal of ${name}`),
    action('Cancel', name, () => openRenewalEnd(name, 'latter'), `Cancel the renewal of ${name}`),
  );
  const renew = tokens !== 2 && action('Renew', name, openRenewal);
  const remove = removeButton(`Remove ${name}`, () => openFor(name, openRemoval));
  const actions = [renew, action('Change', name, openChange), remove];
  const end = expires_in ? `expires in ${spanOf(expires_in)}` : 'never expires';
  const date = make('small', {}, 'made ', make('time', {}, made.slice(0, 10)));
  const isSoon = expires_in !== undefined && expires_in < SOON_S;
  return make(
    'li',
    {},
    make('div', {}, make('code', {}, name), make('small', {}, isSignedInAs(name) && 'signed in here')),
    make('div', {}, `may ${rightsText(grant)}`),
    make('div', {}, make('span', { class: isSoon && 'attention' }, end), date),
    make('div', { class: 'actions' }, ...actions),
    tokens === 2 && renewal,
  );
}

export class TokensView {
  constructor() {
    this.closing = new AbortController();
    this.create = iconButton('plus', 'New token', () => openNewToken(), { class: 'main', hidden: true });
    this.message = make('p', { class: 'empty', role: 'status' });
    this.anyone = make('div', { class: 'card anyone' });
    this.list = make('ul', { class: 'entries' });
    const head = make('header', {}, make('h1', {}, 'Tokens'), make('div', { class: 'actions' }, this.create));
    this.element = make('section', { class: 'view tokens' }, head, this.anyone, this.list, this.message);
    onTokens(() => this.show(), this.closing.signal);
    this.watch();
  }

  close() {
    this.closing.abort();
  }

  async watch() {
    while (!this.closing.signal.aborted) {
      // A node logs each request that it refuses, so none is sent that is known to fail.
      if (!may('manage')) this.refuse();
      else if (!document.hidden) await loadTokens().catch((error) => say(this.message, messageOf(error)));
      await rest(may('manage') ? EVERY_MS : EVERY_MS / 10);
    }
  }

  refuse() {
    this.create.hidden = true;
    refresh(this.anyone);
    refresh(this.list);
    say(this.message, rights().name && 'To see and change tokens, sign in with a token that may manage.');
  }

  show() {
    const [anyone, ...others] = knownTokens();
    const opening = OPENINGS[anyone.may];
    const text = `Requests without a token may ${rightsText(anyone)}.`;
    const close = button('Close the cluster', openClosing, { 'data-key': 'anyone' });
    const change = action('Change', 'anyone', openChange, 'Change what requests without a token may do');
    const state = make('b', { class: opening && 'attention' }, opening ?? 'The cluster is closed.');
    const actions = make('div', { class: 'actions' }, anyone.may !== 'manage' && change, opening && close);
    this.create.hidden = false;
    refresh(this.anyone, make('p', {}, state, ` ${text}`), actions);
    refresh(this.list, ...others.map(entry));
    say(this.message, others.length > 0 ? '' : 'There are no tokens yet. Make one for each program and each person.');
  }
}
