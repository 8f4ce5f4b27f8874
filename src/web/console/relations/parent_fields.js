// Sorts and summarizes documents by the fields of their parents. The address names such a field through the reference,
// as in customerId.city. A node needs a join for it, with a name of its own.

import { declarationsOf } from '../shared/declarations.js';
import { Fields, itemOf, itemsOf, pathTo, stepsOf, unquoted } from '../shared/fields.js';
import { sample } from '../shared/list.js';
import { currentNaming, mayRead } from './names.js';

const SORT_FIELDS_MAX = 4; // as in a node
const REFERENCES_MAX = 16; // whose parents' fields a summary offers

/** Returns a join to the parent of a reference, and the paths of the parent's fields in its result.
 * @param {Fields} fields of the children @param {string} reference @param {string[]} paths in the parent */
export function joinTo(fields, reference, paths) {
  // A join hides a stored field of its name.
  let name = `parent_of_${stepsOf(reference).join('_').replace(/\W/g, '_')}`;
  while (fields.known.has(name)) name += '_';
  const join = { [name]: { one: fields.parentOf(reference), by: reference, fields: paths.map(itemOf).join() } };
  return { join, paths: paths.map((path) => pathTo(name, ...stepsOf(path))) };
}

/** Returns the fields that make the names in a column. There are none if the column shows the stored values.
 * @param {Fields} fields @param {string} path @param {AbortSignal} signal */
async function nameFieldsOf(fields, path, signal) {
  const parent = fields.parentOf(path);
  if (parent === undefined || stepsOf(path).includes('*') || !(await mayRead(parent))) return [];
  const naming = await currentNaming(parent, signal).catch(() => undefined); // the cells show ids then
  return naming?.choices[0]?.map((name) => pathTo(name)) ?? [];
}

/** Returns the order to send, in which a reference is sorted by the names that its column shows. The ids follow, so
 * that the children of one parent stay together.
 * @param {Fields} fields @param {string} sort as in the address @param {AbortSignal} signal
 * @returns {Promise<JoinedOrder>} */
export async function orderByNames(fields, sort, signal) {
  const joins = {};
  const items = [];
  let room = Math.max(0, SORT_FIELDS_MAX - itemsOf(sort).length);
  for (const item of itemsOf(sort)) {
    const minus = item.startsWith('-') ? '-' : '';
    const reference = unquoted(item.slice(minus.length));
    const names = (await nameFieldsOf(fields, reference, signal)).slice(0, room);
    room -= names.length;
    if (names.length > 0) {
      const { join, paths } = joinTo(fields, reference, names);
      Object.assign(joins, join);
      items.push(...paths.map((path) => minus + itemOf(path)));
    }
    items.push(item);
  }
  return { sort: items.join(), joins };
}

/** Returns the fields of all parents that a summary can group by, with their paths through the references.
 * @param {Fields} fields of the children @returns {Promise<{path: string, field: Field}[]>} */
export async function fieldsOfParents(fields) {
  const fieldsOf = async (/** @type {string} */ reference) => {
    const parents = new Fields(fields.parentOf(reference) ?? '');
    if (!(await mayRead(parents.collection))) return [];
    parents.declare(await declarationsOf(parents.collection, { isQuiet: true, isOptional: true }));
    parents.learn(await sample(parents.collection, []));
    const isScalar = (/** @type {string} */ path) => !parents.has(path, 'object') && !parents.has(path, 'array');
    return parents.plainPaths().filter(isScalar).map((path) => ({
      path: pathTo(...stepsOf(reference), ...stepsOf(path)),
      field: /** @type {Field} */ (parents.known.get(path)),
    }));
  };
  const references = fields.referencePaths().filter((path) => !stepsOf(path).includes('*')).slice(0, REFERENCES_MAX);
  return (await Promise.all(references.map((reference) => fieldsOf(reference).catch(() => [])))).flat();
}
