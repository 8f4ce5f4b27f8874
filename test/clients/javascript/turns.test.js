// Goal: a transaction that is expected to write takes its turn before it reads, and no prediction holds anybody up.
// The tests of Turn alone run in microtasks, so no turn can expire in them.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Coracle } from '../../../sdk/js/coracle.js';
import { Turn } from '../../../sdk/js/src/turns.js';
import { withCluster } from '../lib/cluster.js';

const cluster = withCluster();
const atOnce = (length, call) => Promise.all(Array.from({ length }, (_, i) => call(i)));

// Each stands for a program's function that reads c/a, and returns its changes.
const writer = () => [['c/a'], [], []];
const checker = () => [[], [], ['c/a']];
const reader = () => [[], [], []];

/** All but the first of these writers collide. */
const commitWriters = (db, count) =>
  atOnce(count, async () => {
    const turn = new Turn(db);
    await turn.giveWay(...writer());
    turn.succeed(undefined, []);
    turn.leave();
  });

/** Begins these functions in a client that has seen each of them, and these bursts of writers. started() tells which
 *  may read since its last call. */
async function lineUp(t, works, { read = { path: 'c/a' }, bursts = [30] } = {}) {
  t.mock.method(performance, 'now', () => 0); // So no run is slow.
  const [db, reads, options, begun] = [{ retrySeconds: 600 }, new Map([[read.path, read]]), [], []];
  for (const count of bursts) await commitWriters(db, count);
  for (const work of new Set(works)) {
    const turn = new Turn(db, undefined, work);
    await turn.beforeReads(reads);
    await turn.giveWay(...work());
    turn.leave();
  }
  const turns = works.map((work) => new Turn(db, undefined, work));
  const waits = turns.map(async (turn, i) => {
    options[i] = await turn.beforeReads(reads, { takesLane: true });
    begun.push(i);
  });
  t.after(() => turns.forEach((turn) => turn.leave()));
  const started = async () => {
    for (let step = 0; step < 20; step++) await undefined;
    return begun.splice(0).sort();
  };
  return { db, reads, turns, waits, options, started };
}

test('writers go one by one, those that only check go together, and readers do not wait', async (t) => {
  const works = [writer, checker, writer, checker, reader, writer];
  const { turns, started } = await lineUp(t, works);
  for (const group of [[0, 4], [1, 3], [2], [5]]) {
    assert.deepEqual(await started(), group);
    for (const i of group) {
      assert.equal(await turns[i].giveWay(...works[i]()), false);
      turns[i].leave();
    }
  }
  assert.equal(turns[0].isContended, false);
});

for (const bursts of [[], [3], [30, ...Array(50).fill(1)]]) {
  test(`no first run waits while collisions are rare, after ${bursts.length} bursts`, async (t) => {
    const { started } = await lineUp(t, [writer, writer], { bursts });
    assert.deepEqual(await started(), [0, 1]);
  });
}

test('no first run waits behind a long line, since it may write nothing', async (t) => {
  const { started } = await lineUp(t, Array(35).fill(writer));
  assert.deepEqual(await started(), [0, 33, 34]);
});

test('a function that has lately written nothing does not wait', async (t) => {
  const { db, reads, turns, started } = await lineUp(t, [writer, writer]);
  await turns[0].giveWay(...reader());
  let mayRead = false;
  new Turn(db, undefined, writer).beforeReads(reads).then(() => (mayRead = true));
  assert.deepEqual([await started(), mayRead], [[0], true]);
});

test('a finished run does not wait for an early turn', async (t) => {
  const { db } = await lineUp(t, [writer]);
  const finished = new Turn(db);
  assert.equal(await finished.giveWay(...writer()), false);
  finished.leave();
});

test('all that wait behind a stuck early turn go on together', async (t) => {
  const { turns, waits, started } = await lineUp(t, [writer, writer, checker, writer]);
  assert.deepEqual(await started(), [0]);
  await waits[1];
  assert.deepEqual([await started(), turns[0].isContended], [[1, 2, 3], false]);
});

test('the next reads follow a commit only in a pipeline, also those of getMany()', async (t) => {
  const read = { path: 'c', where: ['id:in="a"'] };
  const { turns, options, started } = await lineUp(t, [writer, writer, writer], { read });
  await turns[0].giveWay(...writer());
  const { lane, onPipelined } = turns[0].commitOptions();
  assert.deepEqual(await started(), [0]);
  onPipelined();
  assert.deepEqual([await started(), options[1]], [[1], { lane }]);
});

for (const transport of ['sockets', 'fetch']) {
  test(`contended transfers come to run once each, with ${transport}`, async () => {
    const db = new Coracle(cluster.nodes.map((node) => node.url), { transport });
    await db.collection(transport).addAll([{ id: 'a', n: 0 }, { id: 'b', n: 0 }]);
    let [runs, bursts] = [0, 0];
    const transfer = async (tx) => {
      runs++;
      const [from, to] = await tx.getMany(transport, ['a', 'b']);
      tx.put(transport, 'a', { n: from.n - 1 });
      tx.put(transport, 'b', { n: to.n + 1 });
    };
    // A busy machine can make a run slow, which ends its early turn.
    while (runs !== 6) {
      assert.ok(++bursts < 200);
      runs = 0;
      await atOnce(6, () => db.transaction(transfer));
    }
    assert.deepEqual((await db.collection(transport).list().toArray()).map(({ n }) => n), [-6 * bursts, 6 * bursts]);
  });
}

test('predicted transactions may nest, wait for each other, or be aborted', async () => {
  const [db, controller] = [new Coracle(cluster.nodes.map((node) => node.url)), new AbortController()];
  const addOne = (meanwhile, signal) => {
    let runs = 0;
    const build = async (tx) => {
      tx.put('waits', 'a', { n: ((await tx.get('waits', 'a'))?.n ?? 0) + 1 });
      if (++runs === 1) await meanwhile?.();
    };
    return db.transaction(build, { signal });
  };
  await commitWriters(db, 100);
  await atOnce(3, () => addOne());
  await addOne(addOne);

  let [arrived, open] = [0];
  const allHaveRead = new Promise((resolve) => (open = resolve));
  await atOnce(5, () => addOne(() => (++arrived === 5 ? open() : allHaveRead)));

  const first = addOne(() => controller.abort());
  await assert.rejects(addOne(() => first, controller.signal), { name: 'AbortError' });
  await first;
  assert.deepEqual([(await db.collection('waits').get('a')).n, new Turn(db).isContended], [11, false]);
});
