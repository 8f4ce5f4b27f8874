// Asks both servers the same query, and reads their processor time: for postgres_shapes.mjs and postgres_scans.mjs.

import assert from 'node:assert/strict';
import { readFileSync, readdirSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { connectToPostgres, db, loadDocuments, settings } from './postgres_servers.mjs';
import { PAGE_LIMIT, jsonOf } from './postgres_tables.mjs';

/** @import { Collection } from '../../sdk/js/coracle.js' */
/** @import { Query } from './postgres_shapes_rows.mjs' */
/** @import { Table } from './postgres_tables.mjs' */
/** @typedef {{query: Query, position?: {cursor: string}}} Row */

// One process does all of PostgreSQL's work, so its time is the server's. The driver drops the number 0.
const session = { max_parallel_workers_per_gather: '0', max_parallel_maintenance_workers: '0', TimeZone: 'UTC' };
export const sql = connectToPostgres({ max: 1, max_lifetime: null, connection: session });
export const [{ backend }] = await sql`SELECT pg_backend_pid() AS backend`;
for (const [name, value] of Object.entries(session)) {
  const [{ actual }] = await sql`SELECT current_setting(${name}) AS actual`;
  if (actual !== value) throw new Error(`PostgreSQL has ${name} = ${actual} instead of ${value}.`);
}

/** @param {Row} row */
export const isWrite = ({ query: [call] }) => call === 'patchAll' || call === 'deleteAll';

/** @param {number[]} ratios */
export const geometricMean = (ratios) =>
  Math.exp(ratios.reduce((sum, each) => sum + Math.log(each), 0) / ratios.length);

// ---- The servers

/** @param {number} pid */
export function processorMs(pid) {
  const folder = `/proc/${pid}/task`;
  const threads = readdirSync(folder).map((id) => readFileSync(`${folder}/${id}/schedstat`, 'utf8'));
  return threads.reduce((sum, figures) => sum + parseInt(figures, 10) / 1e6, 0);
}

/** Waits until the node has built its indexes, and has ended other work that would count for the next call. */
export async function waitUntilIdle() {
  await db.request('GET', '/readyz?indexes=true');
  for (const deadline = Date.now() + 120_000; ; ) {
    const before = processorMs(settings.pid);
    await setTimeout(60);
    if (processorMs(settings.pid) - before < 2) return;
    assert(Date.now() < deadline, 'The node does not become idle.');
  }
}

/** @param {Table[]} tables @param {object[]} documents */
export async function loadPostgres(tables, documents) {
  await loadDocuments(sql, 'loaded', documents);
  for (const statement of tables.flatMap((table) => table.definition())) await sql.unsafe(statement);
  await sql`DROP TABLE loaded`;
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

/** @param {Record<string, any>} filter with one isIn() @returns {Record<string, string>[]} a filter for each value */
export function eachOf(filter) {
  const [[name, { in: values }]] = Object.entries(jsonOf(filter));
  return values.map((/** @type {string} */ value) => ({ [name]: value }));
}

/** @param {Collection<any>} collection @param {Row} row */
export async function askCoracle(collection, { query: [call, filter, options = {}], position }) {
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
        const [figure] = Object.values(sum ?? avg ?? max ?? {});
        /** @type {string[]} */
        const parts = options.by?.split(',') ?? [];
        return [...parts.map((part) => group[part.split(':')[0]] ?? null), count, comparable(figure)];
      });
    default:
      return collection[call](filter, options);
  }
}

/** @param {Table} table @param {Row} row @param {string} statement */
export async function askPostgres(table, row, statement) {
  const [call, , options = {}] = row.query;
  // Statements keep their plans, except for a feed, whose values an application would change.
  const found = await sql.unsafe(statement, [], { prepare: !statement.includes('= ANY('), simple: false });
  if (isWrite(row)) {
    await sql.unsafe(`VACUUM (INDEX_CLEANUP ON) ${table.name}`); // a node does this work at once
    return found.count;
  }
  const total = Number(found[0]?.total ?? 0);
  if (call === 'count') return total;
  if (call === 'groups') {
    return Array.from(found, ({ total: count, figure, ...by }) => [...Object.values(by), +count, comparable(figure)]);
  }
  return call === 'page' ? [idsOf(found, options), total] : idsOf(found, options);
}
