// Requests to the cluster. The JavaScript client repeats them, with a key or with numbered attempts, so that a write
// takes effect once. The page itself chooses each attempt's node (nodes.js), since it watches all of them anyway.
//
// The client is loaded after the first view. Until then, a read makes its first attempt without it.

import { make } from './dom.js';
import { departure, here, leave } from './nodes.js';
import { onRights } from './rights.js';
import { reason, signIn } from './sign_in.js';
import { onToken, signed, token } from './token.js';

// An attempt has no time limit, since a filling or an import may take long. It ends when its node is lost.
const LIMITS = { retrySeconds: 20, attemptSeconds: Infinity };
const NO_ANSWER = 'No node of the cluster answers. The console keeps trying to reconnect.';
const NO_CLIENT = 'The node that served the console does not answer. Open the console again at another node.';

/** @type {import('../client.js').Cluster | undefined} */
let client;

export async function loadClient() {
  const { Cluster } = await import('../client.js').catch(() => Promise.reject(new Problem(0, NO_CLIENT)));
  return (client ??= new Cluster('/', LIMITS));
}

/** An answer that says no, or none at all (status 0). The message is for people. */
export class Problem extends Error {
  /** @param {number} status @param {string} message @param {any} [body] @param {Headers} [headers] */
  constructor(status, message, body = {}, headers = new Headers()) {
    super(message);
    this.status = status;
    this.code = String(body.code ?? '');
    this.body = body;
    this.headers = headers;
  }
}

/** @param {Response} response */
async function problemOf(response) {
  const text = await response.text().catch(() => '');
  try {
    const body = JSON.parse(text);
    const message = body.code === 'token_needed' ? reason(body.detail) : body.detail || body.title || text;
    return new Problem(response.status, message, body, response.headers);
  } catch {
    return new Problem(response.status, text || `The request failed with HTTP status ${response.status}.`, {}, response.headers);
  }
}

/** Whether a proxy has failed in place of a node. It may have lost the response to a write that took effect.
 * @param {Problem} problem */
const isOfProxy = ({ status, code, body }) =>
  (status >= 500 || status === 408) && !(code && body.type === 'about:blank');

/** Whether a redirect has led to another page, such as a proxy's status page. Its 200 says nothing about the request.
 * @param {Response} response @param {string} path */
const isOtherPage = ({ redirected, url }, path) =>
  redirected && !new URL(url).pathname.endsWith(new URL(path, url).pathname);

/** @param {unknown} error @param {string} code */
export const hasCode = (error, code) => error instanceof Problem && error.code === code;

/** Whether a table refuses a field of the request. @param {unknown} error */
export const isAboutField = (error) =>
  ['invalid_field', 'field_being_filled', 'schema_replaced'].some((code) => hasCode(error, code));

/** @param {unknown} error */
export const messageOf = (error) => (error instanceof Error ? error.message : String(error));

/** A link to this view in the leader's console, if a follower has rejected a write. @param {unknown} error */
export function leaderLink(error) {
  const url = error instanceof Problem && error.status === 403 && error.body.leader?.http;
  if (!/^https?:/.test(url)) return undefined;
  return make('span', {}, ' ', make('a', { href: `${url}/${location.hash}`, target: '_blank' }, "Open the leader's console"));
}

/** Whether a node would not do it for this token, or without one. @param {unknown} error */
export const isRefusal = (error) => error instanceof Problem && [401, 403].includes(error.status);

/** Whether a write may have taken effect although it ended with this error. @param {unknown} error */
export const mayHaveHappened = (error) =>
  !(error instanceof Problem) || error.status === 0 || error.code === 'outcome_unknown';

/** @param {number} ms */
export const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** The same between two looks at the cluster, but no longer than until somebody looks at the page again, signs in,
 * or gets other rights. @param {number} ms */
export function rest(ms) {
  const end = new AbortController();
  const turn = new Promise((resolve) => {
    document.addEventListener('visibilitychange', resolve, { signal: end.signal });
    onToken(() => resolve(undefined), end.signal);
    onRights(() => resolve(undefined), end.signal);
  });
  return Promise.race([turn, pause(ms)]).then(() => end.abort());
}

/** A follower's refusal says nothing about an earlier attempt at a leader that was lost. Neither does a 503.
 * @param {Problem} problem of the last attempt */
function withLoss(problem) {
  if (!isRefusal(problem) && problem.status !== 503) return problem;
  const message = `A node was lost, and the write may have taken effect. ${problem.message}`;
  return new Problem(problem.status, message, { ...problem.body, code: 'outcome_unknown' });
}

/** Notes the number that `coracle undo` takes. A change that has stopped halfway has one too.
 * @param {Asking} request @param {Response} response */
function noteChange({ change }, { headers }) {
  const number = Number(headers.get('Coracle-Change'));
  if (change && number && !change.number) Object.assign(change, { number, time: new Date() });
}

/** Sends one attempt to the node that the page talks to, and leaves that node if it is lost.
 * @param {string} path @param {Asking} request
 * @returns {Promise<{response?: Response, problem?: Problem}>} there is no response if no node has answered */
async function attempt(path, request) {
  const [node, departed] = [here(), departure()];
  const signal = request.signal ? AbortSignal.any([request.signal, departed]) : departed;
  try {
    const { send = fetch } = request;
    const headers = signed(request.headers);
    const response = await send(node.url + path, { ...request, cache: 'no-store', headers, signal });
    const problem = response.ok ? undefined : await problemOf(response.clone());
    if (!isOtherPage(response, path) && !(problem && isOfProxy(problem))) return { response, problem };
  } catch {
    // The caller has given up, or the node is lost.
  }
  if (!request.isOptional && !signal.aborted) leave(node);
  return {};
}

/** Returns the client's options for a request. Bodies stay text, so that numbers keep their digits.
 * @param {Asking} request @returns {import('../../../../sdk/js/src/request.js').Options} */
function optionsOf({ headers: given, fieldsSince, change, signal, isOnce, isOptional }) {
  const headers = new Headers(given);
  if (fieldsSince) headers.append('Prefer', `fields-since=${fieldsSince}`);
  if (change) headers.append('Prefer', `change=${change.id}`);
  return {
    headers: Object.fromEntries(headers),
    signal: signal ?? undefined,
    retry: isOnce ? 'never' : 'plain',
    retrySeconds: isOptional ? 0 : undefined,
    raw: true,
  };
}

/** Returns undefined unless the attempt succeeds. @param {Promise<Response>} sent @param {boolean} isStream */
async function readOnce(sent, isStream) {
  try {
    const response = await sent;
    return response.ok ? { response, text: isStream ? '' : await response.text() } : undefined;
  } catch {
    return undefined;
  }
}

/** Where a node wants a token, the user is asked for it, and the request is sent again.
 * @param {string} path @param {Asking} request @param {boolean} isStream the caller reads the response's body
 * @returns {Promise<{response: Response, text: string}>} */
async function exchange(path, request, isStream) {
  const { method = 'GET', change } = request;
  const [options, used] = [optionsOf(request), token()];
  /** Of the last attempt. @type {{response?: Response, problem?: Problem} | undefined} */
  let last;
  const fetch = async (/** @type {string} */ url, /** @type {RequestInit} */ { headers }) => {
    const { response, problem } = (last = await attempt(url, { ...request, headers }));
    if (change && method !== 'GET' && (!response || problem?.code === 'outcome_unknown')) change.isUnsure = true;
    if (!response) throw new Problem(0, NO_ANSWER);
    noteChange(request, response);
    // After a follower's refusal, the client would keep looking for the leader. The page links to it instead.
    return isRefusal(problem) ? new Response(null, { status: response.status }) : response;
  };

  try {
    const early = !client && method === 'GET' && (await readOnce(fetch(path, { headers: options.headers }), isStream));
    if (early) return early;
    if (last?.problem && last.problem.status < 500) throw last.problem;
    const { body } = await (await loadClient()).request(method, path, { ...options, browser: { fetch, isStream } });
    return { response: /** @type {Response} */ (last?.response), text: body };
  } catch (/** @type {any} */ error) {
    request.signal?.throwIfAborted();
    if (!last) throw error;
    const { problem = new Problem(0, NO_ANSWER) } = last;
    const mayAsk = problem.code === 'token_needed' && !request.isQuiet;
    if (mayAsk && (token() !== used || (await signIn(problem.message)))) return exchange(path, request, isStream);
    throw error.outcomeUnknown ? withLoss(problem) : problem;
  }
}

/** The response of the first node that gives one. Its body is still to be read.
 * @param {string} path from /v1 on
 * @param {Asking} [request] its signal is for a caller that gives up, not for nodes that are lost
 * @returns {Promise<Response>} a success @throws {Problem} */
export const ask = async (path, request = {}) => (await exchange(path, request, true)).response;

/** The whole response, asked for again if its node is lost in the middle of it. @param {string} path
 * @param {Asking} [request] @returns {Promise<{text: string, headers: Headers}>} */
export async function askText(path, request = {}) {
  const { response, text } = await exchange(path, request, false);
  return { text, headers: response.headers };
}

/** Pages from other hosts over plain HTTP have no crypto.randomUUID. */
export const newKey = () =>
  Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, '0')).join(
    '',
  );

/**
 * @param {'PUT' | 'POST' | 'PATCH' | 'DELETE'} method
 * @param {string} path
 * @param {{json?: string, headers?: Record<string, string>, key?: string, fieldsSince?: number,
 *   change?: WholeChange}} [write]
 */
export function write(method, path, { json, headers = {}, key = newKey(), fieldsSince, change } = {}) {
  const all = new Headers({ ...headers, 'Idempotency-Key': key });
  if (json !== undefined && !all.has('Content-Type')) all.set('Content-Type', 'application/json');
  return ask(path, { method, body: json, headers: all, fieldsSince, change });
}

/** The path of a collection, or of a document in it. @param {string} collection @param {string} [id] */
export const pathOf = (collection, id) =>
  `/v1/collections/${encodeURIComponent(collection)}${id === undefined ? '' : `/${encodeURIComponent(id)}`}`;

/** The next page of a list, from /v1 on; '' behind the last one. A proxy may show the node at a path, with which
 * the link then begins. @param {Headers} headers */
export const nextOf = (headers) => /<[^>]*?(\/v1\/[^>]*)>; rel="next"/.exec(headers.get('Link') ?? '')?.[1] ?? '';
