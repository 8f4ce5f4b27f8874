// The table of documents. What changes is changed where it stands: no row moves under somebody's eyes.

import { cell, columnsOf, pathTo, restOf, sortBy } from './columns.js';
import { button, make, renew } from './dom.js';
import { read } from './json.js';
import { ROWS, rowOf } from './list.js';

const MARKED_MS = 2500;

export class DocumentTable {
  /**
   * @param {(sort: string) => void} onSort
   * @param {(id: string) => string} hrefOf where a document opens
   */
  constructor(onSort, hrefOf) {
    this.element = make('table');
    this.onSort = onSort;
    this.hrefOf = hrefOf;
    /** @type {Map<string, {row: Row, line: HTMLTableRowElement}>} */
    this.shown = new Map();
    /** @type {string[]} */
    this.columns = [];
    this.isAll = false;
  }

  /** @param {Page} page @param {string} sort as in the URL */
  show(page, sort) {
    this.shown.clear();
    this.columns = columnsOf(page.rows);
    this.hasRest = page.rows.some((row) => restOf(row, this.columns) > 0);
    this.isAll = page.isLast && page.offset === 0;
    const isNumber = (/** @type {string} */ name) =>
      page.rows.every(({ members }) => (members.get(name)?.kind ?? 'number') === 'number');
    const heads = ['id', ...this.columns].map((name) => this.head(name, sort, isNumber(name)));
    if (this.hasRest) heads.push(make('th', { scope: 'col' }, 'more'));
    this.body = make('tbody', {}, ...page.rows.map((row) => this.add(row)));
    renew(this.element, make('thead', {}, make('tr', {}, ...heads)), this.body);
  }

  /** @param {string} name @param {string} sort @param {boolean} isNumber */
  head(name, sort, isNumber) {
    const up = sortBy(pathTo(name), false);
    const down = sortBy(pathTo(name), true);
    const order = sort === up ? 'ascending' : sort === down ? 'descending' : undefined;
    const next = sort === up ? down : sort === down ? '' : up;
    const press = button(name || '""', () => this.onSort(next), { title: name, 'data-key': up });
    return make('th', { scope: 'col', 'aria-sort': order, class: isNumber && 'number' }, press);
  }

  /** @param {Row} row */
  add(row) {
    const line = make('tr');
    this.shown.set(row.id, { row, line });
    this.write(line, row);
    return line;
  }

  /** The id stays where it is, and with it the focus. @param {HTMLTableRowElement} line @param {Row} row */
  write(line, row) {
    const first =
      line.cells[0] ??
      make(
        'th',
        { scope: 'row' },
        make(
          'a',
          { href: this.hrefOf(row.id), title: row.id },
          row.id.trim() ? row.id : JSON.stringify(row.id),
        ),
      );
    const cells = this.columns.map((name) => cell(row.members.get(name)));
    const rest = restOf(row, this.columns);
    if (this.hasRest) cells.push(make('td', { class: 'word' }, rest > 0 && `+${rest}`));
    if (line.cells.length === 0) line.append(first);
    while (line.cells.length > 1) line.cells[1].remove();
    line.append(...cells);
  }

  /** @param {HTMLTableRowElement | undefined} line */
  mark(line) {
    line?.classList.remove('changed');
    requestAnimationFrame(() => line?.classList.add('changed'));
    setTimeout(() => line?.classList.remove('changed'), MARKED_MS);
  }

  /** @param {HTMLTableRowElement} line @param {string} why it is gone; '' if it is not */
  leave(line, why) {
    line.className = why && 'gone';
    line.title = why;
  }

  /** False: it cannot be seen here. @param {Change} change */
  take(change) {
    if (change.dropped) {
      for (const { line } of this.shown.values()) this.leave(line, 'The collection was dropped');
      return true;
    }
    const shown = this.shown.get(change.id ?? '');
    const revision = change.revision ?? 0;
    if (shown && revision <= shown.row.revision) return true;
    if (!change.document) {
      const why = change.deleted ? 'Deleted' : 'This document no longer matches the filters';
      if (shown) this.leave(shown.line, why);
      return true;
    }
    if (!shown && (!this.isAll || this.shown.size === ROWS)) return false;
    const row = rowOf(read(change.line ?? '', 1).members?.get('document'), revision);
    if (shown) {
      shown.row = row;
      this.leave(shown.line, '');
      this.write(shown.line, row);
    } else this.body?.append(this.add(row));
    this.mark(this.shown.get(row.id)?.line);
    return true;
  }
}
