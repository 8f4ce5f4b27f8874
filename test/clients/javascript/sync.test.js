// Goal: addAll() with `by` obeys a zod model. sdk/test_sync.py has the cases without models.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { z } from 'zod';
import { Coracle, serial, updatedAt } from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';

const cluster = withCluster(['--nodes=1']);
const fields = { id: serial(z.int()), unit: z.string().default('piece'), updated: updatedAt(z.date()) };
const MODELS = {
  plain: z.object({ ...fields, sku: z.string(), price: z.number() }),
  checked: z.object({ ...fields, sku: z.string().trim(), price: z.number().min(0) }),
};
const merge = { by: 'sku', existing: 'merge' };
const revision = async () => (await fetch(`${cluster.leader.url}/v1/collections/none`)).headers.get('Coracle-Revision');

for (const [name, model] of Object.entries(MODELS)) {
  test(`a ${name} model gives defaults only to new documents`, async () => {
    const db = new Coracle(cluster.leader.url);
    const products = db.collection(name, { model });
    await products.schema(model, { table: true });
    await products.index('sku', { unique: 'caseless' });
    await products.add({ sku: 'p1', price: 0, unit: 'pair' });
    const shown = async (ids) => (await products.getMany(ids)).map(({ price, unit }) => [price, unit]);

    let requests = 0;
    const request = db.request.bind(db);
    db.request = (...given) => (requests++, request(...given));
    const rows = Array.from({ length: 2000 }, (_, n) => ({ sku: `p${n}`, price: n }));
    const ids = await products.addAll(rows, merge);
    assert.ok(requests <= 6, `${requests} requests`);
    assert.deepEqual([ids.slice(0, 3), await shown([1, 2])], [[2, 1, 3], [[1, 'pair'], [0, 'piece']]]);

    let before = await revision();
    assert.deepEqual([await products.addAll(rows, merge), await revision()], [ids, before]);
    const key = name === 'checked' ? ' P5 ' : 'P5';
    assert.deepEqual(await products.addAll([{ sku: key, unit: 'box' }], merge), [ids[5]]);
    await assert.rejects(products.addAll([{ sku: 'p6', price: 60 }, { sku: 'new' }], merge), /index 1|price/);
    assert.deepEqual((await shown([ids[5]]))[0], [5, 'box']);

    const replace = { by: ['sku'], existing: 'replace' };
    const error = await products.addAll([{ sku: 'p1', price: 7 }, { sku: 'P1', price: 8 }], replace).catch((e) => e);
    assert.deepEqual(error.problem.failures.map(({ index, code }) => [index, code]), [[1, 'key_repeated']]);
    assert.deepEqual(await shown([1]), [[7, 'piece']]);
    before = await revision();
    assert.deepEqual([await products.addAll([{ sku: 'p1', price: 7 }], replace), await revision()], [[1], before]);
  });
}

test('a merge that must see its document stores each change, and skips an equal row', async () => {
  const db = new Coracle(cluster.leader.url);
  const base = { sku: z.string(), n: z.int() };
  const size = z.object({ n: z.int() }).refine(({ n }) => n > 0);
  const cases = [
    [z.object(base).refine(({ n }) => n < 1000), {}],
    [z.object({ ...base, note: z.string().nullable().default('x') }), { note: null }],
    [z.object({ ...base, parts: z.array(z.object({ n: z.int().min(0) })).default([]) }), { parts: [{ n: 1 }] }],
    [z.object({ ...base, size: size.default({ n: 1 }) }), { size: { n: 2 } }],
  ];
  for (const [i, [model, more]] of cases.entries()) {
    for (const by of ['sku', 'id']) {
      const products = db.collection(`seen_${by}_${i}`, { model });
      await products.index('sku', { unique: true });
      await products.add({ id: 'a', sku: 'a', n: 1 });
      for (const n of [1, 2]) {
        const row = { id: 'a', sku: 'a', n, ...more };
        assert.deepEqual(await products.addAll([row], { ...merge, by }), ['a']);
        assert.deepEqual(await products.get('a'), row);
        const before = await revision();
        await products.addAll([row], { ...merge, by });
        assert.equal(await revision(), before);
      }
    }
  }
});

test('one undo takes back a call, also the rows that it has written singly', async () => {
  const model = z.object({ sku: z.string(), n: z.int() }).refine(({ n }) => n >= 0);
  const { url, data } = cluster.leader;
  for (const existing of ['replace', 'merge']) {
    for (const by of ['sku', undefined]) {
      const products = new Coracle(url).collection(`undone_${existing}_${by}`, { model });
      await products.index('sku', { unique: true });
      const rows = (skus, n) => skus.map((sku) => ({ id: sku, sku, n }));
      const old = rows(['a', 'b'], 1);
      await products.addAll(old);
      await products.addAll(rows(['a', 'b', 'c'], 2), { by, existing });

      const number = (await products.read('a')).revision;
      execFileSync(process.env.CORACLE_BIN, ['undo', `${number}`, '--yes', '--node', url, '--data-dir', data]);
      assert.deepEqual(await products.list().toArray(), old, products.name);
    }
  }
});

test('a model that reads first changes no rule for the time to live', async () => {
  const db = new Coracle(cluster.leader.url);
  const plain = z.object({ sku: z.string(), n: z.int() });
  const row = (n) => ({ id: 'a', sku: 'a', n });
  const keeping = [
    (items, n) => items.update('a', (old) => ({ ...old, n })),
    (items, n) => items.put('a', row(n), { expiresIn: 'keep' }),
    (items, n) => items.patch('a', { n }),
    (items, n) => items.patchAll({ sku: 'a' }, { n }),
    (items, n) => items.claim({ sku: 'a' }, { n }),
    (items, n) => items.upsert({ sku: 'a' }, { create: { n }, update: { n } }),
    (items, n) => items.addAll([row(n)], { existing: 'merge' }),
    (items, n) => items.addAll([row(n)], { existing: 'merge', by: 'sku' }),
    (items, n) => db.transaction((tx) => tx.patch(items, 'a', { n })),
  ];
  const removing = [
    (items, n) => items.put('a', row(n)),
    (items, n) => items.addAll([row(n)], { existing: 'replace' }),
    (items, n) => items.addAll([row(n)], { existing: 'replace', by: 'sku' }),
    (items, n) => db.transaction((tx) => tx.put(items, 'a', row(n))),
  ];
  for (const [name, model] of Object.entries({ none: undefined, plain, refined: plain.refine(({ n }) => n > 0) })) {
    const items = db.collection(`expiring_${name}`, { model });
    await items.index('sku', { unique: true });
    for (const write of [...keeping, ...removing]) {
      for (const n of [1, 2]) {
        await items.put('a', row(1), { expiresIn: 86400 });
        await write(items, n);
        const found = [(await items.get('a')).n, Number.isFinite(await items.timeLeft('a'))];
        assert.deepEqual(found, [n, keeping.includes(write)], `${name}, ${n}: ${write}`);
      }
    }
    assert.deepEqual(await items.addAll([{ id: 'new', sku: 'new', n: 1 }], { existing: 'replace' }), ['new']);
  }
});

test('a new row gets the id that the model computes', async () => {
  const model = z.object({ id: z.uuid().default(() => randomUUID()), sku: z.string(), n: z.int() });
  const products = new Coracle(cluster.leader.url).collection('computed_ids', { model });
  await products.index('sku', { unique: true });
  for (const existing of ['merge', 'replace']) {
    const [id] = await products.addAll([{ sku: existing, n: 1 }], { by: 'sku', existing });
    assert.deepEqual(await products.addAll([{ sku: existing, n: 2 }], { by: 'sku', existing }), [id]);
    assert.deepEqual(model.parse(await products.get(id)), { id, sku: existing, n: 2 });
  }
});

test('a document that appears after the lookup keeps its other fields', async () => {
  const db = new Coracle(cluster.leader.url);
  const products = db.collection('rivals', { model: MODELS.plain });
  await products.schema(MODELS.plain, { table: true });
  await products.index('sku', { unique: true });
  const request = db.request.bind(db);
  db.request = async (method, path, options) => {
    const reply = await request(method, path, options);
    if (path.includes('find=')) await products.add({ sku: 'a', price: 1, unit: 'pair' });
    return reply;
  };
  assert.deepEqual(await products.addAll([{ sku: 'a', price: 2 }], merge), [1]);
  const { price, unit } = await products.get(1);
  assert.deepEqual([price, unit], [2, 'pair']);
  await assert.rejects(products.addAll([], { by: [] }), TypeError);
});

test('complete rows need no lookup, and each row has the same effect with and without one', async () => {
  const db = new Coracle(cluster.leader.url);
  const size = z.object({ width: z.number().optional(), unit: z.string().default('cm') });
  const model = z.object({
    id: serial(z.int()),
    sku: z.string(),
    price: z.number(),
    sold: z.date().optional(),
    note: z.string().nullable().optional(),
    size: size.optional(),
    parts: z.array(z.object({ name: z.string(), count: z.int().default(1) })).optional(),
  });
  const complete = [{}, { sold: new Date(5), note: 'n' }, { size: { unit: 'm' } }, { parts: [{ name: 'a', count: 2 }] }];
  const others = [
    { note: null }, { size: {} }, { size: { width: undefined } }, { parts: [{ name: 'a' }] }, { other: { 0: 1 } },
    { price: undefined }, { price: 'free' }, { sold: new Date(NaN) },
  ];
  const paths = [];
  const request = db.request.bind(db);
  db.request = (method, path, options) => (paths.push(path), request(method, path, options));

  let collections = 0;
  async function sync(rows, existing) {
    const products = db.collection(`complete${collections++}`, { model });
    await products.schema(model, { table: true });
    await products.index('sku', { unique: true });
    await products.add({ sku: 'old', price: 1, note: 'old', size: { width: 3 } });
    paths.length = 0;
    const ids = await products.addAll(rows, { by: 'sku', existing }).catch((error) => error.code ?? error.name);
    return { requests: paths.length, ids, stored: await products.list().toArray() };
  }

  for (const more of [...complete, ...others]) {
    for (const existing of ['merge', 'replace']) {
      const rows = ['new', 'old'].map((sku) => ({ sku, price: 2, ...more }));
      // Only an array may skip the lookup.
      const [direct, general] = [await sync(rows, existing), await sync(rows.values(), existing)];
      assert.deepEqual([direct.ids, direct.stored], [general.ids, general.stored], JSON.stringify(more));
      if (complete.includes(more)) assert.equal(direct.requests, 1);
    }
  }
});
