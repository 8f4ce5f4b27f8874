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
import { KEYS, UnknownItem, brokenConditions, inputs, population, range } from './contention_tpcc_workload.mjs';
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

const counts = { runs: 0, requests: 0 };
const clients = range(settings.clients).map(() => (settings.connection ? postgres : coracle).connect(settings, counts));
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

/** Returns a function like performHere(). Its counts include Python's processor time. */
function startPython() {
  const program = fileURLToPath(new URL('contention_tpcc_client.py', import.meta.url));
  const python = spawn(settings.python, ['-B', program, JSON.stringify(settings)], { stdio: ['pipe', 'pipe', 'inherit'] });
  const lines = createInterface({ input: python.stdout })[Symbol.asyncIterator]();
  return async (/** @type {Input[]} */ some) => {
    python.stdin.write(`${JSON.stringify(some)}\n`);
    const outcome = JSON.parse((await lines.next()).value);
    for (const [kind, result] of outcome.results) confirm(kind, result);
    errors.push(...outcome.errors);
    Object.assign(counts, outcome.counts);
  };
}

/** @param {Input[]} some @param {() => Promise<void>} [onTenth] which all terminals wait for */
async function performHere(some, onTenth) {
  let gate = Promise.resolve();
  const queue = some.entries();
  const runTerminal = async (/** @type {number} */ terminal) => {
    for (const [position, input] of queue) {
      if (onTenth && position > 0 && position % Math.ceil(some.length / 10) === 0) gate = gate.then(onTenth);
      await gate;
      try {
        confirm(input.kind, await clients[terminal % clients.length][input.kind](input));
      } catch (error) {
        if (!(error instanceof UnknownItem)) errors.push(`${input.kind}: ${error}`);
      }
    }
  };
  await Promise.all(range(settings.terminals).map(runTerminal));
}

const perform = settings.python ? startPython() : performHere;
setInterval(() => {}, 60_000); // Waiting for a signal does not keep Node.js running.
await clients[0].load(population(settings));
await perform(todo.slice(0, settings.warmUp));

Object.assign(counts, { runs: 0, requests: 0 });
const began = { serverMs: serverTime(), client: process.cpuUsage(), time: performance.now() };
await perform(todo.slice(settings.warmUp), settings.kill ? askForKill : undefined);
const seconds = (performance.now() - began.time) / 1000;
const { user, system } = process.cpuUsage(began.client);
const totals = { clientMs: (user + system) / 1000, ...counts, serverMs: serverTime() - began.serverMs, seconds };

await recovery;

/** @type {Tables} */
const tables = {};
for (const table of Object.keys(KEYS)) {
  tables[table] = await clients[0].rows(table);
  if (settings.terminals > 1) continue;
  digest.update(tables[table].map((row) => JSON.stringify(row, Object.keys(row).sort())).sort().join());
}
const outcome = { ...totals, errors, broken: brokenConditions(tables, settings, confirmed), digest: digest.digest('hex') };
process.stdout.write(`${JSON.stringify(outcome)}\n`, () => process.exit());
