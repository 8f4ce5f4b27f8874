// Lists that follow the changes of a collection.

import { findCurrentNode } from './cluster.js';
import { findNoMatch } from './concerns.js';
import { refuseOrderOfDurations } from './durations.js';
import { query, searchParameters } from './encode.js';
import { FieldsSince } from './fields_since.js';
import { encodeFilter } from './filter.js';
import { stringify } from './json.js';
import { changesOf } from './matches.js';
import { reviveChanges } from './model.js';
import {
  FIELDS, FUNCTION, NO_JOINS, POSITIVE, SEARCH, SORTING, check, checkOptions, isPlainObject, listOptionsOf,
  localOptionsOf, refused,
} from './options.js';
import { listQuery } from './queries.js';
import { SortedDocuments } from './sorted_documents.js';
import { startTask } from './task.js';
import { environment, pause } from './time.js';
import { Watch } from './watch.js';
import { readWindow } from './window.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Notice } from './watch.js' */

const IN_WINDOW = refused('Write { window: { sort, limit } }');
const LIVE_OPTIONS = listOptionsOf('live()', {
  ...SEARCH,
  ...NO_JOINS,
  ...{ sort: IN_WINDOW, collation: IN_WINDOW, nulls: IN_WINDOW, limit: IN_WINDOW },
  fields: FIELDS,
  window: { takes: "an object such as { sort: '-price', limit: 10 }", test: (value) => !value || isPlainObject(value) },
  onError: FUNCTION,
});
const WINDOW = localOptionsOf("live()'s window", { ...SORTING, limit: POSITIVE });

/** @param {{name: string}} source @param {unknown} filter @param {api.LiveOptions<any>} options */
function windowQuery(source, filter, { window, fields, q, search }) {
  if (!window || Object.keys(window).length === 0) return undefined;
  const { sort, collation, nulls, limit } = checkOptions(WINDOW, window);
  refuseOrderOfDurations(source, {}, undefined, sort);
  const wanted = listQuery('list', source.name, filter, { sort, collation, nulls, limit, q, search });
  return { ...wanted, parameters: { ...wanted.parameters, fields: fields && `${fields},id`, with: 'revision' } };
}

/** Like SortedDocuments, for a window, which is read as a whole and has the node's order. */
class WindowDocuments {
  /** @type {unknown[]} */
  #documents = [];
  /** @type {Map<string, number>} */
  #revisions = new Map();

  /** @param {string} id */
  has(id) {
    return this.#revisions.has(id);
  }

  /** Returns whether the documents have changed. @param {any[]} rows of the whole window */
  apply(rows) {
    const revisions = new Map(rows.map(({ document, revision }) => [String(document.id), revision]));
    const old = this.#revisions;
    if (revisions.size === old.size && [...revisions].every(([id, revision]) => old.get(id) === revision)) return false;
    this.#documents = rows.map(({ document }) => document);
    this.#revisions = revisions;
    return true;
  }

  /** @returns {[any[], Map<string, number>]} */
  shown() {
    return [[...this.#documents], new Map(this.#revisions)];
  }
}

/** @param {Coracle} db @param {{name: string}} source @param {unknown} filter
 *  @param {Parameters<api.Collection<any>['live']>[1]} show
 *  @param {api.LiveOptions<any>} [given] */
export function live(db, source, filter, show, given) {
  const collection = source.name;
  check('The second argument of live()', FUNCTION, show);
  const options = checkOptions(LIVE_OPTIONS, given);
  const { fields, q, search, onError, signal: stop } = options;
  const windowed = windowQuery(source, filter, options);
  const [selection, words] = [encodeFilter(filter), searchParameters(q, search)];
  refuseOrderOfDurations(source, {}, filter);
  const fieldsSince = new FieldsSince();
  const matches = { name: collection, selection, parameters: words, fieldsSince };
  const fetchChanges = changesOf(db, { ...matches, parameters: { ...words, fields } });
  const json = selection.rest && stringify(selection.rest);
  const filters = [query({ ...words, filter: json }, selection.conditions).slice(1)].filter(Boolean);
  const documents = windowed ? new WindowDocuments() : new SortedDocuments();
  const retrySeconds = Math.min(db.retrySeconds, 2); // onError hears soon that the list may be old
  const matchesAll = Object.keys(selection.whole).length === 0 && !words.q;
  let since = '0';
  /** A document that was passed over may match until this position, so the list shows no earlier state. */
  let earliest = '';

  /** Returns whether the list stays as it is: it has none of the changed documents, and none of them matches.
   *  @param {Notice} notice @param {Watch} watch @param {AbortSignal} signal */
  async function passOver({ to = '', ids }, watch, signal) {
    if (signal.aborted || !ids || [...ids.keys()].some((id) => documents.has(id))) return false;
    const written = [...ids.keys()].filter((id) => ids.get(id));
    if (written.length === 0) return true;
    if (matchesAll || watch.isAlone) return false; // asking would save no request
    const revision = await findNoMatch(db, matches, written, signal);
    if (revision !== undefined) earliest = `${to.split('-')[0]}-${revision}`;
    return revision !== undefined;
  }

  /** Returns the next notice, unless the list can pass over it. @param {Watch} watch @param {AbortSignal} signal */
  async function nextConcern(watch, signal) {
    const notice = await watch.next(5000, signal);
    if (!notice?.to || !(await passOver(notice, watch, signal))) return notice;
    if (isEarlier(since, notice.to)) since = notice.to;
    return undefined;
  }

  /** Returns whether the documents have changed. @param {Notice} notice @param {AbortSignal} signal */
  async function catchUp({ from, to, changes }, signal) {
    if (windowed) {
      // Only the node knows which document moves up when one leaves the window, so the window is read again.
      const rows = await readWindow(db, { ...windowed, fieldsSince }, { retrySeconds, signal });
      reviveChanges(source, rows);
      return documents.apply(rows);
    }
    if (to === since || isEarlier(to, since)) return false;
    // A node that is cut off reports no changes, and no error either.
    if (!to) await findCurrentNode(db, collection, { retrySeconds, signal, lane: 'slow' });
    if (from && isEarlier(since, from)) since = from;
    const attemptSeconds = db.attemptSeconds + (since === '0' ? 60 : 5);
    const body =
      changes && to && from === since
        ? { changes, position: to }
        : await fetchChanges({ since, wait_ms: 0 }, { attemptSeconds, retrySeconds, signal, lane: 'slow' });
    since = body.position;
    reviveChanges(source, body.changes);
    return documents.apply(body.changes);
  }

  return startTask(db, { onError, signal: stop }, async (signal) => {
    /** @type {Watch | undefined} */
    let watch;
    try {
      /** @type {Notice | undefined} */
      let notice = {};
      for (let isShown = false; !signal.aborted; ) {
        // Browsers have six connections to an origin for all tabs, so a hidden page gives its own up.
        while (environment.document?.hidden && !signal.aborted) {
          watch?.close();
          [watch, notice] = [undefined, {}];
          await pause(250, signal);
        }
        if (notice && (await catchUp(notice, signal))) isShown = false;
        if (!isShown && !isEarlier(since, earliest)) {
          isShown = true;
          show(...documents.shown());
        }
        watch ??= new Watch(db, collection, filters);
        watch.takesChanges = !windowed && !fields;
        /** @type {string | undefined} */
        const to = isShown ? notice?.to : laterOf(notice?.to, earliest);
        if (isEarlier(since, to)) {
          // This node lags behind one that has answered before.
          notice = { to };
          await findCurrentNode(db, collection, { retrySeconds, signal, lane: 'slow' });
        } else {
          notice = await nextConcern(watch, signal);
        }
      }
    } finally {
      watch?.close();
    }
  });
}

/** A position is CLUSTER-REVISION. Those of different clusters have no order.
 *  @param {string} [a] @param {string} [b] */
function isEarlier(a = '', b = '') {
  const [[cluster, revision], [otherCluster, otherRevision]] = [a.split('-'), b.split('-')];
  return cluster === otherCluster && Number(revision) < Number(otherRevision);
}

/** @param {string | undefined} a @param {string} b */
const laterOf = (a, b) => (isEarlier(b, a) ? a : b);
