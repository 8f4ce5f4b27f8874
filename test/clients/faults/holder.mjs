// Takes the lock `shared` again and again: holder.mjs STAY SECONDS NODE... See holder.py, which does the same.

import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { Coracle } from 'coracle';
import { report, reportHolding } from './events.mjs';

const [stay, seconds, ...nodes] = process.argv.slice(2);
const db = new Coracle(nodes);

async function work({ signal, token }) {
  if (!existsSync(stay)) return sleep(Math.random() < 0.1 ? seconds * 400 : 20);
  report('stays', { token });
  await once(signal, 'abort');
}

for (; ; await sleep(100 + 200 * Math.random())) {
  await db.lock('shared', { seconds: Number(seconds) }, (lock) => reportHolding(lock, work)).catch((error) => {
    if (error.code !== 'lock_lost') throw error;
  });
}
