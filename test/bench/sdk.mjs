// The JavaScript part of sdk.py: `node sdk.mjs SETTINGS` takes JSON, and prints each case's rounds as JSON. A round is
// the time that a call takes, by the clock and of the processor, in seconds.

import { once } from 'node:events';
import { createRequire } from 'node:module';
import net from 'node:net';
import { setTimeout } from 'node:timers/promises';
import tls from 'node:tls';
import * as sdk from '../../sdk/js/coracle.js';
import { parse } from '../../sdk/js/src/json.js';

const { url, token, rounds, seconds, released, packages, mongodb, replicaSet, valkey } = JSON.parse(process.argv[2]);
const DOCUMENTS = 1000;
const idOf = (n) => `d${n % DOCUMENTS}`;
const documentOf = (n) => ({ name: 'abcdefgh', price: 12.5, n, tags: ['a', 'b'], text: 'x'.repeat(60) });

/** The ceiling. It also encodes and parses JSON, but has no idempotency key, no timer and no handling of errors. */
async function bareSocket() {
  const { protocol, host, hostname, port } = new URL(url);
  const socket = (protocol === 'https:' ? tls : net).connect(port, hostname).setNoDelay().setEncoding('latin1');
  await once(socket, 'connect');
  const common = ` HTTP/1.1\r\nHost: ${host}\r\n${token ? `Authorization: Bearer ${token}\r\n` : ''}`;
  const callbacks = [];
  let [input, output] = ['', ''];
  socket.on('data', (bytes) => {
    input += bytes;
    let start = 0;
    for (let headEnd; (headEnd = input.indexOf('\r\n\r\n', start)) >= 0; ) {
      const digits = input.indexOf('Content-Length: ', start) + 'Content-Length: '.length;
      const end = headEnd + 4 + parseInt(input.slice(digits, digits + 9));
      if (end > input.length) break;
      if (!input.startsWith('HTTP/1.1 2', start)) throw new Error(input.slice(start, end));
      callbacks.shift()(JSON.parse(input.slice(headEnd + 4, end)));
      start = end;
    }
    input = input.slice(start);
  });
  const flush = () => {
    socket.write(output);
    output = '';
  };
  const send = (method, n, rest) => {
    if (output === '') process.nextTick(flush);
    output += `${method} /v1/collections/bench/${idOf(n)}${common}${rest}`;
    return new Promise((resolve) => callbacks.push(resolve));
  };
  const put = (n, body) =>
    send('PUT', n, `Content-Type: application/json\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
  return { get: (n) => send('GET', n, '\r\n'), put: (n) => put(n, JSON.stringify(documentOf(n))) };
}

function coracle({ Coracle, increment }) {
  const db = new Coracle(url, { token });
  const items = db.collection('bench');
  return {
    get: (n) => items.get(idOf(n)),
    put: (n) => items.put(idOf(n), documentOf(n)),
    patch: (n) => items.patch(idOf(n), { price: n }),
    transaction: (n) =>
      db.transaction((tx) => {
        tx.patch('bench', idOf(n), { n: increment(1) });
        tx.put('sales', idOf(n), { n });
      }),
    transfer: (from, to) =>
      db.transaction(async (tx) => {
        const [a, b] = await Promise.all([tx.get('bench', from), tx.get('bench', to)]);
        tx.put('bench', from, { ...a, n: a.n - 1 });
        tx.put('bench', to, { ...b, n: b.n + 1 });
      }),
    /** Keeps a slow list and a long poll under way. */
    async disturb(signal) {
      const repeat = async (call) => {
        while (!signal.aborted) await call().catch((error) => signal.aborted || Promise.reject(error));
      };
      const { position } = (await db.request('GET', '/v1/changes?collection=quiet')).body;
      await Promise.all([
        repeat(() => db.collection('large').list({}, { q: 'absent', search: 'filling', signal }).toArray()),
        repeat(() => db.request('GET', `/v1/changes?collection=quiet&since=${position}&wait_ms=5000`, { signal })),
      ]);
    },
  };
}

/** Returns an npm package of the folder `packages`, if it is there. */
function optional(name) {
  const require = createRequire(`${packages}/`);
  try {
    return require(name);
  } catch (error) {
    if (error.code !== 'MODULE_NOT_FOUND') throw error;
    console.error(`Left out: there is no npm package ${name} in ${packages}.`);
    return undefined;
  }
}

/** Transactions need a replica set. It has one member, as the cluster beside it has. */
async function mongoTransfers(MongoClient) {
  const connected = await MongoClient.connect(`mongodb://${replicaSet}/?directConnection=true`);
  await connected.db('admin').command({ replSetInitiate: { _id: 'bench', members: [{ _id: 0, host: replicaSet }] } });
  while (!(await connected.db('admin').command({ hello: 1 })).isWritablePrimary) await setTimeout(50);
  const items = connected.db('bench').collection('bench');
  await items.insertMany(Array.from({ length: DOCUMENTS }, (_, n) => ({ _id: idOf(n), ...documentOf(n) })));
  const options = { readConcern: { level: 'snapshot' }, writeConcern: { w: 'majority', journal: true } };
  return (from, to) =>
    connected.withSession((session) =>
      session.withTransaction(async () => {
        const found = await items.find({ _id: { $in: [from, to] } }, { session }).toArray();
        const changed = found.map((account) => ({ ...account, n: account.n + (account._id === from ? -1 : 1) }));
        const writes = changed.map((each) => ({ replaceOne: { filter: { _id: each._id }, replacement: each } }));
        await items.bulkWrite(writes, { session });
      }, options),
    );
}

async function otherStores() {
  const clients = {};
  const { MongoClient } = (mongodb && optional('mongodb')) || {};
  if (MongoClient) {
    const connected = await MongoClient.connect(`mongodb://${mongodb}/?journal=true`);
    const items = connected.db('bench').collection('bench');
    clients.MongoDB = {
      get: (n) => items.findOne({ _id: idOf(n) }),
      put: (n) => items.replaceOne({ _id: idOf(n) }, documentOf(n), { upsert: true }),
      transfer: await mongoTransfers(MongoClient),
    };
  }
  const { createClient } = (valkey && optional('redis')) || {};
  if (createClient) {
    const store = await createClient({ url: `redis://${valkey}` }).connect();
    clients.Valkey = {
      get: async (n) => JSON.parse(await store.get(idOf(n))),
      put: (n) => store.set(idOf(n), JSON.stringify(documentOf(n))),
    };
  }
  return clients;
}

async function time(call, atOnce) {
  const [began, usage] = [performance.now(), process.cpuUsage()];
  let calls = 0;
  const loop = async () => {
    while (performance.now() < began + seconds * 1000) await call(calls++);
  };
  await Promise.all(Array.from({ length: atOnce }, loop));
  const { user, system } = process.cpuUsage(usage);
  return [(performance.now() - began) / 1000 / calls, (user + system) / 1e6 / calls];
}

async function timeDisturbed({ get, disturb }) {
  const controller = new AbortController();
  const disturbing = disturb(controller.signal);
  const round = await time(get, 1);
  controller.abort();
  await disturbing;
  return round;
}

const clients = { socket: await bareSocket(), client: coracle(sdk), ...(await otherStores()) };
if (released) clients.released = coracle(await import(`${released}/js/coracle.js`));

const cases = [];
for (const [name, client] of Object.entries(clients)) {
  for (let n = 0; n < DOCUMENTS; n += 50) await Promise.all(Array.from({ length: 50 }, (_, i) => client.put(n + i)));
  cases.push(['get, alone', name, () => time(client.get, 1)]);
  for (const call of ['get', 'put', 'patch', 'transaction']) {
    if (client[call]) cases.push([`${call}, 64 at once`, name, () => time(client[call], 64)]);
  }
  if (client.transfer && name !== 'released') {
    // Transfers that are under way together have different accounts.
    cases.push(['transfer, 64 at once', name, () => time((n) => client.transfer(idOf(2 * n), idOf(2 * n + 1)), 64)]);
  }
  if (client.disturb) cases.push(['get, beside slow calls', name, () => timeDisturbed(client)]);
}
if (!token) {
  // There are many vectors, since V8 remembers the digits of recent numbers. Python writes 1e-05 for 0.00001.
  const vector = () => Array.from({ length: 768 }, () => (Math.random() - 0.5) / 10);
  const texts = Array.from({ length: 100 }, () => `{"id":"a","vector":[1e-05,${vector().slice(1)}]}`);
  for (const [name, read] of Object.entries({ 'JSON.parse': JSON.parse, client: parse })) {
    cases.push(['768 floats', name, () => time((n) => read(texts[n % texts.length]), 1)]);
  }
}

const results = {};
for (let round = 0; round <= rounds; round++) {
  for (const [title, name, run] of cases.reverse()) {
    const times = await run();
    if (round > 0) ((results[title] ??= {})[name] ??= []).push(times); // the first round warms up
  }
}
process.stdout.write(JSON.stringify(results), () => process.exit());
