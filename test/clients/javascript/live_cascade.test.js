// Goal: a live list sees an atomic cascade at one moment, even the largest. A larger one is refused whole.

import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { test } from 'node:test';
import { Coracle } from '../../../sdk/js/coracle.js';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';

const cluster = withCluster();

test('a live list loses all children at once', async (t) => {
  const db = new Coracle(cluster.nodes.map((node) => node.url));
  const [lists, cards] = [db.collection('lists'), db.collection('cards')];
  t.after(() => db.close());
  await cards.reference('list', lists, { onDelete: 'cascade' });
  await lists.put(1, {});
  await cards.addAll(Array.from({ length: 10000 }, (_, id) => ({ id, list: 1 })));
  for (const path of ['lists/1', 'lists?id:eq=1&limit=all']) {
    const answer = await ask(cluster.nodes[0], 'DELETE', `/v1/collections/${path}`);
    assert.equal(answer.status, 413);
  }
  await cards.delete(0);

  const sizes = new EventEmitter();
  cards.live({ list: 1 }, (shown) => sizes.emit('size', shown.length));
  while ((await once(sizes, 'size'))[0] !== 9999) continue; // a follower may still have the deleted card
  const [[size]] = await Promise.all([once(sizes, 'size'), lists.delete(1)]);
  assert.equal(size, 0);
});
