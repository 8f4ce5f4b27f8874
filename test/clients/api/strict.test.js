// Goal: under a strict schema from zod, every path and value of a valid document can be asked for, and finds it.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import {
  Coracle, contains, eq, eqCaseless, exists, gte, increment, isIn, lt, lte, ne, notContains, prefix, some,
} from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';

const cluster = withCluster();
const at = '2026-03-29T01:00:00.250Z';

const Topic = z.object({
  since: z.iso.datetime().nullish(),
  get below() {
    return z.array(Topic).optional();
  },
});
const Order = z.object({
  at: z.iso.datetime({ offset: true }),
  day: z.iso.date().nullable(),
  count: z.int().nullable(),
  flags: z.array(z.boolean()),
  code: z.union([z.string(), z.number(), z.array(z.int())]),
  until: z.union([z.iso.datetime(), z.literal('never'), z.literal(0)]),
  payment: z.discriminatedUnion('kind', [
    z.object({ kind: z.literal('card'), last: z.string(), amount: z.number() }),
    z.object({ kind: z.literal('bill'), due: z.iso.datetime(), amount: z.object({ cents: z.int() }) }),
  ]),
  phones: z.array(z.object({ prefix: z.string(), gt: z.int().nullable() })),
  visits: z.record(z.string(), z.array(z.iso.datetime())),
  sizes: z.partialRecord(z.enum(['s', 'm']), z.number()),
  place: z.tuple([z.number(), z.iso.datetime()], z.boolean()),
  both: z.intersection(z.looseObject({ a: z.int() }), z.looseObject({ b: z.iso.datetime() })),
  loose: z.looseObject({ a: z.int() }),
  grid: z.array(z.array(z.number())),
  json: z.json(),
  free: z.unknown(),
  topic: Topic,
}).partial();
const ORDERS = [
  { at, day: '2026-03-01', count: 5, flags: [true], code: '5', until: at, sizes: { m: 1.5 }, place: [1, at, false] },
  { day: null, count: null, code: 5, until: 'never', payment: { kind: 'card', last: '0042', amount: 1.5 } },
  { code: [7], until: 0, payment: { kind: 'bill', due: at, amount: { cents: 1 } }, grid: [[1, 2], []] },
  { phones: [{ prefix: '+49', gt: 1 }, { prefix: 'null', gt: null }], visits: { 'a.b': [at], 7: [at] } },
  { both: { a: 1, b: at }, loose: { a: 1, b: ['x'] } },
  { json: { a: [1, { 0: null }, 'x'] }, free: [{ when: '2026-03-01T12:00+03:00' }] },
  { topic: { since: null, below: [{ below: [{ since: at }] }] } },
];

/** Yields filters that the value at this pointer meets, and those of all its parts. */
function* filtersFor(path, value) {
  const on = (condition) => ({ [path]: condition });
  // With a *, isNull() would have to hold for every element. some() asks for such a null below.
  if (value === null && !path.includes('*')) yield on(exists().isNull());
  if (value === null) return;
  yield* [on(eq(value)), on(exists()), { $not: on(ne(value)) }];
  if (typeof value !== 'object') yield* [on(isIn([value])), { $or: [on(eq(value)), { id: 0 }] }];
  if (['string', 'number'].includes(typeof value)) yield* [on(lte(value)), { $and: [on(gte(value))] }];
  if (typeof value === 'string') yield* [on(prefix(value.slice(0, 3))), on(contains(value)), on(eqCaseless(value))];
  if (typeof value !== 'object') return;
  for (const [name, part] of Object.entries(value)) {
    yield* filtersFor(`${path}/${name}`, part);
    if (!Array.isArray(value)) continue;
    yield* filtersFor(`${path}/*`, part);
    if (typeof part !== 'object') yield* [on(some(eq(part))), { $not: on(notContains(part)) }];
    if (part?.constructor !== Object) continue;
    for (const [field, inner] of Object.entries(part)) {
      yield on(some({ [field]: inner === null ? exists().isNull() : typeof inner === 'object' ? eq(inner) : inner }));
    }
  }
}

test('every path and value of a valid document can be asked for', async (t) => {
  const declaring = new Coracle(cluster.leader.url).collection('orders');
  assert.equal((await declaring.schema(Order, { strict: true })).strict, true);
  const orders = new Coracle(cluster.leader.url).collection('orders');
  assert.equal((await orders.schema(Order)).strict, true);
  let asked = 0;
  for (const order of ORDERS) {
    const { id } = await orders.add(Order.parse(order));
    for (const filter of Object.entries(order).flatMap(([name, value]) => [...filtersFor(`/${name}`, value)])) {
      assert.equal(await orders.count({ id, ...filter }).catch(String), 1, JSON.stringify(filter));
      asked++;
    }
  }
  t.diagnostic(`${asked} filters`);
  assert.equal(await orders.count({ count: isIn(Array.from({ length: 6000 }, (_, n) => n)) }), 1);
  await assert.rejects(orders.count({ cuont: 5 }), { code: 'invalid_field' });
  // zod's JSON Schema for an intersection does not say that its parts are loose.
  await assert.rejects(orders.add({ both: { a: 1, b: at, other: 1 } }), { code: 'schema_violated' });
  await declaring.schema(Order, { strict: false });
  assert.equal(await orders.count({ cuont: 5 }), 0);
});

test('transactions, cursors and live lists compare times as times', async () => {
  await new Coracle(cluster.leader.url).collection('bills').schema(Order, { strict: true });
  const db = new Coracle(cluster.leader.url);
  const [bills, due] = [db.collection('bills'), { at: gte('2026-03-29T03:00:00.25+02:00') }];
  await bills.addAll([{ id: 'a', at }, { id: 'b', at }, { id: 'early', at: new Date(Date.parse(at) - 1) }]);
  assert.equal(await db.transaction((tx) => tx.patchAll(bills, due, { count: increment(1) })), 2);
  await assert.rejects(db.transaction((tx) => tx.deleteAll(bills, { cuont: lt(1) })), { code: 'invalid_field' });
  const { next } = await bills.paginate(due, { sort: '-at', limit: 1 });
  assert.equal((await bills.paginate(due, { sort: '-at', cursor: next })).documents.length, 1);
  let live;
  const documents = await new Promise((resolve, onError) => (live = bills.live(due, resolve, { onError })));
  await live.stop();
  assert.deepEqual(documents.map(({ id }) => id), ['a', 'b']);
  await assert.rejects(bills.live({ cuont: 1 }, assert.fail).done, { code: 'invalid_field' });
});

test('queues and locks work on strict collections', async () => {
  const declaring = new Coracle(cluster.leader.url);
  const Job = z.looseObject({ data: z.object({ at: z.iso.datetime() }) });
  await declaring.collection('mail').schema(Job, { strict: true });
  await declaring.collection('locks').schema(z.looseObject({}), { strict: true });
  const db = new Coracle(cluster.leader.url);
  await assert.rejects(db.queue('mail').push({ ta: at }), { code: 'schema_violated' });
  await db.queue('mail').push({ at: new Date(at) });
  let worker;
  const job = await new Promise((resolve, onError) => (worker = db.queue('mail').work(resolve, { onError })));
  await worker.stop();
  assert.deepEqual(job, { at });
  assert.deepEqual(await Promise.all([1, 2].map((n) => db.lock('one', {}, async () => n))), [1, 2]);
});

test('a field with a dot in its name can be counted up by filter', async () => {
  const db = new Coracle(cluster.leader.url);
  const [sites, visit] = [db.collection('sites'), { 'a.org': increment(1) }];
  await sites.schema(z.object({ 'a.org': z.int() }), { strict: true });
  await sites.put('a', { 'a.org': 0 });
  await sites.patchAll({ id: 'a' }, visit);
  await db.transaction((tx) => tx.patchAll(sites, { id: 'a' }, visit));
  assert.equal((await sites.get('a'))['a.org'], 2);
});
