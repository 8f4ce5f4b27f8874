// Loads the page that an address names. A node takes most of the address as it is, but not the search and the
// conditions on parents' names. This file decides what is sent for those.

import { isByName, joinedJson, MIXED_ALTERNATIVES } from '../relations/name_filters.js';
import { nameFilters, nameMatches, withFilters } from '../relations/name_filters.js';
import { read } from '../shared/json.js';
import { askList, idOrderOf, loadInOrder, ROWS } from '../shared/list.js';
import { Problem } from '../shared/request.js';
import { conditionsOf, queryText, valueOf } from '../shared/route.js';
import { searchedFields } from '../shared/search.js';
import { conditionOf } from './conditions.js';

/** @typedef {import('../shared/fields.js').Fields} Fields */

const ID_LENGTH_MAX = 512;
const QUERY_LENGTH_MAX = 5000; // of the filters in a URL, which also needs room for an order and for ids

/** Whether only a loaded list tells which filters are sent for this address. @param {Pairs} address */
export const needsLookup = (address) => address.some((pair) => pair[0] === 'q' || isByName(conditionOf(pair)));

/** Returns the filter for the document with exactly this id, if there is one. The node finds it without a scan.
 * @param {string} collection @param {string} text @param {AbortSignal} signal @returns {Promise<Pair | undefined>} */
async function findId(collection, text, signal) {
  if (!text || text.length > ID_LENGTH_MAX) return undefined;
  const forms = /^-?(0|[1-9]\d*)$/.test(text) ? [text, `"${text}"`] : [JSON.stringify(text)];
  const answer = await askList(collection, [['id:in', forms.join(',')], ['fields', 'id']], { signal });
  const id = read(answer.text).items?.[0]?.members?.get('id');
  return id && (id.text ?? id.source) === text ? ['id:eq', id.source] : undefined;
}

/** Returns the filters beside the search, as they are sent.
 * @param {Fields} fields @param {Pairs} address @param {AbortSignal} signal */
async function otherFilters(fields, address, signal) {
  const all = conditionsOf(address).filter(([name]) => name !== 'q');
  const byName = all.map(conditionOf).filter(isByName);
  const plain = all.filter((pair) => !isByName(conditionOf(pair)));
  if (byName.some(({ isAlternative }) => isAlternative) && plain.some((pair) => conditionOf(pair).isAlternative))
    throw new Problem(400, MIXED_ALTERNATIVES);
  return withFilters(plain, await nameFilters(byName, fields, signal));
}

/** Returns the filters for the matches of a search in the documents' text together with those by name. A node has no
 * alternative to `q` or `match`, so the former are named by their ids. Returns undefined if they are too many for that,
 * or if they would lose their ranking.
 * @param {string} collection @param {Pairs} others @param {Pairs} inText @param {NameMatch[]} byName
 * @param {AbortSignal} signal */
async function unionOf(collection, others, inText, byName, signal) {
  /** @type {Pairs} */
  const how = [['fields', 'id'], ['limit', String(ROWS)], ['count', 'false']];
  const { text, next } = await askList(collection, [...others, ...inText, ...how], { signal });
  const ids = (read(text).items ?? []).map(({ members }) => members?.get('id')?.source);
  if (next || (ids.length > 0 && valueOf(inText, 'match'))) return undefined;
  const alternatives = byName.map(({ filter }) => filter);
  if (ids.length > 0) alternatives.push(`{"id":{"in":[${ids.join()}]}}`);
  const filters = withFilters(others, [joinedJson('$or', alternatives)]);
  return queryText(filters).length <= QUERY_LENGTH_MAX ? filters : undefined;
}

/** Returns the filters to send, and how the search was understood. A search for exactly an id lists that document. Any
 * other search is ranked if the collection declares a search, and else looks in all text. Both also look at the names
 * of parents.
 * @param {Fields} fields with the collection's declarations @param {Pairs} address @param {AbortSignal} signal
 * @returns {Promise<{filters: Pairs, found?: Found}>} */
export async function filtersOf(fields, address, signal) {
  const { collection } = fields;
  const search = valueOf(address, 'q');
  const others = await otherFilters(fields, address, signal);
  if (!search) return { filters: others };
  const [id, searched] = await Promise.all([
    findId(collection, search.trim(), signal),
    searchedFields(collection, signal),
  ]);
  if (id) return { filters: [id, ...others], found: { kind: 'id', search, searched, byName: [] } };

  const isRanked = searched.length > 0 && !valueOf(address, 'text');
  /** @type {Pairs} */
  const inText = isRanked ? [['match', search], ['words', 'typing']] : [['q', search]];
  const byName = await nameMatches(search, fields, others, signal);
  const union = byName.length > 0 ? await unionOf(collection, others, inText, byName, signal) : undefined;
  if (union) return { filters: union, found: { kind: 'union', search, searched, byName } };
  return { filters: [...inText, ...others], found: { kind: isRanked ? 'ranked' : 'text', search, searched, byName } };
}

/** @param {Fields} fields @param {Pairs} address the query of the view
 * @param {Promise<void>} declaring resolves when `fields` has the references @param {AbortSignal} signal
 * @returns {Promise<Page>} */
export async function load(fields, address, declaring, signal) {
  const lookUp = async () => {
    if (needsLookup(address)) await declaring;
    return filtersOf(fields, address, signal);
  };
  const [order, { filters, found }] = await Promise.all([idOrderOf(fields.collection, signal), lookUp()]);
  // Sorting numeric ids would replace the ranking.
  if (found?.kind === 'ranked' && !valueOf(address, 'sort')) order.kind = 'text';
  const rest = address.filter((pair) => conditionsOf([pair]).length === 0);
  return { ...(await loadInOrder(fields.collection, [...filters, ...rest], order, signal)), found };
}
