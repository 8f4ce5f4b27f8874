// How the JavaScript client sends: its connections, its places, and what it refuses to send. A scripted server shows
// what is on the wire, and holds responses back; real nodes answer the rest. calls_at_once.py adds faults of leaders.

import assert from 'node:assert/strict';
import dns from 'node:dns';
import { getEventListeners, once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { createServer as createTlsServer } from 'node:tls';
import { Coracle } from '../../../sdk/js/coracle.js';
import { ResponseReader } from '../../../sdk/js/src/response.js';
import { certify } from '../lib/certificates.js';
import { DEADLINES, withCluster } from '../lib/cluster.js';
import { newProject, runNode } from '../lib/project.js';

const cluster = withCluster();
const SIGN = 'Connection: keep-alive\r\nKeep-Alive: timeout=60, pipeline=256\r\n';
const TRANSPORTS = ['sockets', 'fetch'];
const PATIENT = { attemptSeconds: 600, token: null };
const times = (count, make) => Array.from({ length: count }, (_, i) => make(i));

async function until(isTrue) {
  for (const began = Date.now(); !isTrue(); await sleep(2)) assert.ok(Date.now() < began + 60000, `never: ${isTrue}`);
}

/** Answers each request with its path, unless `server.holds(request)`. Then the test calls `request.answer()`. */
async function scriptedServer(t, sign = SIGN, port = 0, host = '127.0.0.1') {
  const server = { requests: [], sockets: [], holds: () => false };
  const listener = createServer((socket) => {
    server.sockets.push(socket.on('error', () => {}).setNoDelay());
    const unanswered = [];
    let input = '';
    socket.setEncoding('latin1').on('data', (bytes) => {
      input += bytes;
      for (let head; (head = /^(\w+) (\S+)[^]*?\r\n\r\n/.exec(input)); ) {
        const end = head[0].length + Number(/content-length: (\d+)/i.exec(head[0])?.[1] ?? 0);
        if (input.length < end) return;
        input = input.slice(end);
        const request = { method: head[1], path: head[2], head: head[0], socket, ahead: unanswered.length };
        request.answer = (status = 200, body = { path: request.path }, more = '') => {
          const text = JSON.stringify(body);
          request.response ??= `HTTP/1.1 ${status} X\r\n${sign}${more}Content-Length: ${text.length}\r\n\r\n${text}`;
          while (unanswered[0]?.response) socket.write(unanswered.shift().response);
        };
        unanswered.push(request);
        server.requests.push(request);
        if (!server.holds(request)) request.answer();
      }
    });
  });
  await once(listener.listen(port, host), 'listening');
  server.url = `http://${host}:${listener.address().port}`;
  server.close = () => {
    listener.close();
    for (const socket of server.sockets) socket.destroy();
  };
  server.answerAll = () => {
    server.holds = () => false;
    for (const request of server.requests) request.answer();
  };
  t.after(server.close);
  return server;
}

// ---- Connections and places

for (const [sign, connectionsMax, deepest] of [[SIGN, 8, 255], ['', 64, 0], ['Keep-Alive: pipeline=9\r\n', 64, 0]]) {
  test(`800 calls share few connections, with the sign ${JSON.stringify(sign)}`, async (t) => {
    const server = await scriptedServer(t, sign);
    const items = new Coracle(server.url, PATIENT).collection('c');
    await items.put('first', {});
    server.holds = () => true;
    const { signal } = new AbortController();
    const calls = times(800, (i) => items.put(i, {}, { signal }));
    await until(() => server.requests.length > 64 && server.requests.some(({ ahead }) => ahead === deepest));
    assert.equal(getEventListeners(signal, 'abort').length, 1);
    assert.ok(server.requests.length <= 1 + 512);
    assert.equal(Math.max(...server.requests.map(({ ahead }) => ahead)), deepest);
    assert.ok(server.requests.every(({ ahead, head }) => ahead === 0 || head.includes('Prefer: order=any\r\n')));
    server.answerAll();
    assert.deepEqual(await Promise.all(calls), times(800, (i) => ({ path: `/v1/collections/c/${i}` })));
    assert.ok(server.sockets.length <= connectionsMax, `${server.sockets.length} connections`);
    assert.equal(getEventListeners(signal, 'abort').length, 0);
  });
}

for (const transport of TRANSPORTS) {
  test(`${transport}: nothing holds back a call of another lane, or an urgent one`, async (t) => {
    const server = await scriptedServer(t);
    const db = new Coracle(server.url, { ...PATIENT, transport });
    const items = db.collection('c');
    await Promise.all([items.get('a'), items.put('a', {})]);
    server.holds = ({ path }) => path.includes('held');
    const held = [
      ...times(20, () => db.request('GET', '/v1/changes?collection=held')),
      db.request('GET', '/v1/collections/held'),
      db.request('PATCH', '/v1/collections/held?limit=all', { body: {} }),
      items.put('held', { text: 'x'.repeat(100000) }),
    ];
    await until(() => server.requests.length === 2 + held.length);
    await Promise.all([items.get('a'), items.put('a', {}), db.request('GET', '/v1/collections/c')]);
    held.push(...times(transport === 'fetch' ? 70 : 520, () => items.put('held', {})));
    held.push(...times(20, () => db.request('GET', '/v1/collections/held')));
    await Promise.all([items.get('a'), db.request('PATCH', '/v1/collections/locks/a', { body: {}, lane: 'urgent' })]);
    server.answerAll();
    await Promise.all(held);
  });

  test(`${transport}: calls that wait through an outage fail unsent`, DEADLINES, async (t) => {
    const server = await scriptedServer(t);
    server.holds = () => true;
    const db = new Coracle(server.url, { transport, retrySeconds: 0, attemptSeconds: 0.1 });
    const errors = await Promise.all(times(1000, () => db.request('POST', '/v1/indexes').catch((error) => error)));
    assert.ok(errors.every(({ name }) => name === 'Unavailable'));
    const unknown = errors.filter(({ outcomeUnknown }) => outcomeUnknown).length;
    assert.ok(server.requests.length <= unknown && unknown <= 48, `${unknown} may have arrived`);
  });
}

test('the time of a call counts from when it is sent', DEADLINES, async (t) => {
  const server = await scriptedServer(t);
  const db = new Coracle(server.url, PATIENT);
  server.holds = () => true;
  const ahead = times(16, () => db.request('GET', '/v1/indexes'));
  const late = db.request('GET', '/late', { retrySeconds: 0, attemptSeconds: 1 });
  await sleep(1100);
  assert.ok(server.requests.every(({ path }) => path !== '/late'));
  server.answerAll();
  await Promise.all([late, ...ahead]);
});

test('a call is not late while the responses before it keep coming', async (t) => {
  const server = await scriptedServer(t);
  const db = new Coracle(server.url, { ...PATIENT, retrySeconds: 0 });
  await db.collection('c').get('first');
  // The clock jumps, so the test does not depend on the machine's speed.
  const realNow = performance.now.bind(performance);
  let skippedMs = 0;
  t.mock.method(performance, 'now', () => realNow() + skippedMs);
  const get = (id, attemptSeconds) => db.request('GET', `/v1/collections/c/${id}`, { attemptSeconds });
  server.holds = () => true;
  const [ahead, behind] = [get('ahead', 6000), get('behind', 600)];
  await until(() => server.requests.length === 3);
  skippedMs = 601000;
  server.requests[1].answer();
  await ahead;
  await assert.rejects(get('late', 0.01), /No response within/); // makes the connection check all its calls
  server.answerAll();
  assert.deepEqual((await behind).body, { path: '/v1/collections/c/behind' });
});

test('aborted and late calls shift no response, and those that waited are never sent', async (t) => {
  const server = await scriptedServer(t);
  const db = new Coracle(server.url, PATIENT);
  const items = db.collection('c');
  await items.get('first');
  server.holds = () => true;
  const controller = new AbortController();
  const late = db.request('GET', '/v1/collections/c/late', { retrySeconds: 0, attemptSeconds: 0.05 });
  const calls = times(600, (i) => items.get(i, { signal: i % 2 ? controller.signal : undefined }).catch(String));
  await assert.rejects(late, /No response within 0.05 s/);
  controller.abort('aborted');
  server.answerAll();
  const expected = times(600, (i) => (i % 2 ? 'aborted' : { path: `/v1/collections/c/${i}` }));
  assert.deepEqual(await Promise.all(calls), expected);
  assert.ok(!server.requests.some(({ path }) => path.endsWith('/599')));
});

test('a broken connection repeats each write with its own key', async (t) => {
  const server = await scriptedServer(t);
  const items = new Coracle(server.url, PATIENT).collection('c');
  await items.put('first', {});
  server.holds = () => true;
  const calls = times(50, (i) => items.put(i, {}));
  await until(() => server.requests.length === 51);
  server.holds = () => false;
  server.sockets[0].destroy();
  await Promise.all(calls);
  const keys = server.requests.slice(1).map(({ path, head }) => [path, /Idempotency-Key: (.+)/.exec(head)[1]]);
  const distinct = (part) => new Set(keys.map(part)).size;
  assert.deepEqual([keys.length, distinct(String), distinct(([, key]) => key)], [100, 50, 50]);
});

test('responses are read alike wherever their bytes are cut', () => {
  const text = '{"a":"船"}';
  const body = Buffer.from(text).toString('latin1');
  const bytes = [
    `HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\ncontent-LENGTH:${body.length}\r\n\r\n${body}`,
    `HTTP/1.1 204 No Content\r\nLink: ${'x'.repeat(600)}\r\n\r\n`,
    'HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n',
    'HTTP/1.1 201\r\nTransfer-Encoding: chunked\r\n\r\n',
    `7;x=y\r\n${body.slice(0, 7)}\r\n4\r\n${body.slice(7)}\r\n0\r\nA: b\r\n\r\n`,
    `HTTP/1.0 502 Bad Gateway\r\n\r\n${body}`,
  ].join('');
  for (let size = 1; size <= bytes.length; size++) {
    const [reader, responses] = [new ResponseReader(), []];
    const reused = Buffer.alloc(size);
    for (let at = 0; at < bytes.length; at += size) {
      reader.add(reused, reused.write(bytes.slice(at, at + size), 'latin1'));
      for (let next; (next = reader.next(responses.length === 2 ? 'HEAD' : 'GET')); ) responses.push(next);
    }
    const found = [...responses, reader.end()].map((response) => [response.status, response.text]);
    assert.deepEqual(found, [[200, text], [204, ''], [200, ''], [201, text], [502, text]]);
  }
  const start = 'HTTP/1.1 200 OK\r\n';
  const wrongs = ['Content-Length: -1\r\n\r\n', 'Transfer-Encoding: chunked\r\n\r\nx\r\n', 'x'.repeat(300000)];
  for (const wrong of ['SSH-2.0\r\n\r\n', ...wrongs.map((rest) => start + rest)]) {
    const reader = new ResponseReader();
    reader.add(Buffer.from(wrong));
    assert.throws(() => reader.next('GET'), /response/);
  }
});

// ---- Arguments and outcomes

test('what cannot be sent throws at once, and quotes no secret', async (t) => {
  const server = await scriptedServer(t);
  const isRefusal = (error) => error instanceof TypeError && !JSON.stringify([error, error.message]).includes('sesame');
  for (const nodes of ['http://a:sesame@db1', 'http://a:sesame@', 'ftp://db1', 'db1?a', 'db1,', [], [1], undefined]) {
    assert.throws(() => new Coracle(nodes), isRefusal, String(nodes));
  }
  for (const options of [{ transport: 'udp' }, { retrySeconds: NaN }, { attemptSeconds: 'soon' }]) {
    assert.throws(() => new Coracle('db1', options), isRefusal);
  }
  const headers = [{ A: 'sesame\r\nB: c' }, { 'A\r\nB': 'c' }, { A: '船' }, { 'If-Match': undefined }, { Expect: 1 }];
  const calls = [
    ['GET / HTTP/1.1\r\n', '/'],
    ['GET', '/a\r\nB: c'],
    ['GET', '@127.0.0.1/'],
    ['GET', '/', { body: {} }],
    ...[{ retry: false }, { signal: new AbortController() }, { retrySeconds: null }].map((each) => ['PUT', '/', each]),
    ...headers.map((each) => ['PUT', '/', { headers: each }]),
  ];
  for (const call of calls) await assert.rejects(new Coracle(server.url).request(...call), isRefusal, String(call));
  await assert.rejects(new Coracle(server.url, { token: { sesame: 1 } }).request('GET', '/'), isRefusal);
  assert.equal(server.sockets.length, 0);
});

for (const transport of TRANSPORTS) {
  test(`${transport}: headers have no case, and paths are escaped`, async () => {
    const db = new Coracle(cluster.followers[0].url, { transport });
    const path = `/v1/collections/${transport}`;
    const keys = [{ 'idempotency-key': transport }, new Headers({ 'IDEMPOTENCY-KEY': transport })];
    for (const headers of keys) await db.request('post', path, { body: { id: 'Öl 船' }, headers });
    const { body, headers } = await db.request('GET', `${path}/x/../Öl 船#end`);
    assert.deepEqual(body, { id: 'Öl 船' });
    assert.deepEqual([headers.has('etag'), headers.has('tag'), headers.get('missing')], [true, false, null]);
    assert.equal(Object.fromEntries(headers).etag, headers.get('ETag'));
    assert.equal(new Headers(headers).get('Content-Type'), 'application/json');
    assert.equal((await db.request('HEAD', path)).headers.get('X-Total-Count'), '1');
  });

  test(`${transport}: a write to a node with an unknown certificate was not sent`, async (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'coracle-transport-'));
    t.after(() => rmSync(folder, { recursive: true }));
    const [, cert, , key] = certify(folder, '127.0.0.1');
    const server = createTlsServer({ cert: readFileSync(cert), key: readFileSync(key) }).listen(0, '127.0.0.1');
    t.after(() => server.close());
    await once(server, 'listening');
    const db = new Coracle(`https://127.0.0.1:${server.address().port}`, { transport, retrySeconds: 600 });
    await assert.rejects(db.collection('c').add({}), { code: 'unavailable', outcomeUnknown: false, message: /certif/ });
  });

  test(`${transport}: a new client leaves a frozen node, but not a slow request`, async (t) => {
    const [first, second] = [await scriptedServer(t), await scriptedServer(t)];
    const list = () => new Coracle([first.url, second.url], { ...PATIENT, transport }).request('GET', '/list');
    const listsAt = (server) => server.requests.filter(({ path }) => path === '/list').length;
    first.holds = ({ path }) => path === '/list';
    const slow = list();
    await until(() => first.requests.some(({ path }) => path === '/livez'));
    first.answerAll();
    await slow;
    assert.deepEqual([listsAt(first), listsAt(second)], [1, 0]);
    first.holds = () => true;
    await list();
    assert.deepEqual([listsAt(first), listsAt(second)], [2, 1]);
  });
}

test('only a refusal that the cluster remembers ends the doubt about an earlier attempt', async (t) => {
  const server = await scriptedServer(t);
  const cases = [
    [409, 'cluster_too_old', 'key', true],
    [409, 'write_conflict', 'key', true],
    [409, 'not_unique', 'key', false],
    [412, 'precondition_failed', 'key', false],
    [412, 'precondition_failed', 'plain', true],
  ];
  for (const [status, code, retry, outcomeUnknown] of cases) {
    let attempts = 0;
    server.holds = (request) => request.answer(attempts++ === 0 ? 504 : status, { code });
    const db = new Coracle(server.url, { retrySeconds: code === 'write_conflict' ? 0.2 : 600 });
    await assert.rejects(db.request('PUT', '/v1/collections/c/a', { body: {}, retry }), { outcomeUnknown }, code);
  }
});

// ---- Proxies and balancers

for (const transport of TRANSPORTS) {
  test(`${transport}: only a node's own problem means that nothing was written`, async (t) => {
    const server = await scriptedServer(t);
    const db = new Coracle(server.url, { ...PATIENT, transport });
    const items = db.collection('c');
    const cases = [[503, 'no_leader', 2], [408, 'request_timeout', 2], [503], [503, 'upstream'], [408], [524], [302]];
    for (const [status, code, expected = 1] of cases) {
      let writes = 0;
      server.holds = (request) => request.method !== 'GET' && ++writes === 1 && request.answer(status, { code });
      const write = db.request('PUT', '/v1/collections/c/a', { body: {}, retry: 'never' });
      const error = await write.catch((thrown) => thrown);
      assert.deepEqual([writes, Boolean(error?.outcomeUnknown)], [expected, expected === 1], `${status} ${code}`);
      writes = 0;
      if (status !== 302) await items.put('has a key', {});
    }
  });

  test(`${transport}: a proxy's redirect leads only to a given node`, async (t) => {
    const [proxy, node, page] = [await scriptedServer(t), await scriptedServer(t), await scriptedServer(t)];
    const client = (...servers) => new Coracle(servers.map(({ url }) => url), { ...PATIENT, transport, token: 'sesame' });
    const write = (db, retry) => db.request('POST', '/write', { retry });
    const redirect = (to, code) => (proxy.holds = (request) => request.answer(307, { code }, `Location: ${to}\r\n`));
    const db = client(proxy);
    for (const path of ['/back-soon', '/write']) {
      redirect(page.url + path);
      await assert.rejects(write(db), { code: 'unexpected_response', status: 307, message: /redirected to http/ });
      await write(client(proxy, node));
    }
    proxy.answerAll();
    await write(db);
    redirect(`${node.url}/write`);
    await write(client(proxy, page, node), 'never');
    redirect(`${node.url}/write`, 'not_leader');
    await write(db, 'never');
    assert.equal(node.requests.filter(({ path }) => path === '/write').length, 4);
    assert.equal(page.requests.length, 0);
  });

  test(`${transport}: behind one address, calls leave a node that is cut off`, async (t) => {
    const server = await scriptedServer(t);
    const items = new Coracle(server.url, { ...PATIENT, transport }).collection('c');
    await Promise.all(times(4, (i) => items.get(i)));
    const cutOff = [...server.sockets];
    server.holds = (request) => cutOff.includes(request.socket) && request.answer(503, { code: 'no_leader' });
    await Promise.all(times(4, (i) => items.get(i)));
    await until(() => cutOff.some(({ closed }) => closed));
  });
}

test('behind one address, a long poll leaves a node that is cut off', async (t) => {
  const server = await scriptedServer(t);
  let cutOff;
  server.holds = ({ path, socket, answer }) => {
    const isPoll = path.includes('wait_ms=5000');
    if (isPoll) cutOff ??= socket;
    if (socket === cutOff && !isPoll) answer(503, { code: 'no_leader' });
    else answer(200, { position: 'c-1', changes: isPoll && socket !== cutOff ? [{ id: 'a' }] : [] });
  };
  const batches = new Coracle(server.url, PATIENT).collection('c').changes({}, { signal: AbortSignal.timeout(60000) });
  await batches.next();
  assert.deepEqual((await batches.next()).value.changes, [{ id: 'a' }]);
});

test('a busy node keeps its connection, and gets few retries', async (t) => {
  const server = await scriptedServer(t);
  server.holds = (request) => request.answer(503, { code: 'busy' });
  t.mock.method(Math, 'random', () => 0.99);
  const items = new Coracle(server.url, { ...PATIENT, retrySeconds: 0.3 }).collection('c');
  await assert.rejects(items.put('a', {}), { code: 'unavailable', outcomeUnknown: false });
  assert.equal(server.sockets.length, 1);
  assert.ok(server.requests.length <= 6, `${server.requests.length} attempts`);
});

for (const [fault, holds] of Object.entries({ hangs: () => true, fails: (request) => request.answer(503) })) {
  test(`a name's second address is tried if the first ${fault}`, async (t) => {
    const good = await scriptedServer(t);
    const { port } = new URL(good.url);
    const bad = Object.assign(await scriptedServer(t, SIGN, port, '127.0.0.2'), { holds });
    t.mock.method(dns, 'lookup', (_host, _options, done) =>
      setImmediate(done, null, ['127.0.0.2', '127.0.0.1'].map((address) => ({ address, family: 4 }))));
    await new Coracle(`localhost:${port}`, { attemptSeconds: 0.2 }).collection('c').get('a');
    assert.ok(bad.sockets.length > 0 && good.requests.length > 0);
  });
}

test('a process that was frozen takes a new connection', async (t) => {
  const server = await scriptedServer(t);
  const items = new Coracle(server.url, PATIENT).collection('c');
  await items.get('a');
  const realNow = Date.now;
  t.mock.method(Date, 'now', () => realNow() + 5000);
  await items.get('a');
  assert.equal(server.sockets.length, 2);
});

test('a lookup does not wait for reports', async (t) => {
  const server = await scriptedServer(t);
  const items = new Coracle(server.url, PATIENT).collection('c');
  server.holds = ({ path, answer }) => path.includes('year') || answer(200, []);
  const controller = new AbortController();
  const reports = times(100, (year) => items.count({ year }, { signal: controller.signal }).catch(String));
  await until(() => server.requests.length === 16);
  await items.count({ slug: 'a' });
  assert.equal(server.requests.length, 17);
  controller.abort('aborted');
  assert.deepEqual(await Promise.all(reports), times(100, () => 'aborted'));
});

// ---- Programs

test('a program keeps its fetch() and its dispatcher, and ends when it is idle', async (t) => {
  const program = `import { Coracle } from './coracle.mjs';
    import { subscribe } from 'node:diagnostics_channel';
    const seen = [];
    let fetches = 0;
    subscribe('undici:request:create', ({ request }) => (fetches++, seen.push(request.headersTimeout)));
    const db = new Coracle('${cluster.leader.url}');
    const usesFetch = async (client = db, options) => {
      const before = fetches;
      await client.request('GET', '/livez', options);
      return fetches > before;
    };
    const results = { plain: await usesFetch() };
    const usual = fetch;
    globalThis.fetch = (...given) => usual(...given);
    results.replaced = await usesFetch();
    results.chosen = await usesFetch(new Coracle('${cluster.leader.url}', { transport: 'sockets' }));
    await usesFetch(db, { attemptSeconds: 301 });
    results.timeoutOfLongCall = seen.at(-1);
    globalThis.fetch = usual;
    results.restored = await usesFetch();
    const names = [1, 2].map((version) => Symbol.for('undici.globalDispatcher.' + version));
    const name = names.findLast((each) => globalThis[each]);
    globalThis[name] = new globalThis[name].constructor({ connect: { timeout: 60000 } });
    results.dispatcher = await usesFetch();
    await usesFetch(new Coracle('${cluster.leader.url}', { transport: 'sockets' }));
    console.log(JSON.stringify(results));`;
  const expected = { plain: false, replaced: true, chosen: false, timeoutOfLongCall: 0, restored: false };
  assert.deepEqual(JSON.parse(await runNode(t, newProject(t), program)), { ...expected, dispatcher: true });

  const idle = `import { Coracle } from 'coracle';
    await new Coracle('${cluster.leader.url}').collection('c').get('a');
    console.log(process.getActiveResourcesInfo().filter((name) => /TCP|Timeout/.test(name)).length);`;
  assert.equal(await runNode(t, newProject(t), idle), '0\n');
});
