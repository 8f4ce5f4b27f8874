// The sample shop of the manual, and what the suites that work in it share.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { ask } from '../lib/client.js';
import { LIMIT_MS } from './browser.js';

const SHOP = fileURLToPath(new URL('../../../docs/examples/shop.ndjson', import.meta.url));

export function fillShop(node) {
  execFileSync(process.env.CORACLE_BIN, ['restore', SHOP, '--node', node.url], { timeout: LIMIT_MS, stdio: 'pipe' });
}

/** Returns a function that sends a request below /v1/collections to the leader, and returns its successful result. */
export const sender = (cluster) => async (method, path, body) => {
  const answer = await ask(cluster.leader, method, `/v1/collections/${path}`, { body });
  assert.ok(answer.status < 300, answer.text);
  return answer.text && answer.json();
};

/** Saves a picture of the window, if SCREENSHOTS names a folder. */
export async function picture(page, name) {
  if (process.env.SCREENSHOTS) await page.screenshot({ path: `${process.env.SCREENSHOTS}/${name}.png` });
}
