// Asks the nodes, before a change, whether their history will have room for its undo, and warns if it will not.

import { askNode } from './cluster.js';
import { make, say } from './dom.js';
import { here, isReached, places } from './nodes.js';
import { pathOf } from './request.js';

/** @typedef {{limited_by?: 'disk' | 'bytes' | 'off' | null, schema?: string | null,
 *   hidden_references?: true}} UndoForecast */

/** A node that has given no forecast may have room, so nothing is ruled out then.
 * @param {(UndoForecast & {name: string})[]} forecasts */
function undoWarning(forecasts) {
  const limits = forecasts.map((forecast) => forecast.limited_by);
  if (limits.length > 0 && limits.every((limit) => limit === 'off'))
    return 'An undo may be impossible, because no node that this page can reach keeps a history.';
  if (!limits.includes('disk') && !limits.includes('bytes')) return '';
  const names = forecasts.filter((forecast) => forecast.limited_by === null).map(({ name }) => name);
  if (names.length > 0) return `An undo may be possible only on ${names.join(', ')}. The other nodes lack the space.`;
  const cause = limits.includes('disk') ? 'the disk has no room' : '--history-bytes is too low';
  return `An undo may be impossible, because ${cause} to keep the history beyond the next snapshot.`;
}

export class UndoOutlook {
  /** @param {string} collection @param {'drop' | 'delete' | 'patch'} change */
  constructor(collection, change) {
    this.collection = collection;
    this.change = change;
    /** Shows the warning in a dialog. */
    this.element = make('p', { class: 'warning', role: 'alert', hidden: true });
    this.warning = '';
    /** The undo needs --keep-timestamps. */
    this.keepsTimestamps = false;
    /** References lead to the collection from others that the token may not read. */
    this.hasHiddenReferences = false;
    this.path = '';
    /** Resolves when the nodes have answered the last update(). It never rejects. */
    this.ready = Promise.resolve();
  }

  /** Asks again if the change has another size. @param {{count?: number, isBatch?: boolean, patch?: string}} size */
  update({ count, isBatch = false, patch = '' } = {}) {
    const query = new URLSearchParams({ change: this.change, batch: String(isBatch) });
    if (count !== undefined) query.set('documents', String(count));
    // The size is rounded up, so that not every typed letter causes requests.
    if (patch) query.set('patch_bytes', String(2 ** Math.ceil(Math.log2(new Blob([patch]).size))));
    const path = `${pathOf(this.collection)}/undo/forecast?${query}`;
    if (path !== this.path) this.ready = this.askNodes(path);
    return this.ready;
  }

  /** Asks again for the whole collection. */
  renew() {
    this.path = '';
    return this.update();
  }

  /** @param {string} path */
  async askNodes(path) {
    this.path = path;
    const others = places().filter(({ url }) => url !== here().url && isReached(url));
    /** @type {(UndoForecast & {name: string})[]} */
    const forecasts = await Promise.all(
      [here(), ...others].map(async ({ name, url }) => ({ ...(await askNode(url, path))?.body, name })),
    );
    if (path !== this.path) return;
    const isTable = forecasts.some(({ schema }) => schema === 'table');
    this.keepsTimestamps = isTable && this.change !== 'patch';
    this.hasHiddenReferences = forecasts[0].hidden_references === true;
    this.warning = undoWarning(forecasts);
    this.element.hidden = this.warning === '';
    say(this.element, this.warning);
  }
}
