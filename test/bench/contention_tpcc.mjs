// One row of contention_tpcc.py. It prints a line after each tenth of the transactions, and then the outcome as JSON.

import { createHash } from 'node:crypto';
import { readFileSync, readdirSync } from 'node:fs';
import * as coracle from './contention_tpcc_coracle.mjs';
import * as postgres from './contention_tpcc_postgres.mjs';
import { KEYS, UnknownItem, brokenConditions, inputs, population, range } from './contention_tpcc_workload.mjs';
import { settings } from './postgres_servers.mjs';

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

/** @param {import('./contention_tpcc_workload.mjs').Input[]} some @param {() => void} [onTenth] */
async function perform(some, onTenth) {
  const queue = some.entries();
  const runTerminal = async (/** @type {number} */ terminal) => {
    for (const [position, input] of queue) {
      if (position > 0 && position % Math.ceil(some.length / 10) === 0) onTenth?.();
      try {
        const result = await clients[terminal % clients.length][input.kind](input);
        if (input.kind === 'newOrder' || input.kind === 'payment') confirmed[input.kind]++;
        if (input.kind === 'delivery') confirmed.delivery += result.length;
        digest.update(JSON.stringify(result));
      } catch (error) {
        if (!(error instanceof UnknownItem)) errors.push(`${input.kind}: ${error}`);
      }
    }
  };
  await Promise.all(range(settings.terminals).map(runTerminal));
}

await clients[0].load(population(settings));
await perform(todo.slice(0, settings.warmUp));

Object.assign(counts, { runs: 0, requests: 0 });
const began = { serverMs: serverTime(), client: process.cpuUsage(), time: performance.now() };
await perform(todo.slice(settings.warmUp), () => console.log('tenth'));
const seconds = (performance.now() - began.time) / 1000;
const { user, system } = process.cpuUsage(began.client);
const totals = { ...counts, clientMs: (user + system) / 1000, serverMs: serverTime() - began.serverMs, seconds };

/** @type {import('./contention_tpcc_workload.mjs').Tables} */
const tables = {};
for (const table of Object.keys(KEYS)) {
  tables[table] = await clients[0].rows(table);
  if (settings.terminals > 1) continue;
  digest.update(tables[table].map((row) => JSON.stringify(row, Object.keys(row).sort())).sort().join());
}
const outcome = { ...totals, errors, broken: brokenConditions(tables, settings, confirmed), digest: digest.digest('hex') };
process.stdout.write(`${JSON.stringify(outcome)}\n`, () => process.exit());
