// Fills the servers with Debian's package index, and measures the queries of postgres_rows.mjs at the client.

import assert from 'node:assert/strict';
import { setTimeout } from 'node:timers/promises';
import { endsWith } from '../../sdk/js/coracle.js';
import { readPackageIndex } from './data/documents.mjs';
import { rowsWith } from './postgres_rows.mjs';
import {
  connectToPostgres, db, exitIfNone, isChosen, loadDocuments, printRow, printTitles, settings,
} from './postgres_servers.mjs';

/** @import { Collection } from '../../sdk/js/coracle.js' */
/** @import { Row } from './postgres_rows.mjs' */
/** @typedef {() => Promise<any>} Call */

const PAGE = { limit: 20 };
const WARMING_ROUNDS = 3; // they open the connections, and let V8 compile both clients
const ARTICLES_PER_COPY = 50000;
const DEEP_SHARE = 0.8; // of the documents come before the deep page
const SEARCH_TOLERANCE = 0.05; // of the matches, since the two servers have different stemmers
const CELL_WIDTH = 22;

// ---- Documents

/** @param {any[]} packages @param {number} copies */
function* copiesOf(packages, copies) {
  for (let copy = 0; copy < copies; copy++) {
    for (const each of packages) yield { id: `${each.package}~${copy}`, ...each };
  }
}

/** Each article has one like, and as many again go mostly to a few. They fill a year. @param {number} articles */
function* likesOf(articles) {
  const [start, yearSeconds] = [Date.UTC(2025, 0) / 1000, 365 * 86400];
  for (let i = 0; i < 2 * articles; i++) {
    const article = i % 2 === 0 ? i / 2 : Math.floor(articles * ((i * Math.SQRT2) % 1) ** 4);
    const created = start + Math.floor((yearSeconds * i) / (2 * articles));
    yield { id: String(i).padStart(8, '0'), article: `a${article}`, user: `u${i % 9973}`, created };
  }
}

// ---- Loading

/** Coracle's fields, the same index for PostgreSQL, and Coracle's options. */
const INDEXES = {
  packages: [
    [['section', 'size'], "((doc->>'section'), ((doc->'size')::bigint) DESC, id)"],
    ['size', "(((doc->'size')::bigint), id)"],
    ['tag', "USING gin ((doc->'tag') jsonb_path_ops)"],
    ['depends.*.name', "USING gin ((doc->'depends') jsonb_path_ops)"],
    ['package', "(lower(doc->>'package'), id)", { collation: 'caseless' }],
  ],
  likes: [
    ['article', "((doc->>'article'))"],
    ['created', "(((doc->'created')::bigint))"],
  ],
};

/** The tables of the schema `typed` have a column for each field that a query uses. `doc` stands for the others. */
const TYPED_COLUMNS = {
  packages: `doc->>'package' AS package, doc->>'section' AS section, doc->>'priority' AS priority,
             doc->>'sha256' AS sha256, (doc->'size')::bigint AS size, doc->'tag' AS tag, doc->'depends' AS depends,
             doc::json`,
  likes: `doc->>'article' AS article, doc->>'user' AS "user", (doc->'created')::bigint AS created`,
};

/** @param {string} statement on jsonb */
const withColumns = (statement) => statement.replace(/\(doc->'(\w+)'\)::bigint|doc->>?'(\w+)'/g, '$1$2');

/** @param {string} name @param {Iterable<object>} documents @param {any[][]} indexes */
async function loadCoracle(name, documents, indexes) {
  const collection = db.collection(name);
  await collection.addAll(documents);
  for (const [fields, , options] of indexes) await collection.index(fields, options);
  await db.request('GET', '/readyz?indexes=true');
  return collection;
}

/** @param {any} sql @param {keyof INDEXES} table @param {object[]} documents */
async function loadPostgres(sql, table, documents) {
  await loadDocuments(sql, table, documents);
  await sql.unsafe(`CREATE TABLE typed.${table} WITH (toast_tuple_target = 8160)
                    AS SELECT id, ${TYPED_COLUMNS[table]} FROM ${table}`);
  await sql.unsafe(`ALTER TABLE typed.${table} ADD PRIMARY KEY (id)`);
  for (const [, definition] of INDEXES[table]) {
    await sql.unsafe(`CREATE INDEX ON ${table} ${definition}`);
    await sql.unsafe(`CREATE INDEX ON typed.${table} ${withColumns(definition)}`);
  }
}

/** @param {any} sql @param {keyof INDEXES} name @param {object[]} documents */
async function loadBoth(sql, name, documents) {
  await Promise.all([loadCoracle(name, documents, INDEXES[name]), loadPostgres(sql, name, documents)]);
  const sample = documents.filter((_, i) => i % 50 === 0);
  const bytes = Math.round(JSON.stringify(sample).length / sample.length);
  console.log(`${documents.length} ${name} of about ${bytes} bytes`);
}

/** @param {Collection<any>} packages */
const searchState = async (packages) => (await db.request('GET', `${packages.path}/search/current`)).body;

/** PostgreSQL's words have a table of their own, so they do not slow its scans. Its parser would keep "a/b" as one
 *  word, so it gets no punctuation. @param {any} sql @param {Collection<any>} packages */
async function declareSearches(sql, packages) {
  await packages.declareSearch({ package: 3, description: 1 }, { language: 'english' });
  const words = (field, weight) =>
    `setweight(to_tsvector('english', regexp_replace(doc->>'${field}', '[[:punct:]]', ' ', 'g')), '${weight}')`;
  await sql.unsafe(`CREATE TABLE search AS
                    SELECT id, ${words('package', 'A')} || ${words('description', 'B')} AS words FROM packages`);
  await sql`CREATE INDEX search_index ON search USING gin (words)`;
  while ((await searchState(packages)).state === 'building') await setTimeout(100);
}

// ---- Measuring

/** Returns the milliseconds for each call. @param {Call} call @param {number} atOnce */
async function timeOf(call, atOnce) {
  // Many callers need longer to reach a steady rate.
  const [start, duration] = [performance.now(), 1000 * settings.seconds * Math.sqrt(atOnce)];
  let calls = 0;
  const repeat = async () => {
    do {
      await call();
      calls++;
    } while (performance.now() - start < duration);
  };
  await Promise.all(Array.from({ length: atOnce }, repeat));
  return (performance.now() - start) / calls;
}

/** @param {number[]} values */
function medianAndSpread(values) {
  const sorted = [...values].sort((a, b) => a - b).map((value) => Number(value.toPrecision(value < 1 ? 2 : 3)));
  return `${sorted[sorted.length >> 1]} (${sorted[0]}–${sorted.at(-1)})`;
}

/** @param {string[]} titles */
function printHead([first, ...others]) {
  console.log(`\nMilliseconds for a call: the median (lowest–highest) of ${settings.rounds} rounds.\n`);
  printTitles([first, ...others.flatMap((title) => [title, 'ratio'])], CELL_WIDTH);
}

/** The ratios divide the first call's time by that of each other. @param {Row} row @param {Call[]} calls */
async function measureRow({ name, atOnce = 1 }, calls) {
  const times = calls.map(() => []);
  const sides = [...calls.keys()];
  for (let round = -WARMING_ROUNDS; round < settings.rounds; round++) {
    for (const side of sides.reverse()) {
      const time = await timeOf(calls[side], atOnce);
      if (round >= 0) times[side].push(time);
    }
  }
  const [first, ...others] = times;
  const cells = others.flatMap((other) => [other, first.map((time, round) => time / other[round])]);
  printRow(name, [first, ...cells].map(medianAndSpread), CELL_WIDTH);
}

/** @param {Row} row @param {any} ours @param {any[]} theirs */
function checkAnswers({ data }, ours, theirs) {
  const total = Number(theirs[0]?.total ?? 0);
  if (data === 'search') {
    assert(Math.abs(ours.total - total) <= SEARCH_TOLERANCE * total, `${ours.total} matches, but ${total} in SQL`);
    assert.equal(ours.documents.length, Math.min(ours.total, PAGE.limit));
  } else {
    const documents = Array.from(theirs, ({ answer }) => answer);
    assert.deepEqual(ours, Array.isArray(ours) ? documents : { documents, total });
  }
}

/** @param {any} sql @param {Collection<any>} packages */
async function describeSearches(sql, packages) {
  const ours = await packages.list({ id: endsWith('~0') }, { match: 'vim', limit: 5 }).toArray();
  const theirs = await sql`SELECT id FROM search WHERE words @@ 'vim' AND id LIKE '%~0'
                           ORDER BY ts_rank(words, 'vim') DESC, id LIMIT 5`;
  console.log();
  for (const [server, found] of Object.entries({ Coracle: ours, PostgreSQL: theirs })) {
    const names = found.map(({ id }) => id.split('~')[0]);
    console.log(`${server} ${names.includes('vim') ? 'has' : 'lacks'} vim among its first five: ${names.join(' ')}`);
  }
  const [{ text, gin, vectors }] = await sql`
    SELECT sum(octet_length(concat(doc->>'package', doc->>'description'))) AS text,
           pg_relation_size('search_index') AS gin, pg_table_size('search') AS vectors FROM packages`;
  const size = (bytes) => `${(bytes / 2 ** 20).toFixed(1)} MiB (${(bytes / text).toFixed(2)} of the text)`;
  console.log(`Coracle's index for searches takes ${size((await searchState(packages)).memory_bytes)}.`);
  console.log(`PostgreSQL's takes ${size(gin)}, and the table that it ranks by ${size(vectors)}.`);
}

/** @param {number} documents */
function chooseRows(documents) {
  const all = rowsWith(Math.floor(DEEP_SHARE * documents)).filter((row) => row.isIndexedPage || !settings.growth);
  return all.filter(({ name }) => isChosen('debian', name));
}

/** @param {object[]} index */
async function compareWithPostgres(index) {
  const sql = connectToPostgres({ max: 16 });
  const typed = connectToPostgres({ max: 16, connection: { search_path: 'typed,public' } });
  await sql`CREATE SCHEMA typed`;
  const rows = chooseRows(index.length * settings.copies);
  const needed = new Set(rows.map(({ data }) => data));
  const [packages, likes] = [db.collection('packages'), db.collection('likes')];
  if (needed.has('packages') || needed.has('search')) {
    await loadBoth(sql, 'packages', [...copiesOf(index, settings.copies)]);
  }
  if (needed.has('likes')) {
    await loadBoth(sql, 'likes', [...likesOf(Math.ceil((ARTICLES_PER_COPY * settings.copies) / settings.every))]);
  }
  if (needed.has('search')) await declareSearches(sql, packages);
  await sql`VACUUM (FREEZE, ANALYZE)`;
  await sql`CHECKPOINT`;

  const [{ server_version: version }] = await sql`SHOW server_version`;
  printHead(['Coracle', `PostgreSQL ${version.split(' ')[0]}, jsonb`, 'typed columns']);
  for (const row of rows) {
    const ours = () => row.ask(row.data === 'likes' ? likes : packages, PAGE);
    const statements = [[sql, row.sql], [typed, withColumns(row.sql)]];
    const theirs = statements.map(([pool, text]) => () => pool.unsafe(text, [], { prepare: true }));
    try {
      for (const ask of theirs) checkAnswers(row, await ours(), await ask());
      await measureRow(row, [ours, ...theirs]);
    } catch (error) {
      console.error(`The row "${row.name}" has failed: ${error.message}`);
      process.exitCode = 1;
    }
  }
  if (needed.has('search')) await describeSearches(sql, packages);
  await Promise.all([sql.end(), typed.end()]);
}

/** The pages have only ids, since the two collections give documents of different sizes. @param {object[]} index */
async function compareSizes(index) {
  const [largeRows, smallRows] = [chooseRows(10 * index.length), chooseRows(index.length)];
  const large = await loadCoracle('large', copiesOf(index, 10), INDEXES.packages);
  const small = await loadCoracle('small', copiesOf(index, 1), INDEXES.packages);
  const page = { ...PAGE, fields: 'id' };
  printHead([`${10 * index.length} documents`, `${index.length} documents`]);
  for (const [i, row] of largeRows.entries()) {
    await measureRow(row, [() => row.ask(large, page), () => smallRows[i].ask(small, page)]);
  }
}

exitIfNone(chooseRows(0));
await (settings.growth ? compareSizes : compareWithPostgres)(readPackageIndex(settings.every));
