// newman, Postman's own runner, runs docs/postman/ against the leader, and by HTTPS against a follower, whose redirects
// it follows. It also runs after a change of leader, with a token, and with followers that reject writes.

import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { after, test } from 'node:test';
import newman from 'newman';
import { certify } from '../lib/certificates.js';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { observe } from '../lib/observed.js';

const folder = mkdtempSync(join(tmpdir(), 'coracle-newman-'));
after(() => rmSync(folder, { recursive: true }));
const cluster = withCluster(certify(folder, '127.0.0.1'));
const file = (name) =>
  JSON.parse(
    readFileSync(fileURLToPath(new URL(`../../../docs/postman/coracle.postman_${name}.json`, import.meta.url))),
  );

let runs = 0;

async function run(t, url, token = '') {
  const collection = file('collection');
  const summary = await promisify(newman.run)({
    collection,
    environment: file('environment'),
    envVar: [
      { key: 'baseUrl', value: url },
      { key: 'token', value: token },
    ],
    reporters: [],
    sslExtraCaCerts: join(folder, 'authority.pem'),
  });
  const failures = summary.run.failures.map(
    ({ source, error, cursor }) => `${cursor.position}. ${source?.name}: ${error.test}: ${error.message}`,
  );
  assert.deepEqual(failures, []);
  for (const { request, response } of summary.run.executions)
    observe(request.method, `/${request.url.getPath().replace(/^\//, '')}`, response.code);
  const read = summary.run.executions.find(({ item }) => item.name === 'Read');
  assert.equal(read.request.url.getPath(), `/v1/collections/postman_table/${++runs}`);
  const { requests, assertions } = summary.run.stats;
  const items = collection.item.flatMap((folder) => folder.item);
  assert.equal(summary.run.executions.length, items.length);
  assert.ok(assertions.total >= items.length, 'every request has a test');
  t.diagnostic(`${requests.total} requests, ${assertions.total} tests`);
  return Object.fromEntries(summary.run.executions.map(({ item, response }) => [item.name, response.code]));
}

test('the Postman collection at the leader', async (t) => {
  const statuses = await run(t, cluster.leader.url.replace('https:', 'http:'));
  assert.equal(statuses['A follower does not write'], 307);
});
test('the Postman collection at a follower, by HTTPS', (t) => run(t, cluster.followers[0].url));
test('the Postman collection with followers that reject writes', async (t) => {
  const restartFollowers = async (option) => {
    for (const { name } of cluster.followers) {
      await cluster.tell('kill', name);
      await cluster.tell('start', `${name} ${option}`);
    }
  };
  await restartFollowers('--follower-writes=reject');
  const statuses = await run(t, cluster.leader.url);
  assert.equal(statuses['A follower does not write'], 403);
  await restartFollowers('');
});
test('the Postman collection at the former leader, with a token', async (t) => {
  const { name } = cluster.leader;
  await cluster.tell('kill', name);
  await cluster.tell('start', name);
  const { token } = (await ask(cluster.leader, 'POST', '/v1/tokens', { body: { name: 'ops', may: 'manage' } })).json();
  const close = () => ask(cluster.leader, 'PUT', '/v1/tokens/anyone', { body: { may: 'nothing' } });
  while ((await close()).status === 409) continue; // until all nodes are in contact
  await run(t, cluster.nodes.find((node) => node.name === name).url, token);
});
