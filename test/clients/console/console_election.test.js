// The diagram of real elections: its order, its words, and its size. For 50 elections in place of 4:
//
//   CORACLE_ELECTIONS=50 CORACLE_BIN=BUILD/coracle node --test test/clients/console/console_election.test.js

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { ask } from '../lib/client.js';
import { startCluster } from '../lib/cluster.js';
import { examine } from './axe.js';
import { LIMIT_MS, open, press, see, whole } from './browser.js';
import { checkDiagram, readDiagram, textOf } from './causal_order.js';

const ELECTIONS = Number(process.env.CORACLE_ELECTIONS ?? 4);
const LAPTOP = { viewport: { width: 1366, height: 768 } };
const HOUR_MS = 3600000;

const get = async (node, path) => JSON.parse((await ask(node, 'GET', path)).text);

/** Waits until `look` returns something, or the test's time is over. */
async function until(t, look) {
  for (;;) {
    const found = await look();
    if (found) return found;
    await sleep(100, undefined, { signal: t.signal });
  }
}

/** The clock of b is an hour behind that of a, and so on. So by the clocks, many replies precede their requests. */
const clockError = (name) => ('a'.charCodeAt(0) - name.charCodeAt(0)) * HOUR_MS;

/** Opens the console with wrong clocks. `logs` collects the events of each node as the page gets them. */
async function openWithWrongClocks(t, node) {
  const page = await open(t, 'about:blank', LAPTOP);
  const logs = {};
  await page.route('**/v1/cluster/events?*', async (route) => {
    try {
      const response = await route.fetch({ url: route.request().url().split('?')[0] });
      const json = await response.json();
      const log = (logs[json.node] ??= []);
      for (const event of json.events) {
        event.number += clockError(json.node);
        event.time = new Date(Date.parse(event.time) + clockError(json.node)).toISOString();
        if (event.number > (log.at(-1)?.number ?? 0)) log.push(event);
      }
      await route.fulfill({ response, json });
    } catch {
      await route.abort().catch(() => {}); // the node was killed, or the window is closed
    }
  });
  await page.goto(node.url);
  await whole(page);
  return { page, logs };
}

/** Waits until the nodes agree on a leader after the term `past`, and the page has drawn that election. */
const drawnElection = (t, { page, logs }, nodes, past) =>
  until(t, async () => {
    const views = await Promise.all(nodes.map((node) => get(node, '/v1/cluster')));
    const [{ term, leader }] = views;
    if (term <= past || !views.every((view) => view.leader && view.term === term)) return undefined;
    const hasHandshake = ({ name }) => {
      const start = logs[name]?.findLastIndex((event) => event.name === 'step_5' && event.text.endsWith(` ${term}`));
      return start >= 0 && logs[name].slice(start).some((event) => event.name === 'step_7');
    };
    const header = page.locator('.election header', { hasText: `Node ${leader.name} leadsTerm ${term},` });
    if (!nodes.every(hasHandshake) || !(await header.isVisible())) return undefined;
    const marks = await readDiagram(page);
    const hasLeadersLog = marks.some(({ lines }) => lines.some(({ text }) => text.startsWith('step 7: saved')));
    return hasLeadersLog && (await header.isVisible()) && { marks, term, leader: leader.name };
  });

/** Each causes an election, calls `check` with the nodes that take part, and makes the cluster whole again. */
const CHANGES = {
  async 'first election'(cluster, check) {
    await check(cluster.nodes);
  },
  async 'killed leader'(cluster, check) {
    const { name } = cluster.leader;
    await cluster.tell('kill', name);
    await check(cluster.nodes);
    await cluster.tell('start', name);
  },
  async transfer(cluster, check, t) {
    await until(t, async () => {
      await cluster.findLeader();
      return (await ask(cluster.leader, 'POST', '/v1/cluster/leader')).status === 200;
    });
    await check(cluster.nodes);
  },
  async 'restart of all'(cluster, check) {
    const names = [...cluster.followers, cluster.leader].map(({ name }) => name);
    for (const name of names) await cluster.tell('kill', name);
    for (const name of names) await cluster.tell('start', name);
    await check(cluster.nodes);
  },
  async 'paused leader'(cluster, check) {
    const { pid } = cluster.leader;
    process.kill(pid, 'SIGSTOP');
    await check(cluster.followers).finally(() => process.kill(pid, 'SIGCONT'));
  },
};

const changes = Object.entries(CHANGES);
for (let done = 0; done < ELECTIONS; done += changes.length) {
  const voters = done % 2 === 0 ? 3 : 5;
  test(`elections of ${voters} nodes are drawn in causal order, whatever the clocks say`, { timeout: LIMIT_MS }, async (t) => {
    const cluster = await startCluster(t, [`--nodes=${voters}`], { elections: true });
    const watched = await openWithWrongClocks(t, cluster.nodes[0]);
    let past = 0;
    for (const [name, change] of changes.slice(0, ELECTIONS - done)) {
      const check = async (nodes) => {
        const { marks, term, leader } = await drawnElection(t, watched, nodes, past);
        const facts = { term, leader, voters, logs: watched.logs };
        checkDiagram(marks, facts);
        assert.throws(() => checkDiagram(marks.map((mark) => ({ ...mark, y: -mark.y })), facts));
        const rows = new Set(marks.map(({ y }) => y)).size;
        t.diagnostic(`${name}, ${rows} rows: ${await watched.page.locator('.election-reason').textContent()}`);
        past = term;
      };
      await cluster.findLeader();
      await change(cluster, check, t);
    }
  });
}

test('the eight steps fit the screen, and open to the log', { timeout: LIMIT_MS }, async (t) => {
  const cluster = await startCluster(t, ['--nodes=5', '--follower-writes=redirect']);
  const { leader, followers } = cluster;
  const [b, c, d, e] = followers.map(({ name }) => name);
  const page = await open(t, followers[0].url, LAPTOP);
  await see(page, `Node ${leader.name} was the first to bind the UDP port, so it created the cluster.`);
  await see(page, `A write to ${b}, ${c}, ${d} or ${e} is redirected to the leader.`);
  assert.equal((await page.locator('.step-number').allTextContents()).join(''), '122345678');
  const { y, height } = await page.locator('.election').boundingBox();
  assert.ok(y + height <= LAPTOP.viewport.height, `the election ends at ${y + height}`);

  const line = page.getByText(`step 5: sent CREDENTIALS to follower ${b}`);
  assert.ok(await line.isHidden());
  await page.locator('summary', { has: page.getByTitle('Step 5') }).press('Enter');
  await line.waitFor();
  await examine(page, 'an opened step');

  // A restart is no election, and the opened row stays open.
  await cluster.tell('kill', b);
  await cluster.tell('start', `${b} --follower-writes=forward`);
  await see(page, `A write to ${b} is forwarded to the leader. A write to ${c}, ${d} or ${e} is redirected`);
  assert.ok(await line.isVisible());
  await page.getByRole('button', { name: `${b} joined ${leader.name}` }).click();
  await page.getByTitle('Step 7').waitFor();
  assert.deepEqual((await readDiagram(page)).map(textOf).slice(-3), [
    `7 SAVED ${leader.name}>${b}`,
    `8 writes ${leader.name}`,
    `8 reads ${b}`,
  ]);
  await press(page, 'Back to the latest');
  await press(page, 'Log');
  await see(page, 'membership: voters');
});

test('a lone node, before and after a restart', { timeout: LIMIT_MS }, async (t) => {
  const cluster = await startCluster(t, ['--nodes=1']);
  const page = await open(t, cluster.leader.url, { viewport: { width: 390, height: 844 } });
  await see(page, 'The leader takes reads and writes.');
  const drawn = (await readDiagram(page)).map(textOf);
  assert.deepEqual(drawn, ['1 bind a>UDP port', '2 bound UDP port>a', '2 leader a', '8 writes a']);
  await whole(page);
  await cluster.tell('kill', 'a');
  await cluster.tell('start', 'a');
  await see(page, 'Node a restarted, and found no leader. Node a won term 2.');
});
