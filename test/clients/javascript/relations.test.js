// Goal: zod models work with serial ids, migrations and joins. sdk/test_relations.py has the cases without models.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import {
  Coracle, compute, createdAt, defaultNow, gt, gtField, increment, lt, renamedFrom, serial, updatedAt, withRemoved,
} from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';

const cluster = withCluster(['--nodes=1']);
const AT = new Date('2026-03-01T11:00:00Z');
const Entry = z.object({
  id: serial(z.int()), parent: z.int().nullable(), text: z.string().default(''), due: defaultNow(z.date()),
});
const idsOf = (documents) => documents.map(({ id }) => id);

async function declare(name, model = Entry) {
  const db = new Coracle(cluster.leader.url);
  const table = db.collection(name, { model });
  assert.equal((await table.schema(model, { table: true, existing: 'fill' })).warnings, undefined);
  return [table, db];
}

test('serial ids and the default of now', async () => {
  for (const wrong of [undefined, z.string(), z.number(), z.int().default(1)]) {
    assert.throws(() => serial(wrong), /serial\(z\.int\(\)\)/);
  }
  const [entries, db] = await declare('numbered');
  const first = await entries.add(Entry.parse({ parent: null }));
  assert.ok(first.id === 1 && first.due instanceof Date);
  assert.deepEqual(await entries.addAll([{}, { id: 3 }, { id: null }]), [4, 3, 5]);
  await assert.rejects(db.transaction((tx) => tx.add(entries, {})), /await tx\.insert/);

  const inserted = await db.transaction((tx) => Promise.all(['a', 'b'].map((text) => tx.insert(entries, { text, due: AT }))));
  assert.deepEqual(inserted, await entries.getMany([6, 7]));
  await db.transaction((tx) => void tx.insert(entries, { text: 'not awaited' }));
  assert.equal((await entries.get(8)).text, 'not awaited');

  let runs = 0;
  await Promise.all(Array.from({ length: 8 }, () => db.transaction((tx) => tx.insert(entries, { parent: runs++ }))));
  assert.deepEqual([runs, await entries.count({ id: gt(8) })], [8, 8]);
});

test('a long window of serial ids keeps its order while it is written', async () => {
  const [entries, db] = await declare('long');
  await entries.addAll([1, 2, 10, 11, 12, 13].map((id) => ({ id, text: 'x'.repeat(600_000) })));
  // The write comes between two pages, so the client must place its document.
  const request = db.request.bind(db);
  db.request = async (method, path, options) => {
    if (path.includes('after=')) await entries.put(3, {});
    return request(method, path, options);
  };
  const shown = await new Promise((show, onError) => entries.live({}, show, { window: { limit: 6 }, onError }));
  await db.close();
  assert.deepEqual(idsOf(shown), [1, 2, 3, 10, 11, 12]);
});

test('a model removes and renames fields', async () => {
  const [made, updated] = [createdAt(z.date()), updatedAt(z.date())];
  const [old] = await declare('migrated', z.object({ qty: z.int(), note: z.string().nullable(), fax: z.int(), made, updated }));
  await old.put('a', { qty: 3, note: 'n', fax: 1, made: AT, updated: AT }, { timestamps: 'keep' });
  const [items, db] = await declare('migrated', withRemoved('fax', z.object({
    left: renamedFrom(['qty', 'amount'], z.int()).default(0),
    remark: renamedFrom('note', z.string()).nullable(),
    created: renamedFrom('made', made),
    updated,
  })));
  assert.deepEqual(await items.get('a'), { id: 'a', left: 3, remark: 'n', created: AT, updated: AT });
  await assert.rejects(old.patch('a', { qty: 1 }), /left/);
  await assert.rejects(db.transaction((tx) => tx.patch(items, 'a', {}, { timestamps: 'keep' })), /db\.transaction/);
});

test('joined documents have the Dates of their models', async () => {
  const [entries, db] = await declare('joined');
  const plain = db.collection('joined');
  await entries.addAll([{ text: 'oar', due: AT }, { parent: 1, due: AT }]);
  await entries.declareSearch({ text: 1 });
  const up = { one: entries, by: 'parent', fields: 'due' };
  const down = { many: 'joined', by: 'parent', fields: 'due', filter: { due: AT, id: gt(1) }, join: { up } };
  const join = { up, down, child: { first: entries, by: 'parent', fields: 'due' }, unwanted: false };
  const filter = { $has: { many: entries, by: 'parent', filter: { id: 2 } } };
  const results = [
    await plain.get(1, { join }),
    (await plain.page(filter, { match: 'oar', withScore: true, join })).documents[0].document,
    ...(await plain.paginate(filter, { join })).documents,
    ...(await db.transaction(async (tx) => [await tx.get(plain, 1, { join }), await tx.first(plain, filter, { join })])),
  ];
  const joined = { up: null, down: [{ due: AT.toJSON(), up: { due: AT } }], child: { due: AT } };
  assert.deepEqual(results, Array(5).fill({ ...(await plain.get(1)), ...joined }));
  await assert.rejects(entries.put(1, results[0]), { code: 'schema_violated' });
  await assert.rejects(entries.get(1, { join: { replies: true } }), /The join "replies" is true, but must/);
  // An unset variable must not widen a check of permissions.
  await assert.rejects(entries.count({ $has: { ...filter.$has, filter: undefined } }), TypeError);
  await assert.rejects(entries.drop({ filter: undefined }), TypeError);
});

/** Returns the members 1, 2 and 3, of whom only 1 has a booking, and the filter for those who have none. */
async function declareMembers(name) {
  const [members, db] = await declare(name, z.object({ id: serial(z.int()), level: z.int().min(0) }));
  const [bookings] = await declare(`${name}-bookings`, z.object({ member: z.int() }));
  await bookings.reference('member', members, { onDelete: 'cascade' });
  await members.addAll([{ level: 0 }, { level: 0 }, { level: 0 }]);
  await bookings.add({ member: 1 });
  return { db, members, bookings, idle: { $not: { $has: { many: bookings, by: 'member' } } } };
}

test('a patchAll() that reads first spares a member who books meanwhile', async (t) => {
  const { db, members, bookings, idle } = await declareMembers('spared');
  const request = db.request.bind(db);
  t.mock.method(db, 'request', async (method, path, options) => {
    if (path === '/v1/transactions') await bookings.put('late', { member: 2 });
    return request(method, path, options);
  });
  assert.equal(await members.patchAll(idle, { level: increment() }), 1);
  assert.deepEqual(idsOf(await members.list({ level: 1 }).toArray()), [3]);
});

test('a change with $has is refused if it begins with a change of the related documents', async () => {
  const { db, members, bookings, idle } = await declareMembers('moved');
  const both = (tx) => [tx.patchAll(bookings, { member: 1 }, { member: 2 }), tx.deleteAll(members, idle)];
  await assert.rejects(db.transaction((tx) => Promise.all(both(tx))), /would not show/);
  await assert.rejects(db.transaction((tx) => void both(tx)), /would not show/);
  assert.equal(await members.count(), 3);
});

test('compute() stores only what fits the model', async () => {
  const db = new Coracle(cluster.leader.url);
  const model = z.object({
    cents: z.int(), left: z.int().min(0), weight: z.number(), due: z.date(), note: z.string(), lasts: z.iso.duration(),
  });
  const items = db.collection('computed', { model });
  await items.put('a', { cents: 105, left: 2, weight: 0.5, due: AT, note: '', lasts: 'P2D' });
  const raised = { times: ['cents', 1.1] };
  assert.equal((await items.patch('a', { cents: compute({ round: [raised, 0] }) })).cents, 116);
  assert.equal((await items.patch('a', { cents: compute({ if: [{ due: AT }, { plus: ['cents', 'left'] }, null] }) })).cents, 118);
  const item = await items.patch('a', { weight: compute(raised) });
  assert.equal(item.weight, 129.8);

  await assert.rejects(items.patch('a', { cents: compute({ times: ['cents', 2 ** 52] }) }), { code: 'increment_out_of_range' });
  await assert.rejects(items.patch('a', { weight: compute({ if: [{ lasts: lt('P10D') }, 1, 0] }) }), /is a duration/);
  assert.throws(() => items.list({}, { compute: { x: { if: [{ lasts: lt('P10D') }, 1, 0] } } }), /is a duration/);
  for (const misspelt of [{ ifNull: ['cnets', 0] }, { if: [{ lfet: gt(0) }, 1, 0] }]) {
    await assert.rejects(items.patch('a', { weight: compute(misspelt) }), /which the model lacks/);
  }
  const lower = { left: compute({ minus: ['left', 2] }) };
  for (const changes of [{ cents: compute(raised) }, { cents: compute('weight') }, { note: compute(1) }, lower]) {
    await assert.rejects(items.patch('a', changes), /only a node evaluates/);
    await assert.rejects(items.patchAll({ left: -1 }, changes), /only a node evaluates/);
  }
  assert.deepEqual(await items.get('a'), item);

  // In a transaction, the node shows the result to the model.
  await db.transaction((tx) => tx.patch(items, 'a', lower));
  await assert.rejects(db.transaction((tx) => tx.patch(items, 'a', lower)), { code: 'schema_violated' });
  await assert.rejects(items.upsert({ id: 'a' }, { create: {}, update: { cents: compute(raised) } }), { code: 'schema_violated' });
  assert.deepEqual(await items.get('a'), { ...item, left: 0 });
});

test('concurrent transactions decide by a join', async () => {
  const [entries, db] = await declare('booked');
  const { id } = await entries.add({});
  const book = async (tx) => {
    const { taken } = await tx.get(entries, id, { onlyFields: 'id', join: { taken: { count: entries, by: 'parent' } } });
    if (taken < 3) await tx.insert(entries, { parent: id });
  };
  await Promise.all(Array.from({ length: 8 }, () => db.transaction(book)));
  assert.equal(await entries.count({ parent: id }), 3);
});

test('fields takes the names of a join, whose values keep the types of its model', async () => {
  const [entries, db] = await declare('named');
  await entries.addAll([{ id: 1, due: AT }, { id: 2, parent: 1 }]);
  const join = { up: { one: entries, by: 'parent' } };
  const [options, expected] = [{ join, fields: ['parent', 'up.due'], sort: 'up.due' }, { parent: 1, up: { due: AT } }];
  assert.deepEqual(await entries.list({ id: 2 }, options).toArray(), [expected]);
  assert.deepEqual((await entries.paginate({ id: 2 }, options)).documents, [expected]);
  const part = await db.transaction((tx) => tx.get(entries, 2, { join, onlyFields: options.fields }));
  assert.deepEqual(part, { id: 2, ...expected });

  await assert.rejects(entries.first({}, { join, fields: 'parent' }), { code: 'invalid_parameter' });
  assert.equal(await entries.count({ 'up.due': AT }, { join }), 1);
});

test('a report takes the types of each path from the model that has it', async () => {
  const Customer = z.object({ id: serial(z.int()), since: z.date(), points: z.bigint(), wait: z.iso.duration() });
  const Invoice = z.object({ id: serial(z.int()), to: z.int(), due: z.date(), cents: z.number() });
  const [[customers], [invoices]] = [await declare('payers', Customer), await declare('bills', Invoice)];
  const later = new Date(AT.getTime() + 1000);
  await customers.add({ id: 1, since: AT, points: 2n ** 60n, wait: 'P1D' });
  await invoices.addAll([{ id: 1, to: 1, due: AT, cents: 1 }, { id: 2, to: 1, due: later, cents: 2 }]);

  const join = { payer: { one: customers, by: 'to' } };
  const compute = { more: { plus: ['payer.points', 'cents', 1n] } };
  const found = await invoices.first({ 'payer.since': AT, due: gtField('payer.since') }, { join, compute });
  assert.deepEqual([found.id, found.payer.since, found.more], [2, AT, 2n ** 60n + 3n]);
  const options = { join, by: 'payer.since', max: ['payer.points', 'due'], having: { 'max.due': gt(AT) } };
  assert.deepEqual(await invoices.groups({}, options), [
    { group: { 'payer.since': AT }, count: 2, max: { 'payer.points': 2n ** 60n, due: later } },
  ]);
  const totals = { last: { max: invoices, by: 'to', of: 'due' }, usual: { avg: invoices, by: 'to', of: 'cents' } };
  assert.deepEqual(await customers.first({ last: later }, { join: totals, fields: 'id' }), { id: 1, last: later, usual: 1.5 });
  await assert.rejects(invoices.page({}, { join, sort: 'payer.wait' }), /duration/);
});
