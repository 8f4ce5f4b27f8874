// Checks arguments and options before anything is sent. The client checks types; names of fields and ranges are left
// to the node. Numbers may come as text, as they do from a URL or the environment.

import { warnOnce } from './errors.js';
import { isDate, isObjectPrototype } from './realms.js';

/** The values that an argument takes. `takes` says so in an error.
 *  @typedef {{takes: string, test: (value: any) => boolean}} Kind */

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

const never = () => false;
/** The kind of an option that a call can neither obey nor safely ignore. @param {string} remedy @returns {Kind} */
export const refused = (remedy) => ({ takes: `left out. ${remedy}`, test: never });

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
export const SORTING = { sort: ORDER, collation: COLLATION };
/** Nodes may stem words differently, so nothing that they must agree on takes `match`. */
export const NO_MATCH = 'Only reads outside transactions take match. Use q, or list the matches and pass their ids';
export const SEARCH = { q: orNull(TEXT), search: FIELDS, match: refused(NO_MATCH) };
export const RANKED_SEARCH = { ...SEARCH, match: orNull(TEXT), words: ANY };
/** These are checked only beside `match`. Without it, `words` in shared options belongs to the program. */
export const MATCHING = {
  words: orNull({ takes: "'all', 'any' or 'typing'", test: (value) => ['all', 'any', 'typing'].includes(value) }),
};
export const NO_JOINS = {
  expand: refused('Only documents from get(), list() and page() can be expanded'),
  join: refused('Only get(), first(), list(), page() and paginate() take joins'),
};

/** @param {unknown} flag */
export const isOn = (flag) => flag === true || flag === 1 || flag === 'true';
export const FLAG = orNull({ takes: 'true or false', test: (v) => isOn(v) || v === false || v === 0 || v === 'false' });
export const EXPIRY = { expiresIn: orWord(COUNT, 'keep'), renew: FLAG };
export const WRITE = { ...EXPIRY, ifRevision: COUNT, ifMissing: FLAG, create: FLAG };
/** @type {Kind} */
const FILTER = { takes: 'a filter, such as { tenantId: 1 }', test: isPlainObject };
/** Ignoring `filter` would drop a condition. */
const WHERE = { where: FILTER, filter: refused('The option for a condition is called where') };
/** @type {Kind} */
export const KEEP = { takes: "'keep'", test: (value) => value === 'keep' };
/** Shared options may have the `timestamps` of another library, which is no string, and means nothing here. */
export const TIMESTAMPS = {
  timestamps: { ...KEEP, test: (/** @type {unknown} */ value) => typeof value !== 'string' || KEEP.test(value) },
};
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

/** What other libraries and the HTTP API call our options, in lower case and without underscores.
 *  @type {Record<string, RegExp | undefined>} */
const OTHER_NAMES = {
  expiresIn: /^(expir(es?|y|ation)(in|at|after|ttl)?|ttl|timetolive|maxage|[ep]x)(seconds|ms)?$/,
  ifRevision: /^(if(match|rev|version)|etag|rev|revision)$/,
  ifMissing: /^(if(nonematch|notexists|absent)|nx)$/,
  create: /^upsert$/,
  existing: /^(upsert|replace|merge|overwrite)$/,
  sort: /^(order|orderby|sortby)$/,
  limit: /^(take|pagesize|perpage)$/,
  offset: /^(skip|after)$/,
  q: /^query$/,
  cursor: /^(after|next|pagetoken)$/,
  body: /^(json|data)$/,
  retrySeconds: /^retry(ms)?$/,
  attemptSeconds: /^attemptms$/,
  fields: /^(select|projection)$/,
  expand: /^(populate|embed)$/,
  join: /^(include|with|relations)$/,
  timestamps: /^keeptimestamps$/,
  by: /^group(by)?$/,
  avg: /^average$/,
  min: /^minimum$/,
  max: /^maximum$/,
  from: /^(start|initial|default)$/,
  since: /^(position|after|from)$/,
  seconds: /^ttl(seconds)?$/,
  waitSeconds: /^(wait|timeout)(ms)?$/,
  id: /^(job(id|key)|singletonkey)$/,
  delaySeconds: /^(delay(ms)?|startafter|runat)$/,
  tries: /^(max)?(retries|attempts)$/,
  signal: /^abortsignal$/,
};

/** These came after programs had options of their own, such as `mode`. A similar name gets a warning. */
const LATER_OPTIONS = ['ca', 'shape', 'onlyFields', 'combineWrites', 'model', 'timestamps'];

const LISTS = /^(list|page|paginate|first|count|groups|live|changes)\(/;
const WRITES = /^(tx\.)?(add|addAll|insert|put|patch|update|delete|push)\(/;
const ADDS = /^(tx\.)?(add|addAll|insert)\(/;
/** Options that a call lacks, and whose absence changes its result. Each row has the names, the calls and the remedy.
 *  They get only a warning, unless the call refuses unknown options. @type {[RegExp, RegExp, string][]} */
const IGNORED_OPTIONS = [
  [/^(merge|mergeFields|existing)$/, /^(tx\.)?put\(/, 'It replaces the document. To merge, use patch() with create.'],
  [/^(fields|select|projection)$/, /^(tx\.)?(get|read)\(/, 'It returns all fields. Use first({ id }, { fields }).'],
  [/^onlyFields$/, /^(get|read|first|list|page|paginate|count|groups)\(/, 'It is for tx.get() and tx.list().'],
  [/^(where|filter)$/, LISTS, 'Pass the conditions as the filter, before the options.'],
  [/^(where|filter)$/, WRITES, 'A new document has no condition. To look for a stored one first, use upsert().'],
  [/^having$/, LISTS, 'Filter the result of groups() in the program.'],
  [/^(start(After|At)|end(Before|At)|cursor)$/, LISTS, 'Use paginate() with its cursor, or a filter with gt or lt.'],
  [/^distinct$/, LISTS, 'Use groups() with by.'],
  [/^(transaction|tx)$/, WRITES, 'In db.transaction(), use the calls of tx, such as tx.put().'],
  [/^timestamps$/, /^add\(/, 'Use put() or addAll() to store a document with its timestamps.'],
  [/^(by|onConflict)$/, ADDS, 'Only an id finds a stored document here. To find one by other fields, use upsert().'],
  [/^(cascade|onDelete)$/, /^(tx\.)?delete\(/, 'Declare that with reference().'],
  [/^dryRun$/, WRITES, 'It has no dry run, and always writes.'],
];

/** The options of all calls. One object may serve several calls, so none of these counts as a misspelling. */
const knownOptions = new Set();
const NO_OPTIONS = Object.freeze({});

/** A call that selects documents refuses unknown options, since they may be a misplaced filter. It ignores only
 *  `shared`, the options of related calls, so that one object can serve them all.
 *  @typedef {{shared: string[], remedy: string}} Selecting */
/** @typedef {{call: string, kinds: Map<string, Kind>, advice?: string, selecting?: Selecting}} Signature */

/** @type {Selecting} */
const BY_ID = {
  shared: Object.keys({ ...WRITE, ...TIMESTAMPS }),
  remedy: 'If it is a condition, wrap it in where, as in { where: { tenantId: 1 } }. Otherwise leave it out.',
};
/** @type {Selecting} */
const BY_FILTER = {
  shared: [
    'sort', 'collation', 'limit', 'offset', 'fields', 'expand', 'join', 'withScore', 'words', 'cursor', 'window',
    'onError',
  ],
  remedy: 'If it is a condition, put it into the filter, before the options. Otherwise leave it out.',
};

/** Declares the options of a call, beside `signal`. With `advice`, any other option is an error that ends with it.
 *  @param {string} call @param {Record<string, Kind>} kinds @param {string} [advice] @returns {Signature} */
export function optionsOf(call, kinds, advice) {
  for (const name in kinds) if (kinds[name].test !== never) knownOptions.add(name);
  return { call, kinds: new Map(Object.entries({ ...kinds, signal: SIGNAL })), advice };
}

/** Declares the options of a call for one document, beside `signal` and `where`.
 *  @param {string} call @param {Record<string, Kind>} kinds @returns {Signature} */
export const documentOptionsOf = (call, kinds) => ({ ...optionsOf(call, { ...kinds, ...WHERE }), selecting: BY_ID });

/** Declares the options of a read that takes a filter before them.
 *  @param {string} call @param {Record<string, Kind>} kinds @returns {Signature} */
export const listOptionsOf = (call, kinds) => ({ ...optionsOf(call, kinds), selecting: BY_FILTER });

/** A list takes a `match` or a `join` of null as none, so calls that share its options do too.
 *  @param {string} name @param {unknown} value */
const isLeftOut = (name, value) => value === undefined || (value === null && (name === 'match' || name === 'join'));

/** Returns the options, unless one has a wrong value or seems to be misspelt.
 *  @template {object} O @param {Signature} signature @param {O | undefined} options @returns {Partial<O>} */
export function checkOptions(signature, options) {
  const { call, kinds, advice } = signature;
  // `ttl && { expiresIn: ttl }` may be any false value. With `advice`, that could also be a missing filter or id.
  if (advice ? options === undefined || /** @type {unknown} */ (options) === false : !options) return NO_OPTIONS;
  if (!canHoldOptions(options)) {
    const remedy = advice ?? `Pass an object with some of these: ${[...kinds.keys()].filter((name) => kinds.get(name)?.test !== never).join(', ')}.`;
    throw new TypeError(`${call} has got ${describeValue(options)} in place of its options. ${remedy}`);
  }
  for (const name in options) {
    const kind = kinds.get(name);
    const value = options[name];
    if (kind) {
      // With `advice`, a refused option that is undefined may be an unset variable that should have narrowed a delete.
      const isChecked = !isLeftOut(name, value) || (advice && kind.test === never);
      if (isChecked && !kind.test(value)) check(`The option ${name} of ${call}`, kind, value);
    } else {
      checkUnknown(signature, options, name);
    }
  }
  return /** @type {O} */ (options);
}

/** Refuses an option that the call lacks, warns of it, or lets it pass.
 *  @param {Signature} signature @param {any} options @param {string} name */
function checkUnknown(signature, options, name) {
  const { call, advice, selecting } = signature;
  const value = options[name];
  if (advice || (selecting && !selecting.shared.includes(name))) {
    // An unknown name without a value may be the field of a filter.
    if (value === undefined && knownOptions.has(name)) return;
    throw new TypeError(`${call} has no option "${name}". ${advice ?? remedyFor(signature, options, name)}`);
  }
  if (value === undefined) return;
  if (!selecting && !knownOptions.has(name)) rejectNearMiss(signature, options, name);
  const remedy = value && remedyForIgnored(call, name);
  if (remedy) warnOnce(`${call} ignores the option "${name}". ${remedy}`);
}

/** @param {string} call @param {string} name */
const remedyForIgnored = (call, name) =>
  IGNORED_OPTIONS.find(([names, calls]) => names.test(name) && calls.test(call))?.[2];

/** Says what to do about an option that a call which selects documents lacks.
 *  @param {Signature} signature @param {any} options @param {string} name */
function remedyFor(signature, options, name) {
  const meant = meantOption(signature, options, name);
  return remedyForIgnored(signature.call, name) ?? (meant ? `Did you mean ${meant}?` : signature.selecting?.remedy);
}

/** @param {any} value */
function canHoldOptions(value) {
  if (typeof value !== 'object' || value === null) return false;
  if (value.constructor === Object) return true;
  const isSignal = 'aborted' in value && !('signal' in value);
  return !(value[Symbol.iterator] || value.then || isDate(value) || isSignal);
}

/** Returns the call's option of which `name` seems to be a misspelling, or another library's name.
 *  @param {Signature} signature @param {any} options @param {string} name */
function meantOption({ kinds }, options, name) {
  const given = name.toLowerCase().replace(/[^a-z]/g, '');
  for (const [meant, { test }] of kinds) {
    if (test === never || options[meant] !== undefined) continue;
    if (isTypo(given, meant.toLowerCase()) || OTHER_NAMES[meant]?.test(given)) return meant;
  }
  return undefined;
}

/** @param {Signature} signature @param {any} options @param {string} name */
function rejectNearMiss(signature, options, name) {
  const meant = meantOption(signature, options, name);
  if (!meant) return;
  const message = `${signature.call} has no option "${name}". Did you mean ${meant}?`;
  if (!LATER_OPTIONS.includes(meant)) throw new TypeError(message);
  warnOnce(message);
}

/** Allows one letter that is wrong, missing, added or swapped. In a short name, or at the start, that would too often
 *  be another word. @param {string} given @param {string} meant */
function isTypo(given, meant) {
  if (meant.length < 4 || given[0] !== meant[0]) return given === meant;
  let at = 0;
  while (at < meant.length && given[at] === meant[at]) at++;
  const [a, b] = [given.slice(at), meant.slice(at)];
  return a.slice(1) === b.slice(1) || a.slice(1) === b || a === b.slice(1) || a === b[1] + b[0] + b.slice(2);
}
