// Goal: the console changes no document that the user has not meant, loses no typed text, and takes no proxy's word
// for what was written. Method: Chromium makes each slip, and the test then reads the cluster.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { dialog, editor, label, LIMIT_MS, open, pick, press, see, shows } from './browser.js';

const cluster = withCluster();
const send = (method, path, body) => ask(cluster.leader, method, `/v1/collections/${path}`, { body });
const read = async (path) => JSON.parse((await send('GET', path)).text);
const asksBeforeLeaving = (page) =>
  page.evaluate(() => !globalThis.dispatchEvent(new Event('beforeunload', { cancelable: true })));

test('New survives a taken id, a duplicate and a reload', { timeout: LIMIT_MS }, async (t) => {
  await send('PUT', 'users/indexes/email?unique=true');
  await send('PUT', 'users/grace', { email: 'g' });
  await send('PUT', 'users/old', { email: 'n' });
  const page = await open(t, `${cluster.followers[0].url}/#/c/users`);
  await press(page, 'New');
  await see(page, 'an id is generated');
  assert.equal(await asksBeforeLeaving(page), false);
  await editor(page).fill('{"id": "grace"}');
  await press(page, 'Create');
  await see(page, 'another document has this id');

  await editor(page).fill('{"id": "nora", "email": "n"}');
  const question = page.waitForEvent('dialog');
  await page.evaluate(() => void setTimeout(() => globalThis.location.reload()));
  assert.equal((await question).type(), 'beforeunload');
  await (await question).dismiss();

  await press(page, 'Create');
  await see(dialog(page), /unique index email/);
  await send('DELETE', 'users/old');
  await press(page, 'Create');
  await see(page, 'Created nora.');
  assert.deepEqual(await read('users'), [{ id: 'grace', email: 'g' }, { id: 'nora', email: 'n' }]);
  assert.equal(await asksBeforeLeaving(page), false);
});

test('a change by a doubtful filter is refused before its first write', { timeout: LIMIT_MS }, async (t) => {
  const tickets = [{ id: 'a', status: 'done', n: 0 }, { id: 'b', status: 'open', n: 0 }];
  for (const ticket of tickets) await send('PUT', `tickets/${ticket.id}`, ticket);
  const page = await open(t, `${cluster.leader.url}/#/c/tickets?stauts:ne=open`);
  await pick(page, 'Change all 2');
  await label(page, 'Action').selectOption('Add to a number');
  await label(dialog(page), 'Field').fill('n');
  await label(dialog(page), 'Value').fill('1');
  await press(page, 'Change 2 documents');
  await see(page, /Did you mean status instead of stauts/);
  await press(page, 'Cancel');
  await pick(page, 'Delete all 2');
  await press(page, 'Delete 2 documents');
  await see(page, /Did you mean status instead of stauts/);
  assert.deepEqual(await read('tickets'), tickets);
});

test("a proxy's response does not say what was written", { timeout: LIMIT_MS }, async (t) => {
  await send('PUT', 'notes/a', {});
  const page = await open(t, `${cluster.leader.url}/#/c/notes`);
  await shows(page, ['a']);
  const faults = [];
  const loseResponse = (response) => (route) => route.fetch().then(() => route.fulfill(response));
  await page.route('**/v1/collections/notes*', (route) =>
    route.request().method() !== 'GET' && faults.length > 0 ? faults.shift()(route) : route.continue(),
  );

  faults.push((route) => route.fulfill({ status: 302, headers: { Location: '/readyz' } }));
  faults.push(loseResponse({ status: 503, json: { code: 'UPSTREAM_RESET' } }));
  await press(page, 'New');
  await editor(page).fill('{"text": "once"}');
  await press(page, 'Create');
  await see(page, /^Created/);
  assert.equal((await read('notes?text:eq=once')).length, 1);

  faults.push(loseResponse({ status: 524, body: 'A timeout occurred' }));
  await page.goto(`${cluster.leader.url}/#/c/notes?id:exists=true`);
  await pick(page, 'Delete all 2');
  await press(page, 'Delete 2 documents');
  await see(page, /interrupted.* 2 of 2 documents are deleted/);
});
