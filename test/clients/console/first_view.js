// How soon the console appears: `make bench NAME=page`. A user who has Chromium open types the address for the first
// time. No debugger looks on while the page loads, as Playwright would, since that takes time of its own.

import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { chromiumOfTheSystem, QUIET } from '../lib/chromium.js';
import { withCluster } from '../lib/cluster.js';

const ROUNDS = 20;
const START_MS = 2000; // for the browser, until it has nothing more to do with itself
const REST_MS = 300; // for a new tab
const LOAD_MS = 600;

// A slow machine has painted nothing after LOAD_MS, so this waits for the paints.
const OBSERVE = `new Promise((done) => {
  const seen = [];
  new PerformanceObserver((list) => seen.push(...list.getEntries()))
    .observe({ type: 'largest-contentful-paint', buffered: true });
  setInterval(() => {
    const [first] = performance.getEntriesByName('first-contentful-paint');
    if (first && seen.length > 0) done([first.startTime, Math.max(...seen.map(({ startTime }) => startTime))]);
  }, 50);
})`;

const cluster = withCluster();
const profile = mkdtempSync(join(tmpdir(), 'coracle-page-'));
const waiting = new Map();
let browser;
let calls = 0;

function call(method, params = {}, sessionId = undefined) {
  const id = ++calls;
  browser.stdio[3].write(`${JSON.stringify({ id, method, params, sessionId })}\0`);
  return new Promise((resolve, reject) => waiting.set(id, { resolve, reject }));
}

function receive() {
  let rest = '';
  browser.stdio[4].setEncoding('utf8').on('data', (text) => {
    const messages = (rest + text).split('\0');
    rest = messages.pop();
    for (const { id, result, error } of messages.map((message) => JSON.parse(message))) {
      if (error) waiting.get(id)?.reject(new Error(error.message));
      else waiting.get(id)?.resolve(result);
    }
  });
}

before(async () => {
  const args = ['--headless', '--remote-debugging-pipe', `--user-data-dir=${profile}`, ...QUIET];
  const pipes = ['ignore', 'ignore', 'ignore', 'pipe', 'pipe'];
  browser = spawn(chromiumOfTheSystem(), [...args, 'about:blank'], { stdio: pipes });
  receive();
  await sleep(START_MS);
});
after(async () => {
  const ended = new Promise((resolve) => browser.on('exit', resolve));
  call('Browser.close').catch(() => {});
  await ended;
  rmSync(profile, { recursive: true, maxRetries: 5 });
});

async function visit(url) {
  const { targetId } = await call('Target.createTarget', { url: 'about:blank' });
  await sleep(REST_MS);
  const { sessionId } = await call('Target.attachToTarget', { targetId, flatten: true });
  await call('Network.clearBrowserCache', {}, sessionId);
  await call('Page.navigate', { url }, sessionId);
  await sleep(LOAD_MS);
  const { result } = await call(
    'Runtime.evaluate',
    { expression: OBSERVE, awaitPromise: true, returnByValue: true },
    sessionId,
  );
  await call('Target.closeTarget', { targetId });
  return result.value;
}

test('the first view', async (t) => {
  const loads = [];
  for (let round = 0; round < ROUNDS; round++) loads.push(await visit(cluster.leader.url));
  for (const [place, name] of ['first contentful paint', 'largest contentful paint'].entries()) {
    const sorted = loads.map((load) => Math.round(load[place])).sort((a, b) => a - b);
    t.diagnostic(
      `${name}: ${sorted[ROUNDS / 2]} ms (median of ${ROUNDS}; ${sorted[0]} to ${sorted.at(-1)})`,
    );
  }
});
