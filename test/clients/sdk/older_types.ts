// A program for tsc, which is never run. It has uses of the types that earlier releases have allowed.

import type { JsonSchema as ValibotSchema } from '@valibot/to-json-schema';
import { z } from 'zod';
import {
  type Collection, type CollectionOf, type Coracle, type DocumentOf, type JsonPatch, type JsonSchema, type Model,
  type Patch, type Transaction, setTo,
} from '../../../sdk/js/coracle.js';

interface User {
  name: string;
  role?: 'guest' | 'admin';
  age: number;
  boss: string | null;
  tags: string[];
  address: { city: string; geo?: { lat: number } };
}
declare const db: Coracle, users: Collection<User>, options: any, generated: ValibotSchema;

export const typeOf = (schema: JsonSchema) => (typeof schema === 'boolean' ? undefined : schema.type);

for await (const row of users.list({}, options)) console.log(row.expanded.boss?.name, row.document.name);
console.log((await users.page({}, options)).documents[0].expanded.boss);
console.log((await db.read((view) => [view.page(users, {}, options)]))[0].documents[0].expanded.boss);

export function describe(patch: Exclude<Patch<User>, JsonPatch>) {
  const role: 'guest' | 'admin' | null | undefined = patch.role;
  return [role, patch.name?.toUpperCase(), patch.address?.city?.length, patch.address?.geo?.lat];
}

// ---- Since 0.4.0

export const schema: JsonSchema = generated;
// @ts-expect-error: an array is no schema
await users.schema([{ type: 'object' }]);
console.log((await users.page({}, options)).documents[0].score);

export const patch: Patch<User> = {
  name: setTo('Ada'), role: setTo('admin'), age: setTo(1), boss: setTo(null), tags: setTo([]),
  address: setTo({ city: 'Oslo' }),
};
// @ts-expect-error: the whole address has a city
export const wrong: Patch<User> = { address: setTo({}) };
export const patchAny = <T>(collection: Collection<T>, changes: Patch<T>) => collection.patch('a', changes);

// ---- Since 0.7.0

declare const tx: Transaction;
const Seat = z.object({ id: z.int(), name: z.string(), taken: z.boolean().default(false) });
const open = <M extends Model<object>>(model: M): CollectionOf<M> => db.collection('seats', { model });
const seats = open(Seat);
export const seatId: number = tx.add(seats, { id: 1, name: 'A' });
// @ts-expect-error: the id is a number
export const seatText: string = tx.add(seats, { id: 1, name: 'A' });
// @ts-expect-error: a seat has no row
tx.put(seats, 1, { name: 'A', row: 2 });
// @ts-expect-error: nor can a patch give it one
tx.patch(seats, 1, { row: 2 });
// @ts-expect-error: this is no model
db.collection('seats', { model: {} });
export const rename = (either: typeof seats | typeof users | string) => tx.patch(either, 1, { name: 'B' });
export const all = <M extends Model<object>>(model: M): Promise<DocumentOf<M>[]> => open(model).list().toArray();
export const work = <M extends Model>(model: M, run: (data: M['_zod']['output']) => void) =>
  db.queue('jobs', { model }).work(run);

// ---- Since 0.8.0

await users.patch('a', { tags: { 1: 'new' } });
// @ts-expect-error: a string has positions too
await users.patch('a', { tags: 'new' });
// @ts-expect-error: a tag is a string
await users.patch('a', { tags: { 1: 5 } });
// @ts-expect-error: null removes no element
await users.patch('a', { tags: { 1: null } });
