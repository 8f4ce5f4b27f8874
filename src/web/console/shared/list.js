// Requests for the documents of a collection, a page at a time. Every page costs the same, wherever it is: the next
// one begins after the last document, which the node finds at once.

import { read } from './json.js';
import { askText, nextOf, pathOf } from './request.js';
import { conditionsOf, queryText, sorted, valueOf, withValue } from './route.js';
import { SECOND } from './written.js';

export const ROWS = 50;
const SAMPLE_ROWS = 10;
const SMALL_MAX = 20000; // documents; sorting so many by id costs no noticeable time
const FILTER_LENGTH_MAX = 600; // characters; escaped, they still fit into a URL
const DIGITS = /^\d{1,30}$/;

/** The `after` parameter of each page that was seen to follow another, by offset and list.
 * @type {Map<string, string>} */
const beginnings = new Map();

/** @param {string} collection @param {Pairs} query @param {Asking} [request] */
export async function askList(collection, query, request) {
  const began = performance.now();
  const { text, headers } = await askText(pathOf(collection) + queryText(query), request);
  const total = headers.get('X-Total-Count');
  const examined = Number(/examined;desc=(\d+)/.exec(headers.get('Server-Timing') ?? '')?.[1] ?? 0);
  return {
    text,
    next: nextOf(headers),
    total: total === null ? undefined : Number(total),
    revision: Number(headers.get('Coracle-Revision')),
    isSerial: headers.get('Coracle-Extended') === 'serial',
    cost: { examined, ms: performance.now() - began },
  };
}

/** @param {Value | undefined} value a document @param {number} revision @returns {Row} */
export function rowOf(value, revision) {
  const members = value?.members ?? new Map();
  const id = members.get('id');
  return { id: id?.text ?? id?.source ?? '', revision, members };
}

/** @param {Change} change with a document */
export const changedRow = ({ line = '', revision = 0 }) => rowOf(read(line, 1).members?.get('document'), revision);

/** Reads a list that was requested `with` revisions. @param {string} text @returns {Row[]} */
export const rowsOf = (text) =>
  (read(text, 3).items ?? []).map(({ members }) => {
    const seconds = Number(members?.get('expires_in')?.source); // NaN for null
    const row = rowOf(members?.get('document'), Number(members?.get('revision')?.source));
    return { ...row, expires: seconds >= 0 ? Date.now() + seconds * SECOND : undefined };
  });

/** Returns the filter for exactly these documents. @param {Row[]} rows @returns {Pair} */
export const filterFor = (rows) => ['id:in', rows.map(({ members }) => members.get('id')?.source).join(',')];

/** Returns the first rows, as many as one filter can name. @param {Row[]} rows */
export function firstForFilter(rows) {
  let length = 0;
  return rows.filter(({ id }, n) => (length += id.length) <= FILTER_LENGTH_MAX || n === 0);
}

/** Returns a few documents that match. @param {string} collection @param {Pairs} filters */
export async function sample(collection, filters) {
  /** @type {Pairs} */
  const how = [['limit', String(SAMPLE_ROWS)], ['count', 'false'], ['with', 'revision']];
  return rowsOf((await askList(collection, [...filters, ...how], { isQuiet: true })).text);
}

/** Lists documents with their revisions and their time to live.
 * @param {string} collection @param {Pairs} query @param {Asking} request */
export async function askRows(collection, query, request) {
  const answer = await askList(collection, [...query, ['with', 'revision,expires_in']], request);
  return { ...answer, rows: rowsOf(answer.text) };
}

/** Counts the documents that match. @param {string} collection @param {Pairs} filters @param {Asking} request */
export async function count(collection, filters, request) {
  const answer = await askList(collection, [...filters, ['limit', '1'], ['fields', 'id']], request);
  return { ...answer, total: answer.total ?? 0 };
}

/** Finds out whether the ids are numbers or strings of digits, and whether sorting by them is cheap.
 * @param {string} collection @param {AbortSignal} signal @returns {Promise<IdOrder>} */
export async function idOrderOf(collection, signal) {
  const first = await askList(collection, [['limit', String(ROWS)], ['fields', 'id']], { signal });
  const { text, total = 0, isSerial } = first;
  /** @type {unknown[]} */
  const ids = JSON.parse(text).map((/** @type {any} */ { id }) => id);
  const isSmall = total <= SMALL_MAX;
  if (isSerial) return { kind: 'numbers', isSmall, isSerial, index: 'ready' }; // serial ids bring their index
  if (!ids.some((id) => typeof id === 'number'))
    return { kind: ids.length > 0 && ids.every((id) => DIGITS.test(String(id))) ? 'digits' : 'text', isSmall };
  const indexes = isSmall ? [] : JSON.parse((await askText('/v1/indexes', { signal })).text);
  const index = indexes.find((/** @type {any} */ one) => one.collection === collection && one.member === 'id');
  return { kind: 'numbers', isSmall, index: index?.state };
}

/** Compares ids that are whole numbers of any size. @param {string} a @param {string} b */
export const compareDigits = (a, b) => a.length - b.length || Number(a > b) - Number(a < b);

/** A node sorts "10" before "2". So the console gets all matching ids of a small collection, and sorts them itself.
 * @param {string} collection @param {Pairs} query @param {AbortSignal} signal
 * @returns {Promise<Omit<Page, 'order' | 'query'> | undefined>} undefined if some id is no number */
async function loadByDigits(collection, query, signal) {
  const filters = conditionsOf(query);
  const offset = Number(valueOf(query, 'offset') ?? 0);
  const headers = { Accept: 'application/x-ndjson' };
  const { text, revision, cost } = await askList(collection, [...filters, ['fields', 'id']], { signal, headers });
  const ids = text.split('\n').flatMap((line) => (line ? [JSON.parse(line).id] : []));
  if (!ids.every((id) => typeof id === 'string' && DIGITS.test(id))) return undefined;
  const direction = valueOf(query, 'sort') === '-id' ? -1 : 1;
  const wanted = ids.sort((a, b) => direction * compareDigits(a, b)).slice(offset, offset + ROWS);
  const { rows } = await askRows(collection, [...filters, ['id:in', wanted.join(',')]], { signal });
  rows.sort((a, b) => direction * compareDigits(a.id, b.id));
  return { rows, offset, isLast: offset + ROWS >= ids.length, total: ids.length, revision, cost };
}

/** Returns the `sort` to send: numeric ids are sorted by value where that is cheap.
 * @param {string} sort as in the address @param {IdOrder} order */
export function sortFor(sort, { kind, isSmall, index }) {
  if (kind !== 'numbers') return sort;
  if (!sort) return isSmall || index === 'ready' ? 'id' : '';
  return isSmall && !/^-?id$|,/.test(sort) ? `${sort},id` : sort;
}

/** Returns the query with the order that the user has chosen. Empty cells come last, whether `null` or missing.
 * @param {Pairs} query @param {string} sort as it is sent @param {Pairs} address */
export function inChosenOrder(query, sort, address) {
  const chosen = valueOf(address, 'sort') ?? '';
  const ordered = sorted(query, sort, chosen && valueOf(address, 'collation'));
  return withValue(ordered, 'nulls', /^(-?id)?$/.test(chosen) ? '' : 'last');
}

/** Loads a page. @param {string} collection @param {Pairs} address with the filters as they are sent
 * @param {IdOrder} order @param {AbortSignal} signal
 * @param {(sort: string) => Promise<JoinedOrder>} withJoins returns the order to send @returns {Promise<Page>} */
export async function loadInOrder(collection, address, order, signal, withJoins) {
  const filters = conditionsOf(address);
  const { sort, join } = await withJoins(sortFor(valueOf(address, 'sort') ?? '', order));
  const query = inChosenOrder(withValue(filters, 'join', join), sort, address);
  if (order.kind === 'digits' && order.isSmall && /^(-?id)?$/.test(sort)) {
    const page = await loadByDigits(collection, address, signal);
    if (page) return { ...page, order, query };
    order.kind = 'text';
  }
  const offset = Number(valueOf(address, 'offset') ?? 0);
  const list = pathOf(collection) + queryText(query);
  const after = beginnings.get(`${offset} ${list}`);
  /** @type {Pairs} */
  const how = [['limit', String(ROWS)]];
  if (after || offset) how.push(after ? ['after', after] : ['offset', String(offset)]);
  // Counting may read every document, so the page does not wait for it. A sort without an index reads them anyway.
  if (filters.length > 0 && (!sort || order.index)) how.push(['count', 'false']);
  const { rows, next, total, revision, cost } = await askRows(collection, [...query, ...how], { signal });
  for (const { members } of rows) for (const name of Object.keys(JSON.parse(join || '{}'))) members.delete(name);
  const follows = new URLSearchParams(next.split('?')[1]).get('after');
  if (follows) beginnings.set(`${offset + rows.length} ${list}`, follows);
  return { rows, offset, isLast: !next, total, revision, cost, order, query };
}
