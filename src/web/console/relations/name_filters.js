// Filters that select documents by their parents' names. A node knows no names, so the address has operators of its
// own for them, as in artist:named=Abba. They are sent as one filter in JSON, with a `$has` for each.
// That filter also has the conditions on the parents' other fields (field_filters.js).

import { declarationsOf } from '../shared/declarations.js';
import { labelOf, pathTo } from '../shared/fields.js';
import { count, sample } from '../shared/list.js';
import { Problem } from '../shared/request.js';
import { parentFieldFilter } from './field_filters.js';
import { currentNaming, mayRead } from './names.js';

/** @typedef {import('../shared/fields.js').Fields} Fields */

const WORDS_MAX = 16; // as in the parameter `q`
const REFERENCES_MAX = 16; // that one search looks at
const LOOKUPS_MAX = 3; // at a time; a browser has only six connections to a node, and the list needs one

/** With their words. */
export const NAME_OPERATORS = new Map([
  ['named', 'is named'],
  ['notNamed', 'is not named'],
  ['nameContains', 'has a name containing'],
]);

export const MIXED_ALTERNATIVES = 'A condition on a parent can be an alternative only to other conditions on parents.';

/** Whether a condition tests a parent's name, or another of its fields.
 * @param {Condition} condition @param {Fields} fields */
export const isOnParent = ({ path, operator }, fields) =>
  NAME_OPERATORS.has(operator) || fields.throughReference(path) !== undefined;

/** A node would refuse the same, so asking again does not help. @param {string} message */
const refusal = (message) => new Problem(400, message);

/** @param {'$and' | '$or'} joint @param {object[]} filters at least one */
const joined = (joint, filters) => (filters.length === 1 ? filters[0] : { [joint]: filters });

/** Returns the filter for documents in which none of these fields has a text. @param {string[]} names */
const lacking = (names) => ({ $not: joined('$or', names.map((name) => ({ [pathTo(name)]: { gt: '' } }))) });

/** Returns the filter for a name that has all words. Quotes keep words together, as in `q`.
 * @param {string[]} names of the fields that make the name @param {string} text */
function containing(names, text) {
  const items = Array.from(text.matchAll(/"([^"]*)"|[^\s"]+/g), ([word, quoted]) => quoted ?? word);
  const words = items.filter((word) => word.trim());
  if (words.length === 0 || words.length > WORDS_MAX) throw refusal(`Give 1 to ${WORDS_MAX} words of a name.`);
  // A quoted "Ada Byron" stands in two fields.
  const parts = names.length > 1 ? words.flatMap((word) => word.split(' ').filter(Boolean)) : words;
  const inAny = (/** @type {string} */ part) => names.map((name) => ({ [pathTo(name)]: { contains: part } }));
  return joined('$and', parts.map((part) => joined('$or', inAny(part))));
}

/** Returns each way in which one or two fields can make a name, as values by field.
 * @param {string[]} names of the fields @param {string} text @returns {[name: string, value: string][][]} */
function splitsOf(names, text) {
  const spaces = Array.from(text.matchAll(/ /g), ({ index }) => index).slice(0, WORDS_MAX);
  return names.flatMap((first, n) => [
    [[first, text]],
    ...names.slice(n + 1).flatMap((last) => spaces.map((at) =>
      /** @type {[string, string][]} */ ([[first, text.slice(0, at)], [last, text.slice(at + 1)]]))),
  ]);
}

/** Returns the filter for exactly this name. A table refuses a value that its `enum` lacks, so none is sent.
 * @param {string[]} names of the fields that make the name @param {string} text
 * @param {import('../shared/declarations.js').Column[]} columns of the parents */
function equalling(names, text, columns) {
  const isAllowed = (/** @type {[string, string]} */ [name, value]) => {
    const choices = columns.find((column) => column.name === name)?.rules.choices;
    const folded = (/** @type {string} */ one) => one.replace(/[A-Z]/g, (letter) => letter.toLowerCase());
    return !choices || choices.some((choice) => folded(choice.text ?? '') === folded(value));
  };
  const ways = splitsOf(names, text).filter((split) => split.every(isAllowed)).map((split) => {
    const others = names.filter((name) => !split.some(([used]) => used === name));
    const tests = split.map(([name, value]) => ({ [pathTo(name)]: { eqCaseless: value } }));
    return joined('$and', others.length > 0 ? [...tests, lacking(others)] : tests);
  });
  return ways.length > 0 ? joined('$or', ways) : { id: { in: [] } };
}

/** Returns the filter for the parents that a condition on a name is about.
 * @param {Condition} condition @param {Fields} fields of the children @param {AbortSignal} [signal] */
async function parentsOf({ path, operator, value }, fields, signal) {
  const parent = fields.parentOf(path);
  if (parent === undefined) throw refusal(`${labelOf(path)} is no reference, so it has no name. Remove that filter.`);
  if (!(await mayRead(parent))) throw refusal(`You may not read ${parent}. Filter ${labelOf(path)} by an id.`);
  const { choices } = await currentNaming(parent, signal);
  if (choices.length === 0)
    throw refusal(`The documents of ${parent} have no field such as name or title. Filter ${labelOf(path)} by an id.`);
  const isWhole = operator !== 'nameContains';
  const { columns = [] } = isWhole ? await declarationsOf(parent, { signal, isQuiet: true }) : {};
  // A later choice, such as the email, is the shown name only of a parent that lacks the earlier ones.
  const ways = choices.map((names, n) => {
    const test = isWhole ? equalling(names, value, columns) : containing(names, value);
    return n === 0 ? test : { $and: [lacking(choices.slice(0, n).flat()), test] };
  });
  return { parent, filter: joined('$or', ways) };
}

/** Whether any parent has the name, with or without children. @param {Condition} condition @param {Fields} fields */
export async function hasNamedParent(condition, fields) {
  const { parent, filter } = await parentsOf(condition, fields);
  return (await sample(parent, [['filter', JSON.stringify(filter)], ['fields', 'id']])).length > 0;
}

/** Returns the filter for one condition on a name.
 * @param {Condition} condition @param {Fields} fields of the children @param {AbortSignal} [signal] */
async function filterOf(condition, fields, signal) {
  const { parent, filter } = await parentsOf(condition, fields, signal);
  const has = { $has: { one: parent, by: condition.path, filter } };
  return condition.operator === 'notNamed' ? { $not: has } : has;
}

/** Returns the filters as JSON, all of which must match: one for each condition, and one for the alternatives.
 * @param {Condition[]} conditions on parents @param {Fields} fields @param {AbortSignal} [signal] */
export async function parentFilters(conditions, fields, signal) {
  const filters = await Promise.all(conditions.map(async (condition) => {
    const through = !NAME_OPERATORS.has(condition.operator) && fields.throughReference(condition.path);
    if (through) return parentFieldFilter(condition, fields, through);
    return JSON.stringify(await filterOf(condition, fields, signal));
  }));
  const alternatives = filters.filter((_, n) => conditions[n].isAlternative);
  const required = filters.filter((_, n) => !conditions[n].isAlternative);
  return alternatives.length > 0 ? [...required, joinedJson('$or', alternatives)] : required;
}

/** Joins filters that are JSON already, since an id may have more digits than a Number holds.
 * @param {'$and' | '$or'} joint @param {string[]} filters at least one */
export const joinedJson = (joint, filters) => (filters.length === 1 ? filters[0] : `{"${joint}":[${filters.join()}]}`);

/** A request takes only one parameter `filter`. @param {Pairs} query @param {string[]} filters as JSON
 * @returns {Pairs} */
export function withFilters(query, filters) {
  if (filters.length === 0) return query;
  const present = query.filter(([name]) => name === 'filter').map(([, json]) => json);
  return [...query.filter(([name]) => name !== 'filter'), ['filter', joinedJson('$and', [...present, ...filters])]];
}

/** Returns the references by which documents have a parent with these words in its name. The search must work without
 * them, so a reference that fails is left out.
 * @param {string} search @param {Fields} fields @param {Pairs} others the list's other filters, as they are sent
 * @param {AbortSignal} signal @returns {Promise<NameMatch[]>} */
export async function nameMatches(search, fields, others, signal) {
  const paths = fields.referencePaths().slice(0, REFERENCES_MAX);
  const matchOf = async (/** @type {string} */ path) => {
    if (!(await mayRead(fields.parentOf(path) ?? ''))) return [];
    const condition = { path, operator: 'nameContains', value: search, isAlternative: false };
    const [filter] = await parentFilters([condition], fields, signal);
    const { total } = await count(fields.collection, withFilters(others, [filter]), { signal, isQuiet: true });
    return total > 0 ? [{ condition, filter, count: total }] : [];
  };
  const matches = [];
  while (paths.length > 0 && !signal.aborted)
    matches.push(...(await Promise.all(paths.splice(0, LOOKUPS_MAX).map((path) => matchOf(path).catch(() => [])))));
  return matches.flat();
}
