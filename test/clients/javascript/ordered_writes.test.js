// Goal: what sdk/test_ordered_writes.py cannot ask of its driver: calls on a table that start together, and
// elements that were read in part.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Coracle } from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';

const cluster = withCluster();
const connect = () => new Coracle(cluster.nodes.map((node) => node.url), { combineWrites: true });

test('imports share the request for the schemas, but not their aborts', async (t) => {
  const db = connect();
  await db.collection('burst').schema({ properties: { n: { default: 10 } } }, { table: true });
  const request = t.mock.method(db, 'request');
  const rows = Array.from({ length: 101 }, () => ({}));
  const count = async (client, signal) => (await client.collection('burst').addAll(rows, { signal })).length;
  assert.deepEqual(await Promise.all([count(db), count(db), count(db)]), [101, 101, 101]);
  assert.equal(request.mock.calls.filter((call) => call.arguments[1] === '/v1/schemas').length, 1);

  const [other, controller] = [connect(), new AbortController()];
  const results = Promise.allSettled([count(other, controller.signal), count(other)]);
  controller.abort('aborted');
  assert.deepEqual((await results).map(({ value, reason }) => value ?? reason), ['aborted', 101]);
});

test('a patch cannot store elements of an own document that were read in part', async () => {
  const db = connect();
  await db.collection('orders').schema({ properties: { lines: { default: [{ qty: 1, sku: 'a' }] } } }, { table: true });
  const change = async (tx) => {
    tx.patch('orders', 'a', {}, { create: true });
    tx.patch('orders', 'a', await tx.get('orders', 'a', { onlyFields: 'lines.*.qty' }));
  };
  await assert.rejects(db.transaction(change), /replaces "lines"/);
});
