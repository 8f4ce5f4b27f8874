// The editor's form, Duplicate and links. The form changes only the bytes of the values that it sets.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { Rules } from '../../../src/web/console/shared/form_schema.js';
import { read, withField } from '../../../src/web/console/shared/json.js';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { examine } from './axe.js';
import { button, editor, label, LIMIT_MS, open, pick, press, see } from './browser.js';

const cluster = withCluster();
const input = (page, name) => label(page.getByRole('dialog'), name);
const orNull = (schema) => ({ anyOf: [schema, { type: 'null' }], default: null });

/** In the form that pydantic writes. */
const ORDER = {
  $defs: {
    Address: { type: 'object', properties: { city: { type: 'string' } }, required: ['city'] },
    Status: { enum: ['open', 'paid'], type: 'string' },
  },
  type: 'object',
  properties: {
    id: orNull({ type: 'string' }),
    customer_id: { type: 'integer' },
    status: { $ref: '#/$defs/Status', default: 'open' },
    total: { type: 'number', minimum: 0, description: 'In euros, with tax.' },
    gift: { type: 'boolean' },
    note: orNull({ type: 'string' }),
    address: orNull({ $ref: '#/$defs/Address' }),
    lines: { type: 'array' },
  },
  required: ['customer_id', 'total'],
};
const STORED = '{"id": "o1", "total": 1.50,  "gr\\u00fc\\u00df": 12345678901234567890.10, "customer_id": 7, ' +
  '"note": "Ring\\r\\ntwice", "lines": [ {"item": "oar", "n": 7} ]}';

async function send(method, path, body) {
  const answer = await ask(cluster.leader, method, `/v1/collections/${path}`, { body });
  assert.ok(answer.status < 300, answer.text);
  return answer.text;
}

async function orders(name) {
  await send('PUT', `${name}/schema/current?strict=false`, ORDER);
  await send('PUT', `${name}/o1`, STORED);
  await send('PUT', 'customers/7', { name: 'Ada' });
  await send('PUT', 'products/oar', { price: 1 });
  return `${cluster.leader.url}/#/c/${name}/o1`;
}

test('a field is set or removed, and all else stays', () => {
  for (const [text, steps, json, expected] of [
    ['{ "a" : 1.0 , "b":2 }', ['a'], '"$&"', '{ "a" : "$&" , "b":2 }'],
    ['{ "a" : 1.0 , "b":2 }', ['a'], undefined, '{ "b":2 }'],
    ['{ "a" : 1.0 , "b":2 }', ['b'], undefined, '{ "a" : 1.0 }'],
    ['{"a":{"\\u0062":2}}', ['a', 'b'], undefined, '{"a":{}}'],
    ['{"a":{ }}', ['a', '"'], '1', '{"a":{"\\"":1 }}'],
    ['{\r\n\t"a": 1\r\n}', ['b'], '2', '{\r\n\t"a": 1,\r\n\t"b": 2\r\n}'],
    ['{}', ['a'], undefined, '{}'],
  ])
    assert.equal(withField(text, steps, json), expected);
});

test('a new document has the required fields and the defaults', () => {
  const template = (schema) => {
    const root = read(JSON.stringify(schema));
    return JSON.parse(new Rules(root, root).template());
  };
  const place = z.object({ city: z.string(), zip: z.int().nullable() });
  const trip = z.object({ from: place, to: place.optional(), by: z.enum(['oar', 'sail']), n: z.int().default(2) });
  assert.deepEqual(template(z.toJSONSchema(trip, { reused: 'ref' })), { from: { zip: null }, n: 2 });
  const chosen = { at: z.iso.datetime(), mail: z.email(), n: z.int(), on: z.boolean(), any: z.any() };
  const tagged = z.object({ ...chosen, kind: z.literal('boat'), tags: z.array(z.string()) });
  assert.deepEqual(template(z.toJSONSchema(tagged)), { kind: 'boat', tags: [] });
  const endless = { properties: { a: { $ref: '#' }, b: { $ref: '#' } }, required: ['a', 'b'] };
  assert.ok(JSON.stringify(template(endless)).length < 2000);
});

test('a document is changed in the form, duplicated, and made', { timeout: LIMIT_MS }, async (t) => {
  const page = await open(t, await orders('orders'));
  await input(page, 'total').fill('12,50');
  await press(page, 'Save');
  await see(page, 'Enter a number');
  await page.getByRole('link', { name: 'customers/7' }).click();
  await see(page, 'You have changes that are not saved.');
  assert.deepEqual(await page.locator('.links li').allTextContents(), ['customer_id customers/7', 'lines.item products/oar']);
  await input(page, 'total').fill('-1');
  await press(page, 'Save');
  await page.locator('.form input[aria-invalid]:focus').waitFor();
  await input(page, 'total').fill('');
  await input(page, 'total').fill('9007199254740993.10');
  await input(page, 'status').selectOption('paid');
  await press(page, 'Add address');
  await input(page, 'city').fill('<b>"Kiel"');
  await examine(page, 'the form');
  await press(page, 'Save');
  await see(page, 'Saved o1.');
  const saved = STORED.replace('1.50', '9007199254740993.10')
    .replace(/}$/, ',"status":"paid","address":{"city":"<b>\\"Kiel\\""}}');
  assert.equal(await send('GET', 'orders/o1'), saved);

  await page.getByRole('link', { name: 'o1' }).click();
  await input(page, 'note').fill('');
  await press(page, 'Duplicate');
  await input(page, 'id').fill('o2');
  await press(page, 'Create');
  await see(page, 'Created o2.');
  const copy = saved.replace('"id": "o1", ', '').replace(/"Ring.*twice"/, 'null').replace(/}$/, ',"id":"o2"}');
  assert.deepEqual([await send('GET', 'orders/o1'), await send('GET', 'orders/o2')], [saved, copy]);

  await page.getByRole('link', { name: 'o2' }).click();
  await input(page, 'total').fill('2');
  await send('PATCH', 'orders/o2', { total: 3 });
  await press(page, 'Show it');
  await see(page, /^Theirs/);
  assert.equal(await input(page, 'total').inputValue(), '2');
  await press(page, 'take theirs');
  assert.equal(await input(page, 'total').inputValue(), '3');
  await press(page, 'Close');

  await press(page, 'New');
  await input(page, 'total').waitFor();
  assert.deepEqual(JSON.parse(await editor(page).inputValue()), { status: 'open' });
  await editor(page).fill('{"total": 4');
  assert.ok(await input(page, 'total').isDisabled());
  await editor(page).fill('{"total": 4}');
  assert.equal(await input(page, 'total').inputValue(), '4');
});

test('the form invents no values, and takes dates only from inputs for dates', { timeout: LIMIT_MS }, async (t) => {
  const [day, time] = [{ type: 'string', format: 'date' }, { type: 'string', format: 'date-time' }];
  const alarm = { type: 'string', format: 'time' };
  const properties = { role: { enum: ['admin', 'guest'] }, joined: time, born: day, seen: orNull(time), alarm };
  await send('PUT', 'people/schema/current?strict=false', { properties, required: ['role', 'joined'] });
  const old = '{"id":"old","role":"guest","joined":"2026-03-01T23:30:00.123456+02:00","born":"2026-02-30",' +
    '"seen":"2026-03-01T08:00:00"}';
  await send('PUT', 'people/old', old);
  const page = await open(t, `${cluster.leader.url}/#/c/people`, { timezoneId: 'America/New_York' });
  const isRefusedAt = async (name) => {
    await press(page, 'Create');
    await page.locator(`.form [data-key="/${name}"][aria-invalid]:focus`).waitFor();
  };
  await press(page, 'New');
  await input(page, 'id').fill('new');
  await isRefusedAt('role');
  await input(page, 'role').selectOption('guest');
  await isRefusedAt('joined');
  await input(page, 'joined').fill('2026-06-01T12:00');
  await input(page, 'alarm').fill('07:30');
  await input(page, 'born').pressSequentially('12');
  await isRefusedAt('born');
  await see(page, 'Complete this date');
  await examine(page, 'inputs for dates');
  await input(page, 'born').press('Backspace');
  await press(page, 'Create');
  await see(page, 'Created new.');
  const made = '{"id":"new","role":"guest","joined":"2026-06-01T12:00:00.000Z","alarm":"07:30:00"}';
  assert.equal(await send('GET', 'people/new'), made);

  await page.getByRole('link', { name: 'old' }).click();
  for (const note of ['UTC+02:00', 'No time zone', '"2026-02-30" is not a valid date']) await see(page, note);
  assert.equal(await input(page, 'joined').inputValue(), '2026-03-01T23:30');
  await input(page, 'born').press('Tab');
  await input(page, 'joined').fill('2026-03-02T23:30:05');
  await input(page, 'seen').fill('');
  await press(page, 'Save');
  await see(page, 'Saved old.');
  const saved = old.replace('01T23:30:00', '02T23:30:05').replace('"2026-03-01T08:00:00"', 'null');
  assert.equal(await send('GET', 'people/old'), saved);
});

test('a text keeps its line breaks, and a quantity is no link', { timeout: LIMIT_MS }, async (t) => {
  await send('PUT', 'cards/schema/current', { properties: { text: { type: 'string' } } });
  await send('PUT', 'users/7', {});
  const numbers = { max_users: 7, users: 7, per_user: '7', user: 7, lastUserId: 7, team: { users: [7] } };
  await send('PUT', 'cards/ada', { text: 'a\r\nb\nc\rd', ...numbers });
  const page = await open(t, `${cluster.leader.url}/#/c/cards/ada`);
  await see(page, 'users/7');
  assert.deepEqual(await page.locator('.links small').allTextContents(), ['user ', 'lastUserId ', 'team.users ']);
  for (const key of ['Control+Home', 'x', 'Control+End', 'Enter', 'y']) await input(page, 'text').press(key);
  await press(page, 'Save');
  await see(page, 'Saved ada.');
  assert.equal(JSON.parse(await send('GET', 'cards/ada')).text, 'xa\r\nb\nc\rd\r\ny');
});

test('without a schema, New begins with the fields of other documents', { timeout: LIMIT_MS }, async (t) => {
  await send('PUT', 'films/a', { title: 'Jaws', gross: null, tags: ['sea'], by: { name: 'S' }, rare: true });
  await send('PUT', 'films/b', { title: 'Boot', gross: null, tags: [], by: { name: 'P' } });
  const page = await open(t, `${cluster.leader.url}/#/c/films`);
  await press(page, 'New');
  await see(page, 'These fields come from other documents.');
  await page.keyboard.type('Kon-Tiki');
  assert.equal(await input(page, 'rare').inputValue(), '');
  await input(page, 'gross').fill('9007199254740993');
  await input(page, 'id').fill('c');
  await press(page, 'Create');
  await see(page, 'Created c.');
  const made = '{"title":"Kon-Tiki","gross":9007199254740993,"tags":[],"by":{"name":""},"id":"c"}';
  assert.equal(await send('GET', 'films/c'), made);
});

test('New stores no "" in a unique field, and keeps ids numeric', { timeout: LIMIT_MS }, async (t) => {
  await send('POST', 'crew', { id: 1, name: 'Ada', 'e.mail': 'a@x' });
  await send('PUT', 'crew/indexes/%2Fe.mail?unique=true');
  const page = await open(t, `${cluster.leader.url}/#/c/crew`);
  for (const id of [2, 3]) {
    await press(page, 'New');
    await see(page, `--json '{"name":""}'`);
    await input(page, 'id').fill(`${id}`);
    await press(page, 'Create');
    await see(page, `Created document ${id}.`);
    assert.deepEqual(JSON.parse(await send('GET', `crew/${id}`)), { id, name: '' });
  }
});

test('no time is stored as "", which is before every date', { timeout: LIMIT_MS }, async (t) => {
  const times = { ends: '2031-03-01T11:00:00Z', seen: '2031-03-01 11:00', shop: { opens: '09:00', since: '1/3/2031' } };
  await send('PUT', 'coupons/spring', { name: 'spring', ...times });
  const page = await open(t, `${cluster.leader.url}/#/c/coupons/spring`);
  const blanks = async () => (await editor(page).inputValue()).match(/\w+(?=": "")/g);
  await input(page, 'since').fill('');
  assert.equal(await blanks(), null);
  await press(page, 'Cancel');
  await press(page, 'Discard them');
  await press(page, 'New');
  await input(page, 'ends').waitFor();
  assert.deepEqual(await blanks(), ['name']);
  await press(page, 'Cancel');

  const properties = { name: { type: 'string' }, ends: { type: 'string' } };
  await send('PUT', 'coupons/schema/current', { properties, required: ['name', 'ends'] });
  await press(page, 'New');
  await input(page, 'name').fill('summer');
  await press(page, 'Create');
  await page.locator('.form [data-key="/ends"][aria-invalid]').waitFor();
});

test('in a table, the form shows defaults, and leaves timestamps to the cluster', { timeout: LIMIT_MS }, async (t) => {
  const time = { type: ['string', 'null'], format: 'date-time' };
  const stamps = { made: { ...time, 'x-timestamp': 'created' }, seen: { ...time, 'x-timestamp': 'updated' } };
  const properties = { hours: { type: 'number', default: 8 }, due: time, ...stamps };
  const past = '2020-01-01T00:00:00.000Z';
  const stored = async (id) => JSON.parse(await send('GET', `jobs/${id}`));
  await send('PUT', 'jobs/schema/current?table=true', { properties, required: ['hours', 'made', 'seen'] });
  await send('PUT', 'jobs/old', { hours: 1, made: past });
  const page = await open(t, `${cluster.leader.url}/#/c/jobs/old`, { timezoneId: 'Asia/Tokyo' });
  await see(page, '2020-01-01 00:00:00 UTC');
  assert.equal(await input(page, 'made').or(input(page, 'seen')).count(), 0);
  await editor(page).fill((await editor(page).inputValue()).replace('2020', '2021'));
  await input(page, 'hours').fill('');
  assert.equal(await input(page, 'hours').getAttribute('placeholder'), 'default: 8');
  await input(page, 'due').fill('2026-06-01T12:00');
  await see(page, 'Your time: 1 Jun 2026, 21:00');
  await send('PATCH', 'jobs/old', { hours: 1 }); // a newer timestamp is no conflict
  await press(page, 'Save');
  await see(page, 'Saved old. Your change to made was ignored');
  const { hours, due, made } = await stored('old');
  assert.deepEqual([hours, due, made], [8, '2026-06-01T12:00:00.000Z', past]);

  await pick(page, 'Change all 1');
  await label(page, 'Action').selectOption('Remove a field');
  await input(page, 'Field').fill('due');
  await press(page, 'Change 1 document');
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  assert.equal((await stored('old')).due, undefined);

  await page.getByRole('link', { name: 'old' }).click();
  await see(page, 'As of revision');
  await press(page, 'Duplicate');
  await input(page, 'id').fill('copy');
  await press(page, 'Create');
  await see(page, 'Created copy.');
  assert.ok((await stored('copy')).made > past);
  await press(page, 'New');
  await see(page, 'Set by every write.');
  assert.deepEqual(JSON.parse(await editor(page).inputValue()), {});
});

test('on a phone, a reader sees the form and follows a link', { timeout: LIMIT_MS }, async (t) => {
  const url = await orders('archive');
  const boss = await ask(cluster.leader, 'POST', '/v1/tokens', { body: { name: 'boss', may: 'manage' } });
  const headers = { authorization: `Bearer ${boss.json().token}` };
  await ask(cluster.leader, 'PUT', '/v1/tokens/anyone', { body: { may: 'read' }, headers });
  const page = await open(t, url, { viewport: { width: 360, height: 740 }, colorScheme: 'dark' });
  await page.getByText('you may read').waitFor({ state: 'attached' }); // the rights are known
  await page.getByRole('link', { name: 'products/oar' }).waitFor();
  assert.equal(await input(page, 'total').isEditable(), false);
  assert.ok(await input(page, 'status').isDisabled());
  assert.equal(await button(page, 'Duplicate').or(button(page, 'Add address')).count(), 0);
  await examine(page, 'the form of a reader');
  await page.getByRole('link', { name: 'products/oar' }).click();
  await page.getByRole('dialog', { name: 'oar' }).waitFor();
});
