// Filters as the API writes them, FIELD:OPERATOR=VALUE, and as people read them.

import { NO_FIELD_COMPARISON } from '../relations/field_filters.js';
import { hasNamedParent, NAME_OPERATORS } from '../relations/name_filters.js';
import { askReads, documentsIn, lettersOf, nounsOf, readPath } from '../relations/names.js';
import { itemsOf, labelOf, looksLikeJson, pathTo, stepsOf, unquoted } from '../shared/fields.js';
import { sample } from '../shared/list.js';
import { may } from '../shared/rights.js';
import { isPeriod, mistakeInTime } from './time_conditions.js';

/** Each operator with its words, and the kinds of values that it fits. An array has other words for some.
 * @type {[operator: string, words: string, kinds: string][]} */
const OPERATORS = [
  ['contains', 'has', 'array'],
  ['containsAny', 'has any of', 'array'],
  ['notContains', 'does not have', 'array'],
  ['prefix', 'is on or in', 'date'],
  ['eq', 'is', 'string number boolean date'],
  ['ne', 'is not', 'string number boolean date'],
  ['in', 'is any of', 'string number'],
  ['notIn', 'is none of', 'string number'],
  ['eqCaseless', 'is, ignoring case,', 'string'],
  ['inCaseless', 'is, ignoring case, any of', 'string'],
  ['lt', 'is before', 'date'],
  ['gte', 'is from', 'date'],
  ['lte', 'is up to', 'date'],
  ['gt', 'is after', 'date'],
  ['lt', 'is less than', 'number string'],
  ['lte', 'is at most', 'number string'],
  ['gt', 'is more than', 'number string'],
  ['gte', 'is at least', 'number string'],
  ['contains', 'contains', 'string'],
  ['containsAny', 'contains any of', 'string'],
  ['notContains', 'does not contain', 'string'],
  ['startsWith', 'starts with', 'string'],
  ['endsWith', 'ends with', 'string'],
  ['exists=true', 'exists', 'string number boolean date array object'],
  ['exists=false', 'does not exist', 'string number boolean date array object'],
  ['isNull=true', 'is null or missing', 'string number boolean date array object'],
  ['isNull=false', 'has a value', 'string number boolean date array object'],
  ['eqField', 'equals the field', 'string number boolean date'],
  ['neField', 'differs from the field', 'string number boolean date'],
  ['ltField', 'is before the field', 'date'],
  ['gtField', 'is after the field', 'date'],
  ['ltField', 'is less than the field', 'number string'],
  ['lteField', 'is at most the field', 'number string date'],
  ['gtField', 'is more than the field', 'number string'],
  ['gteField', 'is at least the field', 'number string date'],
];

/** No array equals a single value, so these operators are meant for its elements. @type {Record<string, string>} */
const FOR_ARRAYS = { eq: 'contains', in: 'containsAny', ne: 'notContains' };

/** The same for a reference, if the value is meant as the parent's name. @type {Record<string, string>} */
const FOR_NAMES = { eq: 'named', ne: 'notNamed', contains: 'nameContains' };

/** The operators that can be typed into the search box. @type {Record<string, string>} */
const SIGNS = { '=': 'eq', '==': 'eq', '!=': 'ne', '<': 'lt', '<=': 'lte', '>': 'gt', '>=': 'gte', '~': 'contains' };

/** Returns the references that a word such as "customer" means: customer_id, or else those that lead to customers.
 * @param {string} word @param {import('../shared/fields.js').Fields} fields */
function referencesCalled(word, fields) {
  const [letters, paths] = [lettersOf(word), fields.referencePaths()];
  const byField = paths.filter((path) => [letters, `${letters}id`].includes(lettersOf(labelOf(path))));
  return byField.length > 0 ? byField : paths.filter((path) => nounsOf(fields.parentOf(path) ?? '').includes(letters));
}

/** Returns the field that a typed name means, if there is exactly one. "customer.city" may mean customerId.city.
 * @param {string} name @param {import('../shared/fields.js').Fields} fields @returns {string | undefined} */
export function typedPath(name, fields) {
  const exact = fields.pathFor(name);
  if (fields.known.has(exact) || fields.throughReference(exact)) return exact;
  const alike = [...fields.known.keys()].filter((path) => labelOf(path).toLowerCase() === exact.toLowerCase());
  const candidates = alike.length > 0 ? alike : referencesCalled(exact, fields);
  if (candidates.length > 0) return candidates.length === 1 ? candidates[0] : undefined;
  const [first, ...inner] = stepsOf(exact);
  const references = fields.known.has(first) ? [] : referencesCalled(first, fields);
  return references.length === 1 && inner.length > 0 ? pathTo(...stepsOf(references[0]), ...inner) : undefined;
}

/** Reads a text such as "price >= 5". It is a condition only if it begins with a known field.
 * @param {string} text @param {import('../shared/fields.js').Fields} fields @returns {Condition | undefined} */
export function typedCondition(text, fields) {
  const [, name, sign, value] = /^([^=!<>~]+)([=!<>~]+)\s*(.*)$/.exec(text.trim()) ?? [];
  if (!value || !SIGNS[sign]) return undefined;
  const path = typedPath(name.trim(), fields);
  return path ? { path, operator: SIGNS[sign], value, isAlternative: false } : undefined;
}

/** Whether the grid shows names in this field. @param {string} path
 * @param {import('../shared/fields.js').Fields} fields */
export function showsNames(path, fields) {
  const parent = fields.parentOf(path);
  return parent !== undefined && may('read', parent);
}

const AS_TEXT = 'If you mean this text, put it in double quotes.';
const QUOTED = /^"([^"\\]|\\.)*"$/;

/** Without a reference, no document has customerId.city, and "is not" would match them all.
 * @param {string} path @param {import('../shared/fields.js').Fields} fields */
export function mistakeInPath(path, fields) {
  const [first, ...inner] = stepsOf(path);
  const outer = pathTo(first);
  if (inner.length === 0 || fields.throughReference(path) || !fields.known.get(outer)?.kinds.size) return undefined;
  if (fields.has(outer, 'object') || fields.has(outer, 'array')) return undefined;
  return `${first} has no fields. To filter by a field of a parent, first declare ${first} as a reference.`;
}

/** @param {Condition} condition of two fields @param {import('../shared/fields.js').Fields} fields */
function mistakeInComparison({ path, value }, fields) {
  if (fields.throughReference(path) || fields.throughReference(value)) return NO_FIELD_COMPARISON;
  return fields.known.has(fields.pathFor(value)) ? undefined : `There is no field ${value}.`;
}

/** No value equals an object. @param {string} path @param {import('../shared/fields.js').Fields} fields */
function adviceOnObject(path, fields) {
  const inner = [...fields.plainPaths(), ...fields.parentPaths()].find((one) => one.startsWith(`${path}.`));
  return `${labelOf(path)} is an object. Name one of its fields${inner ? `, such as ${inner}` : ''}.`;
}

/** A node compares with any value as a text, so with "is not" each of these mistakes would match all documents.
 * @param {Condition} condition @param {import('../shared/fields.js').Fields} fields */
export function mistakeInValue(condition, fields) {
  const { path, operator, value } = condition;
  if (takesField(operator)) return mistakeInComparison(condition, fields);
  const hasNames = showsNames(path, fields);
  if (NAME_OPERATORS.has(operator) || (hasNames && Object.hasOwn(FOR_NAMES, operator))) return undefined;
  if (fields.hasOnly(path, 'object') && value !== 'null') return adviceOnObject(path, fields);
  const inTime = mistakeInTime(condition, fields.at(path));
  if (inTime) return inTime;
  if (QUOTED.test(value) || looksLikeJson(value)) return undefined;
  if (/^("|['‘“„].*['’”“]$)/.test(value)) return 'Put a text between two double quotes ("), or use no quotes.';
  if (hasNames && fields.hasOnly(path, 'number'))
    return `${value} is not an id. For a name, choose "is named".`;
  if (fields.hasOnly(path, 'number')) return `${value} is not a number. Write it like 1234.50. ${AS_TEXT}`;
  return fields.hasOnly(path, 'boolean') ? `Write true or false. ${AS_TEXT}` : undefined;
}

/** In the search box, a second condition would become a part of the value.
 * @param {Condition} condition @param {import('../shared/fields.js').Fields} fields */
export function mistakeInTyped(condition, fields) {
  const { value } = condition;
  const hasSecond = !QUOTED.test(value) && /(\s(and|or)\s|[&|,;]).*[=<>~]/i.test(value);
  return hasSecond ? `Enter one condition at a time. ${AS_TEXT}` : mistakeInValue(condition, fields);
}

/** Returns the operators that fit a field, with their words. An unknown field gets those of strings.
 * @param {Field | undefined} field @returns {Map<string, string>} */
export function operatorsFor(field) {
  const kinds = field?.kinds.size ? [...field.kinds] : ['string'];
  const operators = new Map();
  for (const [operator, words, fitting] of OPERATORS)
    if (!operators.has(operator) && kinds.some((kind) => fitting.includes(kind))) operators.set(operator, words);
  return operators;
}

/** @param {Pair} pair @returns {Condition} */
export function conditionOf([name, value]) {
  const [, path = name, operator = '', or] = /^(.*?):([^:]*)(:or)?$/s.exec(name) ?? [];
  return { path, operator, value, isAlternative: or !== undefined };
}

/** @param {Condition} condition @returns {Pair} */
export const pairOf = ({ path, operator, value, isAlternative }) => [
  `${path}:${operator}${isAlternative ? ':or' : ''}`,
  value,
];

/** @param {Pair} pair @param {boolean} isAlternative */
export const asAlternative = (pair, isAlternative) => pairOf({ ...conditionOf(pair), isAlternative });

/** Turns "tags is bug" into "tags has bug" if the field holds only arrays, and "due is null" into its own operator.
 * @param {Condition} condition @param {import('../shared/fields.js').Fields} fields @returns {Promise<Condition>} */
export async function fitted(condition, fields) {
  const { path, operator, value } = condition;
  if (value === 'null' && ['eq', 'ne'].includes(operator))
    return { ...condition, operator: 'isNull', value: String(operator === 'eq') };
  if (!Object.hasOwn(FOR_ARRAYS, operator) || path.includes('*')) return condition;
  await fields.lookUp(path);
  return fields.hasOnly(path, 'array') ? { ...condition, operator: FOR_ARRAYS[operator] } : condition;
}

/** Turns "artist is Abba" into "artist is named Abba", unless the value is meant as an id. An id wins where both fit.
 * If no parent has exactly that name, "customer is Ada" looks for it as a part, and so finds Ada Lund.
 * @param {Condition} condition @param {import('../shared/fields.js').Fields} fields @returns {Promise<Condition>} */
export async function fittedToNames(condition, fields) {
  const { path, operator, value } = condition;
  if (!showsNames(path, fields) || !Object.hasOwn(FOR_NAMES, operator) || value === 'null') return condition;
  const text = unquoted(value);
  const isPart = operator === 'contains';
  const byName = { ...condition, operator: FOR_NAMES[operator], value: isPart ? value : text };
  const byPart = { ...condition, operator: 'nameContains' };
  const isNoId = fields.hasOnly(path, 'number') && (isPart || !looksLikeJson(value));
  if (isNoId && operator !== 'eq') return byName;

  const isId = async () =>
    !isPart && (await askReads([{ path: readPath(fields.parentOf(path) ?? '', text), fields: 'id' }]))
      .flatMap(documentsIn).length > 0;
  const isStored = async () =>
    (await sample(fields.collection, [[`${path}:${isPart ? 'contains' : 'eq'}`, value]])).length > 0;
  // A node refuses a text that cannot be an id, and the parents may have no names.
  const no = () => false;
  if (!isNoId && (await Promise.all([isId().catch(no), isStored().catch(no)])).includes(true)) return condition;
  if (await hasNamedParent(byName, fields).catch(no)) return byName;

  // A number that is no id means no part of a name, and quotes ask for exactly this text.
  const mayBePart = operator === 'eq' && !looksLikeJson(value) && !QUOTED.test(value);
  if (mayBePart && (await hasNamedParent(byPart, fields).catch(no))) return byPart;
  return isNoId ? byName : condition;
}

/** @param {string} operator */
export const takesList = (operator) => ['in', 'notIn', 'inCaseless', 'containsAny'].includes(operator);

/** @param {string} operator */
export const takesField = (operator) => operator.endsWith('Field');

/** Rewrites what the user has typed as the API wants it. @param {string} operator @param {string} typed */
export function operandFor(operator, typed) {
  if (!takesList(operator)) return typed.trim();
  return itemsOf(typed).map((item) => (/^[([{']/.test(item) ? JSON.stringify(item) : item)).join(',');
}

/** @param {string} operator @param {string} value @param {Field | undefined} field */
function wordsFor(operator, value, field) {
  if (operator === 'notContains' && field?.kinds.has('date') && isPeriod(value)) return 'is not on or in';
  return NAME_OPERATORS.get(operator) ?? operatorsFor(field).get(operator) ?? operatorsFor(undefined).get(operator);
}

/** @param {Pair} pair @param {import('../shared/fields.js').Fields} fields */
export function sentenceOf(pair, fields) {
  if (pair[0] === 'q') return `some text contains ${pair[1]}`;
  if (pair[0] === 'match') return `the search finds ${pair[1]}`;
  const { path, operator, value } = conditionOf(pair);
  const steps = stepsOf(path);
  const array = steps.length > 1 && steps.at(-1) === '0' && pathTo(...steps.slice(0, -1));
  if (array && operator === 'exists' && value === 'false') return `${labelOf(array)} is empty`;
  const isYesOrNo = operator === 'exists' || operator === 'isNull';
  const key = isYesOrNo ? `${operator}=${value}` : operator;
  const words = wordsFor(key, value, fields.at(path));
  if (words && isYesOrNo) return `${fields.nameOf(path)} ${words}`;
  const operand = takesList(operator) ? itemsOf(value).join(', ') : value;
  return `${fields.nameOf(path)} ${words ?? (operator === 'prefix' ? 'begins with' : operator)} ${operand || '""'}`;
}

/** Groups filters into those that must all match. The alternatives are one group. @param {Pairs} filters */
export function clausesOf(filters) {
  const alternatives = filters.filter((pair) => conditionOf(pair).isAlternative);
  const others = filters.filter((pair) => !alternatives.includes(pair)).map((pair) => [pair]);
  return alternatives.length > 0 ? [...others, alternatives] : others;
}

/** Returns the filters of a list in words: all must match.
 * @param {Pairs} address @param {Page | undefined} page is needed only for a search
 * @param {import('../shared/fields.js').Fields} fields */
export function sentencesOf(address, page, fields) {
  const found = page?.found;
  const conditions = address.filter(([name]) => name.includes(':'));
  const clauses = clausesOf(conditions);
  if (found?.kind === 'union')
    clauses.unshift([['q', found.search], ...found.byName.map(({ condition }) => pairOf(condition))]);
  else if (found) clauses.unshift(page.query.slice(0, 1)); // the search is sent first
  return clauses.map((clause) => clause.map((pair) => sentenceOf(pair, fields)).join(' or '));
}
