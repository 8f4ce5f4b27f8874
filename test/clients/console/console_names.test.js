// Goal: the name that the grid shows for a reference also works in the search box, in filters and in summaries.
// Method: Chromium uses a follower's console. Exports, curl lines and bulk updates must have the rows that are shown.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { examine } from './axe.js';
import { button, dialog, fillWith, label, LIMIT_MS, link, open, pick, press, row, runLine, see } from './browser.js';
import { shows, type } from './browser.js';

const cluster = withCluster();
const OPTIONS = { timeout: LIMIT_MS };
const SEARCH = 'Search for an id or text';
const HOSTILE = '<img src=x onerror=alert(1)> & \'a\' 50%?';
const LARGE_ID = '9007199254740993';

async function send(method, path, body) {
  const answer = await ask(cluster.leader, method, `/v1/collections/${path}`, { body });
  assert.ok(answer.status < 300, answer.text);
  return answer.text;
}

const idsOf = async (path) => JSON.parse(await send('GET', path)).map(({ id }) => id);
const fill = (name, documents) => fillWith(cluster.leader, name, documents.length, (n) => documents[n - 1]);
const refer = (child, field, to) => send('PUT', `${child}/references/${field}?to=${to}`);
const urlOf = (path) => `${cluster.followers[0].url}/#/c/${path}`;
const numbers = (from, to, step = 1) => Array.from({ length: (to - from) / step + 1 }, (_, n) => `${from + n * step}`);
const chips = (page) => label(page, 'Conditions').locator('span').allTextContents();

/** Types a condition in place of the former ones. */
async function filter(page, collection, condition, ids) {
  await page.goto(urlOf(collection));
  await page.locator('.related').first().waitFor();
  await type(page, SEARCH, condition);
  await page.keyboard.press('Enter');
  await label(page, 'Conditions').waitFor();
  await page.locator('.scroll[aria-busy]').waitFor({ state: 'detached' });
  await shows(page, ids);
}

test("the search finds a parent's name together with the own text", OPTIONS, async (t) => {
  await fill('bands', [{ id: 1, name: 'Oar/Lock' }, { id: 2, name: 'Bilge' }, { id: 3, name: HOSTILE }]);
  await fill('records', [{ id: 1, title: 'One', band: 1 }, { id: 2, title: 'Two', band: '1' }, { id: 3, band: 3 }]);
  await send('POST', 'records', `{"id":${LARGE_ID},"title":"A tribute to Oar/Lock","band":2}`);
  await refer('records', 'band', 'bands');
  const page = await open(t, urlOf('records'));
  await type(page, SEARCH, 'oar/lock');
  await shows(page, ['1', '2', LARGE_ID]);
  await see(page, 'Includes matches in the names of parents');
  await examine(page, 'a search by name');
  assert.deepEqual(JSON.parse(await runLine(page)).map(({ title }) => title), ['One', 'Two', 'A tribute to Oar/Lock']);

  await send('PUT', 'records/4', { id: 4, title: 'Oar/Lock again', band: 2 });
  await shows(page, ['1', '2', '4', LARGE_ID]);
  await pick(page, 'Change all 4');
  await see(dialog(page), 'some text contains oar/lock or band has a name containing oar/lock');
  await press(page, 'Cancel');
  await press(page, '2 documents by band');
  await shows(page, ['1', '2']);
  assert.match(page.url(), /records\?band:nameContains=oar\/lock$/);

  await page.goto(urlOf(`records?q=${encodeURIComponent(HOSTILE)}`));
  await shows(page, ['3']);
  assert.deepEqual(JSON.parse(await runLine(page)), [{ id: 3, band: 3 }]);
  await filter(page, 'records', `bands = ${HOSTILE}`, ['3']);
  assert.deepEqual(await chips(page), [`band is named ${HOSTILE}`]);

  // A ranking stays, and so do more matches than a URL can name.
  await send('PUT', 'records/search/current', { fields: { title: 1 } });
  await ask(cluster.followers[0], 'GET', '/v1/collections/records?match=one'); // it waits for the index
  await page.goto(urlOf('records?q=lock'));
  await see(page, 'Names of parents match too.');
  await shows(page, ['4', LARGE_ID]);
  await page.goto(urlOf('records?q=bilge'));
  await see(page, 'Includes matches');
  await fillWith(cluster.leader, 'records', 60, (n) => ({ id: 100 + n, title: 'Bilge' }));
  await page.goto(urlOf('records?q=bilge&text=all'));
  await button(page, '2 documents by band').waitFor();
  await shows(page, numbers(101, 150));

  // The search in the own text needs none of the requests for names.
  await page.route('**/v1/reads', (route) => route.fulfill({ status: 403, body: 'Hidden' }));
  await page.goto(urlOf('records?q=oar/lock&text=all'));
  await shows(page, ['4', LARGE_ID]);
});

test('a filter takes the name that is shown, and an id as before', OPTIONS, async (t) => {
  const text = { type: ['string', 'null'] };
  const properties = { id: { type: 'integer' }, first_name: text, last_name: text, title: { enum: ['Mate', 'Cook'] } };
  await send('PUT', 'people/schema/current?table=true', { properties });
  await fill('people', [
    { id: 1, first_name: 'Ann Marie', last_name: 'Gonçalves', title: 'Cook' },
    { id: 2, first_name: 'Ann', title: 'Mate' },
    { id: 3, title: 'Cook' },
    { id: 4, first_name: '1984', title: 'Mate' },
    { id: 5, first_name: '2', title: 'Mate' },
  ]);
  await fill('ports', [{ id: 'kiel', name: 'Brest' }, { id: 'Brest', name: 'Old town' }, { id: 'x', name: 'Oslo' }]);
  const ports = ['kiel', 'Brest', 'x'];
  await fillWith(cluster.leader, 'trips', 6, (id) => ({ id, who: id < 6 ? id : null, to: { port: ports[id - 1] } }));
  await refer('trips', 'who', 'people');
  await refer('trips', 'to.port', 'ports');

  const page = await open(t, urlOf('trips'));
  for (const [condition, ids] of [
    ['who = ann marie Gonçalves', ['1']],
    ['who = Ann', ['2']],
    ['who = Cook', ['3']], // the title is the name only of a parent without another one
    ['who ~ goncalves ann', ['1']],
    ['who != Ann', ['1', '3', '4', '5', '6']],
    ['who = 1984', ['4']],
    ['who = 2', ['2']],
    ['who = null', ['6']],
    ['to.port = Oslo', ['3']],
    ['to.port = Brest', ['2']],
  ])
    await filter(page, 'trips', condition, ids);
  await see(page, 'to.port is Brest (Old town)');

  const add = async (joint, field, operator, value) => {
    if (joint) await label(page, 'And or or').selectOption(joint);
    await type(page, 'Field', field);
    await label(page, 'Operator').selectOption({ label: operator });
    await type(page, 'Value', value);
    await press(page, 'Add');
  };
  await page.goto(urlOf('trips'));
  await press(page, 'Filter');
  await add('', 'to.port', 'is named', 'Brest');
  await page.locator('#values [value="Old town"]').waitFor({ state: 'attached' });
  await shows(page, ['1']);
  await add('or', 'who', 'is named', '2');
  await shows(page, ['1', '5']);
  await add('or', 'id', 'is', '3');
  await see(page, 'an alternative only to other conditions on parents');

  for (const [query, message] of [
    ['id:eq:or=3&who:named:or=Ann', 'an alternative only to other'],
    ['id:named=Ann', 'id is no reference'],
    ['who:nameContains=', 'Give 1 to 16 words'],
    ['who:named=Nobody', 'No document matches'],
  ]) {
    await page.goto(urlOf(`trips?${query}`));
    await see(page, message);
  }

  // The console has learnt the old field by now.
  const { first_name: first, ...rest } = properties;
  const renamed = { properties: { ...rest, given_name: { ...first, 'x-renamed-from': 'first_name' } } };
  await send('PUT', 'people/schema/current?existing=fill', renamed);
  await page.goto(urlOf('trips?who:named=Ann'));
  await shows(page, ['2']);
});

test('a list by name has pages, follows its parents, and is exported and changed as shown', OPTIONS, async (t) => {
  await fillWith(cluster.leader, 'yards', 3000, (id) => ({ id, name: id % 2 ? `North ${id}` : `South ${id}` }));
  await fillWith(cluster.leader, 'hulls', 300, (id) => ({ id, yard: id * 9 }));
  await refer('hulls', 'yard', 'yards');
  const page = await open(t, urlOf('hulls?yard:nameContains=north'));
  await shows(page, numbers(1, 99, 2));
  await see(page, '150 of 300');
  await link(page, 'Next').first().click();
  await shows(page, numbers(101, 199, 2));

  await send('PATCH', 'yards/909', { name: 'East' });
  await row(page, '101').and(page.locator('.gone')).waitFor();
  await see(page, '149 of 300');
  // One row leaves as the other comes back, so the total tells nothing.
  const operations = [
    { method: 'patch', path: 'hulls/103', body: { yard: 2 } },
    { method: 'patch', path: 'yards/909', body: { name: 'North again' } },
  ];
  assert.equal((await ask(cluster.leader, 'POST', '/v1/transactions', { body: { operations } })).status, 200);
  await row(page, '103').and(page.locator('.gone')).waitFor();
  await press(page, 'Show 1 more change');
  await see(page, '149 of 300');
  const wanted = numbers(1, 299, 2).map(Number).filter((id) => id !== 103);

  await pick(page, 'Export');
  const [download] = await Promise.all([page.waitForEvent('download'), press(page, 'Download as CSV')]);
  const lines = readFileSync(await download.path(), 'utf8').trim().split('\n').slice(1);
  assert.deepEqual(lines.map((line) => parseInt(line, 10)), wanted);

  await pick(page, 'Delete all 149');
  await see(dialog(page), 'yard has a name containing north');
  assert.ok(await label(dialog(page), 'The same request with curl').isHidden());
  await press(page, 'Delete 149 documents');
  await see(page, 'Deleted 149 documents.');
  assert.deepEqual((await idsOf('hulls?limit=1000')).filter((id) => id % 2), [103]);
  assert.equal((await idsOf('hulls?limit=1000')).length, 151);
});

test('a change reaches all matches although it renames their own parent', OPTIONS, async (t) => {
  await fillWith(cluster.leader, 'crew', 1100, (id) => ({ id, name: id === 1 ? 'Captain' : 'Hand', boss: 1 }));
  await send('PUT', 'crew/2000', { id: 2000, name: 'Hand', boss: 2 });
  await refer('crew', 'boss', 'crew');
  const page = await open(t, urlOf('crew?boss:named=captain'));
  await pick(page, 'Change all 1,100');
  await type(dialog(page), 'Field', 'name');
  await type(dialog(page), 'Value', 'Mutineer');
  await press(page, 'Change 1,100 documents');
  await see(page, 'Changed 1,100 documents.');
  assert.deepEqual(await idsOf('crew?name:ne=Mutineer'), [2000]);
});

test('a delete reaches all matches although it sets their references to null', OPTIONS, async (t) => {
  // The bosses 1 and 2 match too, and their children are in later transactions.
  const bossOf = (id) => (id <= 2 ? 1 : 2);
  await fillWith(cluster.leader, 'staff', 1100, (id) => ({ id, name: id <= 2 ? 'Chief' : 'Hand', boss: bossOf(id) }));
  await send('PUT', 'staff/2000', { id: 2000, name: 'Hand', boss: 3 });
  await send('PUT', 'staff/references/boss?to=staff&on_delete=null');
  const page = await open(t, urlOf('staff?boss:named=chief'));
  // Somebody else changes three rows, and moves the first to a parent that is deleted too. The delete then sets the
  // references of the first and the last to null.
  const interfere = async (route) => {
    await send('PATCH', 'staff/997', { boss: 3 });
    await send('PATCH', 'staff/998', { boss: 2000 });
    await send('PATCH', 'staff/999', { name: 'Mate' });
    await route.continue();
  };
  await page.route('**/v1/transactions', interfere, { times: 1 });
  await pick(page, 'Delete all 1,100');
  await see(dialog(page), 'null');
  await press(page, 'Delete 1,100 documents');
  await dialog(page).waitFor({ state: 'detached' });
  assert.deepEqual(await idsOf('staff?sort=id'), [997, 998, 999, 2000]);
  await see(page, 'Deleted 1,097 of 1,100 documents.');
});

test('the matches in the own text do not wait for the names', OPTIONS, async (t) => {
  await fill('owners', [{ id: 1, name: 'Tern' }, { id: 2, name: 'Gull' }]);
  await fill('boats', [{ id: 1, name: 'Swift', owner: 1 }, { id: 2, name: 'Tern', owner: 2 }, { id: 3, owner: 2 }]);
  await refer('boats', 'owner', 'owners');
  const page = await open(t, urlOf('boats'));
  let release;
  const released = new Promise((resolve) => (release = resolve));
  await page.route(/boats\?.*filter=/, (route) => released.then(() => route.continue()));
  await type(page, SEARCH, 'gull');
  await see(page, 'No match so far.');
  await type(page, SEARCH, 'tern');
  await shows(page, ['2']);
  await see(page, 'Still searching the names of parents');
  await row(page, '2').getByRole('checkbox').check();
  await pick(page, 'Export');

  release();
  await shows(page, ['1', '2']);
  const [download] = await Promise.all([page.waitForEvent('download'), press(page, 'Download as NDJSON')]);
  assert.deepEqual(readFileSync(await download.path(), 'utf8').match(/(?<="id":)\d/g), ['1', '2']);
  await see(page, 'Includes matches in the names of parents');
  assert.ok(await row(page, '2').getByRole('checkbox').isChecked());
});

test("a reference sorts by the parents' names, and a summary groups by their fields", OPTIONS, async (t) => {
  await fill('sailors', [
    { id: 1, first_name: 'Zoe', last_name: 'Ash', city: 'Cork', since: '2026-03-01' },
    { id: 2, first_name: 'abe', last_name: 'Ash', city: '10', since: '2026-03-09' },
    { id: 3, first_name: 'Zoe', last_name: 'Alm', city: 'Cork', since: '2025-01-01' },
    { id: 4, first_name: 'Bo', city: null },
  ]);
  await fillWith(cluster.leader, 'shifts', 60, (id) => ({ id, who: [1, 2, 3, 4, null][id % 5], hours: 2 }));
  await refer('shifts', 'who', 'sailors');
  const of = (...firsts) => firsts.flatMap((first) => numbers(first, first + 55, 5));
  const [zoeAsh, abe, zoeAlm, bo, nobody] = [5, 1, 2, 3, 4];

  const page = await open(t, urlOf('shifts'));
  await page.locator('.related').first().waitFor();
  await press(page, 'who');
  const ascending = of(bo, zoeAlm, zoeAsh, abe, nobody);
  await shows(page, ascending.slice(0, 50));
  assert.deepEqual(await page.locator('thead th button[data-key^=sort]').allTextContents(), ['id', 'who', 'hours']);
  assert.deepEqual(JSON.parse(await runLine(page)).map(({ id }) => `${id}`), ascending);
  await link(label(page, 'Pages, above'), 'Next').click();
  await shows(page, ascending.slice(50));
  await press(page, 'Ignore case when sorting');
  await shows(page, of(abe, bo, zoeAlm, zoeAsh, nobody).slice(0, 50));
  await press(page, 'who');
  await shows(page, of(zoeAsh, zoeAlm, bo, abe, nobody).slice(0, 50));
  await pick(page, 'Export');
  const [download] = await Promise.all([page.waitForEvent('download'), press(page, 'Download as CSV')]);
  const lines = readFileSync(await download.path(), 'utf8').trim().split('\n').slice(1);
  assert.deepEqual(lines.map((line) => line.split(',')[0]), of(zoeAsh, zoeAlm, bo, abe, nobody));

  const group = (...cells) =>
    label(page.locator('.charts:not([aria-busy])'), 'The groups').getByRole('row', { name: cells.join(' '), exact: true });
  await page.goto(urlOf('shifts?group=hours&sum=hours'));
  await label(page, 'Group by').selectOption({ label: 'who.city' });
  await group('all', 60, 120).waitFor();
  for (const [cells, ids, sentences] of [
    [['Cork', 24, 48], of(zoeAlm, zoeAsh), ['who.city is Cork']],
    [['"10"', 12, 24], of(abe), ['who.city is "10"']],
    [['null', 12, 24], of(bo), ['who.city is null or missing', 'who.city exists']],
    [['no value', 12, 24], of(nobody), ['who.city does not exist']],
  ]) {
    await group(...cells).click();
    await shows(page, ids.sort((a, b) => a - b));
    assert.deepEqual(await chips(page), sentences);
    await group('all', ...cells.slice(1)).waitFor();
    await page.goBack();
    await group('all', 60, 120).waitFor();
  }
  await label(page, 'Group by').selectOption({ label: 'who.since, by month' });
  await group('2026-03', 24, 48).click();
  await shows(page, of(abe, zoeAsh).sort((a, b) => a - b));
  await examine(page, "a summary by a parent's field");
});

test('a summary names the parents, unless the token may not read them', OPTIONS, async (t) => {
  await fill('buyers', [{ id: 1, name: 'Lund' }, { id: 2, name: 'Lund' }, { id: 3, name: HOSTILE }, { id: 4 }]);
  const buyers = [1, 2, 3, 4, 99, null];
  await fillWith(cluster.leader, 'bills', 6, (id) => ({ id, buyer: buyers[id - 1], total: 10 - id }));
  // Only a restore can leave a child without its parent.
  const backup = await ask(cluster.leader, 'GET', '/v1/collections', { headers: { accept: 'application/x-ndjson' } });
  const all = backup.text.trim().split('\n');
  const references = { buyer: { to: 'buyers', on_delete: 'refuse' } };
  const reference = JSON.stringify({ collection: 'bills', references });
  const body = `${[all[0], reference, all.at(-1)].join('\n')}\n`;
  const headers = { 'content-type': 'application/x-ndjson' };
  const restored = await ask(cluster.leader, 'POST', '/v1/collections?existing=replace&edited=true', { body, headers });
  assert.equal(restored.status, 200, restored.text);

  const url = urlOf('bills?group=buyer&sum=total');
  const groups = async (page) => {
    await label(page, 'The groups').locator('tbody th').first().waitFor();
    return label(page, 'The groups').locator('tbody th').allTextContents();
  };
  const page = await open(t, url);
  assert.deepEqual(await groups(page), ['Lund (1)', 'Lund (2)', HOSTILE, '4', '99 (missing)', 'null']);
  await type(page, SEARCH, 'lund');
  await shows(page, ['1', '2']);
  await button(page, HOSTILE).waitFor({ state: 'detached' });
  await press(page, 'Lund (2)');
  await shows(page, ['2']);
  await see(page, 'buyer is 2 (Lund)');
  assert.match(page.url(), /bills\?q=lund&buyer:eq=2&group=buyer/);
  await filter(page, 'bills', 'buyer != Lund', ['3', '4', '5', '6']);

  const boss = await ask(cluster.leader, 'POST', '/v1/tokens', { body: { name: 'boss', may: 'manage' } });
  const bearer = (answer) => ({ authorization: `Bearer ${answer.json().token}` });
  const grant = { name: 'clerk', may: 'read', collections: ['bills'] };
  const clerk = await ask(cluster.leader, 'POST', '/v1/tokens', { body: grant, headers: bearer(boss) });
  await ask(cluster.leader, 'PUT', '/v1/tokens/anyone', { body: { may: 'watch' }, headers: bearer(boss) });
  const limited = await open(t, url, { extraHTTPHeaders: bearer(clerk) });
  assert.deepEqual(await groups(limited), ['1', '2', '3', '4', '99', 'null']);
  await press(limited, 'buyer');
  await press(limited, 'buyer');
  await shows(limited, ['5', '4', '3', '2', '1', '6']);
  await type(limited, SEARCH, 'lund');
  await see(limited, 'No document matches the filters.');
  await limited.goto(urlOf('bills?buyer:named=Lund'));
  await see(limited, 'You may not read buyers.');
});
