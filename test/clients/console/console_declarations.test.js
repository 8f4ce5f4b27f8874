// Goal: a change of a declaration says beforehand what it does, and overwrites nothing that came meanwhile.
// Method: Chromium edits tables and searches, while the test writes behind the page's back.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { dialog, LIMIT_MS, open, press, see, type } from './browser.js';

const cluster = withCluster();
const OPTIONS = { timeout: LIMIT_MS };
const TEXT = { type: ['string', 'null'] };

const request = (method, path, body, headers) =>
  ask(cluster.followers[0], method, `/v1/collections/${path}`, { body, headers });

async function send(method, path, body) {
  const answer = await request(method, path, body);
  assert.ok(answer.status < 300, answer.text);
  return answer.text && answer.json();
}

const field = (page, name) => page.getByRole('group', { name: `Field ${name}`, exact: true });
const input = (page, name, key) => field(page, name).locator(`[data-key=${key}]`);

/** Makes a table with the fields a and b, and opens its panel. */
async function editTable(t, name, documents, declarations = []) {
  await send('PUT', `${name}/schema/current?table=true`, { properties: { a: TEXT, b: TEXT } });
  for (const [n, document] of documents.entries()) await send('PUT', `${name}/d${n}`, document);
  for (const path of declarations) await send('PUT', `${name}/${path}`);
  const page = await open(t, `${cluster.leader.url}/#/c/${name}`);
  await press(page, 'Edit table');
  return page;
}

/** Runs `write` right before the page's next declaration at this path reaches the node. */
function interfere(page, pattern, write) {
  let written;
  const isDeclaration = (route) => route.request().method() === 'PUT' && !route.request().url().includes('dry_run');
  return page.route(pattern, async (route) => {
    if (isDeclaration(route)) await (written ??= write());
    await route.continue();
  });
}

test('a default for an optional field is a question with the count', OPTIONS, async (t) => {
  const page = await editTable(t, 'defaults', [{}, { a: 'own' }, {}, { a: null }]);
  await input(page, 'a', 'default').fill('new');
  await press(page, 'Save table');
  await see(page, 'This writes it into 2 stored documents without a value');
  assert.deepEqual(await send('GET', 'defaults/d0'), { id: 'd0' });
  await press(page, 'Save changes');
  await see(page, 'Saved the table defaults.');
  assert.deepEqual((await send('GET', 'defaults')).map(({ a }) => a), ['new', 'own', 'new', null]);
});

for (const moment of ['question', 'request']) {
  test(`a value that a removed field gets during the ${moment} is a new question`, OPTIONS, async (t) => {
    const page = await editTable(t, moment, [{ a: 'A' }]);
    const write = () => send('PATCH', `${moment}/d0`, { b: 'late' });
    await field(page, 'b').getByRole('button', { name: /^Remove/ }).click();
    await press(page, 'Save table');
    await see(page, 'No document has a value.');
    await (moment === 'question' ? write() : interfere(page, /schema\/current/, write));
    await press(page, 'Remove and save');
    await see(page, 'This deletes 1 value.');
    assert.equal((await send('GET', `${moment}/d0`)).b, 'late');
    await press(page, 'Remove and save');
    await see(page, `Saved the table ${moment}.`);
    assert.deepEqual(await send('GET', `${moment}/d0`), { id: 'd0', a: 'A' });
  });
}

test('a changed reference says what a delete will do', OPTIONS, async (t) => {
  for (const parents of ['owners', 'teams']) await send('PUT', `${parents}/p`, {});
  const page = await editTable(t, 'boats', [{ a: 'p' }], ['references/a?to=owners']);
  await input(page, 'a', 'onDelete').selectOption('cascade');
  await press(page, 'Save table');
  await see(page, 'deleting a document of owners also deletes the documents of boats that refer to it');
  await press(page, 'Go back');
  await input(page, 'a', 'to').selectOption('teams');
  await press(page, 'Save table');
  await see(page, 'a delete there ignores this field');
  await see(page, 'deleting a document of teams also deletes the documents of boats that refer to it');
  assert.equal((await send('GET', 'boats/references/a')).on_delete, 'refuse');
});

test('of two people who save a table at the same moment, the second is told', OPTIONS, async (t) => {
  const page = await editTable(t, 'both', []);
  const theirs = { properties: { a: TEXT, b: TEXT, theirs: TEXT } };
  await interfere(page, /schema\/current/, () => send('PUT', 'both/schema/current', theirs));
  await input(page, 'a', 'isRequired').check();
  await press(page, 'Save table');
  await see(page, 'The stored table has changed meanwhile.');
  await press(page, 'Save table');
  await see(page, 'Saved the table both.');
  const { properties, required } = await send('GET', 'both/schema/current');
  assert.deepEqual([Object.keys(properties), required], [['a', 'b', 'theirs'], ['a']]);
});

test('of two people who change the ranked search, the second is told', OPTIONS, async (t) => {
  await send('PUT', 'posts/search/current', { fields: { title: 1 } });
  const page = await open(t, `${cluster.leader.url}/#/c/posts?tab=indexes`);
  await press(page, 'Change the ranked search');
  await type(page, 'Weight 1', '5');
  await send('PUT', 'posts/search/current', { fields: { body: 2 } });
  await press(dialog(page), 'Change search');
  await see(dialog(page), 'Somebody else has changed the search');
  assert.deepEqual((await send('GET', 'posts/search/current')).fields, { body: 2 });
});

const DECLARATIONS = { schema: (n) => ({ title: `No ${n}` }), search: (n) => ({ fields: { title: n } }) };
for (const [kind, bodyOf] of Object.entries(DECLARATIONS)) {
  test(`of many changes of a ${kind} with one ETag, one wins, and can be repeated`, OPTIONS, async () => {
    const path = `raced/${kind}/current`;
    const statusOf = async (method, n, headers) => (await request(method, path, n && bodyOf(n), headers)).status;
    assert.equal(await statusOf('PUT', 1, { 'if-match': '*' }), 412);
    assert.equal(await statusOf('PUT', 1, { 'if-none-match': '*' }), 201);
    assert.equal(await statusOf('PUT', 2, { 'if-none-match': '*' }), 412);
    const current = async () => ({ 'if-match': new Headers((await request('GET', path)).headers).get('etag') });

    const seen = await current();
    const numbers = [2, 3, 4, 5, 6, 7, 8, 9];
    const put = (n) => ask(cluster.leader, 'PUT', `/v1/collections/${path}`, { body: bodyOf(n), headers: seen });
    const statuses = (await Promise.all(numbers.map(put))).map(({ status }) => status);
    assert.deepEqual(statuses.filter((status) => status !== 409 && status !== 412), [200]);
    assert.equal(await statusOf('PUT', numbers[statuses.indexOf(200)], seen), 200);
    assert.equal(await statusOf('DELETE', undefined, seen), 412);
    assert.equal(await statusOf('DELETE', undefined, await current()), 204);
  });
}
