// Documents of a collection, a page at a time. Every page costs the same, wherever it is: the next one
// begins behind the last document, which the node finds at once.

import { read } from './json.js';
import { askText, nextOf, pathOf } from './request.js';
import { changed, conditionsOf, queryText, valueOf } from './route.js';

export const ROWS = 50;

/** Where pages begin that were seen to follow another: the list and the offset to the `after` of its URL.
 * @type {Map<string, string>} */
const beginnings = new Map();

/** Counting what meets conditions takes the node a look at every document, so the page does not wait for it.
 * @param {Pairs} query */
export const isCountedLater = (query) => conditionsOf(query).length > 0 && !valueOf(query, 'sort');

/** @param {Value | undefined} value a document @param {number} revision @returns {Row} */
export function rowOf(value, revision) {
  const members = value?.members ?? new Map();
  const id = members.get('id');
  return { id: id?.text ?? id?.source ?? '', revision, members };
}

/** @param {string} collection @param {Pairs} query @param {AbortSignal} signal @returns {Promise<Page>} */
export async function load(collection, query, signal) {
  const offset = Number(valueOf(query, 'offset') ?? 0);
  const list = pathOf(collection) + queryText(changed(query, 'offset'));
  const after = beginnings.get(`${offset} ${list}`);
  /** @type {Pairs} */
  const place = after ? [['after', after]] : offset ? [['offset', String(offset)]] : [];
  /** @type {Pairs} */
  const how = [['limit', String(ROWS)], ['with', 'revision']]; // prettier-ignore
  if (isCountedLater(query)) how.push(['count', 'false']);
  const path = pathOf(collection) + queryText([...changed(query, 'offset'), ...place, ...how]);
  const { text, headers } = await askText(path, { signal });
  const items = read(text, 3).items ?? [];
  const rows = items.map(({ members }) =>
    rowOf(members?.get('document'), Number(members?.get('revision')?.source)),
  );
  const next = nextOf(headers);
  const follows = new URLSearchParams(next.split('?')[1]).get('after');
  if (follows) beginnings.set(`${offset + rows.length} ${list}`, follows);
  const total = headers.get('X-Total-Count');
  return {
    rows,
    offset,
    isLast: !next,
    total: total === null ? undefined : Number(total),
    revision: Number(headers.get('Coracle-Revision')),
  };
}

/** How many meet the conditions. @param {string} collection @param {Pairs} query
 * @param {AbortSignal} signal */
export async function count(collection, query, signal) {
  const parameters = queryText([...conditionsOf(query), ['limit', '1'], ['fields', 'id']]);
  const { headers } = await askText(pathOf(collection) + parameters, { signal, isQuiet: true });
  return Number(headers.get('X-Total-Count'));
}
