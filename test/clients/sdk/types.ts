// A program for tsc, which is never run. Each line after @ts-expect-error is a mistake that the types must catch.

import { z } from 'zod';
import {
  type Collection, Conflict, Coracle, type CoracleError, type Filter, type ListOptions, type Operators, type Patch,
  contains, eq, eqCaseless, exclude, exists, gt, gte, include, increment, isIn, isNull, jsonPatch, lt, ne, notIn, setTo,
  some, trustedFilter,
} from '../../../sdk/js/coracle.js';

interface Ticket {
  subject: string;
  team: string;
  status?: 'open' | 'waiting' | 'closed';
  created?: string;
  tags?: string[];
  replies?: number;
  billed?: number;
  address?: { city: string; zip: string };
}
declare const subject: string, team: string, to: string;
declare function show(what: Ticket | Ticket[]): void;
declare function send(mail: { to: string }): Promise<void>;
declare function run(signal: AbortSignal, token: number): Promise<number>;

const db = new Coracle(['db1:8001', 'db2:8001', 'db3:8001']);
const tickets = db.collection<Ticket>('tickets');
await db.collection('users').index('email', { unique: 'caseless' });
const ticket = await tickets.add({ subject, team });
await tickets.update(ticket.id, (t) => ({ ...t, status: 'closed' }));
await tickets.patch(ticket.id, { tags: include('vip'), replies: increment(1), address: { city: 'Oslo' }, billed: null });
const open = { team, status: isIn(['open', 'waiting']) };
for await (const t of tickets.list(open, { sort: '-created' })) show(t);
await tickets.groups(open, { by: 'created:10', sum: 'billed' });
await tickets.count({ 'address.city': 'Oslo', created: gte(new Date()), $or: [{ team }, { tags: contains('a') }] });
await db.transaction((tx) => {
  tx.add('tickets', ticket);
  tx.patch(tickets, ticket.id, { tags: exclude('vip') });
  tx.patch('counters', 1, { n: increment(1) });
  tx.queue('mail').push({ to });
});
db.queue('mail').work(send, { tries: 5, concurrency: 4 });
if (!(await db.queue('mail').retry('a'))) await db.queue('mail').retryAll();
const result: number = await db.lock('scheduler', { seconds: 30 }, async ({ signal, token }) => run(signal, token));
tickets.live(open, show);
await db.collection('any').patch(result, { n: increment(1), a: { b: 1 } });
await db.collection('any').list({ n: lt(1) }, { sort: '-n' }).toArray();
await tickets.delete(1).catch((error) => error instanceof Conflict && error.code);

// @ts-expect-error
await tickets.add({ subject, team, taem: team });
// @ts-expect-error
await tickets.add({ subject });
// @ts-expect-error
ticket.subjcet;
// @ts-expect-error
(await tickets.get(1)).subject;
// @ts-expect-error
tickets.list({ stauts: 'open' });
// @ts-expect-error
tickets.list({ status: 1 });
// @ts-expect-error
tickets.list({ replies: gt('many') });
// @ts-expect-error
tickets.list({ replies: { greater: 1 } });
// @ts-expect-error
tickets.list({ 'adress.city': 'Oslo' });
// @ts-expect-error
tickets.list({}, { sort: '-craeted' });
// @ts-expect-error
await tickets.groups({}, { by: 'team', sum: 'biled' });
// @ts-expect-error
await tickets.patch(1, { subject: increment(1) });
// @ts-expect-error
await tickets.patch(1, { tags: include(5) });
// @ts-expect-error
await tickets.patch(1, { address: { ctiy: 'Oslo' } });
// @ts-expect-error
await tickets.put(1, ticket, { expires: 5 });
// @ts-expect-error
await db.transaction((tx) => tx.add(tickets, { subject }));
// @ts-expect-error
await db.queue<{ to: string }>('mail').push({ too: to });
// @ts-expect-error
tickets.list({}, { sort: { created: -1 } });
// @ts-expect-error
await tickets.deleteAll({ 'address.zip': lt(null) });
// @ts-expect-error
await tickets.deleteAll({ team }, { offset: 3 });
// @ts-expect-error
await tickets.drop({ team });
// @ts-expect-error
await tickets.addAll([{ subject }]);

const ids: string[] = await tickets.addAll([{ subject, team }], { existing: 'merge' });
await tickets.addAll([{ subject, team }], { by: ['team', 'subject'], existing: 'replace', timestamps: 'keep' });
// @ts-expect-error: the key names fields of the documents
await tickets.addAll([{ subject }], { by: 'subjct', existing: 'merge' });
const { documents, total } = await tickets.page({ id: isIn(new Set(ids)) }, { sort: '-created', limit: 20 });
show(documents.slice(0, total));
const claimed = await tickets.claim({ status: 'open' }, { status: 'waiting' }, { sort: 'created', expiresIn: 60 });
if (claimed) await tickets.delete(claimed.document.id, { ifRevision: claimed.revision });
await tickets.deleteAll({ team }, { q: 'spam', limit: (await tickets.timeLeft(1)) ?? 0 });
for await (const { changes } of tickets.changes({ team }, { since: 0 })) changes.map(({ document: t }) => t && show(t));

// A Date is written, and a string is read.
interface Booking {
  starts: Date;
  ends?: Date | null;
  changes: { at: Date }[];
}
const bookings = db.collection<Booking>('bookings');
const booking = await bookings.add({ starts: new Date(), changes: [{ at: new Date() }] });
const starts: string = booking.starts;
await bookings.update(booking.id, (old) => ({ ...old, ends: new Date(starts) }));
await bookings.patchAll({ starts: lt(new Date()) }, { ends: new Date() });
await db.transaction((tx) => tx.put(bookings, 1, booking));
// @ts-expect-error
booking.starts.getTime();
// @ts-expect-error
booking.changes[0].at.getTime();
// @ts-expect-error
(await db.collection<{ ends?: Date }>('optional').get(1))?.ends?.getTime();
// @ts-expect-error
db.queue<{ at: Date }>('reminders').work(({ at }) => at.getTime());

// Types without a Date stay what they are, also generic and recursive ones.
type Tree = { value: unknown; any: any; children: Tree[] };
export const trees: Collection<Tree> = db.collection<Tree>('trees');
export const load = <T extends object>(name: string): Promise<T | undefined> => db.collection<T>(name).get(1);

// Nested filters, expansions, and reads of one moment.
interface Order {
  user: string;
  total: number;
  paid?: Date;
  scores: number[];
  lines: { product: string; n: number }[];
}
const orders = db.collection<Order>('orders');
const [users, products] = [db.collection<{ name: string }>('users'), db.collection<{ price: number }>('products')];
await orders.count({
  $or: [{ user: eqCaseless('Ada'), paid: isNull() }, { $not: { $and: [{ scores: eq([1, 2]) }] } }],
  lines: some({ product: 'oar', $not: { n: gt(1) } }),
  scores: some(gt(1).lt(5)),
});
const [page, [totals], user] = await db.read((view) => [
  view.page(orders, { total: gt(0) }, { sort: '-total', expand: { user: users, 'lines.*.product': products } }),
  view.groups(orders, {}, { sum: 'total' }),
  view.get(users, 'ada'),
]);
const { document: order, expanded } = page.documents[0];
export const texts: (string | undefined)[] = [order.paid, expanded.user?.name, user?.name];
export const numbers: (number | undefined)[] = [page.total, totals.count, expanded['lines.*.product'][0]?.price];
numbers.push((await db.read((view) => ({ n: view.count('any', { a: 1 }) }))).n);
texts.push((await orders.get(1, { expand: { user: 'users' } }))?.expanded.user?.anything);
for await (const row of orders.list({}, { collation: 'caseless', expand: { user: users } })) texts.push(row.expanded.user?.id);
numbers.push(
  await db.transaction(async (tx) => {
    texts.push((await tx.get(orders, 1))?.paid, (await tx.get<Ticket>('tickets', 1))?.subject);
    texts.push((await tx.list(orders, {}, { expand: { user: users } }))[0].expanded.user?.name);
    return (await tx.list(orders, { user: 'ada' }, { limit: 1 }))[0].total + (await tx.count(orders));
  }),
);
// @ts-expect-error
orders.list({ $not: { $or: [{ totl: 1 }] } });
// @ts-expect-error
orders.list({ lines: some({ prodcut: 'oar' }) });
// @ts-expect-error
orders.list({ scores: eq(['a']) });
// @ts-expect-error
orders.list({ total: some(gt(1)) });
// @ts-expect-error
orders.list({}, { expand: { usr: users } });
// @ts-expect-error
expanded.user.name;
// @ts-expect-error
expanded.user?.price;
// @ts-expect-error
await db.read((view) => [view.count(orders, { totl: 1 })]);
// @ts-expect-error
await db.read(() => [orders.count()]);
// @ts-expect-error
await db.transaction((tx) => tx.list(orders, {}, { sort: 'totl' }));

// ---- Schemas

const fit = await orders.schema(z.object({ total: z.number() }), { dryRun: true });
texts.push(fit.documents[0].id, fit.documents[0].path);
await orders.schema({ type: 'object', required: ['total'] }, { existing: 'keep' });
await orders.schema(z.toJSONSchema(z.object({}), { io: 'input' }));
await orders.schema((await orders.getSchema()) ?? true);
await orders.removeSchema().catch((error) => texts.push((error as CoracleError).violation?.rule));
// @ts-expect-error
orders.schema();
// @ts-expect-error
orders.schema({}, { existing: 'merge' });

export async function patchFromUser(users: Collection<{ name: string; role: 'guest' | 'admin' }>, body: any) {
  await users.patch('ada', { role: setTo('guest') });
  // @ts-expect-error: the name cannot be null
  await users.patch('ada', { name: setTo(null) });
  await users.patch('ada', body);
  await users.patch('ada', jsonPatch([{ op: 'remove', path: '/role' }]));
  // @ts-expect-error: operations need jsonPatch()
  await users.patch('ada', [{ op: 'remove', path: '/role' }]);
  // @ts-expect-error
  increment(undefined);
}

// ---- Arguments that are built apart from their call, with dates and with values that may be undefined

const paidOrders: Filter<Order> = { paid: gte(new Date()), $or: [{ paid: new Date() }, { user: 'ada' }] };
const payment: Patch<Order> = { paid: new Date(), total: numbers[0] };
const byPayment: ListOptions<Order> = { sort: '-paid', limit: numbers[0], q: texts[0] };
const changed: Filter<Booking> = { changes: some({ at: lt(new Date()) }), ends: isIn([new Date()]) };
await orders.page(paidOrders, byPayment);
await orders.patchAll(paidOrders, payment);
await db.transaction((tx) => tx.list(bookings, changed));
const soon: Filter<{ days: Date[] }> = { days: some(lt(new Date())).contains(new Date()) };
await db.collection<{ days: Date[] }>('holidays').count(soon);
await tickets.patch(1, z.object({ subject: z.string(), replies: z.number() }).partial().parse({}));
new Coracle('db1:8001', { token: texts[0] });

// ---- First matches, cursors, windows and ranked search

await orders.declareSearch({ user: 3, 'lines.*.product': 1 }, { language: (await orders.getSearch())?.language ?? 'none' });
await orders.index('user', { collation: 'caseless' });
texts.push((await orders.first({ user: 'ada' }, { sort: '-total' }))?.paid, (await orders.getMany(new Set(ids)))[0]?.paid);
texts.push((await orders.first({}, { expand: { user: users } }))?.expanded.user?.name);
texts.push(await db.transaction(async (tx) => ((await tx.first(orders, {})) ?? (await tx.getMany(orders, ids))[0])?.paid));
const { next } = await orders.paginate({}, { cursor: texts[0], match: texts[1], words: 'typing' });
texts.push((await orders.paginate({}, { cursor: next, expand: { user: users } })).documents[0].expanded.user?.name);
const [hit] = await orders.list({}, { match: 'oar', withScore: true }).toArray();
const [hits] = await db.read((view) => [view.page(orders, {}, { match: 'oar', withScore: true, expand: { user: users } })]);
numbers.push(hit.score, hit.document.total, hits.documents[0].score, hits.documents[0].expanded.user?.name.length);
numbers.push((await orders.explain({}, { by: 'user' })).examined);
numbers.push((await orders.explain({}, { limit: 20, count: false })).examined);
tickets.live({}, show, { window: { sort: '-created', limit: 10 } });
// @ts-expect-error
hit.expanded;
// @ts-expect-error
orders.getMany('ab');
// @ts-expect-error
orders.declareSearch({ usr: 1 });
// @ts-expect-error
orders.deleteAll({ user: 'ada' }, { match: 'oar' });
// @ts-expect-error
db.transaction((tx) => tx.list(orders, {}, { match: 'oar' }));
// @ts-expect-error
tickets.live({}, show, { window: { sort: 'craeted' } });

await db.transaction(async (tx) => {
  const part = await tx.get(tickets, 1, { onlyFields: ['subject', 'address.city'] });
  texts.push(part?.id, part?.subject, part?.address?.city, (await tx.get('any', 1, { onlyFields: 'tax' }))?.tax);
  texts.push((await tx.getMany(tickets, [1], { onlyFields: 'team' }))[0]?.team);
  texts.push((await tx.first(tickets, {}, { sort: 'created', onlyFields: 'team' }))?.team);
  const [row] = await tx.list(orders, {}, { expand: { user: users }, onlyFields: ['total'] });
  numbers.push(row.document.total, row.expanded.user?.name.length);
  // @ts-expect-error
  texts.push(part?.team);
  // @ts-expect-error
  texts.push((await tx.list(tickets, {}, { onlyFields: ['subject'] }))[0].team);
  // @ts-expect-error
  tx.get(tickets, 1, { onlyFields: ['subjcet'] });
  // @ts-expect-error
  tx.list(tickets, {}, { fields: 'team', onlyFields: 'team' });
});
// @ts-expect-error
tickets.list({}, { onlyFields: 'team' });

// $not is always an operator, whatever the fields are called.
const files = db.collection<{ exists: boolean; prefix: string; $not: number }>('files');
await files.count({ $not: { exists: false, prefix: 'Dr' }, '/$not': gt(1) });
// @ts-expect-error: $not takes a filter
await files.count({ $not: gt(1) });

// The calls for one document take a filter.
await tickets.get(1, { where: { team } });
await tickets.update(1, (old) => old, { where: { team: isIn([team]) } });
await db.read((view) => [view.get(tickets, 1, { where: { team } })]);
await db.transaction(async (tx) => {
  texts.push((await tx.get(tickets, 1, { where: { team } }))?.subject);
  tx.patch(tickets, 1, { subject }, { where: { team } });
  tx.delete('tickets', 1, { where: { team } });
  // @ts-expect-error
  tx.delete(tickets, 1, { where: { taem: team } });
  // @ts-expect-error
  tx.get(tickets, 1, { where: { taem: team } });
});
// @ts-expect-error
await tickets.delete(1, { where: { taem: team } });
const owned = db.collection('owned', { model: z.object({ owner: z.string(), n: z.number().default(0) }) });
await owned.get(1, { where: { owner: team } });
await owned.delete(1, { where: { owner: team } });
await db.transaction((tx) => tx.put(owned, 1, { owner: team }, { where: { owner: team, n: 0 } }));
// @ts-expect-error
await owned.get(1, { where: { onwer: team } });

// ---- Only functions are operators, and null is no value

const anything = db.collection('any');
let range: Operators<number> = gte(10);
range = range.lt(20);
await orders.count({ total: range, scores: some({ $or: [gt(5), lt(1)] }), paid: exists(false) });
await orders.count({ ...trustedFilter(JSON.parse(texts[0]!)), user: 'ada' });
await anything.count({ a: eq({ b: null }), $or: [{ c: some({ d: 1 }) }, { $not: { é: 1 } }] });
await anything.count({ [texts[0]!]: range });
// @ts-expect-error
orders.count({ total: { gt: 1 } });
// @ts-expect-error
orders.count({ paid: null });
// @ts-expect-error
orders.count({ lines: some({ product: 'oar', prodcut: 'oar' }) });
// @ts-expect-error
orders.count({ scores: some({ gt: 1 }) });
// @ts-expect-error
anything.count({ token: { ne: '' } });
// @ts-expect-error
anything.count({ $or: [{ $not: { token: null } }] });
// @ts-expect-error
anything.count({ tags: ['a'] });
// @ts-expect-error
anything.get(1, { where: { owner: { ne: '' } } });
// @ts-expect-error
anything.groups({}, { by: 'a', having: { count: { gt: 1 } } });
// @ts-expect-error
anything.count({ $has: { many: 'lines', by: 'orderId', filter: { n: { gt: 1 } } } });
// @ts-expect-error
anything.list({}, { join: { lines: { many: 'lines', by: 'orderId', filter: { n: { gt: 1 } } } } });
// @ts-expect-error
db.transaction((tx) => tx.deleteAll('any', { n: { gt: 1 } }));
// @ts-expect-error
ne(null);
// @ts-expect-error
notIn(['a', undefined]);
// @ts-expect-error
isNull(false);
