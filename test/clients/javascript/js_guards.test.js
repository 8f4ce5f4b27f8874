// Calls of the JavaScript client that could change more than their caller means, against real nodes.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Coracle, increment, mergePatch } from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';

const cluster = withCluster();

async function filled(name, count, db = new Coracle(cluster.leader.url)) {
  await db.collection(name).addAll(Array.from({ length: count }, (_, n) => ({ id: `d${n}`, n })));
  return db.collection(name);
}

test('a change that excludes an array or object as an id is refused', async () => {
  const items = await filled('ids', 3);
  const filters = [
    { id: { ne: ['d0', 'd1'] } },
    { '/id': { ne: { id: 'd0' } }, n: { gte: 0 } },
    { $not: { id: { eq: ['d0'] } } },
    { $or: [{ n: 9 }, { $not: { $not: { id: { ne: [] } } } }] },
  ];
  for (const filter of filters) {
    const changes = [items.deleteAll(filter), items.patchAll(filter, { n: -1 }), items.claim(filter, { n: -1 })];
    await Promise.all(changes.map((change) => assert.rejects(change, { status: 400, message: /notIn/ })));
    assert.equal(await items.count(filter), 3);
  }
  assert.equal(await items.deleteAll({ $not: { id: { ne: ['d0'] } } }), 0);
});

test('null is no list', async () => {
  const items = await filled('lists', 2);
  for (const filter of [{ id: { notIn: null } }, { $not: { id: { in: null } } }]) {
    await assert.rejects(items.deleteAll(filter), { name: 'TypeError', message: /"id" has null in place of the list/ });
  }
  assert.equal(await items.count(), 2);
});

test('mergePatch() takes only objects', async () => {
  for (const body of [[{ op: 'add', path: '/role', value: 'admin' }], [], null, undefined, '{}', 5]) {
    assert.throws(() => mergePatch(body), /must be an object/);
  }
  assert.deepEqual(await (await filled('merge', 1)).patch('d0', mergePatch({ n: increment(2) })), { id: 'd0', n: 2 });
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

test('live() warns once of an order outside its window', async (t) => {
  const items = await filled('window', 3);
  const warnings = [];
  t.mock.method(console, 'warn', (text) => warnings.push(text));
  const order = { sort: '-n', limit: 1 };
  const ignored = [{ ...order, window: 10 }, 'd0,d1,d2'];
  for (const [options, ids] of [[{ window: order, fields: 'n' }, 'd2'], ignored, [order, 'd0,d1,d2']]) {
    let list;
    const [documents, revisions] = await new Promise((show) => (list = items.live({}, (...all) => show(all), options)));
    await list.stop();
    assert.equal(documents.map(({ id }) => id).join(), ids);
    assert.equal(revisions.get('d2'), (await items.read('d2')).revision);
  }
  const warning = 'coracle: live() ignores sort and limit and this window. Write { window: { sort, limit } }.';
  assert.deepEqual(warnings, [warning]);
});

test("shared options may have the program's own words, window or cursor", async () => {
  const items = await filled('shared', 2);
  const shared = [{ match: undefined }, { match: null }, { words: ['red', 'oar'] }, { cursor: 7 }];
  for (const options of [...shared, { window: '5m' }, { window: { from: 1, to: 2 } }]) {
    assert.equal((await items.page({}, options)).documents.length, 2);
    assert.equal(await items.count({}, options), 2);
    let list;
    const documents = await new Promise((show) => (list = items.live({}, show, options)));
    await list.stop();
    assert.equal(documents.length, 2);
  }
  await assert.rejects(items.page({}, { match: 'oar', words: 'some' }), /must be 'all', 'any' or 'typing'/);
  await assert.rejects(items.count({}, { match: 'oar', word: 'any' }), /Did you mean words/);
  for (const match of [undefined, null]) await assert.rejects(items.deleteAll({ n: 0 }, { match }), TypeError);
  await assert.rejects(items.first(undefined), TypeError);
});

test('tx.deleteAll() takes its limit in each form of a whole number', async () => {
  const db = new Coracle(cluster.leader.url);
  const items = await filled('limits', 7, db);
  for (const limit of [2, '2', 2n, '0']) {
    assert.equal(await db.transaction((tx) => tx.deleteAll(items, { n: { gte: 0 } }, { limit })), Number(limit));
  }
  assert.equal(await items.count(), 1);
});
