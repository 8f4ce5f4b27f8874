// The two generated databases of joins.mjs, and their reads.

import { generator, several, time } from './random_rows.mjs';

/** A read of /v1/reads, or one of its joins. @typedef {Record<string, any>} Read */
/** `read` makes one of the row's `calls` reads. With `scans`, its cost must grow with the collection.
 *  @typedef {{read: () => Read, calls?: number, scans?: boolean}} Row */
/** @typedef {{tables: Record<string, any[]>, indexes: Record<string, string[]>, rows: Record<string, Row>}} Database */
/** @import { Size } from './random_rows.mjs' */

/** Kanban boards: 300,000 documents with integer ids. Most lists have under five cards, and one has about 800.
 *  @param {Size} size @returns {Database} */
function makeBoards(size) {
  const { any, chance, often, words, table } = generator(size);
  const users = table(5000, (id) => ({ id, name: words(2), email: `user${id}@example.org` }));
  const workspaces = table(500, (id) => ({ id, name: words(2), plan: chance(0.2) ? 'paid' : 'free' }));
  const members = table(11500, (id) => ({
    id, workspaceId: often(workspaces).id, userId: any(users).id, role: chance(0.2) ? 'admin' : 'member',
  }));
  const boards = table(3000, (id) => ({
    id, workspaceId: often(workspaces).id, ownerId: often(users).id, name: words(3), isPublic: chance(0.1),
  }));
  const lists = table(15000, (id, position) => ({ id, boardId: often(boards).id, name: words(2), position }));
  const labels = table(5000, (id) => ({ id, name: words(1), colour: any(['red', 'green', 'blue', 'grey']) }));
  const cards = table(100000, (id, position) => ({
    id, listId: often(lists).id, authorId: often(users).id, assigneeId: chance(0.6) ? often(users).id : null,
    watcherIds: [...new Set(several(any([0, 0, 1, 2, 4]), () => often(users).id))],
    title: words(5), description: words(any([0, 10, 30])), status: any(['open', 'open', 'doing', 'done', 'done']),
    position, created: time(id),
  }));
  const cardLabels = table(60000, (id) => ({ id, cardId: any(cards).id, labelId: often(labels).id }));
  const comments = table(100000, (id) => ({
    id, cardId: often(cards).id, authorId: often(users).id, text: words(12), created: time(id),
  }));
  const indexes = {
    members: ['workspaceId', 'userId'],
    boards: ['workspaceId'],
    lists: ['boardId'],
    cards: ['listId,position', 'authorId', 'created'], // assigneeId has none
    cardLabels: ['cardId', 'labelId'],
    comments: ['cardId,created', 'authorId', 'created'],
  };

  const author = { one: 'users', by: 'authorId', fields: 'id,name' };
  const label = { one: 'labels', by: 'labelId' };
  const itsLabels = { many: 'cardLabels', by: 'cardId', fields: 'id,label', join: { label } };
  const hasComment = { $has: { many: 'comments', by: 'cardId' } };
  /** @param {number} userId */
  function isSharedWith(userId) {
    const hasMember = { $has: { many: 'members', by: 'workspaceId', filter: { userId } } };
    return { $has: { one: 'workspaces', by: 'workspaceId', filter: hasMember } };
  }
  /** @param {object} filter */
  function isOnBoard(filter) {
    return { $has: { one: 'lists', by: 'listId', filter: { $has: { one: 'boards', by: 'boardId', filter } } } };
  }
  /** @param {{listId: number}} card */
  function colleagueFor({ listId }) {
    const { boardId } = lists.find(({ id }) => id === listId);
    const { workspaceId } = boards.find(({ id }) => id === boardId);
    return members.find((member) => member.workspaceId === workspaceId).userId;
  }

  // A parent is mostly chosen through a child, so busy ones are read more often.
  const rows = {
    'a card with its parents': {
      calls: 200,
      read: () => ({
        path: `cards/${any(cards).id}`,
        join: { list: { one: 'lists', by: 'listId' }, author, assignee: { one: 'users', by: 'assigneeId' } },
      }),
    },
    'a page, each with its parent': {
      read: () => ({
        path: 'comments', filter: { created: { lt: any(comments).created } }, sort: '-created', limit: 100,
        join: { author },
      }),
    },
    'an array of ids': {
      read: () => ({
        path: 'cards', filter: { authorId: any(cards).authorId }, sort: '-created', limit: 50, fields: 'id,title',
        join: { watchers: { one: 'users', by: 'watcherIds.*', fields: 'name' } },
      }),
    },
    'five children of each': {
      read: () => ({
        path: 'lists', filter: { boardId: any(lists).boardId }, sort: 'position', limit: 50,
        join: { cards: { many: 'cards', by: 'listId', sort: 'position', limit: 5, fields: 'id,title' } },
      }),
    },
    'the newest child of each': {
      read: () => ({
        path: 'cards', filter: { listId: any(cards).listId }, sort: 'position', limit: 100, fields: 'id,title,latest',
        join: { latest: { first: 'comments', by: 'cardId', sort: '-created', join: { author } } },
      }),
    },
    'a board in four levels': {
      read: () => ({
        path: `boards/${any(lists).boardId}`,
        join: {
          owner: { one: 'users', by: 'ownerId', fields: 'name' },
          lists: {
            many: 'lists', by: 'boardId', sort: 'position',
            join: {
              cards: {
                many: 'cards', by: 'listId', filter: { status: { ne: 'done' } }, sort: 'position',
                join: { labels: itsLabels, comments: { count: 'comments', by: 'cardId' } },
              },
            },
          },
        },
      }),
    },
    'two counts for each': {
      read: () => ({
        path: 'lists', filter: { boardId: any(lists).boardId }, sort: 'position', limit: 100,
        join: {
          cards: { count: 'cards', by: 'listId' },
          done: { count: 'cards', by: 'listId', filter: { status: 'done' } },
        },
      }),
    },
    'many to many': {
      read: () => ({
        path: 'cards', filter: { created: { gte: any(cards).created } }, sort: 'created', limit: 200,
        fields: 'id,title', join: { labels: itsLabels },
      }),
    },
    'children without an index': {
      calls: 4,
      scans: true,
      read: () => ({
        path: 'users', filter: { id: { in: several(100, () => any(users).id) } }, sort: 'id', limit: 100,
        join: { assigned: { many: 'cards', by: 'assigneeId', filter: { status: 'doing' }, fields: 'id,title' } },
      }),
    },
    '$has: few related': {
      read: () => ({
        path: 'cards', sort: '-created', limit: 20,
        filter: { $has: { many: 'cardLabels', by: 'cardId', filter: { labelId: any(cardLabels).labelId } } },
      }),
    },
    '$has: few candidates': {
      read: () => ({
        path: 'cards', sort: 'position', limit: 100, fields: 'id,title',
        filter: { listId: any(cards).listId, ...hasComment },
      }),
    },
    '$has: many of both, a page': {
      read() {
        const { created } = cards[Math.round(any([0.9, 0.95, 0.99]) * cards.length) - 1];
        return { path: 'cards', filter: { created: { lt: created }, ...hasComment }, sort: '-created', limit: 20 };
      },
    },
    '$has: many of both, a count': {
      calls: 2,
      scans: true,
      read: () => ({ path: 'cards', filter: { status: any(['open', 'done']), ...hasComment }, limit: 0 }),
    },
    '$not $has': {
      read: () => ({
        path: 'cards', sort: '-created', limit: 50, fields: 'id,title',
        filter: { authorId: any(cards).authorId, $not: hasComment },
      }),
    },
    'permission: one card': {
      calls: 100,
      read() {
        const card = any(cards);
        const userId = chance(0.8) ? colleagueFor(card) : any(users).id;
        const isAllowed = isOnBoard({ $or: [{ isPublic: true }, isSharedWith(userId)] });
        return { path: 'cards', filter: { id: card.id, ...isAllowed }, limit: 1 };
      },
    },
    'permission: the newest cards': {
      calls: 20,
      read: () => ({
        path: 'cards', filter: isOnBoard(isSharedWith(any(members).userId)), sort: '-created', limit: 20,
        join: { author },
      }),
    },
    'groups through two parents': {
      calls: 20,
      read: () => ({ path: 'cards', filter: isOnBoard({ workspaceId: any(boards).workspaceId }), group: 'status' }),
    },
  };
  return { tables: { users, workspaces, members, boards, lists, labels, cards, cardLabels, comments }, indexes, rows };
}

/** A forum: 125,000 documents with text ids in no order. Each channel has 1,000 to 13,000 posts, and a post has an array
 *  of tags. @param {Size} size @returns {Database} */
function makeForum(size) {
  const { any, chance, often, words, table } = generator(size);
  const idOf = (/** @type {string} */ prefix, /** @type {number} */ number) =>
    `${prefix}_${(Math.imul(number, 2654435761) >>> 0).toString(16).padStart(8, '0').repeat(3)}`;
  const people = table(4000, (n) => ({ id: idOf('person', n), name: words(2), isStaff: chance(0.02) }));
  const tags = table(1000, (n) => ({ id: idOf('tag', n), name: `${words(1)} ${n}` }));
  const channels = table(40, (n, position) => ({
    id: idOf('channel', n), name: words(2), position, memberIds: [...new Set(several(200, () => any(people).id))],
  }));
  const posts = table(80000, (n, score) => ({
    id: idOf('post', n), channelId: often(channels).id, authorId: often(people).id,
    tagIds: [...new Set(several(any([0, 1, 2, 3, 5]), () => often(tags).id))],
    title: words(6), text: words(20), isPinned: chance(0.002), score, created: time(n),
  }));
  const votes = table(40000, (n) => ({ id: idOf('vote', n), postId: often(posts).id, personId: often(people).id }));
  const indexes = {
    tags: ['name'],
    channels: ['memberIds'],
    posts: ['channelId,created', 'authorId', 'tagIds', 'created'],
    votes: ['postId', 'personId'],
  };

  const author = { one: 'people', by: 'authorId', fields: 'name' };
  const itsPosts = { many: 'posts', by: 'channelId', fields: 'id,title' };
  const newestPosts = { path: 'posts', sort: '-created', limit: 50, fields: 'id,title' };
  const someOf = (/** @type {any[]} */ documents) => ({ id: { in: several(10, () => any(documents).id) } });
  const someChannels = () => ({ path: 'channels', filter: someOf(channels), sort: 'position', limit: 10 });
  const channelsWith = (/** @type {Read} */ join) => ({ ...someChannels(), fields: 'name', join: { posts: join } });
  const tagsWith = (/** @type {Read} */ join) => ({
    path: 'tags', filter: someOf(tags), sort: 'name', limit: 10, join: { posts: join },
  });

  const rows = {
    'a page with three joins': {
      read: () => ({
        ...newestPosts,
        fields: 'id,title,tags',
        filter: { channelId: any(posts).channelId, created: { lt: any(posts).created } },
        join: { author, tags: { one: 'tags', by: 'tagIds.*' }, votes: { count: 'votes', by: 'postId' } },
      }),
    },
    'an array of 200 ids': {
      read: () => ({
        path: `channels/${any(channels).id}`, fields: 'name,members',
        join: { members: { one: 'people', by: 'memberIds.*' } },
      }),
    },
    'the newest of thousands': {
      read: () => channelsWith({ ...itsPosts, sort: '-created', limit: 3, join: { author } }),
    },
    'the best of thousands': { calls: 5, read: () => channelsWith({ ...itsPosts, sort: '-score', limit: 3 }) },
    'a few of thousands match': { calls: 5, read: () => channelsWith({ ...itsPosts, filter: { isPinned: true } }) },
    'counts of thousands': { calls: 20, read: () => channelsWith({ count: 'posts', by: 'channelId' }) },
    'all of thousands': {
      calls: 5,
      read: () => ({
        path: `channels/${any(channels).id}`, fields: 'name',
        join: { posts: { ...itsPosts, sort: 'created', join: { author } } },
      }),
    },
    'arrays that hold the id': {
      calls: 20,
      read: () => tagsWith({ many: 'posts', by: 'tagIds.*', sort: '-created', limit: 5, fields: 'id,title' }),
    },
    'counts of such arrays': { calls: 20, read: () => tagsWith({ count: 'posts', by: 'tagIds.*' }) },
    '$has: through an array': {
      calls: 10,
      read: () => ({
        ...newestPosts, filter: { $has: { one: 'tags', by: 'tagIds.*', filter: { name: often(tags).name } } },
      }),
    },
    '$has: one of thousands': {
      calls: 20,
      read: () => ({
        path: 'channels', sort: 'position', limit: 40, fields: 'name',
        filter: { $has: { many: 'posts', by: 'channelId', filter: { authorId: any(people).id } } },
      }),
    },
    '$has: a rare parent': {
      calls: 10,
      read: () => ({
        ...newestPosts,
        filter: { channelId: any(posts).channelId, $has: { one: 'people', by: 'authorId', filter: { isStaff: true } } },
      }),
    },
  };
  return { tables: { people, tags, channels, posts, votes }, indexes, rows };
}

export const DATABASES = { boards: makeBoards, forum: makeForum };
