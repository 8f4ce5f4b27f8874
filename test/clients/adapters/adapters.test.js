// The adapters for better-auth and Keyv, as a user's project imports them, against a cluster. These are the cases that
// their own suites leave out: races, indexes, odd names and values, and types.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test as anyTest } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { withCluster } from '../lib/cluster.js';
import { NO_ADAPTERS, newProject } from '../lib/project.js';

const cluster = withCluster();
const project = newProject({ after });
const EXPORTS = ['coracle', 'coracle/better-auth', 'coracle/keyv', 'better-auth/minimal', 'keyv'];
writeFileSync(join(project, 'all.mjs'), EXPORTS.map((name) => `export * from '${name}';`).join('\n'));
const { Coracle, coracleAdapter, KeyvCoracle, betterAuth, Keyv } = NO_ADAPTERS ? {} : await import(join(project, 'all.mjs'));

const test = (name, run) => anyTest(name, { timeout: 120000, skip: NO_ADAPTERS }, run);
const client = () => new Coracle([...cluster.followers, cluster.leader].map(({ url }) => url));
const times = (count, run) => Promise.all(Array.from({ length: count }, (_, i) => run(i)));
const where = (field, value, operator = 'eq', mode = 'sensitive') => [{ field, value, operator, mode }];
const ADA = { name: 'Ada', email: 'ada@example.org', password: 'a long password' };

/** Each call is a server of its own. Hashing a password in earnest would take most of the test's time. */
function newAuth(prefix, { password, ...options } = {}) {
  const plain = { hash: async (text) => text, verify: async (both) => both.hash === both.password, ...password };
  return betterAuth({
    database: coracleAdapter(client(), { prefix }),
    baseURL: 'http://localhost',
    secret: 'only for tests: 6f1c0d9e2b7a4853aa',
    logger: { disabled: true },
    emailAndPassword: { enabled: true, password: plain },
    ...options,
  });
}

/** Returns an adapter with one further model, `item`. */
function withItems(prefix, fields, { indexes, db = client(), ...options } = {}) {
  return coracleAdapter(db, { prefix })({ plugins: [{ id: 'items', schema: { item: { fields, indexes } } }], ...options });
}

async function indexesOf(prefix) {
  const all = (await client().request('GET', '/v1/indexes')).body.filter(({ collection }) => collection.startsWith(prefix));
  return all.map(({ collection, member, unique }) => `${collection} ${member}${unique ? ' unique' : ''}`).sort();
}

for (const [name, database] of Object.entries({ plain: {}, serial: { generateId: 'serial', joins: true } })) {
  test(`a sign-up that fails halfway leaves nothing: ${name}`, async () => {
    let isDown = true;
    const before = async () => assert.ok(!isDown, 'A service is down.');
    const auth = newAuth(`halfway-${name}.`, { advanced: { database }, databaseHooks: { account: { create: { before } } } });
    await assert.rejects(auth.api.signUpEmail({ body: ADA }), /service is down/);
    assert.equal(await client().collection(`halfway-${name}.user`).count(), 0);
    isDown = false;
    await auth.api.signUpEmail({ body: ADA });
    assert.equal((await auth.api.signInEmail({ body: ADA })).user.email, ADA.email);
  });

  test(`each call of a transaction sees its writes, and none stays after a failure: ${name}`, async () => {
    const fields = { n: { type: 'number', required: false }, userId: { type: 'string', references: { model: 'user', field: 'id' } } };
    const adapter = withItems(`atomic-${name}.`, fields, { advanced: { database } });
    const { id } = await adapter.create({ model: 'user', data: { name: 'Ada', email: ADA.email } });
    const [model, own] = ['item', where('userId', id)];
    await adapter.create({ model, data: { n: null, userId: id } });
    const work = async (trx) => {
      assert.equal((await trx.incrementOne({ model, where: own, increment: { n: 2 } })).n, 2);
      await trx.create({ model, data: { n: 5, userId: id } });
      assert.equal((await trx.update({ model, where: where('n', 5), update: { n: 6 } })).n, 6);
      assert.equal(await trx.updateMany({ model, where: own, update: { n: 7 } }), 2);
      assert.equal((await trx.consumeOne({ model, where: own })).n, 7);
      assert.equal(await trx.count({ model }), 1);
      await trx.delete({ model: 'user', where: where('id', id) });
      assert.deepEqual(await trx.findMany({ model }), []);
    };
    await assert.rejects(adapter.transaction((trx) => work(trx).then(() => Promise.reject(new Error('Cancelled')))), /Cancelled/);
    assert.deepEqual((await adapter.findMany({ model })).map(({ n }) => n), [null]);
    const ended = await adapter.transaction((trx) => work(trx).then(() => trx));
    assert.deepEqual([await adapter.count({ model }), await ended.count({ model: 'user' })], [0, 0]);
  });

  test(`sign up, sign in at another server, and sign out: ${name}`, async () => {
    const [one, two] = [0, 1].map(() => newAuth(`${name}.`, { advanced: { database } }));
    const { user } = await one.api.signUpEmail({ body: ADA });
    await assert.rejects(two.api.signInEmail({ body: { ...ADA, password: 'another password' } }), { statusCode: 401 });
    const response = await two.api.signInEmail({ body: { ...ADA, email: 'Ada@Example.org' }, asResponse: true });
    const headers = { cookie: response.headers.get('Set-Cookie').split(';')[0] };
    const found = await one.api.getSession({ headers });
    assert.deepEqual([found.user.id, found.user.createdAt], [user.id, user.createdAt]);
    await one.api.signOut({ headers });
    assert.equal(await two.api.getSession({ headers }), null);
    const expected = ['account accountId', 'account userId', 'session token unique', 'session userId', 'user email unique'];
    assert.deepEqual(await indexesOf(`${name}.`), expected.map((index) => `${name}.${index}`));
  });
}

test('of two sign-ups at once with one address, one succeeds', async () => {
  // better-auth hashes the password after it has found the address free. Both servers wait there for each other.
  const waiting = [];
  const hash = (text) =>
    new Promise((resolve) => waiting.push(() => resolve(text)) === 2 && waiting.forEach((go) => go()));
  const responses = await times(2, () => newAuth('race.', { password: { hash } }).api.signUpEmail({ body: ADA, asResponse: true }));
  assert.deepEqual(responses.map(({ status }) => status).sort(), [200, 422]);
  const counts = ['user', 'account', 'session'].map((model) => client().collection(`race.${model}`).count());
  assert.deepEqual(await Promise.all(counts), [1, 1, 1]);
});

test('concurrent updates, increments and consumptions are atomic', async () => {
  const adapter = withItems('atomic.', { state: { type: 'string' }, n: { type: 'number' } });
  const { id } = await adapter.create({ model: 'item', data: { state: 'new', n: null } });
  const winners = async (call, request) => (await times(8, () => adapter[call]({ model: 'item', ...request }))).filter(Boolean);
  assert.equal((await winners('update', { where: where('state', 'new'), update: { state: 'taken' } })).length, 1);
  const counted = await winners('incrementOne', { where: where('id', id), increment: { n: 1 } });
  assert.deepEqual(counted.map(({ n }) => n).sort(), [1, 2, 3, 4, 5, 6, 7, 8]);
  assert.equal((await winners('incrementOne', { where: where('n', 5, 'gt'), increment: { n: -1 } })).length, 3);
  assert.deepEqual(await winners('consumeOne', { where: where('id', id) }), [{ id, state: 'taken', n: 5 }]);
});

test('serial ids pass imported rows, and are never given twice', async () => {
  const adapter = withItems('ids.', {}, { advanced: { database: { generateId: 'serial' } } });
  const create = async () => Number((await adapter.create({ model: 'item', data: {} })).id);
  await client().collection('ids.item').addAll([{ id: 2 }, { id: 9 }]);
  assert.equal(await create(), 10);
  await adapter.delete({ model: 'item', where: where('id', '10') });
  assert.deepEqual((await times(4, create)).sort(), [11, 12, 13, 14]);
  await client().collection('ids.item').addAll([{ id: 15 }, { id: 100 }]);
  assert.equal(await create(), 101);
  assert.deepEqual((await adapter.findMany({ model: 'item', limit: 3 })).map(({ id }) => id), ['2', '9', '11']);
  assert.equal(await adapter.findOne({ model: 'item', where: where('id', 'no number') }), null);
});

test('odd names and values are data', async () => {
  const fields = { text: { type: 'string', fieldName: '$or' }, json: { type: 'json', fieldName: 'a.b/c' }, n: { type: 'number' } };
  const adapter = withItems('odd.', fields);
  const { id } = await adapter.create({ model: 'item', data: { text: 'null', json: { old: 1 }, n: 2 ** 60 } });
  await adapter.update({ model: 'item', where: where('text', 'null'), update: { json: { $set: null } } });
  assert.deepEqual(await adapter.findMany({ model: 'item' }), [{ id, text: 'null', json: { $set: null }, n: 2 ** 60 }]);
  const count = (...clause) => adapter.count({ model: 'item', where: where('text', ...clause) });
  const clauses = [[null], [{ ne: '' }], ['NU', 'starts_with'], ['NU', 'starts_with', 'insensitive'], [null, 'ne']];
  assert.deepEqual(await Promise.all(clauses.map((clause) => count(...clause))), [0, 0, 0, 1, 1]);
  await assert.rejects(count('n', 'like'), /has no operator "like"/);
  await assert.rejects(adapter.deleteMany({ model: 'item', where: where('text', undefined) }), TypeError);
  await adapter.delete({ model: 'item', where: [] });
  assert.equal(await count('null'), 1);
});

test('no bulk change is refused for a field that no row has yet, unless a stored name is one slip away', async () => {
  const optional = (type) => ({ type, required: false });
  const fields = { role: optional('string'), roles: optional('string'), n: optional('number'), at: optional('date') };
  const similar = withItems('similar.', fields);
  await similar.create({ model: 'item', data: { roles: 'a' } });
  await assert.rejects(similar.deleteMany({ model: 'item', where: where('role', null) }), /Did you mean roles/);

  const adapter = withItems('new.', { ...fields, roles: { ...fields.roles, fieldName: 'allRoles' } });
  const cases = [
    [where('role', 'admin', 'ne'), 1],
    [where('role', 'admin', 'ne', 'insensitive'), 1],
    [where('role', ['admin'], 'not_in'), 1],
    [where('role', ['admin', null], 'not_in'), 1],
    [where('role', ['admin', null], 'in'), 0],
    [where('n', 1, 'ne'), 1],
    [where('role', null), 1],
    [where('role', null, 'ne'), 0],
    [where('at', new Date(), 'lte'), 0],
    [where('id', 'other', 'ne'), 1],
  ];
  for (const [clauses, count] of cases) {
    const request = { model: 'item', where: clauses };
    assert.equal(await adapter.deleteMany(request), 0);
    await adapter.create({ model: 'item', data: { roles: 'a' } });
    assert.equal(await adapter.updateMany({ ...request, update: { roles: 'b' } }), count);
    assert.equal((await adapter.update({ ...request, update: { roles: 'c' } }))?.roles, count ? 'c' : undefined);
    assert.equal(await adapter.deleteMany(request), count);
    await adapter.deleteMany({ model: 'item', where: [] });
  }
  await new KeyvCoracle(client(), { collection: 'new.keyv' }).clear();
});

test('changes by filter are repeated when the leader fails', async (t) => {
  const db = client();
  const [adapter, store] = [withItems('lost.', { n: { type: 'number' } }, { db }), new KeyvCoracle(db, { collection: 'lost' })];
  const request = db.request.bind(db);
  let failures = [];
  t.mock.method(db, 'request', async (method, ...rest) => {
    if (method === 'GET' || failures.length === 0) return request(method, ...rest);
    throw Object.assign(new Error('The node has failed.'), failures.pop());
  });
  const stopped = { code: 'change_incomplete', problem: { problem: { code: 'not_leader', status: 503 } } };
  for (const call of ['delete', 'deleteMany', 'update', 'updateMany']) {
    await adapter.create({ model: 'item', data: { n: 1 } });
    failures = [stopped, { outcomeUnknown: true }];
    await adapter[call]({ model: 'item', where: where('n', 1), update: { n: 2 } });
    assert.equal(await adapter.count({ model: 'item', where: where('n', 1) }), 0, call);
  }
  await store.set('oar', 1);
  failures = [{ outcomeUnknown: true }];
  await store.clear();
  assert.equal(await store.has('oar'), false);
  failures = [{ outcomeUnknown: true }];
  await assert.rejects(adapter.incrementOne({ model: 'item', where: where('n', 2), increment: { n: 1 } }), /has failed/);
});

test('a deletion follows the references of the schema, children first', async (t) => {
  const to = (model, onDelete, more) => ({ type: 'string', references: { model, field: 'id', onDelete }, ...more });
  const schema = {
    club: { modelName: 'guild', fields: { name: { type: 'string' } } },
    boat: { fields: { club: to('club', undefined, { fieldName: 'club.id' }), tows: to('boat') } },
    oar: { fields: { boat: to('boat', 'cascade'), maker: to('unknown') } },
    trip: { fields: { boat: to('boat', 'set null'), club: to('guild', 'set default', { defaultValue: 'b' }) } },
    loan: { fields: { oar: to('oar', 'restrict') } },
  };
  const db = client();
  const adapter = coracleAdapter(db, { prefix: 'refs.', usePlural: true })({ plugins: [{ id: 'boats', schema }] });
  const rows = {
    guilds: [{ id: 'a', name: 'A' }, { id: 'b', name: 'B' }],
    boats: [{ id: 'a1', 'club.id': 'a', tows: 'a2' }, { id: 'a2', tows: 'a1' }, { id: 'b1', 'club.id': 'b' }],
    oars: [...Array.from({ length: 1001 }, (_, i) => ({ id: `o${i}`, boat: 'a2' })), { id: 'kept', boat: 'b1' }],
    trips: [{ id: 't', boat: 'a1', club: 'a' }],
    loans: [{ id: 'l', oar: 'o999' }],
  };
  for (const [name, all] of Object.entries(rows)) await db.collection(`refs.${name}`).addAll(all);
  const counts = () => Promise.all(['guilds', 'boats', 'oars'].map((name) => db.collection(`refs.${name}`).count()));
  const remove = (...clause) => adapter.deleteMany({ model: 'club', where: where('name', ...clause) });

  await assert.rejects(remove('A'), { code: 'row_is_referenced', message: /"l" of "refs.loans"/ });
  await db.collection('refs.loans').drop();
  for (const blank of [['', 'starts_with'], ['', 'contains'], [[], 'not_in']]) await assert.rejects(remove(...blank), { status: 400 });
  assert.deepEqual(await counts(), [2, 3, 1002]);

  const request = db.request.bind(db);
  const { mock } = t.mock.method(db, 'request', (method, path, options) =>
    method === 'DELETE' && path.includes('boats') ? Promise.reject(new Error('broken off')) : request(method, path, options));
  await assert.rejects(remove('A'), /broken off/);
  assert.deepEqual(await counts(), [2, 3, 1]);
  mock.restore();
  assert.equal(await remove('A', 'starts_with'), 1);
  assert.deepEqual(await counts(), [1, 1, 1]);
  assert.deepEqual(await db.collection('refs.trips').get('t'), { id: 't', boat: null, club: 'b' });
  await adapter.consumeOne({ model: 'club', where: where('id', 'b') });
  assert.deepEqual(await counts(), [0, 0, 0]);
});

test('a transaction needs better-auth 1.7.16', async () => {
  const { adapter } = await newAuth('version.').$context;
  const noted = globalThis[Symbol.for('better-auth:global')];
  assert.match(noted.version, /^\d+\.\d+\.\d+/); // The adapter looks for the version there.
  const installed = noted.version;
  const transactWith = (version) => {
    noted.version = version;
    return adapter.transaction(async () => 'ran').finally(() => (noted.version = installed));
  };
  for (const version of ['1.6.30', '1.7.0', '1.7.9', '1.7.15']) {
    await assert.rejects(transactWith(version), { message: new RegExp(`1.7.16 or later, but this is ${version}.*npm install`) });
  }
  for (const version of ['1.7.16', '1.7.100', '1.10.0', '2.0.0']) assert.equal(await transactWith(version), 'ran');
});

test('better-auth recognises a duplicate', async () => {
  const { isUniqueViolation } = await import('../node_modules/@better-auth/core/dist/db/errors.mjs');
  const adapter = withItems('twice.', { name: { type: 'string', unique: true } });
  const create = (data) => adapter.create({ model: 'item', data, forceAllowId: true });
  for (const name of 'ab') await create({ id: name, name });
  await assert.rejects(create({ id: 'a', name: 'c' }), isUniqueViolation);
  await assert.rejects(create({ name: 'a' }), isUniqueViolation);
  await assert.rejects(adapter.update({ model: 'item', where: where('id', 'b'), update: { name: 'a' } }), isUniqueViolation);
  await assert.rejects(adapter.updateMany({ model: 'item', where: [], update: { name: 'c' } }), isUniqueViolation);
});

test('a unique index that cannot be declared is an error, and a plain one a warning', async (t) => {
  const fieldsOf = (names, more) => Object.fromEntries([...names].map((name) => [name, { type: 'string', required: true, ...more }]));
  const create = (adapter) => adapter.create({ model: 'item', data: { a: 'x', b: 'y' } });
  const unique = (names) => ({ indexes: [{ fields: [...names], unique: true }] });
  await assert.rejects(create(withItems('wide.', fieldsOf('abcde'), unique('abcde'))), /has too many fields/);

  const [rows, pairs] = [client().collection('pairs.item'), withItems('pairs.', fieldsOf('ab'), unique('ab'))];
  await rows.addAll([1, 2].map((id) => ({ id, a: 'x', b: 'y' })));
  await assert.rejects(create(pairs), { code: 'not_unique', message: /^Cannot declare the unique index on a, b of "pairs.item"/ });
  await rows.drop();
  await create(pairs);
  await assert.rejects(create(pairs), { code: 'not_unique' });

  const warn = t.mock.method(console, 'warn', () => {});
  await create(withItems('many.', fieldsOf('abcdefghijklmnop', { index: true }), unique('ab')));
  assert.match(warn.mock.calls[0].arguments[0], /Cannot declare the index on p of "many.item"/);
  assert.ok((await indexesOf('many.')).includes('many.item a,b unique'));
});

const newKeyv = (collection, options) => new Keyv(new KeyvCoracle(client(), { collection }), { throwOnErrors: true, ...options });

async function entriesOf(keyv) {
  const entries = new Map();
  for await (const [key, value] of keyv.iterator()) entries.set(key, value);
  return entries;
}

test('Keyv: any key in any namespace', async () => {
  const long = 'x'.repeat(20000);
  const keys = ['', '.', '..', 'indexes', 'a/b?c#%', '/', '~002f', '\0\n', '\ud800', '\ud801', 'é😀', 'b:c', 'c', long, `${long}y`];
  const caches = ['', 'a', 'a:b', 'a~003ab', long].map((namespace) => newKeyv('keys', { namespace, useKeyPrefix: false }));
  const entriesFor = (n) => new Map(keys.map((key, i) => [key, [n, i]]));
  for (const [n, cache] of caches.entries()) await cache.setMany(Array.from(entriesFor(n), ([key, value]) => ({ key, value })));
  for (const [n, cache] of caches.entries()) {
    assert.deepEqual(await entriesOf(cache), entriesFor(n));
    assert.deepEqual(await cache.getMany(keys), [...entriesFor(n).values()]);
    assert.deepEqual(await Promise.all(keys.map((key) => cache.get(key))), [...entriesFor(n).values()]);
    await cache.clear();
    assert.deepEqual(await cache.hasMany(keys), keys.map(() => false));
  }
});

test('Keyv: the cluster deletes expired entries', async () => {
  const [cache, entries] = [newKeyv('ttl'), client().collection('ttl')];
  await cache.setMany([['short', 1], ['hour', 3600_000], ['ages', 1e15], ['renewed', 1]].map(([key, ttl]) => ({ key, value: 1, ttl })));
  await cache.set('renewed', 2);
  await sleep(3);
  assert.deepEqual(await cache.hasMany(['short', 'hour', 'ages', 'renewed']), [false, true, true, true]);
  const left = await entries.timeLeft('keyv:keyv:hour');
  assert.ok(left > 3400 && left < 3700, left);
  assert.equal(await entries.timeLeft('keyv:keyv:renewed'), Infinity);
  while ((await entries.count()) > 3) await sleep(100);
});

test('Keyv: bulk calls beyond one batch', async () => {
  const cache = newKeyv('bulk');
  const keys = Array.from({ length: 1100 }, (_, i) => `key${i}`);
  const entries = [{ key: 'key0', value: 'overwritten' }, ...keys.map((key, value) => ({ key, value }))];
  assert.deepEqual(await cache.setMany(entries), entries.map(() => true));
  assert.deepEqual(await cache.getMany(['none', ...keys, 'key1']), [undefined, ...keys.keys(), 1]);
  assert.equal(await cache.deleteMany(['key1', ...keys.slice(1)]), true);
  assert.equal(await cache.deleteMany(['key1']), false);
  assert.deepEqual(await entriesOf(cache), new Map([['key0', 0]]));
});

test('Keyv 6 learns of each key whether it was deleted', async () => {
  const store = new KeyvCoracle(client(), { collection: 'sixth' });
  assert.equal(store.capabilities.expires, false); // Keyv 6 reads this first.
  await store.set('a', 1);
  assert.deepEqual(await store.deleteMany(['none', 'a']), [false, true]);
});

test('Keyv: each error is reported or thrown, once', async () => {
  const cache = newKeyv('no such name', { throwOnErrors: false });
  const statuses = [];
  const note = ({ status }) => statuses.push(status);
  cache.on('error', note);
  for (const [call, key] of Object.entries({ get: 'a', getMany: ['a'], has: 'a', set: 'a', delete: 'a', clear: '' })) {
    await cache[call](key).catch(note);
    assert.deepEqual(statuses.splice(0), [400], call);
  }
});

test('wrong arguments are refused', () => {
  assert.throws(() => coracleAdapter('db1:8001'), /needs a client/);
  assert.throws(() => coracleAdapter(client(), { transaction: true }), /has no option "transaction"/);
  assert.throws(() => new KeyvCoracle('db1:8001'), /needs a client/);
  assert.throws(() => new KeyvCoracle(client(), { ttl: 5 }), /has no option "ttl"/);
});

test('the types fit those of better-auth and Keyv, and the sources fit them too', () => {
  const here = (path) => fileURLToPath(new URL(path, import.meta.url));
  cpSync(here('types.ts'), join(project, 'types.mts'));
  // tsc checks no JavaScript in node_modules.
  cpSync(here('../../../sdk/js'), join(project, 'sdk'), { recursive: true });
  const files = ['types.mts', 'sdk/adapters/better-auth.js', 'sdk/adapters/keyv.js'];
  const compilerOptions = { module: 'nodenext', skipLibCheck: true };
  const settings = { extends: here('../console/tsconfig.json'), compilerOptions, include: [], files };
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify(settings));
  execFileSync(here('../node_modules/.bin/tsc'), ['--project', project], { stdio: ['ignore', process.stderr, 'inherit'] });
});
