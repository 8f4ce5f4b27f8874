// The tabs of a collection. The address names the tab and keeps the filters, so the documents come back as they were.

import { fill, make, refresh } from '../shared/dom.js';
import { IndexesTab } from '../indexes/indexes.js';
import { hashOf, valueOf, withValue } from '../shared/route.js';
import { withDialogs } from '../frame/with_dialogs.js';

/** By the value of `tab` in the address. */
const TITLES = { '': 'Documents', indexes: 'Indexes', schema: 'Schema' };

export class CollectionTabs {
  /** @param {string} collection @param {HTMLElement} documents the first tab, which is only hidden behind others */
  constructor(collection, documents) {
    this.collection = collection;
    this.documents = documents;
    this.current = '';
    this.leaving = new AbortController();
    this.links = make('nav', { class: 'tabs', 'aria-label': 'This collection' });
    this.other = make('div', { class: 'view', hidden: true });
  }

  close() {
    this.leaving.abort();
  }

  /** @param {Pairs} query */
  show(query) {
    const wanted = valueOf(query, 'tab') ?? '';
    const links = Object.entries(TITLES).map(([tab, title]) => {
      const href = hashOf({ collection: this.collection, query: withValue(query, 'tab', tab) });
      return make('a', { href, 'aria-current': tab === wanted && 'page', 'data-key': title }, title);
    });
    refresh(this.links, ...links);
    if (wanted !== this.current) this.turnTo(wanted);
  }

  /** @param {string} tab */
  turnTo(tab) {
    this.leaving.abort();
    this.leaving = new AbortController();
    const { signal } = this.leaving;
    const mount = (/** @type {View} */ view) => {
      fill(this.other, view.element);
      signal.addEventListener('abort', () => view.close());
    };
    this.current = tab;
    this.documents.hidden = tab !== '';
    this.other.hidden = tab === '';
    fill(this.other);
    if (tab === 'indexes') mount(new IndexesTab(this.collection));
    if (tab === 'schema') withDialogs(({ SchemaTab }) => signal.aborted || mount(new SchemaTab(this.collection)));
  }
}
