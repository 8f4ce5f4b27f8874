// Goal: a write through a zod model obeys it. Each call throws and has written nothing, or the stored document reads
// back as the returned one, fits the model, has the values that were meant, and keeps the fields that the model does not
// know.
//
// Method: a seed draws models, documents and patches. Each model has a twin that describes its output, without
// transforms and catch(). zod's own parse() with the twin says which writes must succeed, and what they must store.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Coracle, include, increment } from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';
import { Dice, SEED } from '../lib/random.js';
import { z } from '../lib/zod.js';

const MODELS = Number(process.env.CORACLE_RANDOM_MODELS ?? 40);
const cluster = withCluster(['--nodes=1']);
const day = (n) => new Date(Date.UTC(2027, 0, n));
const kinds = () => [z.object({ kind: z.literal('a'), n: z.int().max(5) }), z.object({ kind: z.literal('b'), n: z.int() })];

/** Each has a schema, values of which the first fits, and the schema's twin if that differs. */
const PLAIN_FIELDS = [
  [z.string(), ['a', ' B ', 5]],
  [z.int(), [1, 7, 1.5]],
  [z.int(), [Number.MAX_SAFE_INTEGER, 7, 2 ** 53]],
  [z.string().nullable().default('none'), ['a', null, 5]],
  [z.date(), [day(1), day(9), 'soon']],
  [z.enum(['open', 'done']), ['open', 'done', 'opne']],
  [z.array(z.string()), [['a'], [], [1]]],
  [z.string().transform((text) => text.length).pipe(z.int()), [3, 4, 'abc'], z.int()],
  [z.int().catch(0), [1, 2, 'x'], z.int().default(0)],
  [z.coerce.number(), [1, 2.5, '3'], z.number()],
];
const FIELDS_WITH_RULES = [
  [z.string().trim().toLowerCase().min(2), ['ab', ' CD ', ' e ']],
  [z.string().trim().pipe(z.email()), ['a@example.org', ' b@example.org', 'b']],
  [z.int().min(0).max(9), [5, 9, 0, -1]],
  [z.int().refine((n) => n % 2 === 0), [2, 4, 3]],
  [z.number().overwrite(Math.round), [1, 2.4, 'x']],
  [z.date().min(day(3)), [day(3), day(9), day(1)]],
  [z.array(z.string().toUpperCase()).max(2), [['A'], ['a', 'b'], ['a', 'b', 'c']]],
  [z.number().transform((euros) => euros * 100).pipe(z.int().max(900)), [100, 900, 1000], z.int().max(900)],
  [z.email().transform((text) => text.toLowerCase()), ['a@example.org', 'b@example.org', 'b', 5], z.email()],
  [z.int().min(0).transform(Math.abs).pipe(z.int()), [1, 7, -1], z.int().min(0)],
  [z.union([z.literal(0), z.string().trim().max(1)]), [0, ' a ', 'ab']],
];

/** Returns `{ model, twin, draw }`, and for an object also `fields`. `draw(risk)` makes a value. */
function drawField(dice, hasRules, depth) {
  let field;
  if (depth < 2 && dice.chance(20)) {
    field = drawObject(dice, hasRules, depth + 1);
  } else if (depth < 2 && dice.chance(15)) {
    const { model, twin, draw } = drawObject(dice, hasRules, 2);
    field = { model: z.array(model), twin: z.array(twin), draw: (risk) => [draw(risk), draw(risk)] };
  } else if (hasRules && dice.chance(8)) {
    const draw = (risk) => ({ kind: dice.one(['a', 'b']), n: dice.chance(risk) ? 9 : 1 });
    const twin = z.discriminatedUnion('kind', kinds().map((option) => option.loose()));
    return { model: z.discriminatedUnion('kind', kinds()), twin, draw };
  } else {
    const [model, values, twin = model] = dice.one(hasRules && dice.chance(70) ? FIELDS_WITH_RULES : PLAIN_FIELDS);
    field = { model, twin, draw: (risk) => (dice.chance(risk) ? dice.one(values) : values[0]) };
    if (twin === model && dice.chance(25)) {
      return { ...field, model: model.default(values[0]), twin: twin.default(values[0]), isOptional: true };
    }
  }
  if (field.model.def.type === 'catch' || !dice.chance(25)) return field;
  return { ...field, model: field.model.optional(), twin: field.twin.optional(), isOptional: true };
}

function drawObject(dice, hasRules, depth) {
  const fields = Object.fromEntries(Array.from({ length: 1 + dice.below(3) }, (_, i) => [`f${i}`, drawField(dice, hasRules, depth)]));
  const isRange = hasRules && dice.chance(40);
  for (const [name, values] of isRange ? Object.entries({ low: [1, 2, 9], high: [5, 6, 0] }) : []) {
    fields[name] = { model: z.int(), twin: z.int(), draw: (risk) => (dice.chance(risk) ? dice.one(values) : values[0]) };
  }
  const make = (object, side) => {
    const schema = object(Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, field[side]])));
    return isRange ? schema.refine(({ low, high }) => low <= high) : schema;
  };
  const draw = (risk) => {
    const given = Object.entries(fields).filter(([, { isOptional }]) => !dice.chance(isOptional ? 30 : risk / 10));
    return Object.fromEntries(given.map(([name, field]) => [name, field.draw(risk)]));
  };
  return { model: make(z.object, 'model'), twin: make(z.looseObject, 'twin'), draw, fields };
}

const isObject = (value) => value?.constructor === Object;
const asJson = (value) => JSON.parse(JSON.stringify(value));

/** Returns a copy in which some objects have a field that no model knows. */
function withHidden(dice, value) {
  if (Array.isArray(value)) return value.map((element) => withHidden(dice, element));
  if (!isObject(value)) return value;
  const inner = Object.entries(value).map(([name, each]) => [name, withHidden(dice, each)]);
  return Object.fromEntries(dice.chance(50) ? [...inner, ['hidden', dice.below(1e6)]] : inner);
}

const withoutHidden = (value) => JSON.parse(JSON.stringify(value, (name, each) => (name === 'hidden' ? undefined : each)));

/** Returns the hidden values of the objects of `before` that are still there in `after`. */
function hiddenValues(before, after, path = '') {
  if (typeof before !== 'object' || typeof after !== 'object' || !before || !after) return [];
  const inner = Object.keys(before).flatMap((name) => hiddenValues(before[name], after[name], `${path}/${name}`));
  return 'hidden' in before ? [`${path.replace(/\d+(?=\/|$)(?<=\/\d+)/g, '*')}=${before.hidden}`, ...inner] : inner;
}

/** Returns a patch, and the document that it makes of `stored`. */
function drawPatch(dice, { fields }, stored = {}, allowsChanges = true) {
  const [patch, result] = [{}, { ...stored }];
  for (const [name, field] of Object.entries(fields).filter((_, i) => i === 0 || dice.chance(40))) {
    const old = stored[name];
    if (field.twin.safeParse(null).success && dice.chance(50)) {
      patch[name] = result[name] = null;
    } else if (dice.chance(10) && !field.twin.safeParse(null).success) {
      patch[name] = null;
      delete result[name];
    } else if (field.fields) {
      [patch[name], result[name]] = drawPatch(dice, field, old, allowsChanges);
    } else if (allowsChanges && typeof old === 'number' && dice.chance(50)) {
      const amount = dice.one(old < 2 ** 52 ? [1, 2, -6, 0.5] : [1, -6]);
      [patch[name], result[name]] = [increment(amount), old + amount];
    } else if (allowsChanges && typeof old?.[0] === 'string' && Array.isArray(old)) {
      [patch[name], result[name]] = [include('z'), [...old, 'z']];
    } else {
      patch[name] = field.draw(40);
      result[name] = isObject(old) ? { ...old, ...patch[name] } : patch[name];
    }
  }
  return [patch, result];
}

const inTransaction = (write) => async (items, id, given, db) => {
  await db.transaction((tx) => write(tx, items, id, given));
};
const ADDS = {
  add: (items, id, given) => items.add({ id, ...given }),
  addAll: async (items, id, given) => void (await items.addAll([{ id, ...given }])),
  put: (items, id, given) => items.put(id, given),
  upsert: (items, id, create) => items.upsert({ id }, { create, update: {} }),
  txAdd: inTransaction((tx, items, id, given) => tx.add(items, { id, ...given })),
  txInsert: (items, id, given, db) => db.transaction((tx) => tx.insert(items, { id, ...given })),
  txUpsert: (items, id, create, db) => db.transaction((tx) => tx.upsert(items, { id }, { create })),
};
const REPLACES = {
  put: ADDS.put,
  update: (items, id, given) => items.update(id, () => given),
  addAll: async (items, id, given) => void (await items.addAll([{ id, ...given }], { existing: 'replace' })),
  txPut: inTransaction((tx, items, id, given) => tx.put(items, id, given)),
};
const PATCHES = {
  patch: (items, id, patch) => items.patch(id, patch),
  patchAll: async (items, id, patch) => void (await items.patchAll({ id }, patch)),
  claim: async (items, id, patch) => (await items.claim({ id }, patch)).document,
  upsert: (items, id, update) => items.upsert({ id }, { create: {}, update }),
  merge: async (items, id, patch) => void (await items.addAll([{ id, ...patch }], { existing: 'merge' })),
  txPatch: inTransaction((tx, items, id, patch) => tx.patch(items, id, patch)),
  txPatchAll: inTransaction((tx, items, id, patch) => tx.patchAll(items, { id }, patch)),
  txUpsert: (items, id, update, db) => db.transaction((tx) => tx.upsert(items, { id }, { create: {}, update })),
};
const CREATES = {
  patch: (items, id, patch) => items.patch(id, patch, { create: true }),
  merge: PATCHES.merge,
  txPatch: inTransaction((tx, items, id, patch) => tx.patch(items, id, patch, { create: true })),
};

test(`random models obey each write (seed ${SEED})`, async (t) => {
  const db = new Coracle(cluster.leader.url);
  const counts = { stored: 0, unfit: 0, ambiguous: 0, hidden: 0 };

  async function tryModel(number) {
    const dice = new Dice(SEED * 1e5 + number);
    const hasRules = number % 4 > 0;
    const drawn = drawObject(dice, hasRules, 0);
    const model = hasRules ? drawn.model.refine(() => true) : drawn.model;
    // Every second model has no rule for the whole document, so that patches can be checked without a read.
    const isWhole = number % 2 === 1;
    const [items, raw] = [db.collection(`m${number}`, { model: isWhole ? model : drawn.model }), db.collection(`m${number}`)];

    for (const [kind, calls] of Object.entries({ ADDS, REPLACES, PATCHES, CREATES })) {
      for (const [name, call] of Object.entries(calls)) {
        const id = `${kind}-${name}`;
        const isPatch = kind === 'PATCHES' || kind === 'CREATES';
        const old = ['REPLACES', 'PATCHES'].includes(kind) ? withHidden(dice, drawn.twin.parse(drawn.draw(0))) : undefined;
        const before = old && (await raw.put(id, old));
        const [given, meant = given] = isPatch ? drawPatch(dice, drawn, old, name !== 'merge') : [drawn.draw(25)];
        const expected = drawn.twin.safeParse(meant);
        const context = `model ${number}, ${id}: ${JSON.stringify({ before, given })}`;

        let returned;
        try {
          returned = await call(items, id, given, db);
        } catch (error) {
          assert.deepEqual(await raw.get(id), before, context);
          const isAmbiguous = /would lose|would lack a normalization/.test(error.message);
          const isUnfit = error.violation || /increment_out_of_range/.test(JSON.stringify(error.problem));
          assert.ok(isAmbiguous || (isUnfit && !expected.success), `${context}: ${error.stack}`);
          counts[isAmbiguous ? 'ambiguous' : 'unfit']++;
          continue;
        }

        const stored = await items.get(id);
        counts.stored++;
        assert.ok(expected.success, `${context} has stored ${JSON.stringify(stored)}`);
        if (returned) assert.deepEqual(returned, stored, context);
        // A patch fills no default, so only the parsed documents are equal. But parse() must change no stored value.
        const parsed = drawn.twin.parse(stored);
        const isFilled = !isPatch || (kind === 'CREATES' && name === 'merge');
        assert.deepEqual(withoutHidden(isFilled ? stored : parsed), withoutHidden({ ...expected.data, id }), context);
        assertContains(asJson(parsed), asJson(stored), context);

        const keepsHidden = kind === 'REPLACES' && (isWhole || name === 'update');
        const keepsInArrays = kind === 'PATCHES' && hasRules && isWhole;
        const hidden = keepsHidden || keepsInArrays ? hiddenValues(before, stored) : isPatch ? hiddenValues(meant, meant) : [];
        assert.deepEqual(hidden.filter((each) => !hiddenValues(stored, stored).includes(each)), [], context);
        counts.hidden += hidden.length;
      }
    }
  }

  for (let first = 0; first < MODELS; first += 10) {
    await Promise.all(Array.from({ length: 10 }, (_, i) => tryModel(first + i)));
  }
  t.diagnostic(JSON.stringify(counts));
  assert.ok(counts.stored > 5 * MODELS && counts.unfit > 2 * MODELS && counts.hidden > MODELS, JSON.stringify(counts));
});

function assertContains(whole, part, context) {
  if (typeof part !== 'object' || part === null) return assert.equal(whole, part, context);
  for (const name of Object.keys(part)) assertContains(whole[name], part[name], context);
}
