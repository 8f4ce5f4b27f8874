// The option `join`: its JSON form, the collections that a read follows, and the models of joined documents.

import { nameOf } from './encode.js';
import { encodeInnerFilter, isRelation } from './filter.js';
import { modelOf, reviveDocument } from './model.js';
import {
  ANY, COUNT, FIELDS, SORTING, TEXT, check, checkOptions, isPlainObject, localOptionsOf, orNull,
} from './options.js';

/** @import { Kind } from './options.js' */

/** The parts of a join, by the names of their results. @typedef {Record<string, Record<string, any>>} Joins */

const JOIN_KINDS = ['one', 'many', 'first', 'count'];
/** @type {Kind} */
export const JOINS = {
  takes: "an object with a name for each join, such as { author: { one: 'users', by: 'authorId' } }",
  test: (value) => !value || isPlainObject(value),
};
/** @type {Kind} */
const JOIN = { takes: "an object such as { one: 'users', by: 'authorId' }", test: isPlainObject };
const JOIN_OPTIONS = localOptionsOf('a join', {
  by: ANY,
  filter: ANY,
  fields: FIELDS,
  sort: SORTING.sort,
  limit: orNull(COUNT),
  join: JOINS,
});

/** `wantsAuthor && { one: … }` leaves a join out. @param {Joins} [joins] */
const givenJoins = (joins) => (joins ? Object.entries(joins).filter(([, part]) => part) : []);

/** @param {Joins[string]} part of a join, or a $has */
const targetOf = ({ one, many, first, count }) => one ?? many ?? first ?? count;

/** @param {string} name @param {Joins[string]} part */
function encodeJoin(name, part) {
  check(`The join "${name}"`, JOIN, part);
  const kinds = JOIN_KINDS.filter((kind) => kind in part);
  if (kinds.length !== 1) {
    throw new TypeError(`The join "${name}" must name its collection in exactly one of one, many, first and count.`);
  }
  const { [kinds[0]]: target, ...options } = part;
  const { by, filter, fields, sort, limit, join } = checkOptions(JOIN_OPTIONS, options);
  return {
    [kinds[0]]: nameOf(target),
    by: check(`The field by of the join "${name}"`, TEXT, by),
    filter: filter === undefined ? undefined : encodeInnerFilter(filter),
    fields: fields?.toString(),
    sort: sort === false ? undefined : sort?.toString(),
    limit: limit === undefined || limit === null ? undefined : Number(limit),
    join: encodeJoins(join),
  };
}

/** Returns nothing if there is no join. @param {Joins} [joins] @returns {Joins | undefined} */
export function encodeJoins(joins) {
  if (!joins) return undefined;
  const parts = givenJoins(joins).map(([name, part]) => [name, encodeJoin(name, part)]);
  return parts.length > 0 ? Object.fromEntries(parts) : undefined;
}

/** Returns the collections of a read's joins and $has, at any depth.
 *  @param {{path?: string, filter?: any, join?: Joins}} read as it is sent @returns {string[]} */
export function relatedCollections({ filter, join }) {
  if (!join && !(filter?.$has || filter?.$and || filter?.$or || filter?.$not)) return [];
  const parts = Object.values(join ?? {});
  if (isRelation('$has', filter?.$has)) parts.push(filter.$has);
  const inner = [filter?.$and, filter?.$or, filter?.$not].flat().map((each) => ({ filter: each }));
  return [...parts.map(targetOf), ...[...parts, ...inner].flatMap(relatedCollections)];
}

/** Returns a function that revives a document and those joined to it, unless no model takes part.
 *  @param {unknown} collection @param {Joins} [joins] as the program has given them
 *  @returns {((document: any) => void) | undefined} */
export function documentReviver(collection, joins) {
  const revivers = givenJoins(joins).flatMap(([name, part]) => {
    const reviveJoined = !('count' in part) && documentReviver(targetOf(part), part.join);
    return reviveJoined ? { name, reviveJoined } : [];
  });
  if (!modelOf(collection) && revivers.length === 0) return undefined;
  return (document) => {
    reviveDocument(collection, document);
    for (const { name, reviveJoined } of revivers) {
      for (const joined of [document[name] ?? []].flat()) reviveJoined(joined);
    }
  };
}

/** Like documentReviver(), for a result of a list.
 *  @param {unknown} collection @param {{expand?: Record<string, unknown>, join?: Joins}} options
 *  @returns {((row: any) => void) | undefined} */
export function rowReviver(collection, { expand, join }, hasScores = false) {
  if (!expand && !join && !modelOf(collection)) return undefined;
  const targets = Object.entries(expand ?? {}).filter(([, target]) => modelOf(target));
  const reviveOwn = documentReviver(collection, join);
  if (!reviveOwn && targets.length === 0) return undefined;
  return (row) => {
    reviveOwn?.(expand || hasScores ? row.document : row);
    for (const [field, target] of targets) {
      // Each * in the field's path makes an array.
      for (const document of [row.expanded[field]].flat(Infinity)) reviveDocument(target, document);
    }
  };
}
