// Habits from other libraries get an error, and change nothing.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { Coracle, increment } from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';

const cluster = withCluster();

test('a call refuses what it would have to ignore or guess', async () => {
  const db = new Coracle(cluster.leader.url);
  const prices = db.collection('prices');
  const row = { sku: 'A1' };
  for (const [call, message] of [
    [() => prices.get('a', { expiresIn: 60 }), /"expiresIn"/],
    [() => prices.delete('a', { ifMissing: true }), /"ifMissing"/],
    [() => prices.count({}, { limit: 5 }), /"limit"/],
    [() => prices.list({}, { cursor: 'a' }), /"cursor".*paginate/],
    [() => prices.add(row, { transaction: {} }), /"transaction"/],
    [() => prices.add(row, { dryRun: true }), /"dryRun"/],
    [() => prices.add(row, { where: { n: 1 } }), /"where"/],
    [() => prices.add(row, { timestamps: 'keep' }), /"timestamps"/],
    [() => prices.put('a', row, { timestamps: false }), /must be 'keep'/],
    [() => prices.addAll([row], { onConflict: 'sku' }), /"onConflict"/],
    [() => db.transaction((tx) => tx.add(prices, row, { by: ['sku'] })), /tx\.add\(\).*"by"/],
    [() => db.transaction((tx) => tx.put(prices, 'a', row, { timestamps: 'keep' })), /pass it to db\.transaction/],
    [() => db.transaction((tx) => tx.get(prices, 'a', { signal: AbortSignal.abort() })), /one signal/],
    [() => prices.patch('a', { n: increment(undefined) }, { create: true }), /increment\(\) is undefined/],
    [() => prices.upsert(row, { update: { sold: increment(5) } }), /has update but no create/],
    [() => db.transaction((tx) => tx.upsert(prices, row, { update: { n: 1 }, create: null })), /no create/],
    [() => db.collection('prices', z.object({})), /Write \{ model \}/],
  ]) {
    await assert.rejects(async () => call(), { name: 'TypeError', message }, String(call));
  }
  assert.equal(await prices.count(), 0);
  assert.equal((await prices.patch('a', { n: increment() }, { create: true })).n, 1);
});

test('a call that selects documents refuses the options of other libraries', async () => {
  const db = new Coracle(cluster.leader.url);
  const items = db.collection('items');
  const stored = await items.put('a', { n: 1 });
  for (const [call, message] of [
    [() => items.put('a', {}, { merge: true }), /put\(\) has no option "merge"/],
    [() => db.transaction((tx) => tx.put(items, 'a', {}, { existing: 'merge' })), /tx\.put\(\).*"existing"/],
    [() => items.patch('a', { n: 2 }, { transaction: {} }), /"transaction"/],
    [() => items.delete('a', { dryRun: true }), /"dryRun"/],
    [() => items.get('a', { fields: ['name'] }), /get\(\).*"fields"/],
    [() => db.transaction((tx) => tx.get(items, 'a', { select: ['name'] })), /tx\.get\(\).*"select".*onlyFields/],
    [() => items.groups({}, { by: 'n', _count: true }), /"_count"/],
    [() => items.page({}, { startAfter: 'a' }), /"startAfter"/],
    [() => items.count({}, { math: true }), /"math".*match/],
    [() => items.page({}, { limti: 1 }), /"limti".*limit/],
  ]) {
    await assert.rejects(call, { name: 'TypeError', message });
  }
  assert.deepEqual(await items.get('a'), stored);
});

test('a misplaced filter is refused before anything is sent', async (t) => {
  const db = new Coracle(cluster.leader.url);
  const notes = db.collection('notes');
  const stored = await notes.put(7, { tenantId: 2 });
  const inTransaction = (method, ...given) => (options) => db.transaction((tx) => tx[method](notes, ...given, options));
  const inRead = (method, first) => (options) => db.read((view) => [view[method](notes, first, options)]);
  const byId = [
    ...['get', 'read', 'timeLeft', 'delete'].map((method) => (options) => notes[method](7, options)),
    ...['put', 'patch'].map((method) => (options) => notes[method](7, { n: 1 }, options)),
    (options) => notes.update(7, () => ({ n: 1 }), options),
    ...['get', 'delete'].map((method) => inTransaction(method, 7)),
    ...['put', 'patch'].map((method) => inTransaction(method, 7, { n: 1 })),
    inRead('get', 7),
  ];
  const byFilter = [
    ...['list', 'page', 'paginate', 'first', 'count', 'groups', 'explain', 'changes'].map(
      (method) => (options) => notes[method]({}, options),
    ),
    (options) => notes.live({}, () => {}, options),
    ...['list', 'first', 'count', 'groups'].map((method) => inTransaction(method, {})),
    ...['page', 'count', 'groups'].map((method) => inRead(method, {})),
  ];
  const request = t.mock.method(db, 'request');
  const expectRefusal = (call, options, message) =>
    assert.rejects(async () => call(options), { name: 'TypeError', message });

  // `token` is an option of the client, and may also be a field.
  for (const filter of [{ tenantId: 1 }, { tenantId: undefined }, { tenantId: null }, { token: 'a' }]) {
    for (const call of byId) await expectRefusal(call, filter, /wrap it in where/);
    for (const call of byFilter) await expectRefusal(call, filter, /put it into the filter/);
  }
  for (const call of byFilter) {
    for (const name of ['where', 'filter']) await expectRefusal(call, { [name]: { tenantId: 1 } }, /put it into the filter/);
  }
  assert.equal(request.mock.callCount(), 0);
  assert.deepEqual(await notes.get(7), stored);
  assert.equal(request.mock.callCount(), 1);
});
