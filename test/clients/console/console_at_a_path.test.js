// The page works behind a proxy that shows the node at a path of its own.

import http from 'node:http';
import { test } from 'node:test';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { LIMIT_MS, editor, open, press, shows } from './browser.js';

const cluster = withCluster(['--cors-origin', '*']); // the page also asks the other nodes, without the proxy
const PATH = '/tools/db';
const MANY = 256; // collections, which the page shows 200 at a time

/** The URL of a proxy that answers at PATH alone, and takes it off each request. */
async function proxy(t, node) {
  const server = http.createServer((request, response) => {
    if (!request.url.startsWith(`${PATH}/`)) {
      response.writeHead(404).end();
      return;
    }
    const headers = { ...request.headers, 'x-forwarded-prefix': PATH };
    const path = request.url.slice(PATH.length);
    const onward = http.request(new URL(path, node.url), { method: request.method, headers }, (answer) => {
      response.writeHead(answer.statusCode, answer.headers);
      answer.pipe(response);
    });
    onward.on('error', () => response.destroy());
    response.on('close', () => onward.destroy());
    request.pipe(onward);
  });
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => {
    server.closeAllConnections();
    server.close();
  });
  return `http://127.0.0.1:${server.address().port}${PATH}/`;
}

test('at a path: collections beyond the first page, and a new document', { timeout: LIMIT_MS }, async (t) => {
  const operations = Array.from({ length: MANY }, (_, i) => ({
    method: 'put',
    path: `c${String(i).padStart(3, '0')}/a`,
    body: {},
  }));
  for (const some of [operations.slice(0, MANY / 2), operations.slice(MANY / 2)])
    await ask(cluster.leader, 'POST', '/v1/transactions', { body: { operations: some } });
  const page = await open(t, await proxy(t, cluster.followers[0]));
  await press(page, 'Show more');
  await page.getByRole('link', { name: `c${MANY - 1} 1` }).click();
  await shows(page, ['a']);
  await press(page, 'New');
  await editor(page).fill('{"id": "b"}');
  await press(page, 'Create');
  await shows(page, ['a', 'b']);
});
