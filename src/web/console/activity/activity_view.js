// The requests that cause the most work, the long ones that are running, the collections' sizes, and unused indexes.

import { loadActivity } from './activity.js';
import { cluster } from '../shared/cluster.js';
import { button, draw, make, refresh, say } from '../shared/dom.js';
import { openNewIndex } from '../indexes/indexes.js';
import { rest } from '../shared/request.js';
import { may, rights } from '../shared/rights.js';
import { hashOf } from '../shared/route.js';
import { counted, SECOND, sizeOf, spanOf, written } from '../shared/written.js';

/** @import {Activity, RequestShape, RunningRow, ShapeRow} from './activity.js' */

const EVERY_MS = 2000;
const FIRST_ROWS = 8;

/** @param {number} us */
function duration(us) {
  if (us < 100) return '<\u00a00.1\u00a0ms';
  return us < 1e6 ? `${(us / 1e3).toFixed(1)}\u00a0ms` : `${(us / 1e6).toFixed(1)}\u00a0s`;
}

/** @param {string} collection */
const collectionLink = (collection) => make('a', { href: hashOf({ collection, query: [] }) }, collection);

/** @param {string} name */
const indexText = (name) => (name === '*' ? 'of words' : `on ${name}`);

/** @param {RequestShape} shape @param {Child} [advice] */
function requestPart({ token, method, route, collection, query }, advice) {
  if (token === null) return make('div', {}, 'Other requests, too rare to be listed');
  const path = route?.replace('{collection}', collection ?? '{collection}');
  const place = collection && path === route && `, on ${collection}`;
  const purpose = /^\/(page\/|$)/.test(route ?? '') && ", for the console's own files";
  return make(
    'div',
    {},
    make('code', {}, path ? `${method} ${path}` : 'No route', query && make('span', {}, ` ${query}`)),
    make('small', {}, token === 'anyone' ? 'without a token' : `token ${token}`, place || null, purpose),
    advice,
  );
}

/** @param {ShapeRow} shape */
function indexOffer({ collection, missing_index: index, missing_collation: collation }) {
  if (!collection || !index) return undefined;
  const attributes = { class: 'link', 'data-key': `${collection}/${index}` };
  const open = () => openNewIndex(collection, index, undefined, collation === 'caseless');
  const offer = button('Make this index', open, attributes);
  return make('p', { class: 'warning' }, `An index ${indexText(index)} would help. `, offer);
}

/** @param {string} percent */
const share = (percent) =>
  draw('svg', { class: 'share', 'aria-hidden': true }, draw('rect', { width: percent, height: '100%' }));

/** @param {Activity['nodes'][number]} node */
function loadCard({ node, load_percent: load }) {
  const percent = `${load}%`;
  const title = make('h2', {}, `Load of node ${node}`);
  return make('div', { class: 'card figure' }, title, make('b', {}, percent), share(percent));
}

/** @param {ShapeRow} shape @param {number} allWork */
function shapeEntry(shape, allWork) {
  const { calls, examined, returned, errors, conflicts } = shape;
  const percent = `${Math.round((100 * shape.work) / allWork)}%`;
  const mean = (/** @type {number} */ us) => duration(us / Math.max(1, calls));
  const failed = errors > 0 && make('span', { class: 'attention' }, `, ${counted(errors, 'error')}`);
  const waited = shape.waited_us > 0 && `, waited ${mean(shape.waited_us)}`;
  return make(
    'li',
    {},
    make('div', {}, make('b', {}, percent), share(percent)),
    requestPart(shape, indexOffer(shape)),
    make(
      'div',
      { class: 'figures' },
      make('p', {}, counted(calls, 'call'), failed, conflicts > 0 && `, ${counted(conflicts, 'conflict')}`),
      make('small', {}, `mean ${mean(shape.time_us)}`, waited, `, slowest ${duration(shape.slowest_us)}`),
      examined > 0 && make('small', {}, `${written(examined)} examined, ${written(returned)} returned`),
    ),
  );
}

/** @param {RunningRow} row */
function runningEntry(row) {
  const place = make('div', { class: 'figures' }, `at node ${row.node}`);
  return make('li', {}, make('b', {}, duration(row.time_us)), requestPart(row), place);
}

/** @param {Activity} activity */
const collectionEntries = ({ collections, indexes }) =>
  collections.map(({ name, documents, bytes }) => {
    const indexBytes = indexes.reduce((sum, index) => sum + (index.collection === name ? index.memory_bytes : 0), 0);
    const details = [counted(documents, 'document'), indexBytes > 0 && `; indexes take ${sizeOf(indexBytes)}`];
    const figures = make('small', { class: 'figures' }, ...details);
    return make('li', {}, make('b', {}, sizeOf(bytes)), make('div', {}, collectionLink(name)), figures);
  });

/** A node that has not answered may be the only one that uses an index. @param {Activity} activity */
const unusedEntries = ({ indexes, faults }) =>
  indexes
    .filter(({ unused }) => unused && faults.length === 0)
    .map(({ collection, name, memory_bytes: bytes }) => {
      const title = name === undefined ? 'the ranked search' : `the index ${indexText(name)}`;
      const about = make('div', {}, collectionLink(collection), `: ${title}`);
      return make('li', {}, make('b', {}, sizeOf(bytes)), about);
    });

export class ActivityView {
  constructor() {
    this.isClosed = false;
    /** The titles of the sections that show all their rows. @type {Set<string>} */
    this.opened = new Set();
    const spans = ['The last minute', 'Since the nodes started'].map((text) => make('option', {}, text));
    this.span = make('select', { 'aria-label': 'Time span', onchange: () => this.load() }, ...spans);
    this.message = make('p', { role: 'status', class: 'warning' });
    this.content = make('div');
    const head = make('header', {}, make('h1', {}, 'Activity'), make('div', { class: 'actions' }, this.span));
    this.element = make('section', { class: 'view activity' }, head, this.message, this.content);
    this.watch();
  }

  close() {
    this.isClosed = true;
  }

  async watch() {
    while (!this.isClosed) {
      const hasAsked = !document.hidden && (await this.load());
      await rest(hasAsked ? EVERY_MS : EVERY_MS / 10);
    }
  }

  /** Returns whether it has asked the nodes. They log each refusal, so it does not ask without the right. */
  async load() {
    this.span.hidden = !may('manage');
    if (!may('manage')) {
      refresh(this.content);
      say(this.message, rights().name && 'To see the activity, sign in with a token that may manage.');
      return false;
    }
    if (cluster().members.length === 0) return false;
    const span = this.span.selectedIndex;
    const activity = await loadActivity(span === 0);
    if (span === this.span.selectedIndex) this.show(activity);
    return true;
  }

  /** @param {string} title @param {HTMLElement[]} entries @param {Child} [remark] */
  section(title, entries, remark) {
    const shown = this.opened.has(title) ? entries : entries.slice(0, FIRST_ROWS);
    const showAll = () => {
      this.opened.add(title);
      this.load();
    };
    return make(
      'section',
      { hidden: entries.length === 0 },
      make('h2', {}, title),
      make('small', {}, remark),
      make('ul', { class: 'entries' }, ...shown),
      shown.length < entries.length && button(`Show all ${written(entries.length)}`, showAll, { 'data-key': title }),
    );
  }

  /** @param {Activity} activity */
  show(activity) {
    const { nodes, shapes, collections, hasMoreCollections } = activity;
    const work = shapes.reduce((sum, shape) => sum + shape.work, 1);
    const requests = shapes.map((shape) => shapeEntry(shape, work));
    const uptime = spanOf(Math.min(...nodes.map((node) => node.uptime_ms)) / SECOND);
    const since = `No query has used these since the last start of a node, ${uptime} ago.`;
    const limit = hasMoreCollections && `Only the first ${written(collections.length)} by name are compared.`;
    say(this.message, activity.faults.join(' '));
    refresh(
      this.content,
      make('div', { class: 'cards' }, ...nodes.map(loadCard)),
      this.section('Requests, by their share of the work', requests),
      this.section('Running now', activity.running.map(runningEntry)),
      this.section('Sizes of the collections', collectionEntries(activity), limit),
      this.section('Unused indexes', unusedEntries(activity), since),
    );
  }
}
