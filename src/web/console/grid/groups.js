// Requests for the groups of a list, and the filters that select the documents of one group.

import { idIn } from '../relations/names.js';
import { ParentJoins, unusedName } from '../relations/parent_fields.js';
import { namesOf } from '../relations/parent_names.js';
import { conditionOf } from './conditions.js';
import { itemOf, itemsOf, operandOf, pathTo, stepsOf, unquoted } from '../shared/fields.js';
import { read } from '../shared/json.js';
import { askList, count } from '../shared/list.js';
import { valueOf, withValue } from '../shared/route.js';

const VALUES_MAX = 100; // the largest groups are shown
const DAYS_MAX = 366; // the latest are shown
const LIKE_TOTAL = /^(count:|sum\.|count_distinct\.)/;

/** The parameters of an address that choose what a summary adds up or counts. */
export const TOTALS = ['sum', 'times', 'distinct'];

/** Reads the summary of an address. @param {Pairs} query @returns {Grouping | undefined} */
export function groupingOf(query) {
  const [group] = itemsOf(valueOf(query, 'group') ?? '');
  const [, item, characters] = /^(.*?)(?::(\d+))?$/s.exec(group ?? '') ?? [];
  if (!item) return undefined;
  const [sum, times, distinct] = TOTALS.map((name) => itemsOf(valueOf(query, name) ?? '').map(unquoted).at(0));
  return { path: unquoted(item), characters: Number(characters ?? 0), sum, times: sum && times, distinct };
}

/** Writes the parameter `group`. @param {string} path @param {number} characters 0 for whole values */
export const groupItem = (path, characters) => itemOf(path) + (characters ? `:${characters}` : '');

/** Beside groups, a node takes count:gt=1 for a filter on the totals, unless the field is a JSON pointer.
 * @param {Pairs} filters @returns {Pairs} */
const ofDocuments = (filters) =>
  filters.map(([name, value]) => [LIKE_TOTAL.test(name) ? `/${name.replaceAll('.', '/')}` : name, value]);

/** Returns the parameters for the totals, and the total that the bars show.
 * @param {ParentJoins} joins gets the parents that they need @param {Grouping} grouping */
function totalsOf(joins, { sum, times, distinct }) {
  /** @type {Pairs} */
  const query = [];
  const summed = sum && times ? unusedName(joins.fields, 'product_of_fields') : sum;
  const counted = distinct && joins.add(distinct);
  if (sum && times) query.push(['compute', JSON.stringify({ [`${summed}`]: { times: [sum, joins.add(times)] } })]);
  if (summed) query.push(['sum', itemOf(summed)]);
  if (counted) query.push(['count_distinct', itemOf(counted)]);
  return { query, largest: summed ? `sum.${summed}` : counted ? `count_distinct.${counted}` : 'count' };
}

/** Returns the query for the groups that the console shows.
 * @param {import('../shared/fields.js').Fields} fields @param {Pairs} filters @param {Grouping} grouping
 * @returns {Pairs} */
export function groupsQuery(fields, filters, grouping) {
  const { characters } = grouping;
  const joins = new ParentJoins(fields);
  const path = joins.add(grouping.path);
  const totals = totalsOf(joins, grouping);
  const column = characters ? `group.${path}` : totals.largest;
  return [
    ...withValue(ofDocuments(filters), 'join', joins.json),
    ['group', groupItem(path, characters)],
    ...totals.query,
    ['sort', `-${/[,:]/.test(column) ? `"${column}"` : column}`], // the node decodes no escapes here
    ['limit', String(characters ? DAYS_MAX : VALUES_MAX)],
  ];
}

/** Numbers stay text, so that no digit is lost. @param {string} json @returns {Group[]} */
const groupsOf = (json) =>
  (read(json, 3).items ?? []).map(({ members }) => {
    const only = (/** @type {string} */ name) => [...(members?.get(name)?.members?.values() ?? [])][0];
    const size = Number(members?.get('count')?.source);
    const [sum, distinct] = [only('sum')?.source, only('count_distinct')];
    return { value: only('group'), count: size, sum, distinct: distinct && Number(distinct.source) };
  });

/** @param {string} collection @param {Pairs} query @param {AbortSignal} signal */
export async function loadGroups(collection, query, signal) {
  const { text, total = 0, revision } = await askList(collection, query, { signal, isQuiet: true });
  return { groups: groupsOf(text), total, revision };
}

/** Gives the groups of a reference the names of their parents. Parents with one name are told apart by their ids. If
 * the names cannot be read, the ids stay.
 * @param {string} parent the collection @param {Group[]} groups @returns {Promise<Group[]>} */
export async function withNames(parent, groups) {
  const ids = [...new Set(groups.flatMap(({ value }) => idIn(value) ?? []))];
  const names = await namesOf(parent, ids).catch(() => ids.map(() => ''));
  return groups.map((group) => {
    const id = idIn(group.value);
    if (id === undefined) return group;
    const name = names[ids.indexOf(id)];
    if (name === undefined) return { ...group, name: `${id} (missing)` };
    const isShared = name !== '' && names.indexOf(name) !== names.lastIndexOf(name);
    return { ...group, name: isShared ? `${name} (${id})` : name };
  });
}

/** Returns the totals of all matches. An array's groups overlap, and groups share values, so they cannot be added up.
 * @param {import('../shared/fields.js').Fields} fields @param {Pairs} filters @param {Grouping} grouping
 * @param {AbortSignal} signal */
export async function loadTotal(fields, filters, grouping, signal) {
  const joins = new ParentJoins(fields);
  const { query } = totalsOf(joins, grouping);
  if (query.length === 0) return undefined;
  const whole = [...withValue(ofDocuments(filters), 'join', joins.json), ...query];
  return (await loadGroups(fields.collection, whole, signal)).groups[0];
}

/** No filter selects the group of empty objects. @param {Group} group */
export const canFilter = ({ value }) => !value?.members;

/** Returns the ways to select a group, the likeliest first. A field may be an array in only some documents. Each way
 * selects either a part of the group or more than the group, so the one with the group's count is exact.
 * @param {Grouping} grouping @param {Value | undefined} value @param {Group[]} groups all that are shown
 * @param {boolean} isArray the field is known to hold only arrays @returns {Pairs[]} */
function candidatesFor({ path, characters }, value, groups, isArray) {
  const element = (/** @type {string} */ step) => pathTo(...stepsOf(path), step);
  const hasGroup = (/** @type {string} */ source) => groups.some((group) => group.value?.source === source);
  if (!value) {
    /** @type {Pairs} */
    const empty = [[`${element('0')}:exists`, 'false']];
    if (hasGroup('null')) empty.push([`${path}:isNull`, 'false']);
    return isArray ? [empty] : [[[`${path}:exists`, 'false']], empty];
  }
  if (value.source === 'null') {
    /** @type {Pairs[]} */
    const ways = [[[`${path}:isNull`, 'true'], [`${path}:exists`, 'true']], [[`${path}:contains`, 'null']]];
    return isArray ? ways.reverse() : ways;
  }
  const operand = operandOf(value);
  const operator = characters > 0 && [...(value.text ?? '')].length === characters ? 'prefix' : 'eq';
  // Without quotes, 10 also finds the string "10".
  const hasTwin = value.text === undefined && hasGroup(`"${operand}"`);
  /** @type {(field: string, name: string) => Pairs} */
  const on = (field, name) => withValue([[`${field}:${name}`, operand]], `${field}:ne`, hasTwin ? `"${operand}"` : '');
  const ways = [on(path, operator), on(element('*'), operator)];
  ways.push([...on(path, `${operator}:or`), ...on(element('*'), `${operator}:or`)]);
  return isArray && operator === 'eq' && !hasTwin ? [on(path, 'contains'), ...ways] : ways;
}

/** Returns the filters to add, so that they select as many documents as the group has. If documents have
 * changed meanwhile, none may fit, and the likeliest are taken.
 * @param {import('../shared/fields.js').Fields} fields @param {Pairs} filters as they are sent
 * @param {Grouping} grouping @param {Group} group
 * @param {Group[]} groups @param {AbortSignal} signal @returns {Promise<Pairs>} */
export async function filtersFor(fields, filters, grouping, group, groups, signal) {
  // Only single values of parents are offered, for which the likeliest way is exact.
  if (fields.throughReference(grouping.path)) return candidatesFor(grouping, group.value, groups, false)[0];
  const hasAlternatives = (/** @type {Pairs} */ pairs) => pairs.some((pair) => conditionOf(pair).isAlternative);
  const isNew = (/** @type {Pair} */ pair) => !filters.some((other) => other.join('=') === pair.join('='));
  const candidates = candidatesFor(grouping, group.value, groups, fields.hasOnly(grouping.path, 'array'))
    .filter((added) => !hasAlternatives(added) || !hasAlternatives(filters)) // a list has only one set of them
    .map((added) => added.filter(isNew));
  for (const added of candidates)
    if ((await count(fields.collection, [...filters, ...added], { signal })).total === group.count) return added;
  return candidates[0];
}
