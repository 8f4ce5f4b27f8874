// Says what the failed attempts of a request mean: whether it may have taken effect, and whether to retry it.
//
// A client stays with one node until that node is silent, or answers 408 or a 5xx other than 501, 505 and 507. A write
// then counts as not written only after a 503 or 408 with one of Coracle's codes. Its outcome is also unknown after a
// redirect that nodes.js does not follow. A call fails at once if no node has a trusted certificate.

import { Conflict, CoracleError, NoResponse, Unavailable, revisionOf } from './errors.js';
import { parse } from './json.js';

/** @import { Prepared, Received } from './request.js' */

// With these codes, a node says that it has not written. A proxy also says 503 or 408 when it has lost a response.
const NOT_WRITTEN = [
  'not_leader', 'no_leader', 'leader_unreachable', 'too_stale', 'not_ready', 'writes_stopped', 'busy',
  'too_many_connections', 'request_timeout',
];

/** Another attempt may succeed after such a status. Proxies also have their own, such as 520. @param {number} status */
const isTemporary = (status) => status === 408 || (status >= 500 && ![501, 505, 507].includes(status));

/** Tells whether a new connection may do better. One address can lead to several nodes, of which only this one is cut
 *  off. A busy node keeps its connections, since new ones would add to its load. @param {Received} response */
export const needsNewConnection = ({ status, text }) => isTemporary(status) && !text.includes('"code":"busy"');

/** @param {CoracleError['problem']} problem */
export function errorOfProblem(problem) {
  const { status, code } = problem;
  const hasFailedTest = ['patch_test_failed', 'increment_out_of_range'].includes(code);
  return status === 409 || status === 412 || hasFailedTest ? new Conflict(problem) : new CoracleError(problem);
}

/** For a call that is a transaction only inside. @param {unknown} error @returns {never} */
export function throwAsSingleWrite(error) {
  const ofWrite = error instanceof CoracleError && error.code === 'transaction_failed' && error.problem.problem;
  throw ofWrite ? errorOfProblem(ofWrite) : error;
}

/** @param {Received} response */
export function errorOfResponse(response) {
  const { status } = response;
  let problem = { status, code: 'unexpected_response', detail: `The response has the status ${status}.` };
  try {
    problem = { ...problem, ...parse(response.text), status };
  } catch {
    // A proxy's error page is no JSON.
  }
  const error = errorOfProblem(problem);
  error.revision = revisionOf(response) || undefined;
  return error;
}

/** Tells whether a node itself has said that it cannot serve a request now. @param {unknown} error */
export const isDeclinedByNode = (error) => error instanceof CoracleError && NOT_WRITTEN.includes(error.code);

/** A redirect that comes from no node. A proxy may also redirect to its error page after it has lost a response. */
export class Redirect extends CoracleError {
  /** @param {number} status @param {string | null} location @param {boolean} isFollowed */
  constructor(status, location, isFollowed) {
    const target = location?.split('?')[0] ?? 'another page';
    const detail = `The request was redirected to ${target}. If that is a node, give the client its address.`;
    super({ status, code: 'unexpected_response', detail });
    this.isUntrusted = !isFollowed;
  }
}

/** The cluster remembers these refusals for a key. After any other error, an earlier attempt may still take effect.
 *  @param {CoracleError} error @param {Prepared} request */
const isFinalRefusal = ({ status, code }, { headers }) =>
  headers.has('Idempotency-Key') &&
  (status === 412 || code === 'schema_violated' ||
    (status === 409 && code !== 'cluster_too_old' && code !== 'write_conflict'));

/** Says what a failed attempt means: whether it may have taken effect, and where to retry it.
 *  @param {any} error @returns {{isUnknown: boolean, retry?: 'here' | 'elsewhere'}} */
function classify(error) {
  if (error instanceof NoResponse) return { isUnknown: error.mayHaveArrived, retry: 'elsewhere' };
  if (!(error instanceof CoracleError)) return { isUnknown: true, retry: 'elsewhere' };
  const { code, status = 0 } = error;
  if (error instanceof Redirect) return { isUnknown: error.isUntrusted, retry: 'elsewhere' };
  if (NOT_WRITTEN.includes(code)) return { isUnknown: false, retry: 'elsewhere' };
  if (isTemporary(status)) return { isUnknown: true, retry: 'elsewhere' };
  // A stale attempt may be a proxy's second copy of one that has run.
  if (code === 'idempotency_key_in_flight' || code === 'stale_attempt') return { isUnknown: true, retry: 'here' };
  return { isUnknown: false, retry: code === 'write_conflict' ? 'here' : undefined };
}

/** @param {Prepared} request @param {string} node @param {any} cause @param {boolean} outcomeUnknown */
export function unavailable({ method, path }, node, cause, outcomeUnknown) {
  const outcome = outcomeUnknown ? ', but may have taken effect' : '';
  const detail = `${method} ${node}${path.split('?')[0]} failed${outcome}: ${cause.message}`;
  const problem = { ...cause.problem, code: outcomeUnknown ? 'outcome_unknown' : 'unavailable', detail };
  return Object.assign(new Unavailable(problem, { cause }), { outcomeUnknown });
}

/** What the failed attempts of one request add up to. */
export class Failures {
  count = 0;
  outcomeUnknown = false;
  /** The nodes whose certificates were refused, or that redirect to an unknown address. @type {Set<string>} */
  untrusted = new Set();

  /** Returns where to retry the request, or throws the error if it is final.
   *  @param {any} error @param {string} node @param {Prepared} request */
  add(error, node, request) {
    const { isUnknown, retry } = classify(error);
    this.count++;
    this.outcomeUnknown ||= request.isWrite && isUnknown;
    if (error.isUntrusted) this.untrusted.add(node);
    if (retry) return retry;
    throw Object.assign(error, { outcomeUnknown: this.outcomeUnknown && !isFinalRefusal(error, request) });
  }
}
