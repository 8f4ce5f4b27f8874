// A shop's orders with nested fields, for screenshots of the console. They are the same in every run, and
// the customers are made up.

import { fillWith } from './browser.js';

const CUSTOMERS = [
  ['Blue Buoy Boatyard', 'Kiel'],
  ['Knots & Cleats', 'Bergen'],
  ['Little Ferry Co.', 'Cork'],
  ['Soggy Socks Rowing', 'Ghent'],
  ['Mast & More', 'Porto'],
  ['Puffin Kayak Hire', 'Oban'],
  ['Seventh Wave Shop', 'Brest'],
];
const GOODS = [['oar', 24], ['rope', 9], ['sail', 180], ['anchor', 65], ['lamp', 31]]; // prettier-ignore
const STATES = ['paid', 'shipped', 'shipped', 'open', 'paid', 'shipped', 'returned', 'paid', 'open'];
const TAGS = [['express'], ['gift'], ['trade'], ['express', 'trade'], ['pickup']];
const FIRST_MS = Date.parse('2026-06-01T08:00:00Z');
const HOUR_MS = 3600000;

function order(n) {
  const pick = (list, salt) => list[((n * salt) % 1009) % list.length];
  const [name, city] = pick(CUSTOMERS, 389);
  const lines = [211, 613, 877].slice(0, pick([1, 2, 3], 457)).map((salt) => {
    const [sku, price] = pick(GOODS, salt);
    return { sku, price, quantity: pick([1, 2, 4], salt + 90) };
  });
  return {
    id: 10000 + n,
    customer: { name, city },
    status: pick(STATES, 733),
    total: lines.reduce((sum, { price, quantity }) => sum + price * quantity, 0),
    lines,
    tags: pick(TAGS, 151),
    placed: new Date(FIRST_MS + n * HOUR_MS).toISOString().slice(0, 10),
  };
}

/** Their ids begin with 10001. */
export const fillOrders = (node, count) => fillWith(node, 'orders', count, order);
