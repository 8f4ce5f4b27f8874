// What the user may do, and signing in and out, beside every view.

import { onCluster } from '../shared/cluster.js';
import { button, byId, make, say } from '../shared/dom.js';
import { reopen } from '../shared/nodes.js';
import { rights } from '../shared/rights.js';
import { signIn } from '../shared/sign_in.js';
import { forgetToken, token } from '../shared/token.js';
import { rightsText } from '../shared/written.js';

/** Nothing of what the token could see stays in the window. */
export function signOut() {
  history.replaceState(null, '', '#/'); // the address may have an id, or the values of a filter
  forgetToken();
  reopen();
}

/** Returns '' until a node has told the rights. */
export function accessText() {
  const own = rights();
  const who = own.name === 'anyone' ? 'Without a token, you' : `Your token ${own.name}`;
  return own.name && `${who} may ${rightsText(own)}.`;
}

export function showAccount() {
  const act = button('', () => (token() ? signOut() : signIn()), { hidden: true });
  const access = make('small');
  let wasRefused = false;
  byId('account').append(access, act);
  onCluster(({ anyone, refusal }) => {
    say(access, accessText());
    say(act, token() ? 'Sign out' : 'Sign in');
    act.hidden = !token() && !refusal && (anyone ?? 'manage') === 'manage';
    if (refusal?.code === 'token_needed' && !wasRefused) signIn(refusal.detail);
    wasRefused = refusal !== undefined;
  });
}
