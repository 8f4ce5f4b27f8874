// A process of contention.py. Each line of its input is a job, and it prints a line with the outcome.

import { createInterface } from 'node:readline';
import { Coracle } from '../../sdk/js/coracle.js';

const db = new Coracle(process.argv[2]);

for await (const line of createInterface({ input: process.stdin })) {
  const { count, callers } = JSON.parse(line);
  const outcome = { runs: 0, thrown: 0, slowest: 0 };
  const addOne = async (tx) => {
    outcome.runs++;
    tx.put('counters', 'popular', { n: (await tx.get('counters', 'popular')).n + 1 });
  };
  let left = count;
  const call = async () => {
    while (left-- > 0) {
      const began = performance.now();
      await db.transaction(addOne).catch(() => outcome.thrown++);
      outcome.slowest = Math.max(outcome.slowest, (performance.now() - began) / 1000);
    }
  };
  await Promise.all(Array.from({ length: callers }, call));
  console.log(JSON.stringify(outcome));
}
