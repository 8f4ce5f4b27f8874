// Habits from other libraries get an error or a warning that names the right call.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Coracle, increment } from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';

const cluster = withCluster();

/** Runs each call twice. It must warn once if it has a pattern, and otherwise never. */
async function expectWarnings(t, cases) {
  const warnings = [];
  t.mock.method(console, 'warn', (text) => warnings.push(text));
  for (const [call, pattern] of cases) {
    await call();
    await call();
    assert.equal(warnings.length, pattern ? 1 : 0, String(call));
    if (pattern) assert.match(warnings.pop(), pattern);
  }
}

test('an option that is ignored gets a warning if it would change the result', async (t) => {
  const db = new Coracle(cluster.leader.url);
  const users = db.collection('users');
  await expectWarnings(t, [
    [() => users.get('a', { expiresIn: 60, create: true })],
    [() => users.add({}, { transaction: undefined, label: 'mine' })],
    [() => users.count({}, { sort: 'n', limit: 5, fields: 'id' })],
    [() => users.page({}, { cursor: 'a' }), /"cursor".*paginate/],
    [() => users.add({}, { transaction: {} }), /"transaction".*tx\.put/],
    [() => users.add({}, { where: { n: 1 } }), /add\(\).*"where".*upsert/],
  ]);
});

test('an add by a key stores another document, and its warning names upsert', async (t) => {
  const db = new Coracle(cluster.leader.url);
  const prices = db.collection('prices');
  const row = { sku: 'A1' };
  await expectWarnings(t, [
    [() => prices.addAll([row], { by: undefined, existing: 'merge' })],
    [() => prices.addAll([row], { by: 'sku', existing: 'merge' }), /addAll\(\) ignores the option "by".*upsert\(\)/],
    [() => prices.add(row, { onConflict: 'sku' }), /add\(\).*"onConflict".*upsert\(\)/],
    [() => db.transaction((tx) => tx.add(prices, row, { by: ['sku'] })), /tx\.add\(\).*upsert\(\)/],
    [() => db.transaction((tx) => tx.insert(prices, row, { by: 'sku' })), /tx\.insert\(\).*upsert\(\)/],
  ]);
  assert.equal(await prices.count(row), 10);
});

test('a program that turns warnings into errors gets them before anything is written', async (t) => {
  const settings = new Coracle(cluster.leader.url).collection('settings');
  t.mock.method(console, 'warn', (text) => assert.fail(text));
  await assert.rejects(settings.upsert({ user: 'ada' }, { update: { theme: 'dark' } }), /has update but no create/);
  await assert.rejects(settings.add({ user: 'ada' }, { by: 'user' }), /ignores the option "by"/);
  assert.equal(await settings.count(), 0);
});

test('a change that is not what it seems gets a warning', async (t) => {
  const counters = new Coracle(cluster.leader.url).collection('counters');
  const patch = (changes) => counters.patch('a', changes, { create: true });
  await expectWarnings(t, [
    [() => patch({ n: increment() })],
    [() => patch({ increment: 1 })],
    [() => patch({ slider: { increment: 1, max: 9 }, label: { decrement: 'Less' } })],
    [() => patch({ n: increment(undefined) }), /increment\(undefined\) adds 1/],
    [() => patch({ a: { decrement: 1 } }), /\{ decrement: n \}.*increment\(-n\)/],
    [() => patch({ b: { c: { $inc: 1 } }, n: increment() }), /\{ \$inc: n \}/],
  ]);
});

test('a call that selects documents refuses the options of other libraries, and names the remedy', async () => {
  const db = new Coracle(cluster.leader.url);
  const items = db.collection('items');
  const stored = await items.put('a', { n: 1 });
  for (const [call, message] of [
    [() => items.put('a', {}, { merge: true }), /put\(\) has no option "merge".*use patch\(\)/],
    [() => db.transaction((tx) => tx.put(items, 'a', {}, { existing: 'merge' })), /tx\.put\(\).*use patch\(\)/],
    [() => items.patch('a', { n: 2 }, { transaction: {} }), /"transaction".*tx\.put/],
    [() => items.delete('a', { dryRun: true }), /no dry run/],
    [() => items.get('a', { fields: ['name'] }), /get\(\).*first\(/],
    [() => db.transaction((tx) => tx.get(items, 'a', { select: ['name'] })), /tx\.get\(\).*first\(/],
    [() => items.groups({}, { by: 'n', having: { count: 1 } }), /"having"/],
    [() => items.page({}, { startAfter: 'a' }), /"startAfter".*paginate/],
    [() => items.count({}, { math: true }), /Did you mean match/],
    [() => items.page({}, { limti: 1 }), /Did you mean limit/],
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
    for (const name of ['where', 'filter']) await expectRefusal(call, { [name]: { tenantId: 1 } }, /as the filter/);
  }
  assert.equal(request.mock.callCount(), 0);
  assert.deepEqual(await notes.get(7), stored);
  assert.equal(request.mock.callCount(), 1);
});
