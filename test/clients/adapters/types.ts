// The adapters as a TypeScript program uses them. ../adapters.test.js compiles this in a project of its own.

import { betterAuth } from 'better-auth';
import { Coracle } from 'coracle';
import { coracleAdapter } from 'coracle/better-auth';
import KeyvCoracle from 'coracle/keyv';
import { Keyv, type KeyvStoreAdapter } from 'keyv';

const db = new Coracle('db1:8001');

export const auth = betterAuth({ database: coracleAdapter(db, { prefix: 'auth.', usePlural: true }) });
// @ts-expect-error The adapter takes a client.
coracleAdapter('db1:8001');

const store: KeyvStoreAdapter = new KeyvCoracle(db, { collection: 'cache' });
export const price: number | undefined = await new Keyv<number>(store).get('oar');
// @ts-expect-error The time to live is an option of Keyv.
new KeyvCoracle(db, { ttl: 5 });
