// The links from one page of a list to the others, and which ids belong on a page.

import { make, renew } from '../shared/dom.js';
import { icon } from '../shared/icons.js';
import { compareDigits, ROWS } from '../shared/list.js';
import { changed, hashOf, valueOf } from '../shared/route.js';
import { hasMatch } from '../shared/search.js';
import { written } from '../shared/written.js';

/** @param {HTMLElement} element @param {Page} page @param {Route} route */
export function showPages(element, { rows, offset, isLast }, { collection, query }) {
  /** A link that leads nowhere keeps its place, so that the others do not move under the pointer.
   * @param {string} label @param {import('../shared/icons.js').IconName} picture @param {number | false} first */
  const link = (label, picture, first) => {
    if (first === false) return icon(picture);
    const href = hashOf({ collection, query: changed(query, 'offset', first > 0 ? String(first) : '') });
    return make('a', { href, title: label, 'aria-label': label, 'data-key': label }, icon(picture));
  };
  const end = offset + rows.length;
  element.hidden = isLast && offset === 0;
  renew(
    element,
    make('span', {}, rows.length > 0 ? `${written(offset + 1)} to ${written(end)}` : ''),
    link('First', 'first', offset > 0 && 0),
    link('Previous', 'previous', offset > 0 && Math.max(0, offset - ROWS)),
    link('Next', 'next', !isLast && end),
  );
}

/** Whether a document that is new to the table may belong on this page. @param {Page} page @param {string} id */
export function couldShow({ rows, offset, isLast, order, query }, id) {
  const sort = valueOf(query, 'sort');
  if ((sort && sort !== 'id') || valueOf(query, 'collation') || hasMatch(query)) return true;
  const isByNumber = order.kind === 'numbers' ? sort === 'id' : order.kind === 'digits' && order.isSmall;
  /** @type {(a: string, b: string) => boolean} */
  const isBefore = (a, b) => (isByNumber ? compareDigits(a, b) < 0 : a < b);
  return (offset === 0 || isBefore(rows[0].id, id)) && (isLast || isBefore(id, rows[rows.length - 1].id));
}
