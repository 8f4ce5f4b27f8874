// The input of a reference: a combobox that shows the parent's name, and searches the parents by name or id. The node
// does the search, so there may be any number of them. Typing changes the document only when a parent is chosen.

import { VERBATIM } from '../shared/action_dialog.js';
import { countOf } from '../shared/collections.js';
import { button, fill, make, say, set } from '../shared/dom.js';
import { pathTo } from '../shared/fields.js';
import { icon } from '../shared/icons.js';
import { hasCode, messageOf, pause } from '../shared/request.js';
import { hashOf } from '../shared/route.js';
import { askReads, documentsIn, readPath, withNaming } from './names.js';
import { askName } from './parent_names.js';

const OPTIONS_MAX = 8;
const SORTED_MAX = 20000; // parents; sorting so many costs no noticeable time
const TYPING_MS = 150;

/** @typedef {import('./names.js').Named} Named */

let pickers = 0;

/** Returns the first matches, the best first: the id, the whole name, its beginning, a part of it, and a part of
 * another field such as the email.
 * @param {string} collection @param {string} text @param {AbortSignal} signal */
const findParents = (collection, text, signal) =>
  withNaming(collection, async (naming) => {
    const { choices, fields, paths } = naming;
    const isSorted = paths.length > 0 && (countOf(collection) ?? Infinity) <= SORTED_MAX;
    const order = isSorted && { sort: [paths[0]], collation: 'caseless' };
    const list = { path: collection, fields, limit: OPTIONS_MAX + 1, count: false, ...order };
    if (!text) return (await askReads([list], signal)).flatMap(documentsIn).map((parent) => naming.named(parent));

    const search = naming.hasTextIds ? fields : paths;
    const shown = choices[0]?.map((name) => pathTo(name)) ?? [];
    const words = text.replaceAll('"', ' ').trim();
    const reads = [];
    if (paths.length > 0) reads.push({ ...list, filter: { [paths[0]]: { eqCaseless: text } } });
    if (isSorted) reads.push({ ...list, filter: { [paths[0]]: { startsWith: text } } });
    if (words && shown.length > 0) reads.push({ ...list, q: words, search: shown });
    if (words && search.length > shown.length) reads.push({ ...list, q: words, search });
    // A text that cannot be an id would fail the whole request, so this read has its own.
    const byId = askReads([{ path: readPath(collection, text), fields }], signal).catch((error) => {
      if (!hasCode(error, 'invalid_id')) throw error;
      return [];
    });
    const results = await Promise.all([byId, reads.length > 0 ? askReads(reads, signal) : []]);
    const found = results.flat().flatMap(documentsIn).map((parent) => naming.named(parent));
    return [...new Map(found.map((parent) => [parent.id, parent])).values()];
  });

export class ParentPicker {
  /**
   * @param {string} collection of the parents
   * @param {string | undefined} id of the present parent
   * @param {{name: string, isOptional: boolean, onChoose: (parent: Named | undefined) => void,
   *   onType: (text: string | undefined) => void}} field onType() gets undefined when the search is abandoned
   */
  constructor(collection, id, field) {
    this.collection = collection;
    this.field = field;
    this.id = id;
    /** What the input shows for that parent. */
    this.label = '';
    /** The input has a search instead. */
    this.isTyped = false;
    /** @type {Named[]} */
    this.found = [];
    /** The position of the option that Enter chooses, or -1. */
    this.active = -1;
    this.searching = new AbortController();
    /** Resolves when the last search has ended. It never rejects. */
    this.searched = Promise.resolve();

    this.list = make('ul', { id: `parents-${++pickers}`, role: 'listbox', 'aria-label': collection });
    this.status = make('small', { role: 'status' });
    const keepFocus = (/** @type {Event} */ event) => event.preventDefault();
    this.results = make('div', { class: 'results', hidden: true, onmousedown: keepFocus }, this.list, this.status);
    this.input = make('input', {
      ...VERBATIM,
      role: 'combobox',
      placeholder: `Search ${collection}`,
      'aria-autocomplete': 'list',
      'aria-controls': this.list.id,
      'aria-expanded': 'false',
      onclick: () => this.results.hidden && this.browse(),
      oninput: () => this.type(this.input.value),
      onkeydown: (/** @type {KeyboardEvent} */ event) => this.handleKey(event),
      onblur: () => this.finish(),
    });
    const clear = () => {
      this.choose(undefined);
      this.input.focus();
    };
    this.clear = button('×', clear, { class: 'quiet square', 'aria-label': `Clear ${field.name}` });
    this.link = make('a', { class: 'button' });
    this.element = make('div', { class: 'picker' }, icon('search'), this.input, this.clear, this.link, this.results);
    this.showParent('');
    if (id !== undefined) askName(collection, id, (name) => this.id === id && this.showParent(name));
  }

  /** @param {string | undefined} name undefined if the parent does not exist */
  showParent(name) {
    const { collection, id, input } = this;
    const isSelected = document.activeElement === input && input.selectionStart !== input.selectionEnd;
    this.label = name === undefined ? `${id} (missing)` : name || (id ?? '');
    if (!this.isTyped) input.value = this.label;
    if (!this.isTyped && isSelected) input.select(); // the next key must still replace it
    this.clear.hidden = id === undefined || !this.field.isOptional;
    const title = `Open ${collection} / ${id}`;
    const href = hashOf({ collection, id, query: [] });
    set(this.link, { hidden: id === undefined, href, title, 'aria-label': title });
    fill(this.link, make('bdi', {}, id), icon('next'));
  }

  /** @param {Named | undefined} parent */
  choose(parent) {
    this.searching.abort();
    this.id = parent?.id;
    this.isTyped = false;
    this.showResults(false);
    this.showParent(parent?.name ?? '');
    this.field.onChoose(parent);
  }

  browse() {
    if (!this.isTyped) this.input.select();
    this.searched = this.search(this.isTyped ? this.input.value.trim() : '');
  }

  /** @param {string} text */
  type(text) {
    if (text === '') this.choose(undefined);
    else {
      this.isTyped = true;
      this.input.value = text;
      this.field.onType(text);
    }
    this.searched = this.search(text.trim());
  }

  /** @param {string} text */
  async search(text) {
    this.searching.abort();
    this.searching = new AbortController();
    const { signal } = this.searching;
    if (this.results.hidden) this.showOptions([], 'Searching…');
    this.showResults(document.activeElement === this.input);
    try {
      if (text) await pause(TYPING_MS);
      signal.throwIfAborted();
      const found = await findParents(this.collection, text, signal);
      signal.throwIfAborted();
      const none = text ? `Nothing in ${this.collection} has this name or id.` : `${this.collection} has no documents.`;
      const more = found.length > OPTIONS_MAX ? 'There are more. Type to find them.' : '';
      this.showOptions(found.slice(0, OPTIONS_MAX), found.length === 0 ? none : more);
      if (text) this.activate(0);
    } catch (error) {
      if (!signal.aborted) this.showOptions([], messageOf(error));
    }
  }

  /** @param {Named[]} found @param {string} note */
  showOptions(found, note) {
    const options = found.map((parent, n) => {
      const about = { id: `${this.list.id}-${n}`, role: 'option', onclick: () => this.choose(parent) };
      return make('li', about, make('bdi', {}, parent.name || parent.id), parent.name && make('small', {}, parent.id));
    });
    this.found = found;
    fill(this.list, ...options);
    say(this.status, note);
    this.activate(-1);
    this.results.scrollIntoView({ block: 'nearest' });
  }

  /** @param {boolean} isOpen */
  showResults(isOpen) {
    this.results.hidden = !isOpen;
    set(this.input, { 'aria-expanded': String(isOpen) });
    if (!isOpen) this.activate(-1);
  }

  /** @param {number} position */
  activate(position) {
    const options = [...this.list.children];
    this.active = position;
    for (const [n, option] of options.entries()) set(option, { 'aria-selected': String(n === position) });
    set(this.input, { 'aria-activedescendant': options[position]?.id });
    options[position]?.scrollIntoView({ block: 'nearest' });
  }

  /** @param {KeyboardEvent} event */
  async handleKey(event) {
    const { key } = event;
    const isOpen = !this.results.hidden;
    if (event.isComposing || event.ctrlKey || event.metaKey) return;
    if (key === 'ArrowDown' || key === 'ArrowUp') {
      event.preventDefault();
      const next = this.active + (key === 'ArrowDown' ? 1 : -1);
      if (isOpen) this.activate(Math.max(0, Math.min(next, this.found.length - 1)));
      else this.browse();
    } else if (key === 'Escape' && (isOpen || this.isTyped)) {
      event.preventDefault();
      event.stopPropagation(); // the dialog stays open
      this.abandon();
    } else if (key === 'Enter' && isOpen) {
      // The options may still be those of a shorter text.
      if ((await this.hasResults()) && this.found[this.active]) this.choose(this.found[this.active]);
    }
  }

  /** Waits for the search. Returns false if the user has typed or chosen meanwhile. */
  async hasResults() {
    const { signal } = this.searching;
    await this.searched;
    return !signal.aborted;
  }

  abandon() {
    this.searching.abort();
    this.isTyped = false;
    this.input.value = this.label;
    this.showResults(false);
    this.field.onType(undefined);
  }

  /** Closes the list. A typed text counts as chosen if it is an id, or the whole name of only one parent. */
  async finish() {
    this.showResults(false);
    if (!this.isTyped || !(await this.hasResults()) || !this.input.isConnected) return;
    const text = this.input.value.trim();
    const named = this.found.filter(({ name }) => name.toLowerCase() === text.toLowerCase());
    const parent = this.found.find(({ id }) => id === text) ?? (named.length === 1 && named[0]);
    if (parent) this.choose(parent);
  }
}
