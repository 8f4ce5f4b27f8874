// Signing in and out, at the head of every view.

import { onCluster } from './cluster.js';
import { button, byId, say } from './dom.js';
import { here, isHome } from './nodes.js';
import { signIn } from './sign_in.js';
import { keepToken, token } from './token.js';

/** Nothing of what the token could see stays in the window. */
export function signOut() {
  keepToken('');
  if (isHome()) location.reload();
  else location.assign(`${here().url}/${location.hash}`);
}

export function showAccount() {
  const act = button('', () => (token() ? signOut() : signIn()), { id: 'account', hidden: true });
  let wasRefused = false;
  byId('top').append(act);
  onCluster(({ anyone, refusal }) => {
    say(act, token() ? 'Sign out' : 'Sign in');
    act.hidden = !token() && !refusal && (anyone ?? 'manage') === 'manage';
    if (refusal?.code === 'token_needed' && !wasRefused) signIn(refusal.detail);
    wasRefused = refusal !== undefined;
  });
}
