// Goal: the rules of a zod model hold for each write, also beside other writers, and cost a read only where they need
// one. random_models.test.js draws the models.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import * as mini from 'zod/mini';
import { Coracle, exclude, include, increment, jsonPatch, renamedFrom, setTo } from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';

const cluster = withCluster(['--nodes=1']);
const day = (n) => new Date(Date.UTC(2027, 2, n));
const UNFIT = { code: 'schema_violated', status: 422 };
const Range = z.object({ low: z.int(), high: z.int() }).refine(({ low, high }) => low <= high, 'low is above high');

function open(name, model) {
  const db = new Coracle(cluster.leader.url);
  return [db.collection(name, { model }), db.collection(name), db];
}

test('a table and its model together refuse what either one forbids', async () => {
  const Stay = z.object({ email: z.string().toLowerCase(), from: z.date().min(day(1)), to: z.date(), nights: z.int().default(1) })
    .refine(({ from, to }) => from < to, { path: ['to'], error: 'It must come after from' });
  const [stays, , db] = open('stays', Stay);
  await stays.schema(Stay, { table: true });
  await stays.index('email', { unique: true });
  const stay = { email: 'Ada@Example.org', from: day(1), to: day(2) };
  const { id, email } = await stays.add(Object.freeze(stay));
  assert.equal(email, 'ada@example.org');
  await assert.rejects(stays.add({ ...stay, email: 'ADA@example.org' }), { code: 'not_unique' });

  const error = await stays.patch(id, { from: day(3) }).catch((thrown) => thrown);
  const detail = 'The field "to" does not fit the model. It must come after from.';
  assert.deepEqual(error.violation, { id: undefined, path: '/to', rule: 'refine', detail });
  assert.ok(error.cause instanceof z.ZodError);
  await assert.rejects(stays.add({ ...stay, email: 'b', from: new Date(0) }), UNFIT);
  await assert.rejects(db.transaction((tx) => tx.patch(stays, id, { to: day(1) })), UNFIT);
  assert.equal(await stays.patchAll({ email }, { to: day(5).toISOString(), nights: null }), 1);
  assert.deepEqual(await stays.list().toArray(), [{ id, ...stay, email, to: day(5), nights: 1 }]);
});

test('the key of an upsert is normalized, and so finds its own document', async () => {
  const [users, , db] = open('users', z.object({ email: z.string().trim().toLowerCase(), visits: z.int() }));
  const visit = [{ email: ' Ada@Example.org' }, { create: { visits: 1 }, update: { visits: increment(1) } }];
  await users.upsert(...visit);
  await db.transaction((tx) => tx.upsert(users, ...visit));
  await users.index('email', { unique: true });
  await open('users', z.object({ email: z.string().trim().toLowerCase(), visits: z.int() }))[0].upsert(...visit);
  assert.deepEqual(await users.list({}, { fields: 'email,visits' }).toArray(), [{ email: 'ada@example.org', visits: 3 }]);
});

test('a write reads first only if a rule depends on the stored document', async (t) => {
  const Plain = z.object({ n: z.int(), at: z.iso.datetime().optional(), tags: z.array(z.string()).default([]) });
  const Ruled = Plain.extend({ left: z.int().min(0).default(0), name: z.string().trim().optional(), range: Range.optional() });
  const [plain, , db] = open('requests', Plain);
  const ruled = db.collection('requests', { model: Ruled });
  await ruled.put('a', { n: 1, range: { low: 1, high: 2 } });
  const { mock } = t.mock.method(db, 'request');
  for (const [call, methods] of [
    [() => ruled.add({ n: 1, name: ' a' }), 'POST'],
    [() => ruled.patch('a', { n: increment(1), tags: include('a'), name: ' b', left: 3 }), 'PATCH'],
    [() => ruled.patch('a', { left: increment(-1) }), 'GET PATCH'],
    [() => ruled.patch('a', { range: { low: 2 } }), 'GET PATCH'],
    [() => ruled.patch('a', { range: setTo({ low: 2, high: 3 }) }), 'PATCH'],
    [() => ruled.put('a', { n: 1 }), 'GET PUT'],
    [() => ruled.put('new', { n: 1 }, { ifMissing: true }), 'PUT'],
    [() => plain.put('a', { n: 1 }), 'PUT'],
    [() => plain.patch('b', { n: increment(1) }, { create: true }), 'PATCH'],
    [() => plain.upsert({ id: 'a' }, { create: { n: 1 }, update: { n: increment(1) } }), 'POST'],
    [() => plain.addAll([{ id: 'a', n: 1 }], { existing: 'replace' }), 'POST'],
  ]) {
    mock.resetCalls();
    await call();
    assert.equal(mock.calls.map((each) => each.arguments[0]).join(' '), methods, String(call));
  }
});

test('writers that each keep a rule do not break it together', async () => {
  const writers = Array.from({ length: 4 }, () => open('race', Range));
  const [[ranges]] = writers;
  await ranges.put('a', { low: 0, high: 10 });
  const results = await Promise.allSettled(writers.flatMap(([each, , db]) => [
    each.patch('a', { low: increment(1) }),
    each.patchAll({ id: 'a' }, { high: increment(-1) }),
    each.claim({ id: 'a' }, { low: increment(1) }),
    each.upsert({ id: 'a' }, { create: {}, update: { high: increment(-1) } }),
    db.transaction((tx) => tx.patch(each, 'a', { low: increment(1) })),
  ]));
  const { low, high } = await ranges.get('a');
  assert.deepEqual(results.flatMap(({ reason }) => reason?.code ?? []), Array(10).fill('schema_violated'));
  assert.equal(low, high);
});

test('a write that reads first keeps its own conditions, errors and expiry', async () => {
  const [ranges, , db] = open('conditions', Range);
  const range = { low: 1, high: 2 };
  await ranges.put('a', range, { expiresIn: 3600 });
  const { revision } = await ranges.claim({ id: 'a' }, { high: 3 });
  assert.equal(revision, (await ranges.read('a')).revision);
  const missing = { code: 'document_not_found' };
  await assert.rejects(ranges.patch('none', { low: 1 }), missing);
  await assert.rejects(ranges.put('a', range, { where: { low: 7 } }), missing);
  await assert.rejects(ranges.patch('a', { low: 9 }, { where: { low: 7 } }), missing);
  const filtered = db.transaction((tx) => tx.patch(ranges, 'a', { low: 9 }, { where: { low: 7 } }));
  await assert.rejects(filtered, (error) => error.problem.problem.code === missing.code);
  await assert.rejects(ranges.put('a', range, { ifRevision: revision - 1 }), { code: 'precondition_failed' });
  await assert.rejects(ranges.patch('a', { low: 9 }, { ifRevision: revision - 1 }), { code: 'precondition_failed' });
  await assert.rejects(ranges.patch('a', { low: 9 }, { ifRevision: revision }), UNFIT);
  await assert.rejects(ranges.patch('a', { low: increment(-5, { min: 0 }) }), { name: 'Conflict', code: 'increment_out_of_range' });
  await assert.rejects(ranges.patch('a', jsonPatch([{ op: 'move', from: '/low', path: '/other' }])), UNFIT);
  assert.equal(await ranges.claim({ id: 'none' }, { low: 1 }), undefined);
  await ranges.patch('a', { low: 0 }, { ifRevision: revision });
  assert.ok((await ranges.timeLeft('a')) <= 3600);

  // As for a schema, only the final document counts.
  await db.transaction((tx) => [tx.patch(ranges, 'a', { low: 7 }), tx.patch(ranges, 'a', { high: 8 })], { combineWrites: true });
  assert.deepEqual(await ranges.get('a'), { id: 'a', low: 7, high: 8 });
});

test('a bulk update that the model must see is one transaction', async () => {
  const [ranges, raw] = open('bulk', Range);
  await ranges.addAll(Array.from({ length: 1001 }, (_, n) => ({ low: 0, high: n })));
  await assert.rejects(ranges.patchAll({ low: 0 }, { low: -1 }), { code: 'transaction_too_large', message: /limit.*without its model/ });
  await assert.rejects(ranges.patchAll({ high: { lt: 1000 } }, { low: 1 }), UNFIT);
  assert.equal(await raw.count({ low: 0 }), 1001);
  assert.equal(await ranges.patchAll({ high: { gt: 0 } }, { low: 1 }), 1000);
});

test('a transaction takes as many writes with a model as without', async () => {
  const [ranges, raw, db] = open('large', Range);
  const ids = Array.from({ length: 1000 }, (_, n) => `r${n}`);
  await raw.addAll(ids.map((id) => ({ id, low: 0, high: 0, note: id })));
  await db.transaction((tx) => ids.forEach((id) => tx.put(ranges, id, { low: 1, high: 2 })));
  await db.transaction((tx) => ids.forEach((id) => tx.patch(ranges, id, { low: 2 })));
  assert.equal(await raw.count({ low: 2, note: { exists: true } }), 1000);
});

test('addAll() stores nothing if the model refuses a document', async () => {
  const [ranges] = open('imports', Range);
  await ranges.put('a', { low: 1, high: 5 });
  for (const [documents, existing] of [
    [[{ low: 1, high: 2 }, { low: 3, high: 2 }]],
    [[{ id: 'a', low: 4 }, { id: 'a', high: 3 }], 'merge'],
    [[{ id: 'a', low: 4 }, { id: 'new', low: 1 }], 'merge'],
  ]) {
    const { code, problem } = await ranges.addAll(documents, { existing }).catch((error) => error);
    const failures = problem.failures.map((each) => [each.index, each.code]);
    assert.deepEqual([code, problem.ids, failures], ['import_incomplete', [null, null], [[1, 'schema_violated']]]);
  }
  assert.deepEqual(await ranges.list().toArray(), [{ id: 'a', low: 1, high: 5 }]);
  await ranges.addAll([{ id: 'a', high: 9 }, { low: 0, high: 0 }, { id: 'a', low: 8 }], { existing: 'merge' });
  assert.deepEqual([await ranges.get('a'), await ranges.count()], [{ id: 'a', low: 8, high: 9 }, 2]);
});

test('unknown fields stay with their element, or the write is refused', async () => {
  const Order = z.object({ n: renamedFrom('count', z.int().min(0)), lines: z.array(z.object({ sku: z.string() })) });
  const [orders, raw] = open('orders', Order);
  const [oar, rope] = [{ sku: 'oar', tax: 7 }, { sku: 'rope', tax: 19 }];
  const linesAfter = async (change) => {
    await raw.put('a', { n: 'unreadable', count: 1, note: 'new', lines: [oar, rope] });
    const { lines, ...rest } = await orders.update('a', (old) => ({ n: 1, lines: change(old.lines) }));
    assert.deepEqual(rest, { id: 'a', n: 1, note: 'new' });
    return lines;
  };
  assert.deepEqual(await linesAfter(() => [{ sku: 'rope' }, { sku: 'peg' }, { sku: 'oar' }]), [rope, { sku: 'peg' }, oar]);
  assert.deepEqual(await linesAfter(() => [{ sku: 'rope' }]), [rope]);
  assert.deepEqual(await linesAfter(([first]) => [{ ...first, sku: 'sail' }]), [{ sku: 'sail', tax: 7 }]);
  await assert.rejects(linesAfter(() => [{ sku: 'sail' }, { sku: 'rope' }]), /would lose "lines\.\*\.tax".*without its model/);
  assert.deepEqual(await orders.put('a', { n: 2, lines: [] }), { id: 'a', n: 2, lines: [], note: 'new' });
});

test('no value is converted twice, and what cannot run is refused', async () => {
  const [prices, raw] = open('prices', z.object({
    cents: z.number().transform((euros) => euros * 100).pipe(z.int()).optional(),
    doubled: z.int().overwrite((n) => 2 * n).optional(),
    free: z.string().refine(async () => true).optional(),
    site: z.url().default(''),
    tags: z.array(z.string().toLowerCase()).optional(),
  }));
  await prices.put('a', { cents: 250, tags: ['A', 'b'] });
  assert.equal((await prices.update('a', (old) => old)).cents, 250);
  assert.deepEqual((await prices.patch('a', { tags: exclude('A') })).tags, ['b']);
  await assert.rejects(prices.patch('a', { doubled: 1 }), /"doubled" has an overwrite\(\) that changes it at each write/);
  await assert.rejects(prices.patch('a', { free: 'a' }), /"free" has an asynchronous refinement/);
  assert.deepEqual(await raw.get('a'), { id: 'a', cents: 250, site: '', tags: ['b'] });
});

test('an id obeys the model too', async () => {
  const [codes] = open('codes', z.strictObject({ id: z.string().toUpperCase().length(2) }));
  assert.equal((await codes.add({ id: 'de' })).id, 'DE');
  await assert.rejects(codes.put('fr', {}), /normalizes the id "fr" to "FR"/);
  await assert.rejects(codes.put('FRA', {}), UNFIT);
  await assert.rejects(codes.put('FR', { name: 'France' }), UNFIT);
  const [numbers] = open('numbers', z.object({ id: z.int().positive() }));
  await numbers.put('7', {});
  await assert.rejects(numbers.put(0, {}), UNFIT);
});

test('records, tuples, intersections, jobs and zod/mini obey their rules', async () => {
  const model = z.object({
    stock: z.record(z.string().min(2), z.int().min(0)).optional(),
    place: z.tuple([z.number(), z.number().max(90)]).optional(),
    both: z.object({ a: z.string().trim() }).and(z.object({ b: z.date() })).optional(),
    small: mini.optional(mini.string().check(mini.trim(), mini.maxLength(1))),
  });
  const [items, , db] = open('shapes', model);
  const fitting = { stock: { ab: 1 }, place: [1, 2], both: { a: 'a', b: day(1) }, small: 'a' };
  assert.deepEqual(await items.put('a', { ...fitting, both: { a: ' a', b: day(1) }, small: 'a ' }), { id: 'a', ...fitting });
  for (const patch of [
    { stock: { a: 1 } }, { stock: { ab: increment(-2) } }, { place: { 1: 91 } }, { place: [1, 2, 3] }, { both: { b: null } },
    { small: 'ab' },
  ]) {
    await assert.rejects(items.patch('a', patch), UNFIT, JSON.stringify(patch));
  }
  assert.deepEqual((await items.patch('a', { stock: { ab: null } })).stock, {});

  await assert.rejects(db.queue('jobs', { model: Range }).push({ low: 2, high: 1 }), UNFIT);
  await assert.rejects(db.transaction((tx) => tx.queue('jobs', { model: Range }).push({ low: 2, high: 1 })), UNFIT);
  assert.equal(await db.collection('jobs').count(), 0);
});

test('a duration that is stored as text has no order', async () => {
  const [trips, , db] = open('trips', z.object({ takes: z.iso.duration(), legs: z.array(z.object({ takes: z.iso.duration() })) }));
  await trips.add({ takes: 'P2D', legs: [] });
  const range = { takes: { gt: 'P10D' } };
  for (const call of [
    () => trips.page({}, { sort: '-takes' }), () => trips.count({ $not: range }), () => trips.deleteAll(range),
    () => trips.first({ legs: { any: range } }), () => trips.first({ 'legs.takes': range.takes }),
    () => trips.groups({}, { max: 'takes' }), () => trips.live({}, assert.fail, { window: { sort: 'takes' } }),
    () => trips.changes(range), () => db.transaction((tx) => tx.list(trips, range)),
  ]) {
    await assert.rejects(async () => call(), /takes" is a duration that is stored as text/, String(call));
  }
  assert.equal(await trips.count({ takes: 'P2D' }), 1);
});
