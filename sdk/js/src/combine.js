// Turns several writes to one document into one write with the same effect.
//
// The client usually *folds* them. Patches are joined into one JSON patch where that is exact, so that a counter needs
// no read. Other writes are replayed here, mostly on the stored document, which the transaction then depends on.
//
// Where a node changes the document after each write, the client sends *ordered writes*, which the node replays. These
// have no conditions and no expiry of their own, so the client works those out in either case.

import { rejectPaths } from './dotted.js';
import { copyAsJson, operationsOfMerge, pointerStep } from './encode.js';
import { Conflict, CoracleError } from './errors.js';
import { stringify } from './json.js';
import { isPlainObject } from './options.js';
import { applyPatch } from './patch.js';

/** @typedef {{expires_in?: number | string, renew?: boolean}} Expiry */
/** @typedef {Expiry & {method: string, path: string, body: any, if_match?: string, if_none_match?: string,
 *                      create?: boolean, filter?: object, writes?: object[]}} Write */
/** One write of the program. `index` counts its writes, `called` orders its calls, and `path` names the document.
 *  @typedef {{write: Write, index: number, called: number, path: string, isMerge?: boolean}} WriteStep */
/** A stored document. A missing one has neither field. @typedef {{document?: any, revision?: number}} Base */

const PATCH_OPERATIONS_MAX = 4096;
export const ORDERED_WRITES_MAX = 1000;
const TIME_WITH_ZONE = /^\d{4}-\d\d-\d\d[t ]\d\d:[\d:.]+(z|[+-][\d:]+)$/i;
const TIME_AS_STORED = /^.{10}T.{8}\.\d{3}Z$/;
// The meaning of such a name in a merge patch depends on the document, or the node would refuse it.
const SPECIAL_NAME = /^(\d+|-)$|^\$|[.[]/;
const UPDATE_OPERATOR = /^\$(set|unset|inc|push|addToSet|pop|pull|rename)$/;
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

/** @param {any} patch @returns {boolean} */
const hasSpecialName = (patch) =>
  isPlainObject(patch) && Object.keys(patch).some((name) => SPECIAL_NAME.test(name) || hasSpecialName(patch[name]));

/** @param {WriteStep} step @returns {any[]} */
const operationsOfStep = ({ write: { body } }) => (Array.isArray(body) ? body : operationsOfMerge(body));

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

/** A document without an id gets none, since only the node knows whether that is a number.
 *  @param {any} document which it may change @param {WriteStep} step */
function patchedBy(document, step) {
  const [{ body }, id] = [step.write, idOfPath(step.path)];
  const operator = Object.keys(body).find((name) => UPDATE_OPERATOR.test(name));
  if (operator) throw new TypeError(`${describeStep(step)} has ${operator}, which is no operator. Name the fields.`);
  if (step.isMerge) rejectPaths(document, operationsOfStep(step));
  try {
    const result = applyPatch({ ...document, id: document.id ?? id }, copyAsJson(body));
    if ((document.id ?? null) === null && result.id === id) delete result.id;
    return result;
  } catch (error) {
    throw error instanceof CoracleError ? failureOf(step, error.problem) : error;
  }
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

/** Returns the document after its writes, or throws the error of the first that fails.
 *  @param {WriteStep[]} steps @param {Base} [base] which is needed if the first write is a patch */
export function replay(steps, base) {
  const { passed, failure, expiry } = followConditions(steps, base);
  let document = base?.document && copyAsJson(base.document);
  for (const step of passed) {
    const { method, body } = step.write;
    const id = document?.id;
    document = method === 'patch' ? patchedBy(document ?? {}, step) : body && copyAsJson(body);
    // The id keeps its type.
    if (document && id !== undefined) document = Object.assign({ id }, document, { id: document.id ?? id });
  }
  if (failure) throw failure;
  return { document, expiry };
}

/** @param {WriteStep[]} steps */
const areJoinable = (steps) =>
  steps.every(({ write }) => write.method === 'patch' && !hasSpecialName(write.body)) &&
  steps.slice(1).every(({ write }) => !write.if_match && !write.if_none_match) &&
  steps.flatMap(operationsOfStep).length <= PATCH_OPERATIONS_MAX;

/** Without the stored document, the combined write must be able to carry all conditions on it.
 *  @param {WriteStep[]} steps */
export function needsBase(steps) {
  const [first, ...later] = steps.map(({ write }) => write);
  if (first.method === 'patch') return !areJoinable(steps);
  const hasDelete = steps.some(({ write }) => write.method === 'delete');
  return hasDelete || first.expires_in === 'keep' || later.some((write) => write.if_match);
}

/** Returns a JSON patch that leaves the bytes of unchanged fields. @param {any} from @param {any} to */
function differenceOf(from, to) {
  return Object.keys({ ...from, ...to }).flatMap((field) => {
    const [path, value] = [pointerStep(field), to[field]];
    if (!Object.hasOwn(to, field)) return [{ op: 'remove', path }];
    const isSame = Object.hasOwn(from, field) && stringify(from[field]) === stringify(value);
    return isSame ? [] : [{ op: 'add', path, value }];
  });
}

/** Returns nothing if the writes cancel out.
 *  @param {WriteStep[]} steps @param {Base} [base] if needsBase() @returns {Write | undefined} */
export function foldWrites(steps, base) {
  const [{ path }, writes] = [steps[0], steps.map(({ write }) => write)];
  const [first] = writes;
  if (!base && first.method === 'patch') {
    return { ...first, body: steps.flatMap(operationsOfStep), ...writes.reduce(expiryAfter, undefined) };
  }
  const { document, expiry } = replay(steps, base);
  if (!document) return base?.document && { method: 'delete', path, body: undefined };
  // A put has the id in its path, so the node refuses a later document with another one.
  const hasOtherId = first.method === 'post' && String(document.id) !== idOfPath(path);
  if (!base && !hasOtherId) return { ...first, body: document, ...expiry };
  if (base?.document && writes.every(({ method }) => method === 'patch')) {
    return { method: 'patch', path, body: differenceOf(base.document, document), ...expiry };
  }
  return { method: 'put', path, body: document, ...expiry };
}

/** @param {any} value @returns {boolean} */
function hasUnconvertedTime(value) {
  if (typeof value === 'string') return TIME_WITH_ZONE.test(value) && !TIME_AS_STORED.test(value);
  return (Array.isArray(value) || isPlainObject(value)) && Object.values(value).some(hasUnconvertedTime);
}

/** Tells whether the node's result could differ from the folded one.
 *  @param {WriteStep[]} steps @param {string | undefined} kind of the collection's schema */
export function needsOrder(steps, kind) {
  if (kind !== 'strict') return kind === 'table';
  return steps.length <= ORDERED_WRITES_MAX && steps.some(({ write }) => hasUnconvertedTime(write.body));
}

/** Returns the field `writes` of an operation, or of an overlay's entry. @param {WriteStep[]} steps */
export const orderedWrites = (steps) =>
  steps.map(({ write: { method, body } }) => ({ method: method === 'post' ? 'put' : method, body }));

/** @param {WriteStep[]} steps */
export const endsWithDelete = (steps) => steps[steps.length - 1].write.method === 'delete';

/** Like foldWrites(), for steps that meet their conditions, but leaves the replay to the node.
 *  @param {WriteStep[]} steps @param {Base} [base] if needsBase() @returns {Write | undefined} */
export function orderWrites(steps, base) {
  const [{ path, write: first }] = steps;
  if (endsWithDelete(steps)) return base?.document && { method: 'delete', path, body: undefined };
  const content = { path, body: undefined, writes: orderedWrites(steps), ...followConditions(steps, base).expiry };
  if (!base) return { ...first, ...content };
  const onlyPatches = base.document && steps.every(({ write }) => write.method === 'patch');
  return { method: onlyPatches ? 'patch' : 'put', ...content };
}

/** Returns the step that is to blame for the problem of a combined write, and the problem as that step would have it.
 *  @param {WriteStep[]} steps @param {any} problem @returns {[WriteStep, any]} */
export function blame(steps, problem) {
  const { write, ...own } = problem ?? {};
  if (write !== undefined) return [steps[write], own];
  if (Object.hasOwn(UNMET_CONDITIONS, problem?.code)) return [steps[0], problem];
  let operation = problem?.operation;
  for (const step of operation !== undefined && areJoinable(steps) ? steps : []) {
    const { length } = operationsOfStep(step);
    if (operation < length) return [step, { ...problem, operation }];
    operation -= length;
  }
  return [steps[steps.length - 1], problem];
}
