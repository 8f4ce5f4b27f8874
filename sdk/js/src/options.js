// Checks arguments and options before anything is sent. The client checks types; names of fields and ranges are left
// to the node. Numbers may come as text, as they do from a URL or the environment.

import { isDate, isObjectPrototype } from './realms.js';

/** The values that an argument takes. `takes` says so in an error.
 *  @typedef {{takes: string, test: (value: any) => boolean, isCondition?: boolean}} Kind */

/** @param {any} value */
const isCount = (value) =>
  typeof value === 'number'
    ? Number.isSafeInteger(value) && value >= 0
    : (typeof value === 'string' || typeof value === 'bigint') && /^\d+$/.test(`${value}`);
/** @param {any} value */
const asNumber = (value) => (typeof value === 'number' || (typeof value === 'string' && value.trim()) ? +value : NaN);
/** @param {any} value */
const isField = (value) => typeof value === 'string' || isCount(value);

/** @param {any} value */
export function isPlainObject(value) {
  if (typeof value !== 'object' || value === null) return false;
  const prototype = Object.getPrototypeOf(value);
  return prototype === null || isObjectPrototype(prototype);
}

/** @param {Kind} kind @returns {Kind} */
export const orNull = ({ takes, test }) => ({ takes, test: (value) => value === null || test(value) });
/** @param {Kind} kind @param {string} word @returns {Kind} */
export const orWord = ({ takes, test }, word) => ({
  takes: `${takes}, or '${word}'`,
  test: (value) => value === word || test(value),
});

/** Other options count as left out if they are undefined. A condition must not, since an unset variable would let the
 *  call reach documents that it should spare. @param {Kind} kind @returns {Kind} */
export const asCondition = (kind) => ({ ...kind, isCondition: true });

/** Stands for the kind of an option that related calls have, but this one lacks. @param {string} remedy */
export const refused = (remedy) => ({ remedy });

/** The kind of an option that is checked where it is used. @type {Kind} */
export const ANY = { takes: 'any value', test: () => true };
/** @type {Kind} */
export const COUNT = { takes: 'a whole number that is not negative', test: isCount };
/** @type {Kind} */
export const POSITIVE = { takes: 'a whole number above 0', test: (value) => isCount(value) && value > 0 };
/** @type {Kind} */
export const NUMBER = { takes: 'a number', test: (value) => Number.isFinite(asNumber(value)) };
/** @type {Kind} */
export const SECONDS = { takes: 'a number of seconds', test: (value) => asNumber(value) >= 0 };
/** @type {Kind} */
export const TIMEOUT = { takes: 'a number of seconds above 0', test: (value) => asNumber(value) > 0 };
/** @type {Kind} */
export const TEXT = { takes: 'a string', test: (value) => typeof value === 'string' };
/** @type {Kind} */
export const FUNCTION = { takes: 'a function', test: (value) => typeof value === 'function' };
/** A path with one of these strings would name something else, which no node could notice. @type {Kind} */
export const ID = {
  takes: 'an integer, or a string other than "", "." and ".."',
  test: (value) =>
    typeof value === 'string'
      ? value !== '' && value !== '.' && value !== '..'
      : typeof value === 'bigint' || Number.isSafeInteger(value),
};
/** @type {Kind} */
export const FIELD_NAMES = {
  takes: "a field's name or an array of names, such as ['team', 'created']",
  test: (value) => (Array.isArray(value) ? Array.from(value).every(isField) : isField(value)),
};
export const FIELDS = orNull(FIELD_NAMES);
/** With false, as in `isNewest && '-created'`, there is no order. @type {Kind} */
const ORDER = {
  takes: "a field's name or an array of names, such as ['team', '-created']",
  test: (value) => value === false || FIELDS.test(value),
};
const COLLATION = orNull({ takes: "'caseless'", test: (value) => value === 'caseless' });
const NULLS = orNull({ takes: "'last'", test: (value) => value === 'last' });
export const SORTING = { sort: ORDER, collation: COLLATION, nulls: NULLS };
/** Nodes may stem words differently, so nothing that they must agree on takes `match`. */
export const NO_MATCH = 'Only reads outside transactions take match. Use q, or list the matches and pass their ids';
export const SEARCH = { q: orNull(TEXT), search: FIELDS, match: refused(NO_MATCH) };
const WORDS = orNull({ takes: "'all', 'any' or 'typing'", test: (value) => ['all', 'any', 'typing'].includes(value) });
export const RANKED_SEARCH = { ...SEARCH, match: orNull(TEXT), words: WORDS };
export const NO_JOINS = {
  expand: refused('Only documents from get(), list() and page() can be expanded'),
  join: refused('Only get(), queries, count() and groups() take joins'),
  compute: refused('Only get(), queries, count() and groups() compute fields'),
  having: refused('Only groups() takes having'),
};

/** @param {unknown} flag */
export const isOn = (flag) => flag === true || flag === 1 || flag === 'true';
export const FLAG = orNull({ takes: 'true or false', test: (v) => isOn(v) || v === false || v === 0 || v === 'false' });
export const EXPIRY = { expiresIn: orWord(COUNT, 'keep'), renew: FLAG };
export const ADDING = { expiresIn: EXPIRY.expiresIn };
export const DELETING = { ifRevision: asCondition(COUNT) };
export const PUTTING = { ...EXPIRY, ...DELETING, ifMissing: FLAG };
export const PATCHING = { ...PUTTING, create: FLAG };
/** @type {Kind} */
export const FILTER = { takes: 'a filter, such as { tenantId: 1 }', test: isPlainObject };
export const TIMESTAMPS = { timestamps: { takes: "'keep'", test: (/** @type {unknown} */ value) => value === 'keep' } };
const SIGNAL = orNull({ takes: 'an AbortSignal', test: (value) => typeof value?.addEventListener === 'function' });

/** Names a value in an error. Of an object it tells only the class, since its fields may be secret.
 *  @param {any} value */
export function describeValue(value) {
  if (typeof value === 'string') return JSON.stringify(value.length > 40 ? `${value.slice(0, 40)}…` : value);
  if (typeof value === 'function') return 'a function';
  if (typeof value !== 'object' || value === null) return String(value);
  if (typeof value.then === 'function') return 'a promise that was not awaited';
  if (isDate(value)) return Number.isNaN(+value) ? 'an invalid Date' : 'a Date';
  if (Array.isArray(value)) return 'an array';
  const name = Object.getPrototypeOf(value)?.constructor?.name;
  return name && name !== 'Object' ? `an instance of ${name}` : 'an object';
}

/** @template V @param {string} what @param {Kind} kind @param {V} value */
export function check(what, kind, value) {
  if (kind.test(value)) return value;
  throw new TypeError(`${what} is ${describeValue(value)}, but must be ${kind.takes}.`);
}

// ---- The options of a call

/** `advice` ends the error for an unknown option. With `isExact`, only `undefined` and `false` count as no options.
 *  @typedef {{call: string, kinds: Map<string, Kind>, remedies: Map<string, string>, advice?: string,
 *             isExact?: boolean}} Signature */
/** @typedef {Record<string, Kind | {remedy: string}>} Kinds */

const NO_OPTIONS = Object.freeze({});
const ONE_SIGNAL = 'The whole transaction or read has one signal';

/** The kind of an option that only the client's own calls pass. No error names it. @type {Kind} */
export const INTERNAL = { ...ANY };

/** Declares the options of a call that sends no request of its own.
 *  @param {string} call @param {Kinds} declared @param {string} [advice] @returns {Signature} */
export function localOptionsOf(call, declared, advice) {
  /** @type {Signature} */
  const signature = { call, kinds: new Map(), remedies: new Map(), advice, isExact: Boolean(advice) };
  for (const [name, kind] of Object.entries(declared)) {
    if ('remedy' in kind) signature.remedies.set(name, kind.remedy);
    else signature.kinds.set(name, kind);
  }
  return signature;
}

/** Declares the options of a call, beside `signal`. @type {typeof localOptionsOf} */
export const optionsOf = (call, kinds, advice) => localOptionsOf(call, { ...kinds, signal: SIGNAL }, advice);

/** Declares the options of a call for one document, beside `signal` and `where`.
 *  @param {string} call @param {Kinds} kinds @returns {Signature} */
export const documentOptionsOf = (call, kinds) => ({
  ...optionsOf(call, { ...kinds, where: asCondition(FILTER) }),
  advice: 'If it is a condition, wrap it in where, as in { where: { tenantId: 1 } }.',
});

/** Declares the options of a read that takes a filter before them.
 *  @param {string} call @param {Kinds} kinds @returns {Signature} */
export const listOptionsOf = (call, kinds) => ({
  ...optionsOf(call, kinds),
  advice: 'If it is a condition, put it into the filter, before the options.',
});

/** Returns the options of the same call in a transaction or in db.read().
 *  @param {'tx' | 'view'} owner @param {Signature} signature @param {Kinds} [more] @returns {Signature} */
export function innerOptionsOf(owner, signature, more = {}) {
  const remedies = Array.from(signature.remedies, ([name, remedy]) => [name, refused(remedy)]);
  const declared = { ...Object.fromEntries([...signature.kinds, ...remedies]), ...more, signal: refused(ONE_SIGNAL) };
  return { ...localOptionsOf(`${owner}.${signature.call}`, declared, signature.advice), isExact: signature.isExact };
}

/** @param {Signature} signature */
function describeOptions({ kinds }) {
  const names = [...kinds.keys()].filter((name) => kinds.get(name) !== INTERNAL);
  return `It has ${names.join(', ') || 'no options'}.`;
}

/** @param {any} value */
function canHoldOptions(value) {
  if (typeof value !== 'object' || value === null) return false;
  if (value.constructor === Object) return true;
  const isSignal = 'aborted' in value && !('signal' in value);
  return !(value[Symbol.iterator] || value.then || isDate(value) || isSignal);
}

/** Returns the options, unless one is unknown or has a wrong value.
 *  @template {object} O @param {Signature} signature @param {O | undefined} options @returns {Partial<O>} */
export function checkOptions(signature, options) {
  const { call, kinds, remedies, advice, isExact } = signature;
  // `ttl && { expiresIn: ttl }` may be any false value. For some calls, that could also be a missing filter or id.
  if (isExact ? options === undefined || /** @type {unknown} */ (options) === false : !options) return NO_OPTIONS;
  if (!canHoldOptions(options)) {
    const sentences = [`${call} has got ${describeValue(options)} in place of its options.`, describeOptions(signature)];
    throw new TypeError((isExact ? [...sentences, advice] : sentences).join(' '));
  }

  for (const name in options) {
    const kind = kinds.get(name);
    // An unknown name is refused even without a value, since it may be a condition whose variable is unset.
    if (!kind) {
      const remedy = remedies.has(name) ? `${remedies.get(name)}.` : (advice ?? '');
      throw new TypeError(`${call} has no option "${name}". ${describeOptions(signature)} ${remedy}`.trim());
    }
    const value = options[name];
    if (value === undefined && kind.isCondition) {
      throw new TypeError(`The option ${name} of ${call} is undefined. Pass ${kind.takes}, or leave the option out.`);
    }
    if (value !== undefined && !kind.test(value)) check(`The option ${name} of ${call}`, kind, value);
  }
  return /** @type {O} */ (options);
}

/** For a call without options. It may serve as a listener, so an event or the name of a signal passes.
 *  @param {string} call @param {any} given */
export function refuseOptions(call, given) {
  if (isPlainObject(given)) checkOptions(localOptionsOf(call, {}), given);
}
