// The program of calls_at_once.py: `node calls_at_once.mjs CALLS FAULTS NODE...` starts all calls at once, and aborts
// some. It prints a line of JSON whenever the next fault is due, and one with its findings at the end.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { Coracle, increment } from '../../../sdk/js/coracle.js';

const [calls, faults] = process.argv.slice(2, 4).map(Number);
const db = new Coracle(process.argv.slice(4), JSON.parse(process.env.CLIENT_OPTIONS));
const [fixed, added, counters] = ['fixed', 'added', 'counters'].map((name) => db.collection(name));
const FIXED = 101;
const textOf = (n) => '船'.repeat(n % 50); // responses differ in length
const say = (event) => console.log(JSON.stringify(event));

// Call n makes only a document with that n, so a second effect shows. A replay of a patch may have no document.
const KINDS = [
  async (n, signal) => assert.equal((await fixed.get(n % FIXED, { signal })).n, n % FIXED),
  async (n, signal) => assert.equal((await added.add({ n, text: textOf(n) }, { signal })).n, n),
  async (n, signal) => {
    const counter = await counters.patch(n, { n, count: increment(1) }, { create: true, signal });
    assert.equal(counter?.n ?? n, n);
  },
];

await Promise.all(Array.from({ length: FIXED }, (_, n) => fixed.put(n, { n, text: textOf(n) })));

const controllers = new Map();
const aborted = new Set();
let [writesDone, faultsDone, socketsMax] = [0, 0, 0];

/** The test needs calls under way at each fault, however fast they are. So this blocks until the fault has begun. */
function waitForFault() {
  say({ fault: faultsDone++ });
  socketsMax = Math.max(socketsMax, process.getActiveResourcesInfo().filter((name) => name === 'TCPSocketWrap').length);
  readFileSync(process.env.FAULT_PIPE);
}

async function call(n) {
  if (n % 10 === 0) controllers.set(n, new AbortController());
  const signal = controllers.get(n)?.signal;
  try {
    await KINDS[n % 3](n, signal);
  } catch (error) {
    if (!signal?.aborted || error !== signal.reason) throw error;
    aborted.add(n);
  }
  controllers.delete(n);
  // The former is probably under way, and the latter still waits.
  for (const distance of [30, 3000]) if (n % 20 === distance % 20) controllers.get(n + distance)?.abort('aborted');
  if (n % 3 > 0 && ++writesDone >= ((faultsDone + 1) * calls) / 2 / faults && faultsDone < faults) waitForFault();
}

function heapBytes() {
  globalThis.gc();
  return process.memoryUsage().heapUsed;
}

const [began, heapBefore] = [performance.now(), heapBytes()];
let all = Promise.all(Array.from({ length: calls }, (_, n) => call(n)));
const waitingBytes = heapBytes() - heapBefore;
await all;
all = undefined;
const [seconds, keptBytes] = [(performance.now() - began) / 1000, heapBytes() - heapBefore];

db.attemptSeconds = 60;
const effects = new Array(calls).fill(0);
for await (const { n } of added.list()) effects[n]++;
for await (const { n, count } of counters.list()) effects[n] += count;
const wrong = [...effects.keys()].filter((n) => n % 3 > 0 && effects[n] !== 1 && !(aborted.has(n) && effects[n] === 0));
const peakBytes = process.resourceUsage().maxRSS * 1024;
say({ wrong, aborted: aborted.size, seconds, socketsMax, waitingBytes, keptBytes, peakBytes });
