// A program for tsc, which is never run. It has uses of the types that earlier releases have allowed.

import type { JsonSchema as ValibotSchema } from '@valibot/to-json-schema';
import { type Collection, type Coracle, type JsonSchema, type Patch, setTo } from '../../../sdk/js/coracle.js';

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

export function describe(patch: Exclude<Patch<User>, readonly unknown[]>) {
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
