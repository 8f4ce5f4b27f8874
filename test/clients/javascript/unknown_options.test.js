// Goal: every public call of the JavaScript client throws on an unknown option, names the known ones, and sends nothing.
//
// Method: the calls are read from the client's objects. So a new call fails this test until it has valid arguments here.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { z } from 'zod';
import * as client from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';

const cluster = withCluster(['--nodes=1']);
const TYPES = readFileSync(new URL('../../../sdk/js/coracle.d.ts', import.meta.url), 'utf8');
const nothing = () => {};
const [filter, document] = [{ n: 1 }, { n: 2 }];

/** For each call, the arguments before its options, and an option that it has. With `null`, it has none. */
const READS = { get: [['a'], 'where'], page: [[filter], 'limit'], count: [[filter], 'q'], groups: [[filter], 'by'] };
const SHARED = {
  ...READS,
  getMany: [[['a']], 'signal'], first: [[filter], 'sort'], list: [[filter], 'sort'], add: [[document], 'expiresIn'],
  put: [['a', document], 'ifMissing'], patch: [['a', document], 'create'], upsert: [[filter], 'update'],
  delete: [['a'], 'ifRevision'], patchAll: [[filter, document], 'limit'], deleteAll: [[filter], 'limit'],
};
const COLLECTION = {
  ...SHARED,
  read: [['a'], 'where'], timeLeft: [['a'], 'where'], addAll: [[[document]], 'existing'], update: [['a', nothing], 'renew'],
  paginate: [[filter], 'cursor'], explain: [[filter], 'sort'], claim: [[filter, document], 'sort'], drop: [[], 'signal'],
  index: [['n'], 'unique'], reference: [['n', 'other'], 'onDelete'], getReferences: [[], 'signal'],
  removeReference: [['n'], 'signal'], declareSearch: [[{ n: 1 }], 'language'], getSearch: [[], 'signal'],
  removeSearch: [[], 'signal'], schema: [[{}], 'table'], getSchema: [[], 'signal'], removeSchema: [[], 'signal'],
  changes: [[filter], 'since'], live: [[filter, nothing], 'window'],
};
const inCollection = (calls) =>
  Object.fromEntries(Object.entries(calls).map(([name, [given, known]]) => [name, [['items', ...given], known]]));
const TRANSACTION = {
  ...inCollection({ ...SHARED, getMany: [[['a']], 'onlyFields'], insert: [[document], 'expiresIn'] }),
  queue: [['jobs'], 'model'], holding: [[{ lose: nothing }], null],
};
delete TRANSACTION.page;
const CLIENT = {
  collection: [['items'], 'model'], queue: [['jobs'], 'model'], read: [[nothing], 'signal'], close: [[], null],
  transaction: [[nothing], 'combineWrites'], lock: [['a'], 'waitSeconds', [nothing]], request: [['GET', '/livez'], 'body'],
};
const QUEUE = { push: [[1], 'delaySeconds'], retry: [['a'], 'signal'], retryAll: [[], 'signal'], work: [[nothing], 'tries'] };

function methodsOf(object) {
  const names = new Set();
  for (let holder = object; holder && holder !== Object.prototype; holder = Object.getPrototypeOf(holder)) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(holder))) {
      if (typeof value === 'function' && name !== 'constructor') names.add(name);
    }
  }
  return [...names].sort();
}

/** A transaction also has methods for the client's own use, which its type leaves out. */
function publicMethodsOf(object, type) {
  const [declaration] = new RegExp(`^export interface ${type}\\b[^]*?^}`, 'm').exec(TYPES);
  return methodsOf(object).filter((name) => new RegExp(`^  ${name}[<(]`, 'm').test(declaration));
}

async function expectRefusal(what, call, known) {
  for (const value of [true, undefined]) {
    const message = new RegExp(`has no option "unheardOf"\\. It has ${known ? `[^.]*\\b${known}\\b` : 'no options'}`);
    await assert.rejects(async () => call({ unheardOf: value }), { name: 'TypeError', message }, what);
  }
}

async function expectRefusals(object, calls, names = methodsOf(object)) {
  assert.deepEqual(names, Object.keys(calls).sort());
  for (const [name, [before, known, after = []]] of Object.entries(calls)) {
    await expectRefusal(name, (options) => object[name](...before, options, ...after), known);
  }
}

test('each call refuses an unknown option before it sends anything', async (t) => {
  const sent = t.mock.method(globalThis, 'fetch');
  const db = new client.Coracle(cluster.leader.url, { transport: 'fetch' });
  await expectRefusals(db, CLIENT);
  for (const model of [undefined, z.object({ n: z.int().min(0) }).refine(Boolean)]) {
    await expectRefusals(db.collection('items', { model }), COLLECTION);
  }
  await expectRefusals(db.collection('items').list(), { toArray: [[], null] });
  await expectRefusals(db.queue('jobs'), QUEUE);

  let view;
  await db.read((given) => (view = given) && []);
  await expectRefusals(view, inCollection(READS));

  // A refused change by filter also fails its transaction.
  let hasEnded = false;
  const transaction = db.transaction(async (tx) => {
    await expectRefusals(tx, TRANSACTION, publicMethodsOf(tx, 'Transaction'));
    await expectRefusals(tx.queue('jobs'), { push: [[1], 'delaySeconds'] });
    hasEnded = true;
  });
  await assert.rejects(transaction, /unheardOf/);
  assert.deepEqual([hasEnded, sent.mock.callCount()], [true, 0]);

  await db.collection('items').get('a');
  assert.equal(sent.mock.callCount(), 1);
});

test('so do the functions, and the options inside options', async () => {
  const db = new client.Coracle(cluster.leader.url);
  const items = db.collection('items');
  const calls = {
    Coracle: [(options) => new client.Coracle('a:1', options), 'token'],
    increment: [(options) => client.increment(1, options), 'min'],
    jsonSchema: [(options) => client.jsonSchema(z.object({}), options), 'table'],
  };
  const withoutOptions = [
    'Conflict', 'CoracleError', 'ExactNumber', 'Unavailable', 'compute', 'createdAt', 'defaultNow', 'exclude', 'include',
    'jsonPatch', 'renamedFrom', 'serial', 'setTo', 'trustedFilter', 'updatedAt', 'withRemoved',
  ];
  const isOperator = (name) => name in client.exists(); // a chain has each operator as a method
  withoutOptions.push(...Object.keys(client).filter(isOperator));
  assert.deepEqual(Object.keys(client).sort(), [...Object.keys(calls), ...withoutOptions].sort());
  calls.window = [(window) => items.live({}, nothing, { window }), 'limit'];
  calls.join = [(options) => items.get('a', { join: { x: { one: 'a', by: 'b', ...options } } }), 'fields'];
  for (const [name, [call, known]] of Object.entries(calls)) await expectRefusal(name, call, known);
});

test('so do the calls of a worker and of its job', async (t) => {
  const db = new client.Coracle(cluster.leader.url);
  t.after(() => db.close());
  const queue = db.queue('jobs');
  await queue.push(1);
  let worker;
  await new Promise((resolve, reject) => {
    worker = queue.work((_, job) => {
      const checking = expectRefusals(job, { finish: [[nothing], null] }, publicMethodsOf(job, 'Job'));
      return checking.then(resolve, reject);
    });
  });
  await expectRefusals(worker, { stop: [[], null] });
  await worker.stop('SIGTERM');
});
