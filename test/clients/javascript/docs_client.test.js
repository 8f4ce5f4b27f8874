// The manual's examples in JavaScript and Python. The blocks of one language on a page are one program. It runs on an
// empty cluster, or on the sample shop, and prints what its comments say.
// A block marked `javascript` or `py` is a file with a test of its own.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { PROGRAMS, programOf } from '../lib/manual.js';
import { NO_ADAPTERS, newProject, runNode, runPython } from '../lib/project.js';

const PRINTS = /^ *(?:console\.log|print)\(.*\);? +(?:\/\/|#) (.*)$/gm;
const cluster = withCluster();

/** Declarations go too, so that a page's Python cannot rely on those that its JavaScript has declared. */
async function emptyCluster() {
  const list = async (path) => (await ask(cluster.leader, 'GET', path)).json();
  const remove = (path) => ask(cluster.leader, 'DELETE', `/v1/collections/${path}`);
  for (const { collection, field } of await list('/v1/references')) await remove(`${collection}/references/${field}`);
  for (const { collection } of await list('/v1/schemas')) await remove(`${collection}/schema/current`);
  for (const { name } of await list('/v1/collections')) {
    await remove(`${name}/search/current`);
    await remove(`${name}?drop=true`);
  }
  for (const { collection, member } of await list('/v1/indexes')) await remove(`${collection}/indexes/${member}`);
  assert.deepEqual(await list('/v1/indexes'), []);
}

function loadShop() {
  const shop = fileURLToPath(new URL('../../../docs/examples/shop.ndjson', import.meta.url));
  const options = ['--tables', 'customers,products,orders', '--node', cluster.leader.url];
  execFileSync(process.env.CORACLE_BIN, ['restore', shop, ...options], { stdio: 'pipe' });
}

for (const [page, language, run] of [
  ...PROGRAMS.js.map((page) => [page, 'js', runNode]),
  ...PROGRAMS.python.map((page) => [page, 'python', runPython]),
]) {
  const skip = page === 'docs/reference/frameworks.md' && NO_ADAPTERS;
  test(`${language} in ${page}`, { timeout: 120000, skip }, async (t) => {
    const source = programOf(page, language)
      .replace(/127\.0\.0\.1:800([123])/g, (_, number) => cluster.nodes[number - 1].url);
    const expected = [...source.matchAll(PRINTS)].map(([, line]) => `${line}\n`).join('');
    assert.notEqual(expected, '');
    await emptyCluster();
    if (page === 'docs/reports.md') loadShop();
    assert.equal(await run(t, newProject(t), source), expected);
  });
}
