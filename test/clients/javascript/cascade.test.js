// Goal: no comment is ever without its article, while articles with 900 comments are deleted and leaders die.
// Method: each node's own state is read all the time, through an index. CORACLE_CASCADE_ROUNDS makes the run longer.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Coracle } from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';

const ROUNDS = Number(process.env.CORACLE_CASCADE_ROUNDS ?? 3);
const COMMENTS = 900;
const cluster = withCluster([], { elections: true });
const connect = () => new Coracle(cluster.nodes.map((node) => node.url), { retrySeconds: 120 });

/** Returns false if the node is down, or not ready. */
async function checkNode(url, article) {
  const reads = [{ path: `articles/${article}` }, { path: 'comments', filter: { article }, limit: 0 }];
  const request = { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify({ reads }) };
  const reply = fetch(`${url}/v1/reads?consistency=stale`, request);
  const { results } = await reply.then((response) => response.json()).catch(() => ({}));
  if (!results) return false;
  const [{ document }, { count }] = results;
  assert.ok(document ? count >= COMMENTS : count === 0, `${url}: ${JSON.stringify(results)}`);
  return true;
}

/** Returns the number of comments that it has added. */
async function comment(article) {
  const db = connect();
  const add = async (tx) => (await tx.get('articles', article)) && tx.add('comments', { article });
  let added = 0;
  for (; added < 30 && (await db.transaction(add)); added++) await sleep(Math.random() * 100);
  return added;
}

test('articles are deleted with their comments', async () => {
  const db = connect();
  for (const field of ['article', 'n', 'article,n']) await db.collection('comments').index(field);
  for (let article = 0; article < ROUNDS; article++) {
    await db.transaction((tx) => {
      tx.put('articles', article, {});
      for (let n = 0; n < COMMENTS; n++) tx.add('comments', { article, n });
    });
    let [isOver, failover] = [false, undefined];
    const watch = async ({ url }) => {
      while (!(await checkNode(url, article)) || !isOver) await sleep(10);
    };
    const replaceLeader = async ({ name }) => {
      await sleep(Math.random() * 30);
      await cluster.tell('kill', name);
      await cluster.tell('start', name);
    };
    const remove = async (tx) => {
      tx.delete('articles', article);
      const deleted = await tx.deleteAll('comments', { article });
      if (article % 3 > 0) failover ??= replaceLeader(cluster.leader);
      return deleted;
    };
    const race = async () => {
      const [deleted, first, second] = await Promise.all([db.transaction(remove), comment(article), comment(article)]);
      await failover;
      assert.equal(deleted, COMMENTS + first + second);
    };
    await Promise.all([race().finally(() => (isOver = true)), ...cluster.nodes.map(watch)]);
    assert.equal(await db.collection('comments').count(), 0);
  }
});

test('1,000 documents are read and patched, and a deleteAll() that is not awaited still counts', async () => {
  const db = connect();
  const [rows, ids] = [db.collection('rows'), [...Array(1000).keys()]];
  await rows.addAll(ids.map((id) => ({ id, n: 1 })));
  await db.transaction(async (tx) => {
    for (const row of await Promise.all(ids.map((id) => tx.get(rows, id)))) tx.patch(rows, row.id, { n: row.n + 1 });
  });
  const tooMuch = (tx) => {
    tx.deleteAll(rows, { n: 2 });
    tx.put('log', 'a', {});
  };
  await assert.rejects(db.transaction(tooMuch), { code: 'transaction_too_large' });
  assert.deepEqual([await rows.count({ n: 2 }), await db.collection('log').count()], [1000, 0]);
  await db.transaction((tx) => void tx.deleteAll(rows, { n: 2 }));
  assert.equal(await rows.count(), 0);
});

test('a read follows the cascades of a deleteAll() that is not awaited, but not of a later delete', async () => {
  const db = connect();
  const [albums, photos] = [db.collection('albums'), db.collection('photos')];
  await albums.addAll([{ id: 1 }, { id: 2 }]);
  await photos.reference('album', albums, { onDelete: 'cascade' });
  await photos.addAll([{ album: 1 }, { album: 2 }]);
  const countAfter = (tx) => {
    tx.deleteAll(albums, { id: 1 });
    return tx.count(photos);
  };
  await assert.rejects(db.transaction(countAfter), { code: 'invalid_read' });
  const countBefore = (tx) => {
    const counting = tx.count(photos);
    tx.delete(albums, 1);
    return counting;
  };
  assert.equal(await db.transaction(countBefore), 2);
  const deleteBoth = (tx) => Promise.all([tx.deleteAll(albums, { id: 2 }), tx.count(photos)]);
  assert.deepEqual(await db.transaction(deleteBoth), [1, 1]);
});
