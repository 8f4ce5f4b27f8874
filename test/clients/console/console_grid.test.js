// The navigation, the grid, its search box and the import know a collection's declarations.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { fittedToTimes } from '../../../src/web/console/grid/time_conditions.js';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { examine } from './axe.js';
import { button, dialog, fillWith, label, LIMIT_MS, link, open, pick, press, row, see, shows } from './browser.js';
import { tab, type } from './browser.js';

const cluster = withCluster();
const OPTIONS = { timeout: LIMIT_MS };
const LAPTOP = { viewport: { width: 1366, height: 768 } };
const MARKUP = '<img src=x>';
const SERIAL = { type: 'integer', 'x-serial': true };
const TEXT = { type: 'string' };
const TIME = { type: 'string', format: 'date-time' };

const visit = (t, address, options) => open(t, `${cluster.followers[0].url}/#${address}`, options);

async function send(method, path, body) {
  const answer = await ask(cluster.leader, method, `/v1/collections/${path}`, { body });
  assert.ok(answer.status < 300, answer.text);
  return JSON.parse(answer.text);
}

const declare = (collection, properties, more) =>
  send('PUT', `${collection}/schema/current?table=true&existing=fill`, { properties, ...more });

const headings = (page) =>
  page.locator('.rows thead th').evaluateAll((all) => all.map((th) => Array.from(th.children, (one) => one.textContent)));

async function filter(page, text) {
  await type(page, 'Search for an id or text', text);
  await page.keyboard.press('Enter');
}

/** Waits until a click would reach the button without scrolling. */
async function isReachable(page, name) {
  const isOnTop = (element) => {
    const { x, y, width, height } = element.getBoundingClientRect();
    return element.contains(document.elementFromPoint(x + width / 2, y + height / 2));
  };
  await page.waitForFunction(isOnTop, await button(page, name).elementHandle());
}

test('a period stands for all times in it', () => {
  const day = { kinds: new Set(['date']) };
  const time = { ...day, hasTimes: true, rules: { format: 'date-time' } };
  for (const [field, given, wanted] of [
    [time, 'eq=2027-03-01', 'prefix=2027-03-01'],
    [time, 'lte=2028-02-28', 'lte=2028-02-28'],
    [time, 'gt=2027-12', 'gt=2027-12'],
    [time, 'gte=2027', 'gte=2027'],
    [time, 'lt=2027-03-01 18:30', 'lt=2027-03-01T18:30:00.000Z'],
    [time, 'eq="2027-03-01"', 'eq="2027-03-01"'],
    [day, 'lte=2027-03-01', 'lte=2027-03-01'],
    [day, 'ne=2027', 'notContains=2027'],
    [{ ...day, hasOtherValues: true }, 'eq=2027', 'eq=2027'],
  ]) {
    const [operator, value] = given.split('=');
    const fitted = fittedToTimes({ operator, value }, field);
    assert.equal(`${fitted.operator}=${fitted.value}`, wanted);
  }
});

test('a table, from its declaration to a renamed field', OPTIONS, async (t) => {
  const fields = { id: SERIAL, due: TIME, state: { enum: ['open', 'done'] }, [MARKUP]: { type: 'number' } };
  await declare('tasks', { ...fields, title: TEXT, owner: TEXT });
  await send('PUT', 'people/ada', { name: 'Ada Lovelace' });
  await send('PUT', 'tasks/references/owner?to=people');
  const page = await visit(t, '/data');

  await t.test('it is listed without documents, and has typed columns', async () => {
    await link(page, 'tasks 0').click();
    await see(page, 'This table has no documents yet.');
    assert.deepEqual(await headings(page), [
      ['id', 'serial'],
      ['due', 'date and time'],
      ['state', 'choice'],
      [MARKUP, 'number'],
      ['title', 'text'],
      ['owner', '→ people'],
    ]);
    await examine(page, 'an empty table');
    for (const name of ['New table', 'Edit table']) {
      await press(page, name);
      await press(page.getByRole('dialog', { name }), 'Cancel');
    }
  });

  await t.test('new rows appear in numeric order, with a field that no other row has', async () => {
    await send('POST', 'tasks', { id: 10, due: '2027-03-02T00:00:00Z', title: 'a' });
    await shows(page, ['10']);
    await send('POST', 'tasks', { id: 2, due: '2027-02-28T23:59:59Z', title: 'c' });
    await send('POST', 'tasks', { id: 9, due: '2027-03-01T12:00:00Z', title: 'b', owner: 'ada' });
    await shows(page, ['2', '9', '10']);
    await link(row(page, '9'), 'Ada Lovelace').waitFor();
    await label(page, 'Choose 9').press('ArrowDown');
    assert.equal(await page.evaluate(() => document.activeElement.ariaLabel), 'Choose 10');
  });

  await t.test('conditions know declared fields, and days', async () => {
    for (const [text, sentence, ids] of [
      ['state = done', 'state is done', []],
      ['due = 2027-03-01', 'due is on or in 2027-03-01', ['9']],
      ['due != 2027-03-01', 'due is not on or in 2027-03-01', ['2', '10']],
      ['due <= 2027-03-01', 'due is up to 2027-03-01', ['2', '9']],
    ]) {
      await filter(page, text);
      await shows(page, ids);
      await press(page, `Remove: ${sentence}`);
    }
    await filter(page, 'due > 2027-02-30');
    await see(page, 'Write a day like 2026-12-31');
    await filter(page, 'title != b');
    await shows(page, ['2', '10']);
  });

  await t.test("the order and the filter follow somebody else's rename", async () => {
    await press(page, 'title');
    await shows(page, ['10', '2']);
    await declare('tasks', { ...fields, name: { ...TEXT, 'x-renamed-from': 'title' }, owner: TEXT });
    await button(page, 'name').waitFor();
    await shows(page, ['10', '2']);
    assert.match(page.url(), /\?name:ne=b&sort=name$/);
  });

  await t.test('the grid works if a proxy fails the declarations', async () => {
    await page.route(/\/v1\/(schemas|references|.*\/schema\/current)$/, (route) => route.fulfill({ status: 502 }));
    await page.reload();
    await shows(page, ['10', '2']);
    await link(page, 'tasks 3').waitFor();
  });
});

test('imports into a serial table', OPTIONS, async (t) => {
  await declare('staff', { id: SERIAL, name: TEXT, boss_id: { type: 'integer' }, hired: TIME, paid: { type: 'boolean' } });
  await send('PUT', 'staff/references/boss_id?to=staff');
  const page = await visit(t, '/c/staff', LAPTOP);
  const choose = (name, lines) =>
    label(page, 'File').setInputFiles({ name, mimeType: 'text/plain', buffer: Buffer.from(lines.join('\n')) });
  await pick(page, 'Import');

  await t.test('numbers begin above the given ids, and a parent may come batches later', async () => {
    const chain = Array.from({ length: 4100 }, (_, n) => ({ id: n + 1, boss_id: n + 2 }));
    const documents = [{ name: 'first' }, { id: null, name: 'second' }, { boss_id: -1 }, ...chain, { id: 4101 }];
    await choose('staff.ndjson', documents.map((one) => JSON.stringify(one)));
    await see(dialog(page), 'second');
    await isReachable(page, 'Import');
    await press(page, 'Import');
    await see(page, 'Done. 4,104 documents read: 4,103 new, 1 rejected.');
    await see(page, 'Document 3: ');
    assert.deepEqual(await send('GET', 'staff?id:gt=4101'), [{ id: 4102, name: 'first' }, { id: 4103, name: 'second' }]);
  });

  await t.test('a reference with distinct values is not taken for the id', async () => {
    await choose('staff.csv', ['boss_id', '7', '3']);
    await press(page, 'Import');
    await press(page, 'Add with new ids');
    await see(page, 'Done. 2 documents read: 2 new.');
    assert.deepEqual(await send('GET', 'staff?id:gt=4103'), [{ id: 4104, boss_id: 7 }, { id: 4105, boss_id: 3 }]);
  });

  await t.test('JSON is converted by the schema', async () => {
    await choose('staff.json', ['{"Name":"Ada","paid":1,"hired":"2027-03-01 12:00:00"}']);
    await see(dialog(page), 'Ada');
    await type(page, 'Time zone', 'UTC');
    await page.keyboard.press('Tab');
    await press(page, 'Import');
    await press(page, 'Add with new ids');
    await see(page, 'Done. 1 document read: 1 new.');
    assert.deepEqual(await send('GET', 'staff/4106'), { id: 4106, name: 'Ada', paid: true, hired: '2027-03-01T12:00:00.000Z' });
  });
});

test('a notice covers no button, and the daily backup can be repeated', OPTIONS, async (t) => {
  await fillWith(cluster.leader, 'goods', 2, (id) => ({ id, price: 12 }));
  const page = await visit(t, '/c/goods/1', LAPTOP);
  await see(page, 'As of revision');
  await press(page, 'Delete');
  await see(page, 'coracle undo');
  await tab(page, 'Schema');
  await press(page, 'Propose a table');
  await isReachable(page, 'Declare schema');

  await link(page, 'Backups').click();
  const line = await label(page, 'The command for a daily job').textContent();
  assert.match(line, / --tokens /);
  const cwd = mkdtempSync(join(tmpdir(), 'coracle-daily-'));
  t.after(() => rmSync(cwd, { recursive: true }));
  const env = { ...process.env, PATH: `${dirname(process.env.CORACLE_BIN)}:${process.env.PATH}` };
  execFileSync('sh', ['-c', `${line} && sleep 1 && ${line}`], { cwd, env, stdio: 'pipe' }); // a name has whole seconds
  assert.equal(readdirSync(join(cwd, 'backups')).length, 2);
});
