// Asks the queries of postgres_scans_rows.mjs without indexes: for the first time, again, and after writes. It measures
// each server's processor time.
//
// These 15 queries count, sort or group a whole collection: 160,000 flights (eight copies of 20,000, with a derived
// fare and status), or one copy of Debian's package index. The output has the server's processor time in
// nanoseconds for each document, in four columns:
//
// - `first`: Coracle's first call of the query. Earlier queries may have scanned the same fields.
// - `again`: the fastest of Coracle's next four calls, each with other values in its filter.
// - `written`: the fastest of three more calls. Before each call, 0.8% of the documents are replaced, 0.1% deleted
//   and 0.1% added.
// - `columns`: the fastest of PostgreSQL's five calls before those writes, on typed columns.
//
// The queries take turns, and all answers must equal PostgreSQL's. PostgreSQL runs as in postgres_shapes.mjs, but
// has no index except its primary key. Its table of packages has a column for each queried field, and one for the
// whole document.

import { setTimeout } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { isIn } from '../../sdk/js/coracle.js';
import { scattered } from './data/documents.mjs';
import {
  askCoracle, askPostgres, backend, geometricMean, loadPostgres, processorMs, sql, waitUntilIdle,
} from './postgres_calls.mjs';
import { DATA_SETS } from './postgres_scans_rows.mjs';
import { db, exitIfNone, isChosen, loadDocuments, printRow, printTitles, settings } from './postgres_servers.mjs';
import { Table } from './postgres_tables.mjs';

/** @import { Collection } from '../../sdk/js/coracle.js' */
/** @import { DataSet } from './postgres_scans_rows.mjs' */
/** @typedef {{name: string, ms: Record<string, number>}} Row has the least time of a call in each column */

const CALLS = { first: 1, again: Math.min(settings.rounds, 4), written: Math.min(settings.rounds, 3) };
const COLUMNS = Object.keys(CALLS);
const ROUNDS = Object.entries(CALLS).flatMap(([column, calls]) => Array(calls).fill(column));
const SHARES = { replaced: 0.008, deleted: 0.001 }; // of the documents; as many are added as deleted
const CELL_WIDTH = 8;

const chosenSets = Object.entries(DATA_SETS).filter(([name, set]) => rowsOf(name, set).length > 0);
exitIfNone(chosenSets);
let differences = 0;
let draws = 0;

/** @param {string} setName @param {DataSet} set @returns {Row[]} */
function rowsOf(setName, set) {
  const names = Object.keys(set.queries(0)).filter((name) => isChosen(`scans: ${setName}`, name));
  return names.map((name) => ({ name, ms: {} }));
}

/** Replaces, deletes and adds the same documents in both servers.
 *  @param {Collection<any>} collection @param {Table} table @param {DataSet} set @param {object[]} bodies */
async function writeSome(collection, table, { idOf }, bodies) {
  const draw = () => scattered(draws++) % bodies.length;
  const length = Math.ceil(bodies.length * (SHARES.replaced + SHARES.deleted));
  const ids = [...new Set(Array.from({ length }, () => idOf(draw())))];
  const deleted = ids.slice(0, Math.ceil(bodies.length * SHARES.deleted));
  const added = deleted.map(() => idOf(bodies.length + draws++));
  const documents = [...ids.slice(deleted.length), ...added].map((id) => ({ id, ...bodies[draw()] }));

  await sql.unsafe(table.statement(['deleteAll', { id: isIn(ids) }]));
  await loadDocuments(sql, 'loaded', documents);
  await sql.unsafe(`INSERT INTO ${table.name} ${table.selectLoaded()}; DROP TABLE loaded`);
  await collection.deleteAll({ id: isIn(deleted) });
  await collection.addAll(documents, { existing: 'replace' });
  await waitUntilIdle();
}

/** Measures one call, and returns its answer.
 *  @param {Row} row @param {string} column @param {number} pid @param {() => Promise<unknown>} ask */
async function measure({ ms }, column, pid, ask) {
  const before = processorMs(pid);
  const answer = await ask();
  await setTimeout(2); // the kernel adds a thread's time when the thread sleeps
  ms[column] = Math.min(ms[column] ?? Infinity, processorMs(pid) - before);
  return answer;
}

/** @param {string} name @param {Row[]} rows @param {number} documents */
function printResults(name, rows, documents) {
  console.log(`\nscans: ${name}: ${documents} documents. Nanoseconds of the server's processor time for each.\n`);
  printTitles([...COLUMNS, 'columns', ...COLUMNS.map((column) => `${column} / columns`)], CELL_WIDTH);
  for (const row of rows) {
    const times = [...COLUMNS, 'columns'].map((column) => ((row.ms[column] * 1e6) / documents).toFixed(0));
    const ratios = COLUMNS.map((column) => (row.ms[column] / row.ms.columns).toFixed(2));
    printRow(row.name, [...times, ...ratios], CELL_WIDTH);
  }
}

/** @param {string} name @param {DataSet} set */
async function measureSet(name, set) {
  const bodies = (await set.read()).filter((_, i) => i % settings.every === 0);
  const documents = bodies.map((body, i) => ({ id: set.idOf(i), ...body }));
  const [rows, collection, table] = [rowsOf(name, set), db.collection(name), new Table('columns', set)];
  await Promise.all([collection.addAll(documents), loadPostgres([table], documents)]);
  await waitUntilIdle();
  for (const [round, column] of ROUNDS.entries()) {
    for (const row of rows) {
      if (column === 'written') await writeSome(collection, table, set, bodies);
      const query = set.queries(round)[row.name];
      const ours = await measure(row, column, settings.pid, () => askCoracle(collection, { query }));
      const ask = () => askPostgres(table, { query }, table.statement(query));
      const theirs = await (column === 'written' ? ask() : measure(row, 'columns', backend, ask));
      if (isDeepStrictEqual(ours, theirs)) continue;
      differences++;
      const [got, wanted] = [ours, theirs].map((each) => JSON.stringify(each).slice(-200));
      console.error(`The row "${row.name}" has this answer in the column ${column}: ${got}\nPostgreSQL has: ${wanted}`);
    }
  }
  printResults(name, rows, documents.length);
  await collection.drop();
  await sql`DROP TABLE columns`;
  return rows;
}

const measured = [];
for (const [name, set] of chosenSets) measured.push(...(await measureSet(name, set)));
await sql.end();

console.log();
for (const column of COLUMNS) {
  const ratios = measured.map(({ ms }) => ms[column] / ms.columns);
  console.log(
    `${column} / columns: geometric mean ${geometricMean(ratios).toFixed(2)}; of ${ratios.length} rows, ` +
      `${ratios.filter((ratio) => ratio > 1).length} are slower, and the worst has ${Math.max(...ratios).toFixed(2)}`,
  );
}
console.log(`${differences} answers differ.`);
if (differences > 0) process.exitCode = 1;
