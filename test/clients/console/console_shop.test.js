// Goal: a day's work in a shop's console stores, changes and shows exactly what its user has meant.
// Method: each case makes a slip, or has a program write at a bad moment, and then reads what the node has stored.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { button, dialog, fillWith, label, LIMIT_MS, loseImport, loseResponse, open, pick, press } from './browser.js';
import { see, shows, type } from './browser.js';

const cluster = withCluster();
const OPTIONS = { timeout: LIMIT_MS };
const [TEXT, INTEGER] = [{ type: 'string' }, { type: 'integer' }];
const SERIAL = { ...INTEGER, 'x-serial': true };

async function send(method, path, body) {
  const answer = await ask(cluster.leader, method, `/v1/collections/${path}`, { body });
  assert.ok(answer.status < 300, answer.text);
  return answer.text && answer.json();
}

const view = (t, address) => open(t, `${cluster.leader.url}/#/c/${address}`);
const valuesOf = async (path, field) => (await send('GET', path)).map((document) => document[field]);
const input = (page, name) => label(dialog(page), name);
const marked = (page, name) => page.locator(`.form [data-key="/${name}"][aria-invalid]`);
const undoLine = (page) => label(page, 'The command that undoes it');
const declare = (name, properties, required = []) =>
  send('PUT', `${name}/schema/current?table=true`, { properties: { id: SERIAL, ...properties }, required });

/** Makes the table `name`, and its parents NAME_customers, of whom Ada Lund has the id 1, and Bo Berg 2. */
async function makeOrders(name) {
  await declare(`${name}_customers`, { name: TEXT, city: TEXT });
  await declare(name, { customerId: INTEGER, item: TEXT });
  await send('PUT', `${name}/references/customerId?to=${name}_customers`);
  for (const one of ['Ada Lund', 'Bo Berg']) await send('POST', `${name}_customers`, { name: one, city: 'Kiel' });
}

/** Pastes a text, and waits until the preview has this cell. */
async function paste(page, text, cell) {
  await type(page, 'Documents', text);
  await dialog(page).getByRole('cell', { name: cell, exact: true }).first().waitFor();
}

async function runImport(page, outcome, { asks = false } = {}) {
  await press(dialog(page), 'Import');
  if (asks) await press(dialog(page), 'Add with new ids');
  await see(dialog(page), outcome);
}

async function undo(page) {
  const line = await undoLine(page).textContent();
  assert.match(line, /^coracle undo \d+ --node \S+$/);
  const words = [...line.split(' ').slice(1), '--yes', '--data-dir', cluster.leader.data];
  execFileSync(process.env.CORACLE_BIN, words, { timeout: LIMIT_MS, stdio: 'pipe' });
}

test('a second import sends only the rows that the first has not stored', OPTIONS, async (t) => {
  await makeOrders('twice');
  const page = await view(t, 'twice');
  await pick(page, 'Import');
  const rows = 'customerId,item\n1,oar\n3,sail\n1,oar\n';
  await paste(page, `${rows}9,rope`, 'rope');
  await runImport(page, '4 documents read: 2 new, 2 rejected.');
  await send('POST', 'twice_customers', { name: 'Cy' });
  await runImport(page, '4 documents read: 1 new, 2 skipped, 1 rejected.');
  await press(dialog(page), 'Close');
  await see(page, 'Imported 1 document.');
  await see(page, 'Earlier changes (1)');

  const again = async (text, cell) => {
    await pick(page, 'Import');
    await paste(page, text, cell);
  };
  await again(`${rows}2,lamp\n1,oar`, 'lamp');
  await runImport(page, '5 documents read: 2 new, 3 skipped.');
  assert.deepEqual(await valuesOf('twice?sort=item', 'item'), ['lamp', 'oar', 'oar', 'oar', 'sail']);
  await paste(page, 'customerId,item\n3,sail\n9,mast', 'mast');
  await page.getByLabel('Skip the 5 documents').uncheck();
  await runImport(page, '2 documents read: 1 new, 1 rejected.', { asks: true });

  // Nothing is skipped that an undo has taken away.
  await press(dialog(page), 'Close');
  await undo(page);
  await again('customerId,item\n3,sail\n2,mast', 'mast');
  await runImport(page, '2 documents read: 2 new.', { asks: true });

  // The same holds while the dialog stays open.
  await press(dialog(page), 'Close');
  await again('customerId,item\n1,keel\n9,flag', 'flag');
  await runImport(page, '2 documents read: 1 new, 1 rejected.', { asks: true });
  await undo(page);
  await paste(page, 'customerId,item\n1,keel\n2,pennant', 'pennant');
  await runImport(page, '2 documents read: 2 new.', { asks: true });
});

test('each run of an import has its own count and undo', OPTIONS, async (t) => {
  await makeOrders('runs');
  const page = await view(t, 'runs');
  await pick(page, 'Import');
  await paste(page, 'id,customerId,item\n1,1,oar\n2,2,sail\n3,9,rope', 'rope');
  await runImport(page, '3 documents read: 2 new, 1 rejected.');
  await undo(page);
  await paste(page, 'id,customerId,item\n1,1,oar\n2,2,sail\n3,2,mast', 'mast');
  await runImport(page, '3 documents read: 3 new.');
  await press(dialog(page), 'Close');
  await see(page, 'Imported 3 documents.');
  await undo(page);
  assert.deepEqual(await send('GET', 'runs'), []);

  // The rows of the first run are still skipped after the second was undone.
  await pick(page, 'Import');
  await paste(page, 'customerId,item\n1,oar\n3,sail\n9,rope', 'rope');
  await runImport(page, '3 documents read: 1 new, 2 rejected.');
  await send('POST', 'runs_customers', { name: 'Cy' });
  await runImport(page, '3 documents read: 1 new, 1 skipped, 1 rejected.');
  await undo(page);
  await paste(page, 'customerId,item\n1,oar\n3,sail\n2,mast', 'mast');
  await runImport(page, '3 documents read: 2 new, 1 skipped.');
  assert.deepEqual(await valuesOf('runs?sort=item', 'item'), ['mast', 'oar', 'sail']);
});

test('an import whose outcome is unknown continues, and stores no row twice', OPTIONS, async (t) => {
  const page = await view(t, 'doubt');
  await pick(page, 'Import');
  await paste(page, '{"item":"oar"}\n{"item":"sail"}', 'sail');
  await loseImport(page, { status: 403, body: 'The proxy has failed.' });
  await runImport(page, 'The proxy has failed.');
  await press(dialog(page), 'Continue');
  await see(dialog(page), 'Done. 2 documents read: 2 new.');
  assert.deepEqual(await valuesOf('doubt', 'item'), ['oar', 'sail']);
  await undo(page);
  assert.deepEqual(await send('GET', 'doubt'), []);
});

test('an import has its own undo, which names the change', OPTIONS, async (t) => {
  await fillWith(cluster.leader, 'prices', 2, (n) => ({ id: `p${n}`, price: n }));
  const before = await send('GET', 'prices');
  const page = await view(t, 'prices');
  for (const [existing, word] of Object.entries({ replace: 'replaced', merge: 'merged' })) {
    await pick(page, 'Import');
    await page.getByLabel('If an id exists already').selectOption(existing);
    await paste(page, '{"id":[]}\n{"id":"p1","price":70}\n{"id":"p3","price":80}', '80');
    await runImport(page, `1 new, 1 ${word}, 1 rejected.`);
    await press(dialog(page), 'Close');
    await see(page, `Imported 2 documents (1 new, 1 ${word}).`);
    await see(page, /^In prices, on \d+ \w+ \d{4}.* \d\d:\d\d:\d\d/);
    await undo(page);
    assert.deepEqual(await send('GET', 'prices'), before);
  }
});

test('without the number of a change, the notice points to the list of changes', OPTIONS, async (t) => {
  await fillWith(cluster.leader, 'lost', 2, (id) => ({ id, old: id === 1 }));
  await send('PUT', 'lost/search/current', { fields: { item: 1 } });
  const page = await view(t, 'lost?old:eq=true');
  await pick(page, 'Delete all 1');
  await button(page, 'Delete 1 document').waitFor();
  await loseResponse(page, 'DELETE');
  await press(page, 'Delete 1 document');
  await see(page, 'It is safe to continue.');
  await press(dialog(page), 'Close');
  await see(page, 'It lists the last changes with their numbers.');
  assert.match(await undoLine(page).textContent(), /^coracle undo --node \S+$/);

  await page.goto(`${cluster.leader.url}/#/c/lost?tab=indexes`);
  await loseResponse(page, 'DELETE');
  await press(page, 'Remove the ranked search');
  await press(dialog(page), 'Remove search');
  await see(page, 'Removed the ranked search.');
  assert.match(await undoLine(page).textContent(), /^coracle undo --node \S+$/);
});

test('each answer about a column stays, and can be corrected', OPTIONS, async (t) => {
  await declare('mapped', { item: TEXT, stock: INTEGER });
  const page = await view(t, 'mapped');
  const answer = async (field, text) => {
    await field.fill(text);
    await field.press('Tab');
  };
  const rename = dialog(page).getByLabel('written as COLUMN=FIELD');
  await pick(page, 'Import');
  await type(page, 'Documents', 'Ware,Menge\noar,3');
  await answer(rename.first(), 'Ware=item');
  await rename.nth(1).waitFor({ state: 'detached' });
  await answer(rename, 'Mege=stock');
  await see(dialog(page), /“Mege”/);
  assert.equal(await input(page, 'Renamed columns').inputValue(), 'Ware=item,Mege=stock');
  await answer(input(page, 'Renamed columns'), 'Ware=item,Menge=stock');
  await runImport(page, '1 new.');
  assert.deepEqual(await send('GET', 'mapped'), [{ id: 1, item: 'oar', stock: 3 }]);
});

const BULK = {
  delete: { verb: 'Delete', left: [[2, 0], [3, 0]] },
  set: { verb: 'Change', action: 'Set a field', left: [[2, 0], [3, 0], [4, 5]] },
  add: { verb: 'Change', action: 'Add to a number', left: [[2, 0], [3, 0], [4, 5]] },
};
for (const [name, { verb, action, left }] of Object.entries(BULK)) {
  test(`"${action ?? verb}" for all matches takes only the counted ones`, OPTIONS, async (t) => {
    await fillWith(cluster.leader, name, 3, (n) => ({ id: n + 1, old: n > 1, n: 0 }));
    const page = await view(t, `${name}?old:eq=true`);
    await pick(page, `${verb} all 2`);
    await button(page, `${verb} 2 documents`).waitFor();
    if (action) {
      await label(page, 'Action').selectOption(action);
      await type(dialog(page), 'Field', 'n');
      await type(dialog(page), 'Value', '5');
    }
    await send('PATCH', `${name}/2`, { old: true });
    await send('PATCH', `${name}/3`, { old: false });
    await press(page, `${verb} 2 documents`);
    await see(page, `${verb}d 1 `);
    assert.deepEqual((await send('GET', name)).map(({ id, n }) => [id, n]), left);
  });
}

test('a delete of several requests takes no newcomer, and has one undo', OPTIONS, async (t) => {
  const idOf = (n) => `${'x'.repeat(500)}${n}`; // so that few ids fill a request
  await fillWith(cluster.leader, 'busy', 600, (n) => ({ id: idOf(n), old: true }));
  const page = await view(t, 'busy?old:eq=true');
  await pick(page, 'Delete all 600');
  await button(page, 'Delete 600 documents').waitFor();
  await send('PUT', 'busy/a', { old: true });
  await press(page, 'Delete 600 documents');
  await see(page, 'The count has changed from 600 to 601.');
  await send('PUT', 'busy/b', { old: true });
  await press(page, 'Delete 601 documents');
  await see(page, 'Deleted 601 documents. 1 more had begun to match.');
  assert.deepEqual(await valuesOf('busy', 'id'), ['b']);
  await undo(page);
  assert.deepEqual(await valuesOf('busy?group=old', 'count'), [602]);
});

test('"take theirs" takes only the fields that both have changed', OPTIONS, async (t) => {
  await send('PUT', 'stock/oar', { name: 'Oar', stock: 5, price: 1 });
  const page = await view(t, 'stock/oar');
  await input(page, 'name').fill('Long oar');
  await input(page, 'stock').fill('6');
  await send('PATCH', 'stock/oar', { stock: 4 });
  await press(page, 'Save');
  await see(page, 'Somebody else has also changed stock.');
  await send('PATCH', 'stock/oar', { price: 2 });
  await press(page, 'Show it');
  await see(dialog(page), '"price": 2');
  await press(page, 'take theirs');
  await press(page, 'Save');
  await see(page, 'Saved oar.');
  assert.deepEqual(await send('GET', 'stock/oar'), { id: 'oar', name: 'Long oar', stock: 4, price: 2 });
});

test('a blank required text and a duplicate are refused at their fields', OPTIONS, async (t) => {
  await declare('people', { name: TEXT, email: TEXT, city: TEXT, desk: TEXT }, ['name']);
  for (const index of ['email', 'city,desk']) await send('PUT', `people/indexes/${index}?unique=true`);
  await send('POST', 'people', { name: 'Ada', email: 'ada@x', city: 'Kiel', desk: 'A' });
  const page = await view(t, 'people');
  const isRefusedAt = async (verb, ...names) => {
    await press(page, verb);
    for (const name of names) await marked(page, name).waitFor();
    assert.equal(await page.locator('.form [aria-invalid]').count(), names.length);
  };
  await press(page, 'New');
  await input(page, 'email').fill('ada@x');
  await isRefusedAt('Create', 'name');
  await input(page, 'name').fill('Bo');
  await isRefusedAt('Create', 'email');
  const others = { email: 'bo@x', city: 'Kiel', desk: 'A' };
  for (const [name, text] of Object.entries(others)) await input(page, name).fill(text);
  await isRefusedAt('Create', 'city', 'desk');
  await input(page, 'desk').fill('B');
  await input(page, 'id').fill('1');
  await isRefusedAt('Create', 'id');
  await input(page, 'id').fill('');
  await press(page, 'Create');

  await page.getByRole('link', { name: '1', exact: true }).click();
  await input(page, 'name').fill('');
  await isRefusedAt('Save', 'name');
  assert.deepEqual(await valuesOf('people', 'name'), ['Ada', 'Bo']);
});

test('"customer = Ada" finds her orders', OPTIONS, async (t) => {
  await makeOrders('orders');
  await fillWith(cluster.leader, 'orders', 3, (n) => ({ customerId: 2 - (n % 2), item: 'oar' }));
  await send('PUT', 'carts/1', { customer: { name: 'Ada' } });
  const page = await view(t, 'orders');
  const search = async (text) => {
    await type(page, 'Search for an id or text', text);
    await page.keyboard.press('Enter');
  };
  const finds = async (text, words, ids) => {
    await shows(page, ['1', '2', '3']);
    await search(text);
    await see(page, words);
    await shows(page, ids);
    await press(page, `Remove: customerId ${words}`);
  };
  await finds('customer = Ada Lund', 'is named Ada Lund', ['1', '3']);
  await finds('customer = Ada', 'has a name containing Ada', ['1', '3']);
  await send('POST', 'orders_customers', { name: 'Ada' }); // she has no orders
  await finds('Customer = Ada', 'is named Ada', []);

  await page.goto(`${cluster.leader.url}/#/c/carts`);
  await shows(page, ['1']);
  await search('customer = Ada');
  await see(page, 'customer is an object. Name one of its fields, such as customer.name.');
});

test('the columns of a CSV file follow the table', OPTIONS, async (t) => {
  await declare('goods', { name: TEXT, note: TEXT, stock: INTEGER });
  await send('POST', 'goods', { stock: 3, name: 'Oar' });
  const page = await view(t, 'goods');
  await shows(page, ['1']);
  await pick(page, 'Export');
  const [download] = await Promise.all([page.waitForEvent('download'), press(page, 'Download as CSV')]);
  assert.equal(readFileSync(await download.path(), 'utf8'), '\ufeff"id","name","note","stock"\r\n1,"Oar",,3\r\n');

  await pick(page, 'Import');
  await paste(page, 'stock,name\n4,Sail', 'Sail');
  assert.deepEqual(await dialog(page).getByRole('columnheader').allTextContents(), ['id', 'name', 'stock']);
});

test('a summary names a document whose value is text', OPTIONS, async (t) => {
  await fillWith(cluster.leader, 'bills', 3, (id) => ({ id, kind: 'a', total: [1, '12.50', 99][id - 1] }));
  const page = await view(t, 'bills?group=kind&sum=total');
  const warning = page.getByText('the document "2" has a string in "total"');
  await warning.waitFor();
  await send('PATCH', 'bills/2', { total: 12.5 });
  await see(label(page, 'The groups'), '112.5');
  assert.equal(await warning.count(), 0);
});

test('a summary follows the fields and names of parents', OPTIONS, async (t) => {
  await makeOrders('sales');
  await fillWith(cluster.leader, 'sales', 2, (customerId) => ({ customerId }));
  const page = await view(t, 'sales?group=customerId.city');
  const group = (name) => button(label(page, 'The groups'), name).waitFor();
  await group('Kiel');
  await send('PATCH', 'sales_customers/1', { city: 'Oban' });
  await group('Oban');
  await label(page, 'Group by').selectOption('customerId');
  await group('Bo Berg');
  await send('PATCH', 'sales_customers/2', { name: 'Bo Dahl' });
  await group('Bo Dahl');
});
