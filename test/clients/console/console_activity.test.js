// The console's view of the activity merges all nodes, and makes the index that a costly list lacks.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { examine } from './axe.js';
import { fillWith, LIMIT_MS, open, press, see } from './browser.js';

const cluster = withCluster();

test('the first entry names the token and the cure', { timeout: LIMIT_MS }, async (t) => {
  const { leader, followers } = cluster;
  await fillWith(leader, 'orders', 1000, (n) => ({ status: `s${n % 100}`, total: n }));
  await ask(leader, 'PUT', '/v1/collections/orders/indexes/note');
  const { token } = (await ask(leader, 'POST', '/v1/tokens', { body: { name: 'reports', may: 'read' } })).json();
  const headers = { authorization: `Bearer ${token}` };
  for (const node of [leader, ...followers]) {
    await ask(node, 'GET', '/readyz'); // the node knows the token then
    for (let n = 0; n < 100; n++) await ask(node, 'GET', `/v1/collections/orders?status:eq=s${n}&sort=-total`, { headers });
  }

  const page = await open(t, followers[0].url, { viewport: { width: 360, height: 640 } });
  await page.getByRole('link', { name: 'Activity' }).click();
  await page.getByLabel('Time span').selectOption('Since the nodes started');
  await see(page, 'orders: the index on note');
  const first = page.locator('.activity li').first();
  const expected = /orders status:eq sort=-total.*token reports.*on status,total.*300 calls.*300,000 examined, 3,000 returned/;
  assert.match(await first.textContent(), expected);
  assert.equal(await page.locator('html').evaluate((html) => html.scrollWidth), 360);
  await examine(page, 'the activity');

  await press(page, 'Make this index');
  await page.locator('dialog button.main').click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  await first.getByText('would help').waitFor({ state: 'detached' });
  assert.equal((await ask(leader, 'GET', '/v1/collections/orders/indexes/status,total')).status, 200);

  for (let n = 0; n < 100; n++) await ask(leader, 'GET', '/v1/collections/orders?sort=total&collation=caseless');
  await press(page, 'Make this index');
  await page.locator('dialog button.main').click();
  await page.getByRole('dialog').waitFor({ state: 'detached' }); // the advice also goes while its node is slow
  await page.getByText('would help').waitFor({ state: 'detached' });
  assert.equal((await ask(leader, 'GET', '/v1/collections/orders/indexes/total')).json().collation, 'caseless');

  await ask(leader, 'PUT', '/v1/tokens/anyone', { body: { may: 'read' } });
  await see(page, 'sign in with a token that may manage');
  assert.equal(await first.count(), 0);
});
