// An address, or the order that the browser remembers, may name fields that the table has since renamed or removed. A
// node refuses such names.

import { itemOf, itemsOf, pathTo, stepsOf, unquoted } from '../shared/fields.js';
import { conditionOf, pairOf } from './conditions.js';

const LISTS_OF_FIELDS = ['sort', 'columns', 'group', 'sum', 'times', 'distinct'];

/** @typedef {import('../shared/declarations.js').Declarations['newNames']} NewNames */

/** Returns undefined for a removed field. @param {string} path @param {NewNames} newNames */
function currentPath(path, newNames) {
  const [first, ...rest] = stepsOf(path);
  if (!newNames.has(first)) return path;
  const name = newNames.get(first);
  return name === undefined ? undefined : pathTo(name, ...rest);
}

/** @param {string} list such as "-price,name" or "created:10" @param {NewNames} newNames */
function currentList(list, newNames) {
  const items = itemsOf(list).flatMap((item) => {
    const [, minus, field, characters = ''] = /^(-?)(.*?)(:\d+)?$/s.exec(item) ?? [];
    const path = currentPath(unquoted(field), newNames);
    return path === undefined ? [] : minus + itemOf(path) + characters;
  });
  return items.join(',');
}

/** Returns the query with the fields' current names. A filter on a removed field stays, since the list would otherwise
 * grow unnoticed. @param {Pairs} query @param {NewNames} newNames @returns {Pairs} */
export function withCurrentNames(query, newNames) {
  if (newNames.size === 0) return query;
  return query.flatMap(([name, value]) => {
    if (name.includes(':')) {
      const condition = conditionOf([name, value]);
      return [pairOf({ ...condition, path: currentPath(condition.path, newNames) ?? condition.path })];
    }
    const current = LISTS_OF_FIELDS.includes(name) ? currentList(value, newNames) : value;
    return current ? [[name, current]] : [];
  });
}
