// The types of reports: totals of children, computed fields, `having`, and comparisons of two fields. tsc checks this
// file, and nothing runs it.

import { z } from 'zod';
import { Coracle, compute, gt, gtField, gteField, isNull, lt, ltField } from '../../../sdk/js/coracle.js';
import type { Collection, Filter, Numeric } from '../../../sdk/js/coracle.js';

type IsSame<A, B> = 0 extends 1 & A ? false : [A, B] extends [B, A] ? true : false;
declare function typeOf<A>(value: A): { is<B>(...differs: IsSame<A, B> extends true ? [] : [A]): void };

const db = new Coracle('a:1');
const nations = db.collection('nations', { model: z.object({ name: z.string() }) });
const customers = db.collection('customers', { model: z.object({ name: z.string(), nationId: z.string(), since: z.date() }) });
const invoices = db.collection('invoices', {
  model: z.object({ customerId: z.string(), total: z.number(), paid: z.number(), due: z.date(), note: z.string() }),
});
const notes = db.collection<{ invoiceId: string; words: number; read: number }>('notes');

const customer = { one: customers, by: 'customerId', join: { nation: { one: nations, by: 'nationId' } } } as const;
const invoice = { one: invoices, by: 'invoiceId' } as const;
const owed = { minus: ['total', 'paid'] } as const;

// ---- Totals of children

const [best] = await customers.list({ billed: gt(100), last: lt(new Date()) }, {
  join: {
    billed: { sum: invoices, by: 'customerId', of: 'total', filter: { paid: ltField('total') } },
    open: { sum: invoices, by: 'customerId', of: { minus: ['total', 'paid'] } },
    usual: { avg: invoices, by: 'customerId', of: 'total' },
    last: { max: invoices, by: 'customerId', of: 'due' },
  },
  sort: ['-billed', 'name'],
  fields: 'name',
}).toArray();
typeOf(best).is<{ name: string; billed: Numeric; open: Numeric; usual: number | null; last: Date | null }>();
// @ts-expect-error
customers.list({}, { join: { billed: { sum: invoices, by: 'customerId', of: 'totl' } } });
// @ts-expect-error
customers.list({}, { join: { billed: { sum: invoices, by: 'customerId', of: 'note' } } });
// @ts-expect-error
customers.list({}, { join: { billed: { sum: invoices, by: 'customerId' } } });
// @ts-expect-error
customers.list({}, { join: { billed: { sum: invoices, by: 'customerId', of: 'total', limit: 1 } } });

// ---- Paths into joins

invoices.paginate({ $or: [{ 'customer.nation.name': 'Peru' }, { customer: isNull() }] }, { join: { customer }, sort: '-customer.name' });
invoices.count({ 'customer.since': gtField('due') }, { join: { customer } });
invoices.explain({ 'customer.name': 'Ada' }, { join: { customer }, sort: 'customer.name' });
invoices.list({ 'customer.any.thing': 1 }, { join: { customer: { one: 'customers', by: 'customerId' } }, sort: 'customer.x' });
// @ts-expect-error
invoices.list({ 'customer.nation.nme': 'Peru' }, { join: { customer } });
// @ts-expect-error
invoices.list({ 'customer.name': 7 }, { join: { customer } });
// @ts-expect-error
invoices.list({}, { join: { customer }, sort: 'customer.nme' });
// @ts-expect-error
invoices.list({}, { sort: 'customer.name' });
// @ts-expect-error: the cursor would show a field that the join leaves out
invoices.list({}, { join: { customer: { ...customer, fields: 'name' } }, sort: 'customer.since' });
// @ts-expect-error
customers.list({ 'all.total': 1 }, { join: { all: { many: invoices, by: 'customerId' } } });

// ---- Computed fields

const [open] = await invoices.list({ owed: gt(0) }, { compute: { owed, twice: { times: [2, 'owed'] } }, sort: '-twice', fields: 'due' }).toArray();
typeOf(open).is<{ due: Date; owed: Numeric | null; twice: Numeric | null }>();
typeOf((await invoices.get('a', { compute: { owed }, join: { customer } }))!.owed).is<Numeric | null>();
const widened = { plus: ['total', { ifNull: ['paid', 0] }] };
invoices.first({}, { compute: { widened } });
customers.page({}, { join: { n: { count: invoices, by: 'customerId' } }, compute: { more: { plus: ['n', 1n] } }, sort: 'more' });
// @ts-expect-error
invoices.list({}, { compute: { owed: { minus: ['total', { ifNull: ['pid', 0] }] } } });
// @ts-expect-error
invoices.list({}, { compute: { owed: { minus: ['total', 'note'] } } });
// @ts-expect-error
invoices.list({}, { compute: { owed: { divide: ['total', 2] } } });
// @ts-expect-error
invoices.list({ owd: 1 }, { compute: { owed } });
// @ts-expect-error
invoices.live({}, () => {}, { compute: { owed } });
// @ts-expect-error
invoices.deleteAll({ paid: 0 }, { join: { customer } });

// ---- if and round

const late = { if: [{ due: lt(new Date()) }, { round: [owed, 2] }, null] } as const;
typeOf((await invoices.first({}, { compute: { late } }))!.late).is<Numeric | null>();
invoices.list({}, { join: { customer }, compute: { owed, big: { if: [{ owed: gt(9), 'customer.name': 'Ada' }, 1, 0] } } });
customers.list({}, { join: { late: { sum: invoices, by: 'customerId', of: late } } });
const widenedIf = { if: [{ paid: gt(0) }, 'total', 0] };
invoices.list({}, { compute: { widenedIf } });
db.collection('any').list({}, { compute: { late } });
notes.list({}, { compute: { long: { if: [{ words: gt(99) }, 1, 0] } } });
// @ts-expect-error
invoices.list({}, { compute: { late: { if: [{ du: lt(new Date()) }, 1, 0] } } });
// @ts-expect-error
invoices.list({}, { compute: { late: { if: [{ paid: { gt: 0 } }, 1, 0] } } });
// @ts-expect-error
invoices.list({}, { compute: { late: { if: [{ paid: null }, 1, 0] } } });
// @ts-expect-error
invoices.list({}, { compute: { late: { if: [{ paid: 0 }, 'note', 0] } } });
// @ts-expect-error
invoices.list({}, { compute: { late: { if: [{ paid: 0 }, 1] } } });
// @ts-expect-error
invoices.list({}, { compute: { late: { if: [{ $has: { one: customers, by: 'customerId' } }, 1, 0] } } });
// @ts-expect-error
invoices.list({}, { compute: { near: { round: ['totl', 2] } } });

// ---- Changes

invoices.patch('a', { total: compute({ round: [{ times: ['total', 1.1] }, 2] }), paid: compute(late) });
notes.patchAll({ $has: { one: invoices, by: 'invoiceId' } }, { read: compute('words') });
customers.deleteAll({ $not: { $has: { many: invoices, by: 'customerId' } } });
// @ts-expect-error
invoices.patch('a', { note: compute('total') });
// @ts-expect-error
invoices.patch('a', { total: compute({ divide: ['total', 2] }) });
// @ts-expect-error
invoices.patch('a', { total: { times: ['total', 2] } });
// @ts-expect-error
customers.deleteAll({ $not: { $has: { many: invoices, by: 'customerid' } } });
// @ts-expect-error
invoices.patchAll({ $has: { one: customers, by: 'customerId', filter: { nme: 'Ada' } } }, { paid: 0 });

// ---- Distinct counts, and nulls

const [day] = await invoices.groups({}, {
  by: 'due', countDistinct: 'customerId', sort: '-countDistinct.customerId', having: { 'countDistinct.customerId': gt(1) },
  nulls: 'last',
});
typeOf(day!.countDistinct).is<{ customerId: number }>();
typeOf((await notes.groups({}, { countDistinct: 'invoiceId' }))[0]!.countDistinct).is<Record<string, number>>();
const days = { countDistinct: invoices, by: 'customerId', of: 'due' } as const;
typeOf((await customers.first({ days: gt(1) }, { join: { days } }))!.days).is<number>();
customers.list({}, { sort: 'since', nulls: 'last', join: { next: { first: invoices, by: 'customerId', sort: 'due', nulls: 'last' } } });
invoices.live({}, () => {}, { window: { sort: 'due', nulls: 'last' } });
invoices.claim({ paid: 0 }, { paid: 1 }, { sort: 'due', nulls: 'last' });
// @ts-expect-error
invoices.groups({}, { countDistinct: 'customerid' });
// @ts-expect-error
invoices.groups({}, { countDistinct: 'customerId', sort: 'count_distinct.customerId' });
// @ts-expect-error
customers.list({}, { join: { days: { ...days, of: 'du' } } });
// @ts-expect-error
invoices.list({}, { sort: 'due', nulls: 'first' });

// ---- Two fields

invoices.deleteAll({ paid: gteField('total') });
notes.list({ read: ltField('words') });
// @ts-expect-error
invoices.count({ paid: ltField('totl') });
// @ts-expect-error
notes.count({ read: ltField('wrds') });

// ---- Groups

const [group] = await invoices.groups({ 'customer.nation.name': 'Peru' }, {
  join: { customer }, compute: { owed }, by: 'customer.name', sum: 'owed', min: 'customer.since',
  having: { 'sum.owed': gt(100), $or: [{ count: 1 }, { 'customer.name': 'Ada' }] }, sort: '-sum.owed',
});
typeOf(group!.group['customer.name']).is<string | undefined>();
typeOf(group!.sum.owed).is<Numeric>();
typeOf(group!.min['customer.since']).is<Date | null>();
// @ts-expect-error
invoices.groups({}, { join: { customer }, by: 'customer.nme' });
// @ts-expect-error
invoices.groups({}, { join: { customer: { one: customers, by: 'customerid' } }, by: 'note' });
// @ts-expect-error
invoices.groups({}, { compute: { owed }, sum: 'owd' });
// @ts-expect-error
invoices.groups({}, { sum: 'total', having: { 'sum.paid': gt(1) } });
// @ts-expect-error
invoices.groups({}, { sum: 'total', having: { count: gt('many') } });

// ---- Without a model

typeOf((await notes.first({ left: gt(0) }, { compute: { left: { minus: ['words', 'read'] } }, sort: 'left' }))!.left).is<Numeric | null>();
notes.page({ 'invoice.total': 1 }, { join: { invoice }, sort: '-invoice.due' });
notes.groups({ 'invoice.total': 1 }, { join: { invoice }, by: 'invoice.note', having: { count: gt(1) } });
db.collection('any').groups({ x: 1 }, { compute: { x: { plus: ['a', 'b'] } }, sum: 'x' });
// @ts-expect-error
notes.page({ 'invoic.total': 1 }, { join: { invoice } });
// @ts-expect-error
notes.groups({}, { join: { invoice }, by: 'invoic.note' });
export const generic = <T>(from: Collection<T>, filter: Filter<T>) => from.count(filter);

// ---- Transactions and views

await db.transaction(async (tx) => {
  const [first] = await tx.list(invoices, { 'customer.name': 'Ada' }, { join: { customer }, compute: { owed }, sort: '-owed' });
  typeOf(first!.owed).is<Numeric | null>();
  typeOf((await tx.get(invoices, 'a', { compute: { owed } }))!.owed).is<Numeric | null>();
  typeOf((await tx.groups(invoices, {}, { compute: { owed }, sum: 'owed' }))[0]!.sum).is<{ owed: Numeric }>();
  await tx.count(invoices, { owed: 0 }, { compute: { owed } });
  await tx.groups('invoices', { 'c.name': 'Ada' }, { join: { c: { one: 'customers', by: 'customerId' } }, by: 'c.name' });
  // @ts-expect-error
  await tx.first(invoices, {}, { compute: { owed }, sort: 'owd' });
});
const [page, groups] = await db.read((view) => [
  view.page(invoices, { owed: gt(0) }, { compute: { owed } }),
  view.groups(invoices, {}, { join: { customer }, by: 'customer.since', having: { count: gt(1) } }),
  view.count(notes, { 'invoice.total': 1 }, { join: { invoice } }),
]);
typeOf(page.documents[0]!.owed).is<Numeric | null>();
typeOf(groups[0]!.group['customer.since']).is<Date | undefined>();
