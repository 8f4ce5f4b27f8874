// The types of reports: totals of children, computed fields, `having`, and comparisons of two fields. tsc checks this
// file, and nothing runs it.

import { z } from 'zod';
import { Coracle, gt, gtField, gteField, isNull, lt, ltField } from '../../../sdk/js/coracle.js';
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
