// Goal: the console says beforehand what a change loses, shows only what the window may see now, and outlives its node.
// Method: Chromium works on a closed cluster, and the test changes tokens and kills a node behind the page's back.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { button, dialog, health, label, LIMIT_MS, link, menuItem, open, pick, press, see, shows, type } from './browser.js';

const cluster = withCluster();
const OPTIONS = { timeout: LIMIT_MS };
const TEXT = { type: 'string' };
const TIME = { type: 'string', format: 'date-time' };
const EXACT = '2026-03-01T12:00:00.123456+01:00';
let boss = '';

async function call(method, path, body) {
  const headers = boss ? { authorization: `Bearer ${boss}` } : {};
  const answer = await ask(cluster.leader, method, `/v1/${path}`, { body, headers });
  assert.ok(answer.status < 300, answer.text);
  return answer.text && answer.json();
}

const newToken = async (name, may, collections) => (await call('POST', 'tokens', { name, may, collections })).token;
const declare = (name, properties) => call('PUT', `collections/${name}/schema/current?table=true`, { properties });

async function signIn(page, token) {
  await type(page, 'Token', token);
  await page.keyboard.press('Enter');
  await label(page, 'Token').waitFor({ state: 'detached' });
}

async function visit(t, hash, token = boss) {
  const page = await open(t, `${cluster.leader.url}/#${hash}`);
  await signIn(page, token);
  return page;
}

/** Returns all that the window shows and stores. */
const traces = (page) =>
  page.evaluate(() => JSON.stringify([location.href, document.body.innerHTML, sessionStorage, localStorage]));

test('the cluster is closed', async () => {
  boss = await newToken('boss', 'manage');
  await call('PUT', 'tokens/anyone', { may: 'nothing' });
  await call('PUT', 'collections/items/oar', { price: 1 });
});

for (const end of ['signing out', 'its removal']) {
  test(`nothing stays of a token after ${end}`, OPTIONS, async (t) => {
    for (const id of ['secret-1', 'secret-2']) await call('PUT', `collections/patients/${id}`, { secret_field: id });
    const page = await visit(t, '/c/patients', await newToken('doctor', 'write'));
    await page.evaluate(() => localStorage.setItem('theme', 'of another application'));
    await page.getByRole('columnheader').getByRole('button', { name: /^secret_field/ }).first().click();
    await page.waitForURL(/sort=secret_field/);
    await link(page, 'secret-1').click();
    await see(page, /As of revision/);
    await press(page, 'Delete');
    await see(page, 'coracle undo');
    const limited = await newToken('clerk', 'read', ['items']);
    t.after(() => call('DELETE', 'tokens/clerk'));

    if (end === 'signing out') await Promise.all([page.waitForEvent('load'), press(page, 'Sign out')]);
    else await link(page, 'Data').click();
    await call('DELETE', 'tokens/doctor');
    await signIn(page, limited);
    await page.getByRole('link', { name: 'items 1' }).first().waitFor();
    await see(page, 'Your token clerk may read in items.');
    assert.doesNotMatch(await traces(page), /secret[-_]|patients|coracle undo/);
    assert.equal(await page.evaluate(() => localStorage.getItem('theme')), 'of another application');
  });
}

test('an open window follows its permissions, and counts no forbidden collection', OPTIONS, async (t) => {
  await call('PUT', 'collections/people/ada', { name: 'Ada Lund' });
  await call('PUT', 'collections/loans/first', { person: 'ada' });
  await call('PUT', 'collections/loans/references/person?to=people');
  const page = await visit(t, '/c/loans', await newToken('desk', 'read', ['items']));
  const grant = (may, collections) => call('PATCH', 'tokens/desk', { may, collections });
  await see(page, 'this needs the right to read');
  await link(page, 'items 1').waitFor();
  assert.equal(await page.locator('.total').textContent(), '');

  await grant('write', ['loans', 'people']);
  await see(page, 'Ada Lund');
  await button(page, 'New').waitFor();
  await grant('read', ['loans']);
  await page.getByText('Ada Lund').waitFor({ state: 'detached' });
  await link(page, 'first').click();
  await see(page, /As of revision/);

  await grant('nothing');
  await see(page, 'Your token desk may do nothing.');
  await dialog(page).waitFor({ state: 'detached' });
  await shows(page, []);
  await grant('read', ['*']);
  await shows(page, ['first']);
  await link(page, 'people 1').waitFor();
});

test('Edit table names the rules and the parts of times that would be lost', OPTIONS, async (t) => {
  await call('PUT', 'collections/guests/1', {});
  await declare('visits', {
    id: { type: 'integer', 'x-serial': true }, guest: { type: 'integer' }, at: TEXT, code: TEXT, left: TIME,
    home: { type: 'object', properties: { zip: TEXT } }, seen: { ...TIME, 'x-timestamp': 'updated' },
  });
  for (const path of ['references/guest?to=guests', 'indexes/code?unique=true']) await call('PUT', `collections/visits/${path}`);
  await call('POST', 'collections/visits', { guest: 1, at: EXACT });
  const page = await visit(t, '/c/visits');
  const input = (field, name) => label(label(page, `Field ${field}`), name);
  await press(page, 'Edit table');
  for (const [field, kind] of Object.entries({ guest: 'integer', at: 'time', home: 'any', seen: 'string' }))
    await input(field, 'Type').selectOption(kind);
  await input('code', 'Unique').uncheck();
  await input('left', 'Default').selectOption({ label: 'A fixed time…' }); // this fills a time, and converts none
  await input('at', 'Name').fill('came');
  await label(page, 'Kind of ids').selectOption('integer');
  await press(page, 'Save table');
  await see(page, 'Any further digits and their own time zones are lost.');
  assert.deepEqual(await page.locator('.consequences li b').allTextContents(), [
    'Rename at to came', 'Convert the times in came', 'End the serial ids', 'End the reference from guest to guests',
    'Allow duplicates in code', 'Change the type of home', 'Change the type of seen', 'Give left a default',
  ]);
  assert.equal((await call('GET', 'collections/visits/1')).at, EXACT);
  await press(page, 'Convert and save');
  await see(page, 'Saved the table visits.');
  assert.equal((await call('GET', 'collections/visits/1')).came, '2026-03-01T11:00:00.123Z');
});

test('the Schema tab says what a draft or a removal loses', OPTIONS, async (t) => {
  const fields = { id: { type: 'integer', 'x-serial': true }, state: { ...TEXT, default: 'new' } };
  const laps = (digits) => ({ type: 'array', items: { ...TIME, 'x-digits': digits } });
  await declare('races', { ...fields, laps: laps(6) });
  await call('POST', 'collections/races', { laps: [EXACT] });
  const page = await visit(t, '/c/races?tab=schema');
  await button(page, 'Edit table').waitFor();
  await type(page, 'The schema as JSON', JSON.stringify({ properties: { ...fields, laps: laps(3) } }));
  await press(page, 'Check the documents');
  await see(page, 'Convert the times in laps.*: Stored times become UTC with milliseconds.');
  await press(page, 'Discard');
  await press(page, 'Schema actions');
  await menuItem(page, 'Remove schema').click();
  await see(dialog(page), 'Serial ids end: a new document without an id gets a generated text.');
  await see(dialog(page), 'These fields no longer get their defaults: state.');
});

test('a new index asks before it weakens a unique one', OPTIONS, async (t) => {
  const path = 'collections/users/indexes/email';
  await call('PUT', `${path}?unique=caseless`);
  const page = await visit(t, '/c/users?tab=indexes');
  await press(page, 'New index');
  await label(page, 'Field 1').fill('email');
  await page.getByLabel(/^Unique also/).check();
  await press(page, 'Make index');
  await see(page, 'is unique already, and ignores case');
  assert.equal((await call('GET', path)).unique, 'caseless');
  await press(page, 'Make it case-sensitive');
  await dialog(page).waitFor({ state: 'detached' });
  assert.equal((await call('GET', path)).unique, true);
});

test('a cluster is not called closed while anybody may read or write', OPTIONS, async (t) => {
  t.after(() => call('PUT', 'tokens/anyone', { may: 'nothing' }));
  const page = await visit(t, '/tokens');
  await see(page, 'The cluster is closed.');
  for (const [may, text] of Object.entries({ read: 'read documents', write: 'change and delete documents' })) {
    await press(page, 'Change what requests without a token may do');
    await page.getByLabel(new RegExp(`^${may} `)).check();
    await press(page, 'Save');
    await see(page, `Anybody who reaches a node can ${text}.`);
    await button(page, 'Close the cluster').waitFor();
  }
});

test('the token that closes the cluster stays until the user has a copy', OPTIONS, async (t) => {
  await call('PUT', 'tokens/anyone', { may: 'manage' });
  t.after(() => call('PUT', 'tokens/anyone', { may: 'nothing' }));
  const page = await open(t, `${cluster.leader.url}/#/tokens`);
  const asksBeforeLeaving = () => page.evaluate(() => !dispatchEvent(new Event('beforeunload', { cancelable: true })));
  await press(page, 'Close the cluster');
  await press(page, 'Make the token');
  await label(page, 'The new token').waitFor();
  await page.keyboard.press('Escape');
  await see(page, 'Copy it, and tick the box first.');
  for (const name of ['Cancel', 'Close']) await press(page, name);
  assert.ok(await asksBeforeLeaving());
  await label(page, 'I have a copy of this token').check();
  await page.keyboard.press('Escape');
  await dialog(page).waitFor({ state: 'detached' });
});

test("Activity does not list the browser's preflights", OPTIONS, async (t) => {
  const page = await visit(t, '/activity');
  await label(page, 'Time span').selectOption('Since the nodes started');
  for (const { name } of cluster.nodes) await see(page, `Load of node ${name}`); // so each has had a preflight
  await page.getByRole('button', { name: /^Show all/ }).first().click();
  await see(page, "the console's own files");
  assert.equal(await page.getByText('No route').count(), 0);
});

test('a part that has failed to load offers a way on', OPTIONS, async (t) => {
  const page = await open(t, 'about:blank');
  await page.route('**/dialogs.js', (route) => route.abort());
  await page.goto(`${cluster.leader.url}/#/c/items`);
  await signIn(page, boss);
  await shows(page, ['oar']);
  await pick(page, 'Import');
  await see(page, 'Cannot load this part');
  await page.unroute('**/dialogs.js');
  await Promise.all([page.waitForEvent('load'), press(page, 'Open the console again')]);
  await shows(page, ['oar']);
  await pick(page, 'Import');
  await label(page, 'Documents').waitFor();
});

test('all parts work after the death of the node that served only the first view', OPTIONS, async (t) => {
  await call('PUT', 'tokens/anyone', { may: 'manage' }); // the harness looks for the next leader without a token
  const page = await open(t, cluster.leader.url);
  await health(page);
  await page.waitForFunction(() => performance.getEntriesByName(`${location.origin}/page/dialogs.js`).length > 0 &&
    performance.getEntriesByName(`${location.origin}/page/documents.js`).length > 0);
  await cluster.tell('kill', cluster.leader.name);
  await see(page, 'The console now uses node');
  await press(page, 'New table');
  await type(page, 'Table name', 'boats');
  await press(page, 'Create table');
  await see(page, 'This table has no documents yet.');
  await link(page, 'Schema').click();
  await see(page, 'Every write and every query must fit these fields.');
});
