// Goal: a number that z.number() has rounded in a read keeps its stored digits when any call writes it back.
// Method: each call writes back a changed copy, with a plain model and with one that has rules. The test compares the
// stored text.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Coracle, setTo } from '../../../sdk/js/coracle.js';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { z } from '../lib/zod.js';

const cluster = withCluster(['--nodes=1']);
const [AMOUNT, RATE, SUM] = ['98765432109876.54', '1.123456789012345678', '100.40000000000000004'];
const STORED = `{"key":"k","name":"x","amount":${AMOUNT},"inner":{"sum":${SUM}},"lines":[{"rate":${RATE}},{"rate":2}]}`;
const Plain = z.object({
  key: z.string(),
  name: z.string(),
  amount: z.number(),
  inner: z.object({ sum: z.number() }),
  lines: z.array(z.object({ rate: z.number() })),
});

const WRITES = {
  put: (items, row) => items.put('a', row),
  update: (items, row) => items.update('a', () => row),
  patch: (items, row) => items.patch('a', row),
  patchAmount: (items, { name, amount, lines }) => items.patch('a', { name, amount }).then(() => items.patch('a', { lines })),
  setTo: (items, row) => items.patch('a', { ...row, inner: setTo(row.inner) }),
  patchAll: (items, row) => items.patchAll({ key: 'k' }, row),
  claim: (items, row) => items.claim({ key: 'k' }, row),
  upsert: (items, update) => items.upsert({ key: 'k' }, { create: {}, update }),
  replace: (items, row) => items.addAll([{ id: 'a', ...row }], { existing: 'replace' }),
  merge: (items, row) => items.addAll([{ id: 'a', ...row }], { existing: 'merge' }),
  replaceBy: (items, row) => items.addAll([row], { existing: 'replace', by: 'key' }),
  mergeBy: (items, row) => items.addAll([row], { existing: 'merge', by: 'key' }),
  txPut: (items, row, db) => db.transaction((tx) => tx.put(items, 'a', row)),
  txPatch: (items, row, db) => db.transaction((tx) => tx.patch(items, 'a', row)),
  txPatchAll: (items, row, db) => db.transaction((tx) => tx.patchAll(items, { key: 'k' }, row)),
  txUpsert: (items, update, db) => db.transaction((tx) => tx.upsert(items, { key: 'k' }, { create: {}, update })),
};

for (const [name, model] of Object.entries({ plain: Plain, ruled: Plain.extend({ name: z.string().min(1) }) })) {
  test(`each write through a ${name} model keeps the digits, also of an element that has moved`, async () => {
    const db = new Coracle(cluster.leader.url);
    const [items, raw] = [db.collection(name, { model }), db.collection(name)];
    await items.index('key', { unique: true });
    for (const [call, write] of Object.entries(WRITES)) {
      await ask(cluster.leader, 'PUT', `/v1/collections/${name}/a`, { body: STORED });
      const read = model.parse(await items.get('a'));
      await write(items, { ...read, name: call, lines: read.lines.reverse() }, db);
      const stored = await raw.get('a');
      const texts = [stored.name, stored.amount, stored.inner.sum, ...stored.lines.map(({ rate }) => rate)].map(String);
      assert.deepEqual(texts, [call, AMOUNT, SUM, '2', RATE]);
    }
  });
}

test("only a rounded number makes a plain model's put read first, and the put still replaces all else", async (t) => {
  const db = new Coracle(cluster.leader.url);
  const items = db.collection('sums', { model: z.object({ sum: z.number() }) });
  await ask(cluster.leader, 'PUT', '/v1/collections/sums/a', { body: `{"sum":${SUM},"unknown":1}` });
  const { sum } = await items.get('a');
  const { mock } = t.mock.method(db, 'request');
  assert.deepEqual(await items.put('a', { sum }), { id: 'a', sum: 100.4 });
  await items.put('b', { sum });
  await items.put('a', { sum: 7.5 });
  assert.equal(mock.calls.map((call) => call.arguments[0]).join(' '), 'GET PUT GET PUT PUT');
  assert.deepEqual(await db.collection('sums').list().toArray(), [{ id: 'a', sum: 7.5 }, { id: 'b', sum: 100.4 }]);
});

test('digits do not go to another element that is read as the same number', async () => {
  const db = new Coracle(cluster.leader.url);
  const model = z.object({ lines: z.array(z.object({ key: z.string(), sum: z.number() })), n: z.int().optional() });
  const [items, raw] = [db.collection('alike', { model }), db.collection('alike')];
  const body = `{"lines":[{"key":"a","sum":100.4},{"key":"b","sum":${SUM}}]}`;
  await ask(cluster.leader, 'PUT', '/v1/collections/alike/a', { body });
  for (const change of [(lines) => lines.reverse(), (lines) => lines.slice(1)]) {
    await assert.rejects(items.update('a', ({ lines }) => ({ lines: change(lines) })), /Several stored numbers/);
  }
  await items.update('a', (old) => ({ ...old, n: 1 }));
  await items.patch('a', { lines: { 1: { key: 'c' } } });
  assert.deepEqual((await raw.get('a')).lines.map(({ key, sum }) => `${key} ${sum}`), ['a 100.4', `c ${SUM}`]);
});
