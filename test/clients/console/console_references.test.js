// References in the editor and in deletes, at a follower: parents by name, children, and what goes with a delete. Each
// undo that the console shows is run, and must bring all back.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { examine } from './axe.js';
import { button, dialog, editor, fillWith, label, LIMIT_MS, link, open, pick, press, see, shows } from './browser.js';

const cluster = withCluster();
const OPTIONS = { timeout: LIMIT_MS };
const HOSTILE = '<img src=x onerror=alert(1)> "a"';
const LARGE_ID = '9007199254740993';
const SERIAL = { type: 'integer', 'x-serial': true };

async function send(method, path, body, headers) {
  const answer = await ask(cluster.leader, method, `/v1/collections/${path}`, { body, headers });
  assert.ok(answer.status < 300, answer.text);
  return answer.text;
}

const get = async (path) => JSON.parse(await send('GET', path));
const exported = (...names) =>
  Promise.all(names.map((name) => send('GET', name, undefined, { accept: 'application/x-ndjson' })));
const refer = (child, field, to, action) => send('PUT', `${child}/references/${field}?to=${to}&on_delete=${action}`);
const urlOf = (path) => `${cluster.followers[0].url}/#/c/${path}`;
const picker = (page, name) => page.getByRole('combobox', { name, exact: true });
const option = (page, name) => page.getByRole('option', { name });
const closed = (page) => dialog(page).first().waitFor({ state: 'detached' });

async function hasValue(input, value) {
  await input.page().waitForFunction(([one, wanted]) => one.value === wanted, [await input.elementHandle(), value]);
}

async function undo(page) {
  const line = await label(page, 'The command that undoes it').textContent();
  assert.equal(await button(page, 'Undo').count(), 0);
  assert.match(line, / --node 127/);
  const words = [...line.split(' ').slice(1), '--yes', '--data-dir', cluster.leader.data];
  execFileSync(process.env.CORACLE_BIN, words, { timeout: LIMIT_MS, stdio: 'pipe' });
  await press(page, 'Close this message');
}

test('a new table opens, and typing begins in its form', OPTIONS, async (t) => {
  const page = await open(t, `${cluster.followers[0].url}/#/data`);
  await button(page, 'New table').last().click();
  await label(page, 'Table name').fill('guests');
  await page.getByPlaceholder('Field name').fill('name');
  await press(page, 'Create table');
  await see(page, 'Created the table guests.');
  await press(page, 'New');
  await page.locator('.form :focus').fill('Ada');
  await press(page, 'Create');
  await see(page, 'Created document 1.');
  assert.deepEqual(await get('guests'), [{ id: 1, name: 'Ada' }]);
});

test('a parent is chosen by name or id, and lists its children', OPTIONS, async (t) => {
  await fillWith(cluster.leader, 'people', 30, (id) => ({ id, FirstName: 'Adam', LastName: `No${id}`, Title: 'Cook' }));
  await send('POST', 'people', { id: 31, FirstName: 'Luís', LastName: 'Gonçalves' });
  await send('POST', 'people', `{"id":${LARGE_ID},"LastName":${JSON.stringify(HOSTILE)}}`);
  const properties = {
    id: SERIAL,
    buyer: { type: 'integer' },
    seller: { type: ['string', 'null'] },
    state: { type: 'string', default: 'open' },
    at: { type: 'string', format: 'date-time', 'x-timestamp': 'default' },
  };
  await send('PUT', 'sales/schema/current?table=true', { properties, required: ['buyer', 'state', 'at'] });
  await refer('sales', 'buyer', 'people', 'cascade');
  await refer('sales', 'seller', 'people', 'null');
  const past = '2020-01-01T00:00:00.000Z';
  await fillWith(cluster.leader, 'sales', 6, () => ({ buyer: 31, at: past }));

  const page = await open(t, urlOf('people/31'));
  await link(dialog(page), '6 documents').waitFor();
  assert.deepEqual(await page.locator('.children .first a').allTextContents(), ['1', '2', '3', '4', '5']);
  await press(page, 'Add to sales by buyer');
  await hasValue(picker(page, 'buyer'), 'Luís Gonçalves');
  assert.deepEqual(JSON.parse(await editor(page).inputValue()), { buyer: 31 });
  assert.equal(await button(page, 'Clear buyer').count(), 0);
  await picker(page, 'seller').fill('no/body ..');
  await see(page, 'Nothing in people has this name or id.');
  await press(page, 'Create');
  await see(page, 'Choose a document from the list');
  await picker(page, 'seller').fill('ADAM no2');
  await option(page, 'Adam No20').waitFor();
  await examine(page, 'the search for a parent');
  for (const key of ['ArrowDown', 'Enter']) await page.keyboard.press(key);
  await hasValue(picker(page, 'seller'), 'Adam No20');
  await picker(page, 'seller').fill('x');
  await page.keyboard.press('Escape');
  await hasValue(picker(page, 'seller'), 'Adam No20');

  // The first response is lost, and the retry must not take another number.
  await page.route('**/v1/collections/sales', (route) => route.fetch().then(() => route.abort()), { times: 1 });
  await press(page, 'Create');
  await see(page, 'Created document 7.');
  const { at, ...made } = await get('sales/7');
  assert.deepEqual([made, at > past], [{ id: 7, buyer: 31, seller: '20', state: 'open' }, true]);
  await shows(page, ['1', '2', '3', '4', '5', '6', '7']);

  await page.goto(urlOf('sales/7'));
  await press(page, 'Clear seller');
  await picker(page, 'buyer').fill('<IMG "a');
  await option(page, HOSTILE).click();
  await press(page, 'Save');
  await see(page, 'Saved document 7.');
  assert.match(await send('GET', 'sales/7'), new RegExp(`"buyer":${LARGE_ID},"seller":null`));

  await page.goto(urlOf('sales/1'));
  await link(page, 'Open people / 31').waitFor();
  await press(page, 'Duplicate');
  await see(page, 'It gets the next number');
  await editor(page).fill((await editor(page).inputValue()).replace('31', '99'));
  await hasValue(picker(page, 'buyer'), '99 (missing)');
  await press(page, 'Create');
  await page.locator('.form [data-key="/buyer"][aria-invalid]').waitFor();
  await picker(page, 'buyer').fill('3');
  await page.keyboard.press('Control+Enter');
  await closed(page);
  assert.equal((await get(`sales?buyer:eq=3&at:gt=${past}`)).length, 1);
});

test('a delete says what goes with it, and its undo brings all back', OPTIONS, async (t) => {
  await fillWith(cluster.leader, 'boards', 3, (id) => ({ id, title: `Board ${id}` }));
  await fillWith(cluster.leader, 'cards', 6, (id) => ({ id, board: Math.ceil(id / 2) }));
  await send('PUT', '__proto__/n', { about: { card: '1' } });
  await send('PUT', 'bills/b', { card: 5 });
  await refer('cards', 'board', 'boards', 'cascade');
  await refer('__proto__', 'about.card', 'cards', 'null');
  await refer('bills', 'card', 'cards', 'refuse');
  const effects = () => page.locator('.effects li').allTextContents();
  const all = () => exported('boards', 'cards', '__proto__');

  const page = await open(t, urlOf('boards/1'));
  await link(dialog(page), '2 documents').waitFor();
  await examine(page, 'the children');
  await press(page, 'Delete');
  await see(page, 'This sets a reference to null in:');
  assert.deepEqual(await effects(), ['2 documents of cards', '1 document of __proto__']);
  await send('PUT', 'cards/late', { board: 1 });
  await press(page, 'Delete 1 document');
  await see(page, 'confirm again');
  await send('PATCH', 'boards/1', { title: 'Unseen' });
  const before = await all();
  await press(page, 'Delete 1 document');
  await press(page, 'Delete it anyway');
  await see(page, '3 documents of cards');
  await press(page, 'Delete 1 document');
  await closed(page);
  assert.deepEqual([(await get('cards')).length, (await get('__proto__/n')).about], [4, { card: null }]);
  await undo(page);
  assert.deepEqual(await all(), before);

  await page.goto(urlOf('boards?id:lt=3'));
  await shows(page, ['1', '2']);
  await page.locator('thead [type=checkbox]').check();
  await press(page, 'Delete 2 chosen');
  await see(page, '5 documents of cards');
  await see(page, 'Unseen (1), Board 2 (2)');
  await press(page, 'Delete 2 documents');
  await undo(page);
  assert.deepEqual(await all(), before);

  await page.goto(urlOf('boards'));
  await pick(page, 'Empty collection');
  await link(page, '7 documents of cards').waitFor();
  await press(page, 'let the references do that');
  await see(page, 'still refer to cards / 5 by card.');
  assert.ok(await button(page, 'Delete 3 documents').isDisabled());
  await link(page, 'Documents of bills').click();
  await shows(page, ['b']);
  await closed(page);
});

test('a large delete goes in parts, if the user allows that', OPTIONS, async (t) => {
  await fillWith(cluster.leader, 'albums', 2, (id) => ({ id }));
  // A document that gets a null counts with its whole size.
  await fillWith(cluster.leader, 'photos', 10, (id) => ({ id, album: id === 1 ? 1 : 2, data: 'x'.repeat(500000) }));
  await refer('photos', 'album', 'albums', 'null');
  const page = await open(t, urlOf('albums?id:gt=0'));
  const chosen = async () => {
    await page.locator('thead [type=checkbox]').check();
    await press(page, 'Delete 2 chosen');
  };
  for (const begin of [chosen, () => pick(page, 'Delete all 2')]) {
    await shows(page, ['1', '2']);
    await begin();
    await see(page, '10 documents of photos');
    assert.ok(await button(page, 'Delete 2 documents').isDisabled());
    await page.getByLabel('Delete in parts').check();
    await see(dialog(page), '&atomic=false');
    await press(page, 'Delete 2 documents');
    await see(page, 'Deleted 2 documents.');
    assert.deepEqual(await get('photos?album:gt=0&fields=id'), []);
    await undo(page);
    assert.equal((await get('photos?album:gt=0&fields=id')).length, 10);
    await page.reload();
  }
});

test('references need no schema, and may be the id or lead to their own collection', OPTIONS, async (t) => {
  // The first transaction of the delete takes the documents of the second with it.
  await fillWith(cluster.leader, 'staff', 140, (id) => ({ id, name: 'Rower', boss: id > 1 ? 1 : null }));
  await send('PUT', 'staff/search/current', { fields: { name: 1 } });
  await ask(cluster.followers[0], 'GET', '/v1/collections/staff?match=rower'); // it waits for the index
  await refer('staff', 'boss', 'staff', 'cascade');
  await refer('badges', 'id', 'staff', 'cascade');
  const page = await open(t, urlOf('staff/2'));
  await press(page, 'Add to badges by id');
  await hasValue(picker(page, 'id'), 'Rower');
  await press(page, 'Create');
  await see(page, 'Created document 2.');
  await page.goto(urlOf('badges/2'));
  await link(label(page, 'Parents of this document'), 'Rower').waitFor();

  const before = await exported('staff', 'badges');
  await page.goto(urlOf('staff?q=rower'));
  await see(page, 'Searched for words in name.');
  await pick(page, 'Delete all 140');
  await see(page, 'This also deletes:');
  assert.deepEqual(await page.locator('.effects li').allTextContents(), ['1 document of badges']);
  await press(page, 'Delete 140 documents');
  await see(page, 'Deleted 140 documents.');
  await undo(page);
  assert.deepEqual(await exported('staff', 'badges'), before);
});

test('the sum of several dry runs is shown as an upper bound', OPTIONS, async (t) => {
  await fillWith(cluster.leader, 'towns', 2001, (id) => ({ id, name: 'Harbour' }));
  await send('PUT', 'towns/search/current', { fields: { name: 1 } });
  await ask(cluster.followers[0], 'GET', '/v1/collections/towns?match=harbour'); // it waits for the index
  await send('PUT', 'roads/r', { start: 1, end: 999 }); // as text, these are the first id and the last
  for (const field of ['start', 'end']) await refer('roads', field, 'towns', 'cascade');
  const page = await open(t, urlOf('towns?q=harbour'));
  await see(page, 'Searched for words in name.');
  await pick(page, 'Delete all 2,001');
  await see(page, '2 documents of roads');
  await see(page, 'This also deletes up to:');
});

test('a delete is announced although a proxy hides the references', OPTIONS, async (t) => {
  await fillWith(cluster.leader, 'shelves', 2, (id) => ({ id }));
  await send('PUT', 'books/b', { shelf: 1 });
  await refer('books', 'shelf', 'shelves', 'cascade');
  const page = await open(t, urlOf('shelves/1'));
  const hide = (path, status) => page.route(path, (route) => route.fulfill({ status, body: 'Hidden' }));
  const remove = async (id) => {
    await page.goto(urlOf(`shelves/${id}`));
    await see(page, 'As of revision');
    await press(page, 'Delete');
  };
  await hide('**/v1/references', 403);
  await remove(1);
  await see(page, '1 document of books');
  await press(page, 'Delete 1 document');
  await closed(page);
  await undo(page);
  assert.equal((await get('books')).length, 1);

  await hide('**/v1/references', 404);
  await remove(2);
  await press(page, 'Undo');
  await see(page, 'Restored document 2.');

  await hide(/dry_run/, 403);
  await remove(1);
  await press(page, 'Delete it anyway');
  await see(page, 'The undo also restores all that references have deleted');
  await undo(page);
});

test('a chosen row is deleted after its own null, but not after a change by others', OPTIONS, async (t) => {
  const at = { type: 'string', format: 'date-time', 'x-timestamp': 'updated' };
  const properties = { id: SERIAL, boss: { type: ['integer', 'null'] }, note: { type: ['string', 'null'] }, at };
  await send('PUT', 'crew/schema/current?table=true', { properties });
  await fillWith(cluster.leader, 'crew', 4, (id) => ({ id, boss: id > 1 ? 1 : null, note: 'a' }));
  await refer('crew', 'boss', 'crew', 'null');
  const page = await open(t, urlOf('crew'));
  await shows(page, ['1', '2', '3', '4']);
  await page.locator('thead [type=checkbox]').check();
  await press(page, 'Delete 4 chosen');
  await see(page, 'No other document is deleted or changed.');
  await send('PUT', 'crew/4', { id: 4, boss: 1, note: null });
  // This halves the batches.
  await page.route('**/v1/transactions', (route) => route.fulfill({ status: 413 }), { times: 1 });
  await press(page, 'Delete 4 documents');
  await see(page, 'changed meanwhile: 4.');
  assert.deepEqual(await get('crew?fields=id'), [{ id: 4 }]);
});

test('a cycle of nulls is deleted whole, but not a row that was moved into it', OPTIONS, async (t) => {
  await fillWith(cluster.leader, 'pairs', 5, (id) => ({ id, mate: [2, 1, 5, 3, 4][id - 1] }));
  await refer('pairs', 'mate', 'pairs', 'null');
  const page = await open(t, urlOf('pairs'));
  await shows(page, ['1', '2', '3', '4', '5']);
  await page.locator('thead [type=checkbox]').check();
  await press(page, 'Delete 5 chosen');
  await see(page, 'No other document is deleted or changed.');
  await send('PUT', 'pairs/3', { id: 3, mate: 1 });
  // This leaves one row for each transaction.
  await page.route('**/v1/transactions', (route) => route.fulfill({ status: 413 }), { times: 3 });
  await press(page, 'Delete 5 documents');
  await see(page, 'Deleted 4 of 5 documents. Left out, because they have changed meanwhile: 3.');
  assert.deepEqual(await get('pairs?fields=id'), [{ id: 3 }]);
});

// A halved batch has only the rows 1 and 2, so the row 4 waits for a later transaction.
for (const [name, halvings, move] of [
  ['trees', 0, { up: 1 }],
  ['bushes', 1, { up: 1 }],
  ['vines', 1, { pole: 'p' }],
]) {
  test(`a cascade takes no chosen row that others have changed: ${name}`, OPTIONS, async (t) => {
    await fillWith(cluster.leader, name, 4, (id) => ({ id, up: id === 3 ? 2 : null }));
    await send('PUT', `${name}-poles/p`, { plant: 1 });
    await refer(`${name}-poles`, 'plant', name, 'cascade');
    await refer(name, ...('up' in move ? ['up', name] : ['pole', `${name}-poles`]), 'cascade');
    const page = await open(t, urlOf(name));
    await shows(page, ['1', '2', '3', '4']);
    await page.locator('thead [type=checkbox]').check();
    await press(page, 'Delete 4 chosen');
    await see(page, 'This also deletes:');
    let sent = 0;
    await page.route('**/v1/transactions', async (route) => {
      if (sent === 0) await send('PATCH', `${name}/4`, move);
      await (sent++ < halvings ? route.fulfill({ status: 413 }) : route.continue());
    });
    await press(page, 'Delete 4 documents');
    await closed(page);
    assert.equal((await get(name)).length, 4);
    await see(page, 'changed meanwhile: 4. The other chosen rows stay too');

    // The user sees the changed row, and confirms again.
    await press(page, 'Delete 4 chosen');
    await see(page, 'This also deletes:');
    await press(page, 'Delete 4 documents');
    await see(page, 'Deleted 4 documents.');
    assert.deepEqual(await get(name), []);
  });
}

test('a limited token is offered only what it may use', OPTIONS, async (t) => {
  await send('PUT', 'owners/ada', { name: 'Ada' });
  await send('PUT', 'ports/kiel', { name: 'Kiel' });
  await send('PUT', 'boats/b', { owner: 'ada', port: 'kiel' });
  await send('PUT', 'trips/t', { boat: 'b' });
  for (const field of ['owner', 'port']) await refer('boats', field, `${field}s`, 'refuse');
  await refer('trips', 'boat', 'boats', 'cascade');
  const boss = await ask(cluster.leader, 'POST', '/v1/tokens', { body: { name: 'boss', may: 'manage' } });
  const headers = { authorization: `Bearer ${boss.json().token}` };
  const allow = (body) => ask(cluster.leader, 'PUT', '/v1/tokens/anyone', { body, headers });
  const body = { name: 'clerk', may: 'write', collections: ['boats', 'ports'] };
  const { token } = (await ask(cluster.leader, 'POST', '/v1/tokens', { body, headers })).json();
  await allow({ may: 'watch' });

  const url = `${cluster.leader.url}/#/c/boats/b`;
  const page = await open(t, url, { extraHTTPHeaders: { authorization: `Bearer ${token}` } });
  await hasValue(picker(page, 'port'), 'Kiel');
  assert.equal(await page.getByRole('textbox', { name: 'owner' }).inputValue(), 'ada');
  assert.ok(await page.locator('.children').isHidden());
  await press(page, 'Delete');
  await see(page, 'a collection that the token may not write');

  await allow({ may: 'read' });
  const reader = await open(t, url);
  await link(dialog(reader), 'Ada').click();
  await link(reader.getByRole('dialog', { name: 'owners / ada' }), '1 document').waitFor();
  assert.equal(await button(reader, 'Add to boats by owner').count(), 0);
});
