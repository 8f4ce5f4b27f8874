// The types of upsert(), and of calls whose collection has the type `any`. tsc checks this file, and nothing runs it.

import { z } from 'zod';
import {
  type Collection, type Coracle, type Draft, type Key, type OnlyKey, type Transaction, type Upsert, type View, createdAt,
  increment, jsonPatch, serial,
} from '../../../sdk/js/coracle.js';

interface User {
  email: string;
  name: string;
  role?: 'guest' | 'admin';
  visits?: number;
  tags?: string[];
  address: { city: string; zip?: number };
}
const Seat = z.object({
  id: serial(z.int()),
  row: z.int(),
  at: z.date(),
  place: z.object({ hall: z.string(), floor: z.int() }),
  price: z.number(),
  sold: z.int().default(0),
  created: createdAt(z.date()),
});
declare const db: Coracle, tx: Transaction, users: Collection<User>, untyped: any;
const seats = db.collection('seats', { model: Seat });
const [email, address, at, place] = ['ada@example.org', { city: 'Oslo' }, new Date(), { hall: 'A', floor: 1 }];

// ---- Without a model

const ada = await users.upsert({ email }, { create: { name: 'Ada', address }, update: { visits: increment(1) } });
export const texts: string[] = [ada.id, ada.name, (await tx.upsert(users, { email }, { create: ada })).id];
await users.upsert({ email, 'address.city': 'Oslo' }, { create: { name: 'Ada' } });
await users.upsert({ id: 'ada', email, name: 'Ada', 'address.city': 'Oslo', role: 'admin' });
await tx.upsert(users, { email, name: 'Ada' }, { create: { address }, update: jsonPatch([{ op: 'remove', path: '/role' }]) });
await db.collection('any').upsert({ n: 7 });
await db.collection('any').upsert({ n: 7 }, { create: { a: 1 }, update: { b: increment(1) }, signal: AbortSignal.abort() });
console.log((await tx.upsert('any', { n: 7, at }, { create: {}, update: { b: 1 } })).b, (await tx.upsert(untyped, { n: 7 })).id);
// @ts-expect-error: update needs create
await db.collection('any').upsert({ n: 7 }, { update: { b: 1 } });
console.log((await tx.upsert<User>('users', { email }, { create: { name: 'Ada', address } })).name);
const events = db.collection<{ at: Date; n: number }>('events');
export const time: string = (await events.upsert({ at }, { create: { n: 1 } })).at;

// @ts-expect-error: a misspelt key
await users.upsert({ emial: email }, { create: ada });
// @ts-expect-error: also beside a right field
await users.upsert({ email, nmae: 'Ada' }, { create: ada });
// @ts-expect-error: in a transaction
await tx.upsert(users, { email, nmae: 'Ada' }, { create: ada });
// @ts-expect-error: create lacks the name
await users.upsert({ email }, { create: { address } });
// @ts-expect-error: in a transaction
await tx.upsert(users, { email }, { create: { address } });
// @ts-expect-error: create is missing
await users.upsert({ email }, { update: { name: 'Ada' } });
// @ts-expect-error: so are the options
await users.upsert({ email });
// @ts-expect-error: the key gives only a part of the address
await users.upsert({ email, 'address.zip': 1 }, { create: { name: 'Ada' } });
// @ts-expect-error: a misspelt field of create
await users.upsert({ email }, { create: { name: 'Ada', address, rolle: 'admin' } });
// @ts-expect-error: a misspelt field of update
await users.upsert({ email }, { create: ada, update: { nmae: 'Ada' } });
// @ts-expect-error: "7" is not 7
await users.upsert({ visits: '7' }, { create: ada });
// @ts-expect-error: an array is no key
await users.upsert({ tags: ['a'] }, { create: ada });
// @ts-expect-error: nor is null
await db.collection('any').upsert({ n: null });
declare const maybe: string | undefined;
// @ts-expect-error: nor is a value that may be undefined
await users.upsert({ email: maybe }, { create: ada });
// @ts-expect-error: in a transaction
await tx.upsert(users, { email: maybe }, { create: ada });
// @ts-expect-error: an empty key
await users.upsert({}, { create: ada });
// @ts-expect-error: in a transaction
await tx.upsert('any', {});
declare const chosen: Record<string, string>;
await db.collection('any').upsert(chosen);
await users.upsert(untyped, { create: ada });
await users.upsert({ email: untyped }, { create: ada });

// ---- With a model

const seat = await seats.upsert({ row: 1, at }, { create: { place, price: 5 }, update: { sold: increment(1) } });
const other = await tx.upsert(seats, { row: 1, 'place.hall': 'A' }, { create: { at, place: { floor: 1 }, price: 5 } });
export const numbers: number[] = [seat.id, seat.sold, seat.created.getTime(), other.id, other.at.getTime()];

// @ts-expect-error: a misspelt key
await seats.upsert({ row: 1, 'place.hal': 'A' }, { create: seat });
// @ts-expect-error: in a transaction
await tx.upsert(seats, { row: 1, rwo: 1 }, { create: seat });
// @ts-expect-error: create lacks the price
await seats.upsert({ row: 1, at }, { create: { place } });
// @ts-expect-error: in a transaction
await tx.upsert(seats, { row: 1, at }, { create: { place } });
// @ts-expect-error: create lacks the floor
await seats.upsert({ row: 1, at, 'place.hall': 'A' }, { create: { price: 5 } });
// @ts-expect-error: a value that may be undefined
await seats.upsert({ 'place.hall': maybe }, { create: seat });
// @ts-expect-error: an empty key
await tx.upsert(seats, {}, { create: seat });

const notes = db.collection('notes', { model: z.looseObject({ title: z.string(), text: z.string() }) });
await notes.upsert({ title: 'a' }, { create: { text: 'b', colour: 'red' } });
// @ts-expect-error: a model that allows other fields still needs its own
await notes.upsert({ title: 'a' }, { create: { colour: 'red' } });

// ---- A key whose type is an interface

interface ByEmail { readonly email: string; 'address.city': string }
interface ByRow { row: number; at: Date }
interface Misspelt { email: string; nmae: string }
interface WrongValue { visits: string }
interface NoValue { n: null }
declare const byEmail: ByEmail, byRow: ByRow, misspelt: Misspelt, wrongValue: WrongValue, noValue: NoValue;
await users.upsert(byEmail, { create: { name: 'Ada' } });
await tx.upsert(users, byEmail, { create: { name: 'Ada' } });
await tx.upsert<User>('users', { ...byEmail }, { create: ada });
await db.collection('any').upsert(byEmail);
await tx.upsert('any', byEmail);
await seats.upsert(byRow, { create: { place, price: 5 } });
await tx.upsert(seats, byRow, { create: { place, price: 5 } });

// @ts-expect-error: create lacks the name
await users.upsert(byEmail, { create: {} });
// @ts-expect-error: a misspelt key
await users.upsert(misspelt, { create: ada });
// @ts-expect-error: "7" is not 7
await tx.upsert(users, wrongValue, { create: ada });
// @ts-expect-error: null is no key
await db.collection('any').upsert(noValue);
// @ts-expect-error: the key of another collection
await seats.upsert(byEmail, { create: seat });

// A stub can read its key, and a wrapper can name the key's type.
export const stub: Pick<Collection<User>, 'upsert'> = {
  upsert: async (key, ..._options) => ({ ...ada, id: `${key.email}` }),
};
type Rest<T, K> = Upsert<Draft<T>, K, { signal?: AbortSignal }>;
export const wrap = <T, const K extends Key<T>>(to: Collection<T>, key: OnlyKey<K, Key<T>>, ...rest: Rest<T, K>) =>
  to.upsert<K>(key, ...rest);

// ---- A collection of the type `any` is like a name: its documents have their ids.

export const ids: (string | undefined)[] = [
  (await tx.get<User>(untyped, 'ada'))?.id,
  (await tx.get<User>(untyped, 'ada', { onlyFields: 'name' }))?.id,
  (await tx.getMany<User>(untyped, ['ada']))[0]?.id,
  (await tx.first<User>(untyped, { email }))?.id,
  (await tx.list<User>(untyped, {}, { sort: 'name' }))[0].id,
  (await tx.insert<User>(untyped, ada)).id,
  (await tx.insert<User, User>(untyped, ada)).id,
  tx.add<User>(untyped, ada),
  (await db.read((view: View) => [view.get<User>(untyped, 'ada')]))[0]?.id,
  (await db.read((view: View) => [view.page<User>(untyped)]))[0].documents[0].id,
  (await tx.get(untyped, 'ada'))?.id,
  (await tx.get(untyped, 'ada', { join: { boss: { one: untyped, by: 'bossId' } } }))?.boss?.id,
  (await tx.list(untyped, { email }, { join: { boss: { one: 'users', by: 'bossId' } } }))[0].id,
  (await users.get('ada', { join: { notes: { many: untyped, by: 'userId' } } }))?.notes[0].text,
  (await users.get('ada', { expand: { name: untyped } }))?.expanded.name?.id,
];
declare const options: any;
console.log((await db.read((view: View) => [view.page(untyped, {}, options)]))[0].documents[0].document.id);
console.log((await tx.list(untyped, {}, { expand: { boss: 'users' } }))[0].expanded.boss?.id);
export const idOf = async <T>(name: any) => (await tx.get<T>(name, 'ada'))?.id;
