// The console with a large collection: `make bench NAME=page [DOCUMENTS=1000000]`. For each view it prints the time
// from opening the address until the view is drawn, and the longest task, during which the page takes no input.

import { test } from 'node:test';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { button, fillWith, health, label, open, pick, press, see, whole } from './browser.js';

const DOCUMENTS = Number(process.env.DOCUMENTS ?? 1e6);
const ROUNDS = 5;
const YEAR_MS = 365 * 86400000;
const ROWS = '.rows tbody a';
const CHART = '.charts:not([hidden]) tbody th';

/** By name: the query of the view, and a selector for what the user waits for. */
const VIEWS = {
  'first rows': ['', ROWS],
  'first rows with a filter': ['?status:eq=open', ROWS],
  'first rows in another order': ['?sort=-created', ROWS],
  'chart by status, with sums': ['?group=status&sum=total', CHART],
  'chart by day': ['?group=created:10', CHART],
  'chart of up to 50,000 groups': ['?group=user', CHART],
};

const cluster = withCluster();

const order = (id) => ({
  id,
  user: `u${id % 50000}`,
  status: id % 7 ? ['paid', 'sent', 'closed'][id % 3] : 'open',
  total: ((id * 37) % 20000) / 100,
  created: new Date(Date.UTC(2026, 0) + (YEAR_MS * id) / (DOCUMENTS + 1)).toISOString(),
  tags: [`t${id % 100}`],
});

/** Runs in the page. Resolves with the milliseconds until the frame that shows the selector. */
async function timeOf([address, selector]) {
  const frame = () => new Promise(requestAnimationFrame);
  location.hash = '#/';
  while (document.querySelector('.collection')) await frame();
  const began = performance.now();
  location.hash = address;
  while (!document.querySelector(selector)) await frame();
  await frame();
  return performance.now() - began;
}

test(`${DOCUMENTS} documents`, async (t) => {
  await fillWith(cluster.leader, 'orders', DOCUMENTS, order);
  const page = await open(t, cluster.leader.url, { viewport: { width: 1440, height: 900 } });
  await health(page);
  await whole(page);
  await page.evaluate(() => {
    globalThis.tasks = [];
    const note = (list) => globalThis.tasks.push(...list.getEntries().map(({ duration }) => duration));
    new PerformanceObserver(note).observe({ type: 'longtask' });
  });
  const report = async (text) => {
    const ms = await page.evaluate(() => Math.max(0, ...globalThis.tasks.splice(0)));
    t.diagnostic(`${text}; longest task ${ms > 0 ? Math.round(ms) : 'under 50'} ms`);
  };
  for (const [name, [query, selector]] of Object.entries(VIEWS)) {
    const times = [];
    while (times.length < ROUNDS) times.push(await page.evaluate(timeOf, [`#/c/orders${query}`, selector]));
    await report(`${name}: ${Math.round(times.sort((a, b) => a - b)[ROUNDS >> 1])} ms (median of ${ROUNDS})`);
  }

  await page.evaluate(timeOf, ['#/c/orders?status:eq=open', ROWS]);
  await pick(page, /^Change all \d/);
  await label(page.getByRole('dialog'), 'Field').fill('note');
  await label(page.getByRole('dialog'), 'Value').fill('late');
  const began = performance.now();
  await button(page, `Change ${Math.floor(DOCUMENTS / 7).toLocaleString('en')} documents`).click();
  await see(page, 'coracle undo');
  await report(`change of a seventh by filter: ${Math.round(performance.now() - began)} ms`);

  await press(page, 'Summary');
  await ask(cluster.leader, 'DELETE', '/v1/collections/orders?status:eq=open&limit=all');
  await see(page, /^0 of /);
  await report('another client deletes that seventh');
});
