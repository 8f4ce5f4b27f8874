// Lists that follow the changes of a collection.

import { findCurrentNode } from './cluster.js';
import { encodeFilter, query, searchParameters } from './encode.js';
import { startTask } from './task.js';
import { environment, pause } from './time.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */

/** @param {Coracle} db @param {string} collection @param {unknown} filter
 *  @param {Parameters<api.Collection<any>['live']>[1]} show
 *  @param {Parameters<api.Collection<any>['live']>[2]} options */
export function live(db, collection, filter, show, { fields, q, search, ...options } = {}) {
  const filters = encodeFilter(filter);
  const [documents, revisions] = [new Map(), new Map()];
  const retrySeconds = Math.min(db.retrySeconds, 2); // onError hears soon that the list may be old
  let since = '0';
  return startTask(options, async (signal) => {
    for (let isShown = false, isQuiet = true; ; isShown = true) {
      // Browsers have six connections to an origin for all tabs, so a hidden page gives its own up.
      while (environment.document?.hidden && !signal.aborted) await pause(250, signal);
      // A node that is cut off reports no changes, and no error either.
      if (isQuiet) await findCurrentNode(db, collection, { retrySeconds, signal });
      const parameters = query({ collection, since, fields, ...searchParameters(q, search) }, filters);
      const attemptSeconds = db.attemptSeconds + (since === '0' ? 60 : 5);
      const path = `/v1/changes${parameters}&wait_ms=${isShown ? 5000 : 0}`;
      const { body } = await db.request('GET', path, { attemptSeconds, retrySeconds, signal });
      const hasChanged = applyChanges(body.changes, documents, revisions);
      since = body.position;
      isQuiet = body.changes.length === 0;
      if (!hasChanged && isShown) continue;
      show([...documents.keys()].sort().map((id) => documents.get(id)), new Map(revisions));
    }
  });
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

/** Returns a function that waits until a matching document may have changed, for at most a second. Its first call
 *  returns at once. It hides errors, since its callers look for themselves afterwards.
 *  @param {Coracle} db @param {string} collection @param {object} filter @param {AbortSignal} [signal] */
export function watch(db, collection, filter, signal) {
  /** @type {string | undefined} */
  let since;
  return async (ms = 1000) => {
    const parameters = { collection, since, fields: 'id', wait_ms: Math.ceil(Math.min(ms, 1000)) };
    const path = `/v1/changes${query(parameters, encodeFilter(filter))}`;
    try {
      since = (await db.request('GET', path, { retrySeconds: 0, attemptSeconds: 3, signal })).body.position;
    } catch {
      await pause(250, signal);
    }
  };
}
