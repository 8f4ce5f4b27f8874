// Goal: what only JavaScript has in a transaction that reads: aborts, and reads that run side by side.
// sdk/test_transactions.py has what all clients share.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Coracle } from '../../sdk/js/coracle.js';
import { withCluster } from './lib/cluster.js';

const cluster = withCluster();
const connect = () => new Coracle(cluster.nodes.map((node) => node.url));

test('an abort ends a transaction that keeps conflicting', async () => {
  const [db, controller] = [connect(), new AbortController()];
  let runs = 0;
  const lose = async (tx) => {
    await tx.get('aborted', 'a');
    await db.collection('aborted').put('a', { runs: ++runs });
    tx.put('aborted', 'b', {});
    if (runs === 3) controller.abort(new Error('Enough.'));
  };
  await assert.rejects(db.transaction(lose, { signal: controller.signal }), /Enough/);
  assert.deepEqual(await db.collection('aborted').list().toArray(), [{ id: 'a', runs: 3 }]);
});

test('reads side by side share a request, and a conflict in them leaves no unhandled rejection', async (t) => {
  const db = connect();
  await db.collection('sides').addAll([{ id: 'a' }, { id: 'b' }]);
  const request = t.mock.method(db, 'request');
  let runs = 0;
  const found = await db.transaction(async (tx) => {
    await tx.get('sides', 'a');
    if (++runs === 1) await db.collection('sides').delete('a');
    const [first, second, count] = [tx.get('sides', 'b'), tx.get('sides', 'b'), tx.count('sides')];
    (await first).isChanged = true;
    return [await second, await count];
  });
  assert.deepEqual([found, runs], [[{ id: 'b' }, 1], 2]);
  assert.equal(request.mock.calls.filter((call) => call.arguments[1] === '/v1/reads').length, 4);
});
