// Goal: the rules of a zod model hold for each write, also beside other writers, and cost a read only where they need
// one. random_models.test.js draws the models.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  Coracle, createdAt, exclude, exists, gt, include, increment, jsonPatch, lte, renamedFrom, serial, setTo, some,
} from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';
import { mini, z } from '../lib/zod.js';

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

test('a bulk update that the model must see checks all matches first, and is one change', async (t) => {
  const [ranges, raw, db] = open('bulk', Range);
  await ranges.addAll(Array.from({ length: 1100 }, (_, n) => ({ id: `r${n}`, low: 0, high: 1099 - n })));
  const error = await ranges.patchAll({ low: 0 }, { low: 1 }).catch((thrown) => thrown);
  assert.deepEqual([error.code, error.violation.id, await raw.count({ low: 0 })], ['schema_violated', 'r1099', 1100]);

  const { mock } = t.mock.method(db, 'request');
  assert.equal(await ranges.patchAll({ low: lte(0) }, { low: increment(-1) }, { timeoutSeconds: 77 }), 1100);
  const options = mock.calls.map((call) => call.arguments[2]);
  assert.ok(options.every(({ attemptSeconds }) => attemptSeconds === 77));
  assert.equal(new Set(options.flatMap(({ headers }) => headers?.Prefer.match(/change=\w+/) ?? [])).size, 1);
  assert.equal(await raw.count({ low: -1 }), 1100);

  assert.equal(await ranges.patchAll({ low: -1 }, { low: -2 }, { sort: 'high', limit: 2, expiresIn: 60 }), 2);
  assert.deepEqual((await raw.list({ low: -2 }).toArray()).map(({ high }) => high).sort(), [0, 1]);
  assert.ok((await raw.timeLeft('r1099')) <= 60);
  assert.equal(await ranges.patchAll({ low: -1 }, { low: -2 }, { limit: 0 }), 0);
  await assert.rejects(ranges.patchAll({}, { low: -2 }), { status: 400 });
});

/** Lets another client write just before the first request of `db` whose path matches. */
function writeBefore(t, db, pattern, write) {
  const request = db.request.bind(db);
  let writing;
  t.mock.method(db, 'request', async (method, path, options) => {
    if (pattern.test(`${method} ${path}`)) await (writing ??= write());
    return request(method, path, options);
  });
}

test('a bulk update reads a changed match again, and says how far it has come', async (t) => {
  const [ranges, , db] = open('overtaken', Range);
  const [, other] = open('overtaken');
  await ranges.addAll([...'abcde'].map((id) => ({ id, low: 0, high: 9 })));
  const changes = [{ id: 'a', high: 7 }, { id: 'b', low: 1 }, { id: 'd', high: 3 }];
  writeBefore(t, db, /transactions/, () => other.addAll(changes, { existing: 'merge' }));
  const { code, problem, message } = await ranges.patchAll({ low: 0 }, { low: 5 }).catch((error) => error);
  assert.deepEqual([code, problem.id, problem.changed], ['schema_violated', 'd', 2]);
  assert.match(message, /has changed 2 of 5 documents/);
  assert.deepEqual((await other.list().toArray()).map(({ low }) => low), [5, 1, 5, 0, 0]);
});

test('a transaction takes as many writes with a model as without', async () => {
  const [ranges, raw, db] = open('large', Range);
  const ids = Array.from({ length: 1000 }, (_, n) => `r${n}`);
  await raw.addAll(ids.map((id) => ({ id, low: 0, high: 0, note: id })));
  await db.transaction((tx) => ids.forEach((id) => tx.put(ranges, id, { low: 1, high: 2 })));
  await db.transaction((tx) => ids.forEach((id) => tx.patch(ranges, id, { low: 2 })));
  assert.equal(await raw.count({ low: 2, note: exists() }), 1000);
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

test('a refinement loses no id and no unknown field', async () => {
  const [ranges, raw] = open('refined', Range);
  await ranges.add({ id: 'a', low: 1, high: 2, note: 'kept' });
  for (const high of [4, 5]) await ranges.addAll([{ id: 'b', low: 3, high }], { existing: 'replace' });
  assert.deepEqual(await raw.list().toArray(), [{ id: 'a', low: 1, high: 2, note: 'kept' }, { id: 'b', low: 3, high: 5 }]);
});

test('no write reaches another document through a normalized id', async () => {
  const lowerId = (document) => ({ ...document, id: document.id.toLowerCase() });
  const row = { id: 'Ab', n: 3 };
  const upsert = [{ id: 'Ab' }, { create: { n: 3 }, update: { n: 3 } }];
  for (const model of [
    z.object({ id: z.string().toLowerCase(), n: z.int() }),
    z.object({ id: z.string(), n: z.int() }).overwrite(lowerId),
  ]) {
    const [items, raw, db] = open('spellings', model);
    for (const write of [
      () => items.add(row),
      () => items.put('Ab', row),
      () => items.update('Ab', () => row),
      () => items.patch('Ab', { n: 3 }, { create: true }),
      () => items.upsert(...upsert),
      ...['replace', 'merge'].flatMap((existing) => [
        () => items.addAll([row], { existing }),
        () => items.addAll([row], { existing, by: 'id' }),
      ]),
      () => db.transaction((tx) => tx.add(items, row)),
      () => db.transaction((tx) => tx.insert(items, row)),
      () => db.transaction((tx) => tx.put(items, 'Ab', row)),
      () => db.transaction((tx) => tx.patch(items, 'Ab', { n: 3 }, { create: true })),
      () => db.transaction((tx) => tx.upsert(items, ...upsert)),
    ]) {
      for (const isStored of [true, false]) {
        await Promise.all([raw.put('ab', { n: 2 }), isStored ? raw.put('Ab', { n: 1 }) : raw.delete('Ab')]);
        const error = await write().then(() => undefined, (thrown) => thrown);
        if (error) assert.match(error.message, /normalizes the id "Ab"|lack a normalization|in the key's "id"|already|no document/, `${write}`);
        const expected = error ? (isStored ? 1 : undefined) : 3;
        assert.deepEqual([(await raw.get('Ab'))?.n, (await raw.get('ab')).n], [expected, 2], `${write}`);
      }
    }
  }
});

test('an intersection of strict objects takes only the fields of its sides', async () => {
  const inner = z.strictObject({ n: z.int() }).optional();
  const model = z.strictObject({ a: z.int(), inner }).and(z.strictObject({ b: z.int() }));
  const [items, raw, db] = open('sides', model);
  const known = { a: 1, b: 2, inner: { n: 1 } };
  await items.put('a', known);
  for (const unknown of [{ c: 3 }, { inner: { n: 1, c: 3 } }]) {
    await assert.rejects(items.add({ ...known, ...unknown }), UNFIT);
    await assert.rejects(items.patch('a', unknown), UNFIT);
    await assert.rejects(db.transaction((tx) => tx.patch(items, 'a', unknown)), UNFIT);
  }
  await assert.rejects(items.patch('a', { inner: setTo({ n: 1, c: 3 }) }), UNFIT);

  // A newer program's fields do not stop a patch, and a loose side takes any field.
  await raw.patch('a', { c: 3, inner: { c: 3 } });
  assert.deepEqual(await items.patch('a', { inner: { n: 2 } }), { id: 'a', ...known, c: 3, inner: { n: 2, c: 3 } });
  const [loose] = open('sides', z.strictObject({ a: z.int() }).and(z.looseObject({})));
  assert.equal((await loose.add({ a: 1, c: 3 })).c, 3);
});

test("zod/mini runs an object's and an array's own rules", async () => {
  const tags = mini.array(mini.string()).check(mini.overwrite((all) => [...all].sort()), mini.maxLength(2, 'Too many'));
  const isOrdered = mini.refine(({ low, high }) => low <= high, { path: ['high'], error: 'It is too low' });
  const [items] = open('mini', mini.object({ id: mini.string(), low: mini.int(), high: mini.int(), tags }).check(isOrdered));
  const { id, ...added } = await items.add({ low: 1, high: 2, tags: ['b', 'a'], note: 'kept' });
  assert.deepEqual(added, { low: 1, high: 2, tags: ['a', 'b'], note: 'kept' });
  await assert.rejects(items.patch(id, { low: 3 }), { ...UNFIT, message: /"high" does not fit the model. It is too low/ });
  await assert.rejects(items.patch(id, { tags: ['a', 'b', 'c'] }), { ...UNFIT, message: /"tags".*Too many/ });
  const [slow] = open('mini', mini.object({}).check(mini.refine(async () => true)));
  await assert.rejects(slow.add({}), /asynchronous refinement/);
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
  const range = { takes: gt('P10D') };
  for (const call of [
    () => trips.page({}, { sort: '-takes' }), () => trips.count({ $not: range }), () => trips.deleteAll(range),
    () => trips.first({ legs: some(range) }), () => trips.first({ 'legs.takes': range.takes }),
    () => trips.groups({}, { max: 'takes' }), () => trips.live({}, assert.fail, { window: { sort: 'takes' } }),
    () => trips.changes(range), () => db.transaction((tx) => tx.list(trips, range)),
  ]) {
    await assert.rejects(async () => call(), /takes" is a duration that is stored as text/, String(call));
  }
  assert.equal(await trips.count({ takes: 'P2D' }), 1);
});

test('a transform hides no rule that comes before it', async () => {
  const lower = z.email().transform((text) => text.toLowerCase());
  const same = (value) => value;
  const BEFORE = { ...UNFIT, message: /before a transform.*model of the transform's result/ };
  for (const [field, fitting, unfit] of [
    [lower, 'a@example.org', 'a'],
    [lower.pipe(z.string()), 'a@example.org', 'a'],
    [lower.optional().pipe(z.string()), 'a@example.org', 'a'],
    [z.string().trim().transform(same), 'a', ' a'],
    [z.object({ age: z.int() }).transform(same), { age: 1 }, { age: 'abc' }],
    [z.object({ lower }).pipe(z.object({ lower: z.string() })), { lower: 'a@example.org' }, { lower: 'a' }],
    [z.string().min(1).transform(Number).refine((n) => n > 0).pipe(z.int()), 1, 0],
    [z.coerce.number().min(1).pipe(z.int()), 1, 0],
    [z.codec(z.email(), z.string(), { decode: same, encode: same }), 'a@example.org', 'a'],
  ]) {
    const [items] = open('transforms', z.object({ field }));
    assert.deepEqual((await items.put('a', { field: fitting })).field, fitting);
    await assert.rejects(items.add({ field: unfit }), BEFORE);
    await assert.rejects(items.patch('a', { field: unfit }), BEFORE);
    await items.delete('a');
  }
  await assert.rejects(open('transforms', z.object({ age: z.int().min(0) }).transform(same))[0].add({ age: 'abc' }), BEFORE);

  // The rules for a text say nothing about the Date that it becomes.
  const [days] = open('transforms', z.object({ at: z.string().length(10).transform((text) => new Date(text)).pipe(z.date()) }));
  assert.deepEqual((await days.add({ at: day(1) })).at, day(1));
});

for (const table of [false, true]) {
  const where = table ? 'in a table' : 'without a table';
  async function declare(name, model) {
    const opened = open(`${name}${table}`, model);
    if (table) await opened[0].schema(model, { table });
    return opened;
  }

  test(`null stays in a field that needs it, ${where}`, async () => {
    const note = z.string().nullable();
    const Note = z.object({ note, days: z.int().nullable().default(30), inner: z.object({ note }), other: note.optional() });
    const [notes, raw, db] = await declare('nulls', Note);
    const nulls = { note: null, days: null, inner: { note: null } };
    for (const write of [
      (patch) => notes.patch('a', patch),
      (patch) => notes.patchAll({ id: 'a' }, patch),
      (update) => notes.upsert({ id: 'a' }, { create: {}, update }),
      (patch) => notes.addAll([{ id: 'a', ...patch }], { existing: 'merge' }),
      (patch) => db.transaction((tx) => tx.patch(notes, 'a', patch)),
    ]) {
      await notes.put('a', { note: 'a', days: 5, inner: { note: 'b' }, other: 'c' });
      await write({ ...nulls, other: null });
      const expected = { id: 'a', ...nulls, ...(table && { other: null }) };
      assert.deepEqual([await raw.get('a'), await notes.update('a', (old) => old)], [expected, expected], String(write));
    }
    assert.deepEqual(await notes.put('b', { inner: {} }), { id: 'b', ...nulls, days: 30 });
    assert.equal((await notes.patch('b', jsonPatch([{ op: 'remove', path: '/note' }]))).note, null);
  });

  test(`each id has the model's form, ${where}`, async () => {
    const [keys, raw, db] = await declare('keys', z.object({ id: z.uuid(), n: z.int() }));
    await keys.index('n', { unique: true });
    for (const add of [
      () => keys.add({ n: 1 }), () => keys.addAll([{ id: crypto.randomUUID(), n: 2 }, { n: 1 }]),
      () => keys.upsert({ n: 1 }, { create: {}, update: {} }), () => db.transaction((tx) => tx.add(keys, { n: 1 })),
      () => db.transaction((tx) => tx.insert(keys, { n: 1 })),
    ]) {
      await assert.rejects(add(), /"id" does not fit.*Pass an id/, String(add));
    }
    await assert.rejects(keys.patch('a', { n: 1 }, { create: true }), UNFIT);
    assert.equal(await raw.count(), 0);

    const [numbers] = await declare('numbered', z.object({ id: z.int(), n: z.int() }));
    await numbers.put(1, { n: 1 });
    await numbers.put('2', { id: '2', n: 1 });
    await numbers.patch(3, { n: 1 }, { create: true });
    await numbers.patch(4, { n: increment(1) }, { create: true });
    await numbers.addAll([{ id: '5', n: 1 }], { existing: 'merge' });
    await db.transaction((tx) => [tx.put(numbers, 6, { n: 1 }), tx.patch(numbers, 7, { n: 1 }, { create: true })]);
    assert.deepEqual((await numbers.list().toArray()).map(({ id }) => id), [1, 2, 3, 4, 5, 6, 7]);
  });

  test(`an increment leaves a number that zod takes, ${where}`, async () => {
    const [sums, raw] = await declare('sums', z.object({ sum: z.number(), n: z.int(), inner: z.object({ n: z.int() }) }));
    const { MAX_SAFE_INTEGER: most } = Number;
    await sums.put('a', { sum: 0.1 + 0.2, n: most, inner: { n: -most } });
    assert.equal((await sums.patch('a', { sum: increment(100.1) })).sum, 100.4);
    await sums.update('a', (old) => old);
    assert.equal((await raw.get('a')).sum.text, '100.40000000000000004');
    for (const patch of [{ n: increment(1) }, { n: increment(1, { max: 2n ** 60n }) }, { inner: { n: increment(-1) } }]) {
      await assert.rejects(sums.patch('a', patch), { code: 'increment_out_of_range' });
    }
    await assert.rejects(sums.patch('b', { sum: 1, n: { increment: 1 }, inner: { n: 1 } }, { create: true }), UNFIT);
  });

  test(`a merge gives defaults only to new documents, ${where}`, async (t) => {
    const Task = z.object({ n: z.int(), key: z.uuid().default(() => crypto.randomUUID()), state: z.string().default('open') });
    const [tasks, raw, db] = await declare('merges', Task);
    const old = await tasks.put('old', { n: 1, state: 'done' });
    writeBefore(t, db, /^POST .*merges/, () => open(tasks.name)[1].put('late', { ...old, id: 'late' }));
    await tasks.addAll(['old', 'new', 'late'].map((id) => ({ id, n: 2 })).concat({ id: 'new', n: 3 }), { existing: 'merge' });
    const [late, created, merged] = await raw.list().toArray();
    assert.deepEqual([merged, late], [{ ...old, n: 2 }, { ...old, id: 'late', n: 2 }]);
    assert.deepEqual(created, { id: 'new', ...Task.parse({ n: 3, key: created.key }) });
  });
}

test('a model with a plain integer id takes the serial ids of its table', async () => {
  const fresh = () => open('counted', z.object({ id: z.int(), n: z.int() }))[0];
  await fresh().schema(z.object({ id: serial(z.int()), n: z.int() }), { table: true });
  await fresh().index('n', { unique: true });
  const ids = [(await fresh().add({ n: 1 })).id, ...(await fresh().addAll([{ n: 2 }]))];
  ids.push((await fresh().upsert({ n: 3 }, { create: {}, update: {} })).id);
  assert.deepEqual(ids, [1, 2, 3]);
});

test('a refinement sees a time in a timestamp that the leader will set', async () => {
  const Task = z.object({ created: createdAt(z.date()), due: z.date() }).refine(({ created, due }) => due > created);
  const [tasks] = open('deadlines', Task);
  await tasks.schema(Task, { table: true });
  assert.ok(Task.safeParse(await tasks.add({ due: new Date(9e12) })).success);
  await assert.rejects(tasks.add({ due: new Date(0) }), UNFIT);

  // A put keeps the stored time.
  const [logs, raw] = open('logs', z.object({ created: createdAt(z.date()), seen: z.date() }).refine(({ created, seen }) => seen < created));
  await raw.put('a', { created: new Date(2), seen: new Date(1) });
  await assert.rejects(logs.put('a', { seen: new Date(3) }), UNFIT);
  await assert.rejects(logs.update('a', () => ({ seen: new Date(3) })), UNFIT);
});

test('a patch that replaces an array keeps the unknown fields of its elements, or is refused', async () => {
  const [orders, raw, db] = open('lines', z.object({ lines: z.array(z.object({ n: z.int().min(0) })) }));
  const lines = [{ n: 1, tax: 7 }, { n: 2, tax: 19 }];
  for (const write of [
    (patch) => orders.patch('a', patch),
    (patch) => orders.patchAll({ id: 'a' }, patch),
    (patch) => orders.claim({ id: 'a' }, patch),
    (update) => orders.upsert({ id: 'a' }, { create: {}, update }),
    (patch) => orders.addAll([{ id: 'a', ...patch }], { existing: 'merge' }),
    (patch) => db.transaction((tx) => tx.patch(orders, 'a', patch)),
    (patch) => db.transaction((tx) => [tx.patch(orders, 'a', {}), tx.patch(orders, 'a', patch)], { combineWrites: true }),
  ]) {
    await raw.put('a', { lines });
    await assert.rejects(write({ lines: [{ n: 1 }, { n: 3 }] }), /would lose "lines\.\*\.tax"/, String(write));
    await write({ lines: [{ n: 2 }, { n: 1 }] });
    assert.deepEqual((await raw.get('a')).lines, [lines[1], lines[0]], String(write));
  }
});
