// A cluster that does nothing without a token: the page asks for one, goes on with what was refused, takes the token to
// every node, and forgets it when the user signs out.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { examine } from './axe.js';
import { editor, health, LIMIT_MS, link, menuItems, open, pick, press, row, shows, type, whole } from './browser.js';

const cluster = withCluster();
/** By name. */
const tokens = {};

/** As somebody who may do everything. */
async function manage(method, path, body, node = cluster.leader) {
  const headers = tokens.boss ? { authorization: `Bearer ${tokens.boss}` } : {};
  const answer = await ask(node, method, path, { body, headers });
  assert.ok(answer.status < 300, answer.text);
  return answer;
}

async function add(name, may, collections) {
  tokens[name] = (await manage('POST', '/v1/tokens', { name, may, collections })).json().token;
}

const anyone = (may) => manage('PUT', '/v1/tokens/anyone', { may });

async function signIn(page, token) {
  await type(page, 'Token', token);
  await page.keyboard.press('Enter');
}

/** Nothing that the browser sends or keeps beyond the window has the token. */
function watch(page) {
  const urls = [];
  page.on('request', (request) => urls.push(request.url()));
  return async (token) => {
    assert.ok(urls.length > 0 && !urls.some((url) => url.includes(token)), 'a URL has the token');
    assert.deepEqual(await page.context().cookies(), []);
    assert.equal(await page.evaluate(() => localStorage.length), 0);
    assert.ok(!(await page.content()).includes(token), 'the page shows the token');
  };
}

test('a cluster is closed', async () => {
  await manage('PUT', '/v1/collections/items/oar', { price: 12.5 });
  await manage('PUT', '/v1/collections/secrets/a', { n: 1 });
  await add('boss', 'manage');
  await add('shop', 'write', ['items']);
  await add('reader', 'read');
  await add('former', 'read');
  await manage('DELETE', '/v1/tokens/former');
  await anyone('nothing');
});

for (const [colorScheme, width] of Object.entries({ light: 1024, dark: 360 })) {
  test(`signing in and out by the keyboard, ${colorScheme}`, { timeout: LIMIT_MS }, async (t) => {
    const page = await open(t, cluster.followers[0].url, { colorScheme, viewport: { width, height: 640 } });
    const keepsSecret = watch(page);
    const keys = page.keyboard;
    await page.getByRole('dialog').getByText('You need an access token.').waitFor();
    await examine(page, 'signing in');
    await keys.type(tokens.shop.slice(0, 30)); // the field has the focus
    await keys.press('Enter');
    await page.getByText('The token is not whole').waitFor();
    await keys.type(tokens.former);
    await keys.press('Enter');
    await page.getByText('The token is not known here: it was removed, has expired').waitFor();
    await keys.press('Escape');
    await page.getByRole('heading', { name: 'closed: sign in with a token' }).waitFor();
    await examine(page, 'closed');

    await page.getByRole('button', { name: 'Sign in' }).focus();
    await keys.press('Enter');
    await keys.type(tokens.shop);
    await keys.press('Enter');
    await health(page);
    await link(page, 'Data').press('Enter');
    await page.getByRole('main').getByRole('link', { name: /^items/ }).waitFor();
    assert.equal(await page.getByRole('link', { name: /^secrets/ }).count(), 0);
    await examine(page, 'signed in');
    await page.reload(); // the window keeps it
    await page.getByRole('main').getByRole('link', { name: /^items/ }).waitFor();
    await keepsSecret(tokens.shop);

    await page.getByRole('button', { name: 'Sign out' }).focus();
    await keys.press('Enter');
    await page.getByLabel('Token', { exact: true }).waitFor();
    assert.equal(await page.getByRole('link', { name: /^items/ }).count(), 0);
    assert.deepEqual(await page.evaluate(() => Object.values(sessionStorage).filter((text) => text)), []);
  });
}

test('what a token may do is done, and what it may not do is said', { timeout: LIMIT_MS }, async (t) => {
  const page = await open(t, `${cluster.leader.url}/#/c/items`);
  const keepsSecret = watch(page);
  await signIn(page, tokens.shop);
  await shows(page, ['oar']);
  await manage('PUT', '/v1/collections/items/sail', { price: 80 }); // it follows changes
  await shows(page, ['oar', 'sail']);

  await pick(page, 'Import');
  await type(page, 'Documents', '{"id": "tar", "price": 3}');
  await page.getByRole('dialog').getByRole('button', { name: 'Import' }).click();
  await shows(page, ['oar', 'sail', 'tar']);
  await page.keyboard.press('Escape');
  await pick(page, 'Export');
  const [download] = await Promise.all([page.waitForEvent('download'), press(page, 'Download as NDJSON')]);
  assert.match(readFileSync(await download.path(), 'utf8'), /"oar".*\n.*"sail".*\n.*"tar".*\n/);
  await pick(page, 'Export');
  const [table] = await Promise.all([page.waitForEvent('download'), press(page, 'Download as CSV')]);
  assert.equal(table.suggestedFilename(), 'items.csv');
  assert.match(readFileSync(await table.path(), 'utf8'), /^\uFEFF"id",.*\r\n"oar",.*\r\n"sail",.*80.*\r\n"tar",/);

  await page.goto(`${cluster.leader.url}/#/c/secrets`);
  await page.getByText('The token shop may write in items; this needs the right to read each collection that it uses.').waitFor();
  assert.equal(await page.getByRole('button', { name: 'New', exact: true }).count(), 0);
  const line = page.getByLabel('The same request with curl');
  assert.match(await line.textContent(), /^curl -H "Authorization: Bearer \$CORACLE_TOKEN" '?http/);
  await page.goto(`${cluster.leader.url}/#/`);
  await page.getByText('this needs the right to watch, for all collections.').waitFor();
  await keepsSecret(tokens.shop);

  // Where a proxy lets nobody see the cluster, there are documents all the same.
  const refusal = { status: 403, json: { code: 'not_allowed', detail: 'Not from here.' } };
  await page.route('**/v1/cluster', (route) => route.fulfill(refusal));
  await page.reload();
  await page.getByRole('heading', { name: 'closed: this token may not read the cluster\'s status' }).waitFor();
  await page.getByText('Not from here.').waitFor();
  await page.getByRole('link', { name: /^items/ }).click();
  await shows(page, ['oar', 'sail', 'tar']);
});

test('the node that served the page stands still, and the token is removed', { timeout: LIMIT_MS }, async (t) => {
  const [home, other] = cluster.followers;
  const page = await open(t, `${home.url}/#/c/items`);
  await manage('PATCH', '/v1/tokens/reader', { may: 'write' });
  await signIn(page, tokens.reader);
  await shows(page, ['oar', 'sail', 'tar']);
  await health(page);
  await whole(page);
  process.kill(home.pid, 'SIGSTOP');
  t.after(() => process.kill(home.pid, 'SIGCONT'));
  await page.getByText(`${home.name} does not answer any more. The console now uses`).waitFor();
  await manage('PUT', '/v1/collections/items/oar', { price: 13 }, other);
  await row(page, 'oar').getByText('13', { exact: true }).waitFor();

  await page.getByRole('link', { name: 'oar' }).click();
  await page.getByText(/As of revision/).waitFor();
  await editor(page).fill('{"id": "oar", "price": 14}');
  await manage('PATCH', '/v1/tokens/reader', { may: 'read' }, other);
  await press(page, 'Save');
  await page.getByText('The token reader may read; this needs the right to write in each collection that it changes.').waitFor();
  await manage('DELETE', '/v1/tokens/reader', undefined, other);
  await page.getByText('The token is not known here: it was removed, has expired').first().waitFor();
  await signIn(page, tokens.shop);
  await press(page, 'Save'); // what was typed is still there
  await page.getByText('Saved oar.').waitFor();
});

test('anyone may read, so writes are offered after signing in', { timeout: LIMIT_MS }, async (t) => {
  await anyone('read');
  t.after(() => anyone('nothing'));
  const page = await open(t, `${cluster.leader.url}/#/c/secrets`);
  await shows(page, ['a']);
  assert.deepEqual(await menuItems(page), ['Export']);
  assert.equal(await page.getByRole('button', { name: 'New', exact: true }).count(), 0);
  await press(page, 'Sign in');
  await signIn(page, tokens.former);
  await page.getByText('The token is not known here: it was removed, has expired').waitFor();
  await signIn(page, tokens.boss);
  await press(page, 'New');
  await editor(page).fill('{"id": "b"}');
  await press(page, 'Create');
  await page.getByText('Created b.').waitFor();
  await shows(page, ['a', 'b']);
  await page.getByRole('button', { name: 'Sign out' }).waitFor();
});
