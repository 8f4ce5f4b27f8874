// Documents are made, changed, deleted, imported and exported by clicking and typing; what two people
// change at the same time is put side by side.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { button, dialog, editor, label, LIMIT_MS, open, pick, press, row, runLine, see, shows, type } from './browser.js';

const cluster = withCluster();
const ITEMS = '/v1/collections/items';
const stored = async (path) => (await ask(cluster.leader, 'GET', path)).text;
const put = (id, body) => ask(cluster.leader, 'PUT', `${ITEMS}/${id}`, { body });
const openItem = (page, id) => page.getByRole('link', { name: id, exact: true }).click();

test('a document is made, changed, deleted and put back', { timeout: LIMIT_MS }, async (t) => {
  const page = await open(t, cluster.followers[0].url);
  await type(page, 'New collection', 'items');
  await press(page, 'Add the collection');
  await press(page, 'New');
  await editor(page).fill('{\n  "id": "oar",\n  "price": 12.50,\n}');
  await page.getByText('Remove the trailing comma').waitFor();
  await press(page, 'Create');
  await press(page, 'Line 3, character 17');
  await editor(page).press('Delete');
  await press(page, 'Create');
  await shows(page, ['oar']);
  assert.equal(await stored(`${ITEMS}/oar`), '{"id":"oar","price":12.50}');

  await openItem(page, 'oar');
  await page.getByText(/As of revision/).waitFor();
  await editor(page).fill('{"id": "oar", "price": 12345678901234567890.10}');
  await press(page, 'Save');
  await row(page, 'oar').getByText('12345678901234567890.10').waitFor();

  await openItem(page, 'oar');
  await page.getByText(/As of revision/).waitFor();
  await press(page, 'Delete');
  await page.locator('tr.gone').waitFor();
  assert.equal((await ask(cluster.leader, 'GET', `${ITEMS}/oar`)).status, 404);
  await press(page, 'Undo');
  await page.getByText('Restored oar.').waitFor();
  assert.equal(await stored(`${ITEMS}/oar`), '{"id":"oar","price":12345678901234567890.10}');
});

test('two pages change the same document', { timeout: LIMIT_MS }, async (t) => {
  await put('sail', { price: 80, left: 3 });
  const pages = [];
  for (const { url } of cluster.followers) pages.push(await open(t, `${url}/#/c/items/sail`));
  for (const page of pages) await page.getByText(/As of revision/).waitFor();
  const [one, other] = pages;
  await other.getByText(/As of revision/).waitFor();
  await one.route('**/v1/changes*', (route) => route.abort()); // it hears nothing before it saves
  await editor(one).fill('{"id": "sail", "price": 85, "left": 3}');
  await editor(other).fill('{"id": "sail", "price": 82, "left": 2}');
  await press(other, 'Save');
  await other.getByText('Saved sail.').waitFor();
  await press(one, 'Save');
  const theirs = one.getByRole('region', { name: 'The document as it is now' });
  await theirs.getByText('"left": 2').waitFor();
  assert.deepEqual(await theirs.locator('.other').allTextContents(), ['  "price": 82,']);
  assert.equal(await stored(`${ITEMS}/sail`), '{"id":"sail","price":82,"left":2}');
  await press(one, 'Save mine');
  await one.getByText('Saved sail.').waitFor();
  assert.equal(await stored(`${ITEMS}/sail`), '{"id":"sail","price":85,"left":2}');

  // Whoever has a document open is told, and loses nothing.
  await openItem(other, 'sail');
  await other.getByText(/As of revision/).waitFor();
  await editor(other).fill('{"id": "sail", "mine": true}');
  await put('sail', { price: 1 });
  await press(other, 'Show it');
  await press(other, 'take theirs');
  assert.deepEqual(JSON.parse(await editor(other).inputValue()), { id: 'sail', mine: true, price: 1 });
  await ask(cluster.leader, 'DELETE', `${ITEMS}/sail`);
  await press(other, 'Show it');
  await other.getByText('Somebody has deleted this document').waitFor();
  await press(other, 'Save mine');
  await other.getByRole('dialog').waitFor({ state: 'detached' });
  assert.equal(await stored(`${ITEMS}/sail`), '{"id":"sail","mine":true,"price":1}');
});

test('a document that has not arrived has no changes to lose', { timeout: LIMIT_MS }, async (t) => {
  await put('anchor', { kg: 12 });
  const page = await open(t, `${cluster.leader.url}/#/c/items`);
  await page.route(`**${ITEMS}/anchor*`, () => {}); // it gets no answer
  for (const leave of [() => press(page, 'Close'), () => page.keyboard.press('Escape'), () => page.goBack()]) {
    await openItem(page, 'anchor');
    await editor(page).waitFor();
    await leave();
    await dialog(page).waitFor({ state: 'detached' });
  }
});

test('a document that expires keeps its time', { timeout: LIMIT_MS }, async (t) => {
  await put('lamp?expires_in=3600', { lit: true });
  const page = await open(t, `${cluster.leader.url}/#/c/items/lamp`);
  await page.getByText(/, to be deleted at/).waitFor();
  await editor(page).fill('{"id": "lamp", "lit": false}');
  await press(page, 'Save');
  await page.getByText('Saved lamp.').waitFor();
  const { headers } = await ask(cluster.leader, 'GET', `${ITEMS}/lamp`);
  const left = Number(headers['coracle-expires-in']);
  assert.ok(left > 3000 && left <= 3600, `${left} s`);
});

test('the line for curl saves the same', { timeout: LIMIT_MS }, async (t) => {
  const id = "it's $(x) `y` \\ é";
  await put(encodeURIComponent(id), { n: 1 });
  const page = await open(t, `${cluster.leader.url}/#/c/items/${encodeURIComponent(id)}`);
  await page.getByText(/As of revision/).waitFor();
  await editor(page).fill(JSON.stringify({ id, n: 2, text: '\'\n" $HOME !!' }));
  const line = page.getByLabel('The same request with curl').last();
  await line.getByText('-X PUT').waitFor();
  assert.deepEqual(JSON.parse(await runLine(dialog(page))), { id, n: 2, text: '\'\n" $HOME !!' });
  await editor(page).fill(JSON.stringify({ id, n: 3 }));
  await line.getByText('-X PATCH').waitFor();
  assert.equal(JSON.parse(await runLine(dialog(page))).code, 'patch_test_failed');
  await put(encodeURIComponent(id), { n: 1, more: true });
  assert.deepEqual(JSON.parse(await runLine(dialog(page))), { id, n: 3, more: true });
});

test('JSON has colours, and a mistake is shown far down in the largest document', { timeout: LIMIT_MS }, async (t) => {
  const lines = Array.from({ length: 5000 }, (_, n) => `${n} ${'x'.repeat(200)}`);
  await put('large', { lines, last: { '<i>': '<b>: 1', n: -1.5, on: null } });
  const page = await open(t, `${cluster.leader.url}/#/c/items/large`);
  const drawn = (selector) => page.locator(`.json-copy ${selector}`).allTextContents();
  await see(page, /As of revision/);
  await editor(page).evaluate((area) => area.setSelectionRange(area.value.indexOf('-1.5'), area.value.indexOf('-1.5')));
  await page.keyboard.insertText('oops ');
  await editor(page).evaluate((area) => area.scrollTo(0, 0));
  await press(page, 'Line 5007, character 10');
  await page.locator('[data-line="5007"] .json-wrong').getByText('oops').waitFor();
  assert.deepEqual(await drawn('.json-name'), ['"last"', '"<i>"', '"n"', '"on"']);
  assert.deepEqual([await drawn('.json-number'), await drawn('.json-word')], [['-1.5'], ['null']]);
  assert.equal((await drawn('.json-string')).at(-1), '"<b>: 1"');
  assert.ok((await drawn('[data-line]')).length < 50, 'only the lines in view are drawn');

  // The colours lie exactly behind the text.
  const { x, y, height } = await page.locator('.json-copy .json-word').boundingBox();
  await page.mouse.click(x + 1, y + height / 2);
  assert.equal(await editor(page).evaluate((area) => area.value.substr(area.selectionStart, 4)), 'null');
});

test('a document with very many values gets long lines, and keeps its bytes', { timeout: LIMIT_MS }, async (t) => {
  const text = `{"id":"many", "n":1,"points":[${Array.from({ length: 12000 }, (_, n) => `${n}.0`)}]}`;
  const plots = '/v1/collections/plots';
  await ask(cluster.leader, 'PUT', `${plots}/schema/current`, { body: { properties: { n: { type: 'integer' } } } });
  await ask(cluster.leader, 'PUT', `${plots}/many`, { body: text });
  const page = await open(t, `${cluster.leader.url}/#/c/plots/many`);
  await see(page, /As of revision/);
  const shown = await editor(page).inputValue();
  assert.ok(shown.split('\n').length < 300);
  await editor(page).evaluate((area, at) => area.setSelectionRange(at, at), shown.indexOf('1'));
  await page.keyboard.type('2');
  await label(dialog(page), 'n').click(); // it is disabled until the form has followed
  assert.equal(await label(dialog(page), 'n').inputValue(), '21');
  await press(page, 'Save');
  await see(page, 'Saved many.');
  assert.equal(await stored(`${plots}/many`), text.replace('1', '21'));
});

test('import, export and drop', { timeout: LIMIT_MS }, async (t) => {
  const page = await open(t, `${cluster.followers[1].url}/#/c/fleet`);
  const lines = Array.from({ length: 5000 }, (_, i) => `{"id":"b${i}","n":${i}.0}`);
  lines[2] = '{"id":"b2","n":}';
  lines[3] = '{"id":"b0"}';
  const choose = (name, text) =>
    page
      .getByLabel('File', { exact: true })
      .setInputFiles({ name, mimeType: 'text/plain', buffer: Buffer.from(text) });
  await pick(page, 'Import');
  await choose('fleet.ndjson', lines.join('\n'));
  await press(page.getByRole('dialog'), 'Import');
  await page.getByText('5,000 documents read: 4,998 new, 2 rejected.').waitFor();
  await page.getByText(/^Document 3: Expected a value/).waitFor();
  await page.getByText('Document 4: Line 1 has the same id').waitFor();
  await choose('fleet.json', '[{"n": 1},\n {"id": "b0", "n": 7}]');
  const existing = page.getByLabel('If an id exists already');
  const line = () => page.getByLabel('The same request with curl').last().textContent();
  await existing.selectOption('Replace the document');
  assert.match(await line(), /fleet\?existing=replace'$/);
  await press(page.getByRole('dialog'), 'Import');
  await press(page, 'Add with new ids');
  await page.getByText('2 documents read: 1 new, 1 replaced.').waitFor();
  await choose('fleet.csv', 'id,name\nb0,Puffin\n');
  await page.getByRole('dialog').getByRole('cell', { name: 'Puffin' }).waitFor();
  await existing.selectOption('Merge the new fields into it');
  assert.match(await line(), /fleet\?existing=merge\b/);
  await press(page.getByRole('dialog'), 'Import');
  await page.getByText('1 document read: 0 new, 1 merged.').waitFor();
  assert.deepEqual(JSON.parse(await stored('/v1/collections/fleet/b0')), { id: 'b0', n: 7, name: 'Puffin' });
  await press(page, 'Close');

  await page.goto(`${cluster.followers[1].url}/#/c/fleet?n:lt=3`);
  await button(page, 'Remove: n is less than 3').waitFor();
  await pick(page, 'Export');
  const [download] = await Promise.all([page.waitForEvent('download'), press(page, 'Download as NDJSON')]);
  assert.equal(download.suggestedFilename(), 'fleet.ndjson');
  const exported = readFileSync(await download.path(), 'utf8');
  assert.match(exported, /^\{"id":"[0-9A-Z]{26}","n": 1\}\n\{"id":"b1","n":1\.0\}\n$/);

  await press(page, 'Remove: n is less than 3'); // a part of a collection cannot be emptied
  await pick(page, 'Empty collection');
  await type(page, 'Type the collection name to confirm', 'fleets');
  await press(page, 'Empty collection');
  await page.getByText('The name does not match').waitFor();
  await type(page, 'Type the collection name to confirm', 'fleet');
  await press(page, 'Empty collection');
  await page.getByText('Emptied fleet.').waitFor();
  assert.equal(await stored('/v1/collections/fleet'), '[]');
});
