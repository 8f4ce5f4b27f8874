// Goal: at a follower that rejects writes, the console shows the refusal at once, and the way to the leader.
// Method: Chromium saves a document there, counts its requests, and follows the link.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { editor, LIMIT_MS, open, press, see } from './browser.js';

const cluster = withCluster(['--follower-writes', 'reject']);

async function create(page, id) {
  await press(page, 'New');
  await see(page, 'an id is generated');
  await editor(page).fill(JSON.stringify({ id }));
  await press(page, 'Create');
}

test("a refused write is sent once, and links to the leader's console", { timeout: LIMIT_MS }, async (t) => {
  await ask(cluster.leader, 'PUT', '/v1/collections/items/oar', { body: {} });
  const page = await open(t, `${cluster.followers[0].url}/#/c/items`);
  let refusals = 0;
  page.on('response', (response) => (refusals += response.status() === 403));
  await create(page, 'sail');
  await see(page, 'This follower does not accept writes');
  assert.equal(refusals, 1);
  assert.equal(await editor(page).inputValue(), '{"id":"sail"}');

  const link = await page.getByRole('link', { name: "Open the leader's console" }).getAttribute('href');
  const atLeader = await open(t, link);
  await create(atLeader, 'sail');
  await see(atLeader, 'Created sail.');
});

test('a refusal after a lost response leaves the outcome open', { timeout: LIMIT_MS }, async (t) => {
  const page = await open(t, `${cluster.followers[0].url}/#/c/items`);
  let isLost = false;
  await page.route('**/v1/collections/items**', (route) => {
    if (isLost || route.request().method() === 'GET') return route.continue();
    isLost = true;
    return route.fulfill({ status: 504, json: { type: 'about:blank', code: 'outcome_unknown' } });
  });
  await create(page, 'mast');
  await see(page, 'the write may have taken effect');
});
