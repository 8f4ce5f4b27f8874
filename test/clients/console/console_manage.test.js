// Indexes, tokens and the home view: each by mouse and by keyboard alone, with limited tokens, and with failures.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { examine } from './axe.js';
import { editor, health, LIMIT_MS, link, open, tab, type, whole } from './browser.js';
import { HANDS } from './hands.js';
import { fillHelpDesk } from './help_desk.js';

const MARKUP = '<img src=x onerror=alert(1)>';
const DOCUMENTS = 646; // of the help desk, and the three notes
const cluster = withCluster();
const folder = mkdtempSync(join(tmpdir(), 'coracle-console-'));
after(() => rmSync(folder, { recursive: true }));
/** By name. `boss` manages. */
const tokens = {};

const request = (token, method, path, body) =>
  ask(cluster.leader, method, path, { body, headers: token ? { authorization: `Bearer ${token}` } : {} });
const manage = (method, path, body) => request(tokens.boss, method, path, body);
const grantOf = async (name) => (await manage('GET', '/v1/tokens')).json().tokens.find((grant) => grant.name === name);
const isValid = async (token) => (await request(token, 'GET', '/v1/cluster')).status === 200;
const indexOf = (path) => manage('GET', `/v1/collections/${path}`);

async function add(name, may, collections) {
  tokens[name] = (await manage('POST', '/v1/tokens', { name, may, collections })).json().token;
}

/** A window at a follower, and the hands that work it. Buttons and fields are those of the dialog on top, if any. */
async function visit(t, address, token, by = 'mouse', options = {}) {
  const page = await open(t, `${cluster.followers[0].url}/#${address}`, options);
  const hands = HANDS[by](page);
  const top = () => page.locator('body:not(:has(dialog)), dialog').last();
  const see = (text) => top().getByText(text).first().waitFor();
  const button = (name) => top().getByRole('button', { name, exact: true }).first();
  const field = (label) => top().getByLabel(label, { exact: true });
  if (token) {
    await type(page, 'Token', token);
    await page.keyboard.press('Enter');
  }
  await health(page);
  const radio = (name) => top().getByRole('radio', { name }).first();
  return {
    ...{ page, hands, top, see, button, field },
    press: (name) => hands.use(button(name)),
    enter: (label, text) => hands.enter(field(label), text),
    choose: (name) => hands.check(radio(name)),
    newToken: () => field('The new token').textContent(),
    /** Runs the dialog's curl line in a shell, in place of pressing its button. Returns what curl printed. */
    async runLine() {
      const line = await field('The same request with curl').textContent();
      assert.doesNotMatch(line, /cor_/);
      await page.keyboard.press('Escape');
      const env = { PATH: process.env.PATH, CORACLE_TOKEN: token };
      return execFileSync('sh', ['-c', line], { cwd: folder, env, encoding: 'utf8', stdio: 'pipe' });
    },
  };
}

test('a help desk', async () => {
  await fillHelpDesk(cluster.leader);
  for (const id of ['a', MARKUP, 'c'])
    await manage('PUT', `/v1/collections/notes/${encodeURIComponent(id)}`, { [MARKUP]: id === 'c' ? 2 : 1 });
  await add('boss', 'manage');
  await add('desk', 'write', ['tick*']);
  await add('reader', 'read');
  await add('watcher', 'watch');
});

for (const [by, colorScheme] of Object.entries({ mouse: 'light', keyboard: 'dark' })) {
  test(`closing the cluster, by ${by}`, { timeout: LIMIT_MS }, async (t) => {
    await manage('PUT', '/v1/tokens/anyone', { may: 'manage' });
    const { page, hands, see, press, enter, field, newToken } = await visit(t, '/', '', by, { colorScheme });
    const urls = [];
    page.on('request', (sent) => urls.push(sent.url()));
    await hands.use(page.getByRole('link', { name: 'Tokens' }));
    await press('Close the cluster');
    await enter('Name', `admin-${by}`);
    await press('Make the token');
    const token = await newToken();
    await examine(page, 'closing');

    // Pages that came over plain HTTP from another host have no navigator.clipboard.
    await page.evaluate(() => delete Navigator.prototype.clipboard);
    await press('Copy');
    await see('Copied');
    await press('Close the cluster');
    assert.ok(await isValid(''), 'closed before the user had a copy of the token');
    await hands.check(field('I have a copy of this token'));
    await press('Close the cluster');
    await see(`Closed the cluster. You are signed in as admin-${by}.`);
    await see('The cluster is closed.');
    await see('signed in here');
    await examine(page, 'tokens');
    assert.deepEqual([await isValid(''), await isValid(token)], [false, true]);
    assert.ok(![await page.content(), page.url(), ...urls].some((text) => text.includes(token)));
    await field('New collection').focus();
    await page.keyboard.press('Control+v');
    assert.equal(await field('New collection').inputValue(), token);
  });

  test(`making, limiting, renewing and removing a token, by ${by}`, { timeout: LIMIT_MS }, async (t) => {
    const { page, hands, top, see, button, press, enter, choose, newToken } = await visit(t, '/tokens', tokens.boss, by, {
      colorScheme,
    });
    await press('New token');
    await enter('Name', MARKUP);
    await press('Make the token');
    await see("A token's name must be 1 to 64 letters");
    await see(`"name":"${MARKUP}"`);
    await examine(page, 'new token');
    await enter('Name', 'shop');
    await choose(/^write/);
    await hands.select(top().getByRole('combobox'), 'in 30 days');
    await press('Make the token');
    const first = await newToken();
    await page.keyboard.press('Escape');
    await see('Then press Done.');
    await press('Done');
    await see('expires in 30 days');
    assert.equal((await request(first, 'GET', '/v1/collections/users')).status, 200);

    await press('Change shop');
    await choose(/^read/);
    await hands.enter(top().getByRole('textbox'), 'tickets, mail*');
    await press('Save');
    await top().and(page.locator('body')).waitFor(); // the dialog states the rights too
    await see('may read in tickets, mail*');
    assert.equal((await request(first, 'GET', '/v1/collections/users')).status, 403);
    assert.ok((await grantOf('shop')).expires_in > 0);

    await press('Change shop');
    await choose(/^watch/);
    await see('so the limit to tickets, mail* ends.');
    await press('Cancel');

    await press('Renew shop');
    await press('Make the new token');
    const second = await newToken();
    await press('Done');
    assert.deepEqual([await isValid(first), await isValid(second)], [true, true]);
    await press('Finish the renewal of shop');
    await press('Revoke the old token');
    await see('Revoked the old token of shop.');
    assert.deepEqual([await isValid(first), await isValid(second)], [false, true]);

    await press('Remove shop');
    await press('Remove token');
    await see('Removed shop.');
    await button('Remove shop').waitFor({ state: 'detached' });
    assert.ok(await page.evaluate(() => document.activeElement !== document.body), 'the focus is lost');
    assert.equal(await grantOf('shop'), undefined);
    assert.equal(await page.locator('img').count(), 0);
  });

  test(`indexes, with a limited token, by ${by}`, { timeout: LIMIT_MS }, async (t) => {
    const { page, hands, top, see, press, enter, choose } = await visit(t, '/c/tickets', tokens.desk, by, {
      colorScheme,
    });
    await hands.use(link(page, 'Indexes'));
    await press('Remove the index of words');
    await press('Remove index');
    await top().getByText('words, for the search').waitFor({ state: 'detached' });
    await press('New index');
    await choose(/^Words/);
    await press('Make index');
    await see('words, for the search');

    await press('New index');
    await enter('Field 1', 'team');
    await enter('Field 2', 'status');
    await choose(/^Unique also/);
    await press('Make index');
    await see('has the same value as');
    await examine(page, 'duplicates');
    await hands.use(top().getByRole('link').first());
    await see('As of revision');
    await page.keyboard.press('Escape');
    await enter('Field 2', 'created');
    await press('Make index');
    const entry = page.locator('.entries > li', { hasText: 'team,created' });
    for (const { name } of cluster.nodes) await entry.getByText(new RegExp(`^${name}: ready, \\S+\\sKiB$`)).waitFor();
    await examine(page, 'indexes');
    assert.equal((await indexOf('tickets/indexes/team,created')).json().unique, true);

    await press('Remove the index on team,created');
    await see('Documents may have duplicate values from then on.');
    await press('Remove index');
    await entry.waitFor({ state: 'detached' });
    assert.equal((await indexOf('tickets/indexes/team,created')).status, 404);
  });

  const [name, file, count] = by === 'mouse' ? ['boss', 'coracle-2', DOCUMENTS] : ['desk', 'coracle-partial-2', 588];
  test(`a backup with the token ${name}, by ${by}`, { timeout: LIMIT_MS }, async (t) => {
    const { page, hands, see, press } = await visit(t, '/', tokens[name], by, { colorScheme });
    await hands.use(link(page, 'Backups'));
    if (name === 'boss') await see('No backup is known.');
    await press(name === 'boss' ? 'Download a backup' : 'Download a partial backup');
    await see(name === 'boss' ? 'Include the tokens' : 'This backup has only what desk may read: tick*.');
    await examine(page, 'backup');
    const [download] = await Promise.all([page.waitForEvent('download'), press('Download')]);
    assert.ok(download.suggestedFilename().startsWith(file), download.suggestedFilename());
    const text = readFileSync(await download.path(), 'utf8');
    assert.equal(JSON.parse(text.trim().split('\n').at(-1)).documents, count);
    assert.equal(text.includes('{"token":"boss"'), name === 'boss');
    execFileSync(process.env.CORACLE_BIN, ['restore', '--check', await download.path()], { stdio: 'pipe' });
    await see(`${count} documents`);
    await see('The last backup was made');
  });
}

test('the curl lines work', { timeout: LIMIT_MS }, async (t) => {
  const { page, press, enter, choose, runLine } = await visit(t, '/tokens', tokens.boss);
  await press('New token');
  await enter('Name', 'script');
  const made = JSON.parse(await runLine());
  assert.ok(await isValid(made.token));
  await press('Change script');
  await choose(/^watch/);
  assert.equal(JSON.parse(await runLine()).may, 'watch');
  await press('Renew script');
  assert.equal(JSON.parse(await runLine()).tokens, 2);
  await press('Cancel the renewal of script');
  assert.equal(JSON.parse(await runLine()).tokens, 1);
  await press('Remove script');
  await runLine();
  assert.equal(await grantOf('script'), undefined);

  await page.getByRole('link', { name: /^users/ }).click();
  await tab(page, 'Indexes');
  await press('New index');
  await enter('Field 1', "it's [1]");
  assert.equal(JSON.parse(await runLine()).member, "it's [1]");
  await press("Remove the index on it's [1]");
  await runLine();
  const left = JSON.parse(await runLine()).filter(({ collection }) => collection === 'users');
  assert.deepEqual(left.map(({ member }) => member), ['email']);

  await link(page, 'Backups').click();
  await press('Download a backup');
  await runLine();
  assert.match(readFileSync(join(folder, readdirSync(folder)[0]), 'utf8'), /\n\{"end":true.*\n$/);
});

test("markup in an index's field and in the ids of duplicates stays text", { timeout: LIMIT_MS }, async (t) => {
  const { page, top, see, press, enter, choose } = await visit(t, '/c/notes', tokens.boss);
  await tab(page, 'Indexes');
  await see('This collection has no indexes');
  await press('New index');
  await page.locator(`option[value="/${MARKUP}"]`).waitFor({ state: 'attached' });
  await enter('Field 1', `/${MARKUP}`);
  await choose(/^Unique also/);
  await press('Make index');
  await top().getByRole('link', { name: MARKUP }).waitFor();
  await choose(/^Plain/);
  await press('Make index');
  await press(`Remove the index on /${MARKUP}`);
  await see(`Without the index on /${MARKUP}, queries on notes`);
  assert.equal(await page.locator('img').count(), 0);
});

test('what a token may not do is not offered', { timeout: LIMIT_MS }, async (t) => {
  const { page, top, see } = await visit(t, '/c/tickets/17', tokens.reader);
  const buttons = () => top().getByRole('button').allTextContents();
  await see('As of revision');
  await see('Go to the JSON');
  assert.deepEqual(await buttons(), ['×', 'Go to the JSON', 'Copy']);
  assert.equal(await editor(page).isEditable(), false);
  await page.keyboard.press('Escape');
  await tab(page, 'Indexes');
  await see('email,created');
  const inTab = page.getByRole('main').getByRole('button');
  assert.equal(await inTab.count(), 0);
  await tab(page, 'Schema');
  await see('This collection has no schema.');
  assert.deepEqual(await inTab.allTextContents(), ['Copy']);
  await page.goto(`${cluster.followers[0].url}/#/tokens`);
  await see('sign in with a token that may manage');
  assert.equal(await page.getByRole('main').getByRole('button').count(), 0);

  const { rights, memory_bytes } = (await request(tokens.desk, 'GET', '/v1/cluster')).json();
  assert.deepEqual([rights, memory_bytes], [{ name: 'desk', may: 'write', collections: ['tick*'] }, null]);

  const watcher = await visit(t, '/', tokens.watcher);
  await watcher.see('Your token watcher may watch.');
  assert.deepEqual(await watcher.field('Views').getByRole('link').allTextContents(), ['Data', 'Cluster', 'Backups']);
  await link(watcher.page, 'Backups').click();
  await watcher.see('The last backup was made');
  assert.equal(await watcher.button(/^Download/).count(), 0);
});

test('a document that opens before the sign-in gets its form', { timeout: LIMIT_MS }, async (t) => {
  const page = await open(t, 'about:blank');
  const isOpen = page.locator('dialog.editor').waitFor();
  await page.route('**/v1/**', (route) => isOpen.then(() => route.continue()));
  const refused = page.waitForResponse('**/tickets/schema/current');
  await page.goto(`${cluster.followers[0].url}/#/c/tickets/17`);
  await refused;
  await type(page, 'Token', tokens.reader);
  await page.keyboard.press('Enter');
  await page.getByText('Go to the JSON').waitFor();
});

test('the token in use is renewed, limited and removed', { timeout: LIMIT_MS }, async (t) => {
  await add('own', 'manage');
  const { page, see, press, choose, newToken } = await visit(t, '/tokens', tokens.own);
  await see('signed in here');
  for (const [end, age] of [['Cancel', 'new'], ['Finish', 'old']]) { // prettier-ignore
    await press('Renew own');
    await press('Make the new token');
    const renewed = await newToken();
    await see('You are now signed in with the new token.');
    await press('Done');
    await press(`${end} the renewal of own`);
    await see('You stay signed in');
    await press(`Revoke the ${age} token`);
    await see(`Revoked the ${age} token of own.`);
    assert.deepEqual([await isValid(tokens.own), await isValid(renewed)], [age === 'new', age === 'old']);
  }
  await press('Change own');
  await see('You are signed in with this token.');
  await choose(/^read/);
  await press('Save');
  await see('Changed the rights of own.');
  await see('sign in with a token that may manage');
  await manage('PATCH', '/v1/tokens/own', { may: 'manage' });
  await press('Remove own');
  await Promise.all([page.waitForEvent('load'), press('Remove token and sign out')]);
  await see('You need an access token.');
  assert.equal(await grantOf('own'), undefined);
});

test('a token that does not work does not close the cluster', { timeout: LIMIT_MS }, async (t) => {
  await manage('PUT', '/v1/tokens/anyone', { may: 'manage' });
  t.after(() => manage('PUT', '/v1/tokens/anyone', { may: 'nothing' }));
  const { page, see, press, field, newToken } = await visit(t, '/tokens');
  await press('Close the cluster');
  await press('Make the token');
  await newToken();
  await manage('DELETE', '/v1/tokens/admin');
  await field('I have a copy of this token').check();
  await press('Close the cluster');
  await see('The cluster stays open');
  assert.ok(await isValid(''));

  await page.keyboard.press('Escape');
  await page.locator('.entries').getByText('admin', { exact: true }).waitFor({ state: 'detached' });
  await press('Close the cluster');
  await press('sign in');
  await type(page, 'Token', tokens.boss);
  await press('Sign in');
  await see('signed in here');
  await press('Close the cluster');
  await see('You are signed in with the token boss.');
});

test('the home view shows memory, history and versions', { timeout: LIMIT_MS }, async (t) => {
  const { page, see } = await visit(t, '/', tokens.boss);
  const rowOf = ({ url }) => page.getByRole('row').filter({ hasText: new URL(url).host });
  for (const node of cluster.nodes)
    for (const text of [/^version \d/, /^[\d.]+\s[KM]iB of [\d.,]+\s[MGT]iB$/, /^reaches back/])
      await rowOf(node).getByText(text).waitFor();

  // One node answers as in the middle of an upgrade, and another as if it were short of everything.
  const answerAs = (node, change) =>
    page.route(`${node.url}/v1/cluster`, async (route) => {
      const response = await route.fetch();
      const [json, headers] = [await response.json(), response.headers()];
      delete headers['content-length'];
      change(json, headers);
      await route.fulfill({ json, headers });
    });
  await answerAs(cluster.followers[1], (_, headers) => (headers.server = 'coracle/0.10.0'));
  await answerAs(cluster.leader, (json) => {
    Object.assign(json, { memory_bytes: 900 << 20, memory_bytes_max: 1 << 30 });
    json.history.limited_by = 'disk';
  });
  await rowOf(cluster.followers[1]).getByText('older version 0.10.0').waitFor();
  await see("The nodes' versions differ");
  await see('900 MiB of 1 GiB, little is left');
  await see('cut short: the disk is nearly full');
  await link(page, 'Backups').click();
  await see('The last backup was made');
  await page.unrouteAll({ behavior: 'ignoreErrors' });
});

test('a backup that is cut short is not saved', { timeout: LIMIT_MS }, async (t) => {
  const { page, see, press } = await visit(t, '/backups', tokens.boss);
  page.on('download', () => assert.fail('a file was saved'));
  await page.route('**/v1/collections?tokens=true', async (route) => {
    const body = (await (await route.fetch()).text()).replace(/\{"end":true.*\n$/, '');
    await route.fulfill({ body });
  });
  await press('Download a backup');
  await press('Download');
  await see('The backup was cut short, so nothing was saved.');
});

test('the leader is killed before a new token arrives', { timeout: LIMIT_MS }, async (t) => {
  const { page, see, press, enter, newToken } = await visit(t, '/tokens', tokens.boss);
  await whole(page);
  await manage('PUT', '/v1/tokens/anyone', { may: 'watch' }); // serve_cluster.py has no token
  let unseen;
  await page.route('**/v1/tokens', async (route) => {
    if (route.request().method() !== 'POST' || unseen) return route.fallback();
    unseen = (await (await route.fetch()).json()).token;
    await cluster.tell('kill', cluster.leader.name);
    return route.abort('connectionreset');
  });
  await press('New token');
  await enter('Name', 'lost');
  await press('Make the token');
  await see('There is a new token for lost, but its text has not arrived here.');
  await press('Replace it');
  const token = await newToken();
  const nameOf = async (text) => (await request(text, 'GET', '/v1/cluster')).json().rights.name;
  assert.deepEqual([await nameOf(unseen), await nameOf(token)], ['anyone', 'lost']);

  await press('Done');
  await page.getByRole('link', { name: /^users/ }).click();
  await tab(page, 'Indexes');
  await see('no answer');
});
