// TPC-C's transactions on Coracle, with a document for each row. Both styles make all reads in the transaction.
// "plain" reads whole documents, so a payment conflicts with every order that has read the warehouse's tax. "fields" is
// the same program with onlyFields.

import { DISTRICTS, KEYS, middle, noteOf, sum, takeFromStock, totalOf } from './contention_tpcc_workload.mjs';
import { settings } from './postgres_servers.mjs';

/** @import { Row, Store } from './contention_tpcc_workload.mjs' */

/** @type {typeof import('../../sdk/js/coracle.js')} */
const { Coracle, gte, increment, isIn, lt } = await import(`${settings.sdk}/js/coracle.js`);

const INDEXES = { customer: 'w,d,last,first', orders: 'w,d,c,o', new_order: 'w,d,o', order_line: 'w,d,o' };

/** @param {number[]} key */
const idOf = (...key) => key.join('-');
/** @param {string} table @param {Row} row */
const withId = (table, row) => ({ id: idOf(...KEYS[table].map((field) => row[field])), ...row });

/** @param {{urls: string[], style: string}} settings @param {{runs: number, requests: number}} counts
 *  @returns {Store} */
export function connect({ urls, style }, counts) {
  const db = new Coracle(urls);
  const request = db.request.bind(db);
  db.request = (method, path, options) => {
    counts.requests++;
    return request(method, path, options);
  };
  /** @param {(tx: any) => Promise<unknown>} work */
  const transaction = (work) =>
    db.transaction((tx) => {
      counts.runs++;
      return work(tx);
    });
  /** @param {string[]} onlyFields */
  const only = (...onlyFields) => (style === 'fields' ? { onlyFields } : undefined);
  /** @param {any} tx @param {Row} who @param {string[]} fields */
  const findCustomer = (tx, who, ...fields) =>
    who.c
      ? tx.get('customer', idOf(who.w, who.d, who.c), only(...fields))
      : tx.list('customer', who, { sort: 'first', ...only(...fields) }).then(middle);

  return {
    async load(tables) {
      for (const [table, fields] of Object.entries(INDEXES)) await db.collection(table).index(fields);
      for (const [table, rows] of Object.entries(tables)) {
        await db.collection(table).addAll(rows.map((row) => withId(table, row)));
      }
    },

    rows: async (table) => (await db.collection(table).list().toArray()).map(({ id, ...row }) => row),

    newOrder: (input) => transaction(async (tx) => {
      const { w, d, c, at } = input;
      const stockIds = new Set(input.lines.map((/** @type {Row} */ line) => idOf(line.supplier, line.i)));
      const [warehouse, district, customer, items, stocks] = await Promise.all([
        tx.get('warehouse', w, only('tax')),
        tx.get('district', idOf(w, d), only('tax', 'next')),
        tx.get('customer', idOf(w, d, c), only('discount', 'last', 'credit')),
        tx.getMany('item', input.lines.map((/** @type {Row} */ line) => line.i)),
        tx.getMany('stock', stockIds),
      ]);
      const o = district.next;
      const lines = takeFromStock(input, o, items, stocks);
      tx.patch('district', district.id, { next: o + 1 });
      for (const { id, quantity, ytd, orders, remote } of stocks) tx.patch('stock', id, { quantity, ytd, orders, remote });
      tx.add('orders', withId('orders', { w, d, o, c, at, carrier: null, lines: lines.length }));
      tx.add('new_order', withId('new_order', { w, d, o }));
      for (const line of lines) tx.add('order_line', withId('order_line', line));
      return [o, totalOf(lines, warehouse, district, customer)];
    }),

    payment: (input) => transaction(async (tx) => {
      const { w, d, at, amount, who } = input;
      const [warehouse, district, customer] = await Promise.all([
        tx.get('warehouse', w, only('name', 'address')),
        tx.get('district', idOf(w, d), only('name', 'address')),
        findCustomer(tx, who, 'c', 'credit', 'balance', 'data'),
      ]);
      const data = customer.credit === 'BC' ? (noteOf(input) + customer.data).slice(0, 500) : undefined;
      const paid = { ytd: increment(amount) };
      tx.patch('warehouse', w, paid);
      tx.patch('district', district.id, paid);
      tx.patch('customer', customer.id, { ...paid, balance: increment(-amount), payments: increment(), data });
      const names = `${warehouse.name}    ${district.name}`;
      tx.add('history', { h: at, w, d, cw: who.w, cd: who.d, c: customer.c, amount, data: names });
      return [customer.c, customer.balance - amount];
    }),

    orderStatus: ({ who }) => transaction(async (tx) => {
      const { w, d, c, balance } = await findCustomer(tx, who, 'w', 'd', 'c', 'balance');
      const { o, carrier } = await tx.first('orders', { w, d, c }, { sort: '-o' });
      return [c, balance, o, carrier, sum(await tx.list('order_line', { w, d, o }), 'amount')];
    }),

    // No list may follow a write to its collection, so this cannot be a loop over the districts.
    delivery: ({ w, at, carrier }) => transaction(async (tx) => {
      const found = await Promise.all(DISTRICTS.map((d) => tx.first('new_order', { w, d }, { sort: 'o' })));
      const oldest = found.filter(Boolean);
      const [orders, ...lines] = await Promise.all([
        tx.getMany('orders', oldest.map(({ id }) => id)),
        ...oldest.map(({ d, o }) => tx.list('order_line', { w, d, o }, { fields: ['id', 'amount'] })),
      ]);
      for (const [k, order] of orders.entries()) {
        tx.delete('new_order', order.id);
        tx.patch('orders', order.id, { carrier });
        for (const line of lines[k]) tx.patch('order_line', line.id, { delivered: at });
        const bill = { balance: increment(sum(lines[k], 'amount')), deliveries: increment() };
        tx.patch('customer', idOf(w, order.d, order.c), bill);
      }
      return oldest.map(({ o }) => o);
    }),

    // The specification asks only for committed data here.
    async stockLevel({ w, d, threshold }) {
      counts.runs++;
      const { next } = /** @type {Row} */ (await db.collection('district').get(idOf(w, d)));
      const sold = await db.collection('order_line').groups({ w, d, o: gte(next - 20).lt(next) }, { by: 'i' });
      const ids = sold.map(({ group }) => idOf(w, Number(group.i)));
      return db.collection('stock').count({ id: isIn(ids), quantity: lt(threshold) });
    },
  };
}
