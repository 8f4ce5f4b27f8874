// A process of contention.py. Each line of its input is a job, and it prints a line with the outcome.

import { createInterface } from 'node:readline';
import { setTimeout } from 'node:timers/promises';

const [url, sdk] = process.argv.slice(2);
const { Coracle } = await import(`${sdk}/js/coracle.js`);
const db = new Coracle(url);

/** Returns two different ids, unless there is only one counter. @param {number} counters */
function chooseIds(counters) {
  const ids = new Set();
  while (ids.size < Math.min(counters, 2)) ids.add(Math.floor(Math.random() * counters));
  return ids;
}

for await (const line of createInterface({ input: process.stdin })) {
  const { count, callers, counters, seconds } = JSON.parse(line);
  const outcome = { runs: 0, thrown: 0, slowest: 0 };
  const addOne = async (tx, ids) => {
    outcome.runs++;
    for (const id of ids) tx.put('counters', id, { n: ((await tx.get('counters', id))?.n ?? 0) + 1 });
    if (seconds > 0) await setTimeout(seconds * 1000);
  };
  let left = count;
  const call = async () => {
    while (left-- > 0) {
      const [began, ids] = [performance.now(), chooseIds(counters)];
      await db.transaction((tx) => addOne(tx, ids)).catch(() => outcome.thrown++);
      outcome.slowest = Math.max(outcome.slowest, (performance.now() - began) / 1000);
    }
  };
  await Promise.all(Array.from({ length: callers }, call));
  console.log(JSON.stringify(outcome));
}
