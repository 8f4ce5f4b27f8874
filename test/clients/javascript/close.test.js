// Goal: after close() a process ends by itself, its connections are closed, and later calls work.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { subscribe } from 'node:diagnostics_channel';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { Coracle } from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';

const cluster = withCluster();
const urls = () => [...cluster.followers, cluster.leader].map(({ url }) => url);

for (const transport of ['sockets', 'fetch']) {
  test(`a process with ${transport} ends after close()`, async () => {
    const program = `
      import { Coracle } from '${new URL('../../../sdk/js/coracle.js', import.meta.url)}';
      const db = new Coracle('${urls()}', { transport: '${transport}' });
      const items = db.collection('${transport}');
      await new Promise((shown) => items.live({ n: 1 }, shown));
      await new Promise((shown) => items.live({}, shown, { window: { limit: 1 } }));
      const changes = items.changes({});
      await changes.next();
      const next = changes.next();
      await db.queue('${transport}-jobs').push(1);
      await new Promise((begun) => db.queue('${transport}-jobs').work(async () => {
        begun();
        await items.put('a', { n: 0 });
      }));
      await db.close();
      await next;
      const { done } = await changes.next();
      console.log(done, await db.collection('${transport}-jobs').count({}), (await items.get('a')).n);
      await db.close();`;
    const options = { timeout: 120000 };
    const output = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], options);
    assert.deepEqual(output, { stdout: 'true 0 0\n', stderr: '' });
  });
}

test('close() closes the idle connections, and lets a call finish', async () => {
  const sockets = [];
  subscribe('net.client.socket', ({ socket }) => sockets.push(socket));
  const db = new Coracle(cluster.leader.url);
  await db.collection('items').put('a', { n: 1 });
  const [idle] = sockets;
  const reading = db.collection('items').get('a');
  await db.close();
  assert.ok(idle.destroyed);
  assert.deepEqual(await reading, { id: 'a', n: 1 });
});
