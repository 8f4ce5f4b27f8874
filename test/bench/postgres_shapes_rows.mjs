// The data sets of postgres_shapes.mjs, and an application's queries on them. They were chosen to find weak spots.

import { contains, containsAny, exists, gt, gte, isIn, lt, ne, some, startsWith } from '../../sdk/js/coracle.js';
import { readFlights, readMeanings } from './data/documents.mjs';

/** list        20 documents
 *  page        those, and the number of all matches
 *  next        20 documents behind the cursor of the 1,000th
 *  all         every match
 *  each        the first match for each value of the filter's isIn()
 *  The others are the client's calls.
 *  @typedef {'list' | 'page' | 'next' | 'all' | 'each' | 'count' | 'groups' | 'patchAll' | 'deleteAll'} Call */

/** The options of patchAll are its patch. `condition` replaces the filter in SQL, and gets the SQL of fields.
 *  @typedef {[call: Call, filter: Record<string, any>, options?: Record<string, any>,
 *             condition?: (field: (name: string) => string) => string]} Query */

/** @typedef {object} Layout
 *  @property {() => any[] | Promise<any[]>} read
 *  @property {Record<string, string>} columns the type in SQL of each field
 *  @property {string[]} indexes that both servers get
 *  @property {string} [caseless] a field with an index that ignores case
 *  @property {string} [search] a field with a ranked search
 *  @property {string} [substrings] a field with an index for parts of strings
 *  @property {boolean} [keepsDocument] the columns lack some fields, so a further one has the whole document */

/** @typedef {Layout & {queries: (documents: any[]) => Record<string, Query>}} DataSet */

/** Returns up to `count` different values of a field, evenly spread over their order.
 *  @param {any[]} documents @param {string} field @param {number} count */
function valuesOf(documents, field, count) {
  const all = [...new Set(documents.map((document) => document[field]))].sort();
  const length = Math.min(count, all.length);
  return Array.from({ length }, (_, i) => all[Math.floor((i * all.length) / length)]);
}

/** @param {string} monthAndDay */
const day = (monthAndDay) => `2001-${monthAndDay}T00:00:00.000Z`;
/** @param {string} from @param {string} to */
const between = (from, to) => gte(day(from)).lt(day(to));
/** @param {string} airport */
const fromOrTo = (airport) => [{ origin: airport }, { destination: airport }];

const NEWEST = { sort: '-date' };
const POPULAR = { sort: '-degree' };
const MARCH = { date: between('03-01', '04-01') };

/** @type {DataSet} */
const flights = {
  read: readFlights,
  columns: {
    id: 'int', date: 'timestamptz', origin: 'text', destination: 'text', route: 'text', 'from.city': 'text',
    'from.state': 'text', 'to.city': 'text', 'to.state': 'text', distance: 'int', delay: 'int', status: 'text',
    claim: 'int',
  },
  indexes: [
    'date', 'origin,date,delay', 'destination,date', 'route,date', 'status,date', 'distance,delay', 'delay', 'claim',
    'from.state', 'to.state',
  ],
  queries: (documents) => ({
    'a tenant, newest first': ['list', { origin: 'ORD' }, NEWEST],
    'the same with its count': ['page', { origin: 'ORD' }, NEWEST],
    'equality, sort, rare range': ['list', { origin: 'ORD', delay: gt(300) }, NEWEST],
    'equality, sort, range, count': ['page', { origin: 'ORD', delay: gt(0) }, NEWEST],
    'tenant, a week, other sort': ['list', { origin: 'ATL', date: between('03-01', '03-08') }, { sort: '-delay' }],
    'an hour, other sort': [
      'list', { date: gte('2001-03-01T23:00:00.000Z').lt(day('03-02')) }, { sort: '-distance' },
    ],
    'either field, newest first': ['list', { $or: fromOrTo('ORD') }, NEWEST],
    'either field, count': ['count', { $or: fromOrTo('ORD') }],
    'either field and a status': ['page', { status: 'early', $or: fromOrTo('BTV') }, NEWEST],
    'both directions of a pair': [
      'list', { $or: [{ origin: 'ORD', destination: 'BTV' }, { origin: 'BTV', destination: 'ORD' }] }, NEWEST,
    ],
    'not equal, newest first': ['page', { status: ne('early') }, NEWEST],
    'not equal, on a day': ['count', { status: ne('late'), date: between('03-01', '03-02') }],
    'a rare field exists': ['list', { claim: exists() }, NEWEST],
    'a field is missing': ['count', { claim: exists(false), delay: gt(120) }],
    'a count of the last month': ['count', { date: gte(day('06-01')) }],
    'two ranges': ['count', { distance: gte(500).lt(1000), delay: gte(15).lt(60) }],
    'two common values': ['count', { 'from.state': 'CA', 'to.state': 'TX' }],
    'a sum of a tenant': ['groups', { origin: 'ORD' }, { sum: 'delay' }],
    'a sum of a month': ['groups', MARCH, { sum: 'distance' }],
    'an average for each airport': ['groups', {}, { by: 'origin', avg: 'delay' }],
    'airports with most delays': [
      'groups', { delay: gt(10), date: between('02-01', '06-01') }, { by: 'origin', sort: '-count', limit: 10 },
    ],
    'a tenant by day': ['groups', { origin: 'DFW' }, { by: 'date:10' }],
    'a facet of a filter': ['groups', { 'from.state': 'CA' }, { by: 'status' }],
    'the latest time of each': ['groups', {}, { by: 'origin', max: 'date' }],
    'the latest flight of 200': ['each', { origin: isIn(valuesOf(documents, 'origin', 200)) }, NEWEST],
    'a feed of 500 routes': ['list', { route: isIn(valuesOf(documents, 'route', 500)) }, NEWEST],
    'a later page of that feed': ['next', { route: isIn(valuesOf(documents, 'route', 500)) }, NEWEST],
    'a later page of a tenant': ['next', { origin: 'ORD' }, NEWEST],
    'a later page by hand': [
      'list', { $or: [{ distance: gt(1000) }, { distance: 1000, delay: gt(5) }] }, { sort: 'distance,delay' },
      (field) => `(${field('distance')}, ${field('delay')}) > (1000, 5)`,
    ],
    'newest by a numeric id': ['list', {}, { sort: '-id' }],
    'newer than a numeric id': ['list', { id: gt(1299990) }],
    'all of a month': ['all', MARCH, { fields: 'id' }],
    'all of a month, other sort': ['all', MARCH, { sort: '-distance', fields: 'id' }],
    'all of a month, no index sorts': ['all', MARCH, { sort: 'to.city', fields: 'id' }],
    'change a tenant': ['patchAll', { origin: 'DFW' }, { status: 'checked' }],
    'delete old ones': ['deleteAll', { date: lt(day('01-15')) }],
  }),
};

/** @type {DataSet} */
const wordnet = {
  read: readMeanings,
  columns: {
    id: 'text', name: 'text', kind: 'text', topic: 'int', words: 'text[]', gloss: 'text', links: 'jsonb',
    types: 'text[]', degree: 'int',
  },
  indexes: ['kind,degree', 'topic,name', 'degree', 'words', 'types', 'links.*.to'],
  caseless: 'name',
  search: 'gloss',
  substrings: 'name',
  queries: () => ({
    'an element': ['page', { words: contains('bank') }],
    'two conditions on an element': ['page', { links: some({ type: '@', to: 'n00007846' }) }],
    'two tags': ['page', { $and: [{ types: contains('+') }, { types: contains('#p') }] }, POPULAR],
    'one of three tags': ['page', { types: containsAny(['!', ';c', '%p']) }, POPULAR],
    'a facet of tags': ['groups', {}, { by: 'types' }],
    'a second field of an index': ['page', { name: 'bank' }],
    'completion, popular first': ['list', { name: startsWith('cora') }, POPULAR],
    'a part of a name': ['page', { name: contains('boat') }],
    'the same with q': ['page', {}, { q: 'boat', search: 'name' }],
    'search: two words': ['page', {}, { match: 'small boat' }],
    'search: a rare and common words': ['page', {}, { match: 'the keel of a ship' }],
    'search, filter': ['page', { kind: 'verb' }, { match: 'water' }],
    'search, filter, sort': ['page', { kind: 'noun' }, { match: 'used', ...POPULAR }],
    'search: a common word, sort': ['list', {}, { match: 'who', ...POPULAR }],
    'search in a small tenant': ['page', { topic: 16 }, { match: 'of' }],
    'search, facet': ['groups', {}, { match: 'person', by: 'topic' }],
    'search: a phrase': ['page', {}, { match: '"united states"' }],
    'search: a common phrase': ['page', {}, { match: '"of the"' }],
    'search: two typed letters': ['page', {}, { match: 'small co', words: 'typing' }],
    'change a topic': ['patchAll', { topic: 5 }, { kind: 'animal' }],
  }),
};

export const DATA_SETS = { flights, wordnet };
