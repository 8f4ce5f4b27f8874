// What is on the screen, as the part of the URL behind #. So Back works, and a view can be sent to somebody
// else:
//
//     #/                                        the cluster
//     #/data  #/activity  #/tokens  #/backups   the other views
//     #/c/items?price:lt=5&sort=-price          documents; the parameters are those of the API
//     #/c/items?maker:named=Acme                by the name of a parent, which only the console knows
//     #/c/items?maker.country:eq=Peru           by another field of a parent
//     #/c/items?columns=id,price                with these columns
//     #/c/items?group=kind&sum=price            with a summary
//     …&times=stock&distinct=maker              of price times stock, and with the number of different makers
//     #/c/items?group=maker.country             by a field of the parents
//     #/c/items?q=oar&text=all                  searched in all text, although a search is declared
//     #/c/items/ID?…                            and one of them, open
//     #/c/items?tab=indexes                     the collection's indexes, or its schema

/** @type {ViewName[]} */
const NAMED_VIEWS = ['data', 'activity', 'tokens', 'backups'];

/** @param {[string, string]} pair */
function isUsed([name, value]) {
  if (name === 'q') return value.trim() !== ''; // a blank search is no filter
  if (name === 'tab') return ['indexes', 'schema'].includes(value);
  return /^(sort|collation|offset|columns|group|sum|times|distinct|text)$|:/.test(name);
}

/** Of a query, as people would write it. @param {string} text */
const escaped = (text) => encodeURIComponent(text).replace(/%(3A|2C|2F)/g, decodeURIComponent);

/** With its question mark, if there is anything in it. @param {Pairs} pairs */
export const queryText = (pairs) =>
  pairs.length === 0
    ? ''
    : `?${pairs.map(([name, value]) => `${escaped(name)}=${escaped(value)}`).join('&')}`;

/** @param {Pairs} query @param {string} wanted */
export const valueOf = (query, wanted) => query.find(([name]) => name === wanted)?.[1];

/** The same query with another value, or without one.
 * @param {Pairs} query @param {string} name @param {string} [value] @returns {Pairs} */
export function withValue(query, name, value) {
  const rest = query.filter(([other]) => other !== name);
  return value ? [...rest, [name, value]] : rest;
}

/** The same, from the first page on. @param {Pairs} query @param {string} name @param {string} [value] */
export const changed = (query, name, value) => withValue(withValue(query, 'offset'), name, value);

/** Returns the query with this order. A collation needs a sort.
 * @param {Pairs} query @param {string | undefined} sort @param {string | undefined} collation */
export const sorted = (query, sort, collation) =>
  withValue(changed(query, 'sort', sort), 'collation', sort && collation);

/** Those that make a list smaller. @param {Pairs} query */
export const conditionsOf = (query) => query.filter(([name]) => /^(q|match|words|filter)$|:/.test(name));

/** @param {Route} route */
export const viewOf = ({ view = 'cluster', collection }) => (collection === undefined ? view : 'data');

/** @param {Route} route */
export function hashOf({ view = 'cluster', collection, id, query }) {
  if (collection === undefined) return view === 'cluster' ? '#/' : `#/${view}`;
  const path = [collection, ...(id === undefined ? [] : [id])].map(encodeURIComponent);
  return `#/c/${path.join('/')}${queryText(query)}`;
}

/** @returns {Route} the cluster where the URL says nothing that is understood */
export function route() {
  const [, path, search = ''] = /^#?([^?]*)\??(.*)$/s.exec(location.hash) ?? ['', ''];
  try {
    const [kind, collection, id] = path.split('/').slice(1).map(decodeURIComponent);
    if (kind !== 'c' || !collection) return { view: NAMED_VIEWS.find((name) => name === kind), query: [] };
    const query = [...new URLSearchParams(search)].filter(isUsed);
    return { collection, id: id || undefined, query };
  } catch {
    return { query: [] };
  }
}

/** @param {Route} to @param {boolean} [isSmall] no step for Back */
export function go(to, isSmall = false) {
  if (hashOf(to) === location.hash) return;
  if (isSmall) history.replaceState(null, '', hashOf(to));
  else history.pushState(null, '', hashOf(to));
  dispatchEvent(new Event('hashchange'));
}

/** Returns the part of an address that decides which rows are shown. @param {Pairs} query */
export const rowsKey = (query) =>
  queryText(query.filter(([name]) => !['columns', 'group', 'sum', 'times', 'distinct', 'tab'].includes(name)));
