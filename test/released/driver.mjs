// Runs steps with the JavaScript client of the tree that the argument names, as driver.py does for Python.

import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';
import { pathToFileURL } from 'node:url';
import { inspect, isDeepStrictEqual } from 'node:util';
import { runInThisContext } from 'node:vm';

const coracle = await import(pathToFileURL(`${process.argv[2]}/sdk/js/coracle.js`));
const { z } = createRequire(new URL('../clients/', import.meta.url))('zod');
const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
Object.assign(globalThis, coracle, { z, inspect, isDeepStrictEqual, meanwhile });
console.warn = () => {};

async function meanwhile() {
  console.log(JSON.stringify('meanwhile'));
  await lines.next();
}

/** Makes JSON show the types too. */
function describe(name, value) {
  const original = this[name];
  if (original instanceof Date) return `Date ${value}`;
  if (original instanceof coracle.ExactNumber) return `ExactNumber ${original.text}`;
  if (value === undefined || value === Infinity || typeof value === 'bigint') return `${typeof value} ${value}`;
  return value;
}

const say = (status, result, message) => console.log(JSON.stringify([status, JSON.stringify(result, describe), message]));

for await (const line of lines) {
  const [source, node, token] = JSON.parse(line);
  const step = runInThisContext(`async (node, token) => {
    let db, result;
    try { ${source}; } finally { await db?.close(); }
    return result;
  }`);
  try {
    say('ok', await step(node, token), '');
  } catch (error) {
    const { name, status, code, message, problem, violation, revision, outcomeUnknown } = error;
    const details = { problem, violation, revision, outcomeUnknown };
    if (error instanceof coracle.CoracleError) say(`${status} ${code} ${name}`, details, message);
    else say(name, null, message);
  }
}
