// What the programs of this folder tell clients_under_faults.py: one JSON object a line, with the time of
// CLOCK_MONOTONIC.

import { writeSync } from 'node:fs';

export function report(event, fields = {}) {
  writeSync(1, `${JSON.stringify({ event, at: Number(process.hrtime.bigint()) / 1e9, ...fields })}\n`);
}

/** Runs `work` as the holder of a lock, and reports until when it believes so: until it is told, or is done. */
export async function reportHolding(lock, work) {
  const { token, signal } = lock;
  const told = () => report('told', { token });
  report('begins', { token });
  signal.addEventListener('abort', told);
  try {
    return await work(lock);
  } finally {
    signal.removeEventListener('abort', told);
    if (!signal.aborted) report('ends', { token });
  }
}
