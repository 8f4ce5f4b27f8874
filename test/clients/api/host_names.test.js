// Goal: a web page whose name points at an open node can neither read nor write there, as after DNS rebinding. The
// owner's own name works, and so does any name with a token.
// Method: the nodes listen on all addresses with --open, as in the manual's containers. Chromium maps two names to
// them. Each page is then of the node's own origin, so only the Host header can give it away.

import { chromiumOfTheSystem } from '../lib/chromium.js';

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { chromium } from 'playwright-core';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';

const RULES = 'MAP page.example 127.0.0.1, MAP db.shop.example 127.0.0.1, MAP * ~NOTFOUND';
const ADA = '/v1/collections/people/ada';
const cluster = withCluster(['--advertise', '192.0.2.2', '--open', '--allowed-hosts', '.shop.example']);

let browser;
before(async () => {
  const executablePath = chromiumOfTheSystem(['chromium-headless-shell']);
  browser = await chromium.launch({ executablePath, args: [`--host-resolver-rules=${RULES}`] });
});
after(() => browser.close());

/** Sends a read, a write and a drop from a page under that name. Returns the error code or the status of each. */
async function tryFromPage(name, node, token) {
  assert.ok((await ask(cluster.leader, 'PUT', ADA, { body: { salary: 5 } })).status < 300);
  const page = await browser.newPage();
  await page.goto(`http://${name}:${new URL(node.url).port}/livez`);
  const headers = { 'Content-Type': 'application/json', ...(token && { Authorization: `Bearer ${token}` }) };
  const requests = [
    [ADA, { headers }],
    [ADA, { method: 'PUT', headers, body: '{"salary":0}' }],
    ['/v1/collections/people?drop=true', { method: 'DELETE', headers }],
  ];
  const outcomes = await page.evaluate(async (all) => {
    const found = [];
    for (const [path, options] of all) {
      const response = await fetch(path, options);
      found.push(response.ok ? response.status : (await response.json()).code);
    }
    return found;
  }, requests);
  await page.close();
  return outcomes;
}

test('a page under a foreign name can neither read nor write', async () => {
  for (const node of [cluster.leader, cluster.followers[0]]) {
    for (const token of [undefined, 'made-up']) {
      assert.deepEqual(await tryFromPage('page.example', node, token), Array(3).fill('host_not_allowed'));
      assert.equal((await ask(cluster.leader, 'GET', ADA)).json().salary, 5);
    }
  }
});

test('a page under an allowed name can', async () => {
  for (const node of [cluster.leader, cluster.followers[0]]) {
    assert.deepEqual(await tryFromPage('db.shop.example', node), [200, 200, 204]);
  }
});

test('a token works under any name', async () => {
  const { token } = (await ask(cluster.leader, 'POST', '/v1/tokens', { body: { name: 'shop', may: 'write' } })).json();
  for (const node of [cluster.leader, cluster.followers[0]]) {
    await ask(node, 'GET', ADA); // after this read, the node has the token
    assert.deepEqual(await tryFromPage('page.example', node, token), [200, 200, 204]);
  }
});
