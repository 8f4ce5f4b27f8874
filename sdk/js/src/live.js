// Lists that follow the changes of a collection.

import { findCurrentNode } from './cluster.js';
import { query, searchParameters } from './encode.js';
import { encodeFilter } from './filter.js';
import { changesOf } from './matches.js';
import { FIELDS, FUNCTION, NO_EXPAND, SEARCH, check, checkOptions, optionsOf } from './options.js';
import { startTask } from './task.js';
import { environment, pause } from './time.js';
import { Watch } from './watch.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Notice } from './watch.js' */

const LIVE_OPTIONS = optionsOf('live()', { ...SEARCH, ...NO_EXPAND, fields: FIELDS, onError: FUNCTION });

/** @param {Coracle} db @param {string} collection @param {unknown} filter
 *  @param {Parameters<api.Collection<any>['live']>[1]} show
 *  @param {Parameters<api.Collection<any>['live']>[2]} options */
export function live(db, collection, filter, show, options) {
  check('The second argument of live()', FUNCTION, show);
  const { fields, q, search, onError, signal: stop } = checkOptions(LIVE_OPTIONS, options);
  const [selection, words] = [encodeFilter(filter), searchParameters(q, search)];
  const fetchChanges = changesOf(db, { name: collection, selection, parameters: { ...words, fields } });
  // The poll only tells when to look, so it needs no more than the conditions that every node takes.
  const filters = [query(words, selection.conditions).slice(1)].filter(Boolean);
  const [documents, revisions] = [new Map(), new Map()];
  const retrySeconds = Math.min(db.retrySeconds, 2); // onError hears soon that the list may be old
  let since = '0';

  /** Returns whether the documents have changed. @param {Notice} notice @param {AbortSignal} signal */
  async function catchUp({ from, to }, signal) {
    if (to === since || isEarlier(to, since)) return false;
    // A node that is cut off reports no changes, and no error either.
    if (!to) await findCurrentNode(db, collection, { retrySeconds, signal, lane: 'slow' });
    if (from && isEarlier(since, from)) since = from;
    const attemptSeconds = db.attemptSeconds + (since === '0' ? 60 : 5);
    const body = await fetchChanges({ since, wait_ms: 0 }, { attemptSeconds, retrySeconds, signal, lane: 'slow' });
    since = body.position;
    return applyChanges(body.changes, documents, revisions);
  }

  return startTask({ onError, signal: stop }, async (signal) => {
    /** @type {Watch | undefined} */
    let watch;
    try {
      /** @type {Notice | undefined} */
      let notice = {};
      for (let isShown = false; !signal.aborted; isShown = true) {
        // Browsers have six connections to an origin for all tabs, so a hidden page gives its own up.
        while (environment.document?.hidden && !signal.aborted) {
          watch?.close();
          [watch, notice] = [undefined, {}];
          await pause(250, signal);
        }
        if (notice && ((await catchUp(notice, signal)) || !isShown)) {
          show([...documents.keys()].sort().map((id) => documents.get(id)), new Map(revisions));
        }
        watch ??= new Watch(db, collection, filters);
        if (isEarlier(since, notice?.to)) {
          // This node lags behind the one that has answered the poll.
          notice = { to: notice?.to };
          await findCurrentNode(db, collection, { retrySeconds, signal, lane: 'slow' });
        } else {
          notice = await watch.next(5000, signal);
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

/** Returns whether the documents have changed.
 *  @param {any[]} changes @param {Map<string, unknown>} documents @param {Map<string, number>} revisions */
function applyChanges(changes, documents, revisions) {
  let hasChanged = false;
  for (const { id, document, revision, reset, dropped } of changes) {
    hasChanged ||= Boolean(reset || dropped || document || documents.has(id));
    if (document) {
      documents.set(id, document);
      revisions.set(id, revision);
    } else {
      for (const map of [documents, revisions]) {
        if (reset || dropped) map.clear();
        else map.delete(id);
      }
    }
  }
  return hasChanged;
}
