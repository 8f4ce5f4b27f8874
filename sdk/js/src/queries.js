// The arguments and pages of lists, counts and groups. Collections, db.read() and transactions share them.
//
// If a sorted list makes the node examine over four documents for each one that it returns, the client fetches longer
// pages with `POST /v1/reads`. If a node or proxy refuses that request, the client reads short pages with `GET`.

import { BUCKETS, encodeBuckets, withPeriodName } from './buckets.js';
import { refuseOrderOfDurations } from './durations.js';
import { isGiven, nameOf, searchParameters } from './encode.js';
import { FieldsSince } from './fields_since.js';
import { encodeFilter, encodeInnerFilter, operatorsIn } from './filter.js';
import { DERIVED, encodeDerived, groupReviver, rowReviver } from './joins.js';
import { LONG_PAGE_MAX, PAGE_MAX } from './matches.js';
import { JUNCTIONS } from './operators.js';
import {
  ANY, COUNT, FIELDS, FILTER, FLAG, NO_JOINS, POSITIVE, RANKED_SEARCH, SORTING, checkOptions, documentOptionsOf, isOn,
  isPlainObject, listOptionsOf, optionsOf, orNull, refused,
} from './options.js';

/** @import * as api from '../coracle.js' */
/** @import { PeriodNames } from './buckets.js' */
/** @import { Derived } from './joins.js' */
/** @import { Matches, Page } from './matches.js' */

/** `limit` counts for all pages together. `expanded` has the collections of `expand`.
 *  @typedef {Matches & {limit: number, isGrouped?: boolean, expanded?: string[], hasScores?: boolean,
 *                       periods?: PeriodNames, reviveRow?: (row: any) => void}} Query */

const COSTLY_FACTOR = 4; // a page is costly if the node examines so many documents for each that it returns
const FIELDS_MAX = 64;
const SET_SIZE_MAX = 2 ** 23; // V8 throws beyond twice that
const HAS_ID = /(^|,)("?)\/?id\2(,|$)/;
const RANGE = {
  ...RANKED_SEARCH,
  ...SORTING,
  limit: { ...COUNT, test: (/** @type {unknown} */ value) => value === Infinity || COUNT.test(value) },
  offset: orNull(COUNT),
};
const EXPAND = orNull({
  takes: "an object with a collection for at least one field, such as { user: 'users' }",
  test: (value) => isPlainObject(value) && Object.keys(value).length > 0,
});
// In `sort` and `having`, a column may have a minus or quotes, or be a JSON pointer.
const DISTINCT_COLUMN = /^(-?"?\/?)countDistinct(?=[./])/;
const SORT_COLUMN = /-?"(?:\\.|[^"\\])*"|[^,]+/g;
export const TOTALS = { sum: FIELDS, min: FIELDS, max: FIELDS, avg: FIELDS, countDistinct: FIELDS };
const NO_CURSOR = { cursor: refused('Only paginate() takes a cursor') };
const LISTING = {
  ...RANGE, fields: FIELDS, expand: EXPAND, ...DERIVED, withScore: FLAG, having: NO_JOINS.having, ...NO_CURSOR,
};
const GROUPING = { by: FIELDS, buckets: BUCKETS, having: FILTER };
const NO_SCORES = { withScore: refused('Only list() and page() return scores') };
const DEFAULT_LIMITS = { list: Infinity, page: 100, paginate: 100, first: 1 };
export const READ_CALLS = {
  get: documentOptionsOf('get()', { expand: EXPAND, ...DERIVED }),
  getMany: optionsOf('getMany()', {}, 'It returns whole documents. list({ id: isIn(ids) }) takes more options.'),
  first: listOptionsOf('first()', { ...LISTING, ...NO_SCORES, limit: refused('Use list() for several documents') }),
  list: listOptionsOf('list()', LISTING),
  page: listOptionsOf('page()', LISTING),
  paginate: listOptionsOf('paginate()', {
    ...LISTING,
    ...NO_SCORES,
    limit: POSITIVE,
    offset: refused('Use page() for numbered pages'),
    cursor: ANY,
  }),
  count: listOptionsOf('count()', { ...RANKED_SEARCH, ...DERIVED }),
  groups: listOptionsOf('groups()', { ...RANGE, ...TOTALS, ...GROUPING, ...DERIVED, expand: NO_JOINS.expand }),
};

/** @param {Record<string, unknown> | undefined} expand */
export function encodeExpand(expand) {
  const encode = (/** @type {[string, unknown]} */ [field, collection]) => {
    const name = nameOf(collection);
    if (/[,:]/.test(name)) throw new TypeError(`The option expand has "${name}", which is no name of a collection.`);
    return `${JSON.stringify(field)}:${name}`;
  };
  return expand && Object.entries(expand).map(encode).join();
}

/** Adds the parameters of a search. An empty search box finds everything.
 *  @param {Query['parameters']} parameters @param {api.RankedSearch<any>} options */
function addSearch(parameters, { q, search, match, words }) {
  if (q) Object.assign(parameters, searchParameters(q, search));
  if (match?.trim()) Object.assign(parameters, { match, words });
}

/** @param {keyof typeof DEFAULT_LIMITS} call @param {unknown} collection @param {unknown} filter
 *  @param {api.ListOptions<any> & Derived & {expand?: any, withScore?: boolean}} [given] @returns {Query} */
export function listQuery(call, collection, filter, given) {
  const options = checkOptions(READ_CALLS[call], given);
  const { sort, collation, nulls, limit, offset, fields, expand, signal } = options;
  const hasScores = isOn(options.withScore);
  const count = call === 'page' ? undefined : false;
  const { join, compute } = encodeDerived(options);
  /** @type {Query['parameters']} */
  const parameters = { sort, collation, nulls, offset, fields, expand: encodeExpand(expand), join, compute, count };
  addSearch(parameters, options);
  if (hasScores && parameters.match) parameters.with = 'score';

  const selection = encodeFilter(filter);
  refuseOrderOfDurations(collection, options, filter, sort);
  return {
    name: nameOf(collection),
    selection,
    parameters,
    limit: Number(limit ?? DEFAULT_LIMITS[call]),
    expanded: expand ? Object.values(expand).map(nameOf) : [],
    hasScores,
    reviveRow: rowReviver(collection, options, hasScores),
    signal,
  };
}

/** @param {unknown} collection @param {unknown} filter
 *  @param {api.RankedSearch<any> & api.Abortable & Derived} [given] */
export function countQuery(collection, filter, given) {
  const options = checkOptions(READ_CALLS.count, given);
  const { join, compute, signal } = options;
  const wanted = listQuery('page', collection, filter, { limit: 0, fields: 'id', join, compute, signal });
  addSearch(wanted.parameters, options);
  return wanted;
}

/** A node knows a period by its edge, and not by the name that the client gives it.
 *  @param {unknown} given @param {PeriodNames} [periods] */
function encodeHaving(given, periods) {
  if (given === undefined) return undefined;
  const having = encodeInnerFilter(given);
  for (const { steps } of periods ? operatorsIn(given) : []) {
    if (![periods?.field, `group.${periods?.field}`].includes(steps.join('.'))) continue;
    throw new TypeError(`having cannot choose among the periods of "${periods?.field}". Use the filter for that.`);
  }
  return having;
}

/** @param {string} column */
const columnAtNode = (column) => column.replace(DISTINCT_COLUMN, '$1count_distinct');

/** @param {any} having its JSON, or a part of that @returns {any} */
function havingAtNode(having) {
  if (Array.isArray(having)) return having.map(havingAtNode);
  const renamed = Object.entries(having).map(([key, value]) => {
    if (typeof value === 'string') return [key, key.endsWith('Field') ? columnAtNode(value) : value];
    // The operand of eq or ne may be an object, whose names are data.
    const hasColumns = JUNCTIONS.includes(key) || (isPlainObject(value) && key !== 'eq' && key !== 'ne');
    return [columnAtNode(key), hasColumns ? havingAtNode(value) : value];
  });
  return Object.fromEntries(renamed);
}

/** Returns the parameters that name distinct counts, as a node spells them. Without that total, countDistinct may be
 *  the name of a field. @param {api.GroupOptions<any>} options @param {object} [having] its JSON */
function distinctParameters({ countDistinct, sort }, having) {
  if (!isGiven('countDistinct', countDistinct)) return undefined;
  const order = sort && String(sort).replace(SORT_COLUMN, columnAtNode);
  return { count_distinct: countDistinct, sort: order, having: having && havingAtNode(having) };
}

/** @param {unknown} collection @param {unknown} filter @param {api.GroupOptions<any> & Derived} given
 *  @returns {Query} */
export function groupsQuery(collection, filter, given) {
  const options = checkOptions(READ_CALLS.groups, given);
  const { by, sum, min, max, avg, countDistinct, sort, collation, nulls, limit = Infinity, offset, signal } = options;
  if (!(by ?? sum ?? min ?? max ?? avg ?? countDistinct)) {
    throw new TypeError('groups() needs by, sum, min, max, avg or countDistinct.');
  }
  const { edges, periods } = encodeBuckets(options.buckets, by);
  const having = encodeHaving(options.having, periods);
  const { join, compute } = encodeDerived(options);
  const parameters = {
    group: by, buckets: edges, sum, min, max, avg, having, join, compute, sort, collation, nulls, offset,
  };
  addSearch(parameters, options);
  Object.assign(parameters, distinctParameters(options, having));
  const name = nameOf(collection);
  const selection = encodeFilter(filter);
  refuseOrderOfDurations(collection, options, filter, min, max, sort);
  const reviveRow = groupReviver(collection, options);
  return { name, selection, parameters, limit: Number(limit), isGrouped: true, periods, reviveRow, signal };
}

/** A write between two pages can move a document from an earlier page to a later one. @param {Query} wanted */
const canRepeat = ({ isGrouped, limit, parameters: { sort, match } }) =>
  !isGrouped && limit > 1 && (isGiven('sort', sort) ? !/^-?id$/.test(sort) : Boolean(match));

/** The ids that a sorted list has yielded. */
class SeenIds {
  /** @type {Set<string>[]} */
  #sets = [new Set()];
  #hasRows;
  /** Asks for the id if the caller's `fields` lack it. @type {{fields: string} | undefined} */
  parameters;

  /** @param {Query} wanted */
  constructor({ hasScores, parameters: { fields, expand, with: extras } }) {
    this.#hasRows = Boolean(expand || extras || hasScores);
    const names = String(fields ?? '');
    const hasRoom = names.split(',').length < FIELDS_MAX;
    if (names && hasRoom && !HAS_ID.test(names)) this.parameters = { fields: `${names},id` };
  }

  /** Also removes an id that the caller has not asked for. @param {any} row */
  isNew(row) {
    const document = this.#hasRows ? row.document : row;
    if (document.id === undefined) return true;
    const id = String(document.id);
    if (this.parameters) delete document.id;
    for (let i = 0; i < this.#sets.length; i++) if (this.#sets[i].has(id)) return false;
    if (this.#sets[0].add(id).size === SET_SIZE_MAX) this.#sets.unshift(new Set());
    return true;
  }
}

/** In an order without an index, each page costs the node a pass over all matches, so the pages become long. A limit
 *  far above what fits into a page would only make the node sort more.
 *  @param {Query} wanted @param {Page} page @param {number} size that the page could have had */
function nextPageSize({ parameters }, { documents: { length }, examined }, size) {
  if (length < PAGE_MAX) return PAGE_MAX;
  // A search passes over the matches of other pages without examining them.
  if (length < size || examined === undefined || parameters.match) return Math.min(2 * length, LONG_PAGE_MAX);
  return examined > COSTLY_FACTOR * length ? Math.min(examined, LONG_PAGE_MAX) : PAGE_MAX;
}

/** Asks for pages until the limit is reached. A node ends a page early if it is large. */
class Pager {
  hasMore = true;
  #wanted;
  #seen;
  #fieldsSince = new FieldsSince();
  #left;
  #size = PAGE_MAX;
  /** @type {object | undefined} */
  #position;

  /** @param {Query} wanted */
  constructor(wanted) {
    this.#wanted = wanted;
    this.#seen = canRepeat(wanted) ? new SeenIds(wanted) : undefined;
    this.#left = wanted.limit;
  }

  nextRequest() {
    const request = pageRequest(this.#wanted, this.#left, this.#position, this.#size);
    if (this.#seen?.parameters) Object.assign(request.parameters, this.#seen.parameters);
    request.fieldsSince = this.#fieldsSince;
    return request;
  }

  /** Returns the page as the caller gets it. @param {Page} fetched for the last request */
  receive(fetched) {
    const page = finishPage(this.#wanted, fetched, this.#left);
    const { next } = page;
    const seen = this.#seen;
    // One page has no document twice.
    const isOnlyPage = next === null && !this.#position;
    if (seen && (!isOnlyPage || seen.parameters)) {
      this.#size = nextPageSize(this.#wanted, page, this.#size);
      page.documents = page.documents.filter((row) => seen.isNew(row));
    }

    this.#left -= page.documents.length;
    this.hasMore = this.#left !== 0 && next !== null;
    if (!this.hasMore) return page;
    this.#position = this.#wanted.isGrouped ? { offset: next } : { after: next, offset: undefined, count: false };
    return page;
  }
}

/** @param {Query} wanted @param {(page: Matches) => Promise<Page>} fetch */
export async function* eachDocument(wanted, fetch) {
  const pager = new Pager(wanted);
  while (pager.hasMore) yield* pager.receive(await fetch(pager.nextRequest())).documents;
}

/** @param {Query} wanted @param {(page: Matches) => Promise<Page>} fetch */
export async function allPages(wanted, fetch) {
  const pager = new Pager(wanted);
  const { documents, count } = pager.receive(await fetch(pager.nextRequest()));
  while (pager.hasMore) {
    for (const row of pager.receive(await fetch(pager.nextRequest())).documents) documents.push(row);
  }
  return { documents, total: count };
}

/** @param {Query} wanted @param {number} left @param {object} [position]
 *  @returns {Matches & {isGrouped?: boolean}} */
export function pageRequest(wanted, left, position, size = PAGE_MAX) {
  const { name, selection, isGrouped, signal, attemptSeconds, retrySeconds, fieldsSince } = wanted;
  const limit = isGrouped ? left : Math.min(left, size);
  // In Node.js 20, a spread that is followed by a new field is several times slower than this.
  const parameters = Object.assign({}, wanted.parameters, position);
  parameters.limit = limit === Infinity ? undefined : limit;
  return { name, selection, parameters, isGrouped, signal, attemptSeconds, retrySeconds, fieldsSince };
}

/** @param {any} group as a node has sent it */
function finishGroup(group) {
  // An average is rounded anyway, so it is a plain number.
  if (group.avg) for (const field of Object.keys(group.avg)) group.avg[field] &&= Number(group.avg[field]);
  if (!group.count_distinct) return;
  group.countDistinct = group.count_distinct;
  delete group.count_distinct;
}

/** Gives the results the form that the call returns.
 *  @param {Query} wanted @param {Page} page @param {number} left @returns {Page} */
export function finishPage({ isGrouped, periods, hasScores, parameters, reviveRow }, page, left) {
  let documents = page.documents.slice(0, left);
  if (isGrouped) documents.forEach(finishGroup);
  if (periods) {
    documents = documents.map((row) => withPeriodName(periods, row));
  } else if (hasScores && !parameters.match) {
    // Without words there are no scores, but the caller expects the same shape.
    documents = documents.map((row) => (parameters.expand ? { ...row, score: 0 } : { document: row, score: 0 }));
  }
  if (reviveRow) documents.forEach(reviveRow);
  return { ...page, documents };
}
