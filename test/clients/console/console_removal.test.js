// Goal: the console deletes a table whole, and each undo that it shows for a declaration brings all back.
// Method: Chromium uses a follower's console. The shown command is run, and a backup must then equal the earlier one.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { examine } from './axe.js';
import { button, dialog, fillWith, label, LIMIT_MS, link, menuItem, open, pick, press, runLine } from './browser.js';
import { see, shows, type } from './browser.js';

const cluster = withCluster();
const OPTIONS = { timeout: LIMIT_MS };
const SERIAL = { type: 'integer', 'x-serial': true };
const NULLABLE = { type: ['integer', 'null'] };

async function send(method, path, body) {
  const answer = await ask(cluster.leader, method, `/v1/collections/${path}`, { body });
  assert.ok(answer.status < 300, answer.text);
  return answer.text;
}

const urlOf = (path) => `${cluster.followers[0].url}/#/c/${path}`;
const listed = (page, name) => page.locator('#collections').getByTitle(name, { exact: true });

/** Returns a collection's lines of a backup, without the counter of its ids. */
async function stateOf(name, headers) {
  const all = { accept: 'application/x-ndjson', ...headers };
  const { text } = await ask(cluster.leader, 'GET', '/v1/collections', { headers: all });
  const lines = text.trim().split('\n').map((line) => JSON.parse(line));
  return lines.filter((line) => line.collection === name && line.counter === undefined);
}

/** Makes a table with every kind of declaration. */
async function makeTable(name) {
  const updated = { type: 'string', format: 'date-time', 'x-timestamp': 'updated' };
  const numbers = { size: NULLABLE, after: NULLABLE, owner: NULLABLE };
  const properties = { id: SERIAL, title: { type: 'string' }, ...numbers, updated };
  await send('PUT', `${name}/schema/current?table=true`, { properties });
  await send('PUT', 'owners/1', { id: 1, name: 'Ada' });
  const documentOf = (id) => ({ id, title: `No ${id}`, size: id, after: id - 1 || null, owner: 1 });
  await fillWith(cluster.leader, name, 3, documentOf);
  await send('PUT', `${name}/indexes/title?unique=true`);
  await send('PUT', `${name}/search/current`, { fields: { title: 1 } });
  await send('PUT', `${name}/references/after?to=${name}`);
  await send('PUT', `${name}/references/owner?to=owners&on_delete=cascade`);
  return stateOf(name);
}

async function undo(page) {
  const line = await label(page, 'The command that undoes it').textContent();
  assert.match(line, /^coracle undo \d+ --node \S+$/);
  const words = [...line.split(' ').slice(1), '--yes', '--data-dir', cluster.leader.data];
  execFileSync(process.env.CORACLE_BIN, words, { timeout: LIMIT_MS, stdio: 'pipe' });
  await press(page, 'Close this message');
}

async function confirm(page, name, verb = 'Delete table') {
  await page.getByLabel('name to confirm').fill(name);
  await press(dialog(page), verb);
}

test('a deleted table frees its name, and its ids continue', OPTIONS, async (t) => {
  const before = await makeTable('drafts');
  const page = await open(t, urlOf('drafts'));
  await press(page, 'size'); // the browser remembers this order
  await listed(page, 'drafts').waitFor();
  await pick(page, 'Delete table');
  await see(page, 'the reference from owner to owners');
  await examine(page, 'the dialog that deletes a table');
  await confirm(page, 'draft');
  await see(page, 'The name does not match.');
  assert.deepEqual(await stateOf('drafts'), before);
  await confirm(page, 'drafts');
  await see(page, 'Deleted the table drafts.');
  await listed(page, 'drafts').waitFor({ state: 'detached' });
  assert.deepEqual(await stateOf('drafts'), []);

  await button(page, 'New table').last().click();
  await type(page, 'Table name', 'drafts');
  await page.getByPlaceholder('Field name').fill('text');
  await press(page, 'Create table');
  await see(page, 'This table has no documents yet.');
  await send('POST', 'drafts', { text: 'new' });
  await shows(page, ['4']);
});

test('a reference from another collection refuses the delete before any change', OPTIONS, async (t) => {
  const before = await makeTable('boards');
  const page = await open(t, urlOf('boards'));
  await listed(page, 'boards').waitFor();
  await pick(page, 'Delete table');
  await see(page, 'You can use its name again.');
  await send('PUT', 'pins/references/board?to=boards'); // it comes late, and has no children
  await confirm(page, 'boards');
  await see(page, 'boards cannot be deleted.');
  assert.ok(await button(dialog(page), 'Delete table').isHidden());
  assert.deepEqual(await stateOf('boards'), before);

  await link(dialog(page), 'pins').click();
  await listed(page, 'pins').click();
  await pick(page, 'Delete collection');
  await see(page, 'the reference from board to boards');

  // A late child refuses the drop, so the line must stop before the index.
  await send('PUT', 'pins/1', { id: 1 });
  await send('PUT', 'pins/indexes/n');
  await press(page, 'Cancel');
  await pick(page, 'Delete collection');
  await see(page, /the index(es)? on .*\bn\b/);
  await send('PUT', 'tags/references/pin?to=pins');
  await send('PUT', 'tags/1', { pin: 1 });
  await assert.rejects(runLine(dialog(page)));
  await send('GET', 'pins/indexes/n');
  await send('DELETE', 'tags/1');
  await send('DELETE', 'tags/references/pin');
  await send('PUT', 'pins/references/board?to=boards');
  await runLine(dialog(page));
  assert.deepEqual(await stateOf('pins'), []);
});

test('an emptied collection stays listed while it has a declaration', OPTIONS, async (t) => {
  const page = await open(t, urlOf('owners'));
  await send('PUT', 'indexed/indexes/n');
  await send('PUT', 'searched/search/current', { fields: { n: 1 } });
  await send('PUT', 'linked/references/id?to=others');
  for (const name of ['indexed', 'searched', 'linked']) await listed(page, name).waitFor();

  const before = await makeTable('logs');
  await listed(page, 'logs').click();
  await pick(page, 'Empty table');
  await see(page, 'The table stays');
  await confirm(page, 'logs', 'Empty table');
  await see(page, 'Emptied logs.');
  assert.deepEqual(await stateOf('logs'), before.filter(({ document }) => !document));
});

test('one undo brings a deleted table back, also after an interruption', OPTIONS, async (t) => {
  const before = await makeTable('notes');
  const page = await open(t, urlOf('notes'));
  const interrupt = async () => {
    await listed(page, 'notes').click();
    await page.route('**/notes/indexes/*', (route) => route.fulfill({ status: 403, body: 'Refused.' }), { times: 1 });
    await pick(page, 'Delete table');
    await confirm(page, 'notes');
    await see(page, 'Refused. The table may be partly deleted.');
  };
  await interrupt();
  await press(page, 'Cancel');
  await undo(page);
  assert.deepEqual(await stateOf('notes'), before);

  await interrupt();
  await press(dialog(page), 'Delete table');
  await see(page, 'Deleted the table notes.');
  assert.deepEqual(await stateOf('notes'), []);
  await undo(page);
  assert.deepEqual(await stateOf('notes'), before);
});

test('the undo of a deleted table stays through a reload, until it is closed', OPTIONS, async (t) => {
  const before = await makeTable('plans');
  const page = await open(t, urlOf('plans'));
  await listed(page, 'plans').waitFor();
  // Another client declares in the middle of the delete.
  const declare = (route) => send('PUT', 'others/indexes/foreign').then(() => route.continue());
  const isDelete = (route) => route.request().method() === 'DELETE';
  await page.route('**/plans/search/current', (route) => (isDelete(route) ? declare(route) : route.continue()));
  await pick(page, 'Delete table');
  await confirm(page, 'plans');
  await see(page, 'Deleted the table plans.');
  await page.reload();
  await see(page, 'Deleted the table plans.');
  await undo(page);
  await send('DELETE', 'others/indexes/foreign');
  assert.deepEqual(await stateOf('plans'), before);

  await page.goto(urlOf('plans'));
  await page.reload();
  await shows(page, ['1', '2', '3']);
  assert.ok(await label(page, 'The command that undoes it').isHidden());
});

test('changed fields and removed declarations have an undo', OPTIONS, async (t) => {
  const before = await makeTable('tasks');
  const page = await open(t, urlOf('tasks'));
  const field = (name) => page.getByRole('group', { name: `Field ${name}`, exact: true });
  await press(page, 'Edit table');
  await field('title').getByPlaceholder('Field name').fill('subject');
  for (const name of ['size', 'owner']) await field(name).getByRole('button', { name: /^Remove/ }).click();
  await press(page, 'Save table');
  // Another client writes in the middle of the save.
  const write = (route) => send('PATCH', 'tasks/3', { after: 1 }).then(() => route.continue());
  await page.route(/existing=fill$/, write, { times: 1 });
  await press(page, 'Remove and save');
  await see(page, 'Saved the table tasks.');
  await undo(page);
  const { updated, ...third } = JSON.parse(await send('GET', 'tasks/3'));
  assert.deepEqual(third, { id: 3, title: 'No 3', size: 3, after: 1, owner: 1 });
  Object.assign(before.find(({ document }) => document?.id === 3).document, { after: 1, updated });
  assert.deepEqual(await stateOf('tasks'), before);

  const removeSchema = () => press(page, 'Schema actions').then(() => menuItem(page, 'Remove schema').click());
  for (const [tab, begin, verb] of [
    ['indexes', () => press(page, 'Remove the index on title'), 'Remove index'],
    ['indexes', () => press(page, 'Remove the ranked search'), 'Remove search'],
    ['schema', removeSchema, 'Remove schema'],
  ]) {
    await page.goto(urlOf(`tasks?tab=${tab}`));
    await begin();
    await press(dialog(page), verb);
    await undo(page);
    assert.deepEqual(await stateOf('tasks'), before, verb);
  }
});

// This test is the last, because it closes the cluster.
test('a reference that the token may not see refuses the delete too', OPTIONS, async (t) => {
  const before = await makeTable('shelves');
  await send('PUT', 'secrets/references/shelf?to=shelves');
  const boss = await ask(cluster.leader, 'POST', '/v1/tokens', { body: { name: 'boss', may: 'manage' } });
  const bearer = (answer) => ({ authorization: `Bearer ${answer.json().token}` });
  const body = { name: 'clerk', may: 'write', collections: ['shelves', 'owners'] };
  const clerk = await ask(cluster.leader, 'POST', '/v1/tokens', { body, headers: bearer(boss) });
  await ask(cluster.leader, 'PUT', '/v1/tokens/anyone', { body: { may: 'watch' }, headers: bearer(boss) });

  const page = await open(t, `${cluster.leader.url}/#/c/shelves`, { extraHTTPHeaders: bearer(clerk) });
  await pick(page, 'Delete table');
  await see(page, 'A collection that your token may not read refers to it.');
  assert.deepEqual(await stateOf('shelves', bearer(boss)), before);
});
