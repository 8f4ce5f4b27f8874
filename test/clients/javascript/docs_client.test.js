// The manual's examples in JavaScript and Python. The blocks of one language on a page are one program. It runs on an
// empty cluster, and prints what its comments say.
// A block marked `javascript` or `py` is a file with a test of its own.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { NO_ADAPTERS, newProject, runNode, runPython } from '../lib/project.js';

const BLOCK = /^```(\w*)\n([^]*?)^```$/gm;
const PRINTS = /^ *(?:console\.log|print)\(.*\);? +(?:\/\/|#) (.*)$/gm;
const FIRST_PROGRAMS = { js: 'docs/clients.md', python: 'docs/python.md' };
const cluster = withCluster();

function blocksOf(page, language) {
  const text = readFileSync(new URL(`../../../${page}`, import.meta.url), 'utf8');
  const blocks = [...text.matchAll(BLOCK)].flatMap(([, kind, block]) => (kind === language ? [block] : []));
  if (text.includes('continue the first program')) blocks.unshift(blocksOf(FIRST_PROGRAMS[language], language)[0]);
  return blocks;
}

/** Declarations go too, so that a page's Python cannot rely on those that its JavaScript has declared. */
async function emptyCluster() {
  const list = async (path) => (await ask(cluster.leader, 'GET', path)).json();
  const remove = (path) => ask(cluster.leader, 'DELETE', `/v1/collections/${path}`);
  for (const { name } of await list('/v1/collections')) {
    await remove(`${name}/search/current`);
    await remove(name);
  }
  for (const { collection, member } of await list('/v1/indexes')) await remove(`${collection}/indexes/${member}`);
  for (const { collection } of await list('/v1/schemas')) await remove(`${collection}/schema/current`);
  assert.deepEqual(await list('/v1/indexes'), []);
}

for (const [page, language, run, skip] of [
  ['README.md', 'js', runNode],
  ['docs/clients.md', 'js', runNode],
  ['docs/transactions.md', 'js', runNode],
  ['docs/transactions.md', 'python', runPython],
  ['docs/python.md', 'python', runPython],
  ['docs/recipes.md', 'js', runNode],
  ['docs/recipes.md', 'python', runPython],
  ['docs/reference/transactions.md', 'js', runNode],
  ['docs/reference/python.md', 'python', runPython],
  ['docs/reference/frameworks.md', 'js', runNode, NO_ADAPTERS],
]) {
  test(`${language} in ${page}`, { timeout: 120000, skip }, async (t) => {
    const source = blocksOf(page, language)
      .join('')
      .replace(/127\.0\.0\.1:800([123])/g, (_, number) => cluster.nodes[number - 1].url);
    const expected = [...source.matchAll(PRINTS)].map(([, line]) => `${line}\n`).join('');
    assert.notEqual(expected, '');
    await emptyCluster();
    assert.equal(await run(t, newProject(t), source), expected);
  });
}
