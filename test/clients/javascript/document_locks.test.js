// Goal: after a conflict, transactions and updates take document locks, and so run once each, also in several clients.
// Method: the tests count the runs of functions, and look at the requests for locks.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Coracle } from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';

const cluster = withCluster();
const connect = (options) => new Coracle(cluster.nodes.map((node) => node.url), options);
const atOnce = (length, call) => Promise.all(Array.from({ length }, (_, i) => call(i)));

/** Lets a transaction conflict once at this document. */
async function conflictAt(db, name, id) {
  let runs = 0;
  await db.transaction(async (tx) => {
    await tx.get(name, id);
    if (++runs === 1) await db.collection(name).put(id, { n: 0 });
    tx.put(name, id, { n: 0 });
  });
}

for (const transport of ['sockets', 'fetch']) {
  test(`contended transfers and updates of three clients come to run once each, with ${transport}`, async () => {
    const clients = [1, 2, 3].map(() => connect({ transport }));
    const accounts = clients[0].collection(transport);
    await accounts.addAll([{ id: 'a', n: 0 }, { id: 'b', n: 0 }]);
    let [runs, bursts] = [0, 0];
    const transfer = async (tx) => {
      runs++;
      const [from, to] = await tx.getMany(transport, ['a', 'b']);
      tx.put(transport, 'a', { n: from.n - 1 });
      tx.put(transport, 'b', { n: to.n + 1 });
    };
    const addOne = ({ n }) => (runs++, { n: n + 1 });
    while (runs !== 18) {
      assert.ok(++bursts < 20);
      runs = 0;
      const transfers = atOnce(9, (i) => clients[i % 3].transaction(transfer));
      await Promise.all([transfers, atOnce(9, (i) => clients[i % 3].collection(transport).update('a', addOne))]);
    }
    assert.deepEqual((await accounts.list().toArray()).map(({ n }) => n), [0, 9 * bursts]);
  });
}

test('a function locks what it changes, shares what it checks, and takes nothing if it only reads', async (t) => {
  const db = connect();
  await conflictAt(db, 'shops', 'a');
  const request = t.mock.method(db, 'request');
  for (const [written, locks] of [
    [['shops', 'b'], [{ exclusive: ['shops/b'], shared: [] }]],
    [['sales', 'b'], [{ exclusive: [], shared: ['shops/b'] }]],
    [undefined, []],
  ]) {
    const build = async (tx) => {
      await Promise.all([tx.get('shops', 'b'), tx.get('quiet', 'b')]);
      if (written) tx.put(...written, {});
    };
    await db.transaction(build); // The client learns from this run.
    request.mock.resetCalls();
    await db.transaction(build);
    const bodies = request.mock.calls.map((call) => call.arguments[2].body).filter((body) => body?.exclusive);
    assert.deepEqual(bodies.map(({ exclusive, shared }) => ({ exclusive, shared })), locks);
  }
});

test('a function that throws releases its locks', async (t) => {
  const db = connect();
  let fails = false;
  const build = async (tx) => {
    tx.put('throws', 'a', { n: (await tx.get('throws', 'a')).n + 1 });
    if (fails) throw new Error('Sold out.');
  };
  await conflictAt(db, 'throws', 'a');
  await db.transaction(build);
  const request = t.mock.method(db, 'request');
  fails = true;
  await assert.rejects(db.transaction(build), /Sold out/);
  const [taken, released] = await Promise.all(request.mock.calls.map(async (call) => (await call.result).body));
  assert.deepEqual([taken.locked, released.lock, released.locked], [true, taken.lock, false]);
});

test('transactions with locks may nest, wait for each other, or be aborted', async () => {
  const [db, controller] = [connect(), new AbortController()];
  const addOne = (meanwhile, signal) => {
    let runs = 0;
    const build = async (tx) => {
      tx.put('waits', 'a', { n: (await tx.get('waits', 'a')).n + 1 });
      if (++runs === 1) await meanwhile?.();
    };
    return db.transaction(build, { signal });
  };
  await conflictAt(db, 'waits', 'a');
  await atOnce(3, () => addOne());
  await addOne(addOne);
  await addOne();

  let [arrived, open] = [0];
  const bothHaveRead = new Promise((resolve) => (open = resolve));
  await atOnce(2, () => addOne(() => (++arrived === 2 ? open() : bothHaveRead)));

  await addOne(async () => {
    const waiting = addOne(undefined, controller.signal);
    setImmediate(() => controller.abort());
    await assert.rejects(waiting, { name: 'AbortError' });
  });
  assert.equal((await db.collection('waits').get('a')).n, 9);
});

test('a wait that ends without the locks does not count towards retrySeconds', async () => {
  const db = connect({ retrySeconds: 4.5 });
  const holding = { body: { exclusive: ['held/a'], reads: [] } };
  const { lock } = (await db.request('POST', '/v1/reads?lock=new&lock_ms=10000', holding)).body;
  let runs = 0;
  await db.transaction(async (tx) => {
    await tx.get('held', 'a');
    tx.put('held', 'a', { runs: ++runs });
    if (runs < 3) await db.collection('held').put('a', { other: runs });
    if (runs === 2) await db.request('POST', `/v1/reads?lock=${lock}`, { body: { reads: [] } });
  });
  assert.equal((await db.collection('held').get('a')).runs, 3);
});
