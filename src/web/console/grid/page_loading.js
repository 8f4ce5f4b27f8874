// Loads the page that an address names. A node takes most of the address as it is, but not the search, and not the
// conditions and orders on parents. This file decides what is sent for those.

import { NO_FIELD_COMPARISON } from '../relations/field_filters.js';
import { isOnParent, joinedJson, MIXED_ALTERNATIVES, NAME_OPERATORS } from '../relations/name_filters.js';
import { nameMatches, parentFilters, withFilters } from '../relations/name_filters.js';
import { orderByNames } from '../relations/parent_fields.js';
import { pathTo, stepsOf } from '../shared/fields.js';
import { read } from '../shared/json.js';
import { askList, idOrderOf, loadInOrder, ROWS } from '../shared/list.js';
import { pause, Problem } from '../shared/request.js';
import { conditionsOf, queryText, valueOf } from '../shared/route.js';
import { searchedFields } from '../shared/search.js';
import { conditionOf, mistakeInPath, takesField } from './conditions.js';

/** @typedef {import('../shared/fields.js').Fields} Fields */
/** @typedef {{filters: Pairs, found?: Found}} Lookup */

const ID_LENGTH_MAX = 512;
const PATIENCE_MS = 400; // for the names of parents, so that a quick search draws its rows only once
const QUERY_LENGTH_MAX = 5000; // of the filters in a URL, which also needs room for an order and for ids

/** Only the declarations tell whether a path of several steps leads through a reference.
 * @param {Condition} condition */
const mayBeOnParent = ({ path, operator, value }) =>
  NAME_OPERATORS.has(operator) || stepsOf(path).length > 1 || (takesField(operator) && stepsOf(value).length > 1);

/** Whether only a loaded list tells which filters are sent for this address. @param {Pairs} address */
export const needsLookup = (address) => address.some((pair) => pair[0] === 'q' || mayBeOnParent(conditionOf(pair)));

/** Returns the filter for the document with exactly this id, if there is one. The node finds it without a scan.
 * @param {string} collection @param {string} text @param {AbortSignal} signal @returns {Promise<Pair | undefined>} */
async function findId(collection, text, signal) {
  if (!text || text.length > ID_LENGTH_MAX) return undefined;
  const forms = /^-?(0|[1-9]\d*)$/.test(text) ? [text, `"${text}"`] : [JSON.stringify(text)];
  const answer = await askList(collection, [['id:in', forms.join(',')], ['fields', 'id']], { signal });
  const id = read(answer.text).items?.[0]?.members?.get('id');
  return id && (id.text ?? id.source) === text ? ['id:eq', id.source] : undefined;
}

/** Refuses a path into a value that has no fields, as the form does. An address may be written by hand, or be older
 * than the removal of a reference. @param {string} path @param {Fields} fields */
async function requireInnerField(path, fields) {
  const [first, ...inner] = stepsOf(path);
  if (inner.length === 0) return;
  await fields.lookUp(path);
  if (fields.known.get(path)?.kinds.size) return; // Some documents have an object there, though others may not.
  await fields.lookUp(pathTo(first));
  const mistake = mistakeInPath(path, fields);
  if (mistake) throw new Problem(400, mistake);
}

/** Returns the filters beside the search, as they are sent.
 * @param {Fields} fields @param {Pairs} address @param {AbortSignal} signal */
async function otherFilters(fields, address, signal) {
  const all = conditionsOf(address).filter(([name]) => name !== 'q');
  const onParents = all.map(conditionOf).filter((condition) => isOnParent(condition, fields));
  const plain = all.filter((pair) => !isOnParent(conditionOf(pair), fields));
  if (onParents.some(({ isAlternative }) => isAlternative) && plain.some((pair) => conditionOf(pair).isAlternative))
    throw new Problem(400, MIXED_ALTERNATIVES);
  if (plain.map(conditionOf).some(({ operator, value }) => takesField(operator) && fields.throughReference(value)))
    throw new Problem(400, NO_FIELD_COMPARISON);
  await Promise.all(plain.map((pair) => requireInnerField(conditionOf(pair).path, fields)));
  return withFilters(plain, await parentFilters(onParents, fields, signal));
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
 * @param {(inText: Lookup) => void} [beforeNames] gets the search without the names, before those are looked up
 * @returns {Promise<Lookup>} */
export async function filtersOf(fields, address, signal, beforeNames) {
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
  const filters = [...inText, ...others];
  const kind = isRanked ? 'ranked' : 'text';
  if (fields.referencePaths().length > 0)
    beforeNames?.({ filters, found: { kind, search, searched, byName: [], awaitsNames: true } });
  const byName = await nameMatches(search, fields, others, signal);
  const union = byName.length > 0 ? await unionOf(collection, others, inText, byName, signal) : undefined;
  if (union) return { filters: union, found: { kind: 'union', search, searched, byName } };
  return { filters, found: { kind, search, searched, byName } };
}

/** @param {Fields} fields @param {Pairs} address the query of the view
 * @param {Promise<void>} declaring resolves when `fields` has the references @param {AbortSignal} signal
 * @param {(page: Page) => void} showEarly gets the matches in the documents' own text, if those by name take long
 * @returns {Promise<Page>} */
export async function load(fields, address, declaring, signal, showEarly) {
  const ordering = idOrderOf(fields.collection, signal);
  const rest = address.filter((pair) => conditionsOf([pair]).length === 0);
  const withJoins = async (/** @type {string} */ sort) => {
    if (!/^(-?id)?$/.test(sort)) await declaring;
    return orderByNames(fields, sort, signal);
  };
  const pageOf = async (/** @type {Lookup} */ { filters, found }) => {
    const order = { ...(await ordering) };
    // Sorting numeric ids would replace the ranking.
    if (found?.kind === 'ranked' && !valueOf(address, 'sort')) order.kind = 'text';
    return { ...(await loadInOrder(fields.collection, [...filters, ...rest], order, signal, withJoins)), found };
  };

  let awaitsNames = true;
  const loadEarly = async (/** @type {Lookup} */ inText) => {
    await pause(PATIENCE_MS);
    if (!awaitsNames) return;
    const page = await pageOf(inText).catch(() => undefined); // the complete list reports any error
    if (page && awaitsNames && !signal.aborted) showEarly(page);
  };
  const lookUp = async () => {
    if (needsLookup(address)) await declaring;
    return filtersOf(fields, address, signal, loadEarly);
  };
  try {
    const [lookup] = await Promise.all([lookUp(), ordering]);
    awaitsNames = lookup.found?.kind === 'union';
    return await pageOf(lookup);
  } finally {
    awaitsNames = false;
  }
}
