// Goal: with a schema from zod, a node takes exactly the documents that zod takes. With the draft-07 of other tools, it
// takes those that ajv takes. The documents are random: good ones, most of which then get one or two small changes.
// CORACLE_SCHEMA_DOCUMENTS sets their number for each schema.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import Ajv from '@redocly/ajv';
import { Type } from '@sinclair/typebox';
import { toJsonSchema } from '@valibot/to-json-schema';
import * as v from 'valibot';
import { z } from 'zod';
import { zodToJsonSchema } from 'zod-to-json-schema';
import { z as z3 } from 'zod/v3';
import { Coracle } from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';
import { Dice, SEED } from '../lib/random.js';

const DOCUMENTS = Number(process.env.CORACLE_SCHEMA_DOCUMENTS ?? 1000);
const BATCH = 1000;
const cluster = withCluster();
const dice = new Dice();

const some = (most, make) => Array.from({ length: dice.below(most + 1) }, make);
const text = (letters, length) => Array.from({ length }, () => dice.one([...letters])).join('');
const hex = (length) => text('0123456789abcdefABCDEF', length);
const digits = (below, first = 0) => String(first + dice.below(below - first)).padStart(2, '0');
const maybe = (fields) => (dice.chance(50) ? fields : {});
const word = () => text('abcxyz', 2 + dice.below(4));
const uuid = () => `${hex(8)}-${hex(4)}-${1 + dice.below(8)}${hex(3)}-${dice.one('89ab')}${hex(3)}-${hex(12)}`;
const date = () => `${dice.one([1900, 2000, 2023, 2024])}-${dice.one(['02', digits(13, 1)])}-${digits(30, 22)}`;
const time = () => `${date()}T${digits(24)}:${digits(60)}:${digits(60)}${dice.one(['', '.5', '.123'])}`;
const email = () => `${word()}${dice.one(['', '.', '+', "'", '_'])}${word()}@${word()}.${dice.one(['org', 'co.uk'])}`;

const Topic = z.strictObject({
  name: z.string().min(2).max(5),
  get below() {
    return z.array(Topic).max(2).optional();
  },
});
const topic = (depth) => ({ name: word(), ...(depth > 0 && maybe({ below: some(2, () => topic(depth - 1)) })) });

/** Each schema, with a maker of good documents. The objects are strict, since zod would drop unknown fields. */
const MODELS = {
  users: [
    z.strictObject({
      key: z.uuid(),
      email: z.email(),
      born: z.iso.date().nullable(),
      seen: z.iso.datetime({ offset: true }).optional(),
      age: z.int().min(0).lt(150),
      role: z.enum(['admin', 'guest']),
      handle: z.string().regex(/^(?!x)[a-z][\w-]{1,7}$/),
      host: z.union([z.ipv4(), z.hostname()]).optional(),
      settings: z.record(z.string().startsWith('a'), z.union([z.boolean(), z.number()])),
      address: z.looseObject({ city: z.string().nonempty(), zip: z.string().length(5) }).nullish(),
    }),
    () => ({
      ...{ key: uuid(), email: email(), born: dice.one([date(), null]), age: dice.one([0, 42, 149]) },
      ...{ role: dice.one(['admin', 'guest']), handle: `a${word()}`, settings: maybe({ [`a${word()}`]: true, a: 2.5 }) },
      ...maybe({ seen: time() + dice.one(['Z', '+01:00']) }),
      ...maybe({ host: dice.one([`10.0.${dice.below(256)}.255`, `${word()}.example`]) }),
      ...maybe({ address: { city: word(), zip: text('0189', 5), floor: 3 } }),
    }),
  ],
  orders: [
    z.strictObject({
      created: z.iso.datetime(),
      lines: z.array(z.strictObject({ n: z.int32().positive(), price: z.number().min(0).multipleOf(0.01) })).max(3),
      payment: z.discriminatedUnion('kind', [
        z.strictObject({ kind: z.literal('card'), last: z.string().regex(/^\d{4}$/) }),
        z.strictObject({ kind: z.literal('invoice'), to: z.email(), period: z.iso.duration() }),
      ]),
      place: z.tuple([z.number().min(-90).max(90), z.number()], z.string()),
      note: z.base64().or(z.null()),
      topic: Topic,
    }),
    () => ({
      created: `${time()}Z`,
      lines: some(3, () => ({ n: dice.one([1, 7, 2 ** 31 - 1]), price: dice.below(10000) / 100 })),
      payment: dice.one([
        { kind: 'card', last: text('0189', 4) },
        { kind: 'invoice', to: email(), period: dice.one(['P30D', 'P1Y2M', 'PT1.5S', 'P2W']) },
      ]),
      place: [dice.one([-90, 0.5, 90]), 13.4, ...some(1, word)],
      note: dice.one([null, btoa(word())]),
      topic: topic(2),
    }),
  ],
};

const Topic3 = z3.lazy(() => z3.object({ name: z3.string().max(5), below: z3.array(Topic3).optional() }));
const Degrees3 = z3.number().gt(-90).max(90); // Its second use becomes a reference into the tuple.
const TopicV = v.object({ name: v.pipe(v.string(), v.maxLength(5)), below: v.optional(v.array(v.lazy(() => TopicV))) });

/** The default output of each tool, for the documents of trip(). */
const DRAFT_7 = {
  'zod-to-json-schema': zodToJsonSchema(z3.object({
    place: z3.tuple([Degrees3, Degrees3]).rest(z3.string()),
    pair: z3.tuple([z3.enum(['car', 'boat']), z3.number().int()]),
    code: z3.string().regex(/^[a-z]+$/).nullable(),
    seats: z3.record(z3.union([z3.boolean(), Degrees3])),
    topic: Topic3,
  })),
  valibot: toJsonSchema(v.strictObject({
    place: v.tupleWithRest([v.pipe(v.number(), v.maxValue(90)), v.number()], v.string()),
    pair: v.strictTuple([v.picklist(['car', 'boat']), v.pipe(v.number(), v.integer())]),
    code: v.nullable(v.pipe(v.string(), v.regex(/^[a-z]+$/))),
    seats: v.record(v.string(), v.union([v.boolean(), v.number()])),
    topic: TopicV,
  })),
  typebox: Type.Object({
    place: Type.Array(Type.Union([Type.Number({ maximum: 90 }), Type.String()]), { minItems: 2 }),
    pair: Type.Tuple([Type.Union([Type.Literal('car'), Type.Literal('boat')]), Type.Integer()]),
    code: Type.Union([Type.String({ pattern: '^[a-z]+$' }), Type.Null()]),
    seats: Type.Record(Type.String(), Type.Union([Type.Boolean(), Type.Number()])),
    topic: Type.Recursive((Self) => Type.Object({ name: Type.String(), below: Type.Optional(Type.Array(Self)) })),
  }),
};
const trip = () => ({
  place: [dice.one([0.5, 90]), 90, ...some(1, word)],
  pair: [dice.one(['car', 'boat']), dice.below(9)],
  code: dice.one([word(), null]),
  seats: { [word()]: dice.one([true, 90]) },
  topic: topic(2),
});

/** Returns a value that is nearly this one. */
function nearly(value) {
  if (dice.chance(15)) return dice.one([null, true, 0, 1.5, '', '7', [], {}]);
  if (typeof value === 'number') {
    // The sum is rounded, since zod's multipleOf() forgives the errors of floating point, and a node does not.
    return dice.one([-value, `${value}`, ...[1, -1, 0.5, 0.001].map((step) => Number((value + step).toFixed(3)))]);
  }
  if (typeof value === 'string') {
    const letters = [...value];
    letters.splice(dice.below(letters.length + 1), dice.below(2), ...text('01239axZT.-+@:= \né٣😀', dice.below(2)));
    return letters.join('');
  }
  if (Array.isArray(value)) return dice.one([value.slice(1), [...value, value[0] ?? 0]]);
  return value && typeof value === 'object' ? { ...value, [word()]: 1 } : `${value}`;
}

function change(holder) {
  const field = dice.one(Object.keys(holder));
  const value = holder[field];
  if (typeof value === 'object' && Object.keys(value ?? {}).length > 0 && dice.chance(75)) change(value);
  else if (!Array.isArray(holder) && dice.chance(10)) delete holder[field];
  else holder[field] = nearly(value);
}

const connect = (name) => new Coracle(cluster.leader.url).collection(name);

/** `errorOf` returns the other validator's error for a document, or undefined. */
function compareWith(other, name, schema, make, errorOf) {
  test(`the node agrees with ${other} on ${name}`, async (t) => {
    const collection = connect(name);
    assert.equal((await collection.schema(schema, { strict: false })).warnings, undefined);
    let rejected = 0;
    for (let left = DOCUMENTS; left > 0; left -= BATCH) {
      const documents = Array.from({ length: Math.min(left, BATCH) }, make);
      for (const document of documents) some(2, () => change(document));
      const failures = await collection.addAll(documents).then(() => [], ({ problem }) => problem.failures);
      const byIndex = new Map(failures.map((failure) => [failure.index, failure]));
      for (const [index, document] of documents.entries()) {
        const [ours, theirs] = [byIndex.get(index), errorOf(document)];
        if (ours?.code === (theirs && 'schema_violated')) continue;
        assert.fail(`Seed ${SEED}: ${JSON.stringify(document)}\nThe node: ${ours?.detail}\nTheirs: ${theirs?.message}`);
      }
      rejected += failures.length;
      await collection.drop();
    }
    t.diagnostic(`${rejected} of ${DOCUMENTS} documents were rejected`);
    assert.ok(rejected > DOCUMENTS / 4 && rejected < (DOCUMENTS * 3) / 4);
  });
}

for (const [name, [schema, make]] of Object.entries(MODELS)) {
  compareWith('zod', name, schema, make, (document) => schema.safeParse(document).error);
}
for (const [name, schema] of Object.entries(DRAFT_7)) {
  const validate = new Ajv.default({ strict: false }).compile(schema);
  compareWith('ajv', name, schema, trip, (document) => (validate(document) ? undefined : validate.errors[0]));
}

test("zod's patterns keep their flags, or are refused", async () => {
  const regexes = [/^[-a-c]\x78{1,2}$/i, /^(?<x>[^a-cé])+$/i, /^é\b|^\w$/iu, /^a.[.b]$/s, /^b$/m, /b|x/y, /^A.B$/is, /^B$/im];
  const fields = [
    ...regexes.map((regex) => z.string().regex(regex)),
    z.string().regex(/A/i).regex(/x/i).describe('two').nullable(),
    z.string().includes('b', { position: 2 }),
    z.ipv6(),
    z.cidrv6(),
  ];
  const texts = ['aX', 'BXx', '-x', '_x', 'É', 'Éa', 'ſ', 'a\nb', 'a\nc', 'b', '::1', '::1.2.3.4', '::1.2.3.4/96', ''];
  const collection = connect('flags');
  await collection.schema(z.object({ ...fields }).partial());
  for (const [n, field] of fields.entries()) {
    const taken = await Promise.all(texts.map((each) => collection.add({ [n]: each }).then(Boolean, () => false)));
    assert.deepEqual(texts.filter((_, i) => taken[i]), texts.filter((each) => field.safeParse(each).success));
  }

  const model = z.object({ text: z.string().regex(/^[\u0080-\uffff]+$/) });
  await assert.rejects(connect('emoji').schema(model), { name: 'TypeError', message: /"text" has the pattern.*flag u/ });
  await connect('emoji').add({ text: '😀' });
});

test('a zod schema describes its output, and a converted one stays as it is', async () => {
  const collection = connect('converted');
  const Note = z.object({ text: z.string(), stars: z.number().default(0) });
  await collection.schema(Note, { strict: false });
  await collection.add(Note.parse({ text: 'a', unknown: 1 }));
  const pathOf = (document) => collection.add(document).then(() => 'stored', ({ violation }) => violation.path);
  assert.deepEqual([await pathOf({ text: 'a' }), await pathOf({ text: 'a', stars: 1, txet: 'b' })], ['/stars', '/txet']);
  await collection.schema(z.toJSONSchema(Note, { io: 'input' }));
  assert.equal(await pathOf({ text: 'a', txet: 'b' }), 'stored');
  await assert.rejects(collection.schema(z3.object({})), /does not convert itself/);
});
