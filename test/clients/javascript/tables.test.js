// Goal: every call of the JavaScript client works on a table, and obeys the collection's model. The client has a token
// that is limited to its collections. A proxy loses responses.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, request as forward } from 'node:http';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { z } from 'zod';
import {
  Coracle, createdAt, exists, gt, increment, isIn, isNotNull, isNull, ne, notIn, updatedAt,
} from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';
import { NO_ADAPTERS, newProject, runNode } from '../lib/project.js';

const cluster = withCluster();
const LIMIT = { timeout: 60000 };
const [AT, WITH_OFFSET] = [new Date('2026-03-01T11:00:00Z'), '2026-03-01T12:00:00+01:00'];
const TIMESTAMPS = { created: createdAt(z.date()), updated: updatedAt(z.date()) };
const Task = z.object({
  key: z.string().default(randomUUID),
  state: z.enum(['open', 'done']).default('open'),
  rank: z.literal([1, 2]).default(1),
  colour: z.enum(['red', 'blue']).nullable(),
  points: z.int().default(10),
  due: z.date().nullable(),
  title: z.string().optional(),
  steps: z.array(z.object({ at: z.date() })).default([]),
  ...TIMESTAMPS,
});
let token;

async function connect(t, url = cluster.leader.url) {
  const body = { name: 'limited', may: 'write', collections: ['t-*', 'locks'] };
  token ??= (await new Coracle(cluster.leader.url).request('POST', '/v1/tokens', { body, retry: 'never' })).body.token;
  const db = new Coracle(url, { token });
  t.after(() => db.close());
  return db;
}

async function declare(db, name, model = Task) {
  const collection = db.collection(name, { model });
  await collection.schema(model, { table: true });
  return collection;
}

async function until(check) {
  while (!(await check())) await sleep(10);
}

const firstShown = (collection, options) => new Promise((show) => collection.live({}, show, options));

/** After lose(meanwhile), the next successful response is dropped, once `meanwhile` has run. */
async function lossyProxy(t) {
  let pending;
  const proxy = { lose: (meanwhile = () => {}) => (pending = meanwhile), refusesReads: false };
  const server = createServer((request, response) => {
    const { method, headers, url } = request;
    if (proxy.refusesReads && url === '/v1/reads') return response.writeHead(403).end();
    request.pipe(forward(cluster.leader.url + url, { method, headers }, async (reply) => {
      if (!pending || reply.statusCode >= 300) return reply.pipe(response.writeHead(reply.statusCode, reply.headers));
      const meanwhile = pending;
      pending = undefined;
      await once(reply.resume(), 'end');
      await meanwhile();
      response.destroy();
    }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  return Object.assign(proxy, { url: `http://127.0.0.1:${server.address().port}` });
}

test('every call that returns a document returns its Dates', LIMIT, async (t) => {
  const db = await connect(t);
  const [tasks, links] = [await declare(db, 't-dates'), db.collection('t-links')];
  await tasks.declareSearch({ state: 1 });
  await links.put('l', { one: 'a', many: ['none', 'a'] });
  const given = { due: WITH_OFFSET, steps: [{ at: AT }], title: AT.toISOString() };
  const expand = { one: tasks, 'many.*': tasks };
  for (const call of [
    () => tasks.add({ id: 'a', ...given }),
    () => tasks.put('a', given),
    () => tasks.patch('a', { points: increment(1) }),
    () => tasks.update('a', (old) => ({ ...old, points: old.due.getUTCHours() })),
    () => tasks.get('a'),
    () => tasks.first({}, { fields: ['due', 'steps.*.at', 'title'] }),
    async () => (await tasks.read('a')).document,
    async () => (await tasks.getMany(['none', 'a']))[1],
    async () => (await tasks.list().toArray())[0],
    async () => (await tasks.page({}, { match: 'open', withScore: true })).documents[0].document,
    async () => (await tasks.page({}, { match: '', withScore: true })).documents[0].document,
    async () => (await tasks.paginate()).documents[0],
    async () => (await tasks.claim({ state: 'open' }, { state: 'done' })).document,
    async () => (await tasks.get('a', { expand: { key: links } })).document,
    async () => (await links.get('l', { expand })).expanded.one,
    async () => (await links.first({}, { expand })).expanded['many.*'][1],
    async () => (await tasks.changes({}, { since: 0 }).next()).value.changes.at(-1).document,
    async () => (await firstShown(tasks))[0],
    async () => (await firstShown(tasks, { window: { sort: 'due', limit: 1 } }))[0],
    async () => (await db.read((view) => [view.get(tasks, 'a')]))[0],
    async () => (await db.read((view) => [view.page(tasks)]))[0].documents[0],
    () => db.transaction((tx) => tx.get(tasks, 'a')),
    () => db.transaction((tx) => tx.first(tasks, {}, { onlyFields: ['due', 'steps.*.at', 'title'] })),
    () => db.transaction(async (tx) => (await tx.getMany(tasks, ['a']))[0]),
    () => db.transaction((tx) => tx.get(tasks, tx.add(tasks, given))),
  ]) {
    const { due, steps, title } = await call();
    assert.deepEqual({ due, steps, title }, { ...given, due: AT }, `${call}`);
  }
  assert.deepEqual(await tasks.groups({ id: 'a' }, { by: ['due', 'title'], min: '/due', max: 'steps.0.at' }), [
    { group: { due: AT, title: given.title }, count: 1, min: { '/due': AT }, max: { 'steps.0.at': AT } },
  ]);
  assert.deepEqual((await tasks.groups({}, { by: 'due:10' }))[0].group, { due: '2026-03-01' });
  const both = await db.transaction((tx) => Promise.all([tx.get(tasks, 'a'), tx.get(tasks.name, 'a')]));
  assert.deepEqual(both.map(({ due }) => due), [AT, given.title]);
});

test('writes get computed defaults, but keep their ids, their arguments and merged values', LIMIT, async (t) => {
  const db = await connect(t);
  const tasks = await declare(db, 't-defaults', Task.extend({ id: z.string().default(() => `made-${randomUUID()}`) }));
  const empty = Object.freeze({});
  const made = [(await tasks.add({ id: null })).id, ...(await tasks.addAll([empty, { created: AT }]))];
  made.push(await db.transaction((tx) => tx.add(tasks, empty)));
  await db.transaction((tx) => tx.put(tasks, 'a', empty));
  const { key } = await tasks.put('b', { points: 3 });
  await tasks.addAll([{ id: 'b', title: 'merged' }], { existing: 'merge' });
  const all = await tasks.getMany([...made, 'a', 'b']);
  assert.ok(made.every((id) => id.startsWith('made-')) && all.every(({ created }) => created instanceof Date));
  assert.equal(new Set(all.map((task) => task.key)).size, 6);
  assert.deepEqual([all[2].created, all[5].key, all[5].points], [AT, key, 3]);
  assert.match((await tasks.addAll([empty], { existing: 'merge' }))[0], /^made-/);
  assert.throws(() => db.collection('t-defaults', { model: {} }), /must be a schema of zod/);
});

test('a transaction reads its own writes with timestamps', LIMIT, async (t) => {
  const db = await connect(t);
  const tasks = await declare(db, 't-own');
  const { points, due, created } = await db.transaction((tx) => {
    tx.put(tasks, 'a', {});
    tx.patch(tasks, 'a', { points: increment(1) });
    return tx.get(tasks, 'a');
  }, { combineWrites: true });
  assert.deepEqual([points, due, created instanceof Date], [11, null, true]);
});

test('a union gets the defaults and Dates of its own alternative', LIMIT, async (t) => {
  const model = z.object({
    tagged: z.array(z.discriminatedUnion('kind', [
      z.object({ kind: z.literal('text'), value: z.string(), size: z.int().default(1) }),
      z.object({ kind: z.literal('time'), value: z.date(), zone: z.string().default('UTC') }),
    ])),
    plain: z.union([z.object({ at: z.string(), by: z.string(), n: z.int().default(1) }), z.object({ at: z.date() })]),
    until: z.record(z.string(), z.literal('never').or(z.date())),
  });
  const [text, time] = [{ kind: 'text', value: AT.toISOString() }, { kind: 'time', value: AT }];
  const given = { id: 'a', tagged: [text, time], plain: { at: AT }, until: { a: 'never', b: AT } };
  const stored = await (await declare(await connect(t), 't-unions', model)).add(given);
  assert.deepEqual(stored, { ...given, tagged: [{ ...text, size: 1 }, { ...time, zone: 'UTC' }] });
});

test('update() and patches keep null, the time of creation and the time to live', LIMIT, async (t) => {
  const tasks = await declare(await connect(t), 't-updates');
  await tasks.put('a', { created: AT, colour: 'red', due: AT, state: 'done' }, { expiresIn: 3600 });
  await tasks.put('brief', {}, { expiresIn: 1 });
  await Promise.all([1, 2, 3].map(() => tasks.update('a', ({ created, ...old }) => ({ ...old, points: old.points + 1 }))));
  await tasks.patch('a', { colour: null, state: null });
  const { colour, due, state, points, created } = await tasks.patch('a', { due: null, points: increment(1) });
  assert.deepEqual([colour, due, state, points, created], [null, null, 'open', 14, AT]);
  assert.ok((await tasks.timeLeft('a')) < 4000);
  await until(async () => !(await tasks.get('brief')));
});

test('right filters on enums pass in each form that the client sends, and wrong ones are refused', LIMIT, async (t) => {
  const db = await connect(t);
  const tasks = await declare(db, 't-filters');
  await tasks.addAll([{}, { colour: 'red', rank: 2 }]);
  for (const filter of [
    { rank: 1 }, { rank: ne(1) }, { rank: isIn([2]) }, { rank: notIn([2]) }, { rank: gt(1) },
    { colour: isNull() }, { colour: isNotNull() }, { $or: [{ colour: exists().isNull() }, { colour: 'blue' }] },
  ]) {
    for (const form of [filter, { $and: [filter] }, { $or: [filter] }, { $not: filter }]) {
      const counts = await Promise.all([tasks.count(form), db.transaction((tx) => tx.count(tasks, form))]).catch(String);
      assert.deepEqual([form, counts], [form, [1, 1]]);
    }
  }
  await assert.rejects(tasks.deleteAll({ state: ne('opne') }), { code: 'invalid_field' });
  await assert.rejects(tasks.count({ $not: { rank: 3 } }), { code: 'invalid_field' });
  await assert.rejects(tasks.live({ state: 'opne' }, assert.fail).done, { code: 'invalid_field' });
  assert.equal(await tasks.count(), 2);
});

test('live lists follow nulls, defaults and a filling', LIMIT, async (t) => {
  const db = await connect(t);
  const tasks = await declare(db, 't-live');
  await tasks.put('a', { colour: 'red', rank: 2 });
  const shown = [undefined, undefined];
  [{ colour: isNull() }, { rank: 1 }].forEach((filter, i) => tasks.live(filter, (documents) => (shown[i] = documents)));
  await until(() => shown.every((documents) => documents?.length === 0));
  const { updated } = await tasks.patch('a', { colour: null, rank: null });
  await until(() => shown.every((documents) => documents.length === 1));
  const wider = Task.extend({ paid: z.boolean().default(false) });
  await assert.rejects(tasks.schema(wider), { code: 'documents_need_filling' });
  assert.equal((await tasks.schema(wider, { existing: 'fill' })).filled, 1);
  await until(() => shown.every(([task]) => task?.paid === false));
  assert.deepEqual(shown[0][0].updated, updated);
});

test('old documents need nullable timestamps', LIMIT, async (t) => {
  const model = z.object({ created: createdAt(z.date().nullable()) });
  const notes = (await connect(t)).collection('t-old', { model });
  await notes.put('old', {});
  const options = { table: true, existing: 'fill' };
  await assert.rejects(notes.schema(z.object(TIMESTAMPS), options), /nullable/);
  await notes.schema(model, options);
  await notes.addAll([{ id: 'new' }]);
  const [old, added] = await notes.getMany(['old', 'new']);
  assert.deepEqual([old.created, added.created instanceof Date], [null, true]);
});

test('nullable and optional timestamps fit old documents, and parse() invents none', LIMIT, async (t) => {
  const db = await connect(t);
  for (const [i, [created, unknown]] of [
    [createdAt(z.date().nullable()), null], [createdAt(z.iso.datetime()).nullable(), null],
    [createdAt(z.date().optional())], [createdAt(z.iso.datetime().nullish())], [createdAt(z.date()).optional()],
  ].entries()) {
    const model = z.object({ n: z.int(), created, updated: updatedAt(z.date().optional()) });
    const notes = db.collection(`t-parsed-${i}`, { model });
    await notes.put('a', { n: 1 });
    await notes.schema(model, { table: true, existing: 'fill' });
    assert.equal((await notes.update('a', (old) => model.parse({ ...old, n: 2 }))).created, unknown);
    assert.equal((await notes.put('a', model.parse({ n: 3 }))).created, unknown);
    const added = await notes.add(model.parse({ n: 4 }));
    assert.deepEqual(new Date(added.created), added.updated);
  }
});

test('a new field with a withheld default is named, and both remedies work', LIMIT, async (t) => {
  t.mock.method(console, 'warn', () => {});
  const db = await connect(t);
  const [api, key] = [z.string().default('2023-10-16'), z.uuid().default(randomUUID)];
  const modelWith = (fields) => z.object({ lines: z.array(z.object(fields)) });
  const orders = db.collection('t-withheld', { model: modelWith({ api, key }) });
  await db.collection(orders.name).put('a', { lines: [{}, {}] });
  const fill = (fields, dryRun) => orders.schema(modelWith(fields), { table: true, existing: 'fill', dryRun });
  const refusal = { name: 'Conflict', status: 409, code: 'documents_violate_schema' };
  await assert.rejects(fill({ api }), { ...refusal, message: /"lines\.\*\.api".*withheld.*\.meta\(/ });
  await assert.rejects(fill({ n: z.int(), key: key.optional() }), { ...refusal, message: /needs a default/ });
  assert.match((await fill({ key }, true)).warnings[0], /"lines\.\*\.key".*withheld.*\.optional\(/);
  const constant = api.meta({ default: '2023-10-16' });
  await fill({ api: constant, key: key.optional() });
  assert.deepEqual((await orders.get('a')).lines[0], { api: '2023-10-16' });
  for await (const { id } of orders.list()) await orders.update(id, (old) => old);
  await fill({ api: constant, key });
  assert.equal(new Set((await orders.get('a')).lines.map((line) => line.key)).size, 2);
});

test("an older program's update() keeps a new field", LIMIT, async (t) => {
  const db = await connect(t);
  const Old = z.object({ n: z.int(), lines: z.array(z.object({})) });
  await declare(db, 't-older', Old.extend({ lines: z.array(z.object({ tax: z.int().default(0) })) }));
  const orders = db.collection('t-older', { model: Old });
  await orders.put('a', { n: 1, lines: [{ tax: 9 }] });
  const { lines } = await orders.update('a', (old) => ({ ...old, ...Old.pick({ n: true }).parse({ n: 2 }) }));
  assert.deepEqual(lines, [{ tax: 9 }]);
  assert.deepEqual((await orders.update('a', (old) => Old.parse(old))).lines, [{ tax: 9 }]);
});

const Mail = z.object({ at: z.date(), key: z.string().default(randomUUID) });
for (const [name, model] of Object.entries({
  loose: z.looseObject({ data: Mail, ...TIMESTAMPS }),
  whole: z.object({
    data: Mail, state: z.enum(['ready', 'running', 'failed']), due: z.int(), tries: z.int(),
    worker: z.string().nullable(), error: z.string().nullable(), ...TIMESTAMPS,
  }),
})) {
  test(`jobs in a ${name} table fail, are retried, and finish`, LIMIT, async (t) => {
    const db = await connect(t);
    const [jobs, results] = [await declare(db, `t-${name}`, model), await declare(db, `t-${name}-results`)];
    const queue = db.queue(jobs.name, { model: Mail });
    await queue.push({ at: AT }, { id: 'a' });
    await db.transaction((tx) => tx.queue(jobs.name, { model: Mail }).push({ at: AT }, { id: 'b' }));
    // Its last try was abandoned, so it must not run again.
    await jobs.put('spent', { data: { at: AT }, state: 'ready', due: 0, tries: 1 });
    const runs = [];
    let isBroken = true;
    queue.work((data, job) => {
      runs.push([job.id, data.at]);
      if (isBroken) throw new Error('The mail server is down.');
      return job.finish((tx) => tx.add(results, { due: data.at }));
    }, { tries: 1, onError: () => {} });
    await until(async () => (await jobs.count({ state: 'failed' })) === 3);
    assert.deepEqual(runs, [['a', AT], ['b', AT]]);
    isBroken = false;
    assert.deepEqual([await queue.retry('a'), await queue.retryAll()], [true, 2]);
    await until(async () => (await jobs.count()) === 0);
    assert.equal(await results.count({ due: AT }), 3);
  });
}

test('locks in a table exclude each other, and are released', LIMIT, async (t) => {
  const db = await connect(t);
  const locks = await declare(db, 'locks', z.object({ holder: z.string(), note: z.string().nullable(), ...TIMESTAMPS }));
  await db.lock('report', {}, async (lock) => {
    await db.transaction((tx) => tx.holding(lock));
    await assert.rejects(db.lock('report', { waitSeconds: 0 }, assert.fail), { code: 'lock_held' });
  });
  assert.equal(await locks.count(), 0);
});

test('the adapters work on tables', { ...LIMIT, skip: NO_ADAPTERS }, async (t) => {
  const db = await connect(t);
  await declare(db, 't-cache', z.object({ key: z.string(), value: z.unknown(), expires: z.int().nullable(), ...TIMESTAMPS }));
  const users = await declare(db, 't-user', z.object({
    name: z.string(), email: z.email(), emailVerified: z.boolean().default(false), image: z.string().nullable(),
    plan: z.enum(['free', 'paid']).default('free'), createdAt: createdAt(z.date()), updatedAt: updatedAt(z.date()),
  }));
  const printed = await runNode(t, newProject(t), `
    import { Coracle } from 'coracle';
    import { coracleAdapter } from 'coracle/better-auth';
    import { KeyvCoracle } from 'coracle/keyv';
    const db = new Coracle('${cluster.leader.url}', { token: '${token}' });
    const cache = new KeyvCoracle(db, { collection: 't-cache' });
    await cache.setMany([{ key: 'a', value: 1 }, { key: 'b', value: 2, ttl: 3600000 }]);
    console.log(await cache.getMany(['a', 'b']), await cache.has('a'));
    const [adapter, model] = [coracleAdapter(db, { prefix: 't-' })({}), 'user'];
    for (const name of ['ada', 'bo']) await adapter.create({ model, data: { name, email: name + '@example.org', image: 'x' } });
    const ada = await adapter.update({ model, where: [{ field: 'name', value: 'ada' }], update: { image: null } });
    const deleted = await adapter.deleteMany({ model, where: [{ field: 'image', operator: 'ne', value: null }] });
    console.log(ada.image, ada.updatedAt instanceof Date, deleted);`);
  assert.equal(printed, '[ 1, 2 ] true\nnull true 1\n');
  assert.deepEqual(await users.list({}, { fields: ['name', 'plan'] }).toArray(), [{ name: 'ada', plan: 'free' }]);
});

test('after a lost response, add() and put() return their own complete document', LIMIT, async (t) => {
  const [db, proxy] = [await connect(t), await lossyProxy(t)];
  const direct = db.collection((await declare(db, 't-replays')).name);
  const lossy = await connect(t, proxy.url);
  const [tasks, given] = [lossy.collection(direct.name), { key: 'k', due: WITH_OFFSET }];
  for (const write of [() => tasks.add(given), () => tasks.add({ id: 'a/b', ...given }), () => tasks.put('c', given)]) {
    for (const change of [undefined, (id) => direct.patch(id, { points: 0 }), (id) => direct.delete(id)]) {
      let stored;
      proxy.lose(async () => {
        stored = await direct.first({});
        await change?.(stored.id);
      });
      assert.deepEqual(await write(), stored);
      await direct.delete(stored.id);
    }
  }
  const strict = lossy.collection('t-strict');
  await strict.schema(z.object({ due: z.date() }), { strict: true });
  proxy.lose(() => db.collection(strict.name).delete('a'));
  assert.deepEqual(await strict.put('a', { due: WITH_OFFSET }), { id: 'a', due: AT.toISOString() });
  // The replay of a put that keeps a time to live has no body once the document is gone, so the client needs a read.
  proxy.lose(async () => {
    await direct.delete('d');
    proxy.refusesReads = true;
  });
  await assert.rejects(tasks.put('d', given, { expiresIn: 3600, renew: false }), { code: 'outcome_unknown', message: /was written/ });
  proxy.lose(() => {});
  assert.deepEqual(await strict.put('b', { due: AT }), { id: 'b', due: AT.toISOString() });
  proxy.lose(() => {});
  assert.deepEqual(await lossy.collection('t-plain').put('d', given), { id: 'd', ...given });
});

test('after a lost response, addAll() tells its own documents from others', LIMIT, async (t) => {
  const proxy = await lossyProxy(t);
  const tasks = await declare(await connect(t, proxy.url), 't-imports');
  await tasks.put('other', { key: 'k', points: 1 });
  proxy.lose();
  const error = await tasks.addAll([{ id: 'own', due: WITH_OFFSET }, { id: 'other', key: 'k' }]).catch((thrown) => thrown);
  assert.deepEqual([error.code, error.problem.ids], ['import_incomplete', ['own', null]]);
});

test("the manual's file of declarations is deployed by its command", LIMIT, async (t) => {
  const page = readFileSync(new URL('../../../docs/clients.md', import.meta.url), 'utf8');
  const [, model] = /^## Models in JavaScript[^]*?^```js\n([^]*?)^const kayaks/m.exec(page);
  const [, lines, command] = /^## Deploying a model[^]*?^```js\n([^]*?)^```[^]*?^ {4}coracle (.*)/m.exec(page);
  const cwd = newProject(t);
  await runNode(t, cwd, model + lines);
  await promisify(execFile)(process.env.CORACLE_BIN, [...command.split(' '), '--node', cluster.leader.url], { cwd });
  const { seats, created } = await new Coracle(cluster.leader.url).collection('kayaks').add({ price: 1 });
  assert.deepEqual([seats, typeof created], [1, 'string']);
});

test('a Date that a model has read keeps its microseconds, and a model must name them', LIMIT, async (t) => {
  const db = await connect(t);
  const exact = '2026-02-01T00:00:00.123456Z';
  const modelWith = (meta) => z.object({ at: z.date().meta(meta), n: z.int().min(0) });
  const events = await declare(db, 't-microseconds', modelWith({ 'x-digits': 6 }));
  const raw = db.collection('t-microseconds');
  await raw.put('a', { at: exact, n: 0 });
  const { at } = await events.get('a');
  const writes = [
    async () => events.put('a', await events.get('a')),
    () => events.update('a', (old) => ({ ...old, n: 1 })),
    () => events.patch('a', { at }),
    () => events.addAll([{ id: 'a', at, n: 2 }], { existing: 'replace' }),
    () => db.transaction(async (tx) => tx.put(events, 'a', await tx.get(events, 'a'))),
  ];
  for (const write of writes) {
    await write();
    assert.equal((await raw.get('a')).at, exact);
  }
  assert.deepEqual([await events.count({ at }), await events.count({ at: gt(at) })], [1, 0]);
  at.setUTCFullYear(2027);
  await events.put('b', { at, n: 0 });
  assert.equal((await raw.get('b')).at, '2027-02-01T00:00:00.123000Z');

  await assert.rejects(events.schema(modelWith({}), { table: true, existing: 'fill' }), /keeps microseconds in "at"/);
  await events.schema(modelWith({ 'x-digits': 3 }), { formats: false, existing: 'fill' });
  assert.equal((await raw.get('a')).at, '2026-02-01T00:00:00.123Z');
});
