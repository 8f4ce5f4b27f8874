// What the comparisons with PostgreSQL share: the servers that their Python part has started, and the choice of rows.
// The settings come as JSON on standard input.

import { createRequire } from 'node:module';
import { json } from 'node:stream/consumers';
import { Coracle } from '../../sdk/js/coracle.js';

const NO_ROWS_STATUS = 3; // postgres.py knows it

/** @type {any} */
export const settings = await json(process.stdin);
/** @type {Coracle} */
export const db = settings.url && new Coracle(settings.url, { attemptSeconds: 120, retrySeconds: 120 });

/** @param {object} options of the npm package postgres @returns {any} */
export function connectToPostgres(options) {
  const driver = createRequire(new URL('../clients/', import.meta.url))('postgres');
  return (driver.default ?? driver)({ ...settings.connection, ...options });
}

/** Fills a new table with the columns `id` and `doc`.
 *  @param {any} sql @param {string} table @param {object[]} documents */
export async function loadDocuments(sql, table, documents) {
  // By default, each scan would have to decompress the documents of over 2 KB.
  await sql.unsafe(`CREATE TABLE ${table} (id text PRIMARY KEY, doc jsonb) WITH (toast_tuple_target = 8160)`);
  for (let i = 0; i < documents.length; i += 2000) {
    const batch = sql.json(documents.slice(i, i + 2000));
    await sql`INSERT INTO ${sql(table)} SELECT value->>'id', value FROM jsonb_array_elements(${batch})`;
  }
}

/** Tells whether --only chooses a row, by its name or by "DATA: NAME". @param {string} data @param {string} name */
export const isChosen = (data, name) => [name, `${data}: ${name}`].some((text) => new RegExp(settings.only).test(text));

/** @param {unknown[]} chosen */
export function exitIfNone(chosen) {
  if (chosen.length === 0) process.exit(NO_ROWS_STATUS);
}

/** @param {string} name @param {string[]} cells @param {number} width of a cell */
export function printRow(name, cells, width) {
  console.log(`| ${[name.padEnd(31), ...cells.map((cell) => cell.padEnd(width))].join(' | ')} |`);
}

/** @param {string[]} titles @param {number} width @param {number} [nameWidth] */
export function printTitles(titles, width, nameWidth = 0) {
  printRow('query'.padEnd(nameWidth), titles, width);
  console.log(`|${'---|'.repeat(titles.length + 1)}`);
}
