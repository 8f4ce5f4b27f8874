// One row of contention_tpcc.py. It prints the outcome as JSON. With --kill, it asks for a kill after each tenth of the
// transactions, as soon as SIGUSR2 has told that the cluster has recovered from the last one.

import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, readdirSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import * as coracle from './contention_tpcc_coracle.mjs';
import * as postgres from './contention_tpcc_postgres.mjs';
import { KEYS, brokenConditions, inputs, population, range } from './contention_tpcc_workload.mjs';
import { settings } from './postgres_servers.mjs';

/** @import { Input, Tables } from './contention_tpcc_workload.mjs' */

const TICK_MS = 10;

/** Returns the processor time of the servers and their children, in milliseconds. */
function serverTime() {
  let ticks = 0;
  for (const pid of readdirSync('/proc').map(Number).filter(Boolean)) {
    try {
      const text = readFileSync(`/proc/${pid}/stat`, 'utf8');
      const [, parent, ...rest] = text.slice(text.lastIndexOf(')') + 2).split(' ').map(Number);
      if (settings.pids.includes(pid) || settings.pids.includes(parent)) ticks += rest[9] + rest[10] + rest[11] + rest[12];
    } catch {
      // The process has ended.
    }
  }
  return ticks * TICK_MS;
}

/** The sums of all clients. @type {Record<string, number>} */
const counts = { runs: 0, requests: 0, clientMs: 0 };
// This process only loads and checks the data.
const { connect } = settings.connection ? postgres : coracle;
const store = connect({ ...settings, terminals: 1 }, { runs: 0, requests: 0 });
const todo = inputs(settings, settings.warmUp + settings.transactions);
const confirmed = { newOrder: 0, payment: 0, delivery: 0 };
/** @type {string[]} */
const errors = [];
// With one terminal, both databases must give the same results and end with the same rows.
const digest = createHash('sha256');

/** @type {Promise<unknown> | undefined} */
let recovery;
async function askForKill() {
  await recovery;
  recovery = once(process, 'SIGUSR2');
  console.log('kill');
}

/** @param {Input['kind']} kind @param {any} result */
function confirm(kind, result) {
  if (kind === 'newOrder' || kind === 'payment') confirmed[kind]++;
  if (kind === 'delivery') confirmed.delivery += result.length;
  digest.update(JSON.stringify(result));
}

/** Starts a client process with its share of the terminals. Returns a function that lets it perform transactions. */
function startClient() {
  const program = fileURLToPath(new URL(`contention_tpcc_client.${settings.python ? 'py' : 'mjs'}`, import.meta.url));
  const [command, ...options] = settings.python ? [settings.python, '-B'] : [process.execPath];
  /** @type {any} */
  const child = spawn(command, [...options, program], { stdio: ['pipe', 'pipe', 'inherit', 'pipe'] });
  child.stdin.end(JSON.stringify({ ...settings, terminals: settings.terminals / settings.clients }));
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return async (/** @type {Input[]} */ some) => {
    child.stdio[3].write(`${JSON.stringify(some)}\n`);
    const outcome = JSON.parse((await lines.next()).value);
    for (const [kind, result] of outcome.results) confirm(kind, result);
    errors.push(...outcome.errors);
    for (const name of Object.keys(counts)) counts[name] += outcome.counts[name];
  };
}

const clients = range(settings.clients).map(startClient);

/** Deals the inputs out to the clients. @param {Input[]} some */
const perform = (some) =>
  Promise.all(clients.map((client, k) => client(some.filter((_, i) => i % clients.length === k))));

setInterval(() => {}, 60_000); // Waiting for a signal does not keep Node.js running.
await store.load(population(settings));
await perform(todo.slice(0, settings.warmUp));

Object.assign(counts, { runs: 0, requests: 0, clientMs: 0 });
const began = { serverMs: serverTime(), time: performance.now() };
const partLength = Math.ceil(settings.transactions / (settings.kill ? 10 : 1));
for (let start = settings.warmUp; start < todo.length; start += partLength) {
  if (start > settings.warmUp) await askForKill();
  await perform(todo.slice(start, start + partLength));
}
const seconds = (performance.now() - began.time) / 1000;
const totals = { ...counts, serverMs: serverTime() - began.serverMs, seconds };

await recovery;

/** @type {Tables} */
const tables = {};
for (const table of Object.keys(KEYS)) {
  tables[table] = await store.rows(table);
  if (settings.terminals > 1) continue;
  digest.update(tables[table].map((row) => JSON.stringify(row, Object.keys(row).sort())).sort().join());
}
const outcome = { ...totals, errors, broken: brokenConditions(tables, settings, confirmed), digest: digest.digest('hex') };
process.stdout.write(`${JSON.stringify(outcome)}\n`, () => process.exit());
