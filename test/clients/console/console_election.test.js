// The diagram of real elections: its order, its words, and its size. For 50 elections in place of 4:
//
//   CORACLE_ELECTIONS=50 CORACLE_BIN=BUILD/coracle node --test test/clients/console/console_election.test.js

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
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
  const cluster = await startCluster(t, ['--nodes=5']);
  const { leader, followers } = cluster;
  const [b, c, d, e] = followers.map(({ name }) => name);
  const page = await open(t, followers.at(-1).url, LAPTOP);
  await see(page, `Node ${leader.name} was the first to bind the UDP port, so it created the cluster.`);
  await page.getByRole('img', { name: `in use, from UDP port to ${b}, ${c}, ${d} and ${e}` }).waitFor();
  await see(page, 'A write to a follower is redirected to the leader, or forwarded if');
  assert.equal((await page.locator('.step-number').allTextContents()).join(''), '12345678');
  const { y, height } = await page.locator('.election').boundingBox();
  assert.ok(y + height <= (await page.locator('#curl').boundingBox()).y, `the election ends at ${y + height}`);

  const line = page.getByText(`step 5: sent CREDENTIALS to follower ${b}`);
  assert.ok(await line.isHidden());
  await page.locator('summary', { has: page.getByTitle('Step 5') }).press('Enter');
  await line.waitFor();
  assert.match(await page.locator('.sequence [open] li').first().textContent(), /step 5: sent/);
  await examine(page, 'an opened step');

  // A restart is no election, and the opened row stays open.
  await cluster.tell('kill', b);
  await cluster.tell('start', `${b} --follower-writes=forward`);
  await cluster.tell('kill', c);
  await cluster.tell('start', `${c} --follower-writes=redirect`);
  await see(page, `A write to ${b} is forwarded to the leader. A write to ${c} is redirected to the leader. `);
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

  for (const name of [b, c, leader.name]) await cluster.tell('kill', name);
  await page.getByRole('heading', { name: 'No leader is known' }).waitFor();
});

test('a lone node, before and after a restart', { timeout: LIMIT_MS }, async (t) => {
  const cluster = await startCluster(t, ['--nodes=1']);
  const page = await open(t, cluster.leader.url, { viewport: { width: 390, height: 844 } });
  await see(page, 'The leader takes reads and writes.');
  const drawn = (await readDiagram(page)).map(textOf);
  assert.deepEqual(drawn, ['1 bind a>UDP port', '2 bound UDP port>a', 'leader a', '8 writes a']);
  await whole(page);
  await cluster.tell('kill', 'a');
  await cluster.tell('start', 'a');
  await see(page, 'Node a restarted, and found no leader. Node a won term 2.');
});

// No test can force a split vote. These events are from five real nodes of 0.6.0 with --peers and a short election
// timeout, whose leader b was paused.
const RECORDED = readFileSync(new URL('split_vote.ndjson', import.meta.url), 'utf8').trim().split('\n').map(JSON.parse);

test('a recorded split vote of 0.6.0', { timeout: LIMIT_MS }, async (t) => {
  const cluster = await startCluster(t, ['--nodes=5']);
  const recordedLogs = () =>
    Object.fromEntries(cluster.nodes.map(({ name }) => [name, RECORDED.filter(({ node }) => node === name)]));
  const page = await open(t, 'about:blank', LAPTOP);
  let served;
  await page.route('**/v1/cluster/events?*', (route) => {
    const { name } = cluster.nodes.find(({ url }) => route.request().url().startsWith(`${url}/`));
    const events = (served[name] ?? []).map((event, n) => ({ ...event, number: n + 1 }));
    return route.fulfill({ json: { node: name, events } });
  });
  /** Draws term 10 from these logs, and checks the order. */
  const draw = async (logs) => {
    served = logs;
    await page.goto(cluster.leader.url);
    await see(page, 'The vote in term 9 was split between c and d. Node e won term 10 with its own vote and those of a, c and d.');
    await see(page, 'b joined e');
    for (const name of Object.keys(logs).filter((node) => node !== 'b'))
      await page.locator('.log-lines b', { hasText: name }).first().waitFor({ state: 'attached' });
    const more = page.getByRole('button', { name: 'Show the terms that nobody won' });
    if (await more.isVisible()) await more.click();
    const marks = await readDiagram(page);
    checkDiagram(marks, { leader: 'e', term: 10, voters: 5, logs });
    return marks.map(textOf);
  };

  const complete = await draw(recordedLogs());
  const votes = complete.filter((text) => text.startsWith('yes'));
  assert.deepEqual(votes, ['yes a>c', 'yes e>d', 'yes a>e', 'yes c>e', 'yes d>e']);
  assert.deepEqual(complete.filter((text) => /\bb\b/.test(text)), ['silent b']);
  await see(page, 'is redirected, forwarded or refused, as --follower-writes says.');

  await t.test('events that are no part of it change nothing, and their text stays text', async () => {
    const logs = recordedLogs();
    const event = (name, term, peer, text) => ({ time: logs.a[0].time, name, term, peer, text });
    const lateAnswer = event('step_5', null, 'b', 'step 5: received CREDENTIALS from leader b: <img src=x>, term 10');
    logs.e.splice(logs.e.findIndex(({ name }) => name === 'leading'), 0, lateAnswer);
    const foundAgain = event('following', 10, 'e', 'after 9 ms without a leader: e was silent for 8 ms');
    logs.a.push(event('pre_vote', 11, null, 'pre-vote'), foundAgain);
    logs.b[0] = event('stepped_down', 8, null, 'no longer leading: 4 of 5 voters do not answer: a, c, d, e');
    assert.deepEqual(await draw(logs), complete);
    await press(page, 'Log');
    await see(page, '<img src=x>');
  });

  await t.test('the followers prove the steps of a leader whose events are lost', async () => {
    const logs = recordedLogs();
    delete logs.e;
    const handshakes = (marks) => marks.filter((text) => /^[4-8]/.test(text));
    assert.deepEqual(handshakes(await draw(logs)), handshakes(complete));
    await see(page, 'The events of e are not available');
  });

  await t.test('without events, nothing is drawn', async () => {
    served = {};
    await page.reload();
    await see(page, 'The nodes have no events of this election.');
    await page.getByRole('heading', { name: `Node ${cluster.leader.name} leads` }).waitFor();
  });
});
