// Goal: `live()` with a filter and fields shows exactly the matching documents, however large they are, and continues
// when the leader is lost. No node ends. CORACLE_LIVE_DOCUMENTS sets the number of documents of 5 KB.

import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { test } from 'node:test';
import { Coracle } from '../../../sdk/js/coracle.js';
import { each } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';

const DOCUMENTS = Number(process.env.CORACLE_LIVE_DOCUMENTS ?? 200);
const LARGE_DOCUMENTS = 4 + Math.floor(DOCUMENTS / 500);
const DEADLINE_MS = 120000;
const cluster = withCluster([], { elections: true });

/** The wanted fields stand on both sides of the text, so copying them takes several of a node's slices. */
function ticket(number, title) {
  const text = 'x'.repeat(number < DOCUMENTS ? 5000 : 900000);
  return { id: String(number).padStart(7, '0'), text, open: number % 4 !== 0, title: `${title} ${number}` };
}

/** Starts a live list, and returns a function that waits until it shows a document with that title. */
function watch(t, nodes) {
  const shows = new EventEmitter();
  let shown = [];
  const show = (documents) => shows.emit('show', (shown = documents));
  const tickets = new Coracle(nodes.map((node) => node.url)).collection('tickets');
  t.after(tickets.live({ open: true }, show, { fields: ['id', 'title'], onError() {} }).stop);
  return async (title) => {
    const signal = AbortSignal.timeout(DEADLINE_MS);
    while (!shown.some((document) => document.title === title)) await once(shows, 'show', { signal });
    return shown;
  };
}

test('a live list of some fields outlasts the leader', async (t) => {
  const tickets = new Coracle(cluster.nodes.map((node) => node.url)).collection('tickets');
  const stored = Array.from({ length: DOCUMENTS + LARGE_DOCUMENTS }, (_, number) => ticket(number, 'first'));
  const store = (documents) => each(documents, (document) => tickets.put(document.id, document));

  /** A list that shows the last write must have all earlier ones. */
  async function check(lists, title) {
    stored[1].title = title;
    await store([stored[1]]);
    const expected = stored.filter(({ open }) => open).map(({ id, title }) => ({ id, title }));
    for (const waitFor of lists) assert.deepEqual(await waitFor(title), expected);
  }

  await store(stored);
  const lost = cluster.leader;
  const lists = [watch(t, [lost, ...cluster.followers])];
  await check(lists, 'before the loss');

  await cluster.tell('kill', lost.name);
  const changed = stored.filter((_, number) => number >= DOCUMENTS || number % 10 === 0);
  for (const document of changed) Object.assign(document, { open: !document.open, title: `changed ${document.id}` });
  await store(changed);
  lists.push(...cluster.nodes.map((node) => watch(t, [node])));
  await check(lists, 'after the loss');

  await cluster.tell('start', lost.name);
  await check([...lists, watch(t, [lost])], 'after the return');
});

test('a list that has the poll to itself gets its changes with it, until another list joins', async (t) => {
  const db = new Coracle(cluster.nodes.map((node) => node.url));
  const request = t.mock.method(db, 'request');
  const countFetches = () => request.mock.calls.filter(({ arguments: [, path] }) => /since=.*wait_ms=0/.test(path)).length;
  const [notes, shows, shown] = [db.collection('notes'), new EventEmitter(), {}];
  const follow = (kind) => t.after(notes.live({ kind }, (all) => shows.emit('show', (shown[kind] = all))).stop);
  const expect = async (kind, expected) => {
    const signal = AbortSignal.timeout(DEADLINE_MS);
    while (`${shown[kind]?.map(({ id, n }) => id + n)}` !== expected) await once(shows, 'show', { signal });
  };

  follow('a');
  for (const n of [0, 1, 2]) await Promise.all([notes.put('x', { kind: 'a', n }), expect('a', `x${n}`)]);
  const fetches = countFetches();
  for (const n of [3, 4, 5]) await Promise.all([notes.put('x', { kind: 'a', n }), expect('a', `x${n}`)]);
  await Promise.all([notes.put('x', { kind: 'b', n: 6 }), expect('a', '')]);
  assert.equal(countFetches(), fetches);

  follow('b');
  await expect('b', 'x6');
  await Promise.all([notes.put('x', { kind: 'a', n: 7 }), expect('a', 'x7'), expect('b', '')]);
});
