// Loads generated documents into tables of Coracle and into typed columns of PostgreSQL, with the same indexes.

import { quoted } from './joins_sql.mjs';
import { sql, waitUntilIdle } from './postgres_calls.mjs';
import { db } from './postgres_servers.mjs';

/** @typedef {{tables: Record<string, any[]>, indexes: Record<string, string[]>}} Tables */

const BATCH_ROWS = 20000;

/** @param {unknown} value */
export const isTime = (value) => typeof value === 'string' && /^\d{4}-\d\d-\d\dT/.test(value);

/** @param {any} value @param {any[]} values all those of its field */
function scalarTypeOf(value, values) {
  if (typeof value === 'boolean') return { column: 'boolean', type: 'boolean' };
  if (typeof value === 'number') {
    const hasFractions = values.some((each) => each % 1 !== 0);
    return hasFractions ? { column: 'numeric(12,2)', type: 'number' } : { column: 'int', type: 'integer' };
  }
  if (isTime(value)) return { column: 'timestamptz', type: 'string', format: 'date-time' };
  if (/^\d{4}-\d\d-\d\d$/.test(value)) return { column: 'date', type: 'string', format: 'date' };
  if (/^[\da-f-]{36}$/.test(value)) return { column: 'uuid', type: 'string', format: 'uuid' };
  return { column: 'text', type: 'string' };
}

/** Returns the SQL type and the JSON Schema of a field with these values.
 *  @param {unknown[]} values @returns {{column: string, schema: object}} */
function typeOf(values) {
  const value = values.find((each) => each !== null);
  if (Array.isArray(value)) {
    const element = typeOf(values.flat());
    return { column: `${element.column}[]`, schema: { type: 'array', items: element.schema } };
  }
  const { column, type, format } = scalarTypeOf(value, values);
  return { column, schema: { type: values.includes(null) ? [type, 'null'] : type, format } };
}

/** @param {any[]} documents */
const fieldsOf = (documents) =>
  Object.keys(documents[0]).map((name) => ({ name, ...typeOf(documents.map((document) => document[name])) }));

/** @param {Tables} database */
export async function loadCoracle({ tables, indexes }) {
  for (const [table, documents] of Object.entries(tables)) {
    const collection = db.collection(table);
    const properties = Object.fromEntries(fieldsOf(documents).map(({ name, schema }) => [name, schema]));
    const body = { properties, required: Object.keys(properties) };
    await collection.drop();
    // schema() would print a warning for integer ids that are not serial.
    await db.request('PUT', `/v1/collections/${table}/schema/current?table=true`, { body, retry: 'plain' });
    await collection.addAll(documents);
    for (const index of indexes[table] ?? []) await collection.index(index);
  }
  await waitUntilIdle();
}

/** @param {Tables} database */
export async function loadPostgres({ tables, indexes }) {
  await sql`SET default_statistics_target = 1500`; // It then reads every row, so that each run gets the same plans.
  for (const [table, documents] of Object.entries(tables)) {
    const columns = fieldsOf(documents).map(({ name, column }) => `"${name}" ${column}`);
    await sql.unsafe(`CREATE UNLOGGED TABLE "${table}" (${columns}, PRIMARY KEY (id)) WITH (autovacuum_enabled = off)`);
    const source = `json_populate_recordset(NULL::"${table}", $1::text::json)`;
    for (let i = 0; i < documents.length; i += BATCH_ROWS) {
      const batch = JSON.stringify(documents.slice(i, i + BATCH_ROWS));
      await sql.unsafe(`INSERT INTO "${table}" SELECT * FROM ${source}`, [batch]);
    }
    for (const index of indexes[table] ?? []) {
      const method = Array.isArray(documents[0][index]) ? 'gin' : 'btree';
      await sql.unsafe(`CREATE INDEX ON "${table}" USING ${method} (${quoted(index)})`);
    }
    await sql.unsafe(`VACUUM ANALYZE "${table}"`);
  }
}
