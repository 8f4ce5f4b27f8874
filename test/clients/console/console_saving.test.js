// Goal: the console writes only what the user has edited, and overwrites nobody else's change unasked.
// Method: another client writes while a dialog is open in Chromium, and the test then reads the cluster.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import fc from 'fast-check';
import { conflictsOf, editsOf, patchOf, withEdits } from '../../../src/web/console/editor/edits.js';
import { read } from '../../../src/web/console/shared/json.js';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { examine } from './axe.js';
import { button, editor, label, LIMIT_MS, open, pick, press, see, type } from './browser.js';

const cluster = withCluster();
const options = { timeout: LIMIT_MS };
const request = (method, path, body, headers) =>
  ask(cluster.leader, method, `/v1/collections/${path}`, { body, headers });
const stored = async (path) => (await request('GET', path)).text;
const secondsLeft = async (path) => Number((await request('GET', path)).headers['coracle-expires-in']);
const view = (t, path) => open(t, `${cluster.followers[0].url}/#/c/${path}`);

async function send(method, path, body) {
  const answer = await request(method, path, body);
  assert.ok(answer.status < 300, answer.text);
}

/** Opens a document in the editor, and types over parts of its JSON. */
async function edit(page, path, ...changes) {
  await page.evaluate((hash) => (globalThis.location.hash = hash), `#/c/${path}`);
  await see(page, /As of revision/);
  await editor(page).fill(changes.reduce((text, change) => text.replace(...change), await editor(page).inputValue()));
}

async function save(page, name = 'Save') {
  await press(page, name);
  await page.getByRole('dialog').waitFor({ state: 'detached' });
}

/** The second click comes when the first has had its effect, as it does on a fast machine. */
async function doubleClick(page, name, effect) {
  await button(page, name).click();
  await see(page, effect);
  await page.mouse.down({ clickCount: 2 });
  await page.mouse.up({ clickCount: 2 });
}

test("a patch makes the edits in somebody else's version, or fails at a conflict", options, async () => {
  const name = fc.constantFrom('a', '0', 'a.0', '~/');
  const leaf = fc.constantFrom(0, 1, null, 'x,', [], [0], [{ a: 1 }]);
  const objectOf = (value) => fc.dictionary(name, value, { maxKeys: 3, noNullPrototype: true });
  const object = objectOf(fc.oneof(leaf, objectOf(leaf)));
  const textOf = (value) => JSON.stringify({ id: 'p', ...value }, null, 1);
  const property = fc.asyncProperty(object, object, object, async (old, my, their) => {
    const [before, mine, theirs] = [old, my, { ...old, ...their }].map((value) => read(textOf(value)));
    assert.deepEqual(JSON.parse(withEdits(before, mine, before)), JSON.parse(mine.source));
    await send('PUT', 'patched/p', theirs.source);
    const headers = { 'content-type': 'application/json-patch+json' };
    const answer = await request('PATCH', 'patched/p', patchOf(editsOf(before, mine)), headers);
    if (conflictsOf(before, mine, theirs).length > 0) return assert.equal(answer.status, 422, answer.text);
    const expected = JSON.parse(withEdits(before, mine, theirs));
    if (answer.status === 200) return assert.deepEqual(answer.json(), expected);
    // Both sides have made one of the edits. The editor then sends the others.
    const rest = patchOf(editsOf(theirs, read(JSON.stringify(expected))));
    return assert.deepEqual((await request('PATCH', 'patched/p', rest, headers)).json(), expected);
  });
  await fc.assert(property, { seed: 1, numRuns: 150 });
});

test('notes are saved while another client counts 50 times a second', options, async (t) => {
  await send('PUT', 'posts/schema/current', { properties: { note: { type: 'string' }, tag: { type: 'string' } } });
  await send('PUT', 'posts/p?expires_in=3600', { note: 'old', views: 0 });
  const page = await view(t, 'posts');
  const counts = [];
  const count = () => counts.push(send('PATCH', 'posts/p', [{ op: 'increment', path: '/views', value: 1 }]));
  const timer = setInterval(count, 20);
  t.after(() => clearInterval(timer));
  // However slow the machine is, a count comes between each read of the console and its next write.
  await page.route('**/v1/collections/posts/p*', async (route) => {
    await counts[count() - 1];
    await route.continue();
  });
  await edit(page, 'posts/p', ['old', 'typed']);
  await see(page, 'has changed since you opened it');
  await save(page);
  await edit(page, 'posts/p');
  await label(page.getByRole('dialog'), 'tag').fill('added');
  await press(page, 'Show it');
  await see(page, 'Your changes are not saved yet.');
  await save(page);
  clearInterval(timer);
  await page.unrouteAll({ behavior: 'wait' });
  await Promise.all(counts);
  assert.equal(await stored('posts/p'), `{"id":"p","note":"typed","views":${counts.length},"tag":"added"}`);
  assert.ok((await secondsLeft('posts/p')) <= 3600);
  t.diagnostic(`${counts.length} counts`);
});

test('what is not edited keeps its bytes', options, async (t) => {
  const page = await view(t, 'texts');
  const line = '{"id": "a", "gr\\u00fc": [ 12345678901234567890.10 ] , "o": {"n": 1,  "m": 1e2}}';
  const lines = '{\r\n\t"id": "a",\r\n\t"n": 1,\n\t"m": 2\r\n}';
  const large = `{"id":"a","text":"x${'-'.repeat(600000)}"}`; // a patch would have it twice
  for (const [text, change, expected] of [
    [line, ['"n": 1', '"n": 2'], line.replace('"n": 1', '"n": 2')],
    [line, ['"m"', '"new": 3, "m"'], line.replace('1,  "m"', '1,"new":3,  "m"')],
    [lines, ['"n": 1', '"new": 3,\n\t"n": 1'], lines.replace('"n"', '"new": 3,\r\n\t"n"')],
    [large, ['"x-', '"y-'], large.replace('"x-', '"y-')],
  ]) {
    await send('PUT', 'texts/a?expires_in=3600', text);
    await edit(page, 'texts/a', change);
    await save(page);
    assert.equal(await stored('texts/a'), expected);
    assert.ok((await secondsLeft('texts/a')) <= 3600);
  }
});

test('no double click and no second Enter overrules a conflict', options, async (t) => {
  await send('PUT', 'orders/o', { lines: [1, 2], status: 'open' });
  const page = await view(t, 'orders');
  await edit(page, 'orders/o', ['[1, 2]', '[1, 3], "note": "mine"']);
  await send('PATCH', 'orders/o', { lines: [0, 2], status: 'paid', note: 'theirs' });
  const writes = [];
  page.on('request', (sent) => sent.headers()['idempotency-key'] && writes.push(sent.method()));
  await doubleClick(page, 'Save', 'Somebody else has also changed lines, note.');
  for (const key of ['Enter', 'Control+Enter', 'Control+Enter']) await page.keyboard.press(key);
  await examine(page, 'a conflict');
  assert.deepEqual(writes, ['PUT']);
  await save(page, 'Save mine');
  assert.equal(await stored('orders/o'), '{"id":"o","lines":[1,3],"status":"paid","note":"mine"}');

  await edit(page, 'orders/o');
  await send('PATCH', 'orders/o', { status: 'sent' });
  writes.length = 0;
  await doubleClick(page, 'Delete', 'Not deleted.');
  await examine(page, 'a refused delete');
  assert.deepEqual(writes, ['DELETE']);
  await save(page, 'Delete it anyway');
  assert.equal(await stored('orders'), '[]');
});

test('a document that is gone comes back with its expiry, or the editor says that it has none', options, async (t) => {
  await send('PUT', 'passes/a?expires_in=3600', { door: 'front' });
  const page = await view(t, 'passes');
  await edit(page, 'passes/a', ['front', 'back']);
  await send('DELETE', 'passes/a');
  await press(page, 'Save');
  await see(page, 'creates it again, to be deleted at');
  await save(page, 'Save mine');
  assert.ok((await secondsLeft('passes/a')) <= 3601);

  await edit(page, 'passes/a', ['back', 'side']);
  await send('PATCH', 'passes/a?expires_in=1', {});
  while ((await request('GET', 'passes/a')).status !== 404) await pause(50);
  await page.clock.setFixedTime(Date.now() + 3600 * 1000);
  await doubleClick(page, 'Save', /has expired.*without a time to live/);
  assert.equal(await stored('passes'), '[]');
  await save(page, 'Save as permanent');
  assert.equal(await stored('passes/a'), '{"id":"a","door":"side"}');
});

test('a merge patch does not turn an array into an object', options, async (t) => {
  await send('PUT', 'carts/c', { lines: [{ n: 1 }, { n: 2 }], years: { 2026: 1 } });
  const page = await view(t, 'carts');
  await pick(page, 'Change all 1');
  await label(page, 'Action').selectOption('Apply a patch');
  await type(page, 'Merge patch or JSON patch', '{"lines": {"1": {"n": 3}}, "years": {"2026": 2}}');
  await save(page, 'Change 1 document');
  assert.equal(await stored('carts/c'), '{"id":"c","lines":[{"n":1},{"n":3}],"years":{"2026":2}}');
});

test('a token does not get back the rights that somebody else has taken away', options, async (t) => {
  const tokens = async (method, path, body) =>
    (await ask(cluster.leader, method, `/v1/tokens${path}`, { body })).json();
  const grant = async () => (await tokens('GET', '')).tokens.find(({ name }) => name === 'shop');
  await tokens('POST', '', { name: 'shop', may: 'write' });
  const page = await open(t, `${cluster.leader.url}/#/tokens`);
  await press(page, 'Change shop');
  await tokens('PATCH', '/shop', { may: 'watch' });
  await page.getByRole('combobox').selectOption({ label: 'in 30 days' });
  await save(page);
  assert.deepEqual([(await grant()).may, (await grant()).expires_in > 0], ['watch', true]);

  await see(page, 'may watch');
  await press(page, 'Change shop');
  await tokens('PATCH', '/shop', { may: 'nothing' });
  await page.getByRole('radio', { name: /^read/ }).check();
  await doubleClick(page, 'Save', 'shop may now do nothing');
  assert.equal((await grant()).may, 'nothing');
  await save(page);
  assert.equal((await grant()).may, 'read');
});
