// Goal: a zod model is declared as a table, and stores its smallest instance with its defaults; or the declaration names
// the field to change. No clock's value becomes a default. The models are model-written, in the styles of public
// applications.

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { toStandardJsonSchema } from '@valibot/to-json-schema';
import * as pg from 'drizzle-orm/pg-core';
import { createInsertSchema, createSelectSchema } from 'drizzle-zod';
import * as v from 'valibot';
import { z } from 'zod';
import { Coracle, createdAt, jsonSchema, lt, updatedAt } from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';

const cluster = withCluster();
const open = (name, model) => new Coracle(cluster.leader.url).collection(name, { model });
const DAY_MS = 24 * 3600 * 1000;
const AT = new Date('2026-03-01T11:00:00Z');
const started = new Date(Date.now() - 1);
const [text, number] = [z.string(), z.number()];
const nowAsText = () => new Date().toISOString();
console.warn = () => {}; // the reports have the warnings too

const articles = pg.pgTable('articles', {
  id: pg.serial().primaryKey(),
  slug: pg.varchar({ length: 80 }).notNull(),
  stage: pg.pgEnum('stage', ['draft', 'live'])().notNull().default('draft'),
  fee: pg.numeric(),
  views: pg.bigint({ mode: 'bigint' }),
  layout: pg.jsonb(),
  topics: pg.text().array(),
  written: pg.timestamp().notNull().defaultNow(),
});
const Article = createSelectSchema(articles);
const nullByDefault = Object.fromEntries(
  ['fee', 'views', 'layout', 'topics'].map((name) => [name, Article.shape[name].nullable().default(null)]),
);
const Money = z.object({ cents: z.int().default(0), currency: text.length(3).default('EUR') }).meta({ id: 'Money' });
const Comment = z.object({
  posted: z.date().default(() => new Date()),
  get replies() {
    return z.array(Comment).default([]);
  },
});
const weekday = new Intl.DateTimeFormat('en', { weekday: 'long' });
const sharedKey = text.nullable().default(randomUUID);
let lastSeat = 0;

// Each row has the fields or the model, its smallest instance, what the stored one has besides, and the defaults of the
// declared schema. A class stands for any value of it.
const STORED = {
  member: [{ email: text.email(), role: z.enum(['guest', 'staff']).default('guest'), bio: text.nullable() },
    { email: 'a@example.org' }, { role: 'guest', bio: null }, ['guest']],
  chore: [{ done: z.boolean().optional().default(false), labels: z.array(text).default(() => []), due: z.date().nullish() },
    {}, { done: false, labels: [] }, [false, []]],
  note: [{ created: createdAt(z.date()), updated: updatedAt(z.iso.datetime()).describe('Last edit') },
    {}, { created: Date, updated: String }, []],
  contact: [{ created: createdAt(z.date().nullable()), updated: updatedAt(z.coerce.date()).nullable() },
    {}, { created: Date, updated: Date }, []],
  invitation: [{ id: z.uuid().default(randomUUID), sent: z.date().default(() => new Date()).describe('When') },
    {}, { sent: Date }, []],
  session: [{ issued: number.default(Date.now), ends: z.int().default(() => Math.floor(Date.now() / 1000) + 900) },
    {}, { issued: Number, ends: Number }, []],
  licence: [{ until: z.coerce.date().default(() => new Date(Date.now() + 3650 * DAY_MS)), bytes: z.int().default(2 ** 30) },
    {}, { until: Date, bytes: 2 ** 30 }, [2 ** 30]],
  expense: [{ amount: z.coerce.number().positive(), day: text.default(() => nowAsText().slice(0, 10)) },
    { amount: 9.5 }, { day: String }, []],
  budget: [{ year: z.int().default(() => new Date().getFullYear()), month: z.int().default(() => new Date().getMonth() + 1) },
    {}, { year: Number, month: Number }, []],
  receipt: [{ code: text.default(() => `R-${Date.now().toString(36)}`), printed: text.default(() => Date().slice(0, 3)) },
    {}, { code: String, printed: String }, []],
  trial: [{ arm: z.enum(['a', 'b']).default(() => (Math.random() < 0.5 ? 'a' : 'b')), seat: z.int().default(() => ++lastSeat) },
    {}, { arm: String, seat: Number }, []],
  shift: [{
    from: text.default(() => new Intl.DateTimeFormat('en', { timeStyle: 'short' }).format()),
    day: text.default(() => weekday.format()), part: text.default(() => weekday.formatToParts()[0].value),
    audited: z.boolean().default(() => Math.random() < 1e-9),
  }, {}, { from: String, day: String, part: String, audited: Boolean }, []],
  webhook: [{
    api: text.default('2023-10-16').meta({ default: '2023-10-16' }).describe('Version'),
    since: z.date().default(AT).meta({ default: AT }).optional(), key: sharedKey.meta({ default: null }),
  }, {}, { api: '2023-10-16', since: AT, key: String }, ['2023-10-16', AT, null]],
  galaxy: [{ mass: number, exact: number, either: number.or(z.bigint()) },
    { mass: 2 ** 60, exact: 2n ** 60n + 1n, either: 10n ** 18n }, {}, []],
  settings: [{ alerts: z.object({ mail: z.boolean().default(true), from: text.default('08:00') }).prefault({}) },
    {}, { alerts: { mail: true, from: '08:00' } }, [true, '08:00', { mail: true, from: '08:00' }]],
  upload: [{ audit: z.object({ at: text.datetime().default(nowAsText), version: z.int().default(1) }).default({}) },
    {}, { audit: { at: String, version: 1 } }, [1]],
  basket: [{ lines: z.array(z.object({ key: text.default(randomUUID), n: z.int().min(1).default(1) })).nonempty() },
    { lines: [{}] }, { lines: [{ key: String, n: 1 }] }, [1]],
  product: [{ price: Money, deposit: Money.nullable().default(null), facts: z.record(text, z.unknown()).default({}) },
    { price: {} }, { price: { cents: 0, currency: 'EUR' }, deposit: null, facts: {} }, [0, 'EUR', null, {}]],
  comment: [Comment, { replies: [{}] }, { posted: Date, replies: [{ posted: Date, replies: [] }] }, [[]]],
  booking: [z.object({ from: z.date(), nights: z.int().default(1) }).strict().refine(({ nights }) => nights < 30),
    { from: AT }, { nights: 1 }, [1]],
  profile: [z.object({ site: z.url().or(z.literal('')).default(''), theme: z.enum(['day', 'night']).catch('day') }).loose(),
    {}, { site: '', theme: 'day' }, ['', 'day']],
  sensor: [z.object({ place: z.tuple([number, number]).default([0, 0]) }).and(z.object({ seen: z.date().default(() => new Date()) })),
    {}, { place: [0, 0], seen: Date }, [[0, 0]]],
  server: [{ port: text.default('80').transform(Number).pipe(z.int()), since: z.preprocess((given) => new Date(given), z.date()) },
    { since: AT }, { port: 80 }, [80]],
  wallet: [{ units: z.bigint().default(0n), cap: z.bigint().default(2n ** 60n), memo: z.json().default(null) },
    {}, { units: 0n, cap: 2n ** 60n, memo: null }, [0, null]],
  drizzleExtended: [
    Article.omit({ id: true }).extend({ ...nullByDefault, stage: z.enum(['draft', 'live']).default('draft'), written: createdAt(z.date()) }),
    { slug: 'a', views: 5n }, { stage: 'draft', fee: null, layout: null, topics: null, written: Date }, ['draft', null, null, null, null]],
};

// The fields or the model, and what the declaration says in a warning or an error.
const NAMED = {
  category: [{ added: z.date().default(started) }, /"added".*withheld.*program's start/],
  season: [{ year: z.int().default(started.getFullYear()), day: text.default(started.toDateString()) }, /"year".*"day"/],
  device: [{ key: z.uuid().default(randomUUID()) }, /"key".*withheld.*pass a function/],
  batch: [{ code: text.default(`B-${Date.now().toString(36)}`) }, /"code".*withheld.*pass a function/],
  pinned: [{ api: text.default('2023-10-16').nullable() }, /"api" would become null.*\.meta\(/],
  pair: [{ left: sharedKey, right: sharedKey }, /"left" would become null/],
  twin: [{ left: sharedKey.meta({ default: null }), right: sharedKey }, /"right" would become null/],
  birthday: [{ on: z.instanceof(Date) }, /"on".*z\.date\(\)/],
  tenant: [{ id: z.uuid() }, /id.* is a UUID/],
  drizzleInsert: [createInsertSchema(articles), /Repeat the default of stage, fee, views, layout, topics, written/],
  drizzleSerial: [Article.extend(nullByDefault), /id.* must be an integer/],
  meeting: [{ begins: z.iso.datetime({ precision: 0 }) }, /begins.*precision/],
  signup: [{ people: z.array(z.object({ mail: text.transform((mail) => mail.trim()) })) }, /"people\.\*\.mail".*\.pipe\(/],
  attachment: [{ bytes: z.instanceof(Uint8Array).optional() }, /"bytes".*z\.instanceof/],
  survey: [{ title: text.min(1).default('') }, /default.*title|title.*default/],
};

const modelOf = (given) => (given._zod ? given : z.object(given));
const sorted = (values) => values.map((value) => JSON.stringify(value)).sort();

const defaultsIn = (schema) =>
  Object.entries(schema).flatMap(([key, part]) => {
    if (key === 'default') return [part];
    return typeof part === 'object' && part !== null ? defaultsIn(part) : [];
  });

function assertFits(actual, expected) {
  if (typeof expected === 'function') return assert.equal(actual.constructor, expected);
  if (![Object, Array].includes(expected?.constructor)) return assert.deepEqual(actual, expected);
  assert.deepEqual(Object.keys(actual).sort(), Object.keys(expected).sort());
  for (const key of Object.keys(expected)) assertFits(actual[key], expected[key]);
}

for (const [name, [fields, smallest, added, defaults]] of Object.entries(STORED)) {
  test(`${name} stores its smallest instance`, async () => {
    const model = modelOf(fields);
    const collection = open(name, model);
    const { table, warnings } = await collection.schema(model, { table: true });
    assert.deepEqual([table, warnings], [true, undefined]);
    assert.deepEqual(sorted(defaultsIn(await collection.getSchema())), sorted(defaults));
    const { id } = await collection.add(smallest);
    assertFits(await collection.get(id), { id, ...smallest, ...added });
  });
}

for (const [name, [fields, advice]] of Object.entries(NAMED)) {
  test(`${name} is told which field to change`, async () => {
    const model = modelOf(fields);
    const collection = open(name, model);
    assert.match(await collection.schema(model, { table: true }).then(({ warnings }) => `${warnings}`, String), advice);
    assert.deepEqual(defaultsIn((await collection.getSchema()) ?? {}).filter((value) => value !== null), []);
  });
}

test("a model of drizzle-zod must repeat a column's default, before a write or a table can leave it out", async () => {
  const posts = pg.pgTable('posts', { likes: pg.integer().default(0) });
  const lost = { name: 'TypeError', message: /drizzle-zod.*Repeat the default of likes/ };
  for (const [index, model] of [createInsertSchema(posts), createSelectSchema(posts)].entries()) {
    const collection = open(`posts${index}`, model);
    await assert.rejects(collection.schema(model, { table: true }), lost);
    await assert.rejects(collection.add({}), lost);
    await assert.rejects(collection.put('a', {}), lost);
    await assert.rejects(collection.patch('a', {}, { create: true }), lost);
    assert.equal((await collection.add({ likes: null })).likes, null);

    const repeated = model.extend({ likes: model.shape.likes.default(0) });
    await collection.schema(repeated, { table: true });
    assert.equal((await open(collection.name, repeated).add({})).likes, 0);
  }
});

test("the model fills an enum's record and a tuple's end as zod does, though the table cannot", async () => {
  const [keys, count] = [z.enum(['a', 'b']), z.int().default(0)];
  const model = z.object({
    all: z.record(keys, count), some: z.partialRecord(keys, count), range: z.tuple([number, count, number.optional()]),
  });
  const [tallies, given] = [open('tally', model), { all: { a: 5 }, some: {}, range: [1] }];
  assert.match((await tallies.schema(model, { table: true })).warnings[0], /"all\.KEY".* is ignored/);
  assert.deepEqual(await tallies.add({ id: 'a', ...given }), { id: 'a', ...model.parse(given) });
});

test('the rules hold for a table when a later call omits the option, and for no other schema', async () => {
  const model = z.object({ at: z.iso.datetime().default(nowAsText), n: z.int().default(1) });
  const collection = open('later');
  for (const [options, isTable] of [
    [{ strict: true }, false], [{ table: true }, true], [undefined, true], [{ strict: true }, true],
    [{ table: false }, false], [undefined, false], [{ table: true }, true], [{ strict: false }, false],
  ]) {
    const { table = false, warnings = [] } = await collection.schema(model, options);
    const { properties, required } = await collection.getSchema();
    assert.deepEqual([table, 'default' in properties.at, required], [isTable, !isTable, ['at', 'n']]);
    assert.equal(/"at" has a computed default.*\{ model \}/.test(warnings), isTable);
  }
});

test('a time with a further rule is a time in a strict schema and in a table', async () => {
  for (const [name, due] of Object.entries({ prefix: z.iso.datetime().startsWith('20'), regex: text.datetime().regex(/Z$/) })) {
    const [model, bills] = [z.object({ due: due.nullable() }), open(name)];
    for (const level of [{ strict: true }, { table: true }]) {
      assert.equal((await bills.schema(model, level)).warnings, undefined);
      await bills.add({ due: AT });
      assert.equal(await bills.count({ due: lt('2026-03-01T12:00:00+03:00') }), 0);
    }
  }
});

test("somebody else's defaults stay out of a strict collection", async () => {
  const collection = open('foreign');
  await collection.schema(z.object({ retries: z.int().default(3).optional() }), { strict: true });
  assert.deepEqual(await collection.put('a', {}), { id: 'a' });
});

test('a timestamp needs a time and a table, and has no default in any JSON Schema', async () => {
  assert.throws(() => createdAt(z.number()), /must be z\.date\(\) or z\.iso\.datetime\(\)/);
  const model = z.object({ created: createdAt(z.iso.datetime()) });
  assert.deepEqual([z.toJSONSchema(model), jsonSchema(model, { table: false })].flatMap(defaultsIn), []);
  assert.throws(() => createdAt(z.date().default(started)), /has no default/);
  assert.deepEqual([model.parse({}), jsonSchema(model).required], [{}, ['created']]);
  await assert.rejects(open('no-table').schema(model), /x-timestamp acts only in a table/);
});

test("another library's computed defaults stay out of a table too", (t) => {
  const { mock } = t.mock.method(console, 'warn');
  const withDefault = (value) => v.optional(v.string(), value);
  const model = v.object({ key: withDefault(() => randomUUID()), default: withDefault(nowAsText), state: withDefault('new') });
  assert.deepEqual(jsonSchema(toStandardJsonSchema(model)).properties, {
    key: { type: 'string' }, default: { type: 'string' }, state: { type: 'string', default: 'new' },
  });
  assert.match(mock.calls[0].arguments[0], /"key".*withheld/);
  assert.deepEqual(jsonSchema(toStandardJsonSchema(model)).required, ['key', 'default']);
  const nullable = v.object({ key: v.optional(v.nullable(v.string()), () => randomUUID()) });
  assert.throws(() => jsonSchema(toStandardJsonSchema(nullable)), /"key".*would have null/);
});

test('a model gives the same table in every year', (t) => {
  const model = z.object({ year: z.int().default(2031), timeout: z.int().default(2000), most: z.int().default(2 ** 31 - 1) });
  const tables = [2027, 2031, 2037].map((year) => {
    t.mock.timers.enable({ apis: ['Date'], now: Date.UTC(year, 5) });
    const table = jsonSchema(model);
    t.mock.timers.reset();
    return table;
  });
  assert.deepEqual(tables, [tables[0], tables[0], tables[0]]);
  assert.deepEqual(defaultsIn(tables[0]), [2000, 2 ** 31 - 1]);
});

test('a read with fields gives the others no defaults', async () => {
  const accounts = open('accounts', z.object({ name: text, mayLogIn: z.boolean().default(true) }));
  const notes = open('accountNotes', z.object({ accountId: text }));
  await accounts.put('bo', { name: 'Bo', mayLogIn: false });
  await notes.put('n', { accountId: 'bo' });
  const note = await notes.get('n', { join: { account: { one: accounts, by: 'accountId', fields: 'name' } } });
  assert.deepEqual([note.account, await accounts.first({}, { fields: 'name' })], [{ name: 'Bo' }, { name: 'Bo' }]);
});

test('the search for a dropped field does not stop an update', async () => {
  const Part = z.lazy(() => z.union([text, z.object({ parts: z.array(Part), parent: Part.optional() })]));
  const machines = open('machines', Part);
  await machines.put('m', { parts: [{ parts: [] }] });
  const updated = await machines.update('m', (old) => {
    for (const part of old.parts) part.parent = old;
    return { parts: [] };
  });
  assert.deepEqual(updated, { id: 'm', parts: [] });
});
