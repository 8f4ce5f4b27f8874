// The client in JavaScript of docs/clients.md, run as the page says: it stores each document once while the leader is
// killed and while an answer is lost, brings its token, and does not repeat a request that is refused.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createInterface } from 'node:readline';
import { buffer, text } from 'node:stream/consumers';
import { test } from 'node:test';
import { ask } from './lib/client.js';
import { withCluster } from './lib/cluster.js';

const TICKS = '/v1/collections/ticks';
const ALL = Array.from({ length: 100 }, (_, tick) => tick);
const cluster = withCluster();
const [, SOURCE] = /^```js\n(const nodes[^]*?)^```$/m.exec(
  readFileSync(new URL('../../docs/clients.md', import.meta.url), 'utf8'),
);

/** With these nodes, and without the pause between two ticks, which is there for a person who wants to kill a node. */
function start(t, urls, token = '') {
  const source = SOURCE.replace(/\[.*\]/, JSON.stringify(urls)).replace('tick++, await pause(100)', 'tick++');
  const env = { ...process.env, CORACLE_TOKEN: token };
  const child = spawn(process.execPath, ['--input-type=module', '--eval', source], { env });
  t.after(() => child.kill('SIGKILL'));
  const ended = Promise.all([once(child, 'exit'), text(child.stderr)]);
  return { child, ended: ended.then(([[status], errors]) => ({ status, errors })) };
}

async function expectEachOnce({ ended }, headers = {}) {
  const { status, errors } = await ended;
  assert.equal(status, 0, errors);
  const stored = await ask(cluster.leader, 'GET', `${TICKS}?sort=tick&limit=1000`, { headers });
  assert.deepEqual(stored.json().map(({ tick }) => tick), ALL);
  await ask(cluster.leader, 'DELETE', TICKS, { headers });
}

const urls = () => [cluster.leader, ...cluster.followers].map(({ url }) => url);

test('the leader is killed', async (t) => {
  const { name } = cluster.leader;
  const client = start(t, urls());
  await once(createInterface({ input: client.child.stdout }), 'line');
  client.child.kill('SIGSTOP'); // so that it has most ticks left
  await cluster.tell('kill', name);
  client.child.kill('SIGCONT');
  await expectEachOnce(client);
  await cluster.tell('start', name);
});

test('a write is stored, and its answer is lost', async (t) => {
  const statuses = [];
  const loser = createServer(async (request, response) => {
    const headers = { 'content-type': 'application/json', 'idempotency-key': request.headers['idempotency-key'] };
    const body = JSON.parse(await buffer(request));
    statuses.push((await ask(cluster.leader, 'POST', request.url, { headers, body })).status);
    response.destroy();
  }).listen(0, '127.0.0.1');
  t.after(() => loser.close());
  await once(loser, 'listening');
  // A follower comes next, so its redirects are followed too.
  await expectEachOnce(start(t, [`http://127.0.0.1:${loser.address().port}`, ...urls().reverse()]));
  assert.equal(statuses[0], 201);
});

test('a closed cluster', async (t) => {
  const make = () => ask(cluster.leader, 'POST', '/v1/tokens', { body: { name: 'ticks', may: 'write' } });
  let made;
  do made = await make();
  while (made.code === 'cluster_too_old'); // until all nodes are in contact
  const { token } = made.json();
  assert.equal((await ask(cluster.leader, 'PUT', '/v1/tokens/anyone', { body: { may: 'nothing' } })).status, 200);

  const { status, errors } = await start(t, urls()).ended;
  assert.equal(status, 1);
  assert.match(errors, /^Error: [^{]*token/m); // the detail; after retries it would be the whole problem
  await expectEachOnce(start(t, urls().reverse(), token), { authorization: `Bearer ${token}` });
});
