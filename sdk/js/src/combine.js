// Turns several writes to one document into one operation with *ordered writes*, which a node replays.
//
// Ordered writes have no conditions and no expiry of their own, so the client works those out. Mostly the first write's
// conditions serve for all, so that a counter needs no read. Otherwise the client reads the stored document, the
// *base*, on which the transaction then depends.

import { Conflict, CoracleError } from './errors.js';

/** @typedef {{expires_in?: number | string, renew?: boolean}} Expiry */
/** @typedef {Expiry & {method: string, path: string, body: any, if_match?: string, if_none_match?: string,
 *                      create?: boolean, filter?: object, writes?: object[]}} Write */
/** One write of the program. `index` counts its writes, `called` orders its calls, and `path` names the document.
 *  A patch `isDotted` if only the document tells its names from paths (dotted.js).
 *  @typedef {{write: Write, index: number, called: number, path: string, isDotted?: boolean}} WriteStep */
/** A stored document. A missing one has neither field. @typedef {{document?: any, revision?: number}} Base */

const ORDERED_WRITES_MAX = 1000;
const UNMET_CONDITIONS = {
  document_not_found: { status: 404, detail: 'There is no document with this id at that point of the transaction.' },
  document_exists: { status: 409, detail: 'A document with this id exists at that point of the transaction.' },
  precondition_failed: { status: 412, detail: 'The document does not meet the condition of this write.' },
};

/** @param {string} path of a document, or of a collection */
export function collectionOfPath(path) {
  const end = path.indexOf('/');
  return end < 0 ? path : path.slice(0, end);
}

/** @param {string} path of a document */
export const idOfPath = (path) => decodeURIComponent(path.slice(path.indexOf('/') + 1));

/** @param {WriteStep} step */
export const describeStep = ({ write: { method }, index, path }) =>
  `Operation ${index} (the first is 0), the ${method === 'post' ? 'add' : method} of "${path}",`;

/** Returns the error that a node gives for a failed write. @param {WriteStep} step @param {any} problem */
export function failureOf(step, problem) {
  const detail = `${describeStep(step)} failed, so no operation took effect.`;
  return new Conflict({ code: 'transaction_failed', status: 409, detail, operation: step.index, problem });
}

/** Returns the expiry after a write to an existing document.
 *  @param {Expiry | undefined} expiry undefined while it is the stored one @param {Write} write */
function expiryAfter(expiry, { method, expires_in, renew }) {
  const keeps = expires_in === undefined ? method === 'patch' : expires_in === 'keep' || renew === false;
  if (!keeps) return { expires_in, renew: undefined };
  return expiry ?? (method === 'patch' ? undefined : { expires_in, renew });
}

/** A revision is always that of the stored document, since the transaction's writes have none yet.
 *  @param {Write} write @param {boolean} exists @param {Base} [base] */
function unmetCondition({ method, create, expires_in, if_match, if_none_match }, exists, base) {
  const needsDocument = method === 'patch' ? !create : method === 'delete' || expires_in === 'keep';
  if (needsDocument && !exists) return 'document_not_found';
  if (method === 'post' && exists) return 'document_exists';
  const isOutdated = if_match && (!exists || (base && if_match !== `"${base.revision}"`));
  return isOutdated || (if_none_match && exists) ? 'precondition_failed' : undefined;
}

/** Follows the conditions and the expiry, which do not depend on the document's fields. `passed` has the steps before
 *  the `failure` of a condition, or all. Without a base the first write counts as a success.
 *  @param {WriteStep[]} steps @param {Base} [base] */
export function followConditions(steps, base) {
  let exists = Boolean(base?.document);
  /** @type {Expiry | undefined} */
  let expiry;
  for (const [i, step] of steps.entries()) {
    const { method, expires_in } = step.write;
    const isKnown = base !== undefined || i > 0;
    const code = isKnown && unmetCondition(step.write, exists, base);
    if (code) return { passed: steps.slice(0, i), failure: failureOf(step, { code, ...UNMET_CONDITIONS[code] }) };
    if (exists || !isKnown) expiry = expiryAfter(expiry, step.write);
    else expiry = { expires_in: expires_in === 'keep' ? undefined : expires_in, renew: undefined };
    exists = method !== 'delete';
  }
  return { passed: steps, expiry };
}

/** @param {WriteStep[]} steps */
const areAllPatches = (steps) => steps.every(({ write }) => write.method === 'patch');

/** Without the stored document, the combined write must be able to carry all conditions on it.
 *  @param {WriteStep[]} steps */
export function needsBase(steps) {
  const [first, ...later] = steps.map(({ write }) => write);
  if (first.method === 'patch') {
    return !areAllPatches(steps) || later.some((write) => write.if_match || write.if_none_match);
  }
  const hasDelete = steps.some(({ write }) => write.method === 'delete');
  return hasDelete || first.expires_in === 'keep' || later.some((write) => write.if_match);
}

/** A table may fill a missing field from the version before, so the later put must have every value of the earlier one.
 *  @param {Write} write @param {Write} [next] */
function isOverwritten({ method, body }, next) {
  if (method !== 'put' || next?.method !== 'put') return false;
  return Object.keys(body).every((field) => body[field] === null || (next.body[field] ?? null) !== null);
}

/** Returns the steps that a node gets, and that its errors count. A loop that reads and puts a document thus sends it
 *  only once. @param {WriteStep[]} steps */
const sentSteps = (steps) => steps.filter(({ write }, i) => !isOverwritten(write, steps[i + 1]?.write));

/** Returns an overlay's entry. An operation has the same two fields. @param {WriteStep[]} steps */
export function orderedEntry(steps) {
  const [{ path }, sent] = [steps[0], sentSteps(steps)];
  if (sent.length > ORDERED_WRITES_MAX) {
    const detail =
      `The transaction writes "${path}" more than ${ORDERED_WRITES_MAX} times, so it has no effect. ` +
      'Join those writes, for example by summing the increments first.';
    throw new CoracleError({ code: 'transaction_too_large', detail });
  }
  const writes = sent.map(({ write: { method, body } }) => ({ method: method === 'post' ? 'put' : method, body }));
  return { path, writes };
}

/** @param {WriteStep[]} steps */
export const endsWithDelete = (steps) => steps[steps.length - 1].write.method === 'delete';

/** Returns the operation for steps that meet their conditions, or nothing if they cancel out.
 *  @param {WriteStep[]} steps @param {Base} [base] if needsBase() @returns {Write | undefined} */
export function combinedOperation(steps, base) {
  const [{ path, write: first }] = steps;
  if (endsWithDelete(steps)) return base?.document && { method: 'delete', path, body: undefined };
  const content = { ...orderedEntry(steps), body: undefined, ...followConditions(steps, base).expiry };
  if (!base) return { ...first, ...content };
  return { method: base.document && areAllPatches(steps) ? 'patch' : 'put', ...content };
}

/** Returns the step that is to blame for the problem of a combined write, and the problem as that step would have it.
 *  @param {WriteStep[]} steps @param {any} problem @returns {[WriteStep, any]} */
export function blame(steps, problem) {
  const { write, ...own } = problem ?? {};
  if (write !== undefined) return [sentSteps(steps)[write], own];
  // Only the first write has the operation's conditions, and only the last one's result is validated.
  return [steps[Object.hasOwn(UNMET_CONDITIONS, problem?.code) ? 0 : steps.length - 1], problem];
}
