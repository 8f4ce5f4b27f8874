// db.read(): several reads in one request, as of one moment.

import { nameOf, segment } from './encode.js';
import { CoracleError } from './errors.js';
import { encodeJoins, rowReviver } from './joins.js';
import { readOf, sendReads } from './matches.js';
import { checkOptions, describeValue, innerOptionsOf, isPlainObject } from './options.js';
import {
  READ_CALLS, TOTALS, countQuery, encodeExpand, finishPage, groupsQuery, listQuery, pageRequest,
} from './queries.js';
import { filterOfDocument } from './where.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Derived } from './joins.js' */
/** @import { Page } from './matches.js' */
/** @import { Query } from './queries.js' */

const VIEW_CALLS = {
  get: innerOptionsOf('view', READ_CALLS.get),
  page: innerOptionsOf('view', READ_CALLS.page),
  count: innerOptionsOf('view', READ_CALLS.count),
  groups: innerOptionsOf('view', READ_CALLS.groups),
};

class PlannedRead {
  /** @param {{path: string, expand?: string, join?: object}} read @param {(result: any) => unknown} finish */
  constructor(read, finish) {
    this.read = read;
    this.finish = finish;
  }
}

/** @param {Query} wanted @param {(page: Page) => unknown} finish */
function planPage(wanted, finish) {
  return new PlannedRead(readOf(pageRequest(wanted, wanted.limit)), (page) => {
    // A further page would be of a later moment.
    if (page.next !== null && page.documents.length < wanted.limit) {
      const detail = `The read of "${wanted.name}" exceeds 1,000 documents or 2 MiB. Lower its limit.`;
      throw new CoracleError({ code: 'result_too_large', detail });
    }
    return finish(finishPage(wanted, page, wanted.limit));
  });
}

const VIEW = Object.freeze({
  /** @param {unknown} collection @param {api.Id} id @param {Derived & {expand?: any, where?: object}} [given] */
  get(collection, id, given) {
    const options = checkOptions(VIEW_CALLS.get, given);
    const [expand, join] = [encodeExpand(options.expand), encodeJoins(options.join)];
    const reviveRow = rowReviver(collection, options);
    const path = `${segment(nameOf(collection))}/${segment(id)}`;
    if (options.where || options.compute) {
      const related = { expand: options.expand, join: options.join, compute: options.compute };
      const wanted = listQuery('first', collection, filterOfDocument(id, options.where), related);
      return planPage(wanted, ({ documents }) => documents[0]);
    }
    return new PlannedRead({ path, expand, join }, ({ document, expanded }) => {
      if (!document) return undefined;
      const row = expand ? { document, expanded } : document;
      reviveRow?.(row);
      return row;
    });
  },
  /** @param {unknown} collection @param {unknown} filter @param {api.ListOptions<any>} [options] */
  page: (collection, filter = {}, options = undefined) => {
    const wanted = listQuery('page', collection, filter, checkOptions(VIEW_CALLS.page, options));
    return planPage(wanted, ({ documents, count }) => ({ documents, total: count }));
  },
  /** @param {unknown} collection @param {unknown} filter @param {api.RankedSearch<any>} [options] */
  count: (collection, filter = {}, options = undefined) =>
    planPage(countQuery(collection, filter, checkOptions(VIEW_CALLS.count, options)), ({ count }) => count),
  /** @param {unknown} collection @param {unknown} filter @param {api.GroupOptions<any>} options */
  groups: (collection, filter, options) => {
    const wanted = groupsQuery(collection, filter, /** @type {any} */ (checkOptions(VIEW_CALLS.groups, options)));
    return planPage(wanted, ({ documents }) => documents);
  },
});

/** Runs a page, or what the options ask for: groups, or the first page of a list. Returns the plan.
 *  @param {Coracle} db @param {unknown} collection @param {unknown} filter @param {any} options */
export async function explainRead(db, collection, filter = {}, options = undefined) {
  const isGrouped = ['by', ...Object.keys(TOTALS)].some((name) => options?.[name]);
  const { count, ...others } = options || {};
  const call = count === false ? 'list' : 'page';
  const given = isPlainObject(options) ? others : options;
  const wanted = isGrouped ? groupsQuery(collection, filter, given) : listQuery(call, collection, filter, given);
  const read = { ...readOf(pageRequest(wanted, wanted.limit)), explain: true };
  return (await sendReads(db, [read], { signal: options?.signal }))[0].plan;
}

/** @param {Coracle} db @param {(view: typeof VIEW) => any} choose @param {AbortSignal} [signal]
 *  @returns {Promise<any>} */
export async function readTogether(db, choose, signal) {
  const chosen = choose(VIEW);
  const plans = Array.isArray(chosen) ? Array.from(chosen) : isPlainObject(chosen) ? Object.values(chosen) : undefined;
  if (!plans?.every((plan) => plan instanceof PlannedRead)) {
    const wrong = describeValue(plans ? plans.find((plan) => !(plan instanceof PlannedRead)) : chosen);
    throw new TypeError(`The function of read() must return an array or object of its view's reads, not ${wrong}.`);
  }
  const results = plans.length > 0 ? await sendReads(db, plans.map(({ read }) => read), { signal }) : [];
  const values = plans.map(({ finish }, i) => finish(results[i]));
  return Array.isArray(chosen) ? values : Object.fromEntries(Object.keys(chosen).map((key, i) => [key, values[i]]));
}
