// What a large backup costs the page that downloads it: `make bench NAME=download`. DOCUMENTS sets their number.

import assert from 'node:assert/strict';
import { createReadStream, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { chromium } from 'playwright-core';
import { chromiumOfTheSystem } from '../lib/chromium.js';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';

const DOCUMENTS = Number(process.env.DOCUMENTS ?? 1e6);
const BATCH = 20000;
const cluster = withCluster(['--storage=memory']);
const mib = (bytes) => `${Math.round(bytes / 2 ** 20)} MiB`;

/** The largest peak of resident memory among the processes that run pages. */
async function peakOfPages(browser) {
  const { processInfo } = await (await browser.newBrowserCDPSession()).send('SystemInfo.getProcessInfo');
  const peakOf = ({ id }) => 1024 * Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${id}/status`, 'utf8'))[1]);
  return Math.max(...processInfo.filter(({ type }) => type === 'renderer').map(peakOf));
}

test(`a backup of ${DOCUMENTS} documents`, async (t) => {
  const text = 'word '.repeat(30);
  for (let first = 0; first < DOCUMENTS; first += BATCH) {
    const length = Math.min(BATCH, DOCUMENTS - first);
    const body = Array.from({ length }, (_, n) => `{"id":${first + n},"text":"${text}"}\n`).join('');
    const headers = { 'content-type': 'application/x-ndjson' };
    assert.equal((await ask(cluster.leader, 'POST', '/v1/collections/notes', { body, headers })).status, 200);
  }

  // Only with a profile does Chromium put blobs on disk, as it does for users.
  const profile = mkdtempSync(join(tmpdir(), 'coracle-download-'));
  const context = await chromium.launchPersistentContext(profile, { executablePath: chromiumOfTheSystem() });
  t.after(() => context.close().then(() => rmSync(profile, { recursive: true, maxRetries: 5 })));
  const [page] = context.pages();
  page.setDefaultTimeout(120000);
  await page.goto(cluster.followers[0].url);
  await page.getByRole('button', { name: 'Download a backup' }).click();
  const start = page.getByRole('button', { name: 'Download', exact: true });
  await start.waitFor();
  await page.evaluate(() => {
    globalThis.tasks = [];
    new PerformanceObserver((list) => globalThis.tasks.push(...list.getEntries())).observe({ type: 'longtask' });
  });
  const [before, began] = [await peakOfPages(context.browser()), performance.now()];
  const [download] = await Promise.all([page.waitForEvent('download'), start.click()]);
  const file = await download.path();
  const seconds = (performance.now() - began) / 1000;
  const growth = (await peakOfPages(context.browser())) - before;
  const longest = await page.evaluate(() => Math.max(0, ...globalThis.tasks.map(({ duration }) => duration)));

  const { size } = statSync(file);
  const end = (await createReadStream(file, { start: Math.max(0, size - 500) }).toArray()).join('');
  assert.match(end, new RegExp(`"end":true,"documents":${DOCUMENTS}\\b`));
  t.diagnostic(`${mib(size)} in ${seconds.toFixed(1)} s; the page's process grew by ${mib(growth)}`);
  t.diagnostic(`its longest task: ${longest ? `${longest} ms` : 'under 50 ms'}`);
});
