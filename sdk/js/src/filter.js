// Turns a filter into the two forms that nodes take: conditions in a URL, and JSON.
//
// A filter means the same in both. In a URL, a number or a boolean also equals its text, so the JSON names that text
// too. Conditions go into the URL where they can, since that form is shorter. But a URL has no types, so the number
// of a range is sent only in JSON.

import { copyAsJson, isPlainText, nameOf, stepsOfPath } from './encode.js';
import { ExactNumber, stringify } from './json.js';
import { JUNCTIONS, Operators, TAKES_LIST, functionOf, isRelation, keysOf, noValueError } from './operators.js';
import { TEXT, check, describeValue, isPlainObject } from './options.js';
import { isDate } from './realms.js';

/** `conditions` and `rest` together are the filter, and so is `whole` alone.
 *  @typedef {object} Selection
 *  @property {string[]} conditions query parameters
 *  @property {object | undefined} rest
 *  @property {object} whole */

/** One condition, or one of $and, $or, $not and $has. `entry` is its JSON. `url` is missing if a URL cannot hold it
 *  with the same meaning.
 *  @typedef {{entry: [string, unknown], url?: string[]}} Part */

/** Where a filter stands. An `alternative` is directly in the outermost $or, and an `element` anywhere in some().
 *  @typedef {'top' | 'alternative' | 'nested' | 'element'} Place */

const LIST_VALUES_MAX = 10_000;
const TAKES_BOOLEAN = ['exists', 'isNull'];
const TAKES_TEXT = ['prefix', 'startsWith', 'endsWith', 'eqCaseless', 'inCaseless'];
export const COMPARES = ['lt', 'lte', 'gt', 'gte'];
const NEGATES = ['ne', 'notIn', 'notContains'];
const TAKES_FIELD = ['eqField', 'neField', 'ltField', 'lteField', 'gtField', 'gteField'];

/** The Selection of a program's filter. Most requests send only its conditions, so it makes the JSON on demand. */
class EncodedFilter {
  /** @type {string[]} */
  conditions = [];
  rest;
  #parts;

  /** @param {Part[]} parts */
  constructor(parts) {
    this.#parts = parts;
    const onlyInJson = [];
    for (const part of parts) {
      if (part.url) for (const condition of part.url) this.conditions.push(condition);
      else onlyInJson.push(part);
    }
    this.rest = onlyInJson.length > 0 ? joinParts(onlyInJson) : undefined;
  }

  get whole() {
    return joinParts(this.#parts);
  }
}

/** The Part of a condition that may fit a URL. Its JSON is made on demand, from values that nobody can change. */
class UrlCondition {
  #field;
  #operator;
  #values;
  #isList;

  /** @param {string} field @param {string} operator @param {unknown[]} values @param {boolean} isList
   *  @param {string} suffix */
  constructor(field, operator, values, isList, suffix) {
    this.#field = field;
    this.#operator = operator;
    this.#values = values;
    this.#isList = isList;
    this.url = conditionInUrl(field, operator, values, suffix);
  }

  get entry() {
    return widenedEntry(this.#field, this.#operator, this.#values, this.#isList);
  }
}

/** No mistake may drop a condition, since that would widen a delete. @param {unknown} filter @returns {Selection} */
export const encodeFilter = (filter) => new EncodedFilter(partsOf(filter, 'top'));

/** Returns the JSON of the filter of a join or a $has, or of `having`. @param {unknown} filter */
export const encodeInnerFilter = (filter) => joinParts(partsOf(filter, 'nested'));

/** @param {Selection} a @param {Selection} b which has only `conditions` @returns {Selection} */
export const bothFilters = (a, b) => ({
  conditions: [...a.conditions, ...b.conditions],
  rest: a.rest,
  whole: { $and: [a.whole, b.whole] },
});

/** @param {Part[]} parts */
function joinParts(parts) {
  if (parts.length === 1) return { [parts[0].entry[0]]: parts[0].entry[1] };
  const joined = Object.fromEntries(parts.map(({ entry }) => entry));
  if (Object.keys(joined).length === parts.length) return joined;
  return { $and: parts.map(({ entry }) => Object.fromEntries([entry])) };
}

/** @param {any} filter @param {Place} place @returns {Part[]} */
function partsOf(filter, place) {
  if (place === 'element' && filter instanceof Operators) return partsOfOperators(undefined, filter, place);
  if (!isPlainObject(filter)) {
    throw new TypeError(`The filter is ${describeValue(filter)}, but must be an object, such as { status: "open" }.`);
  }
  const parts = [];
  for (const key of keysOf(filter)) {
    const value = filter[key];
    if (JUNCTIONS.includes(key)) {
      parts.push(junctionPart(key, value, place));
    } else if (isRelation(key, value)) {
      parts.push(relationPart(value, place));
    } else if (typeof value === 'object' && value instanceof Operators) {
      for (const part of partsOfOperators(key, value, place)) parts.push(part);
    } else if (value === null || value === undefined) {
      throw noValueError(`The filter on "${key}"`, value);
    } else if (isContainer(value)) {
      throw containerError(key, value);
    } else {
      parts.push(scalarPart(key, 'eq', value, place));
    }
  }
  return parts;
}

/** @param {string | undefined} field none if the operators test an element itself
 *  @param {Operators} operators @param {Place} place @returns {Part[]} */
function partsOfOperators(field, { conditions }, place) {
  const range = field !== undefined && numericRange(conditions);
  if (range) return [{ entry: [field, range] }];
  return conditions.map(([operator, operand]) => conditionPart(field, operator, operand, place));
}

/** The common range is one part, since two parts on one field need an $and. Returns nothing for other conditions.
 *  @param {Operators['conditions']} conditions */
function numericRange(conditions) {
  /** @type {Record<string, number>} */
  const range = {};
  for (const [operator, operand] of conditions) {
    if (!Number.isFinite(operand) || !COMPARES.includes(operator) || operator in range) return undefined;
    range[operator] = operand;
  }
  return range;
}

/** An object in a field's place may come from a user. So it is never read as operators, and the error shows only
 *  those of its keys that name one. @param {string} field @param {any} value a plain object or an array */
function containerError(field, value) {
  const subject = `The filter on "${field}" is ${describeValue(value)}.`;
  if (Array.isArray(value)) {
    return new TypeError(`${subject} Write isIn(array) for any of its values, or eq(array) to compare whole arrays.`);
  }
  const callOf = (/** @type {string} */ operator) => {
    if (operator === 'isNull') return value.isNull === false ? 'isNotNull()' : 'isNull()';
    const isShown = typeof value[operator] === 'boolean' || typeof value[operator] === 'number';
    return `${functionOf(operator)}(${isShown ? value[operator] : '…'})`;
  };
  const calls = Object.keys(value).filter(functionOf).map(callOf).join('.');
  return new TypeError(
    `${subject} Only functions are operators, so import them from 'coracle' and write ${calls || 'one such as gt(5)'}. ` +
      `To compare whole objects, write eq(object). A nested field has a path, such as "${field}.city".`,
  );
}

/** Yields each condition of a valid filter, with the path of its field. It leaves out those of a $has.
 *  @param {any} filter @param {string[]} steps the path of the array, inside some()
 *  @returns {Generator<{steps: string[], operator: string, operand: unknown}>} */
export function* operatorsIn(filter, steps = []) {
  if (filter instanceof Operators) {
    for (const [operator, operand] of filter.conditions) {
      if (operator === 'any') yield* operatorsIn(operand, steps);
      else yield { steps, operator, operand };
    }
    return;
  }
  for (const [key, value] of Object.entries(filter)) {
    if (JUNCTIONS.includes(key)) {
      for (const inner of [value].flat()) yield* operatorsIn(inner, steps);
    } else if (value instanceof Operators) {
      yield* operatorsIn(value, [...steps, ...stepsOfPath(key)]);
    } else if (!isRelation(key, value)) {
      yield { steps: [...steps, ...stepsOfPath(key)], operator: 'eq', operand: value };
    }
  }
}

/** Returns a valid filter, and those of its $has at any depth. @param {any} filter @returns {object[]} */
export function withRelatedFilters(filter) {
  const junctions = JUNCTIONS.flatMap((key) => filter[key] ?? []).flatMap((each) => withRelatedFilters(each).slice(1));
  const related = isRelation('$has', filter.$has) ? withRelatedFilters(filter.$has.filter ?? {}) : [];
  return [filter, ...junctions, ...related];
}

/** @param {unknown} value */
const isContainer = (value) => Array.isArray(value) || isPlainObject(value);

/** Returns the key for a field in a filter. $and, $or and $not are always operators, so a field of such a name needs a
 *  JSON pointer. @param {string} name */
export const keyOfField = (name) => (JUNCTIONS.includes(name) ? `/${name}` : name);

/** @param {string} key @param {unknown} value @param {Place} place @returns {Part} */
function junctionPart(key, value, place) {
  const inner = place === 'element' ? place : place === 'top' && key === '$or' ? 'alternative' : 'nested';
  const isFilter = isPlainObject(value) || (place === 'element' && value instanceof Operators);
  if (key === '$not' && isFilter) return { entry: [key, joinParts(partsOf(value, inner))] };
  if (key === '$not' || !Array.isArray(value)) {
    const takes = key === '$not' ? 'a filter' : 'an array of filters';
    throw new TypeError(`${key} takes ${takes}, not ${describeValue(value)}. For a field of that name, write "/${key}".`);
  }
  const filters = Array.from(value, (filter) => partsOf(filter, inner));
  /** @type {Part['entry']} */
  const entry = [key, filters.map(joinParts)];
  if (inner !== 'alternative' || !filters.every((parts) => parts.length === 1 && parts[0].url)) return { entry };
  return { entry, url: filters.length > 0 ? filters.flatMap(([part]) => part.url ?? []) : ['id:exists=false'] };
}

/** @param {Record<string, unknown>} relation @param {Place} place @returns {Part} */
function relationPart(relation, place) {
  if (place === 'element') throw new TypeError('some() takes no $has. Put a * into its field by, as in "tagIds.*".');
  const kind = 'one' in relation ? 'one' : 'many';
  const unknown = keysOf(relation).find((name) => ![kind, 'by', 'filter'].includes(name));
  if (unknown !== undefined) throw new TypeError(`$has with ${kind} takes only by and filter, but has "${unknown}".`);
  const by = check('The field by of $has', TEXT, relation.by);
  const filter = 'filter' in relation ? encodeInnerFilter(relation.filter) : undefined;
  return { entry: ['$has', { [kind]: nameOf(relation[kind]), by, filter }] };
}

/** @param {string | undefined} field none if the operator tests an element itself
 *  @param {string} operator @param {any} operand @param {Place} place @returns {Part} */
function conditionPart(field, operator, operand, place) {
  const name = field ?? 'an element';
  // A node would take the operator for a field of the element, and the object for that field's operators.
  if (field === undefined && (operator === 'any' || isPlainObject(operand))) {
    const call = `${functionOf(operator)}(…)`;
    throw new TypeError(`some() cannot test the element itself with this ${call}. Write { 'FIELD.*': ${call} }.`);
  }
  if (operator === 'any') return { entry: entryOf(field, operator, joinParts(partsOf(operand, 'element'))) };
  if (TAKES_FIELD.includes(operator)) {
    return { entry: entryOf(field, operator, check(`The field for ${operator} on "${name}"`, TEXT, operand)) };
  }
  if ((operator === 'eq' || operator === 'ne') && isContainer(operand)) {
    return { entry: entryOf(field, operator, copyAsJson(operand, name)) };
  }
  return scalarPart(field, operator, operand, place);
}

/** Takes a condition whose operand is a single value, or a list of these.
 *  @param {string | undefined} field @param {string} operator @param {any} operand @param {Place} place
 *  @returns {Part} */
function scalarPart(field, operator, operand, place) {
  const name = field ?? 'an element';
  const isList = TAKES_LIST.includes(operator) && Array.isArray(operand);
  const values = (isList ? operand : [operand]).map((value) => checkedOperand(name, operator, value));
  // A node would see a list of one value, which excludes nothing if that is a text such as "ada,bob".
  if (!isList && TAKES_LIST.includes(operator)) {
    const [given, call] = [describeValue(operand), functionOf(operator)];
    throw new TypeError(`The filter on "${name}" has ${given} in place of the list for ${call}. Pass an array.`);
  }
  if (COMPARES.includes(operator) && typeof values[0] !== 'string') {
    return { entry: entryOf(field, operator, copyAsJson(operand, name)) };
  }
  if (place === 'nested' || place === 'element') return { entry: widenedEntry(field, operator, values, isList) };
  return new UrlCondition(name, operator, values, isList, place === 'alternative' ? ':or' : '');
}

/** @param {string | undefined} field @param {string} operator @param {unknown} operand @returns {Part['entry']} */
const entryOf = (field, operator, operand) =>
  field === undefined ? [operator, operand] : [field, { [operator]: operand }];

/** Returns a condition that takes each number and boolean also as text.
 *  @param {string | undefined} field @param {string} operator @param {unknown[]} values @param {boolean} isList
 *  @returns {Part['entry']} */
function widenedEntry(field, operator, values, isList) {
  const entryWith = (/** @type {unknown[]} */ some) => entryOf(field, operator, isList ? some : some[0]);
  const texts = values.filter((value) => typeof value !== 'string').map((value) => stringify(value));
  if (texts.length === 0 || TAKES_BOOLEAN.includes(operator)) return entryWith(values);
  if (field !== undefined) {
    const withList = operator === 'eq' ? 'in' : operator === 'ne' ? 'notIn' : operator;
    const both = [...values, ...texts];
    if (TAKES_TEXT.includes(operator)) return entryWith(both.filter((value) => typeof value === 'string'));
    if (TAKES_LIST.includes(withList) && both.length <= LIST_VALUES_MAX) return entryOf(field, withList, both);
  }
  const filters = [values, texts].map((some) => Object.fromEntries([entryWith(some)]));
  return [NEGATES.includes(operator) ? '$and' : '$or', filters];
}

/** @param {string} text */
const escaped = (text) => (isPlainText(text) ? text : encodeURIComponent(text));

/** Strings keep their quotes, so that none is read as a number or a list. @param {unknown} value */
function valueInUrl(value) {
  if (Number.isSafeInteger(value)) return `${value}`;
  return isPlainText(value) ? `%22${value}%22` : encodeURIComponent(stringify(value));
}

/** Returns the query parameters, or nothing if a URL would change the condition's meaning.
 *  @param {string} field @param {string} operator @param {unknown[]} values @param {string} suffix */
function conditionInUrl(field, operator, values, suffix) {
  // A URL cannot hold an empty list. Every document has an id, so this condition matches none. An empty notIn stays in
  // JSON, where a node can see that it would make a change select everything.
  if (values.length === 0) return operator === 'notIn' ? undefined : [`id:exists${suffix}=false`];
  // A read has these conditions in `where`, which ends a name at its first "=".
  if (field.includes('=')) return undefined;

  return [`${escaped(field)}:${escaped(operator)}${suffix}=${values.map(valueInUrl).join(',')}`];
}

/** Returns a date as text, and any other value as it is. @param {string} field @param {string} operator
 *  @param {any} value */
function checkedOperand(field, operator, value) {
  if ((typeof value === 'string' || typeof value === 'number') && !TAKES_BOOLEAN.includes(operator)) return value;
  const advice = adviceOnOperand(operator, value);
  if (!advice) return isDate(value) ? value.toJSON() : value;
  const call = functionOf(operator) ?? operator;
  throw new TypeError(`The filter on "${field}" has ${describeValue(value)} for ${call}. ${advice}`);
}

/** Returns nothing if the operator takes the value. @param {string} operator @param {any} value */
function adviceOnOperand(operator, value) {
  if (TAKES_BOOLEAN.includes(operator)) return typeof value === 'boolean' ? '' : 'Use true or false.';
  // A node would compare with the text "false", which is greater than any date.
  if (typeof value === 'boolean') {
    const needsText = COMPARES.includes(operator) || TAKES_TEXT.includes(operator);
    return needsText ? 'Use a string, a number or a date, or leave the condition out.' : '';
  }
  if (isDate(value) && !Number.isNaN(+value)) {
    // A later year is written with a plus, and so is compared as a text that comes before all times.
    return COMPARES.includes(operator) && value.toJSON().startsWith('+') ? 'Use a date up to the year 9999.' : '';
  }
  const isScalar = ['string', 'number', 'bigint'].includes(typeof value) || value instanceof ExactNumber;
  return isScalar ? '' : 'Use a string, a number, a boolean or a date.';
}
