// Sorts, summarizes and exports documents by the fields of their parents. The address names such a field through the
// reference, as in customerId.city. A node needs a join for it, with a name of its own.

import { clusterId } from '../shared/cluster.js';
import { declarationsOf } from '../shared/declarations.js';
import { Fields, itemOf, itemsOf, labelOf, pathTo, stepsOf, unquoted } from '../shared/fields.js';
import { follow } from '../shared/feed.js';
import { sample } from '../shared/list.js';
import { Problem } from '../shared/request.js';
import { sorted, valueOf, withValue } from '../shared/route.js';
import { currentNaming, mayRead } from './names.js';

const SORT_FIELDS_MAX = 4; // as in a node
const REFERENCES_MAX = 16; // whose parents' fields are offered, or whose names are exported

/** The parameter `join` of one request, with a join for each reference that it goes through. */
export class ParentJoins {
  /** @param {Fields} fields of the children @param {Map<string, string>} [names] of the joins, by reference */
  constructor(fields, names = new Map()) {
    this.fields = fields;
    this.names = names;
    /** By name. @type {Map<string, {one: string, by: string, fields: string[]}>} */
    this.joins = new Map();
  }

  /** Returns the path by which the request names a field. If that is a parent's, it is joined. @param {string} path */
  add(path) {
    const through = this.fields.throughReference(path);
    if (!through) return path;
    const { reference, parent, inner } = through;
    const name = this.names.get(reference) ?? unusedName(this.fields, `parent_of_${wordOf(reference)}`);
    const fields = new Set([...(this.joins.get(name)?.fields ?? []), inner]);
    this.names.set(reference, name);
    this.joins.set(name, { one: parent, by: reference, fields: [...fields] });
    return pathTo(name, ...stepsOf(inner));
  }

  /** It is '' without joins. */
  get json() {
    const entries = [...this.joins].map(([name, one]) => [name, { ...one, fields: one.fields.map(itemOf).join() }]);
    return entries.length > 0 ? JSON.stringify(Object.fromEntries(entries)) : '';
  }
}

/** @param {string} path */
const wordOf = (path) => stepsOf(path).join('_').replace(/\W/g, '_');

/** A joined or computed field hides a stored field of its name. @param {Fields} fields @param {string} wanted */
export function unusedName(fields, wanted) {
  let name = wanted;
  while (fields.known.has(name)) name += '_';
  return name;
}

/** Returns the fields that make the names in a column. There are none if the column shows the stored values.
 * @param {Fields} fields @param {string} path @param {AbortSignal} signal */
async function nameFieldsOf(fields, path, signal) {
  const parent = fields.parentOf(path);
  if (parent === undefined || stepsOf(path).includes('*') || !(await mayRead(parent))) return [];
  const naming = await currentNaming(parent, signal).catch(() => undefined); // the cells show ids then
  return naming?.choices[0]?.map((name) => pathTo(...stepsOf(path), name)) ?? [];
}

/** Returns the order to send, in which a reference is sorted by the names that its column shows. The ids follow, so
 * that the children of one parent stay together.
 * @param {Fields} fields @param {string} sort as in the address @param {AbortSignal} signal
 * @returns {Promise<JoinedOrder>} */
export async function orderByNames(fields, sort, signal, joins = new ParentJoins(fields)) {
  const items = [];
  let room = Math.max(0, SORT_FIELDS_MAX - itemsOf(sort).length);
  for (const item of itemsOf(sort)) {
    const minus = item.startsWith('-') ? '-' : '';
    const reference = unquoted(item.slice(minus.length));
    const names = (await nameFieldsOf(fields, reference, signal)).slice(0, room);
    room -= names.length;
    items.push(...names.map((path) => minus + itemOf(joins.add(path))), item);
  }
  return { sort: items.join(), join: joins.json };
}

/** Returns names for the joins that can head a file's columns: `customer` for customerId, and `who_parent` for who.
 * @param {Fields} fields @param {string[]} paths of which some are references @param {Pairs} filters */
async function headingsOf(fields, paths, filters) {
  /** @type {Map<string, string>} */
  const names = new Map();
  for (const reference of fields.referencePaths().filter((path) => paths.includes(path))) {
    const noun = wordOf(reference).replace(/(?<=[a-z\d])(Id|ID|_id)$/, '');
    if (!fields.declared?.isTable) await fields.lookUp(noun); // a document beyond the loaded page may have that field
    const isFiltered = filters.some(([name]) => name.split(/[.:]/)[0] === noun);
    const isTaken = fields.known.has(noun) || isFiltered || noun === reference || [...names.values()].includes(noun);
    names.set(reference, isTaken ? unusedName(fields, `${wordOf(reference)}_parent`) : noun);
  }
  return names;
}

/** Returns the queries of a CSV export: one for all fields, and one for the table's columns. In that, each reference
 * is followed by the name that its column shows.
 * @param {Fields} fields @param {ExportedView} view @param {AbortSignal} signal */
export async function csvQueries(fields, { filters, order, columns }, signal) {
  const asked = valueOf(order, 'sort') ?? '';
  const sortedBy = itemsOf(asked).map((item) => unquoted(item.replace(/^-/, '')));
  const joins = new ParentJoins(fields, await headingsOf(fields, [...columns, ...sortedBy], filters));
  const { sort, join } = await orderByNames(fields, asked, signal, joins);
  const query = sorted([...filters, ...order], sort, valueOf(order, 'collation'));

  const shown = ['id'];
  for (const column of columns) {
    const names = joins.joins.size < REFERENCES_MAX ? await nameFieldsOf(fields, column, signal) : [];
    shown.push(column, ...names.map((path) => joins.add(path)));
  }
  const asShown = withValue(withValue(query, 'join', joins.json), 'fields', shown.map(itemOf).join());
  return { whole: withValue(query, 'join', join), asShown };
}

/** Returns the collections that these references, or fields of parents, lead to, as far as the token may read them.
 * @param {Fields} fields @param {string[]} paths */
async function readableParents(fields, paths) {
  const parents = paths.flatMap((path) => fields.parentOf(path) ?? fields.throughReference(path)?.parent ?? []);
  const readable = [];
  for (const parent of new Set(parents)) if (await mayRead(parent)) readable.push(parent);
  return readable;
}

/** Learns the fields of one collection of parents anew.
 * @param {Fields} fields of the children @param {string} parent */
async function learnParent(fields, parent) {
  const parents = new Fields(parent);
  const [declared, rows] = await Promise.all([
    declarationsOf(parent, { isQuiet: true, isOptional: true }),
    sample(parent, []),
  ]);
  parents.declare(declared);
  parents.learn(rows);
  fields.parents.set(parent, parents);
  return parents;
}

/** Learns the fields of all parents that can be read, so that they can be offered. @param {Fields} fields */
export async function learnParents(fields) {
  const parents = await readableParents(fields, fields.referencePaths().slice(0, REFERENCES_MAX));
  await Promise.allSettled(parents.map((parent) => learnParent(fields, parent)));
}

/** Returns what is known of a parent's field. It refuses one that no parent has, since "is not" would then match all.
 * @param {Fields} fields of the children @param {{reference: string, parent: string, inner: string}} through */
export async function learnParentField(fields, { reference, parent, inner }) {
  if (!(await mayRead(parent)))
    throw new Problem(400, `You may not read ${parent}. Filter ${labelOf(reference)} by an id.`);
  const parents = await learnParent(fields, parent);
  await parents.lookUp(inner);
  const field = parents.known.get(inner);
  if (!field) throw new Problem(400, `No document of ${parent} has the field ${labelOf(inner)}.`);
  fields.parents.set(parent, parents); // another request may have replaced it meanwhile
  return field;
}

/** Waits for the next change among the parents that these fields lead to. Returns false if there are none, or if the
 * signal has ended the wait.
 * @param {Fields} fields @param {string[]} paths @param {number} revision @param {AbortSignal} signal */
export async function parentsChange(fields, paths, revision, signal) {
  const readable = await readableParents(fields, paths);
  if (readable.length === 0) return false;
  await follow([['collection', readable.join()]], `${await clusterId()}-${revision}`, signal, () => false, false);
  return !signal.aborted;
}
