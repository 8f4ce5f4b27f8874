// The requests about tokens. Those that make a token cannot be repeated, since its text is sent only once.

import { askNode } from '../shared/cluster.js';
import { curl } from '../shared/curl.js';
import { here, isReached, places } from '../shared/nodes.js';
import { ask, askText, hasCode, mayHaveHappened } from '../shared/request.js';

const news = new EventTarget();
/** @type {Grant[]} */
let known = [];
let loads = 0;

/** As they were loaded last; `anyone` is the first. */
export const knownTokens = () => known;

/** @param {() => void} listener is called after each load @param {AbortSignal} signal */
export const onTokens = (listener, signal) => news.addEventListener('tokens', listener, { signal });

/** @returns {Promise<Grant[]>} */
export async function loadTokens() {
  const number = ++loads;
  const { tokens } = JSON.parse((await askText('/v1/tokens', { isQuiet: true })).text);
  if (number === loads) {
    known = tokens;
    news.dispatchEvent(new Event('tokens'));
  }
  return tokens;
}

/** A request, as send() and lineOf() take it.
 * @param {string} method @param {string[]} names the path behind /v1/tokens @param {object} [body]
 * @returns {TokenRequest} */
export const tokenRequest = (method, names, body) => ({
  method,
  path: ['/v1/tokens', ...names].join('/'),
  json: body && JSON.stringify(body),
});

/** @param {TokenRequest} request */
export const lineOf = ({ method, path, json }) => curl(here().url + path, { method, json });

/** @param {TokenRequest} request */
export async function send({ method, path, json }) {
  const headers = json === undefined ? undefined : { 'Content-Type': 'application/json' };
  try {
    return await ask(path, { method, body: json, headers, isQuiet: true, isOnce: method === 'POST' });
  } finally {
    loadTokens().catch(() => {}); // the view tells what is wrong
  }
}

/** Sends a removal. That there is nothing to remove is no failure: the response to an earlier try may have been lost.
 * @param {TokenRequest} request */
export const sendRemoval = (request) =>
  send(request).catch((error) => {
    if (!hasCode(error, 'token_not_found')) throw error;
  });

/** Adds or renews a token. @param {TokenRequest} request @param {string} name
 * @param {number} before how many tokens had that name when the user asked
 * @returns {Promise<Grant | undefined>} undefined: there is a new token, but its text has not arrived */
export async function makeToken(request, name, before) {
  try {
    return await (await send(request)).json();
  } catch (error) {
    const isLost = mayHaveHappened(error);
    // A browser repeats a request by itself if its connection breaks, and is then told that the token exists.
    if (!isLost && !hasCode(error, 'token_exists')) throw error;
    const now = await loadTokens().catch(() => {
      const advice = `If the list shows a new token for ${name}, nobody has seen its text: remove it.`;
      throw new Error(`The response was lost, and the cluster does not answer. ${advice}`);
    });
    if ((now.find((grant) => grant.name === name)?.tokens ?? 0) > before) return undefined;
    throw isLost ? new Error('The response was lost, and no token was made. Try again.') : error;
  }
}

/** Whether the cluster takes this window's token as one that manages. That a request succeeds proves nothing, since an
 * open cluster treats an unknown token like none. */
export async function isManagerProven() {
  await loadTokens(); // after this read the node knows all tokens
  for (const { url } of [here(), ...places().filter((place) => isReached(place.url))]) {
    const told = (await askNode(url, '/v1/cluster'))?.body.rights;
    if (told?.may === 'manage' && told.name !== 'anyone') return true;
  }
  return false;
}
