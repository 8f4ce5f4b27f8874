// json-server 0.17, whose clients Coracle understands: both have the same documents and get the same
// requests. Those that docs/reference/queries.md takes over are answered alike; the rest is as its table of differences says.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import jsonServer from 'json-server';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { Dice, SEED } from '../lib/random.js';

const LOOPBACK = '127.0.0.1';
const DOCUMENTS = 60;
const FIRST_ID = 10; // so that the order of ids is that in which json-server got them
const QUERIES = 400;

// As json-server's README has them. Conditions get a _start: Coracle does not take them without one.
const README = [
  'posts?title=json-server&author=typicode&_start=0',
  'posts?id=11&id=12',
  'comments?author.name=typicode&_start=0',
  'posts?_sort=views&_order=asc',
  'posts?_sort=author,views&_order=desc,asc',
  'posts?_start=20&_end=30',
  'posts?_page=3&_limit=7',
  'posts?views_gte=10&views_lte=20&_start=0',
  'posts?id_ne=11&_start=0',
  'posts?title_like=server&_start=0',
  'posts?q=internet',
];

const ODD = [
  { id: 2, name: 'two', size: 10 },
  { id: 10, name: 'ten (10)', size: null },
  { id: 1, name: 'one' },
];

// What the table says: the request, the ids that json-server answers, and Coracle's; or its status.
const DIFFERENCES = [
  ['odd?_start=0', [2, 10, 1], [1, 10, 2]],
  ['odd?name=two', [2], 400],
  ['odd?_embed=posts', [2, 10, 1], 400],
  ['odd?nobody_has=it&_sort=id', [1, 2, 10], []],
  ['odd?size_ne=5&_sort=id', [2], [1, 2, 10]],
  ['odd?name_like=^t&_sort=id', [2, 10], []],
  ['odd?size_like=1&_sort=id', [2], []],
  ['odd?q=10&_sort=id', [2, 10], [10]],
  ['odd?q=10%20ten&_sort=id', [], [10]],
  ['odd?_sort=size&_order=desc', [1, 10, 2], [2, 10, 1]],
];

const cluster = withCluster();
const dice = new Dice();
const WORDS = ['json-server', 'Internet', 'typicode', 'a server', 'SERVERS', 'état'];
const many = (make) => Array.from({ length: DOCUMENTS }, (_, i) => ({ id: FIRST_ID + i, ...make() }));
const db = {
  posts: many(() => ({ title: dice.one(WORDS), author: dice.one(WORDS), views: dice.below(30) })),
  comments: many(() => ({ author: { name: dice.one(WORDS) } })),
  odd: ODD,
};

/** json-server with the documents, which the cluster gets too. */
async function start(t) {
  const app = jsonServer.create().use(jsonServer.router(structuredClone(db)));
  const server = await new Promise((resolve) => {
    const listening = app.listen(0, LOOPBACK, () => resolve(listening));
  });
  t.after(() => {
    server.closeAllConnections();
    server.close();
  });
  for (const [name, documents] of Object.entries(db)) {
    const body = documents.map((document) => `${JSON.stringify(document)}\n`).join('');
    const headers = { 'content-type': 'application/x-ndjson' };
    await ask(cluster.leader, 'POST', `/v1/collections/${name}`, { body, headers });
  }
  return { url: `http://${LOOPBACK}:${server.address().port}` };
}

/** What a client might ask of the posts. */
function draw() {
  const word = () => encodeURIComponent(dice.one(WORDS));
  const number = () => dice.below(30);
  const conditions = [
    () => `title=${word()}`,
    () => `title=${word()}&title=${word()}`,
    () => `views=${number()}`,
    () => `views_gte=${number()}`,
    () => `views_lte=${number()}`,
    () => `title_ne=${word()}`,
    () => `author_like=${word()}`,
    () => `author_gte=${word()}`,
    () => `q=${encodeURIComponent(dice.one(WORDS.filter((text) => !text.includes(' '))))}`,
  ];
  const picked = conditions.filter(() => dice.chance(15)).map((make) => make());
  if (dice.chance(60)) {
    const members = dice.one(['views', 'title', 'id', 'author,views']);
    picked.push(`_sort=${members}`, `_order=${dice.one(['asc', 'DESC'])},${dice.one(['asc', 'desc'])}`);
  }
  const begin = dice.below(20);
  return `posts?${[...picked, `_start=${begin}`, `_end=${begin + 1 + dice.below(40)}`].join('&')}`;
}

test('json-server and Coracle', async (t) => {
  const theirs = await start(t);
  const both = (target, method = 'GET', body = undefined) =>
    Promise.all([
      ask(theirs, method, `/${target}`, { body }),
      ask(cluster.leader, method, `/v1/collections/${target}`, { body }),
    ]);

  await t.test('answer alike', async () => {
    const drawn = Array.from({ length: QUERIES }, draw);
    let found = 0;
    for (const target of [...README, ...drawn]) {
      const [their, our] = await both(target);
      assert.equal(our.status, 200, target);
      assert.deepEqual(our.json(), their.json(), `${target}, seed ${SEED}`);
      const total = their.headers['x-total-count'];
      if (total !== undefined) assert.equal(our.headers['x-total-count'], total, target);
      found += our.json().length > 0;
    }
    assert.ok(found > QUERIES / 3, `only ${found} found anything`);
  });

  await t.test('differ as docs/reference/queries.md says', async () => {
    const ids = (answer) => (answer.status === 200 ? answer.json().map(({ id }) => id) : answer.status);
    for (const [target, ...expected] of DIFFERENCES)
      assert.deepEqual((await both(target)).map(ids), expected, target);
    const write = async (...request) => (await both(...request)).map(({ status, text }) => [status, text]);
    assert.deepEqual(await write('odd/1', 'DELETE'), [[200, '{}'], [204, '']]);
    const [[theirStatus], [ourStatus]] = await write('odd/new', 'PUT', {});
    assert.deepEqual([theirStatus, ourStatus], [404, 201]);
    const made = (await both('odd', 'POST', {})).map((answer) => typeof answer.json().id);
    assert.deepEqual(made, ['number', 'string']);
  });
});
