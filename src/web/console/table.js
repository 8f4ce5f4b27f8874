// The table of documents. A row that changes stays in its place, so nothing moves while the user reads or chooses.

import { cell, columnsOf, isNumeric, restOf, titleOf, TTL, ttlOf } from './columns.js';
import { button, make, renew, say, set } from './dom.js';
import { itemOf, valueAt } from './fields.js';
import { askRows, changedRow, filterFor, firstForFilter, ROWS } from './list.js';
import { pause } from './request.js';
import { valueOf } from './route.js';
import { SECOND } from './written.js';

const MARKED_MS = 2500;
const DOUBLE_CLICK_MS = 300;

export class DocumentTable {
  /**
   * @param {import('./fields.js').Fields} fields
   * @param {import('./selection.js').Selection} selection
   * @param {(sort: string) => void} onSort
   * @param {(id: string) => string} hrefOf where a document opens
   */
  constructor(fields, selection, onSort, hrefOf) {
    this.element = make('table', { class: 'rows', onmousedown: () => clearTimeout(this.opening) });
    this.fields = fields;
    this.selection = selection;
    this.onSort = onSort;
    this.hrefOf = hrefOf;
    /** @type {Map<string, {row: Row, line: HTMLTableRowElement}>} */
    this.shown = new Map();
    /** @type {string[]} */
    this.columns = [];
    /** @type {string[]} */
    this.titles = [];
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
    const sort = valueOf(query, 'sort');
    const heads = ['id', ...this.columns].map((path) => this.head(path, sort, path !== 'id' && isNumeric(rows, path)));
    if (this.hasRest) heads.push(make('th', { scope: 'col' }, 'more'));
    const all = make('td', { class: 'choose' }, make('label', {}, this.selection.all));
    this.body = make('tbody', {}, ...rows.map((row) => this.add(row)));
    renew(this.element, make('thead', {}, make('tr', {}, all, ...heads)), this.body);
    if (focused === this.selection.all) this.selection.all.focus(); // it has moved to the new head
    this.selection.show();
  }

  /** @param {string} path @param {string | undefined} sort @param {boolean} isNumber */
  head(path, sort, isNumber) {
    const title = titleOf(path, this.fields);
    if (path === TTL) return make('th', { scope: 'col' }, title);
    const up = itemOf(path);
    const down = `-${up}`;
    const order = sort === up ? 'ascending' : sort === down ? 'descending' : undefined;
    const next = sort === up ? down : sort === down ? '' : up;
    const press = button(title, () => this.onSort(next), { title, 'data-key': `sort ${up}` });
    return make('th', { scope: 'col', 'aria-sort': order, class: isNumber && 'number' }, press);
  }

  /** @param {Row} row */
  add(row) {
    const text = row.id.trim() ? row.id : JSON.stringify(row.id);
    const link = make('a', { href: this.hrefOf(row.id), title: row.id }, text);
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
    for (const [n, one] of cells.entries()) one.dataset.title = this.titles[n]; // a phone shows it before the value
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
