// Checks a value against a zod model, as far as the model describes what is stored.
//
// zod's own parse() would not do. It takes a model's input, so it would transform a stored value again, hide a wrong
// one with catch(), and strip the fields of a newer program. So the client follows the model's structure itself, and
// lets zod run the checks, refinements and normalizations of each part.

import { pointerStep } from './encode.js';
import { CoracleError } from './errors.js';
import { ExactNumber, jsonOf, stringify } from './json.js';
import { setField } from './patch.js';
import { isDate } from './realms.js';
import {
  alternativesOf, branchesFor, childSchema, defaultOf, fieldNames, hasOtherType, innerOf, isTimeText, isTimestamp,
  mayBeAbsent, oncePerSchema, rulesOf, schemasAt, searchFor, unwrapped, valuesOf,
} from './zod.js';
import { ASYNCHRONOUS_CHECK, checksOf } from './zod_checks.js';

/** @import { Zod } from './zod.js' */
/** @import { Checks } from './zod_checks.js' */

/** Returns the value as refinements see it, or FAILED. @typedef {(value: any, run: Inspection) => any} Checker */
/** With `isMissing`, the value is the null for a field that is left out.
 *  @typedef {{steps: string[], value: unknown, isMissing?: boolean}} Normalization */
/** Tells whether a strict object may have the unknown field at these steps.
 *  @typedef {(steps: string[]) => boolean} UnknownTest */

const FAILED = Symbol('failed');
const WRAPPERS = ['optional', 'nullable', 'default', 'prefault', 'catch', 'nonoptional', 'readonly', 'lazy'];
/** The keywords by which a node reports the same faults, for the lower and the upper bound. */
const BOUNDS = { string: ['minLength', 'maxLength'], array: ['minItems', 'maxItems'], other: ['minimum', 'maximum'] };
/** @type {Record<string, string | undefined>} */
const RULES_OF_ISSUES = {
  invalid_type: 'type', invalid_value: 'enum', not_multiple_of: 'multipleOf', custom: 'refine',
};

const BEFORE_TRANSFORM =
  'This comes before a transform, which no write runs, so the stored value must fit it too. If it is meant only for ' +
  "the input, give the collection a model of the transform's result, and parse() the input before the write.";

const asSentence = (/** @type {string} */ text) => text.replace(/[^.!?]$/, '$&.');

/** The state of one check. */
class Inspection {
  /** @type {Normalization[]} */
  normalizations = [];
  /** The last fault. @type {{steps: string[], rule: string, message: string, cause?: unknown} | undefined} */
  fault;
  /** Refinements further out will see the value, so it must have its Dates and defaults. */
  isWatched = false;
  /** The value has passed the output of a pipe, which says what a transform returns. */
  fitsOutput = false;

  /** @param {string[]} steps @param {UnknownTest} [allowsUnknown] */
  constructor(steps, allowsUnknown) {
    this.steps = steps;
    this.allowsUnknown = allowsUnknown;
  }

  /** @param {string} rule @param {string} message @param {string[]} [inner] @param {unknown} [cause] */
  fail(rule, message, inner = [], cause = undefined) {
    this.fault = { steps: [...this.steps, ...inner], rule, message, cause };
    return FAILED;
  }

  /** Only a table would store null by itself in a nullable field that a write leaves out. */
  fillNull() {
    this.normalizations.push({ steps: [...this.steps], value: null, isMissing: true });
    return null;
  }

  failMissing() {
    return this.fail('required', 'It is required');
  }

  /** @param {string} expected @param {unknown} value */
  failType(expected, value) {
    return value === undefined ? this.failMissing() : this.fail('type', `It must be ${expected}`);
  }

  /** @param {Checker} checker @param {string} step @param {unknown} value */
  enter(checker, step, value) {
    this.steps.push(step);
    const seen = checker(value, this);
    this.steps.pop();
    return seen;
  }
}

/** @param {string[]} steps */
export const describeSteps = (steps) => (steps.length > 0 ? `The field "${steps.join('.')}"` : 'The document');

/** The error is that of a node's schema, so that one handler serves both.
 *  @param {NonNullable<Inspection['fault']>} fault */
export function violationOf({ steps, rule, message, cause }) {
  const detail = `${describeSteps(steps)} does not fit the model. ${asSentence(message)}`;
  const problem = { code: 'schema_violated', status: 422, detail, path: steps.map(pointerStep).join(''), rule };
  return new CoracleError(problem, cause ? { cause } : undefined);
}

/** @param {any} issue of zod */
function ruleOfIssue({ code, origin, format }) {
  const bounds = origin === 'string' ? BOUNDS.string : origin === 'array' ? BOUNDS.array : BOUNDS.other;
  if (code === 'too_small' || code === 'too_big') return bounds[Number(code === 'too_big')];
  if (code === 'invalid_format') return format === 'regex' ? 'pattern' : 'format';
  return RULES_OF_ISSUES[code] ?? code;
}

/** @param {Checks} checks @param {unknown} value @param {Inspection} run */
function parseWithZod(checks, value, run) {
  let result;
  try {
    result = checks(value);
  } catch (/** @type {any} */ error) {
    if (!error?.message?.includes(ASYNCHRONOUS_CHECK)) throw error;
    const remedy = 'Leave it out of the model of the collection, and run it with parseAsync() before the write.';
    throw new TypeError(`${describeSteps(run.steps)} has an asynchronous refinement, which no write runs. ${remedy}`);
  }
  if (result.success) return result.data;
  const [issue] = result.error.issues;
  return run.fail(ruleOfIssue(issue), issue.message, issue.path.map(String), result.error);
}

// ---- The rules of one part

/** z.int() and z.iso.datetime() are checks for zod, but only types here. @param {any} rule */
const isConstraint = ({ check, format }) =>
  check && !['describe', 'meta'].includes(check) && !['safeint', 'datetime', 'date'].includes(format);

/** Tells whether the schema itself, apart from those inside it, has a check, a refinement or a normalization.
 *  @param {Zod} schema */
export const hasOwnRules = (schema) => rulesOf(schema).some(isConstraint);
export const containsRules = searchFor(hasOwnRules);

/** @param {any} a @param {any} b */
const isSameJson = (a, b) => a === b || (a !== undefined && b !== undefined && stringify(a) === stringify(b));

const unchanged = (/** @type {unknown} */ value) => value;

/** Adds a schema's own rules to the checker of its structure. @param {Zod} schema @param {Checker} structure
 *  @returns {Checker} */
function withOwnRules(schema, structure) {
  const rules = checksOf(schema);
  const overwrites = rulesOf(schema).some(({ check }) => check === 'overwrite');

  return (value, run) => {
    const seen = checkWatched(structure, value, run);
    if (seen === FAILED) return FAILED;

    // overwrite() may change an object in place.
    const before = overwrites && typeof seen === 'object' ? stringify(seen) : undefined;
    const result = parseWithZod(rules, seen, run);
    if (result === FAILED || (before === undefined ? isSameJson(seen, result) : before === stringify(result))) {
      return result;
    }

    // Each later write runs the normalization again, so it must leave its own result alone.
    const normalized = stringify({ result });
    const again = parseWithZod(rules, result, run);
    if (again === FAILED) return FAILED;
    if (stringify({ result: again }) !== normalized) {
      const remedy = 'Use transform(), and parse the input before the write.';
      throw new TypeError(`${describeSteps(run.steps)} has an overwrite() that changes it at each write. ${remedy}`);
    }
    run.normalizations.push({ steps: [...run.steps], value: result });
    return result;
  };
}

// ---- The structure

/** Returns what JSON would store for an instance of a class, but keeps a Date. @param {any} value */
const storedForm = (value) => (typeof value?.toJSON === 'function' && !isDate(value) ? jsonOf(value) : value);

/** @param {any} value */
function isObject(value) {
  if (typeof value !== 'object' || value === null) return false;
  return value.constructor === Object || !(Array.isArray(value) || isDate(value) || value instanceof Number);
}

/** The types that JSON or this client hold in more than one form. @type {Record<string, Checker | undefined>} */
const SCALARS = {
  string(value, run) {
    if (typeof value === 'string') return value;
    const text = jsonOf(value);
    return typeof text === 'string' ? text : run.failType('a string', value);
  },
  number(value, run) {
    if (Number.isFinite(value)) return value;
    const number = storedForm(value);
    const isNumber = Number.isFinite(number) || typeof number === 'bigint' || number instanceof ExactNumber;
    return isNumber ? Number(number) : run.failType('a number', value);
  },
  bigint: (value, run) =>
    typeof value === 'bigint' || Number.isInteger(value) ? BigInt(value) : run.failType('an integer', value),
  boolean: (value, run) => (typeof value === 'boolean' ? value : run.failType('true or false', value)),
  date(value, run) {
    if (value instanceof Date && !Number.isNaN(value.getTime())) return value;
    const time = typeof value === 'string' ? value : storedForm(value);
    if (isTimeText(time)) return run.isWatched ? new Date(time) : time;
    return isDate(time) && !Number.isNaN(+time) ? time : run.failType('a Date, or an ISO 8601 time with a zone', value);
  },
};

/** @type {Checker} */
function checkInteger(value, run) {
  if (Number.isSafeInteger(value)) return value;
  const number = SCALARS.number?.(value, run);
  return number === FAILED || Number.isSafeInteger(number) ? number : run.failType('a safe integer', value);
}

/** @param {Zod} schema @returns {Checker} */
function wrapperChecker(schema) {
  const { type } = schema._zod.def;
  const inner = checkerOf(innerOf(schema));
  if (type === 'optional' && isTimestamp(schema)) {
    // The leader will set the time, so a refinement sees the nearest one that the client has.
    const isText = unwrapped(schema)._zod.def.type !== 'date';
    const current = () => (isText ? new Date().toISOString() : new Date());
    return (value, run) => (value !== undefined ? inner(value, run) : run.isWatched ? current() : value);
  }
  if (type === 'optional') return (value, run) => (value === undefined ? value : inner(value, run));
  if (type === 'nullable') {
    const isOptional = mayBeAbsent(schema);
    return (value, run) => {
      if (value === undefined && !isOptional) return run.fillNull();
      return value === null ? null : inner(value, run);
    };
  }
  if (type === 'nonoptional') return (value, run) => (value === undefined ? run.failMissing() : inner(value, run));
  if (type === 'readonly' || type === 'lazy') return inner;

  return (value, run) => {
    if (value === undefined) return run.isWatched ? defaultOf(schema) : value;
    const seen = inner(value, run);
    // zod does not check a default, so z.email().default('') stores a value that it would otherwise refuse.
    return seen === FAILED && type === 'default' && isSameJson(value, defaultOf(schema)) ? value : seen;
  };
}

const converts = searchFor(({ _zod: { def } }) => def.type === 'transform' || def.transform || def.coerce);

/** @param {Checker} checker @param {unknown} value @param {Inspection} run */
function checkWatched(checker, value, run) {
  const { isWatched } = run;
  run.isWatched = true;
  const seen = checker(value, run);
  run.isWatched = isWatched;
  return seen;
}

/** The stored value is the pipe's output. But nothing shows that it has come through parse(), so it must fit the input
 *  too, unless the output is described and the input has no rule for such a value.
 *  @param {Zod} schema @returns {Checker} */
function convertingPipeChecker(schema) {
  const { def } = schema._zod;
  const [input, output] = [checkerOf(def.in), checkerOf(def.out)];
  const describesOutput = unwrapped(def.out)._zod.def.type !== 'transform';
  const [hasRules, isOptional] = [containsRules(def.in), mayBeAbsent(schema)];

  return (value, run) => {
    if (value === undefined && isOptional) return undefined; // The input says whether it may be missing.
    const fitsOutput = describesOutput || run.fitsOutput;
    if (fitsOutput && !hasRules) return output(value, run);
    const seen = checkWatched(output, value, run);
    if (seen === FAILED || (fitsOutput && hasOtherType(def.in, seen))) return seen;

    // A normalization of the input could undo the transform, so it is only a check here.
    const before = Object.assign(new Inspection(run.steps, run.allowsUnknown), { fitsOutput });
    const result = checkWatched(input, seen, before);
    const changed = before.normalizations.find(({ isMissing }) => !isMissing);
    if (result !== FAILED && !changed) return describesOutput ? seen : result;
    const unnormalized = { steps: changed?.steps ?? [], rule: 'overwrite', message: 'It is not normalized' };
    const fault = (result === FAILED && before.fault) || unnormalized;
    const isExplained = fault.message.endsWith(BEFORE_TRANSFORM);
    run.fault = isExplained ? fault : { ...fault, message: `${asSentence(fault.message)} ${BEFORE_TRANSFORM}` };
    return FAILED;
  };
}

/** If nothing converts it, the stored value is the pipe's input and its output.
 *  @param {Zod} schema @returns {Checker} */
function pipeChecker(schema) {
  if (converts(schema)) return convertingPipeChecker(schema);
  const [input, output] = [checkerOf(schema._zod.def.in), checkerOf(schema._zod.def.out)];
  return (value, run) => {
    const seen = checkWatched(input, value, run);
    return seen === FAILED || seen === undefined ? seen : output(seen, run);
  };
}

/** @param {any} def @returns {Checker} */
function objectChecker(def) {
  const names = Object.keys(def.shape);
  const checkers = names.map((name) => checkerOf(def.shape[name]));
  const isInherited = names.map((name) => name in Object.prototype);

  return (given, run) => {
    const value = storedForm(given);
    if (!isObject(value)) return run.failType('an object', value);
    const seen = run.isWatched ? { ...value } : value;
    // The cluster or the call gives a document its id, whatever the model says of that.
    const isDocument = run.steps.length === 0;
    // JSON has only an object's own fields.
    const mayInherit = value.constructor !== Object;

    for (let i = 0; i < names.length; i++) {
      const name = names[i];
      const field = (mayInherit || isInherited[i]) && !Object.hasOwn(value, name) ? undefined : value[name];
      if (isDocument && name === 'id' && field === undefined) continue;
      const inner = run.enter(checkers[i], name, field);
      if (inner === FAILED) return FAILED;
      if (run.isWatched && inner !== undefined) setField(seen, name, inner);
    }
    return def.catchall ? checkOtherFields(def, value, seen, run) : seen;
  };
}

/** Checks the fields that an object's shape does not name.
 *  @param {any} def @param {any} value @param {any} seen the value as refinements see it @param {Inspection} run */
function checkOtherFields({ shape, catchall }, value, seen, run) {
  const isStrict = catchall._zod.def.type === 'never';
  for (const name of Object.keys(value)) {
    if (Object.hasOwn(shape, name) || value[name] === undefined || (run.steps.length === 0 && name === 'id')) continue;
    if (isStrict && run.allowsUnknown?.([...run.steps, name])) continue;
    if (isStrict) return run.fail('additionalProperties', 'The model has no such field', [name]);
    const inner = run.enter(checkerOf(catchall), name, value[name]);
    if (inner === FAILED) return FAILED;
    if (run.isWatched) setField(seen, name, inner);
  }
  return seen;
}

/** Tells whether a field's value fits, and needs no normalization. @param {Zod} schema @param {unknown} value */
export function fitsAsItIs(schema, value) {
  const run = new Inspection(['field']);
  return checkerOf(schema)(value, run) !== FAILED && run.normalizations.length === 0;
}

/** @param {any} def @param {string} key */
export const isKeyOfRecord = ({ keyType }, key) => fitsAsItIs(keyType, key) || fitsAsItIs(keyType, Number(key));

/** @param {any} def @returns {Checker} */
function recordChecker(def) {
  const [required, checker] = [fieldNames(def), checkerOf(def.valueType)];
  const takesAnyKey = def.keyType._zod.def.type === 'string' && !rulesOf(def.keyType).some(({ check }) => check);

  return (given, run) => {
    const value = storedForm(given);
    if (!isObject(value)) return run.failType('an object', value);
    const seen = run.isWatched ? { ...value } : value;
    for (const key of new Set([...Object.keys(value).filter((name) => value[name] !== undefined), ...required])) {
      if (run.steps.length === 0 && key === 'id') continue;
      if (!takesAnyKey && !isKeyOfRecord(def, key)) {
        if (def.mode === 'loose') continue;
        return run.fail('propertyNames', 'The record takes no key in this form', [key]);
      }
      const inner = run.enter(checker, key, value[key]);
      if (inner === FAILED) return FAILED;
      if (run.isWatched && inner !== undefined) setField(seen, key, inner);
    }
    return seen;
  };
}

/** @param {any} def of an array or a tuple @returns {Checker} */
function arrayChecker(def) {
  const items = (def.items ?? []).map(checkerOf);
  const rest = (def.element ?? def.rest) && checkerOf(def.element ?? def.rest);

  return (given, run) => {
    const value = storedForm(given);
    if (!Array.isArray(value)) return run.failType('an array', value);
    if (!rest && value.length > items.length) return run.fail('maxItems', `It takes ${items.length} elements`);
    const seen = run.isWatched ? [...value] : value;
    for (let i = 0; i < Math.max(value.length, items.length); i++) {
      const inner = run.enter(items[i] ?? rest, `${i}`, value[i]);
      if (inner === FAILED) return FAILED;
      if (run.isWatched && inner !== undefined) seen[i] = inner;
    }
    return seen;
  };
}

/** As in zod, the first option that fits counts. @param {any} def @returns {Checker} */
function unionChecker(def) {
  /** @type {Checker[]} */
  const options = def.options.map(checkerOf);
  const isExclusive = def.inclusive === false && !def.discriminator;

  return (value, run) => {
    const { length } = run.normalizations;
    const faults = [];
    for (const [i, option] of options.entries()) {
      const seen = option(value, run);
      if (seen !== FAILED) {
        const fits = (/** @type {Checker} */ other) => other(value, new Inspection(run.steps)) !== FAILED;
        return isExclusive && options.slice(i + 1).some(fits) ? run.fail('oneOf', 'It fits several options') : seen;
      }
      faults.push(run.fault);
      run.normalizations.length = length;
    }

    // The option that is most like the value tells best what is wrong.
    const [nearest] = value === undefined || value === null ? [] : (branchesFor(def, value) ?? []);
    if (!nearest) return value === undefined ? run.failMissing() : run.fail('anyOf', 'It fits no option');
    run.fault = faults[def.options.indexOf(nearest)];
    return FAILED;
  };
}

/** Tells whether the schema describes the object at these steps, and takes its field.
 *  @param {Zod} schema @param {string[]} steps to the field */
function takesField(schema, steps) {
  const holders = schemasAt(schema, steps.slice(0, -1)).flatMap(alternativesOf);
  const isNever = (/** @type {Zod} */ part) => part?._zod.def.type === 'never';
  return holders.some((holder) => !isNever(holder) && !isNever(childSchema(holder._zod.def, steps[steps.length - 1])));
}

/** A strict side refuses an unknown field only if the other side does not take it either.
 *  @param {any} def @returns {Checker} */
function intersectionChecker({ left, right }) {
  /** @param {Zod} side @param {Zod} other @param {unknown} value @param {Inspection} run */
  function checkSide(side, other, value, run) {
    const [{ allowsUnknown }, depth] = [run, run.steps.length];
    /** @type {UnknownTest} */
    const isAllowed = (steps) => allowsUnknown?.(steps) || takesField(other, steps.slice(depth));
    run.allowsUnknown = isAllowed;
    const seen = checkWatched(checkerOf(side), value, run);
    run.allowsUnknown = allowsUnknown;
    return seen;
  }

  return (value, run) => {
    const first = checkSide(left, right, value, run);
    return first === FAILED ? FAILED : checkSide(right, left, first, run);
  };
}

/** @param {Zod} schema @returns {Checker} */
function structureChecker(schema) {
  const { def } = schema._zod;
  if (WRAPPERS.includes(def.type)) return wrapperChecker(schema);
  if (def.type === 'pipe') return pipeChecker(schema);
  if (def.type === 'object') return objectChecker(def);
  if (def.type === 'record') return recordChecker(def);
  if (def.type === 'array' || def.type === 'tuple') return arrayChecker(def);
  if (def.type === 'union') return unionChecker(def);
  if (def.type === 'intersection') return intersectionChecker(def);
  if (['any', 'unknown', 'transform', 'custom'].includes(def.type)) return unchanged;
  if (def.type === 'number' && rulesOf(schema).some(({ format }) => format === 'safeint')) return checkInteger;
  return SCALARS[def.type] ?? otherTypeChecker(schema);
}

/** zod checks the other types, such as an enum, but without their rules. These may include null, like nullable().
 *  @param {Zod} schema @returns {Checker} */
function otherTypeChecker(schema) {
  const [bare, values] = [schema.clone({ ...schema._zod.def, checks: [] }), valuesOf(schema) || new Set()];
  return (value, run) => {
    if (values.has(value)) return value;
    if (value === undefined) return values.has(null) ? run.fillNull() : run.failMissing();
    return parseWithZod((stored) => bare.safeParse(stored), storedForm(value), run);
  };
}

/** @type {(schema: Zod) => Checker} */
const checkerOf = oncePerSchema((schema) => {
  const structure = structureChecker(schema);
  const needsZod = rulesOf(schema).some(({ check, format }) => check && format !== 'safeint');
  return needsZod ? withOwnRules(schema, structure) : structure;
});

// ---- Checking

/** Throws unless the value fits. Returns what the model's normalizations change, from the inside out.
 *  @param {Zod} schema @param {unknown} value @param {string[]} [steps] to the value, in its document
 *  @param {UnknownTest} [allowsUnknown] */
export function inspect(schema, value, steps = [], allowsUnknown = undefined) {
  const run = new Inspection([...steps], allowsUnknown);
  if (checkerOf(schema)(value, run) === FAILED && run.fault) throw violationOf(run.fault);
  return run.normalizations;
}

/** @param {Zod} schema */
export const mayBeMissing = (schema) => checkerOf(schema)(undefined, new Inspection(['field'])) !== FAILED;

/** Returns the value with another one at these steps. It may change the value.
 *  @param {any} holder @param {string[]} steps @param {unknown} value @returns {any} */
export function withValueAt(holder, [step, ...rest], value) {
  return step === undefined ? value : setField(holder, step, withValueAt(holder[step], rest, value));
}
