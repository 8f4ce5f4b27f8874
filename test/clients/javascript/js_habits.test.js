// Habits from other libraries get a warning that names the right call, and a program's own options still pass.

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
    [() => users.put('a', {}, { merge: false, existing: 'replace', fields: 'id' })],
    [() => users.patch('a', {}, { merge: true })],
    [() => users.count({}, { sort: 'n', limit: 5, fields: 'id' })],
    [() => users.put('a', {}, { merge: true }), /put\(\) ignores the option "merge".*use patch\(\)/],
    [() => db.transaction((tx) => tx.put(users, 'a', {}, { existing: 'merge' })), /tx\.put\(\).*use patch\(\)/],
    [() => users.get('a', { fields: ['name'] }), /get\(\).*first\(/],
    [() => db.transaction((tx) => tx.get(users, 'a', { select: ['name'] })), /tx\.get\(\).*first\(/],
    [() => users.page({}, { where: { n: 1 } }), /"where".*as the filter/],
    [() => users.groups({}, { by: 'n', having: { count: 1 } }), /"having"/],
    [() => users.list({}, { startAfter: 'a' }).toArray(), /"startAfter".*paginate/],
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

test("a program's own options may resemble those of later releases", async (t) => {
  const items = new Coracle(cluster.leader.url).collection('items');
  await expectWarnings(t, [
    [() => items.count({}, { math: true }), /Did you mean match/],
    [() => items.groups({}, { by: 'n', bucket: 'photos' }), /Did you mean buckets/],
    [() => items.page({}, { withScores: true }), /Did you mean withScore/],
    [() => items.live({}, () => {}, { windows: 2 }).stop(), /Did you mean window/],
  ]);
  await assert.rejects(items.page({}, { limti: 1 }), /Did you mean limit/);
});

test('a delete with dryRun deletes nothing', async () => {
  const items = new Coracle(cluster.leader.url).collection('items');
  await items.put('a', {});
  await assert.rejects(items.delete('a', { dryRun: true }), /no dry run/);
  assert.equal(await items.delete('a', { dryRun: false }), true);
});
