// Goal: filters, sums, orders and exports reach the fields of parents, and a change takes just the rows that are shown.
// Method: Chromium works in the sample shop, and in collections without a schema. Filters are compared with a join.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { withCluster } from '../lib/cluster.js';
import { examine } from './axe.js';
import { button, dialog, fillWith, label, LIMIT_MS, link, menuItems, open, pick, press, row } from './browser.js';
import { runLine, see, shows, type } from './browser.js';
import { fillShop, picture, sender } from './sample_shop.js';

const cluster = withCluster();
const send = sender(cluster);
const OPTIONS = { timeout: LIMIT_MS };
const MARKUP = '<img src=x onerror=alert(1)> "a", b';

const urlOf = (path) => `${cluster.leader.url}/#/c/${path}`;
const idsOf = async (path) => (await send('GET', path)).map(({ id }) => String(id));
const joinOf = (one, by) => `join=${encodeURIComponent(JSON.stringify({ parent: { one, by } }))}`;
const ordersWhere = (query) => idsOf(`orders?${joinOf('customers', 'customerId')}&${query}`);
const fill = (name, documents) => fillWith(cluster.leader, name, documents.length, (n) => documents[n - 1]);
const hasGroup = (page, ...cells) =>
  label(page.locator('.charts:not([aria-busy])'), 'The groups')
    .getByRole('row', { name: cells.join(' '), exact: true })
    .waitFor();

async function search(page, text) {
  await type(page, 'Search for an id or text', text);
  await page.keyboard.press('Enter');
}

async function addFilter(page, field, operator, value) {
  await type(page, 'Field', field);
  await label(page, 'Operator').selectOption({ label: operator });
  if (value) await type(page, 'Value', value);
  await press(page, 'Add');
}

async function csvOf(page) {
  const [download] = await Promise.all([page.waitForEvent('download'), press(page, 'Download as CSV')]);
  return readFileSync(await download.path(), 'utf8').trim().split('\r\n');
}

test('the data', async () => {
  fillShop(cluster.leader);
  await fill('guests', [
    { id: 1, name: 'Ada', city: 'Leeds', zip: '10', age: 30, tags: ['vip', 7], since: '2026-03-01', paid: true },
    { id: 2, name: '=1+1', city: MARKUP, zip: '100', age: 9, tags: [], since: '2025-12-31', paid: false },
    { id: 3, name: 'Cy', city: null },
  ]);
  await fillWith(cluster.leader, 'stays', 4, (id) => ({ id, guest: id < 4 ? id : null, room: 7 }));
  await send('PUT', 'stays/references/guest?to=guests');
});

test("the form and the search box filter by a parent's field", OPTIONS, async (t) => {
  const inLeeds = await ordersWhere('parent.city:eq=Leeds&sort=id');
  assert.equal(inLeeds.length, 6);
  const page = await open(t, urlOf('orders'));
  await link(page, 'Ada').first().waitFor();
  await press(page, 'Filter');
  await page.locator('#fields [value="customerId.city"]').waitFor({ state: 'attached' });
  await addFilter(page, 'customerId.city', 'is', 'Leeds');
  await shows(page, inLeeds);
  await see(page, '6 of 24 documents');
  assert.deepEqual(JSON.parse(await runLine(page)).map(({ id }) => String(id)), inLeeds);
  await picture(page, 'filter-by-parent');
  await examine(page, "a filter by a parent's field");

  for (const typed of ['customerId.city = Leeds', 'customer.city = Leeds']) {
    await press(page, 'Remove: customerId.city is Leeds');
    await see(page, /^24 documents/);
    await search(page, typed);
    await shows(page, inLeeds);
  }
  await search(page, 'product.price > 12,50');
  await see(page, '12,50 is not a number.');
  await search(page, 'product.price >= 100');
  await shows(page, ['19']);
  await search(page, 'customer.ctiy != Leeds');
  await see(page, 'No document of customers has the field ctiy.');
});

test('without a schema, each operator finds what a join finds', OPTIONS, async (t) => {
  const page = await open(t, urlOf('stays'));
  for (const condition of [
    ...['city:eq=Leeds', 'city:ne=Leeds', `city:eq=${encodeURIComponent(MARKUP)}`, 'city:notIn=Leeds,Cork'],
    ...['city:isNull=true', 'city:isNull=false', 'city:exists=false', 'city:exists=true', 'city:eqCaseless=LEEDS'],
    ...['city:inCaseless=leeds,x', 'city:contains=eed', 'city:notContains=eed', 'city:startsWith=le', 'zip:endsWith=00'],
    ...['zip:eq=10', 'zip:ne=10', 'zip:in=100,5', 'zip:lt="2"', 'age:gt=10', 'age:eq="9"', 'paid:ne=true'],
    ...['tags:contains=7', 'tags:containsAny=x,vip', 'since:lt=2026', 'since:prefix=2026-03'],
  ]) {
    const wanted = await idsOf(`stays?${joinOf('guests', 'guest')}&parent.${condition}&sort=id`);
    await page.goto(urlOf(`stays?guest.${condition}`));
    await page.locator('.scroll[aria-busy]').waitFor({ state: 'detached' });
    await see(page, `${wanted.length} of 4 documents`);
    await shows(page, wanted).catch((error) => assert.fail(`${condition}: ${error}`));
  }
  assert.equal(await page.locator('main img').count(), 0);
});

test('a slip in a condition on a parent is refused, and offers no delete', OPTIONS, async (t) => {
  const page = await open(t, urlOf('stays'));
  await press(page, 'Filter');
  await shows(page, ['1', '2', '3', '4']);
  await addFilter(page, 'room.floor', 'is not', '1');
  await see(page, 'room has no fields.');
  await addFilter(page, 'guest.paid', 'is not', 'True');
  await see(page, 'Write true or false.');

  for (const [query, message] of [
    ['guest.ctiy:ne=Leeds', 'No document of guests has the field ctiy.'],
    ['room.floor:ne=1', 'room has no fields.'],
    ['guest.zip:lt=20', 'guest.zip holds text.'],
    ['room:neField=guest.age', 'can be compared only with a value'],
    ['guest.city:nee=Leeds', 'There is no operator nee.'],
    ['guest.age:neField=room', 'can be compared only with a value'],
    ['guest.city:exists=no', 'takes true or false'],
  ]) {
    await page.goto(urlOf(`stays?${query}`));
    await see(page, message);
    assert.deepEqual(await menuItems(page), ['Import', 'Export']);
  }

  // A new window has seen no document yet.
  const fresh = await open(t, urlOf('stays?room.floor:ne=1'));
  await see(fresh, 'room has no fields.');
  assert.deepEqual(await menuItems(fresh), ['Import', 'Export']);
});

test('a CSV file has the names that the columns show', OPTIONS, async (t) => {
  const page = await open(t, urlOf('orders?quantity:gte=3&sort=-customerId&columns=id,quantity,customerId,productId'));
  await link(page, 'Fender').first().waitFor();
  const shown = await page.locator('tbody tr').evaluateAll((rows) =>
    rows.map(({ cells }) => Array.from(cells, (cell) => cell.textContent).slice(1)));
  await pick(page, 'Export');
  await see(dialog(page), 'customer.name');
  await picture(page, 'export-columns');
  const [heading, ...lines] = await csvOf(page);
  assert.equal(heading, '"id","quantity","customerId","customer.name","productId","product.name"');
  const cells = lines.map((line) => JSON.parse(`[${line}]`).map(String));
  assert.deepEqual(cells.map(([id, quantity, , customer, , product]) => [id, quantity, customer, product]), shown);

  await pick(page, 'Export');
  await label(page, 'Only the columns of the table').uncheck();
  assert.match((await csvOf(page))[0], /^"id","customerId",.*"orderedAt","customer\.name"$/);

  // A join cannot have the name of its reference.
  await page.goto(urlOf('stays?columns=id,guest'));
  await link(page, 'Cy').waitFor();
  await pick(page, 'Export');
  assert.deepEqual(await csvOf(page), ['"id","guest","guest_parent.name"', '1,1,"Ada"', '2,2,"\'=1+1"', '3,3,"Cy"', '4,,']);
});

test("a summary multiplies by a parent's field, and follows it", OPTIONS, async (t) => {
  const page = await open(t, urlOf('orders'));
  await link(page, 'Ada').first().waitFor();
  await press(page, 'Summary');
  await label(page, 'Group by').selectOption({ label: 'productId.name' });
  await label(page, 'Sum of').selectOption('quantity');
  await label(page, 'times').selectOption('productId.price');
  await hasGroup(page, 'Coracle', 2, '840.0');
  await see(page, 'sum of quantity × productId.price');
  assert.equal(JSON.parse(await runLine(page, {}, 'The summary with curl'))[0].sum.product_of_fields, 840);
  await picture(page, 'sum-of-products');
  await examine(page, 'a sum of products');

  await label(page, 'Group by').selectOption({ label: 'customerId.city' });
  await button(label(page, 'The groups'), 'Leeds').click();
  await see(page, '6 of 24 documents');
  await page.goto(urlOf('orders?productId:eq=10&group=quantity&sum=quantity&times=productId.price'));
  await hasGroup(page, 'all', 2, 840);
  await send('PATCH', 'products/10', { price: 420.05 });
  await hasGroup(page, 'all', 2, '840.1');

  await page.goto(urlOf('products?id:lte=2&group=name&sum=price&times=stock'));
  await hasGroup(page, 'all', 2, 950);
});

test('a summary counts distinct values, also of parents', OPTIONS, async (t) => {
  const orders = await send('GET', `orders?${joinOf('customers', 'customerId')}`);
  const waiting = orders.filter(({ status }) => status === 'open');
  const distinct = (some, valueOf) => new Set(some.map(valueOf)).size;
  const page = await open(t, urlOf('orders?group=status'));
  await label(page, 'Count distinct').selectOption('customerId');
  await hasGroup(page, 'open', waiting.length, distinct(waiting, ({ customerId }) => customerId));
  await hasGroup(page, 'all', 24, distinct(orders, ({ customerId }) => customerId));
  await link(page, 'Ada').first().waitFor();
  await picture(page, 'count-distinct');

  await label(page, 'Count distinct').selectOption('customerId.city');
  await label(page, 'Sum of').selectOption('quantity');
  const quantity = waiting.reduce((sum, order) => sum + order.quantity, 0);
  await hasGroup(page, 'open', waiting.length, distinct(waiting, ({ parent }) => parent.city), quantity);
});

test("an open list shows a parent's new name and order", OPTIONS, async (t) => {
  const byName = () => ordersWhere('sort=parent.name,customerId,id');
  const page = await open(t, urlOf('orders?sort=customerId'));
  await shows(page, await byName());
  await link(page, 'Ada').first().waitFor();
  await send('PATCH', 'customers/1', { name: 'Cora' });
  await shows(page, await byName());
  await link(page, 'Ada').first().waitFor({ state: 'detached' });
  await picture(page, 'renamed-parent');

  // Rows keep their places while some are chosen.
  const before = await byName();
  await row(page, '1').getByRole('checkbox').check();
  await send('PATCH', 'customers/1', { name: 'Zoe' });
  await link(row(page, '1'), 'Zoe').waitFor();
  await shows(page, before);
  await press(page, 'Show 1 more change');
  await shows(page, await byName());

  await page.goto(urlOf('orders?customerId:eq=1'));
  await see(page, 'customerId is 1 (Zoe)');
  await send('PATCH', 'customers/1', { name: 'Ada' });
  await see(page, 'customerId is 1 (Ada)');
  await link(row(page, '1'), 'Ada').waitFor();
});

test('empty cells come last in both directions, also in an export', OPTIONS, async (t) => {
  await fill('tasks', [{ id: 1, due: null }, { id: 2, due: '2027-02-01' }, { id: 3 }, { id: 4, due: '2027-01-01' }]);
  const page = await open(t, urlOf('tasks'));
  await press(page, 'due');
  await shows(page, ['4', '2', '1', '3']);
  await picture(page, 'nulls-last');
  await pick(page, 'Export');
  assert.deepEqual((await csvOf(page)).slice(1).map((line) => line[0]), ['4', '2', '1', '3']);
  await press(page, 'due');
  await shows(page, ['2', '4', '1', '3']);
});

test('"Change all" and "Delete all" take the rows that a filter on a parent shows', OPTIONS, async (t) => {
  const page = await open(t, urlOf('stays?guest.city:ne=Leeds'));
  await pick(page, 'Change all 3');
  await type(dialog(page), 'Field', 'room');
  await type(dialog(page), 'Value', '8');
  await press(page, 'Change 3 documents');
  await see(page, 'Changed 3 documents.');
  assert.deepEqual(await idsOf('stays?room:eq=8'), ['2', '3', '4']);

  // One parent moves to Leeds and another leaves it, so the count stays the same.
  await pick(page, 'Delete all 3');
  await see(dialog(page), 'guest.city is not Leeds');
  await button(page, 'Delete 3 documents').waitFor();
  await send('PATCH', 'guests/3', { city: 'Leeds' });
  await send('PATCH', 'guests/1', { city: 'Cork' });
  await press(page, 'Delete 3 documents');
  await see(page, 'Deleted 2 of 3 documents.');
  assert.deepEqual(await idsOf('stays'), ['1', '3']);
});

test("between tables, the node tests a parent's field again as it deletes", OPTIONS, async (t) => {
  const page = await open(t, urlOf('orders?customerId.city:eq=Leeds'));
  await pick(page, 'Delete all 6');
  await see(dialog(page), '-X DELETE');
  await picture(page, 'delete-by-parent');
  const isDelete = ({ searchParams }) => searchParams.get('filter') === 'body' && !searchParams.has('dry_run');
  await page.route(isDelete, (route) => send('PATCH', 'customers/1', { city: 'York' }).then(() => route.continue()));
  await press(page, 'Delete 6 documents');
  await see(page, 'Deleted 3 documents. Of the 6 counted, 3 no longer matched.');
  assert.deepEqual(await ordersWhere('parent.city:in=Leeds,York&sort=id'), ['1', '8', '19']);
  await see(page, '0 of 21 documents');

  await page.goto(urlOf('orders?customerId.city:eq=York'));
  await pick(page, 'Delete all 3');
  await see(dialog(page), '"York"');
  assert.equal(JSON.parse(await runLine(dialog(page))).changed, 3);
  assert.equal((await idsOf('orders')).length, 18);
});
