// The table of documents. A row that changes stays in its place, so nothing moves while the user reads or chooses.

import { showParent } from '../relations/parent_names.js';
import { cell, columnsOf, isNumeric, pathsIn, restOf, titleOf, TTL, ttlOf, typeNameOf } from '../shared/columns.js';
import { button, make, renew, say, set } from '../shared/dom.js';
import { itemOf, stepsOf, valueAt } from '../shared/fields.js';
import { iconButton } from '../shared/icons.js';
import { askRows, changedRow, compareDigits, filterFor, firstForFilter, ROWS } from '../shared/list.js';
import { pause } from '../shared/request.js';
import { valueOf } from '../shared/route.js';
import { SECOND } from '../shared/written.js';

export const NO_MATCH = 'This document no longer matches the filters';
const MARKED_MS = 2500;
const DOUBLE_CLICK_MS = 300;
/** A ULID, a UUID, or a long hexadecimal id. The table shows only its end, in which it differs from its neighbours. */
const GENERATED_ID = /^([0-7][\dA-HJKMNP-TV-Z]{25}|[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}|[\da-f]{24,})$/i;

/** @param {Page} page */
function directionOf({ order, query }) {
  const sort = order.isSerial && valueOf(query, 'sort');
  return sort === 'id' ? 1 : sort === '-id' ? -1 : 0;
}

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
    /** 1 or -1 if the rows are sorted by their serial ids, and else 0. */
    this.direction = 0;
  }

  /** @param {Page | undefined} page undefined: only the columns have changed @param {Pairs} query as in the address */
  show(page, query) {
    const chosen = valueOf(query, 'columns');
    const rows = page?.rows ?? this.presentRows();
    const focused = document.activeElement;
    if (page) {
      this.isAll = page.isLast && page.offset === 0;
      this.direction = directionOf(page);
      this.unsure.clear();
    }
    this.shown.clear();
    this.selection.offered.clear();
    this.columns = columnsOf(rows, chosen, this.fields.declared?.columns);
    this.hasRest = !chosen && rows.some((row) => restOf(row, this.columns) > 0);
    this.titles = this.columns.map((path) => titleOf(path, this.fields));
    this.numeric = new Set(this.columns.filter((path) => this.hasAmounts(path, rows)));
    const sort = valueOf(query, 'sort');
    const heads = ['id', ...this.columns].map((path) => this.head(path, sort, rows));
    if (this.hasRest) heads.push(make('th', { scope: 'col' }, 'more'));
    const all = make('td', { class: 'choose' }, make('label', {}, this.selection.all));
    this.body = make('tbody', {}, ...rows.map((row) => this.add(row)));
    renew(this.element, make('thead', {}, make('tr', {}, all, ...heads)), this.body);
    if (focused === this.selection.all) this.selection.all.focus(); // it has moved to the new head
    this.selection.show();
  }

  inOrder() {
    return [...this.shown.values()].sort((a, b) => a.line.rowIndex - b.line.rowIndex);
  }

  /** Returns the rows that are not struck out. */
  presentRows() {
    return this.inOrder().filter(({ line }) => !line.title).map(({ row }) => row);
  }

  struckRows() {
    return this.inOrder().filter(({ line }) => line.title).map(({ row }) => row);
  }

  /** Whether a column is aligned to the right. @param {string} path @param {Row[]} rows */
  hasAmounts(path, rows) {
    if (path === TTL || this.fields.parentOf(path) !== undefined) return false;
    return this.fields.known.get(path)?.rules ? this.fields.hasOnly(path, 'number') : isNumeric(rows, path);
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
    const type = typeNameOf(path, this.fields);
    const unfold = this.unfoldButton(path, title, pathsIn(rows, path));
    return make('th', about, press, unfold, type !== '' && make('span', { class: 'column-type' }, type));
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
      if (event.key !== 'Enter' || event.target instanceof HTMLAnchorElement || event.defaultPrevented) return;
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

  /** A new row goes to the end, or to the place of its serial id. @param {Row} row */
  insert(row) {
    const compare = (/** @type {Row} */ { id }) => Number(id) - Number(row.id) || compareDigits(id, row.id);
    const next = this.inOrder().find((other) => this.direction * compare(other.row) > 0);
    this.body?.insertBefore(this.add(row), next?.line ?? null);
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

  /** @param {Row} row @param {string} path */
  cellOf(row, path) {
    const value = valueAt(row, path);
    const element = cell(value);
    const parent = this.fields.parentOf(path);
    if (parent !== undefined) showParent(element, parent, value);
    return element;
  }

  /** The checkbox and the id stay, and with them the focus. @param {HTMLTableRowElement} line @param {Row} row */
  write(line, row) {
    const ttl = () => make('td', { class: row.expires ? 'ttl' : 'ttl word' }, ttlOf(row));
    const cells = this.columns.map((path) => (path === TTL ? ttl() : this.cellOf(row, path)));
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
      this.strike(id, change.deleted ? 'Deleted' : NO_MATCH);
      return true;
    }
    if (!shown && (!this.isAll || this.shown.size === ROWS)) return false;
    const row = changedRow(change);
    this.fields.learn([row]);
    if (shown) {
      row.expires = shown.row.expires;
      this.unsure.delete(shown.row);
      shown.row = row;
      set(shown.line, { class: undefined, title: undefined });
      this.selection.offer(row);
      this.write(shown.line, row);
    } else this.insert(row);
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
