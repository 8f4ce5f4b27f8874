// docs/examples/inventory.html in Chromium: two people use it while nodes die. When one hangs, and when the cluster wants
// a token, its neighbours index.html and client.py are tried too.

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { PYTHONPATH, pageWithClient } from '../lib/project.js';
import { LIMIT_MS, open, press } from '../console/browser.js';

const example = (name) => new URL(`../../../docs/examples/${name}`, import.meta.url);
const HANGS_MS = 8000; // that both wait for a node
const ADDRESSES = ['127.0.0.1:8001', '127.0.0.1:8002', '127.0.0.1:8003'];

const cluster = withCluster(['--cors-origin', '*'], { elections: true });
/** From an origin of its own, with the nodes' addresses. */
async function serve(t, name = 'inventory.html') {
  let html = await readFile(example(name), 'utf8');
  for (const [i, node] of cluster.nodes.entries()) html = html.replace(`http://${ADDRESSES[i]}`, node.url);
  const server = createServer(pageWithClient(html));
  await new Promise((done) => server.listen(0, '127.0.0.1', done));
  t.after(() => server.close());
  return `http://127.0.0.1:${server.address().port}/`;
}

/** Waits until the table has these names, in this order. */
async function shows(page, names) {
  const isShown = (wanted) =>
    wanted === [...document.querySelectorAll('tbody td:first-child')].map((cell) => cell.textContent).join();
  await page.waitForFunction(isShown, names.join()).catch(async (error) => {
    assert.deepEqual(await page.locator('tbody td:first-child').allTextContents(), names);
    throw error;
  });
}

const left = (page, name) =>
  page.getByRole('row').filter({ hasText: name }).getByRole('spinbutton', { name: 'Left' });

async function add(page, name, number) {
  await page.getByLabel('Name', { exact: true }).fill(name);
  await page.getByLabel('How many').fill(`${number}`);
  await press(page, 'Add');
}

async function setLeft(page, name, number) {
  await left(page, name).fill(`${number}`);
  await left(page, name).blur();
}

test('an inventory is live, and goes on when nodes die', { timeout: LIMIT_MS }, async (t) => {
  const address = await serve(t);
  const [ada, bob] = [await open(t, address), await open(t, address)];
  await add(ada, 'Oar', 9);
  await add(bob, '<b>Sail</b>', 2);
  await add(ada, 'Anchor', 4);
  for (const page of [ada, bob]) await shows(page, ['<b>Sail</b>', 'Anchor', 'Oar']);

  await press(ada, 'Left');
  await shows(ada, ['<b>Sail</b>', 'Anchor', 'Oar']);
  await ada.getByLabel('fewer than 5 left').check();
  await shows(ada, ['<b>Sail</b>', 'Anchor']);
  await ada.getByLabel('Search').fill('anc');
  await shows(ada, ['Anchor']);

  // Every node dies once, and comes back.
  for (const [i, { name }] of cluster.nodes.entries()) {
    await cluster.tell('kill', name);
    await setLeft(bob, 'Anchor', i + 1);
    await ada.waitForFunction((n) => document.querySelector('tbody input')?.value === n, `${i + 1}`);
    await cluster.tell('start', name);
  }

  // Ada types, so her table stands still meanwhile; what Bob has made of it is not written over.
  await left(ada, 'Anchor').fill('7');
  await setLeft(bob, 'Anchor', 1);
  const items = async () => JSON.parse((await ask(cluster.leader, 'GET', '/v1/collections/items')).text);
  while (!(await items()).some((item) => item.left === 1)) continue;
  await left(ada, 'Anchor').blur();
  await ada.getByText('precondition failed').waitFor();
  await ada.waitForFunction(() => document.querySelector('tbody input')?.value === '1');

  await bob.getByRole('row').filter({ hasText: 'Anchor' }).getByRole('button').click();
  await shows(ada, []);
  assert.deepEqual((await items()).map((item) => item.left).sort(), [2, 9]);
});

test('an inventory goes on after a refusal, and after odd documents', { timeout: LIMIT_MS }, async (t) => {
  const put = (id, body) => ask(cluster.leader, 'PUT', `/v1/collections/items/${id}`, { body });
  await ask(cluster.leader, 'DELETE', '/v1/collections/items?drop=true');
  const page = await open(t, 'about:blank');
  const headers = { 'Access-Control-Allow-Origin': '*' };
  let refusal = { status: 429, headers, json: { detail: 'Too many requests.' } };
  await page.route(/v1\/changes/, (route) => (refusal ? route.fulfill(refusal) : route.continue()));
  await page.goto(await serve(t));
  await page.getByText('Too many requests.').waitFor();
  refusal = { status: 404, headers, body: '' }; // of a proxy that is being set up
  await page.getByText('has the status 404').waitFor();
  refusal = undefined;
  await put('a', { name: 'Oar', left: 1 });
  await shows(page, ['Oar']);

  await put('a', { title: 'Oar' });
  await shows(page, ['']);
  await put('a', { name: 4711 });
  await shows(page, ['4711']);
});

/** client.py, which begins with the first node. */
function runClient(variables = {}) {
  const addresses = cluster.nodes.map(({ url }) => new URL(url).host);
  const words = ['-B', fileURLToPath(example('client.py')), ...addresses];
  return spawnSync('python3', words, { encoding: 'utf8', env: { ...process.env, PYTHONPATH, ...variables } });
}

/** How many follow the changes at a node. */
const followers = async (node) => {
  const metrics = await ask(node, 'GET', '/metrics');
  return Number(/^coracle_change_streams (\d+)/m.exec(metrics.text)[1]);
};

test('a node hangs: the inventory and client.py go on, and the small page says so', { timeout: LIMIT_MS }, async (t) => {
  const [first, second, third] = cluster.nodes;
  await ask(cluster.leader, 'DELETE', '/v1/collections/items?drop=true');
  const page = await open(t, await serve(t));
  await add(page, 'Oar', 9);
  await shows(page, ['Oar']);

  // The page warns only while it reaches no node at all.
  await page.route('**/v1/**', (route) => route.abort());
  await page.getByText('This may be out of date. Trying again').waitFor();
  await page.unroute('**/v1/**');

  process.kill(first.pid, 'SIGSTOP');
  t.after(() => process.kill(first.pid, 'SIGCONT'));
  await add(page, 'Sail', 2);
  await shows(page, ['Oar', 'Sail']);
  await page.waitForFunction(() => document.querySelector('[role=status]').textContent === '');
  const small = await open(t, await serve(t, 'index.html'));
  await small.getByText('signal timed out').waitFor();

  // Only the first of a hundred writes waits for it.
  const began = performance.now();
  const client = runClient();
  assert.equal(client.status, 0, client.stderr);
  assert.ok(performance.now() - began < 5 * HANGS_MS);

  // A hidden page leaves its connection to others.
  await page.evaluate(() => {
    Object.defineProperty(document, 'hidden', { value: true, configurable: true });
  });
  while ((await followers(second)) + (await followers(third)) > 0) continue;
  await page.evaluate(() => {
    delete document.hidden;
    dispatchEvent(new Event('visibilitychange'));
  });
  while ((await followers(second)) + (await followers(third)) === 0) continue;
});

test('a cluster wants a token', { timeout: LIMIT_MS }, async (t) => {
  const { leader } = cluster;
  await ask(leader, 'DELETE', '/v1/collections/items?drop=true');
  const shop = { name: 'shop', may: 'write', collections: ['items', 'ticks'] };
  const made = () => ask(leader, 'POST', '/v1/tokens', { body: shop });
  let answer;
  while ((answer = await made()).status === 409) continue; // until the node that hung is in contact again
  const { token } = answer.json();
  const page = await open(t, await serve(t));
  await add(page, 'Oar', 9);
  await shows(page, ['Oar']);
  assert.equal(await page.getByLabel('Token').count(), 1);
  assert.equal(await page.getByLabel('Token').isVisible(), false);

  assert.equal((await ask(leader, 'PUT', '/v1/tokens/anyone', { body: { may: 'nothing' } })).status, 200);
  const small = await open(t, await serve(t, 'index.html'));
  for (const window of [page, small]) {
    const field = window.getByLabel('Token');
    await window.getByText('This needs a token').first().waitFor();
    await field.fill(token.slice(1));
    await field.press('Enter');
    await window.getByText('The token is not known here').first().waitFor();
    await field.fill(token);
    await field.press('Enter');
    await field.waitFor({ state: 'hidden' });
  }
  await add(page, 'Sail', 2);
  await shows(page, ['Oar', 'Sail']);
  await small.getByPlaceholder('A new item').fill('Rope');
  await press(small, 'Add');
  await small.getByRole('listitem').filter({ hasText: 'Rope' }).waitFor();

  assert.match(runClient({ CORACLE_TOKEN: token }).stdout, /written: 99\n$/);
  assert.match(runClient().stderr, /This needs a token/);
});
