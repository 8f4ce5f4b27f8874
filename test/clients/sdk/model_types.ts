// The types of collections with a model. tsc checks this file, and nothing runs it.

import { z } from 'zod';
import {
  Coracle, contains, createdAt, eq, exists, gt, include, increment, isIn, isNotNull, isNull, jsonSchema, lt, ne, setTo,
  some, updatedAt,
} from '../../../sdk/js/coracle.js';
import type { CollectionOf, DocumentOf, DraftOf, ModelFilter, Numeric, Transaction } from '../../../sdk/js/coracle.js';

type IsSame<A, B> = 0 extends 1 & A ? false : [A, B] extends [B, A] ? true : false;
declare function typeOf<A>(value: A): { is<B>(...differs: IsSame<A, B> extends true ? [] : [A]): void };

const Order = z.object({
  user: z.string(),
  status: z.enum(['open', 'paid']).default('open'),
  rank: z.literal([1, 2]).optional(),
  total: z.number().default(0),
  due: z.iso.datetime().optional(),
  sent: z.coerce.date().nullable(),
  address: z.object({ city: z.string(), country: z.enum(['de', 'fr']).default('de') }).optional(),
  lines: z.array(z.object({ sku: z.string(), n: z.int().default(1) })).default([]),
  flags: z.array(z.enum(['gift', 'rush'])).default([]),
  extra: z.record(z.string(), z.json()).default({}),
  created: createdAt(z.date()),
  updated: updatedAt(z.iso.datetime().nullable()),
});
const Topic = z.object({
  id: z.int(),
  at: z.date(),
  get below() {
    return z.array(Topic).optional();
  },
});
const Payment = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('card'), last: z.string() }),
  z.object({ kind: z.literal('bill'), due: z.date() }),
]);

const db = new Coracle('db1:8001');
const orders: CollectionOf<typeof Order> = db.collection('orders', { model: Order });
const users = db.collection('users', { model: z.looseObject({ born: z.date() }) });
const topics = db.collection('topics', { model: Topic });
const payments = db.collection('payments', { model: Payment });
const Mail = z.object({ at: z.date(), copies: z.int().default(1) });
const mail = db.queue('mail', { model: Mail });
const now = new Date();

const Note = z.object({ created: createdAt(z.date().optional()), updated: updatedAt(z.date()).describe('').nullable() });

export async function timestamps(note: DocumentOf<typeof Note>) {
  typeOf([note.created, note.updated] as const).is<readonly [Date | undefined, Date | null]>();
  typeOf(Order.parse({}).created).is<Date | undefined>();
  await orders.add(Order.parse({}));
  await orders.update('a', (old) => Order.parse(old));
}

export async function writes() {
  await orders.schema(jsonSchema(Order), { table: true, existing: 'fill' });
  const draft: DraftOf<typeof Order> = { user: 'ada' };
  const order = await orders.add(draft);
  typeOf(order).is<DocumentOf<typeof Order>>();
  typeOf([order.id, order.created, order.updated, order.sent] as const).is<readonly [string, Date, string | null, Date | null]>();
  await orders.put('a', { user: 'ada', due: now, address: { city: 'Kiel' }, lines: [{ sku: 'oar' }], extra: { a: [1] } });
  await orders.update('a', (old) => ({ ...old, total: old.created.getTime() }));
  await orders.patch('a', { total: increment(1), flags: include('gift'), due: now, sent: null, address: { country: 'fr' } });
  await orders.patchAll({ status: 'open' }, { status: 'paid', sent: setTo(null) });
  await users.add({ born: now, other: 1 });
  typeOf((await topics.add({ id: 1, at: now, below: [{ id: 2, at: now }] })).id).is<number>();
  const payment = await payments.add({ kind: 'bill', due: now });
  if (payment.kind === 'bill') typeOf(payment.due).is<Date>();
  mail.work((data) => typeOf(data).is<{ at: Date; copies: number }>());
  await mail.push({ at: now });
  // @ts-expect-error
  await orders.add({});
  // @ts-expect-error
  await orders.add({ user: 'ada', stauts: 'paid' });
  // @ts-expect-error
  await orders.add({ user: now });
  // @ts-expect-error
  await orders.add({ user: 'ada', sent: 5 });
  // @ts-expect-error
  await orders.patch('a', { status: 'payed' });
  // @ts-expect-error
  await orders.patch('a', { flags: include('gfit') });
  // @ts-expect-error
  await payments.add({ kind: 'bill', last: '1234' });
  // @ts-expect-error
  await mail.push({});
  // @ts-expect-error
  createdAt(z.number());
}

export async function filters() {
  const filter: ModelFilter<DocumentOf<typeof Order>> = { status: isIn(['open']), created: gt(now), due: lt(now) };
  await orders.count({ ...filter, 'address.country': 'de', 'lines.*.n': gt(1), 'lines.0.sku': 'oar', 'extra.a.b': 1 });
  await orders.count({ $or: [{ sent: isNull() }, { flags: contains('gift') }], lines: some({ n: 2 }), '/user': 'a' });
  await topics.count({ 'below.*.below.*.below.*.at': now, 'below.below.at': now });
  await orders.count({ 'lines.n': gt(1), due: isNull(), user: isNotNull() });
  // @ts-expect-error: a sort does not look into arrays
  orders.list({}, { sort: 'lines.n' });
  // @ts-expect-error: it is a number
  await orders.count({ 'lines.n': 'two' });
  await payments.count({ kind: 'bill', due: lt(now) });
  await users.count({ other: 1 });
  await orders.index(['address.city', 'created']);
  // @ts-expect-error
  await orders.deleteAll({ status: ne('payed') });
  // @ts-expect-error
  await orders.count({ $or: [{ status: isIn(['payed']) }] });
  // @ts-expect-error
  await orders.count({ rank: 3 });
  // @ts-expect-error
  await orders.count({ 'address.ctiy': 'Kiel' });
  // @ts-expect-error
  await orders.count({ 'address.country': 'dd' });
  // @ts-expect-error
  await orders.count({ 'lines.skew': 'oar' });
  // @ts-expect-error
  await orders.count({ 'lines.*.n': 'two' });
  // @ts-expect-error
  await orders.count({ lines: some({ skew: 'oar' }) });
  // @ts-expect-error
  await orders.count({ flags: contains('gfit') });
  // @ts-expect-error
  orders.list({}, { sort: '-address.ctiy' });
  // @ts-expect-error
  orders.list({}, { fields: ['address.ctiy'] });
  // @ts-expect-error
  orders.live({}, () => {}, { window: { sort: 'craeted' } });
  // @ts-expect-error
  await orders.index('address.ctiy');
}

export async function results() {
  const [part] = await orders.list({}, { fields: ['total', 'lines.*.n'], sort: '-address.city' }).toArray();
  typeOf(part).is<{ total: number; lines: { n: number }[] }>();
  typeOf(await orders.first({})).is<DocumentOf<typeof Order> | undefined>();
  const [row] = (await orders.page({}, { expand: { user: users }, match: 'oar', withScore: true })).documents;
  typeOf([row.score, row.document.created, row.expanded.user!.born] as const).is<readonly [number, Date, Date]>();
  typeOf((await db.collection('notes').get('a', { expand: { by: users } }))!.expanded.by!.born).is<Date>();
  orders.live({}, (shown) => typeOf(shown).is<{ created: Date }[]>(), { fields: 'created' });
  for await (const { changes } of orders.changes()) typeOf(changes[0].document!.created).is<Date>();
  const [group] = await orders.groups({}, { by: ['status', 'created:7'], sum: 'total', max: 'created', sort: '-sum.total' });
  typeOf(group.group).is<{ status: 'open' | 'paid'; created: string }>();
  typeOf(group.sum).is<{ total: Numeric }>();
  typeOf(group.max).is<{ created: Date | null }>();
  const [day] = await orders.groups({}, { by: 'created', buckets: { every: 'day', timeZone: 'UTC', from: now, to: now } });
  typeOf(day.group.created).is<string | undefined>();
  // @ts-expect-error
  group.avg;
  // @ts-expect-error
  await orders.groups({}, { sum: 'user' });
  // @ts-expect-error
  await orders.groups({}, { by: 'status', sort: 'sum.total' });
  // @ts-expect-error
  await orders.groups({}, { by: 'status', summ: 'total' });
  // @ts-expect-error
  await orders.get('a', { expand: { usre: users } });
}

export async function together(tx: Transaction, anything: any) {
  typeOf(tx.add(orders, { user: 'ada' })).is<string>();
  tx.put(orders, 'a', { user: 'ada', due: now });
  tx.patch(orders, 'a', { total: increment(1) });
  tx.delete(orders, 'a');
  tx.queue('mail', { model: Mail }).push({ at: now });
  typeOf((await tx.get(orders, 'a'))!.created).is<Date>();
  typeOf(await tx.getMany(orders, ['a'], { onlyFields: 'total' })).is<({ id: string; total: number } | undefined)[]>();
  typeOf(await tx.list(orders, { status: 'open' }, { fields: 'created' })).is<{ created: Date }[]>();
  typeOf((await tx.groups(orders, {}, { by: 'flags' }))[0].group).is<{ flags: 'gift' | 'rush' | undefined }>();
  await tx.patchAll(orders, { status: 'open' }, { status: 'paid' });
  const [one, page] = await db.read((view) => [view.get(orders, 'a'), view.page(orders, {}, { fields: 'total' })]);
  typeOf(one!.created).is<Date>();
  typeOf(page.documents).is<{ total: number }[]>();
  (await tx.get(anything, 'a'))!.whatever;
  tx.add(anything, { whatever: 1 });
  // @ts-expect-error
  tx.add(orders, {});
  // @ts-expect-error
  tx.patch(orders, 'a', { status: 'payed' });
  // @ts-expect-error
  await tx.deleteAll(orders, { status: ne('payed') });
  // @ts-expect-error
  await tx.first(orders, { 'address.ctiy': 'Kiel' });
  // @ts-expect-error
  tx.queue('mail', { model: Mail }).push({});
  // @ts-expect-error
  await db.read((view) => [view.count(orders, { status: 'payed' })]);
}

// $not is always an operator, whatever the fields are called.
const files = db.collection('files', { model: z.object({ exists: z.boolean(), $not: z.number() }) });
await files.count({ $not: { exists: false }, '/$not': gt(1) });
// @ts-expect-error: $not takes a filter
await files.count({ $not: gt(1) });

// ---- Only functions are operators, and null is no value

await orders.count({ lines: some({ $or: [{ sku: 'oar' }, { n: gt(1).lt(5) }] }), flags: some({ $not: eq('gift') }) });
await orders.count({ flags: eq(['gift']), status: ne('open').ne('paid'), sent: exists().isNull() });
await users.count({ other: gt(1), $or: [{ more: 1 }] });
// @ts-expect-error
await orders.count({ 'lines.n': { gt: 1 } });
// @ts-expect-error
await orders.count({ lines: some({ n: { gt: 1 } }) });
// @ts-expect-error
await orders.count({ 'extra.a': { gt: 1 } });
// @ts-expect-error: nor in a model that takes any field
await users.count({ other: { gt: 1 } });
// @ts-expect-error
await orders.count({ sent: null });
// @ts-expect-error: each operand of a chain is checked
await orders.count({ status: ne('payed').ne('open') });
// @ts-expect-error: each field of an element is checked
await orders.count({ lines: some({ sku: 'oar', $or: [{ n: 1, skew: 'oar' }] }) });
// @ts-expect-error
await orders.count({ flags: some(eq('gfit')) });
// @ts-expect-error
await orders.count({ flags: eq(['gfit']) });
// @ts-expect-error
await orders.patch('a', { user: ne('a') });
