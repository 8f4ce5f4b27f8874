// All collections as cards, or the first steps if there is none. A narrow screen has no other list of them.

import { newTableButton } from '../frame/with_dialogs.js';
import { collectionList, documents, listedSchema } from '../shared/collections.js';
import { newCollectionForm, onCounts, showMore } from '../shared/collections.js';
import { button, make, refresh, say } from '../shared/dom.js';
import { icon } from '../shared/icons.js';
import { may, onRights } from '../shared/rights.js';
import { hashOf } from '../shared/route.js';
import { counted } from '../shared/written.js';

/** @param {AbortSignal} signal */
function mainButton(signal) {
  const element = newTableButton(signal);
  element.classList.add('main');
  return element;
}

/** @param {AbortSignal} signal */
const firstSteps = (signal) =>
  make(
    'div',
    { class: 'empty first-steps' },
    icon('data'),
    make('h2', {}, 'Create your first table'),
    make('p', {}, 'A table has fields with types, and can refer to other tables.'),
    mainButton(signal),
    make('p', { class: 'other-way' }, 'Or name a collection without rules, and add documents or import a file.'),
  );

/** @param {Collection} collection */
function card({ name, count }) {
  const about = { class: 'card', href: hashOf({ collection: name, query: [] }), 'data-key': name };
  const picture = icon(listedSchema(name)?.table ? 'table' : 'data');
  return make('li', {}, make('a', about, picture, make('b', {}, name), make('small', {}, documents(count))));
}

export class DataOverview {
  constructor() {
    this.closing = new AbortController();
    const { signal } = this.closing;
    const label = 'Find a collection';
    this.search = make('input', { type: 'search', 'aria-label': label, placeholder: label });
    this.search.addEventListener('input', () => this.show());
    this.total = make('p');
    this.cards = make('ul', { class: 'cards' });
    this.message = make('p', { class: 'empty', role: 'status' });
    this.more = button('Show more', showMore);
    this.form = newCollectionForm(signal);
    this.firstSteps = firstSteps(signal);
    this.actions = make('div', { class: 'actions' }, this.search, mainButton(signal));
    const head = make('header', {}, make('h1', {}, 'Data'), this.total, this.actions);
    const parts = [head, this.firstSteps, this.cards, this.message, this.more];
    this.element = make('section', { class: 'view overview' }, ...parts);
    onCounts(() => this.show(), signal);
    onRights(() => this.show(), signal);
    this.show();
  }

  close() {
    this.closing.abort();
  }

  show() {
    const { known, hasMore, refusal } = collectionList();
    const all = known ?? [];
    const wanted = this.search.value.trim().toLowerCase();
    const shown = all.filter(({ name }) => name.toLowerCase().includes(wanted));
    const collections = counted(all.length, 'collection');
    const count = all.reduce((sum, collection) => sum + collection.count, 0);
    say(this.total, hasMore ? `The first ${collections}` : `${documents(count)} in ${collections}`);
    this.total.hidden = this.search.hidden = all.length === 0;
    this.more.hidden = !hasMore;
    refresh(this.cards, ...shown.map(card));
    const isFirst = known?.length === 0 && may('write');
    const place = isFirst ? this.firstSteps : this.actions;
    this.firstSteps.hidden = !isFirst;
    this.actions.hidden = isFirst || (!known && !refusal);
    if (this.form.parentNode !== place) place.append(this.form); // moving it takes its focus
    if (!known || isFirst || shown.length > 0) say(this.message, refusal);
    else if (all.length > 0)
      say(this.message, `No name${hasMore ? ` of the first ${collections}` : ''} contains this text.`);
    else say(this.message, 'There are no collections that you may read.');
  }
}
