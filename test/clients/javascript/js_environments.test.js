// The JavaScript client where frameworks and test runners put it: beside other copies of itself, with values of other
// realms, under fake timers, and with a wrapped fetch(). The copies are its three forms, against real nodes.

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { runInNewContext } from 'node:vm';
import required from '../../../sdk/js/commonjs/coracle.cjs';
import * as sources from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';
import { newProject, runNode } from '../lib/project.js';

const project = newProject({ after });
const joined = await import(join(project, 'coracle.mjs'));
const cluster = withCluster();
const collectionOf = ({ Coracle }, name) => new Coracle(cluster.leader.url).collection(name);

for (const [name, copy] of Object.entries({ joined, required })) {
  test(`the ${name} copy takes the values of another, and throws its errors`, async () => {
    assert.deepEqual(Object.keys(copy).sort(), Object.keys(sources));
    const { Conflict, CoracleError, ExactNumber, Unavailable, include, increment } = sources;
    const posts = collectionOf(copy, name);
    const price = new ExactNumber('0.12345678901234567890123');
    const lookalike = JSON.parse(JSON.stringify(increment(1)));
    await posts.put('a', { likes: 41, price });
    await posts.patch('a', { lookalike });
    const post = await posts.patch('a', { likes: increment(1), fans: include('bo') });
    assert.deepEqual([post.likes, post.fans, post.price.text, post.lookalike], [42, ['bo'], price.text, lookalike]);
    assert.equal(await posts.count({ price }), 1);
    await assert.rejects(posts.put('a', { likes: increment(1) }), /only in a patch/);

    const error = await posts.add({ id: 'a' }).catch((thrown) => thrown);
    const types = [CoracleError, Conflict, Unavailable, class extends Conflict {}];
    assert.deepEqual(types.map((type) => error instanceof type), [true, true, false, false]);
  });
}

test('a clone of increment() is never stored', async () => {
  assert.throws(() => structuredClone({ likes: sources.increment(1) }), /increment\(\)/);
  await assert.rejects(collectionOf(sources, 'clones').patch('a', { likes: { ...sources.increment(1) } }), TypeError);
});

test('objects, dates and sets of another realm', async () => {
  const items = collectionOf(sources, 'realms');
  const foreign = (source) => runInNewContext(`(${source})`, { ...sources });
  await items.schema(foreign('{ required: ["n"] }'));
  await items.put('a', foreign('{ n: 1, at: new Date(5), size: { x: 1 } }'));
  await items.patch('a', foreign('{ size: { x: increment(1) } }'));
  const filter = foreign('{ n: isIn(new Set([1])), $or: [{ at: new Date(5) }], size: eq({ x: 2 }) }');
  assert.equal(await items.count(filter), 1);
  // Inherited conditions would be dropped.
  await assert.rejects(items.count(Object.create({ __proto__: null, n: 2 })), TypeError);
});

test('fake timers stop no call and no retry', { timeout: 60000 }, async (t) => {
  const program = `import { Coracle } from 'coracle';
    const items = new Coracle('${cluster.leader.url}').collection('timers');
    await items.put('a', { n: 0 });
    const never = () => {};
    globalThis.process = Object.create(process, { nextTick: { value: never } });
    Object.assign(globalThis, { setTimeout: never, setImmediate: never, queueMicrotask: never });
    await Promise.all([1, 2, 3].map(() => items.update('a', ({ n }) => ({ n: n + 1 }))));
    console.log((await items.get('a')).n);`;
  assert.equal(await runNode(t, project, program), '3\n');
});

test('the pages of a list cause no preflight request in a page of another origin', async (t) => {
  const [same, other] = [cluster.leader.url, 'http://127.0.0.1:1'];
  for (const [origin, token, expected] of [[same, '', 'fields-since=7'], [other, 't', 'fields-since=7'], [other, '']]) {
    const program = `import { Coracle } from 'coracle';
      globalThis.location = new URL('${origin}');
      const first = { headers: { 'Coracle-Revision': '7', Link: '<?after=a>; rel="next"' } };
      globalThis.fetch = async (url, { headers }) =>
        url.includes('after=') ? (console.log(headers.Prefer), new Response('[]')) : new Response('[{}]', first);
      await new Coracle('${same}', { token: '${token}' }).collection('c').list().toArray();`;
    assert.equal(await runNode(t, project, program), `${expected}\n`);
  }
});

test('fetch() is told not to cache, where it takes that option', async (t) => {
  for (const [Request, expected] of [['Request', 'no-store'], ['class {}', 'undefined'], ['null', 'undefined']]) {
    const program = `import { Coracle } from 'coracle';
      globalThis.Request = ${Request};
      globalThis.fetch = async (url, { cache, next }) => (console.log(cache, next.internal), new Response('{}'));
      await new Coracle('${cluster.leader.url}').collection('c').get('a');`;
    assert.equal(await runNode(t, project, program), `${expected} true\n`);
  }
});
