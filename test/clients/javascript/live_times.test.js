// Goal: a live window orders times with zones by their instants, as a node does, also where the client places a document.
// Method: documents get random times in many forms and zones, dates, and texts that only look like times. The pages are
// cut short, and a transaction moves documents before each request, so the client must merge the changes into its pages.
// Each result must be one of the model's states. The model parses no time, since it knows the instant of each text.

import assert from 'node:assert/strict';
import { EventEmitter, on } from 'node:events';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { Coracle } from '../../../sdk/js/coracle.js';
import { withCluster } from '../lib/cluster.js';
import { Dice, SEED } from '../lib/random.js';

const [DOCUMENTS, WINDOW, PAGE, MOVES, TRANSACTIONS] = [60, 45, 20, 12, 30];
const MIDNIGHT = Date.UTC(2026, 2, 1);
/** Each is its own key. */
const NO_INSTANTS = [
  '2026-03-01', '2026-03', '2026-02-28', '2026-03-01T00:00:00', '2026-03-01 00:30', '2026-03-01T01Z', 'soon', 'Soon', '',
  '2026-02-29T00:30:00+01:00', '2026-02-28T24:00:00Z', '2026-02-28T23:59:60Z', '2026-03-01T00:30:00+24:00',
  '2026-03-01T00:30:00+01:60', '2026-03-01T00:30:00,5+01:00', '2026-03-01T00:30.5+01:00', '2026-03-01T00:30:00 01:00',
  '2026-03-01T00:30:00+01:00 ', '2026-03-01 00:30:00 UTC[UTC]', '2026-03-01T00:30:00 Z', '2026-03-01T00:30+01:00\n',
  `2026-03-01T00:30:00+01:00[${'_'.repeat(74)}]`, '0000-01-01T00:00+01:00', '9999-12-31T23:59-01:00',
];
const cluster = withCluster(['--nodes=1']);

/** Returns one spelling of the zone. */
function zoneOf(dice, minutes) {
  if (minutes === 0 && dice.chance(70)) return dice.one(['Z', 'z', ' UTC', 'Z[UTC]']);
  const [hours, rest] = new Date(Math.abs(minutes) * 60_000).toJSON().slice(11, 16).split(':');
  const digits = dice.one([`${hours}:${rest}`, hours + rest, ...(rest === '00' ? [hours] : [])]);
  return `${dice.one(['', '', ' '])}${minutes < 0 ? '-' : '+'}${digits}${dice.one(['', '', '[Asia/Kolkata]'])}`;
}

/** Returns a text, and the key by which it sorts. The instants are few, so that many have several spellings. */
function randomTime(dice) {
  if (dice.chance(30)) {
    const text = dice.one(NO_INSTANTS);
    return { text, key: text };
  }
  const instant = MIDNIGHT + (dice.below(7) - 3) * 1_800_000;
  const fraction = dice.one(['', '', '0', '5', '500', '000000001', '0000000009']);
  const minutes = dice.one([0, 0, 60, -300, 330, -30, 1439]);
  const local = new Date(instant + minutes * 60_000).toJSON().replace('T', dice.one(['T', 'T', ' ', 't']));
  const clock = fraction ? `${local.slice(0, 19)}.${fraction}` : local.slice(0, dice.one([16, 19]));
  const key = `${new Date(instant).toJSON().slice(0, 19)}.${fraction.padEnd(9, '0').slice(0, 9)}Z`;
  return { text: clock + zoneOf(dice, minutes), key };
}

/** Returns the documents that the window must show. All texts are in ASCII. */
function windowOf(stored, { sort, collation }) {
  const fold = (text) => (collation ? text.toLowerCase() : text);
  const compare = (a, b) => Number(a > b) - Number(a < b);
  const byTime = (a, b) => compare(fold(a.key), fold(b.key)) || compare(fold(a.text), fold(b.text));
  const sign = sort.startsWith('-') ? -1 : 1;
  const byField = ([idA, a], [idB, b]) => (sort.endsWith('id') ? compare(idA, idB) : byTime(a, b));
  const sorted = [...stored].sort((a, b) => sign * byField(a, b) || compare(a[0], b[0]));
  return sorted.slice(0, WINDOW).map(([id, { text }]) => ({ id, at: text }));
}

const ORDERS = [{ sort: 'at' }, { sort: '-at' }, { sort: 'at', collation: 'caseless' }, { sort: '-id' }];
for (const [number, order] of ORDERS.entries()) {
  test(`a window with ${JSON.stringify(order)} shows only the model's states, seed ${SEED}`, async (t) => {
    const [dice, name, stored, states] = [new Dice(SEED + number), `times${number}`, new Map(), []];
    const [db, writer] = [new Coracle(cluster.leader.url), new Coracle(cluster.leader.url)];
    // The ids are times too, whose instants have another order than their texts.
    const ids = Array.from({ length: 2 * DOCUMENTS }, (_, i) => `2026-03-01T00:${10 + (i % 40)}-0${Math.floor(i / 40)}:00`);
    async function write(count) {
      const chosen = new Map(Array.from({ length: count }, () => [dice.one(ids), randomTime(dice)]));
      for (const [id, time] of chosen) stored.set(id, time);
      states.push(windowOf(stored, order));
      await writer.transaction((tx) => chosen.forEach(({ text }, id) => tx.put(name, id, { at: text })));
    }
    await write(DOCUMENTS);

    const request = db.request.bind(db);
    let writing = Promise.resolve();
    t.mock.method(db, 'request', async (method, path, options) => {
      await (writing = writing.then(() => states.length < TRANSACTIONS && write(MOVES)));
      return request(method, path.replace(/\blimit=\d\d+/, `limit=${PAGE}`), options);
    });

    const results = new EventEmitter();
    const onError = (error) => results.emit('error', error);
    const show = (documents) => results.emit('show', documents);
    t.after(db.collection(name).live({}, show, { window: { ...order, limit: WINDOW }, onError }).stop);
    for await (const [documents] of on(results, 'show', { signal: AbortSignal.timeout(120_000) })) {
      const isLast = isDeepStrictEqual(documents, states.at(-1));
      if (!states.some((state) => isDeepStrictEqual(documents, state))) assert.deepEqual(documents, states.at(-1));
      if (isLast && states.length === TRANSACTIONS) break;
    }
  });
}
