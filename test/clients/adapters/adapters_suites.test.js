// The suites that better-auth and Keyv publish for adapters, against a cluster. They are written for vitest, and
// adapters/ has the files that start them.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { stripVTControlCharacters } from 'node:util';
import { withCluster } from '../lib/cluster.js';
import { NO_ADAPTERS } from '../lib/project.js';

const here = (path) => fileURLToPath(new URL(path, import.meta.url));
const cluster = withCluster(['--storage=memory']);

/** Returns the cases of a file, and throws if one fails. */
async function runSuite(t, file) {
  const words = [here('../node_modules/vitest/vitest.mjs'), 'run', '--root', here('.'), '--reporter=json', file];
  const env = { ...process.env, CORACLE_NODES: [...cluster.followers, cluster.leader].map(({ url }) => url).join() };
  const [error, report] = await new Promise((resolve) => {
    execFile(process.execPath, words, { env, signal: t.signal, maxBuffer: Infinity }, (...results) => resolve(results));
  });
  assert.ok(report, error);
  const [{ assertionResults: cases, message }] = JSON.parse(report).testResults;
  const failures = cases.flatMap(({ title, failureMessages }) => failureMessages.map((text) => `${title}: ${text}`));
  assert.ok(!error, [message, ...failures, error?.message].join('\n'));
  return cases;
}

for (const [file, passes] of [['better_auth.suite.js', 468], ['keyv.suite.js', 42]]) {
  test(file, { timeout: 900000, skip: NO_ADAPTERS }, async (t) => {
    const cases = await runSuite(t, file);
    const others = cases.filter(({ status }) => status !== 'passed').map(({ title }) => stripVTControlCharacters(title));
    assert.deepEqual([cases.length - others.length, others], [passes, []]);
  });
}
