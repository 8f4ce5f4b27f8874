// The queries of postgres.mjs, each for Coracle and in SQL. A statement's column `answer` has what Coracle returns.

import { contains, gt, some } from '../../sdk/js/coracle.js';

/** @import { Collection } from '../../sdk/js/coracle.js' */

/** `data` is what must be loaded. `page` has the options that all pages share. An indexed page should not slow down
 *  as the collection grows.
 *  @typedef {{name: string, data: 'packages' | 'search' | 'likes', sql: string, isIndexedPage?: boolean,
 *             atOnce?: number, ask: (from: Collection<any>, page: object) => Promise<any>}} Row */

/** @param {string} name @param {object} filter @param {object} options @param {string} clauses @returns {Row} */
const list = (name, filter, options, clauses) => ({
  name,
  data: 'packages',
  isIndexedPage: true,
  ask: (from, page) => from.list(filter, { ...page, ...options }).toArray(),
  sql: `SELECT doc AS answer FROM packages ${clauses} LIMIT 20`,
});

/** @param {string} name @param {object} filter @returns {Row} */
const dependents = (name, filter) => ({
  name,
  data: 'packages',
  isIndexedPage: true,
  ask: (from, page) => from.page(filter, page),
  sql: `SELECT doc AS answer, count(*) OVER () AS total FROM packages
        WHERE doc->'depends' @> '[{"name": "libuv1"}]' ORDER BY id LIMIT 20`,
});

/** @param {string} name @param {object} filter @param {string} condition @returns {Row} */
const count = (name, filter, condition) => ({
  name,
  data: 'packages',
  ask: async (from) => [await from.count(filter)],
  sql: `SELECT count(*)::int AS answer FROM packages WHERE ${condition}`,
});

/** The statement selects each group's value, and its sum or else its count.
 *  @param {string} name @param {Row['data']} data @param {any} options @param {string} sql @returns {Row} */
const groups = (name, data, options, sql) => ({
  name,
  data,
  ask: async (from) =>
    (await from.groups({}, options)).map((each) => [each.group[options.by], each.sum?.[options.sum] ?? each.count]),
  sql: `SELECT json_build_array(value, figure) AS answer FROM (${sql}) AS found (value, figure)`,
});

/** @param {string} name @param {object} options @param {string} query for to_tsquery() @returns {Row} */
const search = (name, options, query) => ({
  name: `search: ${name}`,
  data: 'search',
  ask: (from, page) => from.page({}, { ...page, ...options }),
  sql: `SELECT doc AS answer, total FROM packages JOIN (
          SELECT id, ts_rank(words, query) AS score, count(*) OVER () AS total
          FROM search, to_tsquery('english', '${query}') AS query WHERE words @@ query ORDER BY score DESC, id LIMIT 20
        ) AS best USING (id) ORDER BY score DESC, id`,
});

const SECTION = list('a section by size', { section: 'python' }, { sort: '-size' },
  "WHERE doc->>'section' = 'python' ORDER BY (doc->'size')::bigint DESC, id");
const DAYS = { every: 'day', timeZone: 'Europe/Berlin', from: '2025-01-01', to: '2026-01-01', epoch: 'seconds' };

/** @param {number} offset of the deep page @returns {Row[]} */
export const rowsWith = (offset) => [
  SECTION,
  list('a tag', { tag: contains('works-with::fax') }, {}, `WHERE doc->'tag' @> '["works-with::fax"]' ORDER BY id`),
  dependents('a field in an array of objects', { 'depends.*.name': 'libuv1' }),
  dependents('the same with any', { depends: some({ name: 'libuv1' }) }),
  list('a caseless order', {}, { sort: 'package', collation: 'caseless' }, "ORDER BY lower(doc->>'package'), id"),
  list('ids in descending order', {}, { sort: '-id' }, 'ORDER BY id DESC'),
  list('a deep offset', {}, { sort: 'size', offset }, `ORDER BY (doc->'size')::bigint, id OFFSET ${offset}`),
  {
    name: 'the largest size',
    data: 'packages',
    isIndexedPage: true,
    ask: async (from) => (await from.groups({}, { max: 'size' })).map(({ max }) => max.size),
    sql: "SELECT to_json(max((doc->'size')::bigint)) AS answer FROM packages",
  },
  groups('a count for each section', 'packages', { by: 'section' },
    "SELECT doc->>'section', count(*) FROM packages GROUP BY 1 ORDER BY 1"),
  groups('the top ten articles', 'likes', { by: 'article', sort: '-count', limit: 10 },
    "SELECT doc->>'article', count(*) FROM likes GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 10"),
  groups('days in a time zone', 'likes', { by: 'created', buckets: DAYS },
    `SELECT (to_timestamp((doc->'created')::bigint) AT TIME ZONE '${DAYS.timeZone}')::date, count(*)
     FROM likes GROUP BY 1 ORDER BY 1`),
  count('a scan for a text', { priority: 'required' }, "doc->>'priority' = 'required'"),
  count('a scan for a range', { sha256: gt('ff') }, "doc->>'sha256' > 'ff'"),
  count('a scan that half match', { sha256: gt('8') }, "doc->>'sha256' > '8'"),
  groups('a scan for sums', 'packages', { by: 'priority', sum: 'size' },
    "SELECT doc->>'priority', sum((doc->'size')::bigint) FROM packages GROUP BY 1 ORDER BY 1"),
  { ...SECTION, name: 'pages, 64 at once', atOnce: 64, isIndexedPage: false },
  search('a rare word', { match: 'raft' }, 'raft'),
  search('a common word', { match: 'library' }, 'library'),
  search('several words', { match: 'web server' }, 'web & server'),
  search('a phrase', { match: '"command line"' }, 'command <-> line'),
  search('while typing', { match: 'text edi', words: 'typing' }, 'text & edi:*'),
];
