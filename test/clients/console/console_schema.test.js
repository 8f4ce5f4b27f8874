// Goal: the Schema tab proposes what the command proposes, declares what it shows, and never calls an unfinished table
// done. Method: a user works in Chromium, and the test then reads the cluster.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import fc from 'fast-check';
import { compact, read } from '../../../src/web/console/shared/json.js';
import { Proposal } from '../../../src/web/console/schema/proposal.js';
import { fieldsOf, withProposed, withSchemaField } from '../../../src/web/console/schema/schema_fields.js';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { examine } from './axe.js';
import { button, dialog, editor, label, LIMIT_MS, menuItem, open, press, see, tab, type } from './browser.js';
import { HANDS } from './hands.js';

const cluster = withCluster();
const options = { timeout: LIMIT_MS };
const NDJSON = 'application/x-ndjson';
const JSON_FIELD = 'The schema as JSON';
const statusOf = async (path) => (await ask(cluster.leader, 'GET', `/v1/collections/${path}`)).status;
const view = (t, name, more) => open(t, `${cluster.followers[0].url}/#/c/${name}?tab=schema`, more);
const heading = (page, name) => page.getByRole('heading', { name, exact: true }).waitFor();

async function send(method, path, body, headers) {
  const answer = await ask(cluster.leader, method, `/v1/collections${path}`, { body, headers });
  assert.ok(answer.status < 300, answer.text);
  return answer.text;
}

const importLines = (name, lines) => send('POST', `/${name}`, `${lines.join('\n')}\n`, { 'content-type': NDJSON });

function command(...words) {
  const all = ['schema', '--node', cluster.leader.url, ...words];
  return execFileSync(process.env.CORACLE_BIN, all, { encoding: 'utf8', timeout: LIMIT_MS, stdio: 'pipe' });
}

/** Restores a backup that was made during a filling, which leaves what an interruption leaves. */
async function declareUnfinished(collection, schema) {
  const lines = (await send('GET', '', undefined, { accept: NDJSON })).trim().split('\n');
  const table = JSON.stringify({ collection, strict: true, table: 'unfinished', schema });
  const backup = `${lines[0]}\n${table}\n${lines.at(-1)}\n`;
  await send('POST', '?existing=replace&edited=true', backup, { 'content-type': NDJSON });
}

test('the proposal is that of the command, also at its limits', options, async () => {
  const wide = (count, prefix, value = 1) =>
    Object.fromEntries(Array.from({ length: count }, (_, n) => [`${prefix}${n}`, value]));
  const times = ['2024-02-29', '2026-02-29', '0000-01-01', '2026-13-01', '2026-03-01T24:00:00.000Z',
    '2026-03-01T11:00:00.000Z', '2026-03-01T11:00:00Z', '2026-03-01T11:00:60.000Z', '2026-03-01 11:00+01',
    '2026-03-01t11:00:00.123456z', '2026-03-01T11:00:00', '2026-03-01T11:00-0530', '2026-03-01T11:00+24:00',
    '2026-03-01T11:00+23:60', '2026-02-30T11:00Z', '0000-01-01T00:00+01', '9999-12-31T23:59-01:00'];
  const random = fc.dictionary(fc.constantFrom('a', 'b', 'c', 'd'), fc.jsonValue({ maxDepth: 3 }));
  const samples = [
    ['{"a":12345678901234567890123,"b":1.0,"c":1e2,"d":-0,"\\u00e9":{},"__proto__":[],"e":"\\u0032026-03-01"}',
      '{"a":null,"b":1,"é":{},"in":{"id":[[1],"x"]}}'],
    [{ ...times, mixed: [times[0], times[5]], some: [times[5], null], none: null, nulls: [null] }],
    [`${'{"a":['.repeat(10)}1${']}'.repeat(10)}`, `${'{"b":'.repeat(15)}1${'}'.repeat(15)}`],
    [{ map: { kept: 1, ...wide(150, 'a') } }, { map: { kept: 2, ...wide(150, 'b') }, later: wide(250, 'c') }],
    [wide(30, 'größe', wide(30, '日本', [1]))],
    fc.sample(random, { seed: 1, numRuns: 300 }),
  ];
  for (const [n, documents] of samples.entries()) {
    await importLines(`sample${n}`, documents.map((one) => (typeof one === 'string' ? one : JSON.stringify(one))));
    const proposal = new Proposal();
    const exported = await send('GET', `/sample${n}`, undefined, { accept: NDJSON });
    for (const line of exported.trim().split('\n')) proposal.add(read(line));
    assert.equal(compact(read(proposal.json())), compact(read(command(`sample${n}`, '--propose'))));
    assert.equal(compact(read(proposal.json(true))), compact(read(command(`sample${n}`, '--propose', '--table'))));
  }
});

test('a change to a field keeps its other rules, with all their digits', () => {
  const big = '"maximum":18446744073709551615';
  const nullable = '"anyOf":[{"type":"string"},{"type":"null"}]';
  for (const [before, change, after] of [
    [`{"type":"integer",${big}}`, { isNullable: true }, `{"type":["integer","null"],${big}}`],
    ['{"type":"string","format":"email"}', { default: '"a@b.c"' }, '{"type":"string","format":"email","default":"a@b.c"}'],
    ['{"type":"string","format":"date","default":"2026-03-01"}', { type: 'string', default: undefined }, '{"type":"string"}'],
    ['{"enum":["a",null]}', { choices: ['a', 'b'] }, '{"enum":["a","b",null]}'],
    ['{"enum":[1.50," a"]}', { default: '1.50' }, '{"enum":[1.50," a"],"default":1.50}'],
    [`{${nullable}}`, { default: 'null' }, `{${nullable},"default":null}`],
    [`{${nullable}}`, { type: 'number' }, '{"type":["number","null"]}'],
    ['false', {}, 'false'],
  ]) {
    const around = (field) => `{"$ref":"#/$defs/a%20b","$defs":{"a b":{"properties":{"f":${field},"up":{"$ref":"#"}}}}}`;
    const [field] = fieldsOf(read(around(before))).fields;
    assert.equal(withSchemaField(around(before), field, { ...field.settings, ...change }), around(after));
  }
  assert.equal(withProposed(`{"properties":{"a":{${big}}}}`, '{"properties":{"a":{},"b":{}},"required":["a","b"]}'),
    `{"properties":{"a":{${big}},"b":{}},"required":["b"]}`);
});

test('a table is proposed, declared and filled', options, async (t) => {
  await importLines('tasks', ['{"id":"a","due":"2026-03-01T12:00:00+01:00","<b>n":9007199254740993}',
    '{"id":"b","note":null}']);
  const page = await view(t, 'tasks');
  await press(page, 'Propose a table');
  await heading(page, 'Draft schema');
  await see(page, 'It fits the 2 documents.');
  assert.deepEqual(JSON.parse(await label(page, JSON_FIELD).inputValue()),
    JSON.parse(command('tasks', '--propose', '--table')));
  await page.getByRole('rowheader', { name: '<b>n' }).waitFor();
  await see(page, 'note has only nulls');

  // The draft outlasts a look at the documents.
  await tab(page, 'Documents');
  await page.getByRole('link', { name: 'a', exact: true }).waitFor();
  await tab(page, 'Schema');
  await press(page, 'Check the documents');
  await see(page, 'in 1 document: due.');
  await examine(page, 'a checked table');
  assert.equal(await statusOf('tasks/schema/current'), 404);
  await press(page, 'Declare and fill');
  await see(page, 'Declared the table tasks, and filled its documents.');
  assert.equal(await send('GET', '/tasks/a'),
    '{"id":"a","due":"2026-03-01T11:00:00.000Z","<b>n":9007199254740993}');
});

test('the panel makes two tables, links them, and renames and removes a field', options, async (t) => {
  const hostile = '<img src=x onerror="alert(1)">';
  const page = await view(t, 'customers');
  const field = (name) => page.getByRole('group', { name: `Field ${name}`, exact: true });
  async function startTable(...names) {
    await press(page, 'New table');
    await label(page, 'Table name').focus();
    for (const name of names) {
      await page.keyboard.insertText(name);
      await page.keyboard.press('Enter');
    }
  }
  await startTable('customers', 'name');
  await press(page, 'Create table');
  await see(page, 'Created the table customers.');
  await send('POST', '/customers', { name: 'Ada' });
  await page.locator('#collections').getByText('customers').waitFor();
  await startTable('orders', 'customer_id', 'item', hostile);
  await label(field('customer_id'), 'Type').selectOption('reference');
  await label(page, 'When the referenced document is deleted').selectOption('cascade');
  await field('item').locator('.grip').dragTo(field('customer_id'));
  await press(page, 'Add created and updated times');
  await press(page, 'Create table');
  await see(page, 'Created the table orders.');
  for (let n = 0; n < 2; n++) await send('POST', '/orders', { customer_id: 1, item: 'oar', [hostile]: 'x' });

  await tab(page, 'Schema');
  await label(page, 'Parents').getByRole('link', { name: 'customers' }).click();
  await label(page, 'Children').getByRole('link', { name: 'orders' }).click();
  await label(page, 'Parents').getByText('by customer_id, deletes cascade').waitFor();
  await press(page, 'Edit table');
  await type(field('customer_id'), 'Name', 'buyer');
  await press(field(hostile), 'Remove field');
  await label(field('item'), 'Unique').check();
  await press(page, 'Save table');
  await see(field('item'), '2 has the same value as 1');
  await see(page, 'Nothing was changed.');
  await examine(page, 'the table panel');

  // A duplicate that comes after the checks stops the save halfway.
  await send('PATCH', '/orders/2', { item: 'tar' });
  await press(page, 'Save table');
  await see(page, `Remove ${hostile}`);
  await see(page, 'This deletes 2 values.');
  await send('PATCH', '/orders/2', { item: 'oar' });
  await press(page, 'Remove and save');
  await see(page, 'Already stored: the fields.');
  await send('DELETE', '/orders/2');
  await press(page, 'Save table');
  await see(page, 'Saved the table orders.');
  await see(page, 'by buyer, deletes cascade');
  await page.getByRole('rowheader', { name: 'buyer' }).waitFor();
  await examine(page, 'a table with its parent');
  const { properties } = JSON.parse(await send('GET', '/orders/schema/current'));
  assert.deepEqual(Object.keys(properties), ['id', 'item', 'buyer', 'created', 'updated']);
});

test('the keyboard adds a field with a default to a collection without a schema', options, async (t) => {
  await send('PUT', '/notes/a', { text: 'Tar' });
  const page = await view(t, 'notes', { viewport: { width: 390, height: 800 } });
  const { use, enter, select } = HANDS.keyboard(page);
  await use(button(page, 'Choose the fields'));
  await use(button(page, 'Add field'));
  await enter(label(page, 'Name').last(), 'status');
  await select(label(page, 'Type').last(), 'Choice');
  await enter(label(page, 'Choices, one per line'), 'open\ndone');
  await select(label(page, 'Default').last(), 'done');
  await use(button(page, 'Description and order').last());
  await use(button(page, 'Move up'));
  await use(button(page, 'Save table'));
  await see(page, 'This writes it into 1 stored document');
  await use(button(page, 'Save changes'));
  await heading(page, 'Table');
  assert.deepEqual(await page.locator('.schema-fields th code').allTextContents(), ['status', 'text']);
  assert.equal(await send('GET', '/notes/a'), '{"id":"a","text":"Tar","status":"done"}');
  assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 390);
});

test('an interrupted filling is shown as unfinished, until somebody finishes it', options, async (t) => {
  await send('PUT', '/bills/a', {});
  await send('PUT', '/bills/schema/current?table=true', { properties: {} });
  const page = await view(t, 'bills');
  const interrupt = (response) => page.route(/existing=fill/, async (route) => {
    await declareUnfinished('bills', route.request().postData());
    await route.fulfill(response);
  }, { times: 1 });
  await type(page, JSON_FIELD, '{"properties": {"paid": {"default": false}}}');
  await press(page, 'Check the documents');
  await interrupt({ status: 507, json: { type: 'about:blank', code: 'store_full', detail: 'No space.', filled: 0 } });
  await press(page, 'Declare and fill');
  await see(page, 'No space.');
  await heading(page, 'Unfinished table');
  await interrupt({ json: {} }); // a success that is not the node's
  await press(page, 'Finish backfill');
  await see(page, 'The table may be unfinished');
  assert.equal(await page.locator('#notice').textContent(), '');
  assert.equal(await statusOf('bills?paid:eq=false'), 409);
  await press(page, 'Finish backfill');
  await see(page, 'Filled the documents of bills.');
  await heading(page, 'Table');
  assert.equal(await send('GET', '/bills?paid:eq=false&fields=id'), '[{"id":"a"}]');

  await declareUnfinished('bills', '{"properties":{"paid":true,"sent":{"default":0}}}');
  await page.reload();
  await see(page, 'queries on sent are refused');
  command('bills', '--fill');
  await heading(page, 'Table');
});

test('a plain schema gets a field, and changes its kind', options, async (t) => {
  await send('PUT', '/boats/schema/current', { properties: { name: true } });
  const page = await view(t, 'boats');
  const radio = await page.getByRole('radio', { name: /^Strict/ }).boundingBox();
  const words = await page.getByText('Strict Also refuses').boundingBox();
  assert.ok(radio.x < words.x && radio.y >= words.y, 'the radio button is beside its label');
  await press(page, 'Add field');
  await type(page, 'Name', 'name');
  await press(page, 'Continue');
  await see(page, 'exists already');
  await type(page, 'Name', 'port');
  await press(page, 'Continue');
  for (const title of ['Table', 'Strict schema', 'Plain schema']) {
    await page.getByRole('radio', { name: new RegExp(`^${title.split(' ')[0]}`) }).check();
    await press(page, 'Declare schema');
    await heading(page, title);
    assert.equal(await statusOf('boats?nmae:eq=Ada'), title === 'Plain schema' ? 200 : 400);
  }
  assert.equal(await send('GET', '/boats/schema/current'), '{"properties":{"name":true,"port":{"type":"string"}}}');
});

test('a schema is checked, declared, enforced and removed', options, async (t) => {
  const shops = '/v1/collections/shops';
  const schemaStatus = async () => (await ask(cluster.leader, 'GET', `${shops}/schema/current`)).status;
  const withZip = (zip) => `{"properties": {"a/b": {"items": {"properties": {"zip": ${zip}}, "required": ["zip"]}}}}`;
  await ask(cluster.leader, 'PUT', `${shops}/old`, { body: '{"a/b":[{"zip":"01067"},{"zip":80331}]}' });
  const page = await view(t, 'shops');
  await see(page, 'This collection has no schema.');
  await press(page, 'Write a JSON Schema');
  await type(page, JSON_FIELD, withZip('\n{"type": "text"}'));
  await press(page, 'Check the documents');
  await see(page, 'Line 2, character 10');
  await type(page, JSON_FIELD, withZip('{"nullable": true}'));
  await press(page, 'Check the documents');
  await see(page, 'zip/nullable is ignored');
  await page.getByLabel('Allow null').check();
  await see(page, 'It fits the 1 document.');
  assert.equal(await page.getByText('is ignored').count(), 0);
  await type(page, JSON_FIELD, withZip('true'));
  await button(page, 'Check the documents').dblclick();
  await see(page, 'It fits the 1 document.');
  await type(page, JSON_FIELD, withZip('{"type": "string"}'));
  await press(page, 'Check the documents');
  await see(page, 'It rejects 1 of 1 document.');
  await page.getByRole('link', { name: 'old' }).waitFor();
  assert.equal(await schemaStatus(), 404);
  await press(page, 'Declare it anyway');
  await see(page, 'Declared the schema of shops.');

  await page.goto(`${cluster.followers[0].url}/#/c/shops/old`);
  await see(page, /As of revision/);
  for (const [second, place] of [['{}', 'Line 2, character 1'], ['{\n"zip": 1}', 'Line 3, character 8']]) {
    await editor(page).fill(`{"a/b": [{"zip": "01067"},\n${second}]}`);
    await press(page, 'Save');
    await dialog(page).locator('.mistake').getByText(place).waitFor();
    assert.match(await dialog(page).locator('.mistake').textContent(), /zip/);
  }

  const other = await page.context().newPage();
  await other.goto(`${cluster.leader.url}/#/c/shops`);
  await tab(other, 'Schema');
  await see(other, 'Every write must fit');
  const shown = await label(other, JSON_FIELD).inputValue();
  assert.deepEqual(JSON.parse(shown), JSON.parse(withZip('{"type": "string"}')));
  await press(other, 'Schema actions');
  await menuItem(other, 'Remove schema').click();
  await press(other, 'Remove schema');
  await see(other, 'Removed the schema of shops.');
  assert.equal(await schemaStatus(), 404);
  // The same text is a new write, not a repetition of the rejected one.
  await page.bringToFront();
  await press(page, 'Save');
  await see(page, 'Saved old.');
});

test('a newer schema is neither replaced nor removed unseen', options, async (t) => {
  const path = '/rafts/schema/current';
  await send('PUT', path, { required: ['a'] });
  const page = await view(t, 'rafts');
  await see(page, 'Every write must fit');
  await type(page, JSON_FIELD, '{"required": ["mine"]}');
  await press(page, 'Check the documents');
  await send('PUT', path, { required: ['b'] });
  await press(page, 'Declare schema');
  await page.getByRole('region', { name: 'The schema as it is now' }).getByText('"b"').waitFor();
  await examine(page, 'a newer schema');
  assert.equal(await send('GET', path), '{"required":["b"]}');
  await send('PUT', path, { required: ['c'] });
  await press(page, 'Schema actions');
  await menuItem(page, 'Remove schema').click();
  await press(page, 'Remove schema');
  await see(page, '"required": ["c"]');
  assert.equal(await send('GET', path), '{"required":["c"]}');
  await press(page, 'Check the documents');
  await press(page, 'Declare schema');
  await see(page, 'Declared the schema of rafts.');
  assert.equal(await send('GET', path), '{"required":["mine"]}');
});

test('a proxy that hides the list of schemas is named, unless the kind is known', options, async (t) => {
  await send('PUT', '/piers/schema/current?table=true', { properties: { depth: { type: 'number', default: 2 } } });
  await send('PUT', '/quays/schema/current?strict=true', { properties: { depth: { type: 'number' } } });
  const page = await open(t, `${cluster.leader.url}/`);
  await page.route('**/v1/schemas', (route) => route.fulfill({ contentType: 'text/html', body: '<title>Shop</title>' }));
  await page.goto(`${cluster.leader.url}/#/c/piers?tab=schema`);
  await page.getByRole('row', { name: 'depth Number 2' }).waitFor();
  await page.goto(`${cluster.leader.url}/#/c/quays?tab=schema`);
  await page.getByText('A proxy must pass that path on.').waitFor();
});

// This one is last, since it takes the right to write away.
test('a reader sees the fields, and is offered no change', options, async (t) => {
  await send('PUT', '/docks/schema/current?table=true', { properties: { depth: { type: 'number', default: 2 } } });
  const boss = await ask(cluster.leader, 'POST', '/v1/tokens', { body: { name: 'boss', may: 'manage' } });
  const headers = { authorization: `Bearer ${boss.json().token}` };
  await ask(cluster.leader, 'PUT', '/v1/tokens/anyone', { body: { may: 'read' }, headers });
  const page = await open(t, `${cluster.leader.url}/#/c/docks?tab=schema`, { colorScheme: 'dark' });
  await page.getByRole('row', { name: 'depth Number 2' }).waitFor();
  await page.getByText('you may read').waitFor({ state: 'attached' }); // the rights are known
  assert.deepEqual(await page.locator('.schema').getByRole('button').allTextContents(), ['Copy']);
  assert.equal(await label(page, JSON_FIELD).isEditable(), false);
  await examine(page, 'the schema of a reader');
});
