// Calls of the JavaScript client that could change more than their caller means, against real nodes.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Coracle, eq, gte, increment, isIn, jsonPatch, ne, notIn, some } from '../../../sdk/js/coracle.js';
import { Nodes } from '../../../sdk/js/src/nodes.js';
import { withCluster } from '../lib/cluster.js';

const cluster = withCluster();

async function filled(name, count, db = new Coracle(cluster.leader.url)) {
  await db.collection(name).addAll(Array.from({ length: count }, (_, n) => ({ id: `d${n}`, n })));
  return db.collection(name);
}

test('a change that excludes an array or object as an id is refused', async () => {
  const items = await filled('ids', 3);
  const filters = [
    { id: ne(['d0', 'd1']) },
    { '/id': ne({ id: 'd0' }), n: gte(0) },
    { $not: { id: eq(['d0']) } },
    { $or: [{ n: 9 }, { $not: { $not: { id: ne([]) } } }] },
  ];
  for (const filter of filters) {
    const changes = [items.deleteAll(filter), items.patchAll(filter, { n: -1 }), items.claim(filter, { n: -1 })];
    await Promise.all(changes.map((change) => assert.rejects(change, /notIn/)));
    assert.equal(await items.count(filter), 3);
  }
});

test('ne takes no array in a change, even if the field holds arrays', async () => {
  const db = new Coracle(cluster.leader.url);
  const items = db.collection('tagged');
  await items.addAll([{ tags: ['a'], lines: [{ tags: ['a'] }] }, { tags: ['a', 'b'], lines: [] }]);
  for (const filter of [{ tags: ne(['a', 'b']) }, { lines: some({ tags: ne(['a', 'b']) }) }]) {
    const refusal = { name: 'TypeError', message: /has an array for ne.*notIn/ };
    await assert.rejects(items.deleteAll(filter), refusal);
    await assert.rejects(db.transaction((tx) => tx.patchAll(items, filter, { n: 1 })), refusal);
    assert.equal(await items.count(filter), 1);
  }
  assert.equal(await items.deleteAll({ $not: { tags: eq(['a', 'b']) } }), 1);
});

test('a text is no list', async () => {
  const items = await filled('lists', 2);
  for (const filter of [{ id: notIn('d0,d1') }, { $not: { id: isIn('d0,d1') } }]) {
    await assert.rejects(items.deleteAll(filter), { name: 'TypeError', message: /"id" has "d0,d1" in place of the list/ });
  }
  assert.equal(await items.count(), 2);
});

test('a patch is an object, unless it comes from jsonPatch()', async () => {
  const db = new Coracle(cluster.leader.url);
  const items = await filled('merge', 1, db);
  const operations = [{ op: 'add', path: '/role', value: 'admin' }];
  const calls = [
    (body) => items.patch('d0', body),
    (body) => items.patchAll({ n: 0 }, body),
    (body) => items.claim({ n: 0 }, body),
    (body) => items.upsert({ id: 'd0' }, { create: {}, update: body }),
    (body) => db.transaction((tx) => tx.patch(items, 'd0', body)),
    (body) => db.transaction((tx) => tx.patchAll(items, { n: 0 }, body)),
    (body) => db.transaction((tx) => tx.upsert(items, { id: 'd0' }, { create: {}, update: body })),
  ];
  for (const call of calls) {
    for (const body of [operations, [], { toJSON: () => operations }]) await assert.rejects(call(body), /jsonPatch\(/);
    for (const body of ['{}', 5]) await assert.rejects(call(body), /must be an object/);
    await assert.rejects(call({ ...jsonPatch(operations) }), TypeError);
    await assert.rejects(call({ inner: jsonPatch(operations) }), TypeError);
    assert.deepEqual(await items.get('d0'), { id: 'd0', n: 0 });
    await call(jsonPatch(operations));
    assert.equal((await items.get('d0')).role, 'admin');
    await items.patch('d0', { role: null });
  }
  assert.throws(() => jsonPatch({ role: 'admin' }), /must be an array/);
});

test('a patch replaces no array, number or null by an object', async () => {
  const carts = new Coracle(cluster.leader.url).collection('carts');
  const cart = await carts.put('c', { lines: [{ sku: 'oar' }], visits: 41, address: null });
  for (const patch of [{ lines: { 1: { n: 3 } } }, { lines: { [-1]: { n: 3 } } }, { visits: { increment: 1 } }]) {
    await assert.rejects(carts.patch('c', patch), { status: 422 });
  }
  const unset = { address: { city: undefined, geo: { lat: undefined } }, other: { name: undefined } };
  assert.deepEqual(await carts.patch('c', unset), cart);
  assert.deepEqual(await carts.patch('c', { ...unset, visits: increment(1) }), { ...cart, visits: 42 });
});

test("paginate() refuses a sort field that its cursor would show, but the page would not", async () => {
  const db = new Coracle(cluster.leader.url);
  const users = db.collection('secrets');
  await users.addAll([1, 2].map((n) => ({ name: `u${n}`, pay: { net: n, tax: n }, 'a,b': n })));
  for (const [sort, fields] of [['-pay.net', 'name'], [['name', 'pay.net'], 'name,pay.tax'], ['-"a,b"', 'a,b']]) {
    await assert.rejects(users.paginate({}, { sort, fields }), /leaves out, but its cursor would show it/);
    assert.equal((await users.page({}, { sort, fields })).total, 2);
  }
  for (const [sort, fields] of [['-pay.net', 'pay'], ['/pay/net', ['pay.net']], ['-id', 'name'], ['name'], ['"a,b"', '"a,b"']]) {
    assert.equal((await users.paginate({}, { sort, fields, limit: 1 })).documents.length, 1);
  }
});

test('a sorted list yields a document once, although it moves to a later page', async () => {
  const items = await filled('sorted', 1003);
  const cases = [
    [{}, 1003, (n) => ({ id: `d${n}`, n })],
    [{ fields: 'n', limit: 1002 }, 1002, (n) => ({ n })],
    [{ fields: ['/id'], expand: { n: items } }, 1003, (n) => ({ document: { id: `d${n}` }, expanded: { n: null } })],
  ];
  for (const [options, length, rowOf] of cases) {
    await items.put('d0', { n: 0 });
    const rows = [];
    for await (const row of items.list({}, { sort: 'n', ...options })) {
      if (rows.push(row) === 1) await items.put('d0', { n: 1000.5 });
    }
    assert.deepEqual(rows, Array.from({ length }, (_, n) => rowOf(n)));
  }
});

test('all batches of one addAll() have one change id', async (t) => {
  const db = new Coracle(cluster.leader.url);
  const { mock } = t.mock.method(db, 'request');
  await filled('first', 1001, db);
  await filled('second', 1, db);
  const form = /^change=(\w+), attempt=\w+(, fields-since=\d+)?$/;
  const ids = mock.calls.map((call) => form.exec(call.arguments[2].headers.Prefer)[1]);
  assert.deepEqual(ids.map((id) => ids.indexOf(id)), [0, 0, 2]);
});

test('live() takes an order only in its window', async () => {
  const items = await filled('window', 3);
  const order = { sort: '-n', limit: 1 };
  assert.throws(() => items.live({}, assert.fail, order), /no option "sort".*Write \{ window: \{ sort, limit \} \}/);
  for (const window of [10, '5m', { from: 1 }]) assert.throws(() => items.live({}, assert.fail, { window }), /window/);
  let list;
  const options = { window: order, fields: 'n' };
  const [documents, revisions] = await new Promise((show) => (list = items.live({}, (...all) => show(all), options)));
  await list.stop();
  assert.deepEqual([documents, revisions.get('d2')], [[{ id: 'd2', n: 2 }], (await items.read('d2')).revision]);
});

test('an empty search finds all documents, but no change takes one', async () => {
  const items = await filled('shared', 2);
  for (const options of [{ match: undefined }, { match: null }, { match: '', words: 'any' }]) {
    assert.equal((await items.page({}, options)).documents.length, 2);
    assert.equal(await items.count({}, options), 2);
  }
  await assert.rejects(items.page({}, { match: 'oar', words: 'some' }), /must be 'all', 'any' or 'typing'/);
  await assert.rejects(items.count({}, { match: 'oar', word: 'any' }), /no option "word".*words/);
  for (const match of [undefined, null]) await assert.rejects(items.deleteAll({ n: 0 }, { match }), TypeError);
  await assert.rejects(items.first(undefined), TypeError);
});

test('tx.deleteAll() takes its limit in each form of a whole number', async () => {
  const db = new Coracle(cluster.leader.url);
  const items = await filled('limits', 7, db);
  for (const limit of [2, '2', 2n, '0']) {
    assert.equal(await db.transaction((tx) => tx.deleteAll(items, { n: gte(0) }, { limit })), Number(limit));
  }
  assert.equal(await items.count(), 1);
});

test('with an authority, a remote HOST:PORT means HTTPS', async (t) => {
  const urls = [];
  t.mock.method(globalThis, 'fetch', async (url) => urls.push(String(url)) && Response.json({}));
  const nodes = ['db1.invalid:80', 'http://db1.invalid:8001', '127.0.0.1:8001', 'localhost:8001', '[::1]:8001'];
  assert.deepEqual([...new Nodes(nodes, true).used].map((url) => url.startsWith('https:')), [true, false, false, false, false]);

  process.env.CORACLE_CA = 'authority.pem';
  t.after(() => delete process.env.CORACLE_CA);
  await new Coracle(nodes[0], { transport: 'fetch' }).request('GET', '/livez');
  assert.deepEqual(urls, ['https://db1.invalid:80/livez']);
});
