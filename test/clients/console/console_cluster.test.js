// The page shows the cluster: how it does, the election, who died. It goes on when the node that served it is
// gone, stands still, or is behind a proxy that does not reach it.

import assert from 'node:assert/strict';
import http from 'node:http';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { mergeHealth } from '../../../src/web/console/shared/health.js';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { editor, health, LIMIT_MS, open, press, row, shows, whole } from './browser.js';

const cluster = withCluster([], { elections: true });

test('a leader dies that had served the page', { timeout: LIMIT_MS }, async (t) => {
  const old = cluster.leader;
  const page = await open(t, old.url);
  const node = (name) => page.getByRole('row').filter({ has: page.locator('b', { hasText: name }) });
  await page.getByRole('heading', { name: `healthy: accepts writes, the leader is ${old.name}` }).waitFor();
  for (const { name } of cluster.nodes) await node(name).getByText('up to date').waitFor();
  await page.getByRole('heading', { name: `Node ${old.name} leads` }).waitFor();

  await whole(page);
  await cluster.tell('kill', old.name);
  const next = cluster.leader;
  await page.getByText(`${old.name} does not answer any more. The console now uses`).waitFor();
  await page.getByRole('heading', { name: `attention: accepts writes, the leader is ${next.name}` }).waitFor();
  await node(old.name)
    .getByText(/silent for \d+ s, since/)
    .waitFor();
  await page.getByText('3 voters, 1 of them silent; none of the others may fail').waitFor();
  await page.getByRole('button', { name: `${next.name} took over from ${old.name}` }).waitFor();
  await page.getByText(new RegExp(`The former leader ${old.name} .* Node ${next.name} won term`)).waitFor();

  // The page is whole without the node that served it.
  await page.getByLabel('New collection').fill('after');
  await press(page, 'Add the collection');
  await press(page, 'New');
  await editor(page).fill('{"id": "a", "n": 0.10}');
  await press(page, 'Create');
  await shows(page, ['a']);
  assert.equal((await ask(next, 'GET', '/v1/collections/after/a')).text, '{"id":"a","n":0.10}');

  await cluster.tell('start', old.name);
  await page.getByRole('link', { name: 'Coracle', exact: true }).click();
  await node(old.name).getByText('follower').waitFor();
  await node(old.name).getByText('up to date').waitFor();
});

test('the findings of the nodes, and those that only a client can make', { timeout: LIMIT_MS }, async (t) => {
  const [last, ...others] = cluster.nodes;
  const page = await open(t, last.url);
  const says = (text) => page.locator('#headline, #notes li').filter({ hasText: text }).waitFor();
  await ask(last, 'POST', '/v1/tokens', { body: { name: 'soon', may: 'watch', expires_in: 90000 } });
  await says('A token expires within 2 days');
  await says(/^healthy/);
  await ask(last, 'DELETE', '/v1/tokens/soon');
  await cluster.tell('kill', others[0].name);
  await says(`Node ${others[0].name} is out of contact with the leader.`);
  await cluster.tell('kill', others[1].name);
  await says('no writes: only 1 of 3 voters can be reached from here, and writes need 2');
  await says('coracle recover');
  await cluster.tell('start', others[1].name);
  await cluster.tell('start', `${others[0].name} --max-document-bytes=2000000`);
  await says(/^--max-document-bytes differs: .*2000000 on /);
  await says(/^attention/);
  await cluster.tell('kill', others[0].name);
  await cluster.tell('start', others[0].name);
  await says(/^healthy/);
});

test('a lone node needs attention only if it reports a warning', () => {
  const healthWith = (severity) => {
    const health = { summary: 'size 3, 1 voter', findings: [{ severity, text: 'Start two more.' }] };
    const body = { self: '1', leader: { id: '1', name: 'a' }, members: [{ id: '1', name: 'a', role: 'voter' }], health };
    return mergeHealth(body, new Map([['1', { body }]]));
  };
  const calm = { verdict: 'healthy', summary: 'one node, a, takes reads and writes', notes: ['Start two more.'] };
  assert.deepEqual(healthWith('info'), calm);
  assert.equal(healthWith('warning').verdict, 'attention');
});

test('the health names the intended size only if the voters differ from it', () => {
  const members = ['a', 'b', 'c'].map((id) => ({ id, name: id, role: 'voter', up: true }));
  const sentences = {
    'size 3, 3 voters; 1 may fail': '3 voters; 1 may fail without stopping writes',
    'size 3, 2 voters; none may fail': '2 voters (3 intended); none may fail',
  };
  for (const [summary, shown] of Object.entries(sentences)) {
    const body = { self: 'a', leader: members[0], members, health: { summary, findings: [] } };
    const answers = new Map(members.map(({ id }) => [id, { body: { ...body, self: id } }]));
    assert.equal(mergeHealth(body, answers).summary, `accepts writes, the leader is a; ${shown}`);
  }
});

test('a broken link counts only if the node at its other end is running', () => {
  const healthWith = (up, uptime_ms) => {
    const members = ['a', 'b', 'c'].map((id) => ({ id, name: id, role: 'voter', up: id !== 'c' || up }));
    const link = { severity: 'warning', node: 'b', peer_id: 'c', text: 'b cannot connect to c.' };
    const bodies = members.map(({ id }) => {
      const health = { summary: 'size 3, 3 voters; 1 may fail', findings: id === 'b' ? [link] : [] };
      return { self: id, leader: members[0], members, health, uptime_ms };
    });
    return mergeHealth(bodies[0], new Map(bodies.map((body) => [body.self, { body }])));
  };
  const summary = 'accepts writes, the leader is a; 3 voters; links between them are broken';
  assert.deepEqual(healthWith(true, 60000), { verdict: 'attention', summary, notes: ['b cannot connect to c.'] });
  assert.deepEqual([healthWith(false, 60000).notes, healthWith(true, 100).notes], [[], []]);
});

test('a follower alone cannot tell that the cluster is healthy', { timeout: LIMIT_MS }, async (t) => {
  const [reached, hidden] = cluster.followers;
  const page = await open(t, 'about:blank');
  await page.route((url) => url.origin !== reached.url, (route) => route.abort());
  await page.goto(reached.url);
  await page.getByRole('heading', { name: new RegExp(`^partial view: .* reaches only ${reached.name},`) }).waitFor();
  await page.getByText(`Open the console of ${cluster.leader.name}`).waitFor();
  await page.getByRole('rowheader', { name: `${hidden.name} not reachable from this browser` }).waitFor();
});

const STANDS = /^No node answers\. This data is from \d\d:\d\d:\d\d\. The console keeps trying to reconnect\.$/;
const prices = '/v1/collections/prices/oar';
const put = (price) => ask(cluster.leader, 'PUT', prices, { body: { price } });

test('nodes that stand still', { timeout: LIMIT_MS }, async (t) => {
  const signal = (nodes, name) => nodes.forEach(({ pid }) => process.kill(pid, name));
  t.after(() => signal(cluster.nodes, 'SIGCONT')); // or they could not be ended
  await put(1);
  const [home] = cluster.followers;
  const page = await open(t, `${home.url}/#/c/prices`);
  await row(page, 'oar').getByText('1', { exact: true }).waitFor();
  await health(page, 'healthy');

  signal([home], 'SIGSTOP');
  await page.getByText(`${home.name} does not answer any more. The console now uses`).waitFor();
  await put(2);
  await row(page, 'oar').getByText('2', { exact: true }).waitFor();
  await health(page, 'attention');

  signal(cluster.nodes, 'SIGSTOP');
  await page.getByText(STANDS).waitFor();
  assert.ok(await row(page, 'oar').isVisible()); // what is known stays
  signal(cluster.nodes, 'SIGCONT');
  await page.getByText(STANDS).waitFor({ state: 'detached' });
  await health(page, 'healthy');
  await ask(home, 'PUT', prices, { body: { price: 3 } });
  await row(page, 'oar').getByText('3', { exact: true }).waitFor();
});

/** Passes everything on to a node, or answers as a proxy does that does not reach it. With `safe` it answers as a node
 * does that has got a certificate, and is reached by https at that URL. */
async function startProxy(t, node) {
  const proxy = { isCut: false, safe: '' };
  const server = http.createServer((request, response) => {
    if (proxy.safe) {
      const isNavigation = request.headers.accept.includes('text/html');
      response.writeHead(isNavigation ? 307 : 403, {
        'content-type': 'application/problem+json',
        ...(isNavigation && { location: proxy.safe + request.url }),
      });
      response.end('{"code": "https_required", "detail": "Go there by https."}');
      return;
    }
    if (proxy.isCut) {
      response.writeHead(502, { 'content-type': 'text/html' });
      response.end('<html><body><h1>502 Bad Gateway</h1></body></html>');
      return;
    }
    const { method, headers, url: path } = request;
    const passed = http.request(node.url + path, { method, headers }, (answer) => {
      response.writeHead(answer.statusCode, answer.headers);
      answer.pipe(response);
    });
    passed.on('error', () => response.destroy());
    response.on('close', () => passed.destroy());
    request.pipe(passed);
  });
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => {
    server.close();
    server.closeAllConnections();
  });
  proxy.url = `http://127.0.0.1:${server.address().port}`;
  return proxy;
}

test('a node that is restarted with a certificate', { timeout: LIMIT_MS }, async (t) => {
  await put(5);
  const [plain, safe] = [await startProxy(t, cluster.leader), await startProxy(t, cluster.leader)];
  const page = await open(t, `${plain.url}/#/c/prices`, {}, /Failed to load resource|blocked by CORS policy/);
  await row(page, 'oar').getByText('5', { exact: true }).waitFor();
  plain.safe = safe.url;
  await page.waitForURL(`${safe.url}/#/c/prices`);
  await row(page, 'oar').getByText('5', { exact: true }).waitFor();
});

test('a proxy that does not reach its node for a while', { timeout: LIMIT_MS }, async (t) => {
  await put(4);
  await cluster.findLeader(); // through a follower alone, the page would have a partial view
  const proxy = await startProxy(t, cluster.leader);
  // The nodes themselves do not know the page's origin, so it reaches them through the proxy only.
  const page = await open(t, `${proxy.url}/#/c/prices`, {}, /Failed to load resource|blocked by CORS policy/);
  await row(page, 'oar').getByText('4', { exact: true }).waitFor();
  await page.getByText(/^healthy/).waitFor();
  await page.getByRole('link', { name: 'oar' }).click();
  await page.getByText(/As of revision/).waitFor();
  await editor(page).fill('{"id": "oar", "price": 5}');

  proxy.isCut = true;
  await press(page, 'Save');
  await page.getByText(STANDS).waitFor();
  await page.getByText('Still waiting for the cluster to respond.').waitFor();
  proxy.isCut = false;
  await page.getByText('Saved oar.').waitFor();
  await row(page, 'oar').getByText('5', { exact: true }).waitFor();
  await page.getByText(STANDS).waitFor({ state: 'detached' });
  await put(6);
  await row(page, 'oar').getByText('6', { exact: true }).waitFor();
});

test('seven windows, and one that nobody sees', { timeout: LIMIT_MS }, async (t) => {
  await put(7);
  const first = await open(t, `${cluster.leader.url}/#/c/prices`);
  const pages = [first];
  while (pages.length < 7) {
    const page = await first.context().newPage();
    await page.goto(`${cluster.leader.url}/#/c/prices`);
    pages.push(page);
  }
  const all = (price) =>
    Promise.all(pages.map((page) => row(page, 'oar').getByText(price, { exact: true }).waitFor()));
  await all('7');
  await put(8);
  await all('8');

  const page = pages.pop();
  const turn = (isHidden) =>
    page.evaluate((hidden) => {
      Object.defineProperty(document, 'hidden', { value: hidden, configurable: true });
      document.dispatchEvent(new Event('visibilitychange'));
    }, isHidden);
  await turn(true);
  let asked = [];
  page.on('request', (request) => asked.push(request.url()));
  await put(9);
  await all('9');
  // Polls and counts that were under way or due may still ask. After them the window must be quiet.
  for (let round = 0; round === 0 || asked.length > 0; round++) {
    assert.ok(round < 10, `the hidden window keeps asking for ${asked}`);
    asked = [];
    await sleep(2000); // in which any other window asks several times
  }
  assert.ok(await row(page, 'oar').getByText('8', { exact: true }).isVisible());
  await turn(false);
  await row(page, 'oar').getByText('9', { exact: true }).waitFor();
});
