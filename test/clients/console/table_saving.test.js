// Goal: the table panel stores exactly what its rows say, keeps all other rules, and can finish after any failure.
// Method: the panel's logic runs without a browser against a node, and the test then reads that node.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { TableDraft } from '../../../src/web/console/schema/table_draft.js';
import { loadDraft, TableSaving } from '../../../src/web/console/schema/table_saving.js';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';

const cluster = withCluster(['--nodes=1']);
const TEXT = { type: 'string' };
const NULL = { type: 'null' };

async function send(method, path, body, condition) {
  const answer = await ask(cluster.leader, method, path, { body, headers: condition });
  const { status, code, text, headers } = answer;
  if (status >= 300) throw Object.assign(new Error(answer.json().detail), { status, code, body: answer.json() });
  return { text, headers: new Headers(headers) };
}

const call = async (method, path, body) =>
  JSON.parse((await send(method, `/v1/collections/${path}`, body)).text || '0');
const schemaOf = (name) => call('GET', `${name}/schema/current`);
const own = async (list, name) =>
  JSON.parse((await send('GET', `/v1/${list}`)).text).filter(({ collection }) => collection === name);
const indexesOf = async (name) =>
  (await own('indexes', name)).map(({ member, unique, collation }) => [member, unique, collation].join(' ').trim());
const referencesOf = async (name) =>
  (await own('references', name)).map(({ field, to, on_delete }) => `${field} ${to} ${on_delete}`);

async function declare(name, schema, documents = [], declarations = []) {
  await call('PUT', `${name}/schema/current?table=true`, schema);
  for (const [n, document] of documents.entries()) await call('POST', name, { id: n + 1, ...document });
  for (const path of declarations) await call('PUT', `${name}/${path}`);
}

/** The panel without its DOM. `onWrite` gets each request that may change something, as a function that sends it. */
class Panel {
  constructor(draft) {
    Object.assign(this, { draft, requests: 0, writes: 0, onWrite: (request) => request() });
    this.saving = new TableSaving((method, path, json, condition) => {
      this.requests++;
      if (method === 'GET' || path.includes('dry_run')) return send(method, path, json);
      this.writes++;
      return this.onWrite(() => send(method, path, json, condition), `${method} ${path} ${json}`);
    }, draft);
  }

  row(name) {
    return this.draft.rows.find(({ stored, input }) => (stored ?? input).name === name);
  }

  /** By field: its new inputs, or null to remove it. */
  change(changes) {
    for (const [name, input] of Object.entries(changes)) {
      const row = this.row(name) ?? this.draft.add({ name });
      Object.assign(row.input, input);
      row.isRemoved = input === null;
    }
    return this;
  }

  /** Returns what the confirmation has said. */
  async save(answer = () => true) {
    let said = '';
    await this.saving.save((consequences) => {
      said = consequences.map(({ title, text }) => `${title}: ${text}`).join('\n');
      return answer();
    }, () => {});
    return said;
  }

  /** Returns the refusals by field. */
  async refused(answer) {
    const error = await this.save(answer).then(() => assert.fail('it was saved'), (thrown) => thrown);
    assert.ok(error.refusals, error);
    return Object.fromEntries(error.refusals.map((one) => [one.place?.input?.name ?? one.place ?? 'table', one]));
  }
}

const create = (name, fields) => new Panel(Object.assign(new TableDraft(), { name })).change(fields);
const edit = async (name, changes = {}) => new Panel(await loadDraft(send, name)).change(changes);
const save = async (name, changes) => (await edit(name, changes)).save();

test('new tables have serial ids, types, defaults, unique values and references', async () => {
  const email = { isRequired: true, isUnique: true };
  await create('customers', { email, boss: { type: 'reference', to: 'customers' } }).save();
  const orders = create('orders', {
    customer: { type: 'reference', to: 'customers', onDelete: 'cascade', isRequired: true },
    status: { type: 'choice', choices: 'open\ndone', default: '"open"', isRequired: true },
    ['__proto__']: { type: 'integer', default: '18446744073709551615' },
    7: { type: 'date', default: '2026-03-01' },
    extra: { type: 'any', default: '{"a":1}' },
    ...Object.fromEntries(['default', 'created', 'updated'].map((name) => [name, { type: 'time', default: name }])),
  });
  const entered = orders.draft.rows.map(({ input }) => ({ ...input }));
  assert.equal(await orders.save(), '');
  assert.deepEqual((await edit('orders')).draft.rows.map(({ input }) => input), entered);
  assert.deepEqual(await call('POST', 'customers', { email: 'a', boss: 1 }), { id: 1, email: 'a', boss: 1 });
  await assert.rejects(call('POST', 'customers', { email: 'a' }), { code: 'not_unique' });
  const { text } = await send('POST', '/v1/collections/orders', { customer: 1 });
  assert.match(text, /"status":"open","__proto__":18446744073709551615,.*"default":"2.*"created":"2.*"updated":"2/);
  await call('DELETE', 'customers/1');
  assert.deepEqual(await call('GET', 'orders'), []);
});

test('a new table replaces no collection, but survives a lost response', async () => {
  await call('PUT', 'filled/a', {});
  await declare('declared', {});
  for (const name of ['filled', 'declared', 'a/b', '']) assert.ok((await create(name, { a: {} }).refused()).name);
  assert.match((await create('raced', {}).refused(() => call('PUT', 'raced/a', {}))).name.text, /exists already/);
  const panel = create('lost', { a: { isUnique: true } });
  panel.onWrite = (request) => request().then(() => Promise.reject(new Error('lost')));
  await panel.refused();
  panel.onWrite = (request) => request();
  await panel.save();
  assert.deepEqual(await indexesOf('lost'), ['a true', 'id']);
});

test('the rules of zod stay, and a save without a change sends nothing', async () => {
  await declare('zod', z.toJSONSchema(z.object({
    email: z.email().max(80),
    id: z.int(),
    due: z.iso.datetime().nullable().default(null),
    either: z.union([z.string(), z.array(z.number())]),
    nick: z.string().meta({ 'x-renamed-from': 'alias' }).nullable(),
  })), [], ['indexes/email?unique=caseless', 'indexes/due,email?unique=true']);
  const before = await schemaOf('zod');
  const panel = await edit('zod');
  panel.draft.add();
  await panel.save();
  assert.equal(panel.requests, 0);
  await panel.change({ email: { name: 'mail' }, nick: { name: 'handle' } }).save();
  const { email, id, due, either } = before.properties;
  const handle = { type: ['string', 'null'], 'x-renamed-from': ['alias', 'nick'] };
  const properties = { mail: { ...email, 'x-renamed-from': 'email' }, id, due, either, handle };
  assert.deepEqual(await schemaOf('zod'), { ...before, properties, required: Object.keys(properties) });
  assert.deepEqual(await indexesOf('zod'), ['due,mail true', 'mail caseless']);
});

test('a model as pydantic writes it keeps its shared definitions', async () => {
  const [kind, home] = ['Kind', 'Home'].map((name) => ({ $ref: `#/$defs/${name}` }));
  const age = { type: 'integer', minimum: 0 };
  const model = (Hero) =>
    ({ $ref: '#/$defs/Hero', $defs: { Kind: { enum: ['a'] }, Home: { properties: { zip: TEXT } }, Hero } });
  await declare('heroes', model({
    properties: { kind, other: kind, home, age: { anyOf: [age, NULL], default: null },
      a: TEXT, b: { $ref: '#/$defs/Hero/properties/a' }, gone: TEXT },
    required: ['home', 'id'],
  }));
  await save('heroes',
    { kind: { choices: 'a\nb' }, home: { isRequired: false }, age: { isRequired: true }, a: { name: 'c' }, gone: null });
  assert.deepEqual(await schemaOf('heroes'), model({
    properties: { kind: { enum: ['a', 'b'] }, other: kind, home: { anyOf: [home, NULL] }, age: { anyOf: [age] },
      c: { ...TEXT, 'x-renamed-from': 'a' }, b: TEXT },
    required: ['home', 'id', 'age'],
    'x-removed': ['gone'],
  }));
});

test('fields are renamed back, swapped, moved, removed and added again', async () => {
  await declare('names', { properties: { a: TEXT, b: TEXT } }, [{ a: 'A', b: 'B' }], ['indexes/a?unique=true']);
  for (const [changes, document, said] of [
    [{ a: { name: 'c' } }, { c: 'A', b: 'B' }, /^Rename a to c: This moves 1 value/],
    [{ c: { name: 'a' } }, { a: 'A', b: 'B' }, /^Rename c to a.*$/],
    [{ a: { name: 'b' }, b: { name: 'a' } }, { b: 'A', a: 'B' }, /Use the name a again/],
    [{ b: null }, { a: 'B' }, /deletes 1 value.*the unique index on b/],
    [{ b: { default: 'new' }, c: {} }, { a: 'B', b: 'new' }, /Use the name b again/],
    [{ a: null, b: { name: 'a' } }, { a: 'new' }, /Remove a/],
    [{ a: null, d: { name: 'a', type: 'integer', default: '1' } }, { a: 1 }, /Remove a/],
  ]) {
    assert.match(await save('names', changes), said);
    assert.deepEqual(await call('GET', 'names/1'), { id: 1, ...document });
  }
  const panel = await edit('names');
  panel.draft.rows.reverse();
  await panel.save();
  assert.deepEqual(Object.keys((await schemaOf('names')).properties), ['a', 'c']);
});

test('refusals come at their fields, before anything is changed', async () => {
  const documents = [{ same: 'x', owner: 'nobody', word: 'w', gone: '' }, { same: 'x' }];
  await declare('checks', { properties: { same: TEXT, owner: TEXT, word: TEXT, gone: TEXT } }, documents,
    ['indexes/gone']);
  const reference = { type: 'reference', to: 'checks' };
  const panel = await edit('checks', {
    same: { name: 'twin', isUnique: true }, owner: reference, word: { type: 'integer' }, gone: null,
    parent: { ...reference, default: '9' },
  });
  const { twin, owner, word, parent } = await panel.refused();
  assert.deepEqual(twin.documents, [{ id: '2', other_id: '1' }]);
  assert.deepEqual([owner.documents[0].id, word.documents[0].id, parent.input, panel.writes], ['1', '1', 'default', 0]);
  for (const [input, text] of [
    [{ name: 'same' }, /Another field/], [{ name: 'a.b' }, /dots/], [{ name: 'id' }, /an id already/],
    [{ type: 'number', default: '1,5' }, /such as 12.50/], [{ type: 'date', default: '2026-02-30' }, /default/],
    [{ type: 'choice' }, /one choice/], [{ isUnique: true, default: 'x' }, /cannot be unique/],
    [{ isRequired: true }, /Give the field a default/],
    [{ type: 'time', default: 'created', isRequired: true }, /make the field optional/],
    [{ ...reference, isRequired: true, onDelete: 'null' }, /cannot become null/],
  ]) assert.match((await (await edit('checks', { f: input })).refused())[input.name ?? 'f'].text, text);
  await save('checks', { made: { type: 'time', default: 'created' }, seen: { type: 'time', default: 'default' } });
  assert.equal((await call('GET', 'checks/2')).made, null);
});

test('another save finishes, whichever request or response was lost', async () => {
  await call('PUT', 'parents/p', {});
  const link = { type: ['string', 'null'] };
  await declare('many', { properties: { a: TEXT, b: TEXT, gone: link, one: link } }, [{ a: 'A', b: 'B', one: 'p' }], [
    'indexes/one?unique=true&collation=caseless',
    'references/one?to=parents&on_delete=null',
    'references/gone?to=parents',
  ]);
  await call('PUT', 'many/search/current', { fields: { a: 2, gone: 1 } });
  const panel = await edit('many', {
    a: { name: 'b' },
    b: { name: 'a', isUnique: true },
    gone: null,
    one: { isUnique: false, isRequired: true, onDelete: 'cascade' },
    added: { type: 'reference', to: 'parents' },
  });
  assert.match(await panel.save(() => false), /from gone to parents; the index on gone; the ranked search in gone/);
  assert.equal(panel.writes, 0);

  // Each write first loses its request, and then its response.
  const tries = new Map();
  panel.onWrite = async (request, key) => {
    tries.set(key, (tries.get(key) ?? 0) + 1);
    if (tries.get(key) > 2) return request();
    if (tries.get(key) === 2) await request();
    throw new Error('lost');
  };
  let isSaved = false;
  while (!isSaved) isSaved = await panel.save().then(() => true, ({ message }) => assert.equal(message, 'lost'));
  assert.equal(tries.size, 12);
  assert.deepEqual(await call('GET', 'many/1'), { id: 1, a: 'B', b: 'A', one: 'p' });
  assert.deepEqual(await indexesOf('many'), ['a true', 'added', 'one  caseless']);
  assert.deepEqual(await referencesOf('many'), ['added parents refuse', 'one parents cascade']);
  assert.deepEqual((await call('GET', 'many/search/current')).fields, { b: 2 });
});

test("a field that becomes a reference takes the type of its parents' ids, unless it has values", async () => {
  await declare('staff', { properties: { boss: TEXT, mentor: TEXT } }, [{ boss: '1' }]);
  const reference = { type: 'reference', to: 'staff' };
  await save('staff', { boss: reference, mentor: { ...reference, onDelete: 'null' } });
  assert.deepEqual((await schemaOf('staff')).properties, { boss: TEXT, mentor: { type: ['integer', 'null'] } });
});

test('a reference keeps an index when its compound one goes', async () => {
  await declare('cards', { properties: { list: TEXT, place: TEXT } }, [], ['indexes/list,place', 'references/list?to=lists']);
  await save('cards', { place: null });
  assert.deepEqual(await indexesOf('cards'), ['list']);
  await save('cards', { list: { type: 'string' } });
  assert.deepEqual(await referencesOf('cards'), []);
});

test("somebody else's change is merged, also one during the confirmation", async () => {
  await declare('shared', { properties: { a: TEXT, b: TEXT, c: TEXT } });
  const panel = await edit('shared', { a: { default: 'mine' }, b: null, mine: {} });
  await save('shared', { a: { name: 'z', isUnique: true }, c: null, theirs: {} });
  assert.match((await panel.refused()).table.text, /changed meanwhile/);
  await panel.refused(() => call('PUT', 'shared/indexes/b'));
  assert.equal(panel.writes, 0);
  assert.match(await panel.save(), /the index on b/);
  const { properties } = await schemaOf('shared');
  assert.deepEqual([Object.keys(properties), properties.z.default], [['z', 'theirs', 'mine'], 'mine']);
  assert.deepEqual(await indexesOf('shared'), ['z true']);
});

test('a name that is added again gets no value that an unfinished removal has left', async () => {
  await declare('halfway', { properties: { a: TEXT } }, [{ a: 'old' }]);
  // A backup that was made during a filling leaves what an interruption leaves.
  const headers = { accept: 'application/x-ndjson', 'content-type': 'application/x-ndjson' };
  const lines = (await ask(cluster.leader, 'GET', '/v1/collections', { headers })).text.trim().split('\n');
  const table = { collection: 'halfway', strict: true, table: 'unfinished', extended: true,
    schema: '{"properties":{},"x-removed":["a"]}' };
  const body = `${lines[0]}\n${JSON.stringify(table)}\n${lines.at(-1)}\n`;
  await ask(cluster.leader, 'POST', '/v1/collections?existing=replace&edited=true', { body, headers });
  const panel = await edit('halfway', { a: {} });
  assert.ok(panel.draft.stored.isUnfinished);
  await panel.save();
  assert.deepEqual(await call('GET', 'halfway/1'), { id: 1 });
});

test('keywords that are only notes stay notes', async () => {
  await call('PUT', 'notes/schema/current?table=true&extended=false', { properties: { a: TEXT }, 'x-removed': ['a'] });
  await save('notes', { b: {} });
  assert.deepEqual((await schemaOf('notes'))['x-removed'], ['a']);
  assert.match((await (await edit('notes', { b: { name: 'c' } })).refused()).table.text, /--extended/);
});
