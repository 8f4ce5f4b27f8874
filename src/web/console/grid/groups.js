// Requests for the groups of a list, and the filters that select the documents of one group.

import { idIn } from '../relations/names.js';
import { joinTo } from '../relations/parent_fields.js';
import { namesOf } from '../relations/parent_names.js';
import { conditionOf } from './conditions.js';
import { itemOf, itemsOf, operandOf, pathTo, stepsOf, unquoted } from '../shared/fields.js';
import { read } from '../shared/json.js';
import { askList, count } from '../shared/list.js';
import { valueOf, withValue } from '../shared/route.js';

const VALUES_MAX = 100; // the largest groups are shown
const DAYS_MAX = 366; // the latest are shown

/** Reads the summary of an address. @param {Pairs} query @returns {Grouping | undefined} */
export function groupingOf(query) {
  const [group] = itemsOf(valueOf(query, 'group') ?? '');
  const [sum] = itemsOf(valueOf(query, 'sum') ?? '');
  const [, item, characters] = /^(.*?)(?::(\d+))?$/s.exec(group ?? '') ?? [];
  return item ? { path: unquoted(item), characters: Number(characters ?? 0), sum: sum && unquoted(sum) } : undefined;
}

/** Writes the parameter `group`. @param {string} path @param {number} characters 0 for whole values */
export const groupItem = (path, characters) => itemOf(path) + (characters ? `:${characters}` : '');

/** Beside groups, a node takes count:gt=1 for a filter on the totals, unless the field is a JSON pointer.
 * @param {Pairs} filters @returns {Pairs} */
const ofDocuments = (filters) =>
  filters.map(([name, value]) => [/^(count:|sum\.)/.test(name) ? `/${name.replaceAll('.', '/')}` : name, value]);

/** Returns the query for the groups that the console shows.
 * @param {import('../shared/fields.js').Fields} fields @param {Pairs} filters @param {Grouping} grouping
 * @returns {Pairs} */
export function groupsQuery(fields, filters, grouping) {
  const { characters, sum } = grouping;
  const through = fields.throughReference(grouping.path);
  const joined = through && joinTo(fields, through.reference, [through.inner]);
  const path = joined?.paths[0] ?? grouping.path;
  const column = characters ? `group.${path}` : sum ? `sum.${sum}` : 'count';
  return [
    ...withValue(ofDocuments(filters), 'join', joined && JSON.stringify(joined.join)),
    ...withValue([['group', groupItem(path, characters)]], 'sum', sum && itemOf(sum)),
    ['sort', `-${/[,:]/.test(column) ? `"${column}"` : column}`], // the node decodes no escapes here
    ['limit', String(characters ? DAYS_MAX : VALUES_MAX)],
  ];
}

/** Numbers stay text, so that no digit is lost. @param {string} json @returns {Group[]} */
const groupsOf = (json) =>
  (read(json, 3).items ?? []).map(({ members }) => {
    const only = (/** @type {string} */ name) => [...(members?.get(name)?.members?.values() ?? [])][0];
    const size = Number(members?.get('count')?.source);
    return { value: only('group'), count: size, sum: only('sum')?.source };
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

/** Returns the count and the sum of all matches. An array's groups overlap, so they cannot be added up.
 * @param {string} collection @param {Pairs} filters @param {string} sum @param {AbortSignal} signal */
export async function loadTotal(collection, filters, sum, signal) {
  /** @type {Pairs} */
  const query = [...ofDocuments(filters), ['sum', itemOf(sum)]];
  return (await loadGroups(collection, query, signal)).groups[0];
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

/** Returns the condition that selects a group by a field of the parents.
 * @param {Grouping} grouping @param {Value | undefined} value @returns {Pair} */
function parentCondition({ path, characters }, value) {
  if (!value) return [`${path}:parentLacks`, 'true'];
  const isCut = characters > 0 && [...(value.text ?? '')].length === characters;
  return [`${path}:${isCut ? 'parentPrefix' : 'parentEq'}`, operandOf(value)];
}

/** Returns the filters to add, so that they select as many documents as the group has. If documents have
 * changed meanwhile, none may fit, and the likeliest are taken.
 * @param {import('../shared/fields.js').Fields} fields @param {Pairs} filters as they are sent
 * @param {Grouping} grouping @param {Group} group
 * @param {Group[]} groups @param {AbortSignal} signal @returns {Promise<Pairs>} */
export async function filtersFor(fields, filters, grouping, group, groups, signal) {
  if (fields.throughReference(grouping.path)) return [parentCondition(grouping, group.value)];
  const hasAlternatives = (/** @type {Pairs} */ pairs) => pairs.some((pair) => conditionOf(pair).isAlternative);
  const isNew = (/** @type {Pair} */ pair) => !filters.some((other) => other.join('=') === pair.join('='));
  const candidates = candidatesFor(grouping, group.value, groups, fields.hasOnly(grouping.path, 'array'))
    .filter((added) => !hasAlternatives(added) || !hasAlternatives(filters)) // a list has only one set of them
    .map((added) => added.filter(isNew));
  for (const added of candidates)
    if ((await count(fields.collection, [...filters, ...added], { signal })).total === group.count) return added;
  return candidates[0];
}
