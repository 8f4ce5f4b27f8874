// The rows, the inputs and the consistency conditions of TPC-C 5.11. Money is in cents, and rates in 1/10,000.
//
// The fields w, d, c, o and i number a warehouse, a district, a customer, an order and an item; n numbers an order's
// lines, and h the payments.

/** @typedef {Record<string, any>} Row */
/** @typedef {Record<string, Row[]>} Tables */
/** @typedef {{warehouses: number, items: number, customers: number}} Size */
/** @typedef {'newOrder' | 'payment' | 'orderStatus' | 'delivery' | 'stockLevel'} Kind */
/** @typedef {{kind: Kind} & Row} Input */
/** @typedef {{newOrder: number, payment: number, delivery: number}} Confirmed */

/** A client of one of the databases.
 *  @typedef {{load: (tables: Tables) => Promise<void>, rows: (table: string) => Promise<Row[]>} &
 *            Record<Kind, (input: Input) => Promise<any>>} Store */

/** @type {Record<string, string[]>} */
export const KEYS = {
  warehouse: ['w'],
  district: ['w', 'd'],
  customer: ['w', 'd', 'c'],
  history: ['h'],
  item: ['i'],
  stock: ['w', 'i'],
  orders: ['w', 'd', 'o'],
  new_order: ['w', 'd', 'o'],
  order_line: ['w', 'd', 'o', 'n'],
};

/** Returns the numbers from 1 on. @param {number} length */
export const range = (length) => Array.from({ length }, (_, i) => i + 1);
/** @param {Row[]} rows @param {string} field */
export const sum = (rows, field) => rows.reduce((total, row) => total + row[field], 0);
export const DISTRICTS = range(10);

/** One order in a hundred names an item that does not exist, and is rolled back. */
export class UnknownItem extends Error {}

const SYLLABLES = ['BAR', 'OUGHT', 'ABLE', 'PRI', 'PRES', 'ESE', 'ANTI', 'CALLY', 'ATION', 'EING'];
/** @param {number} number */
const lastName = (number) => Array.from(String(number).padStart(3, '0'), (digit) => SYLLABLES[Number(digit)]).join('');
/** The first seven in ten orders of a district are delivered at the start. @param {Size} size */
const deliveredAtStart = ({ customers }) => (customers * 7) / 10;

class Chance {
  /** @param {number} seed */
  constructor(seed) {
    this.seed = seed;
    this.letters = String.fromCharCode(...range(50_000).map(() => this.int(97, 122)));
  }

  /** @param {number} min @param {number} max */
  int(min, max) {
    this.seed = (this.seed * 48271) % 2147483647;
    return min + Math.floor((this.seed / 2147483647) * (max - min + 1));
  }

  /** @param {number} percent */
  happens(percent) {
    return this.int(1, 100) <= percent;
  }

  /** @param {number} shortest */
  text(shortest, longest = shortest) {
    const start = this.int(0, 49_000);
    return this.letters.slice(start, start + this.int(shortest, longest));
  }

  /** The specification's NURand. @param {number} mask @param {number} min @param {number} max */
  skewed(mask, min, max) {
    return (((this.int(0, mask) | this.int(min, max)) + 42) % (max - min + 1)) + min;
  }
}

/** Adds the customers and orders of a district.
 *  @param {Tables} tables @param {Size} size @param {Chance} chance @param {number} w @param {number} d */
function fillDistrict(tables, size, chance, w, d) {
  const { customers, items } = size;
  for (const c of range(customers)) {
    tables.customer.push({
      w, d, c,
      first: chance.text(8, 16) + c,
      last: lastName(c <= customers / 3 ? c - 1 : chance.skewed(255, 0, customers / 3 - 1)),
      address: chance.text(57, 87),
      credit: chance.happens(10) ? 'BC' : 'GC',
      discount: chance.int(0, 5000),
      balance: -1000, ytd: 1000, payments: 1, deliveries: 0,
      data: chance.text(300, 500),
    });
    tables.history.push({ h: -1 - tables.history.length, w, d, cw: w, cd: d, c, amount: 1000, data: chance.text(12, 24) });
  }
  for (const o of range(customers)) {
    const [isNew, lines] = [o > deliveredAtStart(size), chance.int(5, 15)];
    const carrier = isNew ? null : chance.int(1, 10);
    tables.orders.push({ w, d, o, c: ((o * 7919) % customers) + 1, at: 0, carrier, lines });
    if (isNew) tables.new_order.push({ w, d, o });
    for (const n of range(lines)) {
      const bill = isNew ? { amount: chance.int(1, 999_999), delivered: null } : { amount: 0, delivered: 0 };
      const line = { w, d, o, n, i: chance.int(1, items), supplier: w, quantity: 5 };
      tables.order_line.push({ ...line, ...bill, info: chance.text(24) });
    }
  }
}

/** @param {Size} size */
export function population(size) {
  const { warehouses, items, customers } = size;
  const chance = new Chance(1);
  /** @type {Tables} */
  const tables = Object.fromEntries(Object.keys(KEYS).map((name) => [name, []]));
  const place = () => ({ name: chance.text(6, 10), address: chance.text(41, 71), tax: chance.int(0, 2000) });
  for (const i of range(items)) {
    tables.item.push({ i, name: chance.text(14, 24), price: chance.int(100, 10_000), data: chance.text(26, 50) });
  }
  for (const w of range(warehouses)) {
    tables.warehouse.push({ w, ...place(), ytd: customers * 10_000 });
    for (const i of range(items)) {
      const counts = { quantity: chance.int(10, 100), ytd: 0, orders: 0, remote: 0 };
      tables.stock.push({ w, i, ...counts, info: chance.text(240), data: chance.text(26, 50) });
    }
    for (const d of DISTRICTS) {
      tables.district.push({ w, d, ...place(), ytd: customers * 1000, next: customers + 1 });
      fillDistrict(tables, size, chance, w, d);
    }
  }
  return tables;
}

/** Returns the usual mix. An input's number `at` stands for its time.
 *  @param {Size} size @param {number} count @returns {Input[]} */
export function inputs({ warehouses, items, customers }, count) {
  const chance = new Chance(2);
  return range(count).map((at) => {
    const [w, d, c] = [chance.int(1, warehouses), chance.int(1, 10), chance.skewed(1023, 1, customers)];
    const warehouse = (/** @type {number} */ remotePercent) => (chance.happens(remotePercent) ? (w % warehouses) + 1 : w);
    const draw = chance.int(1, 100);
    const who = chance.happens(60) ? { last: lastName(chance.skewed(255, 0, customers / 3 - 1)) } : { c };
    if (draw <= 4) return { kind: 'stockLevel', w, d, threshold: chance.int(10, 20) };
    if (draw <= 8) return { kind: 'delivery', w, at, carrier: chance.int(1, 10) };
    if (draw <= 12) return { kind: 'orderStatus', who: { w, d, ...who } };
    if (draw <= 55) {
      const home = warehouse(15) === w ? { w, d } : { w: warehouse(100), d: chance.int(1, 10) };
      return { kind: 'payment', w, d, at, amount: chance.int(100, 500_000), who: { ...home, ...who } };
    }
    const lines = range(chance.int(5, 15)).map((n) => (
      { n, i: chance.skewed(8191, 1, items), supplier: warehouse(1), quantity: chance.int(1, 10) }
    ));
    if (chance.happens(1)) lines[lines.length - 1].i = items + 1;
    return { kind: 'newOrder', w, d, c, at, lines };
  });
}

// ---- What the transactions compute, on either database

/** Returns an order's lines, and changes the rows of `stocks`.
 *  @param {Input} order @param {number} o @param {any[]} items @param {any[]} stocks @returns {Row[]} */
export function takeFromStock({ w, d, lines }, o, items, stocks) {
  return lines.map((/** @type {Row} */ line) => {
    const item = items.find((row) => row?.i === line.i);
    if (!item) throw new UnknownItem();
    const stock = stocks.find((row) => row?.i === line.i && row.w === line.supplier);
    stock.quantity += (stock.quantity - line.quantity >= 10 ? 0 : 91) - line.quantity;
    stock.ytd += line.quantity;
    stock.orders += 1;
    stock.remote += Number(line.supplier !== w);
    const info = stock.info.slice(24 * (d - 1), 24 * d);
    return { w, d, o, ...line, amount: line.quantity * item.price, delivered: null, info };
  });
}

/** @param {Row[]} lines @param {Row} warehouse @param {Row} district @param {Row} customer */
export const totalOf = (lines, warehouse, district, customer) =>
  sum(lines, 'amount') * (10_000 - customer.discount) * (10_000 + warehouse.tax + district.tax);

/** Chooses among the customers with one last name. @param {Row[]} rows */
export const middle = (rows) => rows[Math.ceil(rows.length / 2) - 1];

/** A customer with bad credit gets this before the field `data`. @param {Input} payment */
export const noteOf = ({ w, d, amount }) => `${w} ${d} ${amount} `;

// ---- Consistency

/** Returns a function from the values of these fields to their rows. @param {Row[]} rows @param {string[]} fields */
function indexBy(rows, ...fields) {
  /** @type {Record<string, Row[]>} */
  const groups = {};
  for (const row of rows) (groups[fields.map((field) => row[field]).join()] ??= []).push(row);
  return (/** @type {number[]} */ ...values) => groups[values.join()] ?? [];
}

/** Returns the names of the broken conditions: the twelve of clause 3.3.2, and that each confirmed transaction has
 *  taken effect once. @param {Tables} tables @param {Size} size @param {Confirmed} confirmed */
export function brokenConditions(tables, size, confirmed) {
  const { warehouse, district, customer, history, stock, orders, new_order: newOrders, order_line: lines } = tables;
  const [districtsOf, paymentsTo] = [district, history].map((rows) => indexBy(rows, 'w'));
  const [ordersIn, waitingIn, linesIn, paymentsIn, customersIn] =
    [orders, newOrders, lines, history, customer].map((rows) => indexBy(rows, 'w', 'd'));
  const [waitingAs, linesOf] = [newOrders, lines].map((rows) => indexBy(rows, 'w', 'd', 'o'));
  const [ordersBy, paymentsBy] = [indexBy(orders, 'w', 'd', 'c'), indexBy(history, 'cw', 'cd', 'c')];
  const sales = indexBy(lines.filter(({ o }) => o > size.customers), 'supplier', 'i');
  const billed = (/** @type {Row} */ { w, d, c }) =>
    sum(ordersBy(w, d, c).flatMap(({ o }) => linesOf(w, d, o)).filter((line) => line.delivered !== null), 'amount');
  const newest = (/** @type {Row[]} */ rows) => Math.max(...rows.map(({ o }) => o));
  const oldest = (/** @type {Row[]} */ rows) => Math.min(...rows.map(({ o }) => o));
  const firstCustomers = size.warehouses * DISTRICTS.length * size.customers;
  const holds = {
    1: warehouse.every(({ w, ytd }) => ytd === sum(districtsOf(w), 'ytd')),
    2: district.every(({ w, d, next }) =>
      [ordersIn(w, d), waitingIn(w, d)].every((rows) => rows.length === 0 || newest(rows) === next - 1)),
    3: district.map(({ w, d }) => waitingIn(w, d))
      .every((rows) => rows.length === 0 || newest(rows) - oldest(rows) + 1 === rows.length),
    4: district.every(({ w, d }) => sum(ordersIn(w, d), 'lines') === linesIn(w, d).length),
    5: orders.every(({ w, d, o, carrier }) => Number(carrier === null) === waitingAs(w, d, o).length),
    6: orders.every((order) => order.lines === linesOf(order.w, order.d, order.o).length),
    7: orders.every(({ w, d, o, carrier }) =>
      linesOf(w, d, o).every(({ delivered }) => (delivered === null) === (carrier === null))),
    8: warehouse.every(({ w, ytd }) => ytd === sum(paymentsTo(w), 'amount')),
    9: district.every(({ w, d, ytd }) => ytd === sum(paymentsIn(w, d), 'amount')),
    10: customer.every((row) => row.balance === billed(row) - sum(paymentsBy(row.w, row.d, row.c), 'amount')),
    11: district.every(({ w, d }) =>
      ordersIn(w, d).length - waitingIn(w, d).length === deliveredAtStart(size) + sum(customersIn(w, d), 'deliveries')),
    12: customer.every((row) => row.balance + row.ytd === billed(row)),
    stock: stock.every((row) =>
      row.ytd === sum(sales(row.w, row.i), 'quantity') && row.orders === sales(row.w, row.i).length),
    orders: orders.length === firstCustomers + confirmed.newOrder,
    payments: history.length === firstCustomers + confirmed.payment,
    deliveries: sum(customer, 'deliveries') === confirmed.delivery,
  };
  return Object.entries(holds).flatMap(([name, isTrue]) => (isTrue ? [] : [name]));
}
