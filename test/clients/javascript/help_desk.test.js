// docs/examples/help_desk.mjs as its users meet it. clients_under_faults.py runs it while nodes fail.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { withCluster } from '../lib/cluster.js';
import { newProject, runNode } from '../lib/project.js';

const cluster = withCluster();

/** Runs in a process of its own, since a help desk works until its process ends. */
async function visit(nodes) {
  const { default: assert } = await import('node:assert/strict');
  const { Coracle } = await import('coracle');
  const { openHelpDesk, UserError } = await import('./help_desk.mjs');
  const fails = (promise, pattern) =>
    assert.rejects(promise, (error) => error instanceof UserError && pattern.test(error.message));
  const until = async (look) => {
    while (!(await look())) await new Promise((done) => setTimeout(done, 20));
  };
  const db = new Coracle(nodes);
  const mails = [];
  const desk = await openHelpDesk(db, (mail) => mails.push(mail), { remindAfterSeconds: 0 });

  const both = await Promise.allSettled(['ada', 'Ada'].map((name) => desk.signUp(`${name}@example.org`, 'password')));
  assert.deepEqual(both.flatMap(({ reason }) => reason?.message ?? []), ['This address has an account already.']);
  await desk.signUp('"b,o"&x=1@example.org', 'password');
  await fails(desk.signUp('eve@example.org\r\nBcc: all', 'password'), /no mail address/);
  await fails(desk.signUp('eve@example.org', 'short'), /8 to 256/);
  await fails(desk.signIn('ada@example.org', 'passwork'), /is wrong/);
  await fails(desk.signIn({ ne: '' }, 'password'), /address must have/);
  const ada = await desk.signIn('ADA@example.org', 'password');
  const bo = await desk.signIn('"b,o"&x=1@example.org', 'password');
  const users = await db.collection('users').list({}, { sort: '-email' }).toArray();
  assert.notEqual(users[0].hash, users[1].hash);
  const stored = JSON.stringify([users, await db.collection('sessions').list().toArray()]);
  assert.ok(!stored.includes('password') && !stored.includes(ada));

  const subject = '<b>100%</b> of "oars" & more + é';
  const id = await desk.openTicket(ada, subject, 'They break.');
  const other = await desk.openTicket(bo, 'Sail', 'It may break.');
  const found = async (session, words) => (await desk.search(session, words)).map((ticket) => ticket.subject);
  for (const words of ['BREAK', 'breaking', '100% & +', '<b>', '"oars', subject])
    assert.deepEqual(await found(ada, words), [subject]);
  await fails(desk.closeTicket(ada, other), /no such ticket/);
  await fails(desk.closeTicket(ada, { ne: '' }), /id must have/);
  await fails(desk.search('made up', 'break'), /sign in/);

  await until(async () => (await db.collection('tickets').count({ mails: 2 })) === 2);
  const sent = mails.filter(({ ticket }) => ticket === id).map(({ to }) => to);
  assert.deepEqual(sent, ['ada@example.org', 'agents@example.org']);

  await db.collection('users').patch(users[0].id, { agent: true });
  assert.deepEqual(await found(ada, 'break'), [subject, 'Sail']); // the shorter text ranks higher
  await desk.closeTicket(ada, other);
  await desk.closeTicket(bo, other);
  const counts = async (session) =>
    (await desk.dashboard(session)).map(({ group, count }) => `${count} ${group.status}`);
  assert.deepEqual((await counts(ada)).sort(), ['1 closed', '1 open']);
  assert.deepEqual(await counts(bo), ['1 closed']);

  await desk.signOut(bo);
  await fails(desk.dashboard(bo), /sign in/);
  const customer = async () => (await desk.search(ada, 'sail'))[0].customer;
  assert.deepEqual(await customer(), { email: users[1].email });
  await desk.signIn(users[1].email, 'password');
  await db.collection('users').delete(users[1].id);
  assert.deepEqual([await customer(), await db.collection('sessions').count()], [null, 1]);
  const hasty = await openHelpDesk(db, () => {}, { sessionSeconds: 1 });
  const brief = await hasty.signIn('ada@example.org', 'password');
  await until(async () => (await db.collection('sessions').count()) === 1);
  await fails(hasty.dashboard(brief), /sign in/);
  console.log('done');
  process.exit();
}

test('the help desk', { timeout: 120000 }, async (t) => {
  const project = newProject(t);
  cpSync(new URL('../../../docs/examples/help_desk.mjs', import.meta.url), join(project, 'help_desk.mjs'));
  const input = readFileSync(new URL('../../../docs/examples/help_desk.json', import.meta.url));
  const addresses = cluster.nodes.map(({ url }) => url).join();
  execFileSync(process.env.CORACLE_BIN, ['declarations', 'apply', '-', '--node', addresses], { input });
  const nodes = JSON.stringify(cluster.nodes.map(({ url }) => url));
  assert.equal(await runNode(t, project, `await (${visit})(${nodes});`), 'done\n');
});
