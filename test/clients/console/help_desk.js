// The data of a help desk (docs/examples/help_desk.mjs), for tests and screenshots of the console. It is the same in
// every run: 588 tickets of which 300 are closed, 40 users, 12 sessions of which 2 never expire, and 3 mails.

import assert from 'node:assert/strict';
import { ask } from '../lib/client.js';

const SUBJECTS = [
  'Cannot sign in',
  'The invoice shows the wrong address',
  'Export stops after 100 rows',
  'Please add a dark theme',
  'Charged twice in November',
  'The reset mail never arrives',
  'Search finds nothing with quotes',
];
const TAGS = [['bug'], ['billing'], ['bug', 'vip'], [], ['idea']];
const TEAMS = ['support', 'billing', 'support', 'product', 'support', 'billing'];
const FIRST_MS = Date.parse('2026-11-30T08:00:00Z');
const DAY_MS = 86400000;

const email = (n) => `u${n}@example.org`;
const numbers = (count) => Array.from({ length: count }, (_, i) => i + 1);

function ticket(id) {
  const place = (id * 121) % 588; // each number once, in another order
  return {
    id,
    subject: SUBJECTS[(id * id + Math.floor(id / 7)) % SUBJECTS.length],
    status: place < 300 ? 'closed' : place < 490 ? 'open' : 'waiting',
    team: TEAMS[id % TEAMS.length],
    tags: TAGS[id % TAGS.length],
    email: email(((id * 7) % 40) + 1),
    billed: ((id * 37) % 120) / 4,
    created: new Date(FIRST_MS + Math.floor(21 * DAY_MS * (id / 588) ** 0.8)).toISOString(),
  };
}

export async function fillHelpDesk(node) {
  const send = async (method, path, body, headers) => {
    const answer = await ask(node, method, `/v1/collections/${path}`, { body, headers });
    assert.ok(answer.status < 300, answer.text);
  };
  const add = (collection, documents) =>
    send('POST', collection, documents.map((document) => `${JSON.stringify(document)}\n`).join(''), {
      'content-type': 'application/x-ndjson',
    });
  await add('tickets', numbers(588).map(ticket));
  await add('users', numbers(40).map((n) => ({ id: `u${n}`, email: email(n), agent: n <= 4 })));
  await add('mail', numbers(3).map((n) => ({ id: `m${n}`, ticket: 585 + n, to: email(n), state: 'ready' })));
  for (const n of numbers(12))
    await send('PUT', `sessions/s${n}${n > 2 ? `?expires_in=${n * 600}` : ''}`, { user: `u${n}` });
  for (const index of ['users/indexes/email?unique=caseless', 'tickets/indexes/email,created', 'tickets/indexes/*'])
    await send('PUT', index);
}
