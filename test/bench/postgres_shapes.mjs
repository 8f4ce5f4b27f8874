// Asks the queries of postgres_shapes_rows.mjs, and measures each server's processor time. Coracle runs without
// indexes, with those that `explain` advises, and with those that PostgreSQL has.
// docs/internals/benchmarks.md has the method.

import assert from 'node:assert/strict';
import { readFileSync, readdirSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import {
  connectToPostgres, db, exitIfNone, isChosen, loadDocuments, printRow, printTitles, settings,
} from './postgres_servers.mjs';
import { DATA_SETS } from './postgres_shapes_rows.mjs';
import { PAGE_LIMIT, Table } from './postgres_tables.mjs';

/** @import { Collection } from '../../sdk/js/coracle.js' */
/** @import { DataSet, Query } from './postgres_shapes_rows.mjs' */

/** @typedef {object} Row
 *  @property {string} name
 *  @property {Query} query
 *  @property {Record<string, number>} ms for a call, in each column
 *  @property {string[]} advice the paths of the advised indexes
 *  @property {unknown} [answer] the first one, which all others must equal
 *  @property {{cursor: string, last: object}} [position] of a later page */

const ROUNDS = Math.min(settings.rounds, 3);
const SLOW_MS = 300; // a call that takes longer gets only one round
const ADVICE_STEPS_MAX = 4;
const LATER_PAGE_OFFSET = Math.ceil(1000 / settings.every);
const MUCH_SLOWER = { factor: 3, ms: 1 };
const COLUMNS = ['none', 'advised', 'same', 'jsonb', 'columns'];
const CELL_WIDTH = 8;

const chosenSets = Object.entries(DATA_SETS).filter(([name, set]) => rowsOf(name, set, []).length > 0);
exitIfNone(chosenSets);

// One process does all of PostgreSQL's work, so its time is the server's. The driver drops the number 0.
const session = { max_parallel_workers_per_gather: '0', max_parallel_maintenance_workers: '0', TimeZone: 'UTC' };
const sql = connectToPostgres({ max: 1, max_lifetime: null, connection: session });
const [{ backend }] = await sql`SELECT pg_backend_pid() AS backend`;
for (const [name, value] of Object.entries(session)) {
  const [{ actual }] = await sql`SELECT current_setting(${name}) AS actual`;
  if (actual !== value) throw new Error(`PostgreSQL has ${name} = ${actual} instead of ${value}.`);
}
let differences = 0;

/** @param {string} setName @param {DataSet} set @param {object[]} documents @returns {Row[]} */
function rowsOf(setName, set, documents) {
  const queries = Object.entries(set.queries(documents)).filter(([name]) => isChosen(setName, name));
  return queries.map(([name, query]) => ({ name, query, ms: {}, advice: [] }));
}

/** @param {Row} row */
const isWrite = ({ query: [call] }) => call === 'patchAll' || call === 'deleteAll';

// ---- The servers

/** @param {number} pid */
function processorMs(pid) {
  const folder = `/proc/${pid}/task`;
  const threads = readdirSync(folder).map((id) => readFileSync(`${folder}/${id}/schedstat`, 'utf8'));
  return threads.reduce((sum, figures) => sum + parseInt(figures, 10) / 1e6, 0);
}

/** Waits until the node has built its indexes, and has ended other work that would count for the next call. */
async function waitUntilIdle() {
  await db.request('GET', '/readyz?indexes=true');
  for (const deadline = Date.now() + 120_000; ; ) {
    const before = processorMs(settings.pid);
    await setTimeout(60);
    if (processorMs(settings.pid) - before < 2) return;
    assert(Date.now() < deadline, 'The node does not become idle.');
  }
}

/** @param {Table[]} tables @param {object[]} documents */
async function loadPostgres(tables, documents) {
  await loadDocuments(sql, 'loaded', documents);
  for (const statement of tables.flatMap((table) => table.definition())) await sql.unsafe(statement);
  await sql`DROP TABLE loaded`;
}

/** @param {Collection<any>} collection @param {DataSet} set */
async function declareSameIndexes(collection, { columns, indexes, caseless, substrings }) {
  for (const fields of indexes) await collection.index(fields);
  if (caseless) await collection.index(caseless, { collation: 'caseless' });
  if (substrings) await collection.index('*');
  if (columns.id === 'int') await collection.index('id'); // PostgreSQL has its primary key
  await waitUntilIdle();
}

// ---- Asking. Both servers' answers get the same form.

/** The servers give averages with different numbers of digits, and times in different types. @param {any} figure */
function comparable(figure = null) {
  if (figure instanceof Date) return figure.toISOString();
  return figure === null || Number.isNaN(Number(figure)) ? figure : Number(Number(figure).toPrecision(12));
}

/** The servers rank differently, so of a ranked page only the length counts.
 *  @param {any[]} documents @param {Record<string, any>} options */
const idsOf = (documents, { match, sort }) =>
  match && !sort ? documents.length : Array.from(documents, ({ id }) => id);

/** @param {Record<string, any>} filter with one `in` @returns {Record<string, string>[]} a filter for each value */
function eachOf(filter) {
  const [[name, { in: values }]] = Object.entries(filter);
  return values.map((/** @type {string} */ value) => ({ [name]: value }));
}

/** @param {Collection<any>} collection @param {Row} row */
async function askCoracle(collection, { query: [call, filter, options = {}], position }) {
  const short = { ...options, limit: PAGE_LIMIT };
  switch (call) {
    case 'list':
    case 'all':
      return idsOf(await collection.list(filter, call === 'all' ? options : short).toArray(), options);
    case 'page': {
      const { documents, total } = await collection.page(filter, short);
      return [idsOf(documents, options), total];
    }
    case 'next':
      return idsOf((await collection.paginate(filter, { ...short, cursor: position?.cursor })).documents, options);
    case 'each': {
      const first = { ...options, limit: 1 };
      const pages = await db.read((view) => eachOf(filter).map((each) => view.page(collection, each, first)));
      return idsOf(pages.flatMap(({ documents }) => documents), options);
    }
    case 'groups':
      return (await collection.groups(filter, options)).map(({ group, count, sum, avg, max }) => {
        const [[value = null], [figure]] = [Object.values(group), Object.values(sum ?? avg ?? max ?? {})];
        return [value, count, comparable(figure)];
      });
    default:
      return collection[call](filter, options);
  }
}

/** @param {Table} table @param {Row} row @param {string} statement */
async function askPostgres(table, row, statement) {
  const [call, , options = {}] = row.query;
  // Statements keep their plans, except for a feed, whose values an application would change.
  const found = await sql.unsafe(statement, [], { prepare: !statement.includes('= ANY('), simple: false });
  if (isWrite(row)) {
    await sql.unsafe(`VACUUM (INDEX_CLEANUP ON) ${table.name}`); // a node does this work at once
    return found.count;
  }
  const total = Number(found[0]?.total ?? 0);
  if (call === 'count') return total;
  if (call === 'groups') return Array.from(found, (each) => [each.value, Number(each.total), comparable(each.figure)]);
  return call === 'page' ? [idsOf(found, options), total] : idsOf(found, options);
}

/** @param {Collection<any>} collection @param {Query} query */
function planOf(collection, [call, filter, options = {}]) {
  if (call === 'groups') return collection.explain(filter, options);
  if (call === 'count') return collection.explain(filter, { limit: 0 });
  if (call === 'each') return collection.explain(eachOf(filter)[0], { ...options, limit: 1 });
  const limit = call === 'all' ? undefined : PAGE_LIMIT;
  return collection.explain(filter, { ...options, limit, count: call === 'page' });
}

// ---- Measuring

/** Measures one round, and keeps the column's least time. A round takes 25 ms, or longer to reach 10 calls or 10 ms of
 *  the server's time.
 *  @param {Row} row @param {string} column @param {number} pid @param {() => Promise<unknown>} ask */
async function measure(row, column, pid, ask) {
  await setTimeout(1); // the kernel adds a thread's time when the thread sleeps
  const [before, end] = [processorMs(pid), performance.now() + 25];
  const repeats = !isWrite(row) && column !== 'none';
  let calls = 0;
  let answer;
  do {
    answer = await ask();
    calls++;
  } while (repeats && (performance.now() < end || (calls < 10 && processorMs(pid) - before < 10)));
  await setTimeout(1);
  row.ms[column] = Math.min(row.ms[column] ?? Infinity, (processorMs(pid) - before) / calls);

  row.answer ??= answer;
  if (isDeepStrictEqual(answer, row.answer)) return;
  differences++;
  const [got, first] = [answer, row.answer].map((each) => JSON.stringify(each).slice(-200));
  console.error(`The row "${row.name}" has another answer in the column ${column}: ${got}\nThe first was: ${first}`);
}

/** Measures a read without indexes, and with only those that are advised for it. It leaves no index behind.
 *  @param {Collection<any>} collection @param {Row} row */
async function measureAdvised(collection, row) {
  const [call, filter, options] = row.query;
  const ask = () => askCoracle(collection, row);
  if (call === 'next') {
    const { documents, next } = await collection.paginate(filter, { ...options, limit: LATER_PAGE_OFFSET });
    if (next) row.position = { cursor: next, last: documents.at(-1) };
  }
  if (call !== 'each' && call !== 'all') await measure(row, 'none', settings.pid, ask); // those take many scans
  while (row.advice.length < ADVICE_STEPS_MAX) {
    const path = (await planOf(collection, row.query)).advice?.replace('PUT ', '');
    if (!path) break;
    row.advice.push(path);
    await db.request('PUT', path);
    await waitUntilIdle();
  }
  for (let round = 0; round < ROUNDS; round++) {
    await measure(row, 'advised', settings.pid, ask);
    if (row.ms.advised > SLOW_MS) break;
  }
  for (const path of new Set(row.advice.map((each) => each.split('?')[0]))) await db.request('DELETE', path);
  await waitUntilIdle();
}

/** @param {Collection<any>} collection @param {Table[]} tables @param {Row} row */
async function measureWithSameIndexes(collection, tables, row) {
  for (let round = 0; round < ROUNDS; round++) {
    await measure(row, 'same', settings.pid, () => askCoracle(collection, row));
    for (const table of tables) {
      const statement = table.statement(row.query, row.position?.last);
      await measure(row, table.name, backend, () => askPostgres(table, row, statement));
    }
    if (isWrite(row) || row.ms.same > SLOW_MS) break;
  }
}

// ---- Reporting

/** @param {Row} row @param {string} column @param {string} other */
const isMuchSlower = ({ ms }, column, other) =>
  ms[column] > MUCH_SLOWER.factor * ms[other] && ms[column] > MUCH_SLOWER.ms;

/** @param {number} value NaN or nothing gives an empty cell */
const cellOf = (value) => (value >= 0 ? value.toFixed(value < 100 ? 2 : 0) : '');

/** @param {Row} row */
function printResult(row) {
  const times = COLUMNS.map((column) => cellOf(row.ms[column]));
  const ratios = ['advised', 'same'].map(
    (column) => cellOf(row.ms[column] / row.ms.columns) + (isMuchSlower(row, column, 'columns') ? ' !' : ''),
  );
  const advice = row.advice.map((path) => decodeURIComponent(path.split('/indexes/')[1]));
  printRow(row.name, [...times, ...ratios, advice.join(' + ')], CELL_WIDTH);
}

/** @param {Row[]} all @param {string} ours @param {string} theirs */
function printMean(all, ours, theirs) {
  const rows = all.filter(({ ms }) => ours in ms);
  if (rows.length === 0) return;
  const mean = Math.exp(rows.reduce((sum, { ms }) => sum + Math.log(ms[ours] / ms[theirs]), 0) / rows.length);
  const slower = rows.filter((row) => isMuchSlower(row, ours, theirs)).length;
  const faster = rows.filter((row) => isMuchSlower(row, theirs, ours)).length;
  console.log(
    `${ours} / ${theirs}: geometric mean ${mean.toFixed(2)}; of ${rows.length} rows, ` +
      `${slower} are over ${MUCH_SLOWER.factor} times slower, and ${faster} over ${MUCH_SLOWER.factor} times faster`,
  );
}

/** @param {string} name @param {DataSet} set */
async function measureSet(name, set) {
  const documents = (await set.read()).filter((_, i) => i % settings.every === 0);
  const rows = rowsOf(name, set, documents);
  const [collection, tables] = [db.collection(name), [new Table('jsonb', set), new Table('columns', set)]];
  await Promise.all([collection.addAll(documents), loadPostgres(tables, documents)]);
  if (set.search) await collection.declareSearch({ [set.search]: 1 });
  await waitUntilIdle();
  console.log(`\n${name}: ${documents.length} documents. Milliseconds of the server's processor time for a call.\n`);

  for (const row of rows) if (!isWrite(row)) await measureAdvised(collection, row);
  await declareSameIndexes(collection, set);
  printTitles([...COLUMNS, 'advised / columns', 'same / columns', 'advice'], CELL_WIDTH);
  for (const row of rows) {
    await measureWithSameIndexes(collection, tables, row);
    printResult(row);
  }
  console.log(`\nThe advice has named ${new Set(rows.flatMap(({ advice }) => advice)).size} different indexes.`);
  await collection.drop();
  await sql`DROP TABLE jsonb, columns`;
  return rows;
}

await sql`CREATE EXTENSION pg_trgm`;
const measured = [];
for (const [name, set] of chosenSets) measured.push(...(await measureSet(name, set)));
await sql.end();

console.log();
for (const ours of ['advised', 'same']) for (const theirs of ['jsonb', 'columns']) printMean(measured, ours, theirs);
console.log(`${differences} answers differ.`);
if (differences > 0) process.exitCode = 1;
