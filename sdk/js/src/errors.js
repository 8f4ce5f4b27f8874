// The errors that the client throws.

import { shareClass } from './realms.js';

/** @import * as api from '../coracle.js' */

export class CoracleError extends Error {
  name = 'CoracleError';
  outcomeUnknown = false;
  /** @type {number | undefined} */
  revision;

  /** @param {api.Problem} problem @param {ErrorOptions} [options] */
  constructor(problem, options) {
    super(problem.problem ? `${problem.detail} ${problem.problem.detail}` : problem.detail, options);
    this.code = problem.code;
    this.status = problem.status;
    this.problem = problem;
    const { code, id = problem.id, path, rule, detail } = problem.problem ?? problem;
    /** @type {api.Violation | undefined} */
    this.violation = code === 'schema_violated' && rule ? { id, path, rule, detail } : undefined;
  }
}

export class Conflict extends CoracleError {
  name = 'Conflict';
}

export class Unavailable extends CoracleError {
  name = 'Unavailable';
}

for (const [name, type] of Object.entries({ CoracleError, Conflict, Unavailable })) shareClass(type, name);

/** An attempt has got no response. Callers see this only as the cause of `Unavailable`. */
export class NoResponse extends Error {
  name = 'NoResponse';

  /** @param {any} cause @param {boolean} mayHaveArrived */
  constructor(cause, mayHaveArrived) {
    super(cause.message || cause.code, { cause });
    this.mayHaveArrived = mayHaveArrived;
    this.isUntrusted = !mayHaveArrived && isRefusedHandshake(cause);
  }
}

/** The certificate is not trusted, or the server has no TLS. A retry would not help. @param {any} error */
export const isRefusedHandshake = ({ code }) =>
  /CERT|^UNABLE_TO_VERIFY|^INVALID_(CA|PURPOSE)$|^ERR_SSL_WRONG_VERSION/.test(code);

/** @param {number} seconds */
export const timeoutError = (seconds) => new Error(`No response within ${seconds} s.`);

/** @param {unknown} error @param {string[]} codes @returns {error is CoracleError} */
export const hasCode = (error, ...codes) => error instanceof CoracleError && codes.includes(error.code);

/** A proxy that compresses the response puts W/ before the ETag. @param {{headers: Headers}} response */
export const revisionOf = ({ headers }) => Number(headers.get('ETag')?.replace(/\D/g, ''));

/** These codes say that a document is not the one that a conditional write has expected. @param {unknown} code */
export const isMismatch = (code) => ['precondition_failed', 'document_not_found', 'patch_test_failed'].includes(`${code}`);

const WARNINGS_MAX = 100;
/** @type {Set<string>} */
const printedWarnings = new Set();

/** A process prints each warning once. Their number is limited, since some have names from a user's input.
 *  @param {string} message */
export function warnOnce(message) {
  if (printedWarnings.has(message) || printedWarnings.size === WARNINGS_MAX) return;
  printedWarnings.add(message);
  console.warn(`coracle: ${message}`);
}
