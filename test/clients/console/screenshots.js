// Screenshots of each view with a shop's data, on a laptop and a phone, light and dark: `make screenshots`.
//
//     SCREENSHOTS=FOLDER [ONLY='tokens-390'] [DATA=FOLDER] run.sh BUILD console/screenshots.js
//
// ONLY is a regular expression for the files' names. console.png and election.png are the pictures in docs/.
// Each JSON or CSV file in DATA is imported as a collection, and gets pictures too.

import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync } from 'node:fs';
import { join, parse } from 'node:path';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { button, fillWith, health, label, open, pick, press, see, tab, type } from './browser.js';
import { fillHelpDesk } from './help_desk.js';
import { fillOrders } from './orders.js';

const SCREENS = [[1366, 768], [390, 844]]; // prettier-ignore
const SHOP = fileURLToPath(new URL('../../../docs/examples/shop.ndjson', import.meta.url));
const folder = process.env.SCREENSHOTS;
const only = new RegExp(process.env.ONLY ?? '');
const files = process.env.DATA ? readdirSync(process.env.DATA) : [];
const cluster = withCluster([], { elections: true });

const REPLY_SCHEMA = {
  type: 'object',
  properties: {
    ticket_id: { type: 'integer' },
    user_id: { type: 'string' },
    channel: { enum: ['mail', 'phone'] },
    text: { type: 'string' },
    minutes: { type: ['number', 'null'], description: 'Time spent on the reply.' },
  },
  required: ['ticket_id', 'text'],
};

const SERIAL = { type: 'integer', 'x-serial': true };
const TABLES = {
  sailors: { id: SERIAL, name: { type: 'string' }, email: { type: 'string' } },
  rentals: {
    id: SERIAL,
    sailor_id: { type: 'integer' },
    boat: { enum: ['canoe', 'dinghy'] },
    price: { type: 'number' },
    paid: { type: 'boolean', default: false },
    created: { type: 'string', format: 'date-time', 'x-timestamp': 'created' },
  },
  repairs: { id: SERIAL, rental_id: { type: 'integer' }, damage: { type: 'string' }, cost: { type: 'number' } },
};

async function fillTables(node) {
  const put = (path, body) => ask(node, 'PUT', `/v1/collections/${path}`, { body });
  for (const [name, properties] of Object.entries(TABLES))
    await put(`${name}/schema/current?table=true`, { properties });
  await put('rentals/references/sailor_id?to=sailors&on_delete=cascade');
  await put('repairs/references/rental_id?to=rentals');
  await fillWith(node, 'sailors', 3, (n) => ({ name: ['Ada Lund', 'Ben Okoro', 'Cleo Marsh'][n - 1] }));
  await fillWith(node, 'rentals', 12, (n) => ({ sailor_id: 1 + (n % 3), boat: 'canoe', price: 15 * n }));
}

const toEnd = (element) => element.scrollTo(0, element.scrollHeight);

/** By name: the view's address behind #, and what is done there before the picture is taken. */
const VIEWS = {
  cluster: ['/', (page) => page.getByTitle('Step 8').waitFor()],
  step: ['/', (page) => page.getByTitle('Step 5').click()],
  health: ['/c/orders', (page) => see(page, 'Mast & More').then(() => page.locator('#health').click())],
  data: ['/data', (page) => see(page, '4,000 documents')],
  empty: ['/c/invoices', (page) => see(page, 'Add a document')],
  table: ['/c/rentals', (page) => see(page, 'Ada Lund')],
  'empty-table': ['/c/repairs', (page) => see(page, 'Add a document')],
  'new-table': ['/data', (page) => press(page, 'New table').then(() => see(page, 'Add field'))],
  'edit-table': ['/c/rentals', (page) => press(page, 'Edit table').then(() => see(page, 'Save table'))],
  relations: ['/c/rentals?tab=schema', (page) => see(page.getByRole('main'), 'repairs')],
  parent: ['/c/rentals/1', (page) => page.getByRole('combobox', { name: 'sailor_id' }).click()],
  children: ['/c/sailors/1', (page) => see(page.getByRole('dialog'), 'rentals')],
  cascade: [
    '/c/sailors/1',
    async (page) => {
      await see(page, 'As of revision');
      await press(page, 'Delete');
      await see(page.locator('dialog.change'), 'rentals');
    },
  ],
  menu: ['/c/orders', (page) => see(page, 'Mast & More').then(() => press(page, 'More actions'))],
  typed: [
    '/c/orders?status:eq=paid',
    (page) => see(page, 'Mast & More').then(() => type(page, 'Search for an id or text', 'total > 500')),
  ],
  drop: ['/c/orders', (page) => pick(page, 'Empty collection')],
  removal: ['/c/repairs', (page) => pick(page, 'Delete table').then(() => see(page, 'its name again'))],
  import: [
    '/c/orders',
    async (page) => {
      await pick(page, 'Import');
      const buffer = Buffer.from('sku,price\noar,24\nrope,9.5\n');
      await page.locator('[type=file]').setInputFiles({ name: 'goods.csv', mimeType: 'text/csv', buffer });
      await see(page.getByRole('dialog'), 'rope');
    },
  ],
  new: ['/c/orders', (page) => press(page, 'New').then(() => see(page, 'an id is generated'))],
  backups: ['/backups', (page) => see(page, 'The last backup was made')],
  backup: ['/backups', (page) => press(page, 'Download a backup').then(() => see(page, 'as of one moment'))],
  orders: ['/c/orders', (page) => see(page, 'Mast & More')],
  found: ['/c/orders?q=13777', (page) => see(page, 'Found by its id.')],
  export: ['/c/orders?sort=-total', (page) => pick(page, 'Export').then(() => see(page, 'as of one moment'))],
  tickets: ['/c/tickets', (page) => see(page, 'Cannot sign in')],
  chosen: [
    '/c/tickets?status:eq=open&tags:contains:or=bug&team:eq:or=product',
    async (page) => {
      await press(page, 'Filter');
      await type(page, 'Field', 'tags');
      for (const n of [1, 3, 4]) await page.getByRole('checkbox').nth(n).check();
    },
  ],
  change: [
    '/c/tickets?status:eq=closed',
    async (page) => {
      await pick(page, 'Change all 300');
      await label(page.getByRole('dialog'), 'Field').fill('team');
      await label(page.getByRole('dialog'), 'Value').fill('archive');
      await see(page, 'Change 300 documents');
    },
  ],
  delete: ['/c/tickets?status:eq=closed', (page) => pick(page, 'Delete all 300').then(() => see(page, 'Delete 300'))],
  undo: [
    '/c/mail',
    async (page) => {
      await pick(page, 'Change all 3');
      await label(page.getByRole('dialog'), 'Field').fill('state');
      await label(page.getByRole('dialog'), 'Value').fill('ready');
      await press(page, 'Change 3 documents');
      await see(page, 'coracle undo');
    },
  ],
  sessions: ['/c/sessions', (page) => press(page, 'Columns').then(() => see(page, 'never expires'))],
  summary: ['/c/tickets?group=status&sum=billed', (page) => see(page, 'sum of billed')],
  days: ['/c/tickets?status:eq=closed&group=created:10', (page) => see(page, 'highest')],
  editor: ['/c/tickets/17', (page) => see(page, 'As of revision')],
  form: ['/c/replies/r1', (page) => Promise.all(['Time spent', 'tickets/17'].map((text) => see(page, text)))],
  indexes: ['/c/tickets', (page) => tab(page, 'Indexes').then(() => see(page, 'compound'))],
  schema: ['/c/tickets', (page) => tab(page, 'Schema').then(() => see(page, 'no schema'))],
  proposal: ['/c/tickets?tab=schema', (page) => press(page, 'Propose a table').then(() => see(page, 'It fits'))],
  fields: ['/c/replies?tab=schema', (page) => button(page, 'Add field').waitFor()],
  'add-field': ['/c/replies?tab=schema', (page) => press(page, 'Add field')],
  'new-search': ['/c/tickets?tab=indexes', (page) => press(page, 'New ranked search')],
  duplicates: [
    '/c/tickets',
    async (page) => {
      await tab(page, 'Indexes');
      await press(page, 'New index');
      await type(page, 'Field 1', 'email');
      await page.getByLabel('Unique, ignoring case').check();
      await press(page, 'Make index');
      await see(page, 'has the same value as');
    },
  ],
  activity: ['/activity', (page) => see(page, 'Sizes of the collections')],
  sizes: ['/activity', (page) => see(page, 'Sizes of the').then(() => page.locator('html').evaluate(toEnd))],
  tokens: ['/tokens', (page) => see(page, 'being renewed')],
  'new-token': ['/tokens', (page) => press(page, 'New token').then(() => type(page, 'Name', 'reports'))],
  closing: [
    '/tokens',
    async (page) => {
      await press(page, 'Close the cluster');
      await press(page, 'Make the token');
      await see(page, 'never shown again');
      // The token is of no use to anybody who sees the picture.
      await ask(cluster.leader, 'DELETE', '/v1/tokens/admin');
    },
  ],
};

for (const { name } of files.map(parse))
  VIEWS[`own-${name}`] = [`/c/${name}`, (page) => page.locator('.rows tbody tr').first().waitFor()];

photograph({ 'first-steps': ['/data', (page) => see(page, 'your first table')] }, 'healthy');

test('the data', async () => {
  mkdirSync(folder, { recursive: true });
  await fillHelpDesk(cluster.leader);
  await fillOrders(cluster.leader, 4000);
  await fillTables(cluster.leader);
  for (const file of files) {
    const words = ['import', '--new-ids', '--node', cluster.leader.url, '--collection', parse(file).name];
    execFileSync(process.env.CORACLE_BIN, [...words, join(process.env.DATA, file)]);
  }
  const reply = { ticket_id: 17, user_id: 'u2', channel: 'mail', text: 'We have refunded it.', minutes: 7.5 };
  await ask(cluster.leader, 'PUT', '/v1/collections/replies/schema/current?strict=false', { body: REPLY_SCHEMA });
  await ask(cluster.leader, 'PUT', '/v1/collections/replies/r1', { body: reply });
  const post = (path, body) => ask(cluster.leader, 'POST', `/v1/tokens${path}`, { body });
  await post('', { name: 'help-desk', may: 'write', collections: ['tickets', 'users', 'sessions', 'mail*'] });
  await post('', { name: 'dashboard', may: 'read', collections: ['tickets'], expires_in: 90 * 86400 });
  await post('', { name: 'prometheus', may: 'watch' });
  await post('/help-desk');
  await ask(cluster.leader, 'GET', '/v1/collections', { headers: { accept: 'application/x-ndjson' } });
});

/** Adds a test for each picture of these views. */
function photograph(views, verdict) {
  for (const [width, height] of SCREENS)
    for (const colorScheme of ['light', 'dark'])
      for (const [view, [address, prepare]] of Object.entries(views)) {
        const name = `${view}-${width}-${colorScheme}`;
        if (!only.test(name)) continue;
        test(name, async (t) => {
          const page = await open(t, `${cluster.leader.url}/#${address}`, { colorScheme, viewport: { width, height } });
          await health(page, verdict);
          await prepare(page);
          await page.screenshot({ path: join(folder, `${name}.png`) });
        });
      }
}

photograph(VIEWS, 'healthy');

// The sample shop gets a cluster of its own, since the other pictures have other orders.
describe('console', { skip: !only.test('console') }, () => {
  const shop = withCluster();
  test('the sample shop', async (t) => {
    execFileSync(process.env.CORACLE_BIN, ['restore', SHOP, '--node', shop.leader.url]);
    const viewport = { width: 1180, height: 694 };
    const page = await open(t, `${shop.leader.url}/#/c/orders?quantity:lte=5&sort=-id`, { viewport });
    await Promise.all([/^healthy/, /\d of 24 documents/, 'Ada', 'Oar'].map((text) => see(page, text)));
    await page.screenshot({ path: join(folder, 'console.png') });
  });
});

test('the leader dies', () => cluster.tell('kill', cluster.leader.name));

test('election', { skip: !only.test('election') }, async (t) => {
  const page = await open(t, cluster.leader.url, { viewport: { width: 1200, height: 900 } });
  await page.getByTitle('Step 8').waitFor();
  await page.locator('.election').screenshot({ path: join(folder, 'election.png') });
});

photograph({ failover: VIEWS.cluster, attention: VIEWS.health }, 'attention');

test('the cluster is closed', async () => {
  await ask(cluster.leader, 'POST', '/v1/tokens', { body: { name: 'admin', may: 'manage' } });
  await ask(cluster.leader, 'PUT', '/v1/tokens/anyone', { body: { may: 'nothing' } });
});
photograph({ 'sign-in': ['/', (page) => label(page, 'Token').waitFor()] }, 'closed');
