// The operators of filters, such as gte(10).lt(20), and the JSON in which a filter is saved.
//
// Only these functions make an operator. Parsed JSON is never their result, so a user's value stays a value.
// filter.js checks the types of the operands, since it knows their fields.

import { describeValue, isPlainObject } from './options.js';
import { isSet, shareClass } from './realms.js';

/** An operator by its name in the HTTP API, and its operand. @typedef {[operator: string, operand: any]} Condition */

export const JUNCTIONS = ['$and', '$or', '$not'];
export const TAKES_LIST = ['in', 'notIn', 'containsAny', 'inCaseless'];
/** The function of each operator, by the operator's name in the HTTP API. @type {Map<string, string>} */
const FUNCTION_NAMES = new Map();

/** Conditions on one field, which must all hold. Each operator is also a method, which returns a longer chain. */
export class Operators {
  /** A copy without the class must not be stored as data. See Change. */
  doNotCopy = Symbol.for("a filter's operator");

  /** @param {readonly Condition[]} conditions */
  constructor(conditions) {
    this.conditions = conditions;
  }

  /** An object cannot have a name twice, so a repeated operator needs an $and. */
  toJSON() {
    const entries = this.conditions.map(([name, operand]) => [name, name === 'any' ? savedElement(operand) : operand]);
    const saved = Object.fromEntries(entries);
    if (Object.keys(saved).length === entries.length) return saved;
    return { $and: entries.map((entry) => Object.fromEntries([entry])) };
  }
}
shareClass(Operators, 'Operators');

/** In JSON, `{"prefix": "+49"}` also tests the element itself. So a field with an operator's name is saved with eq.
 *  @param {any} filter of some() @returns {unknown} */
function savedElement(filter) {
  if (Array.isArray(filter)) return filter.map(savedElement);
  if (!isPlainObject(filter)) return filter;
  return mapFields(filter, (key, value) => {
    if (JUNCTIONS.includes(key)) return savedElement(value);
    return FUNCTION_NAMES.has(key) && !(value instanceof Operators) ? { eq: value } : value;
  });
}

/** @param {object} object */
export function keysOf(object) {
  const symbol = Object.getOwnPropertySymbols(object).find((key) => ({}).propertyIsEnumerable.call(object, key));
  if (symbol) throw new TypeError(`The filter has the key ${String(symbol)}. Fields are strings.`);
  return Object.keys(object);
}

/** @param {any} object @param {(key: string, value: any) => unknown} change */
const mapFields = (object, change) => Object.fromEntries(keysOf(object).map((key) => [key, change(key, object[key])]));

/** Returns nothing for an unknown operator. @param {string} operator */
export const functionOf = (operator) => FUNCTION_NAMES.get(operator);

// ---- Null is no value

/** Returns the error for null or undefined, which often comes from an unset variable.
 *  @param {string} subject begins the message @param {null | undefined} value */
export function noValueError(subject, value) {
  const remedy = value === undefined ? 'Is a variable unset? Give it a value, or leave the condition out. ' : '';
  return new TypeError(
    `${subject} has ${value}, which is no value in a filter. ${remedy}Write isNull() for a field that is null or ` +
      'missing, exists().isNull() for a stored null alone, or isNotNull() for any other value. ' +
      'To test one element of an array, put that into some().',
  );
}

/** Returns the operand, or a copy of a list. @param {string} subject @param {string} operator @param {any} operand */
function requireValues(subject, operator, operand) {
  if (operand === null || operand === undefined) throw noValueError(subject, operand);
  if (typeof operand !== 'object' || !TAKES_LIST.includes(operator)) return operand;
  if (!Array.isArray(operand) && !isSet(operand)) return operand;
  const values = [...operand];
  for (const value of values) {
    if (value === null || value === undefined) throw noValueError(`The list of ${subject}`, value);
  }
  return values;
}

// ---- The functions

/** Returns the function `name`, and makes it a method of every chain.
 *  @param {string} name @param {(given: any[]) => Condition} conditionOf takes the arguments
 *  @returns {(...given: any[]) => any} */
function defineFunction(name, conditionOf) {
  /** @this {Operators} @param {any[]} given */
  function chained(...given) {
    return new Operators([...this.conditions, conditionOf(given)]);
  }
  Object.defineProperty(Operators.prototype, name, { value: chained });
  return (...given) => new Operators([conditionOf(given)]);
}

/** Defines a function of one argument. @param {string} name @param {string} operator
 *  @param {unknown} [byDefault] the operand of a call without arguments */
function defineOperator(name, operator = name, byDefault = undefined) {
  const subject = `${name}()`;
  FUNCTION_NAMES.set(operator, name);
  return defineFunction(name, (given) => {
    // ne('a', 'b') would spare only "a". But Array.map() passes an index and the array too.
    if (given.length > 1 && !(given.length === 3 && Array.isArray(given[2]))) {
      throw new TypeError(`${subject} takes one argument. For several values, pass an array to isIn() or notIn().`);
    }
    return [operator, requireValues(subject, operator, given.length === 0 ? byDefault : given[0])];
  });
}

/** @param {string} name @param {boolean} operand of the operator isNull */
function defineNullTest(name, operand) {
  FUNCTION_NAMES.set('isNull', 'isNull');
  return defineFunction(name, (given) => {
    if (given.length > 0) throw new TypeError(`${name}() takes no argument. Choose between isNull() and isNotNull().`);
    return ['isNull', operand];
  });
}

export const eq = defineOperator('eq');
export const ne = defineOperator('ne');
export const lt = defineOperator('lt');
export const lte = defineOperator('lte');
export const gt = defineOperator('gt');
export const gte = defineOperator('gte');
export const isIn = defineOperator('isIn', 'in');
export const notIn = defineOperator('notIn');
export const eqCaseless = defineOperator('eqCaseless');
export const inCaseless = defineOperator('inCaseless');
export const contains = defineOperator('contains');
export const containsAny = defineOperator('containsAny');
export const notContains = defineOperator('notContains');
export const prefix = defineOperator('prefix');
export const startsWith = defineOperator('startsWith');
export const endsWith = defineOperator('endsWith');
export const exists = defineOperator('exists', 'exists', true);
export const isNull = defineNullTest('isNull', true);
export const isNotNull = defineNullTest('isNotNull', false);
export const some = defineOperator('some', 'any');
export const eqField = defineOperator('eqField');
export const neField = defineOperator('neField');
export const ltField = defineOperator('ltField');
export const lteField = defineOperator('lteField');
export const gtField = defineOperator('gtField');
export const gteField = defineOperator('gteField');

// ---- Saved filters

/** Without `one` or `many`, $has is a field. @param {string} key @param {any} value */
export const isRelation = (key, value) => key === '$has' && isPlainObject(value) && ('one' in value || 'many' in value);

/** Returns the filter that has functions in place of the JSON's operators. @param {unknown} saved @returns {any} */
export function trustedFilter(saved) {
  if (isPlainObject(saved)) return filterOfJson(saved, false);
  throw new TypeError(`trustedFilter() has ${describeValue(saved)}, but takes an object. Parse the filter's JSON first.`);
}

/** Leaves each malformed part as it is, for filter.js to refuse.
 *  @param {any} saved @param {boolean} isElement inside `any` @returns {any} */
function filterOfJson(saved, isElement) {
  if (!isPlainObject(saved)) return saved;
  const filter = mapFields(saved, (key, value) => {
    if (JUNCTIONS.includes(key)) {
      return Array.isArray(value) ? value.map((each) => filterOfJson(each, isElement)) : filterOfJson(value, isElement);
    }
    if (isRelation(key, value)) {
      return 'filter' in value ? { ...value, filter: filterOfJson(value.filter, false) } : value;
    }
    return isPlainObject(value) ? new Operators(conditionsOfJson(key, value)) : value;
  });

  // Inside `any`, an operator without a field tests the element itself.
  const isOwn = (/** @type {string} */ key) => FUNCTION_NAMES.has(key) && !(filter[key] instanceof Operators);
  const own = isElement ? Object.keys(filter).filter(isOwn) : [];
  if (own.length === 0) return filter;
  const ofElement = new Operators(own.flatMap((key) => conditionsOfJson('any', { [key]: filter[key] })));
  for (const key of own) delete filter[key];
  return Object.keys(filter).length === 0 ? ofElement : { $and: [ofElement, filter] };
}

/** An unknown operator passes, since the node's error suggests the right one.
 *  @param {string} field @param {any} saved the field's object of operators @returns {Condition[]} */
function conditionsOfJson(field, saved) {
  const operators = isPlainObject(saved) ? keysOf(saved) : [];
  if (operators.length === 0) throw new TypeError(`The filter on "${field}" has no operator.`);
  return operators.flatMap((operator) => {
    const operand = saved[operator];
    if (operator === '$and' && Array.isArray(operand) && operand.length > 0) {
      return operand.flatMap((each) => conditionsOfJson(field, each));
    }
    // In a URL, the colon would end the operator.
    if (operator.includes(':')) throw new TypeError(`The filter on "${field}" has the unknown operator "${operator}".`);
    const value = requireValues(`${operator} on "${field}"`, operator, operand);
    return [/** @type {Condition} */ ([operator, operator === 'any' ? filterOfJson(value, true) : value])];
  });
}
