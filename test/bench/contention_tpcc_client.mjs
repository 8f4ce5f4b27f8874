// One client process of contention_tpcc.mjs, for Coracle or PostgreSQL. It reads lines of inputs from descriptor 3.
// For each line, it prints a line with the results, the errors and the counts.

import { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import * as coracle from './contention_tpcc_coracle.mjs';
import * as postgres from './contention_tpcc_postgres.mjs';
import { UnknownItem, range } from './contention_tpcc_workload.mjs';
import { settings } from './postgres_servers.mjs';

/** @import { Input } from './contention_tpcc_workload.mjs' */

const counts = { runs: 0, requests: 0 };
const store = (settings.connection ? postgres : coracle).connect(settings, counts);

/** @param {IterableIterator<Input>} inputs which all terminals share
 *  @param {{results: unknown[], errors: string[]}} outcome */
async function runTerminal(inputs, { results, errors }) {
  for (const input of inputs) {
    try {
      results.push([input.kind, await store[input.kind](input)]);
    } catch (error) {
      if (!(error instanceof UnknownItem)) errors.push(`${input.kind}: ${error}`);
    }
  }
}

for await (const line of createInterface({ input: new Socket({ fd: 3 }) })) {
  const inputs = JSON.parse(line).values();
  const outcome = { results: [], errors: [] };
  const began = process.cpuUsage();
  Object.assign(counts, { runs: 0, requests: 0 });
  await Promise.all(range(settings.terminals).map(() => runTerminal(inputs, outcome)));
  const { user, system } = process.cpuUsage(began);
  console.log(JSON.stringify({ ...outcome, counts: { ...counts, clientMs: (user + system) / 1000 } }));
}
process.exit();
