// Goal: the work that the client saves changes no result.
// Method: the tests count requests to a real node, and look at what it has stored.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { Coracle, serial } from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';

const cluster = withCluster(['--nodes=1']);

test('a large addAll() sends each document once, with serial ids and without', async () => {
  const db = new Coracle(cluster.leader.url);
  await db.collection('numbered').schema(z.object({ id: serial(z.int()), n: z.int() }), { table: true });
  let imports = 0;
  const request = db.request.bind(db);
  db.request = (method, path, options) => {
    if (options?.encoded) imports++;
    return request(method, path, options);
  };

  const rows = [...Array.from({ length: 200 }, (_, n) => ({ n })), { id: 7, n: 7 }];
  const numbers = await db.collection('numbered').addAll(rows);
  assert.deepEqual([numbers[0], numbers[199], numbers[200], imports], [8, 207, 7, 1]);
  const ulids = await db.collection('free').addAll(rows);
  assert.deepEqual([ulids[0].length, imports], [26, 2]);
});

test('addAll() does not take a document without an id for the one with the id "undefined"', async () => {
  const model = z.object({ id: z.string(), from: z.int().default(0), to: z.int() }).refine(({ from, to }) => from < to);
  const spans = new Coracle(cluster.leader.url).collection('spans', { model });
  await spans.put('undefined', { from: 5, to: 9 });
  const [id] = await spans.addAll([{ from: 20, to: 30 }, { id: 'undefined', to: 7 }], { existing: 'merge' });
  const stored = await spans.getMany([id, 'undefined']);
  assert.deepEqual(stored, [{ id, from: 20, to: 30 }, { id: 'undefined', from: 5, to: 7 }]);
});

test('bodies arrive whole on both sides of the size of the shared buffer', async () => {
  const texts = new Coracle(cluster.leader.url).collection('texts');
  const given = ['a', 'ü', '€', '😀'].flatMap((unit) =>
    [1, 65_524, 65_525, 65_526, 150_000].map((length) => unit.repeat(Math.ceil(length / unit.length))),
  );
  const stored = await Promise.all(given.map((text, id) => texts.put(id, { text })));
  assert.ok(stored.every(({ text }, id) => text === given[id]));
});

test("a lock's signal is aborted at the release, whenever the program has asked for it", async () => {
  const db = new Coracle(cluster.leader.url);
  const early = await db.lock('a', {}, ({ signal }) => (assert.equal(signal.aborted, false), signal));
  const released = await db.lock('a', {}, (lock) => lock);
  assert.deepEqual([early.reason.code, released.signal.reason.code, released.held], ['lock_lost', 'lock_lost', false]);
  await assert.rejects(db.transaction((tx) => tx.holding(released)), { code: 'lock_lost' });
});

test('cursors work with sort values in ASCII and beyond it, and damaged ones are refused', async () => {
  const names = new Coracle(cluster.leader.url).collection('names');
  const sorted = ['a', 'b', 'ü', '€', '😀', '😀😀'];
  await names.addAll(sorted.map((name) => ({ name })));
  const seen = [];
  for (let cursor; cursor !== null; ) {
    const { documents, next } = await names.paginate({}, { sort: 'name', limit: 1, cursor });
    seen.push(...documents.map(({ name }) => name));
    cursor = next;
  }
  assert.deepEqual(seen, sorted);

  const { next } = await names.paginate({}, { sort: 'name', limit: 1 });
  const noUtf8 = Buffer.concat([Buffer.from(next, 'base64url'), Buffer.of(0xff)]).toString('base64url');
  await assert.rejects(names.paginate({}, { sort: 'name', cursor: noUtf8 }), { code: 'invalid_cursor' });
});

test('a sorted list of one page has only the chosen fields', async () => {
  const few = new Coracle(cluster.leader.url).collection('few');
  await few.addAll([{ n: 2, other: 0 }, { n: 1, other: 0 }]);
  assert.deepEqual(await few.list({}, { sort: 'n', fields: 'n' }).toArray(), [{ n: 1 }, { n: 2 }]);
});
