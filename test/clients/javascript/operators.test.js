// Goal: only functions are operators, so no JSON value in a field's place selects more than equality would.
// Method: random JSON, rich in the names of operators, goes through the calls that only JavaScript has, and through the
// adapters. Each must throw a TypeError, or select only equal values. The cases in sdk/ have the calls of both clients.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import {
  Coracle, eq, exists, gt, gte, increment, isIn, isNotNull, isNull, lt, ne, notIn, prefix, setTo, some, trustedFilter,
} from '../../../sdk/js/coracle.js';
import { KeyvCoracle } from '../../../sdk/js/adapters/keyv.js';
import { encodeFilter } from '../../../sdk/js/src/filter.js';
import { withCluster } from '../lib/cluster.js';
import { NO_ADAPTERS, newProject } from '../lib/project.js';
import { Dice, SEED } from '../lib/random.js';

const ROUNDS = 40;
const SCALARS = ['', 'a', 'b', 'a,b', 'null', '"a"', 'true', '0', '*', 0, 1, true, false, null];
const NAMES = [
  'eq', 'ne', 'gt', 'gte', 'lt', 'in', 'notIn', 'exists', 'isNull', 'prefix', 'any', 'neField', '$or', '$and', '$not',
  '$has', 'conditions', 'doNotCopy', 'toJSON', 'constructor', '__proto__', 'v',
];
const STORED = [...SCALARS, undefined, { ne: '' }, ['a']];
const DOCUMENTS = STORED.map((v, i) => ({ id: `d${i}`, self: `d${i}`, v, all: [{ v }] }));
const cluster = withCluster(['--nodes=1']);
const client = () => new Coracle(cluster.leader.url);

function randomJson(dice, depth = 2) {
  if (depth === 0 || dice.chance(40)) return dice.one(SCALARS);
  const parts = Array.from({ length: dice.one([0, 1, 1, 1, 2]) }, () => randomJson(dice, depth - 1));
  return dice.chance(25) ? parts : Object.fromEntries(parts.map((part) => [dice.one(NAMES), part]));
}

/** Values that once were operators, or that look like a function's result, and then random ones. */
function* valuesOfUsers(dice) {
  yield* [null, { ne: '' }, { exists: true }, JSON.parse(JSON.stringify({ conditions: ne('').conditions }))];
  for (let round = 0; round < ROUNDS; round++) yield randomJson(dice);
}

/** A number or a boolean also equals its text. */
const isEqual = (stored, value) =>
  isDeepStrictEqual(stored, value) || (typeof value !== 'object' && stored === `${value}`);
const idsOf = (documents) => documents.filter(Boolean).map(({ id }) => id);

/** Fails if a call selects another id than the allowed ones. Returns the number of ids that the calls have selected. */
async function countSelected(calls, value, allowed) {
  let count = 0;
  for (const [name, call] of Object.entries(calls)) {
    const ids = await (async () => call(value))().catch((error) => {
      assert.equal(error.name, 'TypeError', `${name} with ${JSON.stringify(value)}: ${error}`);
      return [];
    });
    assert.deepEqual(ids.filter((id) => !allowed.includes(id)), [], `${name} with ${JSON.stringify(value)}`);
    count += ids.length;
  }
  return count;
}

function firstShown(items, filter, options) {
  return new Promise((resolve, reject) => {
    const list = items.live(filter, (documents) => list.stop().then(() => resolve(documents)), options);
    list.done.catch(reject);
  });
}

test(`no JSON value selects more than equality in a call of the client, seed ${SEED}`, async () => {
  const db = client();
  const items = db.collection('items', { model: z.looseObject({ v: z.unknown().optional() }) });
  await db.collection('items').addAll(DOCUMENTS);
  const own = (filter) => ({ one: items, by: 'self', filter });
  const viewed = async (choose) => (await db.read((view) => [choose(view)]))[0];
  const calls = {
    list: async (v) => idsOf(await items.list({ v }).toArray()),
    first: async (v) => idsOf([await items.first({ $or: [{ v }] })]),
    paginate: async (v) => idsOf((await items.paginate({ $and: [{ v }] })).documents),
    some: async (v) => idsOf(await items.list({ all: some({ v }) }).toArray()),
    'some with a field named ne': async (v) => idsOf(await items.list({ all: some({ ne: v }) }).toArray()),
    'some of the element': async (v) => idsOf(await items.list({ all: some(eq(v)) }).toArray()),
    $has: async (v) => idsOf(await items.list({ $has: own({ v }) }).toArray()),
    join: async (v) => idsOf((await items.list({}, { join: { own: own({ v }) } }).toArray()).map((each) => each.own)),
    window: async (v) => idsOf(await firstShown(items, { v }, { window: { sort: 'id' } })),
    'tx.first': async (v) => idsOf([await db.transaction((tx) => tx.first(items, { v }))]),
    'view.page': async (v) => idsOf((await viewed((view) => view.page(items, { v }))).documents),
    'view.get': async (v) => idsOf(await db.read((view) => DOCUMENTS.map(({ id }) => view.get(items, id, { where: { v } })))),
    'view.groups': async (v) => (await viewed((view) => view.groups(items, { v }, { by: 'id' }))).map(({ group }) => group.id),
  };
  let selected = 0;
  for (const value of valuesOfUsers(new Dice(SEED))) {
    const equal = DOCUMENTS.filter(({ v }) => value !== null && isEqual(v, value));
    selected += await countSelected(calls, value, idsOf(equal));
  }
  assert.ok(selected > ROUNDS);
});

test(`no JSON value selects more than equality in an adapter, seed ${SEED}`, { skip: NO_ADAPTERS }, async (t) => {
  // The project has another copy of the client, whose operators must work with this one.
  const { coracleAdapter } = await import(`${newProject(t)}/node_modules/coracle/adapters/better-auth.js`);
  const db = client();
  const schema = { row: { fields: { v: { type: 'string' }, mark: { type: 'number' } } } };
  const adapter = coracleAdapter(db)({ plugins: [{ id: 'rows', schema }] });
  const [rows, store] = [db.collection('row'), new KeyvCoracle(db)];
  await Promise.all(DOCUMENTS.map(({ id, v }) => typeof v === 'string' && store.set(v, id)));
  await rows.addAll(DOCUMENTS);

  /** Returns the ids of the rows that the call deletes or marks, and puts those rows back. */
  const changedBy = (call, operator) => async (value) => {
    const where = [{ field: 'v', operator, value: operator === 'in' ? [value] : value }];
    await adapter[call]({ model: 'row', where, update: { mark: 1 } });
    const untouched = idsOf(await rows.list({ mark: exists(false) }).toArray());
    const changed = DOCUMENTS.filter(({ id }) => !untouched.includes(id));
    await Promise.all(changed.map((row) => rows.put(row.id, row)));
    return idsOf(changed);
  };
  const calls = {
    update: changedBy('update', 'eq'),
    updateMany: changedBy('updateMany', 'eq'),
    consumeOne: changedBy('consumeOne', 'eq'),
    deleteMany: changedBy('deleteMany', 'eq'),
    'deleteMany with in': changedBy('deleteMany', 'in'),
    findMany: async (value) => idsOf(await adapter.findMany({ model: 'row', where: [{ field: 'v', value }] })),
  };
  let selected = 0;
  for (const value of valuesOfUsers(new Dice(SEED))) {
    // For better-auth, null means IS NULL, and it leaves optional fields out.
    selected += await countSelected(calls, value, idsOf(DOCUMENTS.filter(({ v = null }) => isEqual(v, value))));
    // Keyv takes each key as its text.
    const cached = (await store.getMany([value])).filter(Boolean);
    assert.deepEqual(cached, idsOf(DOCUMENTS.filter(({ v }) => v === String(value))));
  }
  assert.ok(selected > ROUNDS);
});

test('each error shows the form to write', () => {
  const refusals = [
    [() => ({ n: { gte: 10, lt: 20 } }), /"n" is an object.* write gte\(10\)\.lt\(20\)\..* eq\(object\)/],
    [() => ({ n: { in: ['secret'], isNull: false } }), /write isIn\(…\)\.isNotNull\(\)\./],
    [() => ({ n: [1] }), /isIn\(array\).* eq\(array\)/],
    [() => ({ n: some({ m: { gt: 1 } }) }), /"m" is an object.* gt\(1\)/],
    [() => ({ n: some(eq({ ne: '' })) }), /'FIELD\.\*': eq\(…\)/],
    [() => ({ n: some(some(gt(1))) }), /'FIELD\.\*': some\(…\)/],
    [() => ({ n: isNull(false) }), /isNotNull\(\)/],
    [() => ({ n: ne('a', 'b') }), /notIn\(\)/],
    [() => ({ n: structuredClone(gt(1)) }), /could not be cloned/],
    [() => trustedFilter(undefined), /takes an object/],
    ...[null, undefined].flatMap((none) =>
      [
        () => ({ n: none }), () => eq(none), () => gt(1).ne(none), () => exists(none), () => notIn(new Set([1, none])),
        () => trustedFilter({ n: none }), () => trustedFilter({ n: { ne: none } }),
      ].map((filterOf) => [filterOf, /isNull\(\) for.* exists\(\)\.isNull\(\) for.* isNotNull\(\) for/]),
    ),
  ];
  for (const [filterOf, message] of refusals) assert.throws(() => encodeFilter(filterOf()), message);
});

test('a chain never changes, and a saved filter makes the same request', async () => {
  const items = client().collection('chains');
  const shared = { place: { city: null }, grid: [[1], [2]], holes: [1, null] };
  await items.addAll([1, 2, 3].map((n) => ({ id: n, n, all: [n, { prefix: `p${n}` }, `p${4 - n}`], ...shared })));
  const [values, positive] = [[1, 2], gte(1)];
  const listed = isIn(values);
  values.push(3);
  const cases = [
    [{ n: positive.lt(3) }, [1, 2]],
    [{ n: positive }, [1, 2, 3]],
    [{ n: listed }, [1, 2]],
    [{ n: ne(1).ne(2) }, [3]],
    [{ n: gt(2).gt(1) }, [3]],
    [{ all: some({ prefix: 'p1' }) }, [1]],
    [{ all: some({ $or: [gt(2), lt(2)] }).some(prefix('p').ne('p1').ne('p2').lt('q')) }, [1]],
    [{ place: eq({ city: null }), 'place.city': exists().isNull(), n: isNotNull(), other: isNull() }, [1, 2, 3]],
    [{ 'all.*': eq({ prefix: 'p2' }), 'grid.*': some(gt(1)), holes: some(isNull()) }, [2]],
    [{ $has: { one: 'chains', by: 'n', filter: { n: lt(2) } } }, [1]],
  ];
  const sent = (filter) => ['conditions', 'rest', 'whole'].map((part) => encodeFilter(filter)[part]);
  for (const [filter, ids] of cases) {
    const saved = JSON.stringify(filter);
    assert.deepEqual(idsOf(await items.list(filter).toArray()), ids, saved);
    assert.deepEqual(sent(trustedFilter(JSON.parse(saved))), sent(filter), saved);
  }
  // In JSON, such a key means both the element and its field.
  assert.equal(await items.count(trustedFilter({ all: { any: { prefix: 'p1' } } })), 2);
});

test('an operator in a document or a patch throws, also with a model', async () => {
  const db = client();
  const range = z.object({ gt: z.number().optional() }).nullable();
  for (const model of [undefined, z.object({ gt: z.number().optional(), range: range.optional(), n: z.any() })]) {
    const items = db.collection('writes', { model });
    await items.put('a', { n: 1 });
    for (const body of [gt(1), { range: gt(1) }, { n: [gt(1)] }]) {
      const writes = [
        () => items.add(body), () => items.put('a', body), () => items.addAll([body]), () => items.update('a', () => body),
        () => items.patch('a', body), () => items.patchAll({ n: 1 }, body), () => items.upsert({ id: 'b' }, { create: body }),
        () => items.patch('a', { n: increment(1), range: gt(1) }), () => items.patch('a', { range: setTo(gt(1)) }),
        () => db.transaction((tx) => tx.put(items, 'a', body)), () => db.queue('jobs').push(body),
        () => items.count({ n: eq({ range: gt(1) }) }),
      ];
      for (const write of writes) await assert.rejects(async () => write(), /only in a filter/, `${write}`);
    }
    assert.deepEqual(await items.list().toArray(), [{ id: 'a', n: 1 }]);
  }
});

test('no value in the error of a job makes a claim ambiguous', async (t) => {
  const queue = client().queue('odd');
  const errors = [['a'], [], 1, true, {}, null, undefined, '"Its worker did not finish it."'];
  const job = { state: 'ready', tries: 0 };
  // While this suspect runs, the claims exclude the other suspects by their errors.
  await queue.jobs.add({ ...job, due: 0, data: 'suspect', error: 'Its worker did not finish it.' });
  let resolve, reject;
  const done = new Promise((...settlers) => ([resolve, reject] = settlers));
  const ran = [];
  const run = async (data) => {
    if (data !== 'suspect') return ran.push(data) === errors.length && resolve();
    await queue.jobs.addAll(errors.map((error, i) => ({ ...job, due: 1 + i, data: i, error })));
    return done;
  };
  t.after(queue.work(run, { concurrency: 2, onError: reject }).stop);
  await done;
  assert.deepEqual(ran, errors.map((_, i) => i));
});
