// The page's import: a node reads its tables, and it asks the node's questions and shows what it will store.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { JsonFile } from '../../../src/web/console/transfer/json_file.js';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { isImport, LIMIT_MS, loseImport, open, pick, press, see, type } from './browser.js';

const cluster = withCluster();
const CASES = JSON.parse(readFileSync(new URL('../../csv/cases.json', import.meta.url), 'utf8'));
const LISTS = JSON.parse(readFileSync(new URL('../../csv/names.json', import.meta.url), 'utf8'));
const { signal } = new AbortController();

async function documentsOf(source, options) {
  assert.deepEqual(await source.open(options, 1, signal), []);
  const documents = [];
  for await (const items of source.documents(signal))
    documents.push(...items.map((item) => JSON.parse(source.documentOf(item))));
  return documents;
}

test('a dry run reads each form of a table as coracle csv does', async () => {
  for (const { what, text, bytes, options = {}, documents, asks } of CASES) {
    const query = new URLSearchParams({ ...options, dry_run: true, rows: 1000 });
    const request = { headers: { 'content-type': 'text/csv' }, body: Buffer.from(text ?? bytes, bytes ? 'latin1' : 'utf8') };
    const response = await ask(cluster.leader, 'POST', `/v1/collections/cases?${query}`, request);
    if (response.status === 400 && !documents) continue; // a wrong option
    const [{ questions }, ...rows] = response.text.trim().split('\n').map((line) => JSON.parse(line));
    assert.equal(questions.length === 0, documents !== undefined, what);
    if (documents) assert.deepEqual(rows.map(({ document }) => document), documents, what);
    if (asks) assert.ok(questions.some(({ choices }) => choices.some(({ parameter }) => parameter === asks)), what);
  }
});

test('documents as JSON, and what is around them', async () => {
  const two = [{ id: 'a', n: 1 }, { id: 'b', of: [{}] }]; // prettier-ignore
  const [one, other] = two.map((document) => JSON.stringify(document));
  const files = [`${one}\n${other}\n`, JSON.stringify(two, null, 2), `\ufeff{"items": [${one},\n${other}]}`, `// why\n${one}\n${other}`];
  files.push(...files.slice(0, 2).map((file) => Buffer.from(`\ufeff${file}`, 'utf16le'))); // as PowerShell saves it
  for (const file of files) assert.deepEqual(await documentsOf(new JsonFile(new Blob([file])), {}), two, file);
  assert.deepEqual(await documentsOf(new JsonFile(new Blob([one])), {}), [two[0]]);

  const order = { no: 7, lines: two, total: 12 };
  const file = new JsonFile(new Blob([JSON.stringify(order)]));
  const [{ choices }] = await file.open({}, 1, signal);
  assert.deepEqual(choices.map(({ parameter, value }) => `${parameter}=${value}`), ['member=lines', 'member=']);
  assert.deepEqual(await documentsOf(file, { member: 'lines' }), two);
  assert.deepEqual(await documentsOf(file, { member: '', id: 'no' }), [{ id: 7, lines: two, total: 12 }]);

  const mongo = new JsonFile(new Blob(['{"_id": {"$oid": "65a1"}}']));
  assert.deepEqual(await documentsOf(mongo, { id: '_id' }), [{ id: '65a1' }]);
  const latin = new JsonFile(new Blob([Buffer.from('[{"n": "é"}]', 'latin1')]));
  assert.match((await latin.open({}, 1, signal))[0].detail, /not text in UTF-8/);
  assert.deepEqual(await documentsOf(latin, { encoding: 'windows-1252' }), [{ n: 'é' }]);
});

const choose = (page, name, text) =>
  page
    .getByLabel('File', { exact: true })
    .setInputFiles({ name, mimeType: 'text/plain', buffer: Buffer.from(text, 'latin1') });

/** `times` is how often its last line is there, with the number of each for `#`. */
const drop = (dialog, name, text, times = 1) =>
  dialog.evaluate(
    (element, [file, first, count]) => {
      const [last] = first.match(/.*$/);
      const lines = Array.from({ length: count }, (_, i) => last.replaceAll('#', i));
      const dataTransfer = new DataTransfer();
      dataTransfer.items.add(new File([first.slice(0, first.length - last.length), lines.join('\n')], file));
      element.dispatchEvent(new DragEvent('drop', { dataTransfer, bubbles: true, cancelable: true }));
    },
    [name, text, times],
  );
const get = async (path) => (await ask(cluster.leader, 'GET', `/v1/collections${path && `/${path}`}`)).json();

test('a table, its questions, and what was refused', { timeout: LIMIT_MS }, async (t) => {
  const page = await open(t, `${cluster.followers[0].url}/#/c/goods`);
  const dialog = page.getByRole('dialog');
  const rows = () => dialog.locator('tbody tr').allInnerTexts();
  await pick(page, 'Import');
  await choose(page, 'goods.csv', 'SKU;Name;Kg;Price\r\nA1;S\xe4ge;1.234;9,50 \x80\r\nA2;"Mod\xe8le";9.500;7 \x80\r\n');
  await dialog.getByLabel('Encoding').selectOption('windows-1252');
  await dialog.getByRole('button', { name: /thousand/ }).click();
  await press(dialog, 'Store Price as numbers, without units or symbols');
  await dialog.getByRole('cell', { name: '9.50', exact: true }).waitFor();
  assert.deepEqual(await rows(), ['A1\tSäge\t1234\t9.50', 'A2\tModèle\t9500\t7']);
  assert.deepEqual(await get('goods'), []); // nothing is stored before the button is pressed
  await press(dialog, 'Import');
  await page.getByText('Done. 2 documents read: 2 new.').waitFor();
  const saw = { id: 'A1', Name: 'Säge', Kg: 1234, Price: 9.5 };
  assert.deepEqual(await get('goods/A1'), saw);

  await choose(page, 'more.csv', 'SKU;Name;Left\nA3;Rope;1\nA1;"Saw; long";2\n');
  await dialog.getByRole('cell', { name: 'Rope' }).waitFor();
  await press(dialog, 'Import');
  await page.getByText('Line 3: A1 exists already').waitFor();
  const [download] = await Promise.all([page.waitForEvent('download'), press(page, 'Download rejected documents')]);
  assert.equal(download.suggestedFilename(), 'goods.refused.csv');
  const refused = readFileSync(await download.path(), 'utf8');
  const lines = ['\ufeff"refused because";"SKU";"Name";"Left"', '"A1 exists already";A1;"Saw; long";2', ''];
  assert.deepEqual(refused.split('\n'), lines);
  await choose(page, 'goods.refused.csv', Buffer.from(refused.replace(';A1;', ';A4;')).toString('latin1'));
  await dialog.getByRole('cell', { name: 'A4' }).waitFor();
  await press(dialog, 'Import');
  await page.getByText('Done. 1 document read: 1 new.').waitFor();
  assert.deepEqual(await get('goods/A4'), { id: 'A4', Name: 'Saw; long', Left: 2 });
  assert.deepEqual(await get('goods/A1'), saw);
});

for (const form of ['csv', 'ndjson']) {
  test(`names in ${form} are refused for their encoding, and shown once it is chosen`, { timeout: LIMIT_MS }, async (t) => {
    const page = await open(t, `${cluster.followers[0].url}/#/c/names-${form}`);
    const dialog = page.getByRole('dialog');
    await pick(page, 'Import');
    for (const { encoding, names, hasMark } of LISTS) {
      // The names that tell the encoding come after more rows than the preview has.
      const rows = [...Array(12).fill('Ada'), ...names].map((name, i) => ({ id: `${encoding}-${10 + i}`, name }));
      const lines = form === 'csv' ? ['id,name', ...rows.map(({ id, name }) => `${id},${name}`)] : rows.map((row) => JSON.stringify(row));
      const file = execFileSync('iconv', ['-f', 'utf-8', '-t', encoding], { input: `${lines.join('\r\n')}\r\n` });
      await choose(page, `names.${form}`, file.toString('latin1'));
      if (!hasMark) {
        await dialog.getByRole('alert').filter({ hasText: 'choose its encoding' }).waitFor();
        assert.ok(await dialog.getByRole('button', { name: 'Import', exact: true }).isDisabled());
        await dialog.getByLabel('Encoding').selectOption(encoding);
        for (const name of names) await dialog.getByRole('cell', { name, exact: true }).waitFor();
      }
      await dialog.getByRole('cell', { name: rows[0].id, exact: true }).waitFor();
      await press(dialog, 'Import');
      await page.getByText('Done. 15 documents read: 15 new.').waitFor();
      const stored = await get(`names-${form}?limit=1000`);
      assert.deepEqual(stored.filter(({ id }) => id.startsWith(`${encoding}-`)), rows);
    }
  });
}

test('what is pasted or dropped, and new ids', { timeout: LIMIT_MS }, async (t) => {
  const page = await open(t, `${cluster.leader.url}/#/c/pasted`);
  const dialog = page.getByRole('dialog');
  await pick(page, 'Import');
  await type(page, 'Documents', 'id\tname');
  await dialog.getByText('The input contains no documents.').waitFor();
  await type(page, 'Documents', 'id\tname\n7\tOar\n');
  await dialog.getByRole('cell', { name: 'Oar' }).waitFor();
  await dialog.getByLabel('Field to use as id').selectOption('generate ids');
  await dialog.getByRole('cell', { name: 'new' }).waitFor();
  await press(dialog, 'Import');
  await page.getByText('Done. 1 document read: 1 new.').waitFor();
  const [{ id, ...oar }] = await get('pasted');
  assert.match(id, /^\w{26}$/);
  assert.deepEqual(oar, { 'id 2': 7, name: 'Oar' });

  await drop(dialog, 'dropped', '[{\n "id": "y",\r\n "n": "\\"}"}, {"id": "y",\n "n": 2}]');
  await dialog.getByRole('cell', { name: '"}' }).waitFor();
  await press(dialog, 'Import');
  await page.getByText('Done. 2 documents read: 1 new, 1 rejected.').waitFor();
  assert.deepEqual(await get('pasted/y'), { id: 'y', n: '"}' });
  const [download] = await Promise.all([page.waitForEvent('download'), press(page, 'Download rejected documents')]);
  assert.match(readFileSync(await download.path(), 'utf8'), /^\/\/ Line 1 has the same id.*\n\{"id": "y", {2}"n": 2\}\n$/);

  await drop(dialog, 'dropped.json', '{"data": [\n {\n  "_id": "x",\n  "n": 1.0}]}');
  await dialog.getByRole('cell', { name: '1.0' }).waitFor();
  await press(dialog, 'Import');
  await page.getByText('Done. 1 document read: 1 new.').waitFor();
  assert.deepEqual(await get('pasted/x'), { id: 'x', n: 1 });
});

for (const [format, text] of Object.entries({ csv: 'item,n\noar,1\nsail,2', ndjson: '{"item":"oar"}\n{"item":"sail"}' })) {
  test(`${format} without ids is added to other documents only after a question`, { timeout: LIMIT_MS }, async (t) => {
    const name = `again-${format}`;
    const page = await open(t, `${cluster.leader.url}/#/c/${name}`);
    const dialog = page.getByRole('dialog');
    const begin = async () => {
      await pick(page, 'Import');
      await choose(page, `items.${format}`, text);
      await press(dialog, 'Import');
    };
    await begin();
    await see(dialog, 'Done. 2 documents read: 2 new.');
    await press(dialog, 'Close');

    await begin();
    await see(dialog, /would add 2 documents without an id|^Done/);
    assert.equal((await get(name)).length, 2);
    await press(dialog, 'Cancel');
    await see(dialog, 'Stopped. Nothing was stored.');
    await press(dialog, 'Dry run');
    await see(dialog, 'Dry run, so nothing was stored. 2 documents read: 2 new.');

    await press(dialog, 'Import');
    await press(dialog, 'Add with new ids');
    await see(dialog, 'Done. 2 documents read: 2 new.');
    assert.equal((await get(name)).length, 4);
  });
}

/** What a browser gets of a response: nothing, or one that ends before its summary. */
const LOSSES = { node: undefined, leader: { body: '{"status":503,"code":"change_interrupted"}\n' } };
for (const [lost, response] of Object.entries(LOSSES)) {
  test(`a ${lost} is lost, and the import still tells what it has done`, { timeout: LIMIT_MS }, async (t) => {
    await ask(cluster.leader, 'PUT', `/v1/collections/lost-${lost}/a`, { body: { other: 1 } });
    const page = await open(t, `${cluster.leader.url}/#/c/lost-${lost}`);
    await pick(page, 'Import');
    await type(page, 'Documents', '{"id": "a"}\n{"id": "b", "n": 1}\n{"n": 2}');
    await page.getByRole('dialog').getByRole('cell', { name: 'b' }).waitFor();
    await loseImport(page, response);
    await press(page.getByRole('dialog'), 'Import');
    await press(page, 'Add with new ids');
    await see(page, 'Done. 3 documents read: 2 new, 1 rejected.');
    await see(page, 'Document 1: The node has rejected it, but the reason was lost');
    assert.equal((await get(`lost-${lost}`)).length, 3);
  });
}

test('a dry run foretells the counts of the one request that stores a file', { timeout: LIMIT_MS }, async (t) => {
  for (const id of ['same', 'other']) await ask(cluster.leader, 'PUT', `/v1/collections/told/${id}`, { body: { n: 1 } });
  const page = await open(t, `${cluster.followers[0].url}/#/c/told`);
  const dialog = page.getByRole('dialog');
  let requests = 0;
  page.on('request', (request) => (requests += isImport(new URL(request.url()))));
  await pick(page, 'Import');
  const rows = Array.from({ length: 5000 }, (_, n) => `r${n},${n}`);
  await choose(page, 'told.csv', ['id,n', 'same,1', 'other,2', ...rows, 'r0,7'].join('\n'));
  const counts = '5,003 documents read: 5,000 new, 1 unchanged, 2 rejected.';
  await press(dialog, 'Dry run');
  await see(dialog, `Dry run, so nothing was stored. ${counts}`);
  assert.equal((await get('told')).length, 2);
  await press(dialog, 'Import');
  await see(dialog, `Done. ${counts}`);
  await see(dialog, /^Line 5004: /);
  assert.equal(requests, 1);
});

test('a file that is corrected on disk and chosen again is read again', { timeout: LIMIT_MS }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'coracle-import-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const page = await open(t, `${cluster.leader.url}/#/c/corrected`);
  const dialog = page.getByRole('dialog');
  await pick(page, 'Import');
  for (const name of ['Wrong', 'Right']) {
    writeFileSync(join(folder, 'names.csv'), `id,name\na,${name}\n`);
    await dialog.getByLabel('File', { exact: true }).setInputFiles(join(folder, 'names.csv'));
    await dialog.getByRole('cell', { name }).waitFor();
  }
  await press(dialog, 'Import');
  await see(dialog, 'Done. 1 document read: 1 new.');
  assert.deepEqual(await get('corrected'), [{ id: 'a', name: 'Right' }]);
});

test('the answers about 1.200 differ for a reader who uses decimal commas', { timeout: LIMIT_MS }, async (t) => {
  const page = await open(t, `${cluster.leader.url}/#/c/thousands`, { locale: 'de-DE' });
  const answers = page.getByRole('dialog').locator('.choices').getByRole('button');
  await pick(page, 'Import');
  await choose(page, 'prices.csv', 'id;price\na;1.200\n');
  await answers.first().waitFor();
  const texts = await answers.allTextContents();
  assert.ok(texts.length >= 2);
  assert.equal(new Set(texts.map((text) => text.replace(/[.,]/g, ''))).size, texts.length, texts.join('\n'));
  await answers.filter({ hasText: 'thousand' }).first().click();
  await page.getByRole('dialog').getByRole('cell', { name: '1200', exact: true }).waitFor();
});

test('a file without a header takes the names of its columns', { timeout: LIMIT_MS }, async (t) => {
  const page = await open(t, `${cluster.leader.url}/#/c/headless`);
  const dialog = page.getByRole('dialog');
  await pick(page, 'Import');
  await choose(page, 'points.csv', '1,2.5\n2,3.5\n');
  await dialog.getByLabel('(columns)').fill('id,height');
  await page.keyboard.press('Tab');
  await press(dialog, 'Import');
  await see(dialog, 'Done. 2 documents read: 2 new.');
  assert.deepEqual((await get('headless')).map(({ height }) => height), [2.5, 3.5]);
});

test('a large file of which every row is rejected comes to its end', { timeout: LIMIT_MS }, async (t) => {
  await ask(cluster.leader, 'PUT', '/v1/collections/none/schema/current', { body: { required: ['name'] } });
  const page = await open(t, `${cluster.leader.url}/#/c/none`);
  const dialog = page.getByRole('dialog');
  await pick(page, 'Import');
  await drop(dialog, 'none.ndjson', `{"id":"a#","text":"${'x'.repeat(200)}"}`, 150000);
  await press(dialog, 'Import');
  await see(dialog, 'Done. 150,000 documents read: 0 new, 150,000 rejected.');
  const [download] = await Promise.all([page.waitForEvent('download'), press(page, 'Download rejected documents')]);
  assert.equal(readFileSync(await download.path(), 'utf8').match(/^\{/gm).length, 150000);
});

test('a file is read by the schema, also for a merge and after a lost response', { timeout: LIMIT_MS }, async (t) => {
  const at = { type: 'string', format: 'date-time' };
  const properties = { at, zip: { type: ['string', 'null'] }, paid: { type: 'boolean', default: false } };
  const body = { properties, required: ['zip'] };
  await ask(cluster.leader, 'PUT', '/v1/collections/visits/schema/current?table=true', { body });
  const page = await open(t, `${cluster.followers[0].url}/#/c/visits`, { timezoneId: 'Europe/Berlin' });
  const dialog = page.getByRole('dialog');
  await pick(page, 'Import');
  await choose(page, 'visits.csv', 'id;at;zip\na;01.07.2026 12:00:00,1234;80331\n');
  await press(dialog, 'the times are in Europe/Berlin');
  await dialog.getByText('digits beyond milliseconds are cut from 1 time').waitFor();
  await loseImport(page, { status: 502 });
  await press(dialog, 'Import');
  await page.getByText('Done. 1 document read: 1 new.').waitFor();

  await choose(page, 'paid.csv', 'id;zip;paid\na;;t\n');
  await dialog.getByRole('cell', { name: 'null' }).waitFor();
  await dialog.getByLabel('If an id exists already').selectOption('merge');
  await dialog.getByRole('cell', { name: 'null' }).waitFor({ state: 'detached' });
  await press(dialog, 'Import');
  await page.getByText('Done. 1 document read: 0 new, 1 merged.').waitFor();
  assert.deepEqual(await get('visits/a'), { id: 'a', at: '2026-07-01T10:00:00.123Z', zip: '80331', paid: true });
});

for (const [format, text] of [
  ['csv', 'code,n\nold,1\nnew,2\ntoo-long,3\n'],
  ['ndjson', '{"code":"old","n":1}\n{"code":"new","n":2}\n{"code":"too-long","n":3}\n'],
]) {
  test(`a merge of ${format} copies the id only into new documents that allow it`, { timeout: LIMIT_MS }, async (t) => {
    const path = `/v1/collections/codes_${format}`;
    const properties = { code: { type: 'string', maxLength: 3, default: '-' }, n: { type: 'integer' } };
    await ask(cluster.leader, 'PUT', `${path}/schema/current?table=true`, { body: { properties, required: ['code'] } });
    await ask(cluster.leader, 'PUT', `${path}/old`, { body: { code: 'own', n: 0 } });
    const page = await open(t, `${cluster.leader.url}/#/c/codes_${format}`);
    const dialog = page.getByRole('dialog');
    await pick(page, 'Import');
    await dialog.getByLabel('If an id exists already').selectOption('merge');
    await choose(page, `codes.${format}`, text);
    await dialog.getByRole('cell', { name: 'too-long' }).first().waitFor();
    await press(dialog, 'Import');
    await page.getByText('Done. 3 documents read: 2 new, 1 merged.').waitFor();
    const stored = (await get(`codes_${format}?sort=n`)).map(({ id, code, n }) => [id, code, n]);
    assert.deepEqual(stored, [['old', 'own', 1], ['new', 'new', 2], ['too-long', '-', 3]]); // prettier-ignore
  });
}

test('a merge into a serial table warns if the rows would miss their documents', { timeout: LIMIT_MS }, async (t) => {
  const body = { properties: { id: { type: 'integer', 'x-serial': true }, no: { type: 'integer' } } };
  await ask(cluster.leader, 'PUT', '/v1/collections/articles/schema/current?table=true', { body });
  const page = await open(t, `${cluster.leader.url}/#/c/articles`);
  const dialog = page.getByRole('dialog');
  await pick(page, 'Import');
  await choose(page, 'articles.ndjson', '{"no":2}\n');
  await dialog.getByRole('cell', { name: 'new' }).waitFor();
  await dialog.getByLabel('If an id exists already').selectOption('merge');
  await dialog.getByText('all are added, and none is merged').waitFor();
  await dialog.getByLabel('Field to use as id').selectOption('no');
  await dialog.getByText('The values of no cannot be the serial ids').waitFor();
  assert.ok(await dialog.getByRole('button', { name: 'Import', exact: true }).isDisabled());
});

test('stored documents decide types, near ids and a column named ID', { timeout: LIMIT_MS }, async (t) => {
  const body = { ID: 'old', address: { zip: '01067' } };
  await ask(cluster.leader, 'PUT', '/v1/collections/shops/007', { body });
  const page = await open(t, `${cluster.leader.url}/#/c/shops`);
  const dialog = page.getByRole('dialog');
  await pick(page, 'Import');
  await choose(page, 'shops.csv', 'ID,address.zip\n7,80331\n8,80333\n');
  await press(dialog, 'this column has the ids');
  await dialog.getByRole('cell', { name: '80333' }).waitFor();
  assert.equal(await dialog.getByLabel('Field to use as id').inputValue(), 'ID');
  await press(dialog, 'Import');
  await page.getByText('Done. 2 documents read: 1 new, 1 rejected.').waitFor();
  await dialog.getByText('nearly matches the stored id “007”').waitFor();
  assert.deepEqual(await get('shops'), [{ id: '007', ...body }, { id: '8', address: { zip: '80333' } }]); // prettier-ignore
});

for (const format of ['csv', 'ndjson']) {
  test(`${format} finds its documents by a unique key`, { timeout: LIMIT_MS }, async (t) => {
    const path = `/v1/collections/feed_${format}`;
    const properties = { id: { type: 'integer', 'x-serial': true }, sku: { type: 'string' }, n: { type: 'integer' } };
    await ask(cluster.leader, 'PUT', `${path}/schema/current?table=true`, { body: { properties } });
    await ask(cluster.leader, 'PUT', `${path}/indexes/sku?unique=caseless`);
    for (const n of [1, 0]) await ask(cluster.leader, 'POST', path, { body: { sku: `p${n}`, n: 0 } });
    const page = await open(t, `${cluster.leader.url}/#/c/feed_${format}`);
    const dialog = page.getByRole('dialog');
    await pick(page, 'Import');

    // The last two rows repeat keys that are far ahead of them.
    const rows = [...Array.from({ length: 2100 }, (_, n) => [`p${n}`, n]), ['P1', 7], ['p2', 7]];
    const lineOf = ([SKU, n]) => (format === 'csv' ? `${SKU},${n}` : JSON.stringify({ SKU, n }));
    await choose(page, `feed.${format}`, (format === 'csv' ? 'SKU,n\n' : '') + rows.map(lineOf).join('\n'));
    await dialog.getByLabel('Find documents by').selectOption('sku');
    await dialog.getByRole('cell', { name: 'by key' }).first().waitFor();
    await dialog.getByLabel('If a key exists already').selectOption('merge');
    await press(dialog, 'Import');
    await page.getByText('Done. 2,102 documents read: 2,098 new, 1 merged, 1 unchanged, 2 rejected.').waitFor();
    const stored = (await get(`feed_${format}?limit=3`)).map(({ id, sku, n }) => [id, sku, n]);
    assert.deepEqual(stored, [[1, 'p1', 1], [2, 'p0', 0], [3, 'p2', 2]]); // prettier-ignore
  });
}

test('a doubtful date is asked about before anything is stored', { timeout: LIMIT_MS }, async (t) => {
  const body = { properties: { due: { type: 'string', format: 'date' } } };
  await ask(cluster.leader, 'PUT', '/v1/collections/dues/schema/current?strict=true', { body });
  const page = await open(t, `${cluster.leader.url}/#/c/dues`);
  const dialog = page.getByRole('dialog');
  await pick(page, 'Import');
  await choose(page, 'dues.csv', 'id,due\na,2026-03-01\nb,3/1/2026\n');
  await press(dialog, 'all dates are month/day/year');
  await press(dialog, 'Import');
  await page.getByText('Done. 2 documents read: 2 new').waitFor();
  assert.deepEqual((await get('dues')).map(({ due }) => due), ['2026-03-01', '2026-03-01']);
});

test('a cancelled import continues in a later dialog, and stores no row twice', { timeout: LIMIT_MS }, async (t) => {
  const page = await open(t, `${cluster.leader.url}/#/c/large`);
  const dialog = page.getByRole('dialog');
  const count = async () => (await get('')).find(({ name }) => name === 'large')?.count ?? 0;
  await pick(page, 'Import');
  await drop(dialog, 'large.ndjson', `{"n":#,"text":"${'x'.repeat(100)}"}`, 40000);

  // A slow link keeps the upload under way until it is cancelled.
  const session = await page.context().newCDPSession(page);
  const limit = (uploadThroughput) =>
    session.send('Network.emulateNetworkConditions', { offline: false, latency: 0, downloadThroughput: -1, uploadThroughput });
  await session.send('Network.enable');
  await limit(200000);
  await press(dialog, 'Import');
  await page.locator('#collections').getByText('large').waitFor();
  await press(dialog, 'Cancel');
  await see(dialog, /^Stopped\. Some documents may be stored/);
  assert.ok((await count()) < 40000);
  await limit(-1);

  await press(dialog, 'Close');
  await pick(page, 'Import');
  await press(dialog, 'Continue');
  await see(dialog, 'Done. 40,000 documents read: 40,000 new.');
  assert.equal(await count(), 40000);
});

test('a table over the limit, one with a title, and one with markup', { timeout: LIMIT_MS }, async (t) => {
  const page = await open(t, `${cluster.followers[0].url}/#/c/limit`);
  const dialog = page.getByRole('dialog');
  await pick(page, 'Import');
  await drop(dialog, 'large.csv', `id;text\nA#;${'x'.repeat(1000)}`, 17000);
  await dialog.getByText('The console imports CSV files up to 16 MiB.').waitFor();
  await choose(page, 'title.csv', 'Report,2024\nSKU,Name,Price\nA1,Saw,3\n');
  await press(dialog, 'Use line 2 as header: SKU,Name,Price');
  await dialog.getByRole('cell', { name: 'Saw' }).waitFor();
  await choose(page, 'tags.csv', '<i>n</i>,m\n1,<b>x</b>\n2,y\n3,y\n<img src=x>,y\n');
  await dialog.getByRole('alert').filter({ hasText: '<img src=x>' }).waitFor();
  await dialog.locator('.choices').getByRole('button', { name: /text/ }).click();
  await dialog.getByRole('cell', { name: '<b>x</b>' }).waitFor();
  assert.equal(await dialog.locator('.reading').locator('i, b, img').count(), 0);
});
