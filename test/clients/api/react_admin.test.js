// react-admin, which makes back offices for servers of many kinds, with its ra-data-json-server as published.
// A page of it (react_admin/page.jsx) runs in Chromium, and talks to a follower of a cluster that lets it in.
// What was clicked and typed there is looked up at the leader.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import http from 'node:http';
import { fileURLToPath } from 'node:url';
import { after, test } from 'node:test';
import { build } from 'esbuild';
import { launch } from '../lib/chromium.js';
import { ask, JSON_PATCH } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { observe } from '../lib/observed.js';

const LOOPBACK = '127.0.0.1';
const NODE_OF_THE_DOCS = 'http://127.0.0.1:8001';
const WAIT_MS = 20000; // for something to be seen
const LIMIT_MS = 180000;
const THINGS = '/v1/collections/things';
const MAKERS = '/v1/collections/makers';
const local = (path) => fileURLToPath(new URL(path, import.meta.url));

// ---- The page, and its server ----

const HTML = `<!doctype html><meta charset="utf-8"><title>Things</title>
<div id="root"></div><script src="page.js"></script>`;
let script;
const server = http.createServer((request, response) => {
  const isScript = request.url === '/page.js';
  response.setHeader('Content-Type', `text/${isScript ? 'javascript' : 'html'}; charset=utf-8`);
  response.end(isScript ? script : HTML);
});
const origin = new Promise((resolve) => {
  server.listen(0, LOOPBACK, () => resolve(`http://${LOOPBACK}:${server.address().port}`));
});
after(() => {
  server.closeAllConnections();
  server.close();
});

const cluster = withCluster(origin.then((page) => ['--cors-origin', page]));

/** docs/examples/data_provider.js, with the URL of another node. */
function linesOfTheDocs(url) {
  const lines = readFileSync(local('../../../docs/examples/data_provider.js'), 'utf8');
  assert.ok(lines.includes(NODE_OF_THE_DOCS));
  return lines.replace(NODE_OF_THE_DOCS, url);
}

async function bundle(url) {
  const docs = {
    name: 'docs',
    setup({ onResolve, onLoad }) {
      onResolve({ filter: /^docs\/examples\/data_provider\.js$/ }, ({ path }) => ({ path, namespace: 'docs' }));
      onLoad({ filter: /./, namespace: 'docs' }, () => ({
        contents: linesOfTheDocs(url),
        resolveDir: local('..'),
      }));
    },
  };
  const { outputFiles } = await build({
    entryPoints: [local('../react_admin/page.jsx')],
    bundle: true,
    write: false,
    jsx: 'automatic',
    define: { 'process.env.NODE_ENV': '"development"' }, // react-admin checks what a provider returns
    plugins: [docs],
    logLevel: 'warning',
  });
  return outputFiles[0].text;
}

/** The page in Chromium, and what went wrong in it. */
async function open(t) {
  script = await bundle(cluster.followers[0].url);
  const browser = await launch();
  t.after(() => browser.close());
  const page = await browser.newPage();
  const faults = [];
  page.setDefaultTimeout(WAIT_MS);
  page.on('pageerror', (error) => faults.push(`${error}`));
  page.on('console', (message) => message.type() === 'error' && faults.push(message.text()));
  page.on('response', (response) => {
    const { pathname } = new URL(response.url());
    if (pathname.startsWith('/v1/')) observe(response.request().method(), pathname, response.status());
  });
  return { page, faults };
}

// ---- What it shows, and what is stored ----

/** Waits until the list has these names, in this order. */
async function shows(page, names) {
  const cells = page.locator('td.column-name');
  const isShown = (wanted) =>
    wanted === [...document.querySelectorAll('td.column-name')].map((cell) => cell.textContent).join();
  await page.waitForFunction(isShown, names.join()).catch(async (error) => {
    assert.deepEqual(await cells.allTextContents(), names);
    throw error;
  });
}

const press = (page, name) => page.getByRole('button', { name, exact: true }).click();
const type = (page, label, text) => page.getByLabel(label, { exact: true }).fill(text);
const thing = (i) => `Thing ${i}`;
const stored = async (path) => (await ask(cluster.leader, 'GET', path)).json();

async function fill() {
  const post = (path, body) => ask(cluster.leader, 'POST', path, { body });
  for (const id of [1, 2]) await post(MAKERS, { id, name: `Maker ${id}` });
  for (let i = 10; i < 25; i++) {
    const kind = i % 5 === 0 ? 'oar' : 'rope';
    await post(THINGS, { id: `t${i}`, name: thing(i), kind, price: 100 - i, maker: 1 + (i % 2), sizes: [i] });
  }
}

test('react-admin lists, sorts, filters, edits, creates and deletes', { timeout: LIMIT_MS }, async (t) => {
  await fill();
  const { page, faults } = await open(t);

  await page.goto(`${await origin}/#/things`);
  await shows(page, [10, 11, 12, 13, 14, 15, 16, 17, 18, 19].map(thing));
  await page.getByText('1-10 of 15').waitFor();
  await page.getByRole('columnheader', { name: 'Price' }).getByRole('button').click();
  await shows(page, [24, 23, 22, 21, 20, 19, 18, 17, 16, 15].map(thing));
  await press(page, 'Go to next page');
  await shows(page, [14, 13, 12, 11, 10].map(thing));
  await type(page, 'Kind', 'oar');
  await shows(page, [20, 15, 10].map(thing));
  await type(page, 'Search', 'THING 1');
  await shows(page, [15, 10].map(thing));

  await page.getByText(thing(15)).click();
  await type(page, 'Name', 'Long oar');
  await press(page, 'Save');
  await shows(page, [10].map(thing)); // the search does not find the other one any more
  const oar = { id: 't15', name: 'Long oar', kind: 'oar', price: 85, maker: 2, sizes: [15] };
  assert.deepEqual(await stored(`${THINGS}/t15`), oar);

  await page.getByText(thing(10)).click();
  await press(page, 'Delete');
  await press(page, 'Confirm');
  await page.getByText('Element deleted').waitFor();
  await shows(page, []);
  assert.equal((await ask(cluster.leader, 'GET', `${THINGS}/t10`)).status, 404);

  await page.goto(`${await origin}/#/things/create`);
  await type(page, 'Name', 'Anchor');
  await type(page, 'Price', '12.5');
  await page.getByLabel('Maker', { exact: true }).click();
  await page.getByRole('option', { name: 'Maker 2' }).click();
  await press(page, 'Save');
  await page.getByText('Element created').waitFor();
  const [{ id, ...anchor }] = await stored(`${THINGS}?name:eq=Anchor`);
  assert.match(id, /^\w{26}$/);
  assert.deepEqual(anchor, { name: 'Anchor', price: 12.5, maker: 2 });

  await page.getByRole('button', { name: 'Clear filters' }).click();
  await shows(page, ['Anchor', ...[24, 23, 22, 21, 20, 19, 18, 17, 16].map(thing)]);
  for (const i of [24, 22]) await page.getByRole('row', { name: thing(i) }).getByRole('checkbox').click();
  await press(page, 'Delete');
  await press(page, 'Confirm');
  await page.getByText('2 elements deleted').waitFor();
  await press(page, 'Refresh');
  await shows(page, ['Anchor', ...[23, 21, 20, 19, 18, 17, 16].map(thing), 'Long oar', thing(14)]);
  assert.deepEqual(await stored(`${THINGS}?id:in=t22,t23,t24&fields=id`), [{ id: 't23' }]);

  await page.goto(`${await origin}/#/makers/2`);
  await shows(page, [...[11, 13].map(thing), 'Long oar', ...[17, 19, 21, 23].map(thing), 'Anchor']);
  assert.deepEqual(faults, []);
});

test('a form leaves the stock alone that others sell from', { timeout: LIMIT_MS }, async (t) => {
  const path = `${THINGS}/knife`;
  await ask(cluster.leader, 'PUT', path, { body: { name: 'Knife', price: 8, stock: 7 } });
  const { page, faults } = await open(t);
  await page.goto(`${await origin}/#/things/knife`);
  const stock = page.getByLabel('Stock', { exact: true });
  await stock.waitFor();
  assert.equal(await stock.inputValue(), '7');

  const body = [{ op: 'increment', path: '/stock', value: -2 }];
  assert.equal((await ask(cluster.leader, 'PATCH', path, { body, headers: JSON_PATCH })).status, 200);
  await type(page, 'Name', 'Sharp knife');
  await type(page, 'Price', '');
  await press(page, 'Save');
  await page.getByText('Element updated').waitFor();
  assert.deepEqual(await stored(path), { id: 'knife', name: 'Sharp knife', stock: 5 });
  assert.deepEqual(faults, []);
});

// [what it is about, what is stored, what `update` is given, the merge patch that it sends, what is stored then]
const UPDATES = [
  ['nothing', { a: 1, b: [2] }, { previousData: { a: 1, b: [2] }, data: { a: 1, b: [2] } }, {}, { a: 1, b: [2] }],
  ['a member', { a: 5, b: 2 }, { previousData: { a: 1, b: 2 }, data: { a: 1, b: 3 } }, { b: 3 }, { a: 5, b: 3 }],
  ['an emptied one', { a: 1, b: 2 }, { previousData: { a: 1, b: 2 }, data: { a: 1, b: null } }, { b: null }, { a: 1 }],
  ['undefined', { a: 1 }, { previousData: { a: 1 }, data: { a: undefined, b: undefined } }, {}, { a: 1 }],
  ['a button', { a: 1, b: 2 }, { previousData: { a: 1, b: 2 }, data: { b: 3 } }, { b: 3 }, { a: 1, b: 3 }],
  ['no record', { a: 1, b: 2 }, { data: { b: null, c: 3 } }, { b: null, c: 3 }, { a: 1, c: 3 }],
  [
    'an object',
    { a: { b: 7, c: 2, d: { e: 3, f: 8 } } },
    { previousData: { a: { b: 1, c: 2, d: { e: 3, f: 4 } } }, data: { a: { b: 1, d: { e: 5, f: 4 }, g: 6 } } },
    { a: { c: null, d: { e: 5 }, g: 6 } },
    { a: { b: 7, d: { e: 5, f: 8 }, g: 6 } },
  ],
  [
    'an array',
    { a: [1, { b: 2 }], c: 4 },
    { previousData: { a: [1, { b: 2 }], c: 3 }, data: { a: [{ b: null }], c: 3 } },
    { a: [{ b: null }] },
    { a: [{ b: null }], c: 4 },
  ],
  [
    'other types',
    { a: { x: 1 }, b: [2], c: null },
    { previousData: { a: { x: 1 }, b: [2], c: null }, data: { a: [], b: { d: 1 }, c: {} } },
    { a: [], b: { d: 1 }, c: {} },
    { a: [], b: { d: 1 }, c: {} },
  ],
  [
    'a date',
    { a: '2026-12-21' },
    { previousData: { a: '2026-12-21' }, data: { a: new Date(0) } },
    { a: '1970-01-01T00:00:00.000Z' },
    { a: '1970-01-01T00:00:00.000Z' },
  ],
];

test('the provider sends what changed', { timeout: LIMIT_MS }, async (t) => {
  const { page, faults } = await open(t);
  await page.goto(await origin);
  const sent = [];
  page.on('request', (request) => {
    if (request.method() === 'PATCH') sent.push([request.headers()['content-type'], request.postDataJSON()]);
  });
  const call = (method, params) =>
    page.evaluate(([name, given]) => window.dataProvider[name]('parts', given), [method, params]);

  for (const [about, before, params, patch, then] of UPDATES) {
    const id = `${about}/100%`;
    const path = `/v1/collections/parts/${encodeURIComponent(id)}`;
    await ask(cluster.leader, 'PUT', path, { body: before });
    assert.deepEqual(await call('update', { id, ...params }), { data: { id, ...then } }, about);
    assert.deepEqual(sent.splice(0), [['application/merge-patch+json', patch]], about);
    assert.deepEqual(await stored(path), { id, ...then }, about);
  }

  for (const id of [1, 2]) {
    await ask(cluster.leader, 'PUT', `/v1/collections/parts/${id}`, { body: { id, a: id, b: 1 } });
  }
  assert.deepEqual(await call('updateMany', { ids: [1, 2], data: { b: 0 } }), { data: [1, 2] });
  assert.deepEqual(await stored('/v1/collections/parts?id:in=1,2'), [
    { id: 1, a: 1, b: 0 },
    { id: 2, a: 2, b: 0 },
  ]);
  assert.deepEqual(faults, []);
});
