// Goal: upserts that start together share requests, and have the results that they have one after another.
// Method: the same random calls run in both ways. A call that runs alone leaves it to the node to compare its key.

import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { test } from 'node:test';
import { z } from 'zod';
import { Coracle, ExactNumber, increment, serial } from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';
import { Dice, SEED } from '../lib/random.js';

const cluster = withCluster(['--nodes=1']);
const range = (length) => Array.from({ length }, (_, i) => i);
const COUNT = { create: { n: 1 }, update: { n: increment(1) } };
const ANY = { type: ['string', 'number', 'boolean'] };
const TABLE = {
  properties: {
    id: { type: 'integer', 'x-serial': true },
    ...{ a: ANY, b: ANY, n: { type: 'integer' }, at: { type: 'string', format: 'date-time' } },
    place: { type: 'object', properties: { city: ANY } },
  },
};

class CountingClient extends Coracle {
  requests = 0;

  request(...given) {
    this.requests++;
    return super.request(...given);
  }
}

let collections = 0;
async function declare({ isTable, index, unique = true, model }) {
  const db = new CountingClient(cluster.leader.url);
  const collection = db.collection(`c${collections++}`, { model });
  if (isTable) await collection.schema(model ?? TABLE, { table: true });
  if (index) await collection.index(index, { unique });
  db.requests = 0;
  return [db, collection];
}

const SPELLINGS = ['ada', 'ADA', 'Éa', 'éa', 'éA', 'ΟΔΟΣ', 'οδος', 'ı', 'I', 'i', 'İ', 'ß', 'ẞ', 'ss', 'ſs', '𐐀', '𐐨', '7', 7];
const NUMBERS = [7, '7', 0.5, 0, true, 'true', 1e21, 10n ** 21n, 2n ** 53n, 2n ** 53n + 1n];
const LONG_FRACTIONS = ['0.10000000000000000001', '1.00000000000000000010e-1'].map((text) => new ExactNumber(text));
const TIMES = ['11:00:00Z', '11:00:00.000Z', '12:00:00+01:00', '11:00:00.0001Z', '13:00:00Z', '13:00:00z'];
const KINDS = {
  'numbers': { index: 'a', draw: (dice) => ({ a: dice.one([...NUMBERS, ...LONG_FRACTIONS]) }) },
  'exact texts': { draw: (dice) => ({ a: dice.one(SPELLINGS) }) },
  'ascii': { index: 'a', unique: 'ascii', draw: (dice) => ({ a: dice.one(SPELLINGS) }) },
  'unicode': { index: 'a', unique: 'unicode', draw: (dice) => ({ a: dice.one([...SPELLINGS, '\u1fd3', '\u0390']) }) },
  'several fields': { index: 'a,b', draw: (dice) => ({ a: dice.one([1, '1', 2, 'x']), b: dice.one([1, 2, 'x', 'X']) }) },
  'several caseless fields': {
    ...{ index: 'a,b', unique: 'caseless' },
    draw: (dice) => ({ a: dice.one([1, 'y', 'Y', 'z']), b: dice.one([1, 'x', 'X', 'é', 'É']) }),
  },
  'a nested field': { draw: (dice) => ({ 'place.city': dice.one(SPELLINGS) }) },
  'times': { draw: (dice) => ({ at: `2026-03-01T${dice.one(TIMES)}` }) },
  'ids': { draw: (dice) => ({ id: dice.one([1, '1', '2', 3, '40', 50]) }) },
  'changing fields': { draw: (dice) => dice.one([{ a: dice.one([1, 2, 3]) }, { id: dice.one([2, '9', 30]) }]) },
};

for (const [kind, { draw, ...declared }] of Object.entries(KINDS)) {
  for (const isTable of [false, true]) {
    test(`a transaction's upserts by ${kind}, ${isTable ? 'in a table' : 'without a schema'}, seed ${SEED}`, async () => {
      const run = async (areTogether) => {
        const [[db, collection], dice] = [await declare({ isTable, ...declared }), new Dice(SEED)];
        const drawCalls = (count) => range(count).map(() => [draw(dice), dice.one([COUNT, COUNT, { create: { n: 5 } }])]);
        const [stored, inserted, calls] = [drawCalls(4), draw(dice), drawCalls(24)];
        for (const [key] of stored) await collection.upsert(key, COUNT);
        const work = async (tx) => {
          await tx.upsert(collection, inserted, COUNT);
          if (areTogether) return Promise.all(calls.map((call) => tx.upsert(collection, ...call)));
          const results = [];
          for (const call of calls) results.push(await tx.upsert(collection, ...call));
          return results;
        };
        const results = await db.transaction(work, { combineWrites: true });

        // Generated ids differ, except for serial ones.
        const numbers = new Map();
        const masked = ({ id, ...fields }) => {
          if (!numbers.has(id)) numbers.set(id, String(id).length > 20 ? `generated ${numbers.size}` : id);
          return { ...fields, id: numbers.get(id) };
        };
        return [results.map(masked), new Set((await collection.list({}).toArray()).map(masked))];
      };
      assert.deepEqual(await run(true), await run(false));
    });
  }
}

const MANY = {
  'one field': { index: 'a', keyOf: (i) => ({ a: `k${i}` }) },
  'two fields': { index: 'a,b', keyOf: (i) => ({ a: i, b: `k${i}` }) },
  'caseless fields': { index: 'a,b', unique: 'caseless', keyOf: (i, k = 'K') => ({ a: i % 3, b: `${k}${i}` }) },
  'times': { index: 'at', keyOf: (i) => ({ at: new Date(i * 1000) }) },
  'ids': { keyOf: (i) => ({ id: `${i + 1}` }) },
};

for (const [kind, { keyOf, ...declared }] of Object.entries(MANY)) {
  for (const isTable of [false, true]) {
    test(`600 upserts by ${kind} take few requests, ${isTable ? 'in a table' : 'without a schema'}`, async () => {
      const [db, collection] = await declare({ isTable, ...declared });
      const upsertAll = (keys) => db.transaction((tx) => Promise.all(keys.map((key) => tx.upsert(collection, key, COUNT))));
      await upsertAll(range(300).map((i) => keyOf(2 * i, 'k')));
      db.requests = 0;
      const rows = await upsertAll(range(600).map((i) => keyOf(i)));
      assert.deepEqual(rows.map(({ n }) => n), range(600).map((i) => 2 - (i % 2)));
      assert.ok(db.requests <= 8, `${db.requests} requests`);
      assert.equal(await collection.count(), 600);
    });
  }
}

test('repeated keys, earlier inserts and two collections share requests too', async () => {
  const [db, first] = await declare({ isTable: true, index: 'a' });
  const [, second] = await declare({ index: 'a' });
  const callsOf = (tx, a) => [
    tx.insert(first, { a, n: 10 }),
    ...[first, second, first, second].map((collection) => tx.upsert(collection, { a }, COUNT)),
  ];
  const rows = await db.transaction((tx) => Promise.all(range(100).flatMap((a) => callsOf(tx, a))), { combineWrites: true });
  assert.deepEqual(rows.map(({ n }) => n), range(100).flatMap(() => [10, 11, 1, 12, 2]));
  assert.ok(db.requests < 20, `${db.requests} requests`);
});

test('new serial ids pass over the ids that earlier upserts give', async () => {
  const [db, table] = await declare({ isTable: true });
  const creates = [{}, {}, { id: 3 }, {}, { id: 10 }, {}, {}];
  const rows = await db.transaction((tx) => Promise.all(creates.map((create, a) => tx.upsert(table, { a }, { create }))));
  assert.deepEqual(rows.map(({ id }) => id), [1, 2, 3, 4, 10, 11, 12]);
});

test('a key matches no element of an array, and two matches are an error', async () => {
  const [db, sites] = await declare({});
  const upsertAll = (cities) =>
    db.transaction((tx) => Promise.all(cities.map((city) => tx.upsert(sites, { 'place.city': city }, COUNT))));
  await sites.addAll([...range(5).map((id) => ({ id, place: [{ city: 'Oslo' }] })), { id: 9, place: { city: 'Oslo' }, n: 7 }]);
  assert.deepEqual((await upsertAll(['Oslo', 'Rome'])).map(({ n }) => n), [8, 1]);
  await sites.add({ place: { city: 'Rome' } });
  await assert.rejects(upsertAll(['Oslo', 'Rome', 'Bern']), { code: 'ambiguous_key' });
});

for (const [what, a] of [['adds', 'new'], ['changes', 'old']]) {
  test(`a rival that ${what} one of the documents makes the transaction run again`, async () => {
    const [db, collection] = await declare({});
    await collection.add({ a: 'old', n: 1 });
    let runs = 0;
    const rows = await db.transaction(async (tx) => {
      const upserted = await Promise.all(['old', 'new', 'other'].map((each) => tx.upsert(collection, { a: each }, COUNT)));
      if (runs++ === 0) await new Coracle(cluster.leader.url).collection(collection.name).upsert({ a }, COUNT);
      return upserted;
    });
    assert.deepEqual([runs, ...rows.map(({ n }) => n)], a === 'new' ? [2, 2, 2, 1] : [2, 3, 1, 1]);
  });
}

// ---- Outside a transaction

const PLAIN = z.object({ id: serial(z.int()), a: z.int(), n: z.int(), at: z.date().default(() => new Date(0)) });
const LONE = {
  'an index': { index: 'a' },
  'no index': {},
  'a plain model': { isTable: true, index: 'a', model: PLAIN },
  'a model with rules': { isTable: true, index: 'a', model: PLAIN.refine(({ n }) => n < 100) },
};

for (const [kind, declared] of Object.entries(LONE)) {
  test(`lone upserts with ${kind} share requests`, async () => {
    const [db, collection] = await declare(declared);
    const upsertAll = (keys, options) => Promise.all(keys.map((a) => collection.upsert({ a }, options)));
    await upsertAll(range(40).map((i) => 2 * i), { create: { n: 1 } });
    const rows = await upsertAll(range(80), COUNT);
    assert.ok(db.requests < 20, `${db.requests} requests`);
    assert.deepEqual(rows.map(({ a, n }) => [a, n]), range(80).map((a) => [a, 2 - (a % 2)]));
    assert.deepEqual(rows, await collection.getMany(rows.map(({ id }) => id)));
  });

  test(`lone upserts with ${kind} keep their own errors, also for one key`, async () => {
    const [, collection] = await declare(declared);
    await collection.add({ a: 0, n: 3 });
    const limited = { create: { n: 1 }, update: { n: increment(1, { max: 3 }) } };
    const outcomes = await Promise.allSettled([0, 1, 2, 2, 2, 2, 3].map((a) => collection.upsert({ a }, limited)));
    const [full, one, ...others] = outcomes.map(({ value, reason }) => value?.n ?? reason.code);
    assert.deepEqual([full, one, others.pop()], ['increment_out_of_range', 1, 1]);
    assert.deepEqual(others.sort(), [1, 2, 3, 'increment_out_of_range']);
    assert.equal(await collection.count(), 4);
  });
}

test('documents that together exceed a request are all stored', async () => {
  const [, collection] = await declare({ index: 'a' });
  const options = { create: { text: 'x'.repeat(600_000) }, update: { n: 1 } };
  await Promise.all(range(4).map((a) => collection.upsert({ a }, options)));
  assert.equal(await collection.count(), 4);
});

test('a signal aborts only its own calls, and a token function sees each caller', async () => {
  const [, collection] = await declare({ index: 'a' });
  const signals = [undefined, AbortSignal.abort()];
  const outcomes = await Promise.allSettled(range(4).map((a) => collection.upsert({ a }, { ...COUNT, signal: signals[a % 2] })));
  assert.deepEqual(outcomes.map(({ value, reason }) => value?.a ?? reason.name), [0, 'AbortError', 2, 'AbortError']);
  assert.equal(await collection.count(), 2);

  const [caller, callers] = [new AsyncLocalStorage(), new Set()];
  const db = new Coracle(cluster.leader.url, { token: () => void callers.add(caller.getStore()) });
  await Promise.all(range(3).map((a) => caller.run(a, () => db.collection(collection.name).upsert({ a }, COUNT))));
  assert.deepEqual(callers, new Set(range(3)));
});
