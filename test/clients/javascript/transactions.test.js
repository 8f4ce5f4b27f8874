// Goal: what only JavaScript has in a transaction that reads: aborts, reads that run side by side or are not awaited,
// and bursts. sdk/test_transactions.py has what all clients share.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Coracle, gte, increment, isIn, jsonPatch, ne, setTo } from '../../../sdk/js/coracle.js';
import { copyAsJson } from '../../../sdk/js/src/encode.js';
import { parse, stringify } from '../../../sdk/js/src/json.js';
import { withCluster } from '../lib/cluster.js';

const cluster = withCluster();
const connect = () => new Coracle(cluster.nodes.map((node) => node.url));

test('an abort ends a transaction that keeps conflicting', async () => {
  const [db, controller] = [connect(), new AbortController()];
  let runs = 0;
  const lose = async (tx) => {
    await tx.get('aborted', 'a');
    await db.collection('aborted').put('a', { runs: ++runs });
    tx.put('aborted', 'b', {});
    if (runs === 3) controller.abort(new Error('Enough.'));
  };
  await assert.rejects(db.transaction(lose, { signal: controller.signal }), /Enough/);
  assert.deepEqual(await db.collection('aborted').list().toArray(), [{ id: 'a', runs: 3 }]);
});

test('reads side by side share a request, and a conflict in them leaves no unhandled rejection', async (t) => {
  const db = connect();
  await db.collection('sides').addAll([{ id: 'a' }, { id: 'b' }]);
  const request = t.mock.method(db, 'request');
  let runs = 0;
  const found = await db.transaction(async (tx) => {
    await tx.get('sides', 'a');
    if (++runs === 1) await db.collection('sides').delete('a');
    const [first, second, count] = [tx.get('sides', 'b'), tx.get('sides', 'b'), tx.count('sides')];
    (await first).isChanged = true;
    return [await second, await count];
  });
  assert.deepEqual([found, runs], [[{ id: 'b' }, 1], 2]);
  assert.equal(request.mock.calls.filter((call) => call.arguments[2]?.body?.reads?.length > 0).length, 4);
});

test('writes that follow a read which was not awaited are committed too, or nothing is', async () => {
  const db = connect();
  await db.collection('late').addAll([{ id: 'a', next: 'b' }, { id: 'b', n: 1 }]);
  await db.transaction((tx) => {
    tx.put('late', 'first', {});
    ['a'].forEach(async (id) => tx.put('late', 'second', { n: (await tx.get('late', (await tx.get('late', id)).next)).n }));
  });
  assert.equal((await db.collection('late').get('second')).n, 1);

  const badRead = (tx) => tx.list('other', {}, { sort: [...'abcde'] });
  const halfOf = (tx) => {
    tx.delete('late', 'first');
    badRead(tx).then(() => tx.delete('late', 'second')).catch(() => {});
  };
  await assert.rejects(db.transaction(halfOf), { code: 'invalid_parameter' });
  assert.equal(await db.collection('late').count(), 4);
  await db.transaction((tx) => {
    tx.delete('late', 'first');
    badRead(tx);
  });
  assert.equal(await db.collection('late').count(), 3, 'an unused read is harmless');
});

test('an earlier list is not fetched again', async (t) => {
  const db = connect();
  const request = t.mock.method(db, 'request');
  await db.transaction(async (tx) => [await tx.list('earlier'), await tx.get('earlier', 'a')]);
  assert.deepEqual(Object.keys((await request.mock.calls[1].result).body.results[0]), ['status', 'count', 'etag', 'next']);
});

const atOnce = (length, call) => Promise.all(Array.from({ length }, (_, i) => call(i)));
const addTo = async (tx, name, id, n = 1) => tx.put(name, id, { n: ((await tx.get(name, id))?.n ?? 0) + n });

test('a burst takes few runs: of nested transactions, of transfers, and of different lists', async () => {
  const db = connect();
  const bursts = [
    async (tx) => [await addTo(tx, 'burst', 'a'), await db.transaction((inner) => inner.get('burst', 'a'))],
    async (tx, i) => [await addTo(tx, 'burst', i % 3, -1), await addTo(tx, 'burst', (i + 1) % 3)],
    async (tx, i) => tx.put('seats', await tx.count('seats', { owner: ne(i) }), { owner: i }),
  ];
  for (const build of bursts) {
    let runs = 0;
    await atOnce(30, (i) => db.transaction((tx) => (runs++, build(tx, i))));
    assert.ok(runs < 6 * 30, `${runs} runs of ${build}`);
  }
  assert.deepEqual((await db.collection('burst').list().toArray()).map(({ n }) => n), [0, 0, 0, 30]);
  assert.equal(await db.collection('seats').count(), 30);
});

test('a read does not miss a deleteAll that was not awaited', async () => {
  const db = connect();
  await db.collection('unawaited').addAll(['a', 'b', 'c', 'd'].map((id) => ({ id })));
  const afterDelete = (id, read) => db.transaction((tx) => (tx.deleteAll('unawaited', { id }), read(tx)));
  assert.equal(await afterDelete('d', (tx) => tx.count('unawaited')), 3);
  assert.equal(await afterDelete('none', (tx) => tx.count('unawaited')), 3);
  assert.equal(await afterDelete('a', (tx) => tx.get('unawaited', 'a')), undefined);

  const together = (tx) => [tx.deleteAll('unawaited', { id: 'b' }), tx.count('unawaited', { id: 'c' })];
  assert.deepEqual(await db.transaction((tx) => Promise.all(together(tx))), [1, 1]);
  assert.deepEqual(await db.collection('unawaited').list().toArray(), [{ id: 'c' }]);
});

test('reads and writes take effect in the order of their calls', async () => {
  const db = connect();
  await db.collection('ordered').addAll([{ id: 'a', side: 'left' }, { id: 'b', side: 'right' }]);
  const build = async (tx) => {
    const move = (from, side) => tx.patchAll('ordered', { side: from }, { side });
    tx.put('ordered', 'c', { side: 'left' });
    const count = tx.count('ordered');
    tx.put('ordered', 'd', {});
    assert.deepEqual(await Promise.all([count, move('left', 'right'), move('right', 'left')]), [3, 2, 1]);
    move('right', 'up');
    const between = tx.get('ordered', 'c');
    tx.patch('ordered', 'c', { side: 'down' });
    assert.equal((await between).side, 'up');
  };
  await db.transaction(build, { combineWrites: true });
  const documents = await db.collection('ordered').list().toArray();
  assert.deepEqual(documents.map(({ side }) => side), ['up', 'left', 'down', undefined]);
});

test('a change by filter chooses again if an earlier one has written its match', async () => {
  const db = connect();
  const stock = db.collection('stock');
  const take = (tx) => tx.patchAll(stock, { n: gte(1) }, { n: increment(-1) });
  const drop = (tx) => tx.deleteAll(stock, { n: 2 });
  const reset = (tx) => tx.put(stock, 1, { n: 0 });
  const count = (tx) => tx.count(stock, { n: 2 });
  for (const [calls, results, left] of [
    [[take, drop, count], [1, 0, 1], 1],
    [[drop, take], [1, 0], undefined],
    [[take, take, take, take], [1, 1, 0, 0], 0],
    [[take, take, reset], [1, 1, undefined], 0],
  ]) {
    await stock.put(1, { n: 2 });
    const together = (tx) => Promise.all(calls.map((call) => call(tx)));
    await assert.rejects(db.transaction(together), { code: 'duplicate_operation' });
    assert.deepEqual(await db.transaction(together, { combineWrites: true }), results);
    assert.equal((await stock.get(1))?.n, left);
  }
});

test('a patch keeps the fields of elements that the transaction has written itself', async () => {
  const [db, part] = [connect(), { onlyFields: 'lines.*.qty' }];
  await db.collection('own').put(1, {});
  for (const write of ['put', 'patch']) {
    for (const [read, which] of [['get', 1], ['first', {}]]) {
      const rewrite = (line) => async (tx) => {
        tx[write]('own', 1, { lines: [line] });
        tx.patch('own', 1, { lines: (await tx[read]('own', which, part)).lines });
      };
      await assert.rejects(db.transaction(rewrite({ qty: 1, sku: 2 }), { combineWrites: true }), /replaces "lines"/);
    }
  }
});

test('a filter that is too long for conditions keeps the values that it had at the call', async () => {
  const long = connect().collection('long');
  await long.addAll([{ id: 'a' }, { id: 'b' }]);
  const ids = ['a', ...Array.from({ length: 2000 }, (_, i) => `missing-${i}`)];
  const list = long.list({ id: isIn(ids) });
  ids[0] = 'b';
  assert.deepEqual(await list.toArray(), [{ id: 'a' }]);
  assert.throws(() => long.list({ id: isIn([...ids, NaN]) }), /JSON has no NaN/);
});

test('the quick copy of a document equals the copy through its text', () => {
  const values = [
    { a: [1, -0, 0.1, null, 'é', { b: undefined, c: false }] }, { large: 2 ** 60 }, { when: new Date(0) }, [10n],
    JSON.parse('{"__proto__": {"a": 1}}'), { toJSON: () => 1 }, { bare: Object.create(null) }, null,
  ];
  for (const value of values) assert.deepEqual(copyAsJson(value), parse(stringify({ value })).value);
  const circle = {};
  circle.self = circle;
  for (const value of [[undefined], { n: NaN }, { f() {} }, { set: new Set() }, circle]) {
    assert.throws(() => copyAsJson(value), TypeError);
  }
});

test('a patch keeps the fields of elements that onlyFields has left out', async () => {
  const db = connect();
  const orders = db.collection('partial');
  for (const [onlyFields, patch, lost] of [
    ['lines.*.qty', (lines) => ({ lines: lines.reverse(), n: increment(1) }), 'lines'],
    ['lines.*.qty', (lines) => ({ lines: lines.map((line) => ({ ...line, qty: line.qty + 1 })) }), 'lines'],
    ['lines.qty', (lines) => ({ lines: structuredClone(lines) }), 'lines'],
    ['lines.*.qty', (lines) => ({ lines: { 0: setTo(lines[0]) } }), 'lines.0'],
    ['lines.qty', (lines) => ({ lines: { 0: setTo({ ...lines[0] }) } }), 'lines.0'],
    ['lines.*.qty', (lines) => jsonPatch([{ op: 'add', path: '/lines', value: lines }]), 'lines'],
    ['lines.*.parts.*.n', ([{ parts }]) => ({ lines: { 0: { parts } } }), 'lines.0.parts'],
    ['lines.*.qty', (lines) => ({ lines: lines.slice(1) }), 'lines'],
    ['lines.1', (lines) => ({ lines }), 'lines'],
    ['lines.*.qty', (lines) => ({ lines: { 0: lines[0] } })],
    ['lines.*.qty', (lines) => ({ lines: [], before: lines })],
    ['lines.*.qty', (lines) => jsonPatch([{ op: 'add', path: '/lines/0', value: lines[0] }])],
    ['lines.*.parts', ([{ parts }]) => ({ lines: { 0: { parts } } })],
    ['lines.1', ([line]) => ({ lines: { 1: setTo(line) } })],
    ['lines.*', (lines) => ({ lines })],
    [['lines.*.qty', 'lines'], (lines) => ({ lines })],
    ['lines', (lines) => ({ lines })],
  ]) {
    const before = await orders.put(1, { lines: [{ qty: 1, parts: [{ n: 1, sku: 'oar' }] }, { qty: 2 }] });
    const change = async (tx) => tx.patch(orders, 1, patch((await tx.get(orders, 1, { onlyFields })).lines));
    const refusal = await db.transaction(change).catch((error) => /replaces "(.*?)"/.exec(error)?.[1] ?? error);
    assert.equal(refusal, lost, String(patch));
    if (lost) assert.deepEqual(await orders.get(1), before);
  }
});
