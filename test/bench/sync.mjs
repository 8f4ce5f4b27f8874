// The JavaScript half of sync.py. The first line of standard input has the settings. Each further one names a server
// and a price, and is answered with the time of that sync and this process's processor time, in seconds.

import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';
import { Coracle } from '../../sdk/js/coracle.js';

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const { url, connection, create, upsert, batchRows, feed } = JSON.parse((await lines.next()).value);
const driver = createRequire(new URL('../clients/', import.meta.url))('postgres');
const sql = (driver.default ?? driver)({ ...connection, max: 1, onnotice() {} });
const products = new Coracle(url).collection('products');

/** @param {Record<string, any>[]} rows */
async function syncPostgres(rows) {
  for (let start = 0; start < rows.length; start += batchRows) {
    const batch = rows.slice(start, start + batchRows);
    const column = (/** @type {string} */ name) => batch.map((row) => row[name]);
    await sql.unsafe(upsert, Object.keys(rows[0]).map(column), { prepare: true });
  }
}

for await (const line of lines) {
  const [server, price] = JSON.parse(line);
  if (server === 'PostgreSQL' && price === 1) await sql.unsafe(create);
  const rows = feed.map((/** @type {object} */ row) => ({ ...row, price }));

  const [began, processor] = [performance.now(), process.cpuUsage()];
  if (server === 'Coracle') await products.addAll(rows, { by: 'sku', existing: 'merge' });
  else await syncPostgres(rows);
  const { user, system } = process.cpuUsage(processor);
  console.log(JSON.stringify([(performance.now() - began) / 1000, (user + system) / 1e6]));
}
await sql.end();
