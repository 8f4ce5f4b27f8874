// Working with rows: filters that fit a field, columns, the order of ids, and changes of chosen rows or of all matches.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { examine } from './axe.js';
import { button, dialog, fillWith, label, LIMIT_MS, menuItems, open, pick } from './browser.js';
import { press, row, runLine, see, shows, type } from './browser.js';
import { HANDS } from './hands.js';

const cluster = withCluster();
const OPTIONS = { timeout: LIMIT_MS };

const send = (method, path, body) => ask(cluster.leader, method, `/v1/collections/${path}`, { body });
const list = async (path) => (await send('GET', path)).json();
const count = async (path) => Number((await send('GET', `${path}&limit=1`)).headers['x-total-count']);
const range = (from, to) => Array.from({ length: to - from + 1 }, (_, i) => String(from + i));
const view = (t, address, node = cluster.leader) => open(t, `${node.url}/#/c/${address}`);
const box = (page, id) => label(page, `Choose ${id}`);

/** Runs the command that the page shows, on the leader's files. */
async function undo(page) {
  const line = await label(page, 'The command that undoes it').textContent();
  const { data } = cluster.leader;
  assert.match(line, / --node 127/);
  const command = line.replace(/^coracle undo/, `"$CORACLE_BIN" undo --yes --data-dir '${data}'`);
  execFileSync('sh', ['-c', command], { timeout: LIMIT_MS, stdio: 'pipe' });
}

/** Every third ticket is closed, and every fourth is a bug. */
const tickets = (collection, n) =>
  fillWith(cluster.leader, collection, n, (id) => ({
    id,
    status: id % 3 ? 'open' : 'closed',
    tags: id % 4 ? ['idea'] : ['bug', 'vip'],
    n: 0,
  }));

for (const [name, handsOf] of Object.entries(HANDS)) {
  test(`filters, columns, and changes by the ${name}`, OPTIONS, async (t) => {
    await tickets(name, 12);
    const page = await view(t, name, cluster.followers[0]);
    const hands = handsOf(page);
    const addCondition = async (field, operator, value) => {
      await hands.enter(label(page, 'Field'), field);
      if (operator) await hands.select(label(page, 'Operator'), operator);
      await hands.enter(label(page, 'Value'), value);
      await hands.use(button(page, 'Add'));
    };
    await shows(page, range(1, 12));

    await hands.check(box(page, 2));
    await hands.check(box(page, 5));
    await hands.use(button(page, 'Change 2 chosen'));
    await hands.select(label(dialog(page), 'Action'), 'Add to a number');
    await hands.enter(label(dialog(page), 'Field'), 'n');
    await hands.enter(label(dialog(page), 'Value'), '9007199254740993');
    await examine(page, 'changing chosen rows');
    await hands.use(button(page, 'Change 2 documents'));
    await see(page, 'Changed 2 documents.');
    assert.match((await send('GET', `${name}/5`)).text, /"n":9007199254740993}/);
    await row(page, '2').getByText('9007199254740993').waitFor();

    await hands.use(button(page, 'Filter'));
    await addCondition('tags', '', 'bug');
    await shows(page, ['4', '8', '12']);
    await hands.select(label(page, 'And or or'), 'or');
    await addCondition('id', 'is any of', '1, 2');
    await shows(page, ['1', '2', '4', '8', '12']);
    await hands.use(button(page, 'Columns'));
    await hands.check(label(page, 'time to live'));
    await row(page, '4').getByText('never expires').waitFor();
    assert.match(page.url(), /\?tags:contains:or=bug&id:in:or=1,2&columns=id,status,tags,n,%40ttl$/);
    assert.ok(!(await menuItems(page)).includes('Empty collection'));

    await hands.pick('Delete all 5');
    await dialog(page).getByText('tags has bug or id is any of 1, 2').waitFor();
    await button(page, 'Delete 5 documents').waitFor();
    await hands.use(button(page, 'Delete 5 documents'));
    await see(page, 'No document matches the filters.');
    assert.deepEqual((await list(`${name}?sort=id`)).map(({ id }) => id), [3, 5, 6, 7, 9, 10, 11]);
    await examine(page, 'filters, columns and the undo line');
    await send('PATCH', `${name}/3`, { n: 3 });
    await undo(page);
    assert.deepEqual([await count(`${name}?id:exists=true`), (await list(`${name}/3`)).n], [12, 3]);
  });
}

test("each undo of a deletion keeps a table's timestamps", OPTIONS, async (t) => {
  const updated = { type: 'string', format: 'date-time', 'x-timestamp': 'updated' };
  await send('PUT', 'timed/schema/current?table=true', { properties: { updated } });
  await send('PUT', 'timed/a', {});
  const before = await list('timed');
  const page = await view(t, 'timed/a');
  await see(page, /As of revision/);
  await press(page, 'Delete');
  await see(page, /coracle undo \d+/);
  await press(page, 'Undo');
  await see(page, 'Restored a.');
  assert.deepEqual(await list('timed'), before);
  await pick(page, 'Empty table');
  await type(page, 'Type the table name to confirm', 'timed');
  await press(page, 'Empty table');
  await see(page, 'Emptied timed.');
  await undo(page);
  assert.deepEqual(await list('timed'), before);
});

test('the dialogs warn if the disks have no room for the undo', OPTIONS, async (t) => {
  await tickets('tight', 6);
  const page = await view(t, 'tight');
  await page.route(/undo\/forecast/, async (route) =>
    route.fulfill({ response: await route.fetch(), json: { limited_by: 'disk', schema: null } }),
  );
  const warning = 'An undo may be impossible, because the disk has no room';
  await pick(page, 'Empty collection');
  await dialog(page).getByText(warning).waitFor();
  await press(page, 'Cancel');
  await box(page, 2).click();
  await press(page, 'Delete 1 chosen');
  await dialog(page).getByText(warning).waitFor();
  await examine(page, 'the warning about an undo');
  await press(page, 'Delete 1 document');
  await page.locator('.undo').getByText(warning).waitFor();
});

test('ids sort as numbers, and chosen rows stay chosen from page to page', OPTIONS, async (t) => {
  await fillWith(cluster.leader, 'strings', 160, (n) => ({ id: String(n) }));
  await tickets('numbers', 160);
  const page = await view(t, 'strings?offset=50');
  await shows(page, range(51, 100));
  await page.goto(`${cluster.leader.url}/#/c/numbers`);
  await shows(page, range(1, 50));
  assert.deepEqual(JSON.parse(await runLine(page)).slice(8, 11).map(({ id }) => id), [9, 10, 11]);
  await box(page, 9).click();
  await box(page, 20).click({ modifiers: ['Shift'] });
  await page.keyboard.press('Shift+ArrowDown');
  await button(page, 'Delete 13 chosen').waitFor();
  for (const first of [51, 101, 151]) {
    await page.getByRole('link', { name: 'Next' }).first().click();
    await shows(page, range(first, Math.min(160, first + 49)));
    await label(page, 'Choose all rows of this page').check();
  }
  await send('DELETE', 'numbers/10'); // on another page
  await button(page, 'Delete 122 chosen').waitFor();
  await page.getByRole('link', { name: 'First' }).first().click();
  await box(page, 22).click();
  await box(page, 30).click({ modifiers: ['Shift'] });
  await send('PATCH', 'numbers/11', { status: 'saved' });
  await row(page, '11').getByText('saved').waitFor();
  await page.keyboard.press('Delete');
  await press(page, 'Delete 131 documents'); // more than one transaction takes
  await see(page, 'Deleted 130 of 131 documents. Left out, because they have changed meanwhile: 11.');
  await shows(page, [...range(1, 8), '11', ...range(31, 50)]);
  await undo(page);
  assert.equal(await count('numbers?id:exists=true'), 159);
  await press(page, 'Delete 1 chosen');
  await runLine(dialog(page));
  assert.equal((await send('GET', 'numbers/11')).status, 404);
  await press(page, 'Close');
  await pick(page, 'Empty collection');
  await type(page, 'Type the collection name to confirm', 'numbers');
  await press(page, 'Empty collection');
  await see(page, 'Emptied numbers.');
  await undo(page);
  assert.equal(await count('numbers?id:exists=true'), 158);
});

test('conditions on null and case, and the caseless order', OPTIONS, async (t) => {
  const names = ['bea', 'Bea', 'Cy', 'adam', null, undefined];
  await fillWith(cluster.leader, 'names', names.length, (id) => ({ id, name: names[id - 1] }));
  const page = await view(t, 'names');
  await shows(page, range(1, 6));
  assert.equal(await button(page, 'Ignore case when sorting').count(), 0);
  await press(page, 'name');
  await shows(page, ['2', '3', '4', '1', '5', '6']);
  await press(page, 'Ignore case when sorting');
  await shows(page, ['4', '1', '2', '3', '5', '6']);
  await press(page, 'name');
  await shows(page, ['3', '1', '2', '4', '5', '6']);
  await examine(page, 'the caseless order');
  await press(page, 'name');
  await shows(page, range(1, 6));
  assert.match(page.url(), /names$/);

  await press(page, 'Filter');
  for (const [words, value, ids] of [
    ['is null or missing', '', ['5', '6']],
    ['has a value', '', range(1, 4)],
    ['is, ignoring case,', 'BEA', ['1', '2']],
    ['is, ignoring case, any of', 'ADAM, cy', ['3', '4']],
  ]) {
    await type(page, 'Field', 'name');
    await label(page, 'Operator').selectOption({ label: words });
    if (value) await type(page, 'Value', value);
    await press(page, 'Add');
    await shows(page, ids);
    await press(page, `Remove: name ${words} ${value}`.trim());
    await shows(page, range(1, 6));
  }
});

test('a condition compares two fields', OPTIONS, async (t) => {
  await fillWith(cluster.leader, 'debts', 3, (id) => ({ id, paid: id, 'in all': 3 }));
  const page = await view(t, 'debts');
  await shows(page, range(1, 3));
  await press(page, 'Filter');
  await type(page, 'Field', 'paid');
  await label(page, 'Operator').selectOption({ label: 'is less than the field' });
  await type(page, 'Value', 'in al');
  await press(page, 'Add');
  await see(page, 'There is no field in al.');
  await type(page, 'Value', 'in all');
  await press(page, 'Add');
  await shows(page, ['1', '2']);
});

test('a change has the filters and the count that it shows', OPTIONS, async (t) => {
  await tickets('counted', 12);
  const page = await view(t, 'counted?tags:eq=bug'); // no array equals a string
  await shows(page, ['4', '8', '12']);
  await press(page, 'Filter');
  await type(page, 'Field', 'status');
  await type(page, 'Value', ' ');
  await press(page, 'Add');
  await pick(page, 'Delete all 3');
  await button(page, 'Delete 3 documents').waitFor();
  await send('PATCH', 'counted/1', { tags: ['bug'] });
  await button(page, 'Delete 3 documents').dblclick({ delay: 50 });
  await see(page, 'The count has changed from 3 to 4.');
  assert.equal(await count('counted?id:exists=true'), 12);
  await send('PATCH', 'counted/9', { tags: ['bug'] }); // the line has the count as its limit
  assert.deepEqual(JSON.parse(await runLine(dialog(page))).documents.map(({ id }) => id), [1, 12, 4, 8]);
  await press(page, 'Close');

  await page.goto(`${cluster.leader.url}/#/c/counted?status:ne=`); // as if a variable was not set
  await pick(page, 'Delete all 8');
  await press(page, 'Delete 8 documents');
  await see(page, 'Nothing was changed: the filter on status has an empty or blank value');
  assert.equal(await count('counted?id:exists=true'), 8);
});

const FLAG = { type: 'boolean' };
const declare = (name, properties) => send('PUT', `${name}/schema/current?table=true&existing=fill`, { properties });

/** Opens the documents 1 and 3 of four, by the field `keep`. */
async function viewKept(t, name) {
  await declare(name, { keep: FLAG, other: FLAG, n: {} });
  await fillWith(cluster.leader, name, 4, (id) => ({ id, keep: id % 2 === 1, other: id % 2 === 0, n: 0 }));
  const page = await view(t, `${name}?keep:eq=true`);
  await shows(page, ['1', '3']);
  return page;
}

/** The schema ends as it began, but `keep` and `other` have changed places. */
async function swapFields(name) {
  const from = (old) => ({ ...FLAG, 'x-renamed-from': old });
  await declare(name, { hold: from('keep'), other: FLAG, n: {} });
  await declare(name, { hold: FLAG, keep: from('other'), n: {} });
  await declare(name, { other: from('hold'), keep: FLAG, n: {} });
  await declare(name, { keep: FLAG, other: FLAG, n: {} });
}

/** Holds the page's first request that matches, while `change` runs. */
function changeBefore(page, matches, change) {
  let changing;
  return page.route(/\/v1\//, async (route) => {
    if (matches(route.request())) await (changing ??= change());
    await route.continue();
  });
}

test('a dialog stops if its field has become another one', OPTIONS, async (t) => {
  let page = await viewKept(t, 'asked');
  await pick(page, 'Delete all 2');
  await button(page, 'Delete 2 documents').waitFor();
  await swapFields('asked');
  await press(page, 'Delete 2 documents');
  await see(dialog(page), /"keep".* renamed or removed/);
  assert.equal(await count('asked?id:exists=true'), 4);

  page = await viewKept(t, 'deleting');
  await changeBefore(page, (request) => request.method() === 'DELETE', () => swapFields('deleting'));
  await pick(page, 'Delete all 2');
  await press(page, 'Delete 2 documents');
  await see(dialog(page), /"keep".* renamed or removed/);
  assert.equal(await count('deleting?id:exists=true'), 4);
});

test('transactions stop for a change of their own fields only', OPTIONS, async (t) => {
  const addField = (name) => declare(name, { keep: FLAG, other: FLAG, n: {}, added: { default: 1 } });
  for (const [name, change, text, changed] of [
    ['swapped', swapFields, /"keep".* renamed or removed.* Changed 0 of 2 documents\. Close this dialog/, 0],
    ['extended', addField, 'Changed 2 documents.', 2],
  ]) {
    const page = await viewKept(t, name);
    await changeBefore(page, (request) => request.url().includes('/transactions'), () => change(name));
    await pick(page, 'Change all 2');
    await label(dialog(page), 'Action').selectOption('Add to a number');
    await type(dialog(page), 'Field', 'n');
    await type(dialog(page), 'Value', '1');
    await press(page, 'Change 2 documents');
    await see(page, text);
    assert.equal(await count(`${name}?n:eq=1`), changed);
  }
});

test('a list that reconnects says that its field has become another one', OPTIONS, async (t) => {
  const page = await viewKept(t, 'followed');
  await changeBefore(page, (request) => /changes.*keep.*false/.test(request.url()), () => swapFields('followed'));
  // Otherwise the list might follow the first rename.
  await page.route(/\/v1\/(schemas|.*\/schema\/current)$/, (route) => route.fulfill({ status: 502 }));
  await page.goto(`${cluster.leader.url}/#/c/followed?keep:eq=false`);
  await see(page, 'A field of the filters was renamed or removed.');
  await shows(page, ['1', '3']);
});

test('an import rejects a field that has become another one', OPTIONS, async (t) => {
  const page = await viewKept(t, 'imported');
  await pick(page, 'Import');
  const file = { name: 'more.csv', mimeType: 'text/csv', buffer: Buffer.from('keep,n\ntrue,4711') };
  await label(page, 'File').setInputFiles(file);
  await see(dialog(page), '4711');
  await swapFields('imported');
  await press(dialog(page), 'Import');
  await press(page, 'Add with new ids');
  await see(dialog(page), '0 new, 1 rejected');
  await see(dialog(page), /"keep".* renamed or removed/);
  assert.equal(await count('imported?id:exists=true'), 4);
});

test('each action of the form, with odd names of fields', OPTIONS, async (t) => {
  const odd = '<i>a.b,c:d</i>';
  await fillWith(cluster.leader, 'forms', 2, (id) => ({ id, [odd]: `${id}`, at: { city: 'x', zip: 1 }, tags: ['a'] }));
  const page = await view(t, 'forms');
  await shows(page, ['1', '2']);
  for (const order of ['ascending', 'descending']) {
    await press(page, odd);
    await page.locator(`[aria-sort=${order}]`).waitFor();
  }
  await shows(page, ['2', '1']);
  const changes = [
    ['Set a field', { Field: odd, Value: '007' }],
    ['Set a field', { Field: 'at.city', Value: 'null' }],
    ['Remove a field', { Field: 'at.zip' }],
    ['Remove a field', { Field: 'no.such' }],
    ['Add to an array', { Field: 'tags', Value: 'b, c' }],
    ['Remove from an array', { Field: 'tags', Value: 'a' }],
    ['Apply a patch', { 'Merge patch or JSON patch': '[{"op": "copy", "from": "/id", "path": "/n"}]' }],
    ['Set the time to live', { 'Seconds from now': '7200' }],
  ];
  for (const [action, inputs] of changes) {
    await pick(page, 'Change all 2');
    await label(page, 'Action').selectOption(action);
    for (const [name, text] of Object.entries(inputs)) await label(dialog(page), name).fill(text);
    await press(page, 'Change 2 documents');
    await dialog(page).waitFor({ state: 'detached' });
  }
  assert.deepEqual(await list('forms/2'), { id: 2, [odd]: '007', at: { city: null }, tags: ['b, c'], n: 2 });
  await row(page, '1').getByText('2 hours').waitFor();
  await undo(page);
  await row(page, '1').getByText('never expires').waitFor();
  assert.equal(await page.locator('main i').count(), 0);
});

async function restartLeader() {
  const { name } = cluster.leader;
  await cluster.tell('kill', name);
  await cluster.tell('start', name);
}

test('the leader is killed in the middle of an increment by filter', OPTIONS, async (t) => {
  await tickets('once', 1800);
  await send('PATCH', 'once/998', { n: 'text' });
  const page = await view(t, 'once?status:eq=open', cluster.followers[0]);
  let sent = 0;
  await page.route('**/v1/transactions', async (route) => {
    if (++sent === 1) await send('PATCH', 'once/1', { status: 'open', other: true }); // after it was listed
    if (sent === 1) await send('PATCH', 'once/998', { n: 'text' }); // after the dry run
    if (sent !== 4) return route.continue();
    await route.fetch(); // it takes effect, but its response is lost
    await restartLeader();
    return route.abort();
  });
  await pick(page, 'Change all 1,200');
  await label(page, 'Action').selectOption('Add to a number');
  await label(dialog(page), 'Field').fill('n');
  await label(dialog(page), 'Value').fill('1');
  await press(page, 'Change 1,200 documents');
  await see(page, 'Nothing was changed, because the change does not fit 1 document. The document 998:');
  assert.equal(sent, 0);
  await send('PATCH', 'once/998', { n: 0 });
  await press(page, 'Change 1,200 documents');
  await see(page, 'The document 998 cannot be changed.');
  await press(page, 'Continue');
  await see(page, 'Changed 1,199 of 1,200 documents. Left out, because the change does not fit: 998.');
  const groups = (await list('once?group=status,n')).map(({ group, count: n }) => [group.status, group.n, n]);
  assert.deepEqual(groups, [['closed', 0, 600], ['open', 1, 1199], ['open', 'text', 1]]);
});

test('a slow list offers an index; the leader is killed in the middle of a change by filter', OPTIONS, async (t) => {
  await tickets('large', 45000);
  const page = await view(t, 'large', cluster.followers[0]);
  await see(page, 'The ids sort as text.');
  await press(page, 'Make this index');
  await press(page, 'Make index');
  await see(page, 'Made the index on id.');
  while (!(await ask(cluster.followers[0], 'GET', '/v1/indexes')).text.includes('"ready"'));
  await page.reload();
  await shows(page, range(1, 50));
  await page.goto(`${cluster.followers[0].url}/#/c/large?status:eq=open`);
  await see(page, /This query is slow: it read 45,\d+ documents in [\d,]+ ms. An index on status,id would help./);

  // The leader is killed as soon as it has changed the first document. If it has finished by then, that is repeated.
  const safe = page.getByText('It is safe to continue.');
  let round = 0;
  while (!(await safe.isVisible())) {
    await pick(page, 'Change all 30,000');
    await label(dialog(page), 'Field').fill('n');
    await label(dialog(page), 'Value').fill(String(++round));
    await button(page, 'Change 30,000 documents').waitFor();
    const pressed = press(page, 'Change 30,000 documents');
    while ((await list('large/1')).n !== round);
    await Promise.all([pressed, restartLeader()]);
    await safe.or(page.locator('body:not(:has(dialog))')).waitFor();
  }
  const done = (await count(`large?n:eq=${round}`)).toLocaleString('en');
  await see(page, `interrupted, because a node was lost. ${done} of 30,000 documents are changed`);
  await press(page, 'Continue');
  await dialog(page).waitFor({ state: 'detached' });
  const line = await label(page, 'The command that undoes it').textContent();
  assert.match(line, /^coracle undo \d+ --node \S+$/);
  assert.equal(await count(`large?n:eq=${round}`), 30000);
});

test('a token is offered only what it may do', OPTIONS, async (t) => {
  await tickets('own', 3);
  await tickets('other', 3);
  const tokens = (method, path, body, headers) => ask(cluster.leader, method, `/v1/tokens${path}`, { body, headers });
  const make = async (body) => (await tokens('POST', '', body)).json().token;
  const boss = await make({ name: 'boss', may: 'manage' });
  const writer = await make({ name: 'writer', may: 'write', collections: ['own'] });
  const reader = await make({ name: 'reader', may: 'read', collections: ['own'] });
  await tokens('PUT', '/anyone', { may: 'nothing' }, { authorization: `Bearer ${boss}` });
  for (const token of [reader, writer]) {
    const page = await view(t, 'own?status:eq=open', cluster.followers[0]);
    await type(page, 'Token', token);
    await page.keyboard.press('Enter');
    await shows(page, ['1', '2']);
    await button(page, 'More actions').waitFor();
    if (token === reader) {
      assert.deepEqual(await menuItems(page), ['Export']);
      assert.equal(await page.getByRole('button', { name: /^(Change|Delete|New|Import|Empty)/ }).count(), 0);
      assert.equal(await page.getByRole('checkbox').count(), 0);
      continue;
    }
    await box(page, 1).check();
    await press(page, 'Delete 1 chosen');
    await press(page, 'Delete 1 document');
    await shows(page, ['2']);
    await pick(page, 'Delete all 1');
    await button(page, 'Delete 1 document').waitFor();
    assert.match(await runLine(dialog(page), { CORACLE_TOKEN: token }), /^{"changed":1,/);
  }
});
