// Sends the requests that have a filter, in a form that fits their length.

import { isGiven, query, segment } from './encode.js';
import { FieldsSince } from './fields_since.js';
import { relatedCollections } from './joins.js';
import { parse, stringify } from './json.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Selection } from './filter.js' */
/** @import { Options } from './request.js' */

/** The documents of the collection `name` that a filter and further parameters of the API choose.
 *  @typedef {{name: string, selection: Selection, parameters: Record<string, any>, signal?: AbortSignal,
 *             attemptSeconds?: number, retrySeconds?: number, fieldsSince?: FieldsSince}} Matches */

/** `next` is the next page's `after`, or for groups its `offset`. Only a GET with a next page tells the number
 *  `examined`.
 *  @typedef {{documents: any[], count: number, next: string | number | null, examined?: number}} Page */

export const PAGE_MAX = 1000; // of a GET
export const LONG_PAGE_MAX = 50_000;
const JSON_PARAMETERS = ['guard', 'join', 'compute', 'having'];
const URL_BYTES_MAX = 8192;
const SHORT_URL_BYTES_MAX = 7000; // leaves room for the cursor in Link
const WHERE_BYTES_MAX = 4096; // a read has 8 KiB for all but its `filter`
const QUICK_IDS_BYTES_MAX = 256;

/** Returns the collections of the joins and of $has. @param {Matches} matches */
export const relatedTo = ({ selection, parameters }) =>
  relatedCollections({ filter: selection.rest, join: parameters.join });

/** @param {string} path @param {Selection} selection @param {Matches['parameters']} parameters */
function urlOf(path, { conditions, rest }, parameters) {
  const { compute, having } = parameters;
  if (!rest && !compute && !having) return path + query(parameters, conditions);
  const asText = (/** @type {unknown} */ json) => json && stringify(json);
  const texts = { filter: asText(rest), compute: asText(compute), having: asText(having) };
  return path + query(Object.assign({}, parameters, texts), conditions);
}

/** @param {string} condition */
const unescaped = (condition) => (condition.includes('%') ? decodeURIComponent(condition) : condition);

/** Returns a read of /v1/reads, which a transaction's check takes too. @param {Matches} matches */
export function readOf({ name, selection, parameters }) {
  const { conditions } = selection;
  /** @type {{path: string} & Record<string, any>} */
  const read = { path: segment(name) };
  const hasWhere = conditions.length > 0 && conditions.join().length <= WHERE_BYTES_MAX;
  if (hasWhere) read.where = conditions.map(unescaped);
  read.filter = hasWhere ? selection.rest : selection.whole;
  for (const parameter in parameters) {
    const value = parameters[parameter];
    if (isGiven(parameter, value)) read[parameter] = JSON_PARAMETERS.includes(parameter) ? value : String(value);
  }
  if (parameters.buckets) read.buckets = parse(parameters.buckets); // a read takes more edges in an array
  return read;
}

/** A read of a few documents by their ids is as quick as that of one.
 *  @param {{path: string, where?: string[], expand?: string}} read */
const isQuickRead = ({ path, where, expand }) =>
  path.includes('/') ||
  (where?.length === 1 && !expand && where[0].length <= QUICK_IDS_BYTES_MAX && where[0].startsWith('id:in='));

/** @param {{path: string, where?: string[], filter?: object}} read */
export function shapeOfRead(read) {
  let shape = read.path.includes('/') ? read.path.slice(0, read.path.indexOf('/')) : read.path;
  for (const condition of read.where ?? []) shape += `,${condition.slice(0, condition.indexOf('='))}`;
  for (const field in read.filter) shape += `,${field}`;
  for (const parameter in read) shape += `,${parameter}`;
  return shape;
}

/** Returns the results of reads, which are all of one moment.
 *  @param {Coracle} db @param {{path: string}[]} reads @param {Options} options */
export const sendReads = async (db, reads, options) => (await fetchReads(db, reads, options)).results;

/** Returns the results of reads, the revision that they show, and which of their collections are tables.
 *  @param {Coracle} db @param {{path: string}[]} reads @param {Options} options
 *  @returns {Promise<{results: any[], revision: number, tables?: string[], written?: string[]}>} */
export async function fetchReads(db, reads, options) {
  const hasRelations = reads.some((read) => relatedCollections(read).length > 0);
  const lane = !hasRelations && reads.every(isQuickRead) ? 'read' : 'slow';
  const shape = lane === 'slow' ? reads.map(shapeOfRead).join() : undefined;
  return (await db.request('POST', '/v1/reads', { body: { reads }, lane, shape, ...options })).body;
}

/** The node lacks the memory, or a proxy passes only GET. @param {any} error */
const isRefusedRead = (error) => error?.status >= 400 && error.status < 500;

/** @param {Matches} matches @param {number} limit */
const withLimit = (matches, limit) => ({ ...matches, parameters: { ...matches.parameters, limit } });

/** @param {Matches} matches @param {string} [preference] @returns {Options} */
function optionsOfPage({ signal, attemptSeconds, retrySeconds, fieldsSince = new FieldsSince() }, preference) {
  return { signal, attemptSeconds, retrySeconds, headers: fieldsSince.headers(preference) };
}

/** @param {Coracle} db @param {Matches} matches @returns {Promise<Page>} */
async function postPage(db, matches) {
  const { results, revision } = await fetchReads(db, [readOf(matches)], optionsOfPage(matches));
  if (matches.fieldsSince) matches.fieldsSince.revision ||= revision;
  return results[0];
}

/** A GET has a limit of at least 1, so a header tells the node that a count needs no document.
 *  @param {Coracle} db @param {Matches & {isGrouped?: boolean}} matches @returns {Promise<Page>} */
async function getPage(db, matches) {
  const { name, selection, parameters, isGrouped } = matches;
  const isEmpty = parameters.limit === 0;
  const page = isEmpty ? withLimit(matches, 1) : matches;
  const url = urlOf(`/v1/collections/${segment(name)}`, selection, page.parameters);
  if (url.length > SHORT_URL_BYTES_MAX) return postPage(db, page);

  const isCount = isEmpty && !isGrouped;
  const reply = await db.request('GET', url, optionsOfPage(matches, isCount ? 'documents=none' : undefined));
  matches.fieldsSince?.note(reply);
  const { body, headers } = reply;
  const link = headers.get('Link');
  const search = link && /(\?[^>]*)>; rel="next"/.exec(link)?.[1];
  const next = search ? new URLSearchParams(search).get('after') : null;
  const examined = next ? Number(/examined;desc=(\d+)/.exec(headers.get('Server-Timing') ?? '')?.[1] ?? 0) : 0;
  return { documents: body, count: Number(headers.get('X-Total-Count')), next, examined };
}

/** Only a read of /v1/reads can return a long page. If it is refused, a GET with the highest limit takes its place.
 *  @param {Coracle} db @param {Matches & {isGrouped?: boolean}} matches @returns {Promise<Page>} */
export function fetchPage(db, matches) {
  if (relatedTo(matches).length > 0) return postPage(db, matches);
  const isLong = !matches.isGrouped && matches.parameters.limit > PAGE_MAX;
  if (!isLong) return getPage(db, matches);
  return postPage(db, matches).catch((error) => {
    if (!isRefusedRead(error)) throw error;
    return getPage(db, withLimit(matches, PAGE_MAX));
  });
}

/** Sends a change by filter, or a claim.
 *  @template R @param {Matches} matches @param {object} more parameters @param {string | undefined} patch as JSON
 *  @param {(url: string, body?: string) => Promise<R>} send */
export function sendChange(matches, more, patch, send) {
  const path = `/v1/collections/${segment(matches.name)}`;
  const parameters = Object.assign({}, matches.parameters, more);
  const url = urlOf(path, matches.selection, parameters);
  if (url.length <= SHORT_URL_BYTES_MAX) return send(url, patch);
  const body = `{"filter":${stringify(matches.selection.whole)}${patch ? `,"patch":${patch}` : ''}}`;
  return send(path + query({ ...parameters, filter: 'body' }), body);
}

/** Returns a function that asks for the changes of the matches. @param {Coracle} db @param {Matches} matches
 *  @returns {(position: object, options: Options) => Promise<api.Changes<any>>} */
export function changesOf(db, matches) {
  if (relatedTo(matches).length > 0) {
    throw new TypeError('changes() and live() follow one collection, so they take no $has. Filter by the related ids.');
  }
  const parameters = { collection: matches.name, ...matches.parameters };
  const urlAt = (/** @type {object} */ position) =>
    urlOf('/v1/changes', matches.selection, Object.assign({}, parameters, position));
  if (urlAt({ since: 0, wait_ms: 0 }).length > URL_BYTES_MAX) {
    throw new TypeError('The filter of changes() or live() must fit into a URL of 8 KiB. Use a shorter, wider one.');
  }
  const { fieldsSince = new FieldsSince() } = matches;
  return async (position, options) => {
    const headers = fieldsSince.headers();
    return fieldsSince.note(await db.request('GET', urlAt(position), { headers, ...options })).body;
  };
}
