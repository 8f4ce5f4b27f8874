// One server of docs/examples/help_desk.mjs, with customers who never rest: desk_server.mjs NAME SECONDS NODE...
//
// An error that reaches a customer ends the program. SIGUSR2 sends the customers home, and after SIGHUP the next mail
// hangs for ever.

import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { Coracle } from 'coracle';
import { report, reportHolding } from './events.mjs';
import { openHelpDesk } from './help_desk.mjs';

const [name, seconds, ...nodes] = process.argv.slice(2);
let isLeaving = false;
let hangs = false;
process.on('SIGUSR2', () => (isLeaving = true));
process.on('SIGHUP', () => (hangs = true));

async function sendMail({ ticket }) {
  report(hangs ? 'hangs' : 'mails', { ticket });
  await (hangs ? new Promise(() => {}) : sleep(5));
}

const db = new Coracle(nodes);
const lock = db.lock.bind(db);
db.lock = (lockName, options, work) => lock(lockName, options, (held) => reportHolding(held, work));
const desk = await openHelpDesk(db, sendMail, { remindAfterSeconds: 0, seconds: Number(seconds) });

await desk.signUp(`${name}@example.org`, 'correct horse');
const session = await desk.signIn(`${name}@example.org`, 'correct horse');
let [begun, opened] = [0, 0];

async function openTickets() {
  for (; !isLeaving; await sleep(100 * Math.random())) {
    const [subject, closed] = [`${name}-${++begun}.`, begun % 3 === 0];
    const id = await desk.openTicket(session, subject, 'The oar is broken.');
    const least = ++opened;
    assert.deepEqual((await desk.search(session, subject)).map((ticket) => ticket.id), [id]);
    if (closed) await desk.closeTicket(session, id);
    const total = (await desk.dashboard(session)).reduce((sum, { count }) => sum + count, 0);
    assert.ok(least <= total && total <= begun, `the dashboard has ${total} tickets, not ${least} to ${begun}`);
    report('opens', { id, subject, closed });
  }
}

async function signUpAndLeave() {
  for (let number = 0; !isLeaving; number++, await sleep(4000)) {
    const account = [`${name}.${number}@example.org`, 'correct horse'];
    await desk.signUp(...account);
    assert.equal(await desk.signOut(await desk.signIn(...account)), true);
  }
}

await Promise.all([signUpAndLeave(), ...Array.from({ length: 4 }, openTickets)]);
report('leaves');
