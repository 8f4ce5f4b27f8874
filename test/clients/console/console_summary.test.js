// The summary of a list: its numbers are exact, and a click on a bar shows just the documents of that bar.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { examine } from './axe.js';
import { button, fillWith, label, LIMIT_MS, open, runLine, see, shows, type } from './browser.js';
import { HANDS } from './hands.js';
import { fillHelpDesk } from './help_desk.js';

const cluster = withCluster();
const OPTIONS = { timeout: LIMIT_MS };

const address = (rest) => `${cluster.leader.url}/#/c/${rest}`;
/** While the summary is busy, its bars belong to other filters and ignore clicks. */
const groups = (page) => label(page.locator('.charts:not([aria-busy])'), 'The groups');
const put = (path, body) => ask(cluster.leader, 'PUT', `/v1/collections/${path}`, { body });

/** Waits until the table of groups has a row with these cells. */
const hasGroup = (page, ...cells) => groups(page).getByRole('row', { name: cells.join(' '), exact: true }).waitFor();

test('the data', () => fillHelpDesk(cluster.leader));

for (const [name, handsOf] of Object.entries(HANDS)) {
  test(`counts, sums and days by the ${name}`, OPTIONS, async (t) => {
    const page = await open(t, address('tickets'), { colorScheme: name === 'mouse' ? 'light' : 'dark' });
    const hands = handsOf(page);
    await see(page, 'Cannot sign in');
    await hands.use(button(page, 'Summary'));
    await hasGroup(page, 'closed', '300');
    await hands.select(label(page, 'Sum of'), 'billed');
    await hasGroup(page, 'all', '588', '8,755.50');
    const bar = groups(page).locator('.bar i').first();
    await hands.use(name === 'mouse' ? bar : button(groups(page), 'closed'));
    await see(page, '300 of 588 documents');
    await hasGroup(page, 'all', '300', '4,360.5');
    await examine(page, 'a summary');

    await page.goto(address('tickets?status:eq=closed&group=created:10&sum=billed&columns=id'));
    await button(groups(page), '2026-12-20').waitFor();
    const day = JSON.parse(await runLine(page, {}, 'The summary with curl'))[1];
    await examine(page, 'a summary by day');
    await hands.use(name === 'mouse' ? page.locator('.timeline g').nth(1) : button(groups(page), day.group.created));
    await see(page, `${day.count} of 588 documents`);
    await see(page, `created is on or in ${day.group.created}`);
  });
}

test('each bar selects its documents, whatever the values and the name of the field', OPTIONS, async (t) => {
  const field = '<i>a.b,c:d</i>';
  const markup = '<img src=x onerror="document.title=1">';
  const values = [10, '10', null, 'null', undefined, undefined, 'a,b', '"', '', markup, 'bug', 'debug', ['bug', 'x']];
  values.push({});
  await fillWith(cluster.leader, 'odd', values.length, (id) => ({ id, [field]: values[id - 1], count: 1 }));
  const page = await open(t, address('odd?count:gt=0&group=count'));
  await hasGroup(page, '1', '14');
  await label(page, 'Group by').selectOption({ label: field });
  const wanted = { 10: [1], '"10"': [2], null: [3], '"null"': [4], 'no value': [5, 6], 'a,b': [7], '"': [8], '""': [9] };
  for (const [name, ids] of Object.entries({ ...wanted, [markup]: [10], bug: [11, 13], x: [13] })) {
    await hasGroup(page, 'empty object', '1');
    await button(groups(page), name).click();
    await shows(page, ids.map(String));
    await groups(page).getByText('empty object').waitFor({ state: 'detached' });
    await page.goBack();
  }
  assert.equal(await page.locator('main img, main i:not(:empty)').count(), 0);
  await put('odd/15', JSON.stringify({ [field]: { a: 1 }, count: 1 }));
  await label(page, 'Summary').getByText(/has an object there/).waitFor();
});

test('sums are exact and live, and many groups are cut', OPTIONS, async (t) => {
  await put('exact/a', '{"kind": 9007199254740993, "x,y": 9007199254740993.1}');
  await put('exact/b', '{"kind": 9007199254740993, "x,y": 0.2}');
  const page = await open(t, address('exact?group=kind&sum="/x,y"'));
  await hasGroup(page, '9007199254740993', '2', '9,007,199,254,740,993.3');
  await put('exact/c', '{"kind": 9007199254740992, "x,y": -1}');
  await hasGroup(page, '9007199254740992', '1', '-1.0');
  await button(groups(page), '9007199254740993').click();
  await shows(page, ['a', 'b']);
  await page.goto(address('tickets?group=id'));
  await see(page, 'The 100 largest of 588 groups.');
  await put('exact/d', '{"kind": 1e999}');
  await page.goto(address('exact?group=kind&sum=kind'));
  await label(page, 'Summary').getByText(/45 digits/).waitFor();
});

test('a token that may only read one collection gets its summary', OPTIONS, async (t) => {
  const make = async (body) => (await ask(cluster.leader, 'POST', '/v1/tokens', { body })).json().token;
  const headers = { authorization: `Bearer ${await make({ name: 'boss', may: 'manage' })}` };
  const token = await make({ name: 'reader', may: 'read', collections: ['tickets'] });
  await ask(cluster.leader, 'PUT', '/v1/tokens/anyone', { body: { may: 'nothing' }, headers });
  const page = await open(t, address('tickets?group=tags'));
  await type(page, 'Token', token);
  await page.keyboard.press('Enter');
  await button(groups(page), 'no value').click();
  await see(page, 'tags is empty');
  await see(page, '118 of 588 documents');
  await page.goBack();
  await button(groups(page), 'vip').click();
  await see(page, 'tags has vip');
  await hasGroup(page, 'bug', '118');
  assert.equal(JSON.parse(await runLine(page, { CORACLE_TOKEN: token }, 'The summary with curl')).length, 2);
});
