// The page shows documents of any shape, those that meet conditions, in an order, and what changes while it
// is open. The line for curl gives the same.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { dialog, label, LIMIT_MS, menuItems, open, pick, press, row, runLine, see, shows, type } from './browser.js';

const cluster = withCluster();
const NDJSON = { 'content-type': 'application/x-ndjson' };

const put = (collection, documents) =>
  ask(cluster.leader, 'POST', `/v1/collections/${collection}?existing=replace`, {
    body: documents.map((document) => JSON.stringify(document)).join('\n'),
    headers: NDJSON,
  });
const id = (i) => `t${String(i).padStart(3, '0')}`;
const ids = (from, to) =>
  Array.from({ length: Math.abs(to - from) + 1 }, (_, i) => id(from < to ? from + i : from - i));

test('conditions, a search, an order and pages', { timeout: LIMIT_MS }, async (t) => {
  await put(
    'things',
    Array.from({ length: 120 }, (_, i) => ({ id: id(i), n: i, kind: i % 2 ? 'oar' : 'rope', a: { b: i } })),
  );
  const page = await open(t, cluster.leader.url);
  await page.getByRole('link', { name: 'things 120' }).click();
  await shows(page, ids(0, 49));
  await page.getByRole('link', { name: 'Next' }).first().click();
  await shows(page, ids(50, 99));
  await page.getByRole('link', { name: 'Next' }).first().press('Enter');
  await shows(page, ids(100, 119));
  await page.reload();
  await shows(page, ids(100, 119));
  await page.getByRole('link', { name: 'Previous' }).first().click();
  await shows(page, ids(50, 99));

  for (const order of ['ascending', 'descending']) {
    await press(page, 'n');
    await page.locator(`[aria-sort=${order}]`).waitFor();
  }
  await shows(page, ids(119, 70));
  await press(page, 'Filter');
  await type(page, 'Field', 'a.b');
  await page.getByLabel('Operator').selectOption('is less than');
  await type(page, 'Value', '5');
  await press(page, 'Add');
  await shows(page, ids(4, 0));
  await type(page, 'Search for an id or text', 'OAR');
  await shows(page, [id(3), id(1)]);
  await page.getByText('2 of 120 documents').waitFor();
  assert.deepEqual(
    JSON.parse(await runLine(page)).map(({ n }) => n),
    [3, 1],
  );
  await press(page, 'Remove: a.b is less than 5');
  await shows(
    page,
    ids(119, 1)
      .filter((_, i) => i % 2 === 0)
      .slice(0, 50),
  );
  await page.goBack();
  await shows(page, [id(3), id(1)]);
});

test('a button waits until it is known whether the search is an id', { timeout: LIMIT_MS }, async (t) => {
  await put('parts', [{ id: 'p1' }, { id: 'p2', fits: 'p1' }, { id: 'p3', fits: 'p1' }]);
  const page = await open(t, `${cluster.leader.url}/#/c/parts`);
  await shows(page, ['p1', 'p2', 'p3']);
  let release;
  const released = new Promise((resolve) => (release = resolve));
  await page.route(/parts\?id(:|%3A)in=/, (route) => released.then(() => route.continue()));
  await type(page, 'Search for an id or text', 'p1');
  await pick(page, 'Delete all matches');
  release();
  await page.getByRole('dialog').getByText('id is "p1"').waitFor();
  await press(page, 'Delete 1 document');
  await shows(page, ['p2', 'p3']); // without that id, the search finds the text

  // A document that gets the id later is one more match of the text. The dialog deletes what the table counts.
  await put('parts', [{ id: 'p1' }]);
  await pick(page, 'Delete all 3');
  await press(page, 'Delete 3 documents');
  await see(page, 'No document matches the filters.');
});

test('finding one document, and its nested fields', { timeout: LIMIT_MS }, async (t) => {
  await put('orders', [
    { id: 7, shop: { name: 'Oar shop', at: { city: 'Kiel' } }, 'shop.name': 'dotted', tags: ['a', 'b, c'], lines: [{}] },
    { id: '007', shop: { name: 'Sails', at: null }, tags: [], note: 'see 7' },
    { id: 'a, "b"', shop: { name: 'Buoys', 'v1.0': 1 } },
  ]);
  const page = await open(t, `${cluster.followers[0].url}/#/c/orders`);
  const search = (text) => type(page, 'Search for an id or text', text);
  const headings = () => page.locator('.rows thead th').allTextContents();
  await shows(page, ['7', '007', 'a, "b"']);
  const usual = ['id', 'shop.name', 'shop.at.city', 'shop.v1.0', '/shop.name', 'tags', 'lines', 'note'];
  assert.deepEqual(await headings(), usual);
  const cells = await row(page, '7').getByRole('cell').allTextContents();
  assert.deepEqual(cells, ['', 'Oar shop', 'Kiel', '', 'dotted', 'a, "b, c"', '1 item', '']);

  for (const text of ['007', 'a, "b"', '7']) {
    await search(text);
    await shows(page, [text]);
  }
  assert.deepEqual(JSON.parse(await runLine(page)).map((order) => order.id), [7]);
  await pick(page, 'Delete all 1');
  await page.getByRole('dialog').getByText('id is 7').waitFor(); // not the documents that have 7 in their text
  await press(page, 'Close');
  await press(page, 'Search the text instead');
  await shows(page, ['007']);
  await search('8');
  await see(page, 'For a number in another field, add a filter.');
  await page.goto(`${cluster.followers[0].url}/#/c/orders?q=7&shop.name:eq=Sails`);
  await see(page, 'A document has this id, but does not match the filters.');

  await page.getByRole('link', { name: 'orders 3' }).click();
  await press(page, 'shop.name');
  await shows(page, ['a, "b"', '7', '007']);
  await press(page, 'Columns');
  for (const name of ['shop.at.city', 'shop.v1.0', 'tags', 'lines', 'note'])
    await label(label(page, 'Columns'), name).uncheck();
  await pick(page, 'Export');
  const [download] = await Promise.all([page.waitForEvent('download'), press(page, 'Download as CSV')]);
  const lines = readFileSync(await download.path(), 'utf8').split('\r\n').slice(1);
  assert.deepEqual(lines, ['"a, ""b""","Buoys",', '7,"Oar shop","dotted"', '"\'007","Sails",', '']);
  await page.goto(`${cluster.followers[0].url}/#/c/orders`);
  await page.waitForURL(/orders\?columns=id,shop.name,\/shop.name$/);
  await shows(page, ['7', '007', 'a, "b"']);
  await press(page, 'Columns');
  await press(page, 'Reset');
  await page.keyboard.press('Escape');
  await row(page, '7').getByText('Kiel').waitFor();
  assert.deepEqual(await page.evaluate(() => Object.keys(localStorage)), ['sort orders']);

  // Selecting a word, or the row, opens nothing. Else the dialog would cover the row, and the next step would fail.
  const { x, y, width, height } = await row(page, '7').getByText('Kiel').boundingBox();
  await page.mouse.move(x + 1, y + height / 2);
  await page.mouse.down();
  await page.mouse.move(x + width + 5, y + height / 2);
  await page.mouse.up();
  assert.equal(await page.evaluate(() => `${getSelection()}`.trim()), 'Kiel');
  await label(page, 'Choose 7').check();
  await label(page, 'Choose 7').uncheck();
  await page.keyboard.press('Enter');
  await page.waitForURL(/orders\/7$/);
  await press(page, 'Close');
  await row(page, '007').getByText('Sails').click();
  await page.waitForURL(/orders\/007$/);
});

test('what others change is seen where it stands', { timeout: LIMIT_MS }, async (t) => {
  await put('live', [{ id: 'a', n: 1 }, { id: 'c', n: 3 }]); // prettier-ignore
  const page = await open(t, `${cluster.followers[0].url}/#/c/live`);
  await shows(page, ['a', 'c']);
  await put('live', [{ id: 'a', n: 10 }]);
  await page.locator('tr.changed', { hasText: '10' }).waitFor();
  await put('live', [{ id: 'b', n: 2 }]);
  await shows(page, ['a', 'c', 'b']); // at the end, so that none moves
  await ask(cluster.leader, 'DELETE', '/v1/collections/live/c');
  await page.locator('tr.gone').getByText('c', { exact: true }).waitFor();
  await page.getByRole('link', { name: 'live 2' }).waitFor();
  await page.reload();
  await shows(page, ['a', 'b']);
});

test('a ranked search is live, and its buttons act on its matches', { timeout: LIMIT_MS }, async (t) => {
  const path = '/v1/collections/texts';
  await ask(cluster.leader, 'PUT', `${path}/search/current`, { body: { fields: { title: 1 } } });
  const titles = ['rust on an old boat', 'trust', 'rust'];
  await put('texts', titles.map((title, i) => ({ id: i + 1, title, ...(i > 0 && { old: true }) })));
  assert.equal((await ask(cluster.leader, 'GET', `${path}?match=rust`)).status, 200); // it waits for the index
  const page = await open(t, `${cluster.leader.url}/#/c/texts?q=rus`);
  await shows(page, ['3', '1']);
  assert.deepEqual(JSON.parse(await runLine(page)).map((text) => text.id), [3, 1]);
  await press(page, 'Search all text instead');
  await shows(page, ['1', '2', '3']);
  await press(page, 'Use ranked search');
  await shows(page, ['3', '1']);

  await put('texts', [{ id: 4, title: 'crust' }, { id: 1, title: 'a boat' }, { id: 5, title: 'more rust' }]);
  await shows(page, ['3', '1', '5']);
  await page.locator('tr.gone').getByText('1', { exact: true }).waitFor();
  await pick(page, 'Export');
  const [download] = await Promise.all([page.waitForEvent('download'), press(page, 'Download as NDJSON')]);
  assert.deepEqual(readFileSync(await download.path(), 'utf8').match(/"id":\d/g), ['"id":3', '"id":5']);
  await pick(page, 'Change all 2');
  await label(page, 'Action').selectOption('Remove a field');
  await type(page.getByRole('dialog'), 'Field', 'old');
  await press(page, 'Change 2 documents');
  await see(page, 'Changed 1 of 2 documents.');
  await shows(page, ['3', '5']);
  await pick(page, 'Delete all 2');
  await press(page, 'Delete 2 documents');
  await see(page, 'No document matches the filters.');
  const rest = await ask(cluster.leader, 'GET', `${path}?fields=id,old`);
  assert.deepEqual(rest.json(), [{ id: 1 }, { id: 2, old: true }, { id: 4 }]);
});

test('the order is remembered, 12,50 is no price, and a drop empties the view', { timeout: LIMIT_MS }, async (t) => {
  await put('prices', [{ id: 'a', price: 2 }, { id: 'b', price: 1 }]);
  const page = await open(t, `${cluster.leader.url}/#/c/prices`);
  await press(page, 'price');
  await shows(page, ['b', 'a']);
  await page.getByRole('link', { name: 'Coracle' }).click();
  await page.getByRole('heading', { name: 'Elections' }).waitFor();
  await page.getByRole('link', { name: 'prices 2' }).click();
  await shows(page, ['b', 'a']);

  await pick(page, 'Change all 2');
  await type(page.getByRole('dialog'), 'Field', 'price');
  await type(page.getByRole('dialog'), 'Value', '12,50');
  await see(page, 'Enter a number, such as 1234.50. To store a string in this field, write "12,50".');
  await press(page, 'Close');
  await press(page, 'Filter');
  await type(page, 'Field', 'price');
  await type(page, 'Value', '12,50');
  await press(page, 'Add');
  await see(page, '12,50 is not a number.');

  await ask(cluster.leader, 'DELETE', '/v1/collections/prices?drop=true');
  await see(page, 'This collection has no documents.');
  assert.deepEqual(await menuItems(page), ['Import', 'Export', 'Empty collection', 'Delete collection']);
});

const NASTY = [
  '<img src=x onerror="document.title=1"><script>document.title = 1</script>',
  'it\'s $(touch x) `id` \\ !! "',
  'a/b?c=d#e%2F&f+g',
  ' ',
  '../..\u202E日本 \u{1F6A3}',
  'x'.repeat(500),
];

test('texts stay texts, whatever is in them', { timeout: LIMIT_MS }, async (t) => {
  const documents = NASTY.map((text) => ({ id: text, [text]: text, deep: { [text]: [text, [[[{}]]]] } }));
  await put('nasty', documents);
  const page = await open(t, `${cluster.leader.url}/#/c/nasty`);
  await page.getByText('6 documents').waitFor();
  await page.locator('tbody th a').first().waitFor(); // the count may come before the rows
  assert.equal(await page.locator('main img, main script, nav script').count(), 0);
  for (const document of documents) {
    await page
      .locator('tbody th a')
      .evaluateAll((links, text) => links.find(({ title }) => title === text).click(), document.id);
    await page.getByText(/As of revision/).waitFor();
    assert.deepEqual(JSON.parse(await page.getByLabel('The document as JSON').inputValue()), document);
    assert.deepEqual(JSON.parse(await runLine(dialog(page))), document);
    await press(page, 'Close');
  }
  for (const text of NASTY.slice(0, 3)) {
    const heading = page.getByRole('columnheader', { name: text });
    await heading.getByRole('button').click();
    await heading.and(page.locator('[aria-sort=ascending]')).waitFor();
    assert.equal(JSON.parse(await runLine(page))[0].id, text); // the only one that has the member
  }
  assert.equal(await page.title(), 'nasty · Coracle');
});

test('from one document straight to another', { timeout: LIMIT_MS }, async (t) => {
  await put('first', [{ id: 'a', n: 1 }, { id: 'b', n: 2 }]); // prettier-ignore
  await put('second', [{ id: 'a', n: 3 }]);
  const page = await open(t, `${cluster.leader.url}/#/c/first/a`);
  const has = (n) =>
    page.waitForFunction((text) => document.querySelector('textarea')?.value.includes(text), `"n": ${n}`);
  await has(1);
  await shows(page, ['a', 'b']);
  // Both before the browser has told the page of anything.
  await page.evaluate(() => {
    document.querySelector('dialog [aria-label=Close]').click();
    document.querySelector('a[title=b]').click();
  });
  await has(2);
  for (const [place, n] of [['first/a', 1], ['second/a', 3], ['first/b', 2]]) { // prettier-ignore
    await page.evaluate((to) => (location.hash = `#/c/${to}`), place);
    await has(n);
  }
  assert.equal(await page.getByRole('dialog').count(), 1);
});

test('wide documents, and long ones', { timeout: LIMIT_MS }, async (t) => {
  const wide = Object.fromEntries(Array.from({ length: 1000 }, (_, i) => [`member${i}`, i]));
  await put('wide', [{ id: 'wide', ...wide }, { id: 'long', text: 'word '.repeat(100000) }]); // prettier-ignore
  const page = await open(t, `${cluster.leader.url}/#/c/wide`, { viewport: { width: 360, height: 740 } });
  await shows(page, ['long', 'wide']);
  await row(page, 'wide').getByText('+990').waitFor();
  const width = await page.evaluate(() => document.documentElement.scrollWidth);
  assert.equal(width, 360);
  const last = await row(page, 'wide').getByText('+990').boundingBox();
  assert.ok(last.x + last.width <= 360, 'on a phone, a row wraps');
});

for (const [width, height] of [[1366, 650], [768, 1024]]) { // prettier-ignore
  test(`a table's headings and scroll bar stay in view, ${width} px`, { timeout: LIMIT_MS }, async (t) => {
    const fields = Object.fromEntries(Array.from({ length: 10 }, (_, i) => [`measurement_${i}`, i]));
    await put('measured', ids(0, 99).map((name) => ({ id: name, ...fields })));
    for (const name of ids(0, 29)) await put(`z-${name}`, [{ id: 'a' }]); // more collections than the window shows
    const page = await open(t, `${cluster.leader.url}/#/c/measured`, { viewport: { width, height } });
    await shows(page, ids(0, 49));
    await page.locator('#collections a', { hasText: `z-${id(29)}` }).waitFor({ state: 'attached' });
    const table = label(page, 'The documents');
    const heading = (name) => page.getByRole('columnheader', { name, exact: true });
    const isUncovered = (element) => {
      const { x, right, bottom } = element.getBoundingClientRect();
      return element.contains(document.elementFromPoint((x + right) / 2, bottom - 2));
    };
    assert.ok(await table.evaluate(isUncovered), 'the lower edge of the table, which has the scroll bar');

    await row(page, id(39)).getByRole('cell').last().evaluate((cell) => cell.scrollIntoView({ block: 'center' }));
    assert.ok(await table.evaluate(({ scrollLeft }) => scrollLeft > 0), 'the table is wider than the window');
    for (const part of [table, heading('id'), heading('measurement_9')])
      assert.ok(await part.evaluate(isUncovered), `${part}`);

    await page.getByRole('link', { name: 'Next' }).click();
    await shows(page, ids(50, 99));
    assert.ok(await row(page, id(50)).getByRole('link').evaluate(isUncovered), 'the next page begins at its top');
  });
}

test('a million documents', { timeout: 2 * LIMIT_MS }, async (t) => {
  const lines = ['{"coracle_backup":1,"revision":1,"documents":1000000}'];
  for (let i = 0; i < 1e6; i++) lines.push(`{"collection":"many","document":{"id":"${i + 1e6}","n":${i}}}`);
  // Another node may lead by now. Node's fetch can send a Blob again when it is redirected, and no Buffer.
  const body = new Blob([`${lines.join('\n')}\n{"end":true,"documents":1000000}\n`]);
  const answer = await fetch(`${cluster.leader.url}/v1/collections?existing=replace`, {
    method: 'POST',
    headers: NDJSON,
    body,
  });
  assert.equal(answer.status, 200);
  const page = await open(t, cluster.leader.url);
  let bytes = 0;
  page.on('response', async (response) => {
    if (response.url().includes('/collections/many')) bytes += (await response.body().catch(() => '')).length;
  });
  await page.getByRole('link', { name: 'many 1,000,000' }).click();
  await see(page, '1 to 50');
  await page.getByRole('link', { name: 'Next' }).first().click();
  await see(page, '51 to 100');
  await page.goto(`${cluster.leader.url}/#/c/many?offset=999950`);
  await see(page, '999,951 to 1,000,000');
  await page.goto(`${cluster.leader.url}/#/c/many?sort=-n`);
  await shows(
    page,
    Array.from({ length: 50 }, (_, i) => String(2e6 - 1 - i)),
  );
  assert.ok(bytes < 50000, `${bytes} bytes for four pages`);
  // The request for this advice sorts again, and must not count as part of the search below.
  await page.getByText('An index on n would help.').waitFor();

  const examined = [];
  page.on('response', (response) => {
    const [, n] = /examined;desc=(\d+)/.exec(response.headers()['server-timing']) ?? [];
    if (n) examined.push(Number(n));
  });
  await page.goto(`${cluster.leader.url}/#/c/many?n:gt=5&q=1913777`);
  await shows(page, ['1913777']);
  await see(page, '1 of 1,000,000 documents');
  assert.ok(examined.length > 0 && Math.max(...examined) < 100, `the search has read ${examined} documents`);
});
