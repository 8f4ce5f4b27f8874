// The table of documents. A row that changes stays in its place, so nothing moves while the user reads or chooses.

import { cell, columnsOf, isNumeric, pathsIn, restOf, titleOf, TTL, ttlOf } from '../shared/columns.js';
import { button, make, renew, say, set } from '../shared/dom.js';
import { itemOf, stepsOf, valueAt } from '../shared/fields.js';
import { iconButton } from '../shared/icons.js';
import { askRows, changedRow, filterFor, firstForFilter, ROWS } from '../shared/list.js';
import { pause } from '../shared/request.js';
import { valueOf } from '../shared/route.js';
import { SECOND } from '../shared/written.js';

const MARKED_MS = 2500;
const DOUBLE_CLICK_MS = 300;
/** A ULID, a UUID, or a long hexadecimal id. The table shows only its end, in which it differs from its neighbours. */
const GENERATED_ID = /^([0-7][\dA-HJKMNP-TV-Z]{25}|[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}|[\da-f]{24,})$/i;

export class DocumentTable {
  /**
   * @param {import('../shared/fields.js').Fields} fields
   * @param {import('./selection.js').Selection} selection
   * @param {{sort(order: string): void, chooseColumns(columns: string[]): void, hrefOf(id: string): string}} acts
   */
  constructor(fields, selection, acts) {
    this.element = make('table', { class: 'rows', onmousedown: () => clearTimeout(this.opening) });
    this.fields = fields;
    this.selection = selection;
    this.acts = acts;
    /** @type {Map<string, {row: Row, line: HTMLTableRowElement}>} */
    this.shown = new Map();
    /** @type {string[]} */
    this.columns = [];
    /** @type {string[]} */
    this.titles = [];
    /** The columns that have only numbers. @type {Set<string>} */
    this.numeric = new Set();
    /** Rows whose time to live may be wrong, because a change event does not have it. @type {Set<Row>} */
    this.unsure = new Set();
    this.isAll = false;
  }

  /** @param {Page | undefined} page undefined: only the columns have changed @param {Pairs} query as in the address */
  show(page, query) {
    const chosen = valueOf(query, 'columns');
    const rows = page?.rows ?? [...this.shown.values()].filter(({ line }) => !line.title).map(({ row }) => row);
    const focused = document.activeElement;
    if (page) {
      this.isAll = page.isLast && page.offset === 0;
      this.unsure.clear();
    }
    this.shown.clear();
    this.selection.offered.clear();
    this.columns = columnsOf(rows, chosen);
    this.hasRest = !chosen && rows.some((row) => restOf(row, this.columns) > 0);
    this.titles = this.columns.map((path) => titleOf(path, this.fields));
    this.numeric = new Set(this.columns.filter((path) => path !== TTL && isNumeric(rows, path)));
    const sort = valueOf(query, 'sort');
    const heads = ['id', ...this.columns].map((path) => this.head(path, sort, rows));
    if (this.hasRest) heads.push(make('th', { scope: 'col' }, 'more'));
    const all = make('td', { class: 'choose' }, make('label', {}, this.selection.all));
    this.body = make('tbody', {}, ...rows.map((row) => this.add(row)));
    renew(this.element, make('thead', {}, make('tr', {}, all, ...heads)), this.body);
    if (focused === this.selection.all) this.selection.all.focus(); // it has moved to the new head
    this.selection.show();
  }

  /** @param {string} path @param {string | undefined} sort @param {Row[]} rows */
  head(path, sort, rows) {
    const title = titleOf(path, this.fields);
    if (path === TTL) return make('th', { scope: 'col' }, title);
    const up = itemOf(path);
    const down = `-${up}`;
    const order = sort === up ? 'ascending' : sort === down ? 'descending' : undefined;
    const next = sort === up ? down : sort === down ? '' : up;
    // The parents of a nested field stand above its name, which keeps the column narrow.
    const name = title.startsWith('/') ? title : stepsOf(path).at(-1) || title;
    const press = button(name, () => this.acts.sort(next), { title, 'data-key': `sort ${up}` });
    if (name !== title) {
      press.prepend(make('small', {}, title.slice(0, -name.length)));
      set(press, { 'aria-label': title });
    }
    const about = { scope: 'col', 'aria-sort': order, class: this.numeric.has(path) && 'numeric' };
    return make('th', about, press, this.unfoldButton(path, title, pathsIn(rows, path)));
  }

  /** Returns the button that replaces an object's column by its fields.
   * @param {string} path @param {string} title @param {string[]} inner */
  unfoldButton(path, title, inner) {
    const label = `Show the fields of ${title} as columns`;
    const unfold = () => this.acts.chooseColumns(this.columns.flatMap((column) => (column === path ? inner : column)));
    const about = { class: 'unfold', title: label, 'aria-label': label, 'data-key': `unfold ${path}` };
    return inner.length > 0 && iconButton('unfold', '', unfold, about);
  }

  /** @param {Row} row */
  add(row) {
    const text = row.id.trim() ? row.id : JSON.stringify(row.id);
    const about = { href: this.acts.hrefOf(row.id), title: row.id, class: GENERATED_ID.test(row.id) && 'generated' };
    const link = make('a', about, make('bdi', {}, text));
    const onclick = (/** @type {PointerEvent} */ event) => this.handleClick(event, link);
    // While rows are chosen, Enter on a checkbox changes them.
    const onkeydown = (/** @type {KeyboardEvent} */ event) => {
      if (event.key !== 'Enter' || event.target === link || event.defaultPrevented) return;
      event.preventDefault();
      link.click();
    };
    const line = make(
      'tr',
      { onclick, onkeydown },
      make('td', { class: 'choose' }, make('label', {}, this.selection.offer(row))),
      make('th', { scope: 'row' }, link),
    );
    this.shown.set(row.id, { row, line });
    this.write(line, row);
    return line;
  }

  /** A click on a row opens its document, unless it selects text. @param {PointerEvent} event
   * @param {HTMLAnchorElement} link */
  handleClick({ target, detail, pointerType, ctrlKey, metaKey, shiftKey }, link) {
    if (!(target instanceof Element) || target.closest('a, .choose') || detail > 1 || shiftKey) return;
    const follow = () => {
      if (!link.isConnected || getSelection()?.toString()) return;
      link.focus({ preventScroll: true }); // the editor gives the focus back to this row
      link.click();
    };
    if (ctrlKey || metaKey) open(link.href, '_blank', 'noopener');
    // A click on text may be the first half of a double click, which selects a word.
    else if (target.matches('span') && pointerType !== 'touch') this.opening = setTimeout(follow, DOUBLE_CLICK_MS);
    else follow();
  }

  /** The checkbox and the id stay, and with them the focus. @param {HTMLTableRowElement} line @param {Row} row */
  write(line, row) {
    const ttl = () => make('td', { class: row.expires ? 'ttl' : 'ttl word' }, ttlOf(row));
    const cells = this.columns.map((path) => (path === TTL ? ttl() : cell(valueAt(row, path))));
    for (const [n, one] of cells.entries()) {
      one.dataset.title = this.titles[n]; // a phone shows it before the value
      one.classList.toggle('numeric', this.numeric.has(this.columns[n]));
    }
    const rest = restOf(row, this.columns);
    if (this.hasRest) cells.push(make('td', { class: 'word', 'data-title': 'more' }, rest > 0 && `+${rest}`));
    while (line.cells.length > 2) line.cells[2].remove();
    line.append(...cells);
  }

  /** @param {HTMLTableRowElement | undefined} line */
  mark(line) {
    line?.classList.remove('changed');
    requestAnimationFrame(() => line?.classList.add('changed'));
    setTimeout(() => line?.classList.remove('changed'), MARKED_MS);
  }

  /** @param {string} id @param {string} reason */
  strike(id, reason) {
    const line = this.shown.get(id)?.line;
    if (line) set(line, { class: 'gone', title: reason });
    this.selection.withdraw(id);
  }

  /** Returns false if the table cannot show the change. @param {Change} change */
  take(change) {
    const { id = '', revision = 0 } = change;
    const shown = this.shown.get(id);
    if (shown && revision <= shown.row.revision) return true;
    if (!change.document) {
      this.strike(id, change.deleted ? 'Deleted' : 'This document no longer matches the filters');
      return true;
    }
    if (!shown && (!this.isAll || this.shown.size === ROWS)) return false;
    const row = changedRow(change);
    if (shown) {
      row.expires = shown.row.expires;
      this.unsure.delete(shown.row);
      shown.row = row;
      set(shown.line, { class: undefined, title: undefined });
      this.selection.offer(row);
      this.write(shown.line, row);
    } else this.body?.append(this.add(row));
    this.unsure.add(row);
    this.selection.show();
    this.mark(this.shown.get(id)?.line);
    return true;
  }

  /** Counts the times to live down, and asks for those of changed rows.
   * @param {string} collection @param {AbortSignal} signal */
  async countDown(collection, signal) {
    for (; !signal.aborted; await pause(SECOND)) {
      if (!this.columns.includes(TTL) || document.hidden) continue;
      const asked = firstForFilter([...this.unsure]);
      if (asked.length > 0) {
        const request = askRows(collection, [filterFor(asked), ['fields', 'id']], { signal, isQuiet: true });
        const { rows } = await request.catch(() => ({ rows: [] }));
        for (const { id, expires } of rows) {
          const shown = this.shown.get(id);
          if (shown) shown.row.expires = expires;
        }
        for (const row of asked) this.unsure.delete(row);
      }
      for (const { row, line } of this.shown.values()) {
        const ttl = line.querySelector('.ttl');
        ttl?.classList.toggle('word', !row.expires);
        if (ttl) say(ttl, ttlOf(row));
      }
    }
  }
}
