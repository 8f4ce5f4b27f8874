// The JavaScript part of sdk.py: node sdk.mjs URL ROUNDS SECONDS prints the rates of each round as JSON.

import { Coracle } from '../../sdk/js/coracle.js';

const [url, rounds, seconds] = process.argv.slice(2);
const items = new Coracle(url).collection('bench');
const headers = { 'Content-Type': 'application/json' };
const documentOf = (n) => ({ name: 'abcdefgh', price: 12.5, n, text: 'x'.repeat(80) });

async function bare(id, request) {
  const response = await fetch(`${url}/v1/collections/bench/${id}`, request);
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}

// For each kind of request: the bare library, and the client.
const KINDS = {
  writes: [(n) => bare(n, { method: 'PUT', headers, body: JSON.stringify(documentOf(n)) }), (n) => items.put(n, documentOf(n))],
  reads: [(n) => bare(n), (n) => items.get(n)],
};

async function rate(send, atOnce) {
  const began = performance.now();
  let sent = 0;
  const loop = async () => {
    while (performance.now() < began + seconds * 1000) await send(sent++ % 100);
  };
  await Promise.all(Array.from({ length: atOnce }, loop));
  return (sent * 1000) / (performance.now() - began);
}

const results = {};
for (const [kind, senders] of Object.entries(KINDS)) {
  for (const atOnce of [1, 32]) {
    const rates = [[], []];
    for (let round = 0; round <= rounds; round++) {
      for (const i of round % 2 ? [1, 0] : [0, 1]) rates[i].push(await rate(senders[i], atOnce));
    }
    results[`JavaScript, ${kind}, ${atOnce} at a time`] = rates.map((each) => each.slice(1)); // the first round warms up
  }
}
console.log(JSON.stringify(results));
