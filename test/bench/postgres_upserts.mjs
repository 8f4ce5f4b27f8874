// Upserts by a unique field, from 64 callers at once: the client's upsert() beside INSERT … ON CONFLICT DO UPDATE.
//
// Each upsert counts a visit, and returns the whole row. A round makes UPSERTS of them on each server, and the servers
// take turns at going first. In "new keys" each key is new. In "existing keys" each key is one of KEYS that are stored.
// Both servers sync each commit, and have generated ids and one unique index. PostgreSQL has typed columns, a prepared
// statement and 16 connections. The output has the medians of the rounds, and the processor time for one upsert: of
// all the server's processes, and of this client. The run fails if a count is wrong.

import assert from 'node:assert/strict';
import { readFileSync, readdirSync } from 'node:fs';
import { increment } from '../../sdk/js/coracle.js';
import { connectToPostgres, db, exitIfNone, isChosen, printRow, printTitles, settings } from './postgres_servers.mjs';

/** @typedef {{pids: () => number[], upsert: (email: string) => Promise<unknown>}} Server */
/** @typedef {{rate: number, serverUs: number, clientUs: number}} Figures */

const CALLERS = 64;
const KEYS = Math.ceil(20_000 / settings.every);
const KEY_STEP = 7919; // a prime, so the calls visit all stored keys, far apart
const UPSERTS = Math.ceil(10_000 / settings.every);
const CELL_WIDTH = 10;

/** The number of the key for the nth upsert of a row. @type {Record<string, (n: number) => number>} */
const ROWS = { 'new keys': (n) => KEYS + n, 'existing keys': (n) => (n * KEY_STEP) % KEYS };
const chosen = Object.keys(ROWS).filter((name) => isChosen('upserts', name));
exitIfNone(chosen);

const sql = connectToPostgres({ max: 16 });
const visitors = db.collection('visitors');
let upserts = 0; // on each server

/** @param {number} pid */
const childrenOf = (pid) =>
  readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean).map(Number);

/** @type {Server[]} */
const SERVERS = [
  {
    pids: () => [settings.pid],
    upsert: (email) =>
      visitors.upsert({ email }, { create: { name: 'Ada', visits: 1 }, update: { visits: increment(1) } }),
  },
  {
    pids: () => childrenOf(settings.postgres_pid),
    upsert: (email) => sql`
      INSERT INTO visitors (email, name, visits) VALUES (${email}, ${'Ada'}, 1)
      ON CONFLICT (email) DO UPDATE SET visits = visitors.visits + 1 RETURNING *`,
  },
];

/** Returns each thread's processor time in microseconds. A process may end meanwhile. @param {Server} server */
function timesOfThreads(server) {
  /** @type {Map<string, number>} */
  const times = new Map();
  for (const pid of server.pids()) {
    try {
      for (const id of readdirSync(`/proc/${pid}/task`)) {
        times.set(id, parseInt(readFileSync(`/proc/${pid}/task/${id}/schedstat`, 'utf8'), 10) / 1000);
      }
    } catch (error) {
      if (!['ENOENT', 'ESRCH'].includes(/** @type {any} */ (error).code)) throw error;
    }
  }
  return times;
}

/** @param {Server} server @param {number[]} keys @returns {Promise<Figures>} */
async function run(server, keys) {
  const [before, client, began] = [timesOfThreads(server), process.cpuUsage(), performance.now()];
  let next = 0;
  const call = async () => {
    while (next < keys.length) await server.upsert(`visitor${keys[next++]}@example.org`);
  };
  await Promise.all(Array.from({ length: CALLERS }, call));

  const [seconds, { user, system }] = [(performance.now() - began) / 1000, process.cpuUsage(client)];
  const serverUs = [...timesOfThreads(server)].reduce((sum, [id, us]) => sum + us - (before.get(id) ?? 0), 0);
  return { rate: keys.length / seconds, serverUs: serverUs / keys.length, clientUs: (user + system) / keys.length };
}

/** Returns the figures of Coracle and of PostgreSQL. @param {number[]} keys */
async function runBoth(keys, isReversed = false) {
  const figures = [];
  for (const i of isReversed ? [1, 0] : [0, 1]) figures[i] = await run(SERVERS[i], keys);
  upserts += keys.length;
  return figures;
}

/** @param {number[]} values */
const median = (values) => values.sort((a, b) => a - b)[Math.floor(values.length / 2)];

await visitors.index('email', { unique: true });
await sql`CREATE TABLE visitors (id bigserial PRIMARY KEY, email text UNIQUE, name text, visits int)`;
await runBoth(Array.from({ length: KEYS }, (_, n) => n)); // This also warms up.

console.log(`\nupserts: ${CALLERS} callers. Upserts in a second, and microseconds of processor time for each.\n`);
printTitles(['Coracle', 'PostgreSQL', 'ratio', 'node µs', 'server µs', 'client µs', 'driver µs'], CELL_WIDTH);
for (const name of chosen) {
  /** @type {Figures[][]} */
  const rounds = [];
  for (let round = 0; round < settings.rounds; round++) {
    const keys = Array.from({ length: UPSERTS }, (_, n) => ROWS[name](round * UPSERTS + n));
    rounds.push(await runBoth(keys, round % 2 === 1));
  }
  const cells = (/** @type {keyof Figures} */ figure) =>
    [0, 1].map((i) => median(rounds.map((both) => both[i][figure])).toFixed(0));
  const ratio = median(rounds.map(([ours, theirs]) => ours.rate / theirs.rate)).toFixed(2);
  printRow(name, [...cells('rate'), ratio, ...cells('serverUs'), ...cells('clientUs')], CELL_WIDTH);
}

const [ours] = await visitors.groups({}, { sum: 'visits' });
const [theirs] = await sql`SELECT count(*)::int AS count, sum(visits)::int AS visits FROM visitors`;
await sql.end();
assert.deepEqual([ours.count, ours.sum?.visits, theirs.visits], [theirs.count, upserts, upserts]);
