// Goal: schema() finishes a filling whose leader dies after the client's time for retries has passed.
// The leader is paused as soon as it shows the unfinished table, and then killed.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import { Coracle } from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';

const DOCUMENTS = Number(process.env.CORACLE_FILLED_DOCUMENTS ?? 20000);
const cluster = withCluster([], { elections: true });

test('a filling outlasts the time for retries, and a killed leader', { timeout: 300000 }, async () => {
  const db = new Coracle(cluster.nodes.map(({ url }) => url));
  const bills = db.collection('bills');
  await bills.addAll(Array.from({ length: DOCUMENTS }, () => ({})));
  const isUnfinished = async () => Boolean((await db.request('GET', '/v1/schemas')).body[0]?.unfinished);

  // If a filling ends before it is seen, another field is added.
  for (let fields = {}, n = 0, isInterrupted = false; !isInterrupted; n++) {
    fields = { ...fields, [`paid${n}`]: z.boolean().default(false) };
    await cluster.findLeader();
    const { leader, followers } = cluster;
    const hasty = new Coracle([leader, ...followers].map(({ url }) => url));
    let hasEnded = false;
    const filling = hasty.collection('bills').schema(z.object(fields), { table: true, existing: 'fill' });
    // The declaration is sent after one read. It gets hardly any time for retries, as if it had run for long.
    hasty.retrySeconds = 0.001;
    const ended = filling.finally(() => (hasEnded = true));
    while (!hasEnded && !(await isUnfinished())) await sleep(1);
    hasty.retrySeconds = 30;
    isInterrupted = !hasEnded;
    if (isInterrupted) {
      process.kill(leader.pid, 'SIGSTOP');
      await cluster.tell('kill', leader.name);
    }
    assert.equal((await ended).table, true);
    assert.deepEqual([await isUnfinished(), await bills.count({ [`paid${n}`]: false })], [false, DOCUMENTS]);
  }
});
