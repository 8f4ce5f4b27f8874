// The documents of a collection: conditions, the table, its pages, and what changes in it meanwhile.

import { clusterId } from './cluster.js';
import { countOf, documents, onCounts } from './collections.js';
import { button, fill, make, renew, say, set } from './dom.js';
import { follow, publish } from './feed.js';
import { Filters } from './filters.js';
import { count, isCountedLater, load, ROWS } from './list.js';
import { isRefusal, pause, Problem } from './request.js';
import { changed, conditionsOf, go, hashOf, valueOf } from './route.js';
import { DocumentTable } from './table.js';
import { written } from './written.js';

const AGAIN_MS = 2000;
const COUNT_SHARE = 20; // counting takes a node at most one part in so many of its time

export class CollectionView {
  /** @param {string} name @param {Record<'create' | 'import' | 'export' | 'drop', () => void>} acts */
  constructor(name, acts) {
    this.name = name;
    this.closing = new AbortController();
    this.loading = new AbortController();
    /** @type {Page | undefined} */
    this.page = undefined;
    /** @type {number | undefined} */
    this.matches = undefined;
    /** The query of that page. @type {string | undefined} */
    this.shown = undefined;
    this.unseen = 0;
    /** Which list is being counted. @type {AbortSignal | undefined} */
    this.counting = undefined;
    this.isDue = false;
    /** @type {Route} */
    this.route = { collection: name, query: [] };
    this.total = make('p', { class: 'total', role: 'status' });
    const actions = make(
      'div',
      { class: 'actions' },
      button('New', acts.create, { class: 'main' }),
      button('Import', acts.import),
      button('Export', acts.export),
      button('Drop', acts.drop),
    );
    this.filters = new Filters((query, isSmall) => go({ collection: name, query }, isSmall));
    const sort = (/** @type {string} */ order) =>
      go({ collection: name, query: changed(this.route.query, 'sort', order) });
    this.table = new DocumentTable(sort, (id) => hashOf({ ...this.route, id }));
    this.scroll = make(
      'div',
      { class: 'scroll', role: 'region', tabindex: 0, 'aria-label': 'The documents' },
      this.table.element,
    );
    this.message = make('p', { class: 'message' });
    this.news = button('', () => this.reload(), { class: 'news', hidden: true });
    this.pages = make('nav', { class: 'pages', 'aria-label': 'Pages' });
    const back = make('a', { href: '#/', class: 'back' }, 'Collections');
    const head = make('header', {}, back, make('h1', { title: name }, name), this.total, actions);
    this.element = make(
      'section',
      { class: 'collection' },
      head,
      this.filters.element,
      this.message,
      this.scroll,
      this.news,
      this.pages,
    );
    onCounts(() => this.showTotal(), this.closing.signal);
  }

  close() {
    this.closing.abort();
    this.loading.abort();
  }

  /** @param {Route} route */
  show(route) {
    const isSame = this.page && JSON.stringify(route.query) === JSON.stringify(this.route.query);
    this.route = route;
    if (!isSame) this.reload();
  }

  async reload() {
    this.loading.abort();
    this.loading = new AbortController();
    const { signal } = this.loading;
    const { query } = this.route;
    this.filters.show(query, this.table.columns); // what is wrong with it has to be seen, too
    set(this.scroll, { 'aria-busy': true });
    try {
      const page = await load(this.name, query, signal);
      this.showPage(page);
      await this.watch(page, signal);
    } catch (error) {
      if (signal.aborted) return;
      // What was there stays, unless the token has ended. Since when it is old, the foot of the page says.
      if (isRefusal(error)) this.page = this.shown = undefined;
      if (this.shown !== JSON.stringify(query)) this.say(error instanceof Error ? error.message : String(error));
      if (error instanceof Problem && error.status > 0 && error.status < 500) return;
      await pause(AGAIN_MS);
      if (!signal.aborted) this.reload();
    }
  }

  /** In the place of the table. @param {string} text @param {Child[]} more */
  say(text, ...more) {
    fill(this.message, text, ...more);
    this.message.hidden = text === '';
    this.scroll.hidden = text !== '';
    set(this.scroll, { 'aria-busy': undefined });
  }

  /** @param {Page} page */
  showPage(page) {
    const { query } = this.route;
    this.page = page;
    this.shown = JSON.stringify(query);
    this.matches = page.total;
    this.unseen = 0;
    this.news.hidden = true;
    this.table.show(page, valueOf(query, 'sort') ?? '');
    this.filters.show(query, this.table.columns);
    this.say(page.rows.length > 0 ? '' : this.emptiness(query));
    this.showTotal();
    this.showPages(page);
  }

  /** @param {Pairs} query */
  emptiness(query) {
    if (valueOf(query, 'offset')) return 'This page of the list has no documents any more.';
    if (conditionsOf(query).length > 0) return 'No document matches the filters.';
    return 'This collection has no documents. Add one with New or Import.';
  }

  showTotal() {
    const all = countOf(this.name);
    const isPart = conditionsOf(this.route.query).length > 0;
    const matches = this.matches === undefined ? '…' : written(this.matches);
    const total = all === undefined ? '' : documents(all);
    say(this.total, isPart ? `${matches} of ${total}` : total);
  }

  /** @param {Page} page */
  showPages({ rows, offset, isLast }) {
    const to = (/** @type {number} */ place) =>
      hashOf({
        collection: this.name,
        query: changed(this.route.query, 'offset', place > 0 ? String(place) : ''),
      });
    const link = (/** @type {string} */ text, /** @type {number} */ place) =>
      make('a', { href: to(place), 'data-key': text }, text);
    const end = offset + rows.length;
    this.pages.hidden = isLast && offset === 0;
    renew(
      this.pages,
      offset > 0 && link('First', 0),
      offset > 0 && link('Previous', Math.max(0, offset - ROWS)),
      make('span', {}, rows.length > 0 ? `${written(offset + 1)} to ${written(end)}` : ''),
      !isLast && link('Next', end),
    );
  }

  /** What changes from this page on. @param {Page} page @param {AbortSignal} signal */
  async watch(page, signal) {
    const conditions = conditionsOf(this.route.query);
    if (isCountedLater(this.route.query)) this.recount();
    const since = `${await clusterId()}-${page.revision}`;
    await follow([['collection', this.name], ...conditions], since, signal, (change) => this.take(change));
  }

  /** @param {Change} change @returns {boolean} false: all begins anew */
  take(change) {
    publish(change);
    if (change.reset || (change.document && this.page?.rows.length === 0)) {
      this.reload();
      return false;
    }
    if (conditionsOf(this.route.query).length > 0) this.recount();
    if (this.table.take(change) || !this.couldShow(change.id ?? '')) return true;
    this.unseen++;
    say(this.news, `Show ${written(this.unseen)} more ${this.unseen === 1 ? 'change' : 'changes'}`);
    this.news.hidden = false;
    return true;
  }

  /** Whether a document that is new to the table would stand on this page. @param {string} id */
  couldShow(id) {
    const { rows, offset, isLast } = /** @type {Page} */ (this.page);
    if (valueOf(this.route.query, 'sort')) return true;
    return (offset === 0 || id > rows[0].id) && (isLast || id < rows[rows.length - 1].id);
  }

  /** Counts matches anew, rarely enough to cost the node little. */
  async recount() {
    const { signal } = this.loading;
    this.isDue = true;
    if (this.counting === signal) return;
    this.counting = signal;
    while (this.isDue && !signal.aborted) {
      this.isDue = false;
      const began = performance.now();
      const matches = await count(this.name, this.route.query, signal).catch(() => undefined);
      if (signal.aborted) return;
      this.matches = matches ?? this.matches;
      this.showTotal();
      await pause(Math.max(AGAIN_MS, COUNT_SHARE * (performance.now() - began)));
    }
    if (this.counting === signal) this.counting = undefined;
  }
}
