// TPC-C's transactions on PostgreSQL: ordinary tables, prepared statements and row locks, without stored procedures.
// Independent statements go out together.

import { KEYS, middle, noteOf, sum, takeFromStock, totalOf } from './contention_tpcc_workload.mjs';
import { connectToPostgres } from './postgres_servers.mjs';

/** @import { Row, Store } from './contention_tpcc_workload.mjs' */

const AFTER_LOAD = [
  'CREATE INDEX ON customer (w, d, last, first)',
  'CREATE INDEX ON orders (w, d, c, o)',
  'VACUUM ANALYZE',
  'CHECKPOINT',
];

/** @param {any} sql @param {string} table @param {Row[]} rows */
const insert = (sql, table, rows) =>
  sql`INSERT INTO ${sql(table)} SELECT * FROM jsonb_populate_recordset(null::${sql(table)}, ${sql.json(rows)})`;

/** @param {any} sql @param {Row} who */
const findCustomer = (sql, { w, d, c, last }) =>
  (c
    ? sql`SELECT * FROM customer WHERE w = ${w} AND d = ${d} AND c = ${c}`
    : sql`SELECT * FROM customer WHERE w = ${w} AND d = ${d} AND last = ${last} ORDER BY first`
  ).then(middle);

/** @param {{terminals: number}} settings @param {{runs: number}} counts @returns {Store} */
export function connect({ terminals }, counts) {
  const db = connectToPostgres({
    max: terminals,
    types: { int8: { to: 20, from: [20, 1700], serialize: String, parse: Number } },
    connection: { plan_cache_mode: 'force_generic_plan' },
  });
  /** @param {(sql: any) => Promise<unknown>} work */
  const transaction = (work, mode = '') => {
    counts.runs++;
    return db.begin(mode, work);
  };

  return {
    async load(tables) {
      for (const [table, rows] of Object.entries(tables)) {
        const typeOf = (/** @type {unknown} */ value) => (typeof value === 'string' ? 'text' : 'bigint');
        const columns = Object.entries(rows[0]).map(([name, value]) => `"${name}" ${typeOf(value)}`);
        await db.unsafe(`CREATE TABLE ${table} (${columns}, PRIMARY KEY (${KEYS[table]}))`);
        for (let at = 0; at < rows.length; at += 5000) await insert(db, table, rows.slice(at, at + 5000));
      }
      for (const statement of AFTER_LOAD) await db.unsafe(statement);
    },

    rows: (table) => db`SELECT * FROM ${db(table)}`,

    newOrder: (input) => transaction(async (sql) => {
      const { w, d, c, at } = input;
      const [ids, suppliers] = ['i', 'supplier'].map((field) => input.lines.map((/** @type {Row} */ line) => line[field]));
      const [[warehouse], [district], [customer], items, stocks] = await Promise.all([
        sql`SELECT tax FROM warehouse WHERE w = ${w}`,
        sql`UPDATE district SET next = next + 1 WHERE w = ${w} AND d = ${d} RETURNING next - 1 AS o, tax`,
        sql`SELECT discount, last, credit FROM customer WHERE w = ${w} AND d = ${d} AND c = ${c}`,
        sql`SELECT * FROM item WHERE i = ANY(${ids}::int[])`,
        sql`SELECT * FROM stock WHERE (w, i) IN (SELECT * FROM unnest(${suppliers}::int[], ${ids}::int[]))
            ORDER BY w, i FOR UPDATE`,
      ]);
      const { o } = district;
      const lines = takeFromStock(input, o, items, stocks);
      const changed = sql.json(stocks.map((/** @type {Row} */ { info, data, ...row }) => row));
      await Promise.all([
        sql`UPDATE stock s SET quantity = n.quantity, ytd = n.ytd, orders = n.orders, remote = n.remote
            FROM jsonb_populate_recordset(null::stock, ${changed}) n WHERE s.w = n.w AND s.i = n.i`,
        sql`INSERT INTO orders VALUES (${w}, ${d}, ${o}, ${c}, ${at}, null, ${lines.length})`,
        sql`INSERT INTO new_order VALUES (${w}, ${d}, ${o})`,
        insert(sql, 'order_line', lines),
      ]);
      return [o, totalOf(lines, warehouse, district, customer)];
    }),

    payment: (input) => transaction(async (sql) => {
      const { w, d, at, amount, who } = input;
      const [{ c }, [warehouse], [district]] = await Promise.all([
        who.c ? who : findCustomer(sql, who),
        sql`UPDATE warehouse SET ytd = ytd + ${amount} WHERE w = ${w} RETURNING name, address`,
        sql`UPDATE district SET ytd = ytd + ${amount} WHERE w = ${w} AND d = ${d} RETURNING name, address`,
      ]);
      const names = `${warehouse.name}    ${district.name}`;
      const [[customer]] = await Promise.all([
        sql`UPDATE customer SET balance = balance - ${amount}, ytd = ytd + ${amount}, payments = payments + 1,
              data = CASE credit WHEN 'BC' THEN left(${noteOf(input)} || data, 500) ELSE data END
            WHERE w = ${who.w} AND d = ${who.d} AND c = ${c} RETURNING *`,
        sql`INSERT INTO history VALUES (${at}, ${w}, ${d}, ${who.w}, ${who.d}, ${c}, ${amount}, ${names})`,
      ]);
      return [c, customer.balance];
    }),

    orderStatus: ({ who }) => transaction(async (sql) => {
      const { w, d, c, balance } = await findCustomer(sql, who);
      const lines = await sql`
        SELECT * FROM (SELECT * FROM orders WHERE w = ${w} AND d = ${d} AND c = ${c} ORDER BY o DESC LIMIT 1) newest
        JOIN order_line USING (w, d, o)`;
      return [c, balance, lines[0].o, lines[0].carrier, sum(lines, 'amount')];
    }, 'isolation level repeatable read'),

    delivery: ({ w, at, carrier }) => transaction(async (sql) => {
      const [, delivered] = await Promise.all([
        sql`SELECT pg_advisory_xact_lock(${w})`,
        sql`
          WITH gone AS (
            DELETE FROM new_order WHERE ctid = ANY(array(
              SELECT (SELECT ctid FROM new_order WHERE w = ${w} AND d = g ORDER BY o LIMIT 1) FROM generate_series(1, 10) g
            )) RETURNING *
          ), taken AS (
            UPDATE orders x SET carrier = ${carrier} FROM gone g WHERE (x.w, x.d, x.o) = (g.w, g.d, g.o) RETURNING x.*
          ), billed AS (
            UPDATE order_line x SET delivered = ${at} FROM gone g WHERE (x.w, x.d, x.o) = (g.w, g.d, g.o)
            RETURNING x.d, x.amount
          )
          UPDATE customer x SET deliveries = deliveries + 1,
            balance = balance + (SELECT sum(amount) FROM billed WHERE d = t.d)
          FROM taken t WHERE (x.w, x.d, x.c) = (t.w, t.d, t.c) RETURNING t.d, t.o`,
      ]);
      return [...delivered].sort((a, b) => a.d - b.d).map(({ o }) => o);
    }),

    async stockLevel({ w, d, threshold }) {
      counts.runs++;
      const [{ count }] = await db`
        SELECT count(*) FROM stock WHERE w = ${w} AND quantity < ${threshold} AND i = ANY(array(
          SELECT i FROM order_line
          WHERE w = ${w} AND d = ${d} AND o >= (SELECT next - 20 FROM district WHERE w = ${w} AND d = ${d})))`;
      return count;
    },
  };
}
