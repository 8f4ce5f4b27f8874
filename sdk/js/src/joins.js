// The options `join` and `compute`: their JSON form, the collections that a read follows, and the models of joined
// documents.

import { nameOf, stepsOfPath } from './encode.js';
import { encodeExpression } from './expressions.js';
import { encodeInnerFilter } from './filter.js';
import { modelOf, reviveDocument } from './model.js';
import { isRelation } from './operators.js';
import {
  ANY, COUNT, FIELDS, SORTING, TEXT, check, checkOptions, isPlainObject, localOptionsOf, orNull,
} from './options.js';
import { reviveAt } from './zod.js';

/** @import { Kind } from './options.js' */

/** The parts of a join, by the names of their results. @typedef {Record<string, Record<string, any>>} Joins */
/** The options that add fields to documents, as the program has given them.
 *  @typedef {{join?: any, compute?: any}} Derived */

const DOCUMENT_KINDS = ['one', 'many', 'first'];
const JOIN_KINDS = [...DOCUMENT_KINDS, 'count', 'countDistinct', 'sum', 'avg', 'min', 'max'];
/** @type {Kind} */
const JOINS = {
  takes: "an object with a name for each join, such as { author: { one: 'users', by: 'authorId' } }",
  test: (value) => !value || isPlainObject(value),
};
/** @type {Kind} */
const COMPUTE = {
  takes: "an object with a name for each expression, such as { owed: { minus: ['total', 'paid'] } }",
  test: JOINS.test,
};
export const DERIVED = { join: JOINS, compute: COMPUTE };
/** @type {Kind} */
const JOIN = { takes: "an object such as { one: 'users', by: 'authorId' }", test: isPlainObject };
const JOIN_OPTIONS = localOptionsOf('a join', {
  by: ANY,
  of: { takes: 'a field or an expression', test: (value) => TEXT.test(value) || isPlainObject(value) },
  filter: ANY,
  fields: FIELDS,
  sort: SORTING.sort,
  nulls: SORTING.nulls,
  limit: orNull(COUNT),
  join: JOINS,
});

/** `wantsAuthor && { one: … }` leaves a join out. @param {Joins} [joins] */
const givenJoins = (joins) => (joins ? Object.entries(joins).filter(([, part]) => part) : []);

/** `wantsOwed && { minus: … }` leaves a computed field out. @param {Derived['compute']} compute */
const givenExpressions = (compute) =>
  Object.entries(compute || {}).filter(([, expression]) => expression !== undefined && expression !== false);

/** @param {Joins[string]} part of a join, or a $has; also as it is sent */
const targetOf = (part) => part[JOIN_KINDS.find((kind) => kind in part) ?? 'count_distinct'];

/** @param {string} name @param {Joins[string]} part */
function encodeJoin(name, part) {
  check(`The join "${name}"`, JOIN, part);
  const kinds = JOIN_KINDS.filter((kind) => kind in part);
  if (kinds.length !== 1) {
    throw new TypeError(`The join "${name}" must name its collection in exactly one of ${JOIN_KINDS.join(', ')}.`);
  }
  const { [kinds[0]]: target, ...options } = part;
  const { by, of, filter, fields, sort, nulls, limit, join } = checkOptions(JOIN_OPTIONS, options);
  return {
    [kinds[0] === 'countDistinct' ? 'count_distinct' : kinds[0]]: nameOf(target),
    by: check(`The field by of the join "${name}"`, TEXT, by),
    of: isPlainObject(of) ? encodeExpression(of) : of,
    filter: filter === undefined ? undefined : encodeInnerFilter(filter),
    fields: fields?.toString(),
    sort: sort === false ? undefined : sort?.toString(),
    nulls: nulls ?? undefined,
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

/** Returns the parameters `join` and `compute`. The node checks the expressions. @param {Derived} options */
export function encodeDerived({ join, compute }) {
  const expressions = compute ? givenExpressions(compute).map(([name, each]) => [name, encodeExpression(each)]) : [];
  return {
    join: encodeJoins(join),
    compute: expressions.length > 0 ? Object.fromEntries(expressions) : undefined,
  };
}

/** A node refuses a min or max without a path. @param {Joins[string]} part */
const locateExtreme = (part) =>
  locateField(targetOf(part), part, stepsOfPath(typeof part.of === 'string' ? part.of : ''));

/** Follows a path through the joins. Returns the model that has its value, and the steps in that model. A number that
 *  the node works out has no model.
 *  @param {unknown} collection @param {Derived} options @param {string[]} steps
 *  @returns {{model?: any, steps: string[]}} */
export function locateField(collection, { join, compute }, steps) {
  if (givenExpressions(compute).some(([name]) => name === steps[0])) return { steps };
  const part = givenJoins(join).find(([name]) => name === steps[0])?.[1];
  if (!part) return { model: modelOf(collection), steps };
  if ('min' in part || 'max' in part) return locateExtreme(part);
  return DOCUMENT_KINDS.some((kind) => kind in part) ? locateField(targetOf(part), part, steps.slice(1)) : { steps };
}

/** Tells whether the model of the collection, or of a joined one at any depth, passes the test.
 *  @param {unknown} collection @param {Joins | undefined} joins valid ones @param {(model: any) => boolean} test
 *  @returns {boolean} */
export function someModel(collection, joins, test) {
  if (test(modelOf(collection))) return true;
  return Boolean(joins) && givenJoins(joins).some(([, part]) => someModel(targetOf(part), part.join, test));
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

/** Returns a function that gives a join's result the types of its model, if it needs any.
 *  @param {Joins[string]} part @returns {((result: any) => unknown) | undefined} */
function resultReviver(part) {
  // An average is rounded anyway, so it is a plain number.
  if ('avg' in part) return (average) => average && Number(average);
  if ('min' in part || 'max' in part) {
    const { model, steps } = locateExtreme(part);
    return model && ((extreme) => reviveAt(model, steps, extreme));
  }
  const reviveJoined = DOCUMENT_KINDS.some((kind) => kind in part) && documentReviver(targetOf(part), part);
  if (!reviveJoined) return undefined;
  return (result) => {
    if (Array.isArray(result)) result.forEach(reviveJoined);
    else if (result) reviveJoined(result);
    return result;
  };
}

/** Returns a function that revives a document and those joined to it, unless there is nothing to do.
 *  @param {unknown} collection @param {Derived} options @returns {((document: any) => void) | undefined} */
export function documentReviver(collection, { join, compute }) {
  const derived = [
    ...givenJoins(join).map(([name, part]) => ({ name, revive: resultReviver(part) })),
    ...givenExpressions(compute).map(([name]) => ({ name, revive: undefined })),
  ];
  if (!modelOf(collection) && !derived.some(({ revive }) => revive)) return undefined;
  if (derived.length === 0) return (document) => reviveDocument(collection, document);
  return (document) => {
    // A total may hide a field of the model, whose type would round it.
    const values = derived.map(({ name }) => document[name]);
    reviveDocument(collection, document);
    for (let i = 0; i < derived.length; i++) {
      const { name, revive } = derived[i];
      document[name] = revive ? revive(values[i]) : values[i];
    }
  };
}

/** Returns a function that revives a group in place, if a model may take part.
 *  @param {unknown} collection @param {Derived} options @returns {((row: any) => void) | undefined} */
export function groupReviver(collection, options) {
  if (!someModel(collection, options.join, Boolean)) return undefined;

  /** All groups have the same fields, so each is located once. @type {Map<string, ReturnType<typeof locateField>>} */
  const places = new Map();
  const reviveValues = (/** @type {Record<string, unknown>} */ values) => {
    for (const field of Object.keys(values)) {
      let place = places.get(field);
      if (!place) places.set(field, (place = locateField(collection, options, stepsOfPath(field))));
      values[field] = reviveAt(place.model, place.steps, values[field]);
    }
  };
  return ({ group, min, max }) => {
    reviveValues(group);
    if (min) reviveValues(min);
    if (max) reviveValues(max);
  };
}

/** Like documentReviver(), for a result of a list.
 *  @param {unknown} collection @param {Derived & {expand?: Record<string, unknown>}} options
 *  @returns {((row: any) => void) | undefined} */
export function rowReviver(collection, { expand, join, compute }, hasScores = false) {
  if (!expand && !join && !modelOf(collection)) return undefined;
  const targets = Object.entries(expand ?? {}).filter(([, target]) => modelOf(target));
  const reviveOwn = documentReviver(collection, { join, compute });
  if (!reviveOwn && targets.length === 0) return undefined;
  return (row) => {
    reviveOwn?.(expand || hasScores ? row.document : row);
    for (const [field, target] of targets) {
      // Each * in the field's path makes an array.
      for (const document of [row.expanded[field]].flat(Infinity)) reviveDocument(target, document);
    }
  };
}
