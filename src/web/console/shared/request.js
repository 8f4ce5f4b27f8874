// Requests to the cluster. One that finds its node gone is sent to the next one; writes carry a key by
// which the cluster knows them again, so they take effect once. Imports and declarations take no key, so their
// attempts are numbered, and the leader refuses one that arrives after a later one.

import { make } from './dom.js';
import { departure, here, leave } from './nodes.js';
import { onRights } from './rights.js';
import { reason, signIn } from './sign_in.js';
import { onToken, signed, token } from './token.js';

const PATIENCE_MS = 20000; // for a node that answers
const PAUSE_MS = 400; // when no other node is known to answer
const AGAIN = [
  'outcome_unknown',
  'idempotency_key_in_flight',
  'leader_unreachable',
  'not_leader',
  'not_ready',
  'stale_attempt',
];
const DECLARATION_PATH = /^\/v1\/(?:tokens\/|collections\/[^/?]+\/(?:indexes|schema|search)\/)/;

let attemptsSent = 0;
let stamp = '0'; // the leader tells its stamp when it refuses another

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
    return new Problem(response.status, body.detail || body.title || text, body, response.headers);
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

/** @param {Asking} request @param {Problem} problem of its last try @param {number} until */
const givesUp = (request, problem, until) =>
  isRefusal(problem) || performance.now() > until || (request.isOnce && mayHaveHappened(problem));

/** @param {unknown} error of an attempt @param {Asking} request */
const isFinal = (error, { signal, isOptional }) => error instanceof Problem || signal?.aborted || isOptional;

/** A follower's refusal says nothing about an earlier try at a leader that was lost.
 * @param {Problem} problem @param {Problem[]} earlier the problems of the tries before it */
function withDoubt(problem, earlier) {
  if (!isRefusal(problem) || !earlier.some(mayHaveHappened)) return problem;
  const message = `A node was lost, and the write may have taken effect. ${problem.message}`;
  return new Problem(problem.status, message, { ...problem.body, code: 'outcome_unknown' });
}

/** Returns the headers of the request's next attempt. @param {Asking} request @param {string} [attemptId] */
function nextHeaders(request, attemptId) {
  const headers = signed(request.headers);
  if (request.fieldsSince) headers.append('Prefer', `fields-since=${request.fieldsSince}`);
  if (request.change) headers.append('Prefer', `change=${request.change.id}`);
  if (attemptId) headers.append('Prefer', `attempt=${attemptId}.${++attemptsSent}.${stamp}`);
  return headers;
}

/** Notes the number that `coracle undo` takes. A change that has stopped halfway has one too.
 * @param {Asking} request @param {Response} response */
function noteChange({ change }, { headers }) {
  const number = Number(headers.get('Coracle-Change'));
  if (change && number && !change.number) Object.assign(change, { number, time: new Date() });
}

/** @param {Asking} request @param {Problem} problem of one of its attempts */
function noteLoss({ change, method = 'GET' }, problem) {
  if (change && method !== 'GET' && mayHaveHappened(problem)) change.isUnsure = true;
}

/** @param {string} path @param {Asking} request */
function attemptIdOf(path, { attemptId, method = 'GET', isOnce }) {
  const isDeclaration = method !== 'GET' && !isOnce && DECLARATION_PATH.test(path);
  return isDeclaration ? newKey() : attemptId;
}

/** Waits until the next attempt is due. @param {Problem} problem of the last @param {boolean} isSameNode */
async function prepareRetry(problem, isSameNode) {
  if (problem.code === 'stale_attempt' && problem.body.stamp !== stamp) stamp = problem.body.stamp;
  else if (isSameNode) await pause(PAUSE_MS);
}

/**
 * The answer of the first node that gives one. Its body is still to be read. Where a node wants a token, the user is
 * asked for it, and the request sent again.
 * @param {string} path from /v1 on
 * @param {Asking} [request] its signal is for who gives up, not for nodes that are lost
 * @returns {Promise<Response>} a success
 * @throws {Problem}
 */
export async function ask(path, request = {}) {
  let until = performance.now() + PATIENCE_MS;
  /** @type {Problem[]} */
  const earlier = [];
  const attemptId = attemptIdOf(path, request);
  for (;;) {
    const node = here();
    const signal = request.signal ? AbortSignal.any([request.signal, departure()]) : departure();
    const used = token();
    let problem;
    try {
      const headers = nextHeaders(request, attemptId);
      const response = await fetch(node.url + path, { cache: 'no-store', ...request, headers, signal });
      if (isOtherPage(response, path)) throw new Error('A proxy has redirected the request');
      noteChange(request, response);
      if (response.ok) return response;
      problem = await problemOf(response);
      if (isOfProxy(problem)) throw new Error('A proxy could not reach the node');
      if (problem.code === 'token_needed') {
        problem.message = reason(problem.message);
        if (request.isQuiet || (token() === used && !(await signIn(problem.message)))) throw problem;
        until = performance.now() + PATIENCE_MS;
        continue;
      }
      if (!AGAIN.includes(problem.code)) throw problem;
    } catch (error) {
      if (isFinal(error, request)) throw error;
      problem = new Problem(0, 'No node of the cluster answers. The console keeps trying to reconnect.');
      leave(node);
    }
    noteLoss(request, problem);
    if (givesUp(request, problem, until)) throw withDoubt(problem, earlier);
    earlier.push(problem);
    await prepareRetry(problem, here() === node);
  }
}

/** The whole answer, asked for again if its node is lost in the middle of it. @param {string} path
 * @param {Asking} [request] @returns {Promise<{text: string, headers: Headers}>} */
export async function askText(path, request = {}) {
  for (;;) {
    const response = await ask(path, request);
    try {
      return { text: await response.text(), headers: response.headers };
    } catch (error) {
      if (request.signal?.aborted) throw error;
      await pause(PAUSE_MS);
    }
  }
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
