// Document types that refer to themselves. tsc checks this file, and nothing runs it.

import { z } from 'zod';
import { type Collection, type Coracle, type Transaction, eq, setTo } from '../../../sdk/js/coracle.js';

declare const db: Coracle, tx: Transaction;

type Step = { name: string; next: Step | null };
interface Reply { name: string; parent?: Reply }
interface Folder { name: string; folders: Folder[]; byName: Record<string, Folder> }
interface Team { name: string; leader: Person }
interface Person { name: string; team: Team; born: Date }
type Formula = { name: 'number'; value: number } | { name: 'sum'; left: Formula; right: Formula };
type Json = string | number | boolean | null | Json[] | { [name: string]: Json };
type FrozenJson = string | number | readonly FrozenJson[] | { readonly [name: string]: FrozenJson | undefined };
type Term = number | ['-', Term] | ['+', ...Term[]];
interface Event { name: string; json: Json; frozen?: FrozenJson; term: Term }

// ---- A function takes any collection whose documents have a name

declare function names(from: Collection<{ name: string }>): void;
names(db.collection<Step>('steps'));
names(db.collection<Reply>('replies'));
names(db.collection<Folder>('folders'));
names(db.collection<Team>('teams'));
names(db.collection<Formula>('formulas'));
names(db.collection<Event>('events'));
export const untyped: Collection<Record<string, any>> = db.collection<Reply>('replies');

// ---- The calls take and return such values

interface All { name: string; step: Step; reply: Reply; folder: Folder; formula: Formula; event: Event; json: Json }
declare const one: All;
const all = db.collection<All>('all');
const [key, changes] = [{ name: 'a' }, { step: one.step, folder: one.folder, event: one.event, json: one.json }];
const join = { same: { many: all, by: 'name' } } as const;

export const results: (All | undefined | null)[] = [
  await all.add(one),
  await all.put('a', one),
  await all.patch('a', changes),
  await all.patch('a', { step: { next: { next: { name: 'c' } } }, json: { list: [1, [{ a: null }]] } }),
  await all.patch('a', { json: setTo(one.json) }),
  await all.update('a', (old) => ({ ...old, ...changes })),
  await all.upsert(key, { create: one, update: changes }),
  await all.first({ 'step.next.name': 'b', json: eq([1]) }),
  (await all.get('a', { expand: { name: all } }))?.expanded.name,
  (await all.list(key, { join }).toArray())[0].same[0],
  (await all.page(key)).documents[0],
  (await all.paginate(key)).documents[0],
  (await all.claim(key, changes))?.document,
  (await db.read((view) => [view.get(all, 'a')]))[0],
  await tx.get(all, 'a'),
  await tx.insert(all, one),
  await tx.upsert(all, key, { create: one, update: changes }),
  await tx.upsert<All>('all', key, { create: one }),
  (await tx.list(all, key))[0],
];
await all.addAll([one]);
await all.patchAll(key, changes);
tx.put(all, 'a', one);
tx.patch(all, 'a', changes);
db.queue<Json>('jobs').work((data) => all.patch('a', { json: data }));

// ---- They are still checked

const steps = db.collection<Step>('steps');
await steps.upsert({ name: 'a', 'next.name': 'b', 'next.next.name': 'c' }, { create: { next: { next: { next: null } } } });
// @ts-expect-error: the second step lacks its name
await steps.upsert({ name: 'a', 'next.next.name': 'c' }, { create: { next: { next: { next: null } } } });
// @ts-expect-error: a misspelt field of a later step
await steps.patch('a', { next: { next: { nmae: 'c' } } });
// @ts-expect-error: a function is no JSON
await all.add({ ...one, json: [() => 1] });

// ---- Dates are read as strings, also beside and within such types

const logs = db.collection<{ json: Json; team: Team; days: Date[][]; span: readonly [Date, number] }>('logs');
const log = await logs.update('a', (old) => old);
export const json: Json = log.json;
export const times: string[] = [log.team.leader.team.leader.born, log.days[0][0], log.span[0]];

// ---- With a model

const Node = z.object({
  name: z.string(),
  json: z.json(),
  get next() {
    return Node.nullable();
  },
});
const nodes = db.collection('nodes', { model: Node });
const node = await nodes.upsert({ name: 'a' }, { create: { json: [1], next: null } });
await tx.upsert(nodes, { name: 'a' }, { create: node, update: { json: node.json } });
await db.queue<z.infer<typeof Node>>('jobs').push(node);
