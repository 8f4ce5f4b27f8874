// Filters that select documents by a field of their parents. The address has the ordinary operators, as in
// customerId.city:eq=Leeds, and a node gets a `$has` in JSON. A document without a parent counts as lacking the field.

import { itemsOf, labelOf, looksLikeJson, unquoted } from '../shared/fields.js';
import { Problem } from '../shared/request.js';
import { learnParentField } from './parent_fields.js';

export const NO_FIELD_COMPARISON = "A parent's field can be compared only with a value.";

/** The operators that match a missing field, with their opposites. @type {Record<string, string>} */
const OPPOSITES = { ne: 'eq', notIn: 'in', notContains: 'contains' };
/** The operators for one value, with those for several. @type {Record<string, string>} */
const FOR_SEVERAL = { eq: 'in', in: 'in', contains: 'containsAny', containsAny: 'containsAny' };
const FOR_TEXT = ['eqCaseless', 'prefix', 'startsWith', 'endsWith'];
const RANGES = ['lt', 'lte', 'gt', 'gte'];

/** Returns the values that an item of the address means, as JSON. As in a URL, 10 means "10" too, unless the schema
 * allows only one of them. @param {string} item @param {Field} field */
function meaningsOf(item, { kinds, rules }) {
  const text = JSON.stringify(unquoted(item));
  if (!looksLikeJson(item)) return [text];
  const mayBeText = kinds.has('string') || kinds.has('date');
  if (item === 'null' || (rules && kinds.size > 0 && !mayBeText && !kinds.has('array'))) return [item];
  return rules && mayBeText && kinds.size === 1 ? [text] : [item, text];
}

/** Returns the operator and its operand for a filter in JSON. A number stays text, so that it keeps all its digits.
 * @param {Condition} condition with an operator that no missing field matches @param {Field} field */
function testOf({ path, operator, value }, field) {
  const text = JSON.stringify(unquoted(value));
  if (FOR_TEXT.includes(operator)) return `"${operator}":${text}`;
  if (operator === 'inCaseless') return `"${operator}":${JSON.stringify(itemsOf(value).map(unquoted))}`;
  if (Object.hasOwn(FOR_SEVERAL, operator)) {
    const items = FOR_SEVERAL[operator] === operator ? itemsOf(value) : [value];
    return `"${FOR_SEVERAL[operator]}":[${items.flatMap((item) => meaningsOf(item, field)).join()}]`;
  }
  if (operator.endsWith('Field')) throw new Problem(400, NO_FIELD_COMPARISON);
  if (!RANGES.includes(operator)) throw new Problem(400, `There is no operator ${operator}. Remove that filter.`);

  if (!looksLikeJson(value) || field.kinds.has('date')) return `"${operator}":${text}`;
  // In JSON, a number matches no string. And as text, "100" is less than "20".
  if (field.kinds.has('string'))
    throw new Problem(400, `${labelOf(path)} holds text. To compare it as text, put ${value} in double quotes.`);
  return `"${operator}":${value}`;
}

/** Returns the filter for one condition, as JSON.
 * @param {Condition} condition @param {import('../shared/fields.js').Fields} fields of the children
 * @param {{reference: string, parent: string, inner: string}} through its path in parts */
export async function parentFieldFilter(condition, fields, through) {
  const { operator, value } = condition;
  const field = await learnParentField(fields, through);
  const [parent, reference, inner] = [through.parent, through.reference, through.inner].map((x) => JSON.stringify(x));
  const has = (/** @type {string} */ test, /** @type {boolean} */ isNegated) => {
    const filter = `{"$has":{"one":${parent},"by":${reference},"filter":{${inner}:{${test}}}}}`;
    return isNegated ? `{"$not":${filter}}` : filter;
  };

  if (operator === 'exists' || operator === 'isNull') {
    if (value !== 'true' && value !== 'false') throw new Problem(400, `The operator ${operator} takes true or false.`);
    return operator === 'exists' ? has('"exists":true', value === 'false') : has('"isNull":false', value === 'true');
  }
  const isNegative = Object.hasOwn(OPPOSITES, operator);
  return has(testOf({ ...condition, operator: isNegative ? OPPOSITES[operator] : operator }, field), isNegative);
}
