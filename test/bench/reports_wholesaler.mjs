// A wholesaler for reports.mjs: 600,000 documents in eight tables with integer ids.
// The reads named Q are derived from TPC-H, with other data and wording. Their figures are not comparable to TPC-H's.

import { generator } from './random_rows.mjs';
import { one, sql } from './reports_reads.mjs';

/** @import { Change, Database, Row } from './reports_reads.mjs' */

const SEED = 13;
const TODAY = 2400;
const segments = ['boatyard', 'chandler', 'charter', 'club', 'marina'];
const packs = ['bag', 'box', 'can', 'coil', 'crate', 'drum', 'jar', 'reel'];
const days = Array.from({ length: 2800 }, (_, i) => new Date(Date.UTC(2019, 0, i + 1)).toISOString().slice(0, 10));
/** @param {number} number */
const month = (number) => new Date(Date.UTC(2019, number)).toISOString().slice(0, 10);

/** @typedef {ReturnType<typeof generator>} Random */

/** Orders come in the order of their dates. A third of the customers have none, and one has about 1,200.
 *  @param {Random} random @param {number} scale */
function makeTables({ any, between, chance, often, table, words }, scale) {
  const regions = Array.from({ length: 5 }, (_, i) => ({ id: i + 1, name: `region ${i + 1}` }));
  const nations = Array.from({ length: 25 }, (_, i) => ({
    id: i + 1, regionId: ((i + 1) % 5) + 1, name: `${words(1)} land ${i + 1}`,
  }));
  const suppliers = table(700, (id) => ({ id, nationId: any(nations).id, name: `${words(2)} ${id}` }));
  const parts = table(14000, (id) => ({
    id, name: words(4), brand: `brand ${between(1, 25)}`, pack: any(packs), size: between(1, 50),
    price: between(900, 200000) / 100,
  }));
  const customers = table(10000, (id) => ({
    id, nationId: any(nations).id, name: `${words(2)} ${id}`, address: words(4), segment: any(segments),
    balance: between(-90000, 900000) / 100,
  }));

  const buyers = customers.filter(({ id }) => id % 3 > 0);
  const orderCount = Math.ceil(100000 * scale);
  /** @type {any[][]} */
  const [orders, lines, invoices] = [[], [], []];
  for (let orderId = 1; orderId <= orderCount; orderId++) {
    const [day, customerId] = [Math.floor((orderId * TODAY) / orderCount), often(buyers).id];
    let cents = 0;
    for (let left = between(1, 7); left > 0; left--) {
      const [part, quantity, shipped] = [any(parts), between(1, 50), day + between(1, 120)];
      const [received, lineCents] = [shipped + between(1, 30), quantity * Math.round(part.price * 100)];
      cents += lineCents;
      lines.push({
        id: lines.length + 1, orderId, partId: part.id, supplierId: any(suppliers).id, quantity,
        amount: lineCents / 100, discount: between(0, 10) / 100, tax: between(0, 8) / 100,
        outcome: received > 1300 ? 'open' : any(['kept', 'returned']), state: shipped > 1300 ? 'due' : 'done',
        shipped: days[shipped], promised: days[day + between(30, 90)], received: days[received],
        mode: any(['air', 'mail', 'rail', 'road', 'sea']), note: words(3),
      });
    }
    const total = cents / 100;
    orders.push({ id: orderId, customerId, placed: days[day], priority: between(1, 5), total, note: words(6) });

    const paid = (chance(day > TODAY - 60 ? 0.3 : 0.95) ? cents : any([0, Math.floor(cents / 2)])) / 100;
    const invoice = { orderId, customerId, issued: days[day], due: days[day + 30], total, paid };
    if (chance(0.75)) invoices.push({ id: invoices.length + 1, ...invoice });
  }
  return { regions, nations, suppliers, parts, customers, orders, lines, invoices };
}

const nation = one('nations', 'nationId');
const nationWithRegion = one('nations', 'nationId', { region: one('regions', 'regionId') });
const part = one('parts', 'partId');
const customerName = { one: 'customers', by: 'customerId', fields: 'name' };
const orderWithCustomer = one('orders', 'orderId', { customer: one('customers', 'customerId') });
const revenue = { times: ['amount', { minus: [1, 'discount'] }] };

/** @param {Random} random @param {ReturnType<typeof makeTables>} tables @returns {Record<string, Row>} */
function makeRows({ any, between, words }, { regions, parts }) {
  const months = (/** @type {number} */ count, first = between(12, 60)) => ({
    gte: month(first), lt: month(first + count),
  });
  return {
    'Q1 totals of nearly all lines': {
      make: (day = days[TODAY + between(0, 60)]) => ({
        read: {
          path: 'lines', filter: { shipped: { lte: day } },
          compute: { revenue, charge: { times: [...revenue.times, { plus: [1, 'tax'] }] } },
          group: 'outcome,state', sum: 'quantity,amount,revenue,charge', avg: 'quantity,amount,discount',
        },
        statement: sql`
          select outcome, state, count(*), sum(quantity) "sum.quantity", sum(amount) "sum.amount",
            sum(amount * (1 - discount)) "sum.revenue",
            sum(amount * (1 - discount) * (1 + tax)) "sum.charge", avg(quantity) "avg.quantity",
            avg(amount) "avg.amount", avg(discount) "avg.discount"
          from lines where shipped <= ${day} group by 1, 2 order by 1, 2`,
      }),
    },
    'Q3 the largest unshipped orders': {
      make: (segment = any(segments), day = days[between(1100, 1300)]) => ({
        read: {
          path: 'lines', join: { order: orderWithCustomer }, compute: { revenue },
          filter: { shipped: { gt: day }, 'order.placed': { lt: day }, 'order.customer.segment': segment },
          group: 'orderId,order.placed,order.priority', sum: 'revenue', sort: '-sum.revenue,orderId', limit: 10,
        },
        statement: sql`
          select "orderId", placed "order.placed", priority "order.priority", count(*),
            sum(amount * (1 - discount)) "sum.revenue"
          from lines join orders o on o.id = "orderId" join customers c on c.id = "customerId"
          where shipped > ${day} and placed < ${day} and segment = ${segment} group by 1, 2, 3
          order by 5 desc, 1 limit 10`,
      }),
    },
    'Q4 orders with a late line': {
      calls: 4,
      make: (placed = months(3)) => ({
        read: {
          path: 'orders',
          filter: { placed, $has: { many: 'lines', by: 'orderId', filter: { promised: { ltField: 'received' } } } },
          group: 'priority',
        },
        statement: sql`
          select priority, count(*) from orders o
          where placed >= ${placed.gte} and placed < ${placed.lt}
            and exists (select from lines where "orderId" = o.id and promised < received)
          group by 1 order by 1`,
      }),
    },
    'Q5 revenue within each nation': {
      make: (region = any(regions).name, placed = months(12)) => ({
        read: {
          path: 'lines', compute: { revenue },
          join: {
            order: orderWithCustomer,
            supplier: one('suppliers', 'supplierId', { nation: nationWithRegion }),
          },
          filter: {
            'order.placed': placed, 'supplier.nation.region.name': region,
            'order.customer.nationId': { eqField: 'supplier.nationId' },
          },
          group: 'supplier.nation.name', sum: 'revenue', sort: '-sum.revenue',
        },
        statement: sql`
          select n.name "supplier.nation.name", count(*), sum(amount * (1 - discount)) "sum.revenue"
          from lines join orders o on o.id = "orderId" join customers c on c.id = "customerId"
            join suppliers s on s.id = "supplierId" join nations n on n.id = s."nationId"
            join regions r on r.id = "regionId"
          where placed >= ${placed.gte} and placed < ${placed.lt} and r.name = ${region} and c."nationId" = s."nationId"
          group by 1 order by 3 desc`,
      }),
    },
    'Q6 what some discounts cost': {
      make: (shipped = months(12), low = between(1, 8), discount = { gte: low / 100, lte: (low + 2) / 100 }) => ({
        read: {
          path: 'lines', filter: { shipped, discount, quantity: { lt: 24 } },
          compute: { given: { times: ['amount', 'discount'] } }, sum: 'given',
        },
        statement: sql`
          select count(*), sum(amount * discount) "sum.given" from lines
          where shipped >= ${shipped.gte} and shipped < ${shipped.lt}
            and discount between ${discount.gte} and ${discount.lte} and quantity < 24`,
      }),
    },
    'Q10 who returns the most': {
      make: (placed = months(3, between(6, 34))) => ({
        read: {
          path: 'lines',
          join: { order: one('orders', 'orderId', { customer: one('customers', 'customerId', { nation }) }) },
          compute: { revenue },
          filter: { outcome: 'returned', 'order.placed': placed },
          group: 'order.customerId,order.customer.name,order.customer.balance,order.customer.nation.name',
          sum: 'revenue', sort: '-sum.revenue,order.customerId', limit: 20,
        },
        statement: sql`
          select c.id "order.customerId", c.name "order.customer.name", balance "order.customer.balance",
            n.name "order.customer.nation.name",
            count(*), sum(amount * (1 - discount)) "sum.revenue"
          from lines join orders o on o.id = "orderId" join customers c on c.id = "customerId"
            join nations n on n.id = "nationId"
          where outcome = 'returned' and placed >= ${placed.gte} and placed < ${placed.lt} group by c.id, n.name
          order by 6 desc, 1 limit 20`,
      }),
    },
    'Q13 how many have how many orders': {
      make: (text = words(2)) => ({
        read: {
          path: 'customers',
          join: { orders: { count: 'orders', by: 'customerId', filter: { note: { notContains: text } } } },
          group: 'orders', sort: '-count,-orders',
        },
        statement: sql`
          select orders, count(*) from (
            select count(o.id) orders
            from customers c left join orders o on "customerId" = c.id and note not like ${`%${text}%`}
            group by c.id) each
          group by 1 order by 2 desc, 1 desc`,
      }),
    },
    'Q17 far below the usual quantity': {
      calls: 4,
      make: ({ brand, pack } = any(parts)) => ({
        read: {
          path: 'lines',
          join: { part: one('parts', 'partId', { usual: { avg: 'lines', by: 'partId', of: 'quantity' } }) },
          compute: { little: { times: [0.2, 'part.usual'] } },
          filter: { 'part.brand': brand, 'part.pack': pack, quantity: { ltField: 'little' } }, sum: 'amount',
        },
        statement: sql`
          select count(*), sum(amount) "sum.amount"
          from parts p, lateral (select avg(quantity) usual from lines where "partId" = p.id) u, lines l
          where brand = ${brand} and pack = ${pack} and l."partId" = p.id and quantity < 0.2 * usual`,
      }),
    },
    'Q18 very large orders': {
      make: (least = between(270, 290)) => ({
        read: {
          path: 'orders', join: { pieces: { sum: 'lines', by: 'orderId', of: 'quantity' }, customer: customerName },
          filter: { pieces: { gt: least } }, sort: '-total,id', limit: 100, fields: 'id,placed,total',
        },
        statement: sql`
          select o.id, placed, total, pieces, name "customer.name"
          from (select "orderId", sum(quantity) pieces from lines group by 1 having sum(quantity) > ${least}) large
            join orders o on o.id = "orderId" join customers c on c.id = "customerId"
          order by total desc, o.id limit 100`,
      }),
    },
    'Q19 alternatives on line and part': {
      make: (a = any(parts).brand, b = any(parts).brand, n = between(5, 15)) => ({
        read: {
          path: 'lines', join: { part }, compute: { revenue }, sum: 'revenue',
          filter: {
            mode: { in: ['air', 'mail'] },
            $or: [
              { 'part.brand': a, 'part.pack': { in: ['bag', 'box'] }, 'part.size': { lte: 10 }, quantity: { lte: n } },
              {
                'part.brand': b, 'part.pack': { in: ['crate', 'drum'] }, 'part.size': { lte: 25 }, quantity: { gt: n },
              },
            ],
          },
        },
        statement: sql`
          select count(*), sum(amount * (1 - discount)) "sum.revenue" from lines join parts p on p.id = "partId"
          where mode in ('air', 'mail') and (brand = ${a} and pack in ('bag', 'box') and size <= 10 and quantity <= ${n}
            or brand = ${b} and pack in ('crate', 'drum') and size <= 25 and quantity > ${n})`,
      }),
    },
    "three pages by the parent's name": {
      calls: 20,
      make: (limit = between(20, 50)) => ({
        pages: 3,
        read: {
          path: 'invoices', join: { customer: customerName }, sort: 'customer.name,-id', limit,
          fields: 'id,issued,total',
        },
        statement: sql`
          select i.id, issued, total, name "customer.name" from invoices i join customers c on c.id = "customerId"
          order by name, i.id desc limit ${limit}`,
      }),
    },
    "a week, by the parent's name": {
      calls: 20,
      make: (day = between(0, TODAY - 7)) => ({
        read: {
          path: 'invoices', join: { customer: customerName }, filter: { issued: { gte: days[day], lt: days[day + 7] } },
          sort: 'customer.name,-id', limit: 50, fields: 'id,issued,total',
        },
        statement: sql`
          select i.id, issued, total, name "customer.name" from invoices i join customers c on c.id = "customerId"
          where issued >= ${days[day]} and issued < ${days[day + 7]} order by name, i.id desc limit 50`,
      }),
    },
    'customers by number of orders': {
      calls: 4,
      make: (segment = any(segments)) => ({
        read: {
          path: 'customers',
          join: {
            orders: { count: 'orders', by: 'customerId' }, billed: { sum: 'invoices', by: 'customerId', of: 'total' },
          },
          filter: { segment }, sort: '-orders,id', limit: 25, fields: 'id,name',
        },
        statement: sql`
          select id, name, (select count(*) from orders where "customerId" = c.id) orders,
            (select coalesce(sum(total), 0) from invoices where "customerId" = c.id) billed
          from customers c where segment = ${segment} order by orders desc, id limit 25`,
      }),
    },
    'overdue invoices, with their number': {
      calls: 4,
      make: (day = days[TODAY - between(0, 30)]) => ({
        read: {
          path: 'invoices', join: { customer: customerName }, compute: { owed: { minus: ['total', 'paid'] } },
          filter: { due: { lt: day }, paid: { ltField: 'total' } }, sort: '-owed,id', limit: 50, fields: 'id,due',
          count: true,
        },
        statement: sql`
          select page.id, due, owed, matches, name "customer.name" from (
            select id, "customerId", due, total - paid owed, count(*) over () matches from invoices
            where due < ${day} and paid < total order by owed desc, id limit 50) page
          join customers c on c.id = "customerId" order by owed desc, page.id`,
      }),
    },
    "customers' months over a threshold": {
      make: (issued = months(24, between(12, 48)), least = between(600000, 800000)) => ({
        read: {
          path: 'invoices', join: { customer: customerName }, filter: { issued },
          group: 'customer.name,issued:7', sum: 'total', having: { 'sum.total': { gt: least } },
          sort: '-sum.total,customer.name,issued',
        },
        statement: sql`
          select name "customer.name", to_char(month, 'YYYY-MM') issued, count, total "sum.total" from (
            select name, date_trunc('month', issued::timestamp) as month, count(*), sum(total) total
            from invoices join customers c on c.id = "customerId"
            where issued >= ${issued.gte} and issued < ${issued.lt} group by 1, 2 having sum(total) > ${least}) large
          order by 4 desc, 1, 2`,
      }),
    },
  };
}

/** @param {number} scale @returns {Database} */
export function makeWholesaler(scale) {
  const random = generator({ scale }, SEED);
  const { any, between } = random;
  const tables = makeTables(random, scale);
  const buyers = tables.customers.filter(({ id }) => id % 3 > 0);
  const indexes = {
    suppliers: ['nationId'],
    customers: ['nationId', 'name'],
    orders: ['customerId', 'placed'],
    lines: ['orderId', 'partId', 'supplierId', 'shipped'],
    invoices: ['customerId', 'issued', 'due'],
  };
  /** @returns {Change[]} */
  const changes = () => [
    ['customers', any(buyers), 'name', `${any(['a', 'z'])} ${between(1, 999999)}`],
    ['orders', any(tables.orders), 'priority', between(1, 5)],
    ['lines', any(tables.lines), 'discount', between(0, 10) / 100],
    ['invoices', any(tables.invoices), 'paid', 0],
  ];
  return { tables, indexes, changes, rows: makeRows(random, tables) };
}
