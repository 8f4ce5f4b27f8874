// What this window may do, so that views offer nothing else. The nodes decide; this is only a courtesy.

import { token } from './token.js';

const ORDER = ['nothing', 'watch', 'read', 'write', 'manage'];
const news = new EventTarget();
/** @type {Grant} */
let current = { name: '', may: 'nothing' };
let toldFor = ''; // the token whose rights a node has told last

/** The name is '' until a node has told it, and `anyone` without a valid token. */
export const rights = () => current;

/** @param {string} name */
export const isSignedInAs = (name) => name !== '' && name !== 'anyone' && rights().name === name;

/** The rights in a node's answer to GET /v1/cluster. A node refuses that request only if the token may do nothing. A
 * proxy's refusal tells nothing. Unless a node has told the rights before, all is offered then, and the node decides.
 * @param {any} body @returns {Grant} */
function rightsIn(body) {
  if (body.code === 'token_needed') return { name: 'anyone', may: 'nothing' };
  if (body.rights) return body.rights;
  const refused = body.code === 'not_allowed' && /^The token (\S+) may do nothing;/.exec(body.detail);
  if (refused) return { name: refused[1], may: 'nothing' };
  if (token() && token() === toldFor) return current;
  return { name: token() ? '' : 'anyone', may: 'manage' };
}

/** @param {Answer | undefined} answer to GET /v1/cluster, with the token of now */
export function learnRights(answer) {
  const { members, code } = answer?.body ?? {};
  if (!members && code !== 'token_needed' && code !== 'not_allowed') return;
  const grant = rightsIn(answer?.body);
  if (answer?.body.rights) toldFor = token();
  if (JSON.stringify(grant) === JSON.stringify(current)) return;
  current = grant;
  news.dispatchEvent(new Event('rights'));
}

/** False until a node has answered.
 * @param {'read' | 'write' | 'manage'} right @param {string} [collection] undefined: in at least one */
export function may(right, collection) {
  if (ORDER.indexOf(current.may) < ORDER.indexOf(right)) return false;
  if (collection === undefined || !current.collections) return true;
  return current.collections.some((name) =>
    name.endsWith('*') ? collection.startsWith(name.slice(0, -1)) : collection === name,
  );
}

/** @param {() => void} listener is called when the rights have changed @param {AbortSignal} [signal] */
export const onRights = (listener, signal) => news.addEventListener('rights', listener, { signal });
