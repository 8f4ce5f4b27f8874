// Goal: a shop's owner can raise prices, take changes back, give out tokens and keep backups without a silent mistake.
// Method: Chromium works in the sample shop, and each case then asks the nodes what has happened.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { examine } from './axe.js';
import { dialog, fillWith, health, label, LIMIT_MS, open, pick, press, row, see } from './browser.js';
import { type, whole } from './browser.js';
import { fillShop, picture, sender } from './sample_shop.js';

const cluster = withCluster();
const send = sender(cluster);
const OPTIONS = { timeout: LIMIT_MS };

const view = (t, address, node = cluster.leader, options = {}) => open(t, `${node.url}/#/${address}`, options);
const valuesOf = async (path, field) => (await send('GET', path)).map((document) => document[field]);
const textOf = async (path) => (await ask(cluster.leader, 'GET', `/v1/collections/${path}`)).text;

async function fillForm(page, action, inputs) {
  await label(page, 'Action').selectOption(action);
  for (const [name, text] of Object.entries(inputs)) await type(dialog(page), name, text);
}

/** Runs an undo's command on the files of the node that it names. */
async function runUndo(page, name) {
  const words = (await label(page, name).textContent()).split(' ').slice(1);
  const { data } = cluster.nodes.find(({ url }) => url.endsWith(`/${words.at(-1)}`));
  execFileSync(process.env.CORACLE_BIN, [...words, '--yes', '--data-dir', data], { timeout: LIMIT_MS, stdio: 'pipe' });
}

test('the data', () => fillShop(cluster.leader));

test('"Change all" names all rows that would not fit, and changes none', OPTIONS, async (t) => {
  const before = await valuesOf('products', 'stock');
  const page = await view(t, 'c/products?id:lte=9');
  await pick(page, 'Change all 9');
  await fillForm(page, 'Add to a number', { Field: 'stock', Value: '-26' });
  await press(page, 'Change 9 documents');
  const refusal = dialog(page).getByText('Nothing was changed, because the change does not fit 5 documents.');
  assert.deepEqual((await refusal.textContent()).match(/(?<=^The document )\d+/gm), ['2', '4', '6', '7', '8']);
  assert.deepEqual(await valuesOf('products', 'stock'), before);
  await picture(page, 'all-errors');
});

test('prices change by a percentage, exactly and rounded to their digits', OPTIONS, async (t) => {
  const page = await view(t, 'c/products?id:in=1,3,9');
  await pick(page, 'Change all 3');
  await fillForm(page, 'Add a percentage', { Field: 'price', Percent: '10' });
  await see(dialog(page), 'Multiplies price by 1.1, and rounds it to 2 decimal places.');
  await picture(page, 'percentage');
  await examine(page, 'a percentage');
  await press(page, 'Change 3 documents');
  await see(page, 'Changed 3 documents.');
  assert.deepEqual(await valuesOf('products?id:lte=3', 'price'), [13.75, 18, 7.43]);
  assert.equal((await send('GET', 'products/9')).price, 10.95);

  await pick(page, 'Change all 3');
  for (const [percent, words] of [
    ['-0.5', 'by 0.995, and rounds it to 0 decimal places'],
    ['+900%', 'by 10, and'],
    ['-100', 'by 0, and'],
    ['-101', 'cannot fall by more than 100 percent'],
    ['2,5', 'Enter a percentage'],
  ]) {
    await fillForm(page, 'Add a percentage', { Field: 'stock', Percent: percent });
    await see(dialog(page), words);
  }
});

test('a percentage leaves null alone, refuses text, and asks for unknown digits', OPTIONS, async (t) => {
  const field = 'fee "net"';
  const fees = [1999, null, undefined, '20'];
  await fillWith(cluster.leader, 'fees', 4, (id) => ({ id, [field]: fees[id - 1] }));
  await send('PUT', 'fees/5', `{${JSON.stringify(field)}:9007199254740993}`);
  const page = await view(t, 'c/fees');
  await pick(page, 'Change all 5');
  await fillForm(page, 'Add a percentage', { Field: field, Percent: '100' });
  await see(dialog(page), 'Enter the decimal places');
  await type(page, 'Decimal places', '0');
  await press(page, 'Change 5 documents');
  await see(dialog(page), /does not fit 1 document\.\sThe document 4/);
  await send('DELETE', 'fees/4');
  await press(dialog(page), 'Cancel');

  await pick(page, 'Change all 4');
  await fillForm(page, 'Add a percentage', { Field: field, Percent: '100', 'Decimal places': '0' });
  await press(page, 'Change 4 documents');
  await see(page, 'Changed 2 of 4 documents.');
  assert.match(await textOf('fees/5'), /:18014398509481986[,}]/);

  for (const id of ['1', '2', '3']) await row(page, id).getByRole('checkbox').check();
  await page.getByRole('button', { name: /^Change/ }).click();
  await fillForm(page, 'Add a percentage', { Field: field, Percent: '-25', 'Decimal places': '0' });
  await press(page, 'Change 3 documents');
  await see(page, 'Changed 1 of 3 documents.');
  assert.deepEqual(await valuesOf('fees?id:lte=3', field), [2999, null, undefined]);
});

test('a token is refused for collections that are a slip, and its rights are stated', OPTIONS, async (t) => {
  const limitsOf = async () =>
    (await ask(cluster.leader, 'GET', '/v1/tokens')).json().tokens.slice(1).map(({ collections }) => collections);
  const page = await view(t, 'tokens');
  const tryLimit = async (text, outcome) => {
    await page.getByLabel('Only in these collections').fill(text);
    await press(page, 'Make the token');
    await see(dialog(page), outcome);
  };
  await press(page, 'New token');
  await type(page, 'Name', 'reports');
  await see(dialog(page), 'The token may read in all collections.');
  await tryLimit(',', 'Name the collections');
  await tryLimit('orders, Products', 'No listed collection fits Products. Did you mean products?');
  await picture(page, 'token-refused');
  await examine(page, 'a refused token');
  await tryLimit('ord*, reviews', 'No listed collection fits reviews.');
  assert.deepEqual(await limitsOf(), []);

  await label(page, 'Allow collections that do not exist yet').check();
  await tryLimit('ord*, reviews', 'Copy the token now');
  await see(dialog(page), 'The token may read in ord*, reviews.');
  await picture(page, 'token-made');
  await press(page, 'Done');
  await press(page, 'Change reports');
  await page.getByLabel('Only in these collections').fill(' , ');
  await press(page, 'Save');
  await see(dialog(page), 'Name the collections');
  assert.deepEqual(await limitsOf(), [['ord*', 'reviews']]);
});

test('only a download that arrives whole counts as the last backup', OPTIONS, async (t) => {
  const lastBackup = async () => (await ask(cluster.leader, 'GET', '/v1/cluster')).json().last_backup;
  const page = await view(t, 'backups');
  await page.route('**/v1/collections?tokens=true', async (route) => {
    await route.fulfill({ body: (await (await route.fetch()).text()).slice(0, 2000) });
  }, { times: 1 });
  await press(page, 'Download a backup');
  await press(page, 'Download');
  await see(page, 'The backup was cut short');
  assert.equal(await lastBackup(), null);
  await picture(page, 'backup-cut');
  await Promise.all([page.waitForEvent('download'), press(page, 'Download')]);
  await see(page, 'The last backup was made');
});

test('recent undos stay, and name a node that runs', OPTIONS, async (t) => {
  const [prices, customers] = [await textOf('products'), await textOf('customers')];
  const page = await view(t, 'c/products', cluster.followers[0]);
  await pick(page, 'Change all 10');
  await fillForm(page, 'Add to a number', { Field: 'price', Value: '1' });
  await press(page, 'Change 10 documents');
  await see(page, 'Changed 10 documents.');
  await press(page, 'Close this message');
  await page.goto(`${cluster.followers[0].url}/#/c/customers?id:eq=7`);
  await pick(page, 'Delete all 1');
  await see(dialog(page), 'orders');
  await press(page, 'Delete 1 document');
  await see(page, 'Deleted 1 document.');
  await page.reload();
  await page.getByText('Earlier changes (1)').click();
  await see(page, /Changed 10 documents\. In products/);
  await examine(page, 'earlier undos');

  await Promise.all([health(page), whole(page)]);
  const address = (await label(page, 'Earlier undo 1').textContent()).split(' ').at(-1);
  const { name } = cluster.nodes.find(({ url }) => url.endsWith(`/${address}`));
  await cluster.tell('kill', name);
  await page.locator('#notice code', { hasText: address }).first().waitFor({ state: 'detached' });
  await page.getByText('Earlier changes (1)').waitFor();
  await picture(page, 'recent-undos');
  await runUndo(page, 'The command that undoes it');
  await runUndo(page, 'Earlier undo 1');
  await cluster.tell('start', name);
  assert.deepEqual([await textOf('products'), await textOf('customers')], [prices, customers]);
});

test('the line that restores a closed cluster has its tokens', OPTIONS, async (t) => {
  const boss = await ask(cluster.leader, 'POST', '/v1/tokens', { body: { name: 'boss', may: 'manage' } });
  const headers = { authorization: `Bearer ${boss.json().token}` };
  const page = await view(t, 'backups', cluster.leader, { extraHTTPHeaders: headers });
  const line = label(page, 'The command that restores a backup');
  await health(page);
  assert.match(await line.textContent(), /' backup.ndjson$/);
  await ask(cluster.leader, 'PUT', '/v1/tokens/anyone', { body: { may: 'nothing' }, headers });
  await line.getByText("' --tokens backup.ndjson").waitFor();
  await see(page, '--replaces-lost-cluster');
  await picture(page, 'restore-line');
});
