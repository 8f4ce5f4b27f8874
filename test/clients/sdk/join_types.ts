// The types of serial ids, references, joins and $has. tsc checks this file, and nothing runs it.

import { z } from 'zod';
import { Coracle, createdAt, defaultNow, isIn, lt, renamedFrom, serial, withRemoved } from '../../../sdk/js/coracle.js';
import type { ModelFilter, DocumentOf } from '../../../sdk/js/coracle.js';

type IsSame<A, B> = 0 extends 1 & A ? false : [A, B] extends [B, A] ? true : false;
declare function typeOf<A>(value: A): { is<B>(...differs: IsSame<A, B> extends true ? [] : [A]): void };

const db = new Coracle('a:1');
const id = serial(z.int());
const Card = z.object({
  id, listId: z.int(), authorId: z.int(), watcherIds: z.array(z.int()).default([]), due: defaultNow(z.date()),
  status: z.enum(['open', 'done']).default('open'), created: renamedFrom('made', createdAt(z.date())),
});
const users = db.collection('users', { model: withRemoved('fax', z.object({ id, name: z.string(), born: z.date() })) });
const boards = db.collection('boards', { model: z.object({ id, title: z.string(), ownerId: z.int() }) });
const lists = db.collection('lists', { model: z.object({ id, boardId: z.int(), position: z.int() }) });
const cards = db.collection('cards', { model: Card });
const notes = db.collection<{ cardId: number; text: string }>('notes');

// ---- Ids, timestamps and references

const added = await cards.add({ listId: 1, authorId: 1 });
typeOf([added.due, added.created]).is<Date[]>();
typeOf(added.id).is<number>();
typeOf(await lists.addAll([{ boardId: 1, position: 1 }, { id: 7, boardId: 1, position: 2 }])).is<number[]>();
await cards.patch(1, { status: 'done' }, { timestamps: 'keep' });
await cards.patchAll({ listId: 1 }, { status: 'done' }, { timestamps: 'keep' });
await cards.reference('listId', lists, { onDelete: 'cascade' });
await boards.deleteAll({ id: 1 }, { atomic: false });
// @ts-expect-error
serial(z.string());
// @ts-expect-error
await cards.reference('listid', lists);
// @ts-expect-error
await notes.reference('cardId', 'cards', { onDelete: null });

// ---- Three levels need no annotation

const board = await boards.get(1, {
  join: {
    lists: {
      many: lists, by: 'boardId', sort: '-position', fields: 'position',
      join: {
        size: { count: cards, by: 'listId', filter: { status: isIn(['open']), due: lt(new Date()) } },
        cards: {
          many: cards, by: 'listId', fields: ['id', 'due'], limit: 5,
          join: {
            author: { one: users, by: 'authorId', fields: 'born' },
            watchers: { one: users, by: 'watcherIds.*', fields: 'name' },
            note: { first: notes, by: 'cardId', sort: ['text'] },
          },
        },
      },
    },
  },
});
type Note = { id: string; cardId: number; text: string };
type Shown = { id: number; due: Date; author: { born: Date } | null; watchers: { name: string }[]; note: Note | null };
typeOf(board!.title).is<string>();
typeOf(board!.lists).is<{ position: number; size: number; cards: Shown[] }[]>();
typeOf(board!.lists[0].cards[0].author!.born).is<Date>();

// ---- Each level rejects a misspelt name

const [inLists, inCards] = [{ many: lists, by: 'boardId' }, { many: cards, by: 'listId' }] as const;
const inNotes = { many: notes, by: 'cardId' } as const;
boards.list({}, { join: { a: { ...inLists, join: { b: { ...inCards, join: { c: inNotes } } } } } });
// @ts-expect-error
boards.list({}, { join: { a: { ...inLists, by: 'boardid' } } });
// @ts-expect-error
boards.list({}, { join: { a: { ...inLists, fields: ['positon'] } } });
// @ts-expect-error
boards.list({}, { join: { a: { ...inLists, sort: '-positon' } } });
// @ts-expect-error
boards.list({}, { join: { a: { ...inLists, filter: { positon: 1 } } } });
// @ts-expect-error
boards.list({}, { join: { a: { ...inLists, join: { b: { ...inCards, by: 'listid' } } } } });
// @ts-expect-error
boards.list({}, { join: { a: { ...inLists, join: { b: { ...inCards, fields: ['statsu'] } } } } });
// @ts-expect-error
boards.list({}, { join: { a: { ...inLists, join: { b: { ...inCards, sort: '-statsu' } } } } });
// @ts-expect-error
boards.list({}, { join: { a: { ...inLists, join: { b: { ...inCards, filter: { statsu: 1 } } } } } });
// @ts-expect-error
boards.list({}, { join: { a: { ...inLists, join: { b: { ...inCards, join: { c: { ...inNotes, by: 'cardid' } } } } } } });
// @ts-expect-error
boards.list({}, { join: { a: { ...inLists, join: { b: { ...inCards, join: { c: { ...inNotes, fields: ['txet'] } } } } } } });
// @ts-expect-error
boards.list({}, { join: { a: { ...inLists, join: { b: { ...inCards, join: { c: { ...inNotes, sort: '-txet' } } } } } } });
// @ts-expect-error
boards.list({}, { join: { a: { ...inLists, join: { b: { ...inCards, join: { c: { ...inNotes, filter: { txet: 1 } } } } } } } });
// @ts-expect-error: the field of `one` belongs to the outer document
lists.list({}, { join: { a: { one: boards, by: 'ownerId' } } });
// @ts-expect-error
lists.list({}, { join: { a: { ...inCards, filter: { status: 'opne' } } } });
// @ts-expect-error
lists.list({}, { join: { a: { ...inCards, limt: 1 } } });
// @ts-expect-error
lists.list({}, { join: { id: inCards } });

// ---- $has

const isOwned = { one: boards, by: 'boardId', filter: { ownerId: 7 } } as const;
const hasNote: ModelFilter<DocumentOf<typeof Card>> = { $has: inNotes };
cards.count({ status: 'open', $has: { one: lists, by: 'listId', filter: { $or: [{ position: 1 }, { $has: isOwned }] } } });
lists.count({ $and: [{ $has: { many: cards, by: 'listId' } }, { $not: { $has: { one: boards, by: 'boardId' } } }] });
lists.count({ $has: isOwned, $or: [{ position: 1 }, { $has: inCards }] });
lists.list({}, { join: { a: { ...inCards, filter: hasNote } } });
cards.list({ $and: [hasNote, { $has: { one: 'lists', by: 'listId', filter: { anything: 1 } } }] });
notes.count({ $has: { one: cards, by: 'cardId' } });
// @ts-expect-error
cards.count({ $not: { $has: { one: lists, by: 'listid' } } });
// @ts-expect-error
cards.count({ $has: { one: lists, by: 'listId', filter: { $has: { ...isOwned, filter: { owner: 7 } } } } });
// @ts-expect-error
lists.count({ $and: [{ $has: { one: boards, by: 'boardId' } }, { $has: { many: cards, by: 'listid' } }] });

// ---- Other calls, and collections without a model

const card = { one: cards, by: 'cardId', fields: 'due' } as const;
const size = { count: cards, by: 'listId' } as const;
typeOf((await notes.get('a', { join: { card } }))!.card).is<{ due: Date } | null>();
typeOf((await notes.first({}, { join: { card } }))!.text).is<string>();
typeOf((await notes.paginate({}, { join: { card } })).documents[0].card!.due).is<Date>();
typeOf((await notes.page({}, { match: 'a', withScore: true, join: { card } })).documents[0].document.card!.due).is<Date>();
typeOf((await db.collection('any').list({}, { join: { card } }).toArray())[0].card!.due).is<Date>();
typeOf(await lists.list({}, { fields: 'id', join: { size } }).toArray()).is<{ id: number; size: number }[]>();
typeOf((await lists.first({}, { join: { size: added.id > 1 && size } }))!.size).is<number | undefined>();
typeOf((await lists.get(1, { join: added.id > 1 ? { size } : undefined }))!.size).is<number | undefined>();
typeOf((await lists.page({}, { join: added.id > 1 ? { size } : undefined })).documents[0].size).is<number | undefined>();
// @ts-expect-error
notes.list({}, { join: { card: { one: cards, by: 'cardid' } } });

const [one, page] = await db.read((view) => [
  view.get(notes, 'a', { join: { card } }),
  view.page(lists, { $has: isOwned }, { fields: ['id', 'position'], join: { size } }),
]);
typeOf(one!.card!.due).is<Date>();
typeOf(page.documents).is<{ id: number; position: number; size: number }[]>();

await db.transaction(async (tx) => {
  typeOf(await tx.get(lists, 1, { onlyFields: 'id', join: { size } })).is<{ id: number; size: number } | undefined>();
  typeOf((await tx.first('notes', { a: 1 }, { join: { card } }))!.card!.due).is<Date>();
  typeOf(await tx.list(lists, { position: 1 }, { fields: 'id', join: { size } })).is<{ id: number; size: number }[]>();
  typeOf(await tx.count(lists, { $has: isOwned })).is<number>();
  typeOf(await tx.insert(cards, { listId: 1, authorId: 1 })).is<DocumentOf<typeof Card>>();
  typeOf(await tx.insert(notes, { cardId: 1, text: '' })).is<Note>();
  // @ts-expect-error
  tx.insert(cards, { listId: 1 });
  // @ts-expect-error
  tx.list(lists, {}, { join: { size: { count: cards, by: 'listid' } } });
  // @ts-expect-error
  tx.list(lists, {}, { fields: 'positon', join: { size } });
}, { timestamps: 'keep' });

// ---- `fields` takes the names of joins

const author = { one: users, by: 'authorId' } as const;
const withAuthors = { ...inCards, join: { author, notes: { count: notes, by: 'cardId' } } } as const;
typeOf(await cards.first({}, { fields: ['due', 'author.name'], join: { author } }))
  .is<{ due: Date; author: { name: string } | null } | undefined>();
typeOf((await cards.first({}, { fields: ['due', 'author', 'author.name'], join: { author } }))!.author!.born).is<Date>();
typeOf(await lists.list({}, { fields: ['all.*.due', 'all.author.name'], join: { all: withAuthors } }).toArray())
  .is<{ all: { due: Date; author: { name: string } | null; notes: number }[] }[]>();
typeOf((await lists.get(1, { join: { all: { ...withAuthors, fields: ['author.born'] } } }))!.all)
  .is<{ author: { born: Date } | null; notes: number }[]>();
typeOf(await db.transaction((tx) => tx.list(cards, {}, { fields: ['id', 'author.name'], join: { author } })))
  .is<{ id: number; author: { name: string } | null }[]>();
typeOf((await db.transaction((tx) => tx.get(cards, 1, { onlyFields: ['author.name'], join: { author } })))!.author)
  .is<{ name: string } | null>();
notes.list({}, { fields: ['text', 'card.due'], join: { card: { one: cards, by: 'cardId' } } });
// @ts-expect-error
cards.list({}, { fields: ['author.nmae'], join: { author } });
// @ts-expect-error
cards.list({}, { fields: ['author.name'] });
