// The console declares a ranked search, shows it on each node and in the activity, changes a weight, and removes it.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { examine } from './axe.js';
import { fillWith, LIMIT_MS, open, tab } from './browser.js';

const cluster = withCluster();
const declared = () => ask(cluster.leader, 'GET', '/v1/collections/posts/search/current');

test('a ranked search is declared, changed and removed', { timeout: LIMIT_MS }, async (t) => {
  await fillWith(cluster.leader, 'posts', 50, (n) => ({ title: `Boat ${n}`, body: 'of wood' }));
  const page = await open(t, `${cluster.followers[0].url}/#/c/posts`);
  const top = () => page.locator('body:not(:has(dialog)), dialog').last();
  const press = (name) => top().getByRole('button', { name, exact: true }).click();
  const enter = (label, text) => top().getByLabel(label, { exact: true }).fill(text);
  const see = (text) => top().getByText(text).first().waitFor();

  await tab(page, 'Indexes');
  await press('New ranked search');
  await enter('Field 1', 'title');
  await enter('Weight 1', '3');
  await enter('Field 2', 'title');
  await press('Make search');
  await see('The field title is named twice.');
  await enter('Field 2', 'body');
  await enter('Language', 'English');
  await examine(page, 'a new search');
  await press('Make search');
  await see('title ×3, body ×1');
  for (const { name } of cluster.nodes) await see(new RegExp(`^${name}: ready, \\S+\\sKiB$`));
  await examine(page, 'a search among the indexes');

  await press('Change the ranked search');
  await enter('Weight 2', '5');
  await press('Change search');
  await see('title ×3, body ×5');
  const { fields, language } = (await declared()).json();
  assert.deepEqual([fields, language], [{ title: 3, body: 5 }, 'english']);

  await page.goto(`${cluster.followers[0].url}/#/activity`);
  await see('posts: the ranked search');
  await see('50 documents; indexes take');
  await page.goBack();

  await tab(page, 'Indexes');
  await press('Remove the ranked search');
  await press('Remove search');
  await see('This collection has no indexes');
  assert.equal((await declared()).status, 404);
});
