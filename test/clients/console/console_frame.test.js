// The frame around the views, and a collection's bar, tabs, menu and columns. Addresses of earlier versions still work.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { withCluster } from '../lib/cluster.js';
import { examine } from './axe.js';
import { button, dialog, fillWith, health, label, LIMIT_MS, link, menuItem, menuItems } from './browser.js';
import { open, pick, press, see, shows, tab, type } from './browser.js';

const cluster = withCluster();
const OPTIONS = { timeout: LIMIT_MS };
const SEARCH = 'Search for an id or text';
const MARKUP = '<img src=x>';

const visit = (t, address, options) => open(t, `${cluster.leader.url}/#${address}`, options);
const heading = (page, name) => page.getByRole('heading', { name, exact: true, level: 1 }).waitFor();
const hasFocus = (control) => control.evaluate((element) => element === document.activeElement);
const boats = (collection) =>
  fillWith(cluster.leader, collection, 4, (id) => ({ id, price: 10 * id, tags: [`t${id % 2}`], note: `x=${id}` }));

test('on a phone, each view is one link away, and Data leads to the collections', OPTIONS, async (t) => {
  const page = await visit(t, '/', { viewport: { width: 390, height: 844 }, colorScheme: 'dark' });
  const main = page.getByRole('main');
  for (const name of ['Activity', 'Tokens', 'Cluster', 'Backups', 'Data']) {
    await link(page, name).press('Enter');
    await heading(page, name);
    assert.deepEqual(await page.locator('#views [aria-current]').allTextContents(), [name]);
    assert.equal(await page.title(), `${name} · Coracle`);
    assert.ok(await hasFocus(link(page, name)));
  }
  await see(main, 'Create your first table');
  await type(main, 'New collection', 'canoes');
  await page.keyboard.press('Enter');
  await button(page, 'Import a file').waitFor();
  await Promise.all(['canoes', 'kayaks'].map(boats));
  await page.goBack();
  await see(main, '8 documents in 2 collections');
  await examine(page, 'the collections');
  await type(page, 'Find a collection', 'KAY');
  await main.getByRole('link').click();
  await heading(page, 'kayaks');
});

test('the addresses of earlier versions', OPTIONS, async (t) => {
  await boats('tokens');
  await fillWith(cluster.leader, 'data', 1, () => ({ id: 'schema', tab: 'indexes' }));
  const page = await visit(t, '');
  const go = (address) => page.goto(`${cluster.leader.url}/#${address}`);
  const views = { '/': 'Cluster', '/tokens': 'Tokens', '/x': 'Cluster', '/activity': 'Activity', '/c/%': 'Cluster' };
  for (const [address, name] of Object.entries(views)) {
    await go(address);
    await heading(page, name);
  }
  await go('/c/tokens?price:lt=40&sort=-price&offset=1&columns=id,price&group=note&sum=price&q=x&text=all');
  await shows(page, ['2', '1']);
  await see(page, 'sum of price');
  assert.deepEqual(await page.locator('.rows thead th').allTextContents(), ['id', 'price']);
  await go('/c/data/schema?tab:eq=indexes&tab=unknown'); // these names mean a collection, a document and a field
  await see(dialog(page), 'As of revision');
  await press(page, 'Close');
  await link(page, 'schema').waitFor();
});

test('conditions are typed into the search box, and tabs keep them', OPTIONS, async (t) => {
  await boats('typed');
  const page = await visit(t, '/c/typed?q=x');
  const enter = (text) => type(page, SEARCH, text).then(() => page.keyboard.press('Enter'));
  await shows(page, ['1', '2', '3', '4']);
  await enter('x=2'); // there is no field x
  await shows(page, ['2']);
  await enter('price > 12,50');
  await see(page, '12,50 is not a number.');
  await type(page, SEARCH, `note ~ ${MARKUP}`);
  await see(page, `Press Enter to filter: note contains ${MARKUP}`);
  await enter('price >= 20');
  await shows(page, ['2', '3', '4']);
  await type(page, SEARCH, 'tags=t0');
  await page.getByText('Press Enter to filter').click();
  await shows(page, ['2', '4']);
  assert.match(page.url(), /typed\?price:gte=20&tags:contains=t0$/);

  await tab(page, 'Indexes');
  await page.reload();
  await see(page, 'This collection has no indexes');
  assert.equal(await button(page, 'More actions').count(), 0, 'no action depends on filters that are not shown');
  await tab(page, 'Documents');
  await see(page, '2 of 4 documents');
  await tab(page, 'Schema');
  await see(page, 'This collection has no schema.');
  await fillWith(cluster.leader, 'typed', 1, () => ({ id: 6, price: 60, tags: ['t0'], colour: 'red' }));
  await page.goBack();
  await button(page, 'colour').waitFor(); // a field that was added meanwhile is a column
  await link(page, '4').click();
  await page.waitForURL(/typed\/4\?price:gte=20&tags:contains=t0$/);
});

test('a typed condition means what it seems to, or the bar says why not', OPTIONS, async (t) => {
  await fillWith(cluster.leader, 'slips', 3, (id) => ({ id, s: `s${id}`, ok: true, 'a.b': 0, a: { b: id } }));
  const page = await visit(t, '/c/slips');
  const enter = (text) => type(page, SEARCH, text).then(() => page.keyboard.press('Enter'));
  await shows(page, ['1', '2', '3']);
  const mistakes = {
    's != s1 and id > 2': 'Enter one condition at a time.',
    "s != 's1'": 'Put a text between two double quotes',
    'ok != True': 'Write true or false.',
    'a.b != $1': '$1 is not a number.',
  };
  for (const [text, message] of Object.entries(mistakes)) {
    await enter(text);
    await see(page, message);
    assert.match(page.url(), /slips$/);
  }
  await enter('unknown > 1');
  await see(page, 'A filter needs a known field');
  await type(page, SEARCH, 'a.b > 1');
  await page.keyboard.press('Tab');
  await see(page, 'This is a search for text. To filter, press Enter');
  await label(page, SEARCH).press('Enter');
  await shows(page, ['2', '3']);
  await enter('S != "s2"');
  await shows(page, ['3']);
});

test('the Filter form refuses a value that would match every document', OPTIONS, async (t) => {
  await fillWith(cluster.leader, 'negated', 3, (id) => ({ id, s: `?a&b=${id}`, ok: true }));
  const page = await visit(t, '/c/negated');
  const add = async (field, operator, value) => {
    await type(page, 'Field', field);
    await label(page, 'Operator').selectOption({ label: operator });
    await type(page, 'Value', value);
    await press(page, 'Add');
  };
  await shows(page, ['1', '2', '3']);
  await press(page, 'Filter');
  for (const [field, operator, value, message] of [
    ['id', 'is not', '$1', '$1 is not a number.'],
    ['id', 'is none of', '1, two', 'two is not a number.'],
    ['ok', 'is not', 'True', 'Write true or false.'],
    ['s', 'is none of', "'a', 'b'", 'Put a text between two double quotes'],
  ]) {
    await add(field, operator, value);
    await see(page, message);
    assert.match(page.url(), /negated$/);
  }
  await add('s', 'is not', '?a&b=1');
  await shows(page, ['2', '3']);
  await add('id', 'is none of', '1, 2');
  await shows(page, ['3']);
});

test('tools appear where they are of use, times stay exact, and Cancel closes dialogs', OPTIONS, async (t) => {
  const at = '2026-11-30T11:04:06.664+02:00';
  const page = await visit(t, '/c/fresh');
  await see(page, 'This collection has no documents.');
  assert.equal(await button(page, 'Columns').count(), 0);
  await fillWith(cluster.leader, 'fresh', 1, (id) => ({ id, name: 'oar', n: 5, at, tags: [] }));
  await button(page, 'Columns').waitFor();
  assert.deepEqual(await page.locator('.rows [data-title]').allInnerTexts(), ['oar', '5', at, '0 items']);
  for (const [column, state] of [['name', 'visible'], ['n', 'hidden']]) {
    await press(page, column);
    await button(page, 'Ignore case when sorting').waitFor({ state });
  }
  const dialogs = {
    'fresh / 1': () => link(page, '1').click(),
    'Change documents in fresh': () => pick(page, 'Change all 1'),
    'Import into fresh': () => pick(page, 'Import'),
    'Empty fresh': () => pick(page, 'Empty collection'),
  };
  for (const [name, show] of Object.entries(dialogs)) {
    await show();
    await press(page.getByRole('dialog', { name }), 'Cancel');
    await dialog(page).waitFor({ state: 'detached' });
  }
});

test('the menu and the health open and close by the keyboard', OPTIONS, async (t) => {
  await boats('menu');
  const page = await visit(t, '/c/menu');
  const keys = page.keyboard;
  await shows(page, ['1', '2', '3', '4']);
  await button(page, 'New').waitFor();
  await button(page, 'More actions').focus();
  const steps = [
    ['ArrowDown', 'Import'],
    ['ArrowUp', 'Delete collection'],
    ['Home', 'Import'],
    ['End', 'Delete collection'],
    ['ArrowUp', 'Empty collection'],
  ];
  for (const [key, name] of steps) {
    await keys.press(key);
    assert.ok(await hasFocus(menuItem(page, name)), `${key} leads to ${name}`);
  }
  const colour = (name) => menuItem(page, name).evaluate((item) => getComputedStyle(item).color);
  assert.notEqual(await colour('Empty collection'), await colour('Export'));
  await examine(page, 'the menu');
  await keys.press('Enter');
  await see(dialog(page), 'will be deleted');
  await keys.press('Escape');
  assert.ok(await hasFocus(button(page, 'More actions')));
  await keys.press('Enter');
  await keys.press('Tab');
  assert.equal(await page.getByRole('menu').count(), 0);

  const before = await link(page, '1').boundingBox();
  await label(page, 'Choose 1').check();
  assert.deepEqual(await link(page, '1').boundingBox(), before, 'choosing moves no row');
  assert.deepEqual(await menuItems(page), ['Import', 'Export', 'Empty collection', 'Delete collection']);

  await health(page);
  const [badge, details] = [page.locator('#health'), label(page, 'Health')];
  await badge.press('Enter');
  for (const text of ['3 voters; 1 may fail', ...cluster.nodes.map(({ url }) => new URL(url).host)])
    await see(details, text);
  await examine(page, 'the health');
  await keys.press('Tab');
  await keys.press('Escape');
  assert.deepEqual([await details.isVisible(), await hasFocus(badge)], [false, true]);
  await badge.click();
  await details.getByRole('link').click();
  await heading(page, 'Cluster');
  assert.equal(await details.isVisible(), false);
});

test('a laptop shows 14 rows, with short ids and the fields of a large object', OPTIONS, async (t) => {
  const names = Array.from({ length: 25 }, (_, n) => `f${n}`);
  const id = (n) => `01JGFJJZ00ABCDEFGHJKMNP${100 + n}`;
  const fields = { never: null, ...Object.fromEntries(names.map((name) => [name, 1])) };
  await fillWith(cluster.leader, 'quakes', 20, (n) => ({ id: id(n), [MARKUP]: fields, votes: { [`user${n}`]: 1 } }));
  const page = await visit(t, '/c/quakes', { viewport: { width: 1366, height: 768 } });
  const headings = () => page.locator('.rows thead th').allTextContents();
  const usual = names.slice(0, 10).map((name) => `${MARKUP}.${name}`);
  const { width, y, height } = await link(page, id(14)).boundingBox();
  assert.ok(y + height < (await page.locator('#curl').boundingBox()).y, `the 14th row is at ${y} px`);
  assert.ok(width < 80, `a generated id takes ${width} px`);
  assert.deepEqual(await headings(), ['id', ...usual, 'votes', 'more']);

  await press(page, 'Show the fields of votes as columns');
  await press(page, 'Columns');
  await type(page, 'Find a column', 'F24');
  await label(page, 'Columns').getByRole('checkbox').check();
  await button(page, `${MARKUP}.f24`).waitFor();
  const votes = Array.from({ length: 20 }, (_, n) => `votes.user${n + 1}`);
  assert.deepEqual(await headings(), ['id', ...usual, ...votes, `${MARKUP}.f24`]);
  assert.equal(await page.locator('img').count(), 0);
});

test('the commands under Backups work', OPTIONS, async (t) => {
  const cwd = mkdtempSync(join(tmpdir(), 'coracle-console-'));
  t.after(() => rmSync(cwd, { recursive: true }));
  await boats('saved');
  const page = await visit(t, '/backups');
  const run = async (verb) => {
    const line = await label(page, `The command that ${verb} a backup`).textContent();
    return execFileSync('sh', ['-c', line.replace(/^coracle/, '"$CORACLE_BIN"')], { cwd, stdio: 'pipe' });
  };
  await see(page, 'No backup is known.');
  await run('makes');
  await run('checks');
  await assert.rejects(run('restores'), /--existing/); // this cluster is not empty
  await see(page, 'The last backup was made');
  await examine(page, 'backups');
});
