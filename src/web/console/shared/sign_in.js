// The window that asks for a token where a node wants one.

import { Dialog } from './dialog.js';
import { make, say } from './dom.js';
import { here } from './nodes.js';
import { forgetToken, keepToken, token } from './token.js';

const PATIENCE_MS = 5000;
const NEEDED =
  "You need an access token. To create one, run 'coracle token add NAME --may manage' on a host of the cluster.";
const UNKNOWN = 'The token is not known here: it was removed, has expired, or belongs to another cluster.';

/** Why a node refuses. Without a token its words are for programs, except the command for a cluster's first token.
 * @param {string} detail its words */
export function reason(detail) {
  if (token() && detail) return detail;
  const advice = /To create the first one, .*/s.exec(detail)?.[0];
  return advice ? `You need an access token. ${advice}` : NEEDED;
}

/** @type {Promise<boolean> | undefined} */
let asking;

/** Resolves when the user is not being asked for a token. */
export const afterSignIn = () => asking;

/** What the node says against a token; '' if it takes it. @param {string} text */
async function refusal(text) {
  const headers = { Authorization: `Bearer ${text}` };
  const signal = AbortSignal.timeout(PATIENCE_MS);
  try {
    await fetch(`${here().url}/readyz`, { signal, cache: 'no-store' }); // a follower knows the newest tokens after this
    const response = await fetch(`${here().url}/v1/cluster`, { headers, signal, cache: 'no-store' });
    const body = await response.json().catch(() => ({}));
    if (response.status === 401) return body.detail ?? UNKNOWN;
    return body.rights?.name === 'anyone' ? UNKNOWN : ''; // where anyone has rights, an unknown token gets those
  } catch {
    return 'The node did not answer. Try again in a moment.';
  }
}

/** @param {string} why @returns {Promise<boolean>} */
function open(why) {
  const window = new Dialog('Sign in', 'transfer');
  const about = make('p', { id: 'why-token', role: 'status' }, why);
  const field = make('input', {
    ...{ type: 'password', autocomplete: 'off', required: true, autofocus: true, 'aria-describedby': 'why-token' },
    ...{ pattern: '\\s*[\\w.~+\\/=\\-]+\\s*', title: 'A token has only letters, digits and - . _ ~ + / =' },
  });
  const form = make(
    'form',
    {},
    about,
    make('label', {}, 'Token', field),
    make('p', { class: 'about' }, 'The token is kept until you sign out or close this tab.'),
    make('footer', { class: 'actions' }, make('button', { class: 'main' }, 'Sign in')),
  );
  return new Promise((resolve) => {
    form.addEventListener('submit', async (event) => {
      event.preventDefault();
      const text = field.value.trim();
      const fault = await refusal(text);
      if (fault) {
        field.select(); // the next one takes its place
        return say(about, fault);
      }
      if (token() && token() !== text) forgetToken(); // it has ended, and nobody has signed out
      keepToken(text);
      resolve(true);
      return window.close();
    });
    window.closing.signal.addEventListener('abort', () => resolve(false));
    window.open(form);
  });
}

/** Asks the user for a token until a node takes it; in one window, whatever needs it.
 * @param {string} [why] the node's words @returns {Promise<boolean>} false: the user has closed the window */
export function signIn(why = '') {
  asking ??= open(reason(why)).finally(() => (asking = undefined));
  return asking;
}
