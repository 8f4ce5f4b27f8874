// Goal: upsert() obeys a zod model, and what only JavaScript has. sdk/test_upsert.py has the cases without models.

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { z } from 'zod';
import { Coracle, createdAt, increment, serial, updatedAt } from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';

const cluster = withCluster(['--nodes=1']);
const at = new Date('2026-03-01T11:00:00Z');
const Seat = z.object({
  id: serial(z.int()),
  at: z.date(),
  place: z.object({ hall: z.string().default('main'), floor: z.int().default(0) }),
  code: z.string().default(randomUUID),
  sold: z.int().default(0),
  created: createdAt(z.date()),
  updated: updatedAt(z.date()),
});

async function declare(name) {
  const db = new Coracle(cluster.leader.url);
  const seats = db.collection(name, { model: Seat });
  await seats.schema(Seat, { table: true });
  return [seats, db];
}

test('the model gives defaults and Dates, but no default replaces the key', async () => {
  const [seats, db] = await declare('seats');
  const [key, update] = [{ at, 'place.hall': 'small' }, { sold: increment(1) }];
  const created = await seats.upsert(key, { create: {}, update });
  assert.deepEqual([created.id, created.at, created.place], [1, at, { hall: 'small', floor: 0 }]);
  assert.deepEqual([await seats.get(1), await seats.upsert(key)], [created, created]);
  assert.deepEqual(await seats.upsert(key, { create: {}, update }), await seats.get(1));
  const patched = await db.transaction((tx) => tx.upsert(seats, key, { create: {}, update }));
  assert.deepEqual([patched.at, patched.code, patched.sold], [at, created.code, 2]);
});

test('an upsert that is not awaited counts, and one that fails ends its transaction', async () => {
  const db = new Coracle(cluster.leader.url);
  const sites = db.collection('sites');
  const create = { address: { city: 'Oslo' } };
  await db.transaction((tx) => {
    tx.upsert(sites, { n: 1 }, { create });
    create.address = 'changed too late';
  });
  const failing = async (tx) => {
    tx.add(sites, {});
    await tx.upsert(sites, { n: 1 }, { create: {}, update: { address: increment(1) } }).catch(() => {});
  };
  await assert.rejects(db.transaction(failing), { code: 'patch_not_applicable' });
  await assert.rejects(sites.upsert({ n: 1 }, { create: {}, update: { 'address.zip': increment(1) } }), /not as a path/);
  await assert.rejects(sites.upsert({ n: 2 }, { signal: AbortSignal.abort() }), { name: 'AbortError' });
  assert.deepEqual(await sites.list({}, { fields: 'address' }).toArray(), [{ address: { city: 'Oslo' } }]);
});

test('as many inserts as a transaction may write start together', async () => {
  const [seats, db] = await declare('many');
  const numbers = Array.from({ length: 1000 }, (_, n) => n + 1);
  const inserted = await db.transaction((tx) => Promise.all(numbers.map((sold) => tx.insert(seats, { at, place: {}, sold }))));
  assert.deepEqual(inserted.map(({ id, sold }) => [id, sold]), numbers.map((n) => [n, n]));
  assert.equal(await seats.count({ at }), 1000);
});
