// A small help desk: sign-up, sessions, tickets, search, a dashboard, a mail queue and one scheduler.
//
//     const desk = await openHelpDesk(new Coracle(['db1:8001', 'db2:8001', 'db3:8001']), sendMail);
//
// Each deployment must first apply its indexes, references and search. Without them, two users could share an address.
//
//     coracle declarations apply help_desk.json
//
// Call its functions from the routes of your web framework. Run it on any number of servers: they share all state
// through Coracle. It stores users' text as it is, so escape that text where you put it into HTML or a mail header.

import { createHash, randomBytes, scrypt, timingSafeEqual } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { increment, lt } from 'coracle'; // not from a registry: docs/clients.md says how to install it

/** An error that is the user's, with a message to show. */
export class UserError extends Error {}

/** Parsed JSON may have an object where text is expected, and a filter would read that as operators. */
function text(name, value, min, max) {
  if (typeof value === 'string' && value.length >= min && value.length <= max) return value;
  throw new UserError(`The ${name} must have ${min} to ${max} characters.`);
}

function address(email) {
  if (!/^[^\s@]+@[^\s@]+$/.test(text('address', email, 3, 254))) throw new UserError('This is no mail address.');
  return email.toLowerCase();
}

const hash = (password, salt) => promisify(scrypt)(text('password', password, 8, 256), salt, 32, { N: 2 ** 14, p: 5 });
const sessionId = (session) => createHash('sha256').update(`${session}`).digest('hex'); // a backup signs nobody in

export async function openHelpDesk(db, sendMail, options = {}) {
  const { sessionSeconds = 1800, remindAfterSeconds = 86400, seconds = 30, log = console.error } = options;
  const [users, sessions, tickets] = ['users', 'sessions', 'tickets'].map((name) => db.collection(name));

  async function signUp(email, password) {
    const salt = randomBytes(16).toString('hex');
    const user = { email: address(email), salt, hash: (await hash(password, salt)).toString('hex'), agent: false };
    await users.add(user).catch((error) => {
      throw error.code === 'not_unique' ? new UserError('This address has an account already.') : error;
    });
  }

  /** Returns the session, for a cookie. */
  async function signIn(email, password) {
    const user = await users.first({ email: address(email) });
    if (!user || !timingSafeEqual(await hash(password, user.salt), Buffer.from(user.hash, 'hex')))
      throw new UserError('The address or the password is wrong.');
    const session = randomBytes(32).toString('base64url');
    await sessions.put(sessionId(session), { userId: user.id }, { expiresIn: sessionSeconds });
    return session;
  }

  const signOut = (session) => sessions.delete(sessionId(session));

  async function userOf(session) {
    const user = (await sessions.get(sessionId(session), { join: { user: { one: users, by: 'userId' } } }))?.user;
    if (!user) throw new UserError('Please sign in.');
    return user;
  }

  /** Agents see all tickets, and customers their own. To appoint an agent, set `agent` in the console. */
  const visibleTo = (user) => (user.agent ? {} : { userId: user.id });

  /** The ticket and its confirmation are stored together, or not at all. Returns the ticket's id. */
  async function openTicket(session, subject, body) {
    const { id: userId, email } = await userOf(session);
    const ticket = { userId, subject: text('subject', subject, 1, 200), body: text('text', body, 0, 10000) };
    return db.transaction((tx) => {
      const id = tx.add(tickets, { ...ticket, created: new Date(), status: 'open', reminded: false, mails: 0 });
      tx.queue('mail').push({ ticket: id, to: email, text: `We have received your request: ${subject}` });
      return id;
    });
  }

  async function closeTicket(session, id) {
    const filter = { ...visibleTo(await userOf(session)), id: text('id', id, 1, 64) };
    const closed = await db.transaction((tx) => tx.patchAll(tickets, filter, { status: 'closed' }));
    if (closed === 0) throw new UserError('There is no such ticket.');
  }

  async function search(session, words) {
    const match = text('search', words, 1, 100);
    const join = { customer: { one: users, by: 'userId', fields: 'email' } };
    return tickets.list(visibleTo(await userOf(session)), { match, join, limit: 20 }).toArray();
  }

  /** Counts the tickets of each day and status. */
  async function dashboard(session) {
    return tickets.groups(visibleTo(await userOf(session)), { by: ['created:10', 'status'] });
  }

  /** A mail may be sent twice if a server dies at the wrong moment. It is counted once. */
  async function deliver(mail, job) {
    await sendMail(mail);
    await job.finish((tx) => tx.patch(tickets, mail.ticket, { mails: increment(1) }));
  }

  /** Reminds the agents once of each ticket that has been open for too long. */
  async function remind(lock) {
    for (; lock.held; await sleep(1000)) {
      const created = lt(new Date(Date.now() - remindAfterSeconds * 1000));
      for await (const { id, subject } of tickets.list({ status: 'open', reminded: false, created })) {
        await db.transaction((tx) => {
          tx.holding(lock); // a scheduler that has been replaced writes nothing
          tx.patch(tickets, id, { reminded: true });
          tx.queue('mail').push({ ticket: id, to: 'agents@example.org', text: `Still open: ${subject}` });
        });
      }
    }
  }

  // Every server sends mail. One of them is the scheduler. Another takes over when it has been silent for `seconds`.
  db.queue('mail').work(deliver, { tries: 10, seconds, onError: log });
  const schedule = () => db.lock('scheduler', { seconds }, remind).catch(log).then(() => setTimeout(schedule, 1000));
  schedule();

  return { signUp, signIn, signOut, openTicket, closeTicket, search, dashboard };
}
