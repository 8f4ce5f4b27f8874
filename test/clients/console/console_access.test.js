// The page is for everybody: nothing that axe-core finds, by day and by night; the keyboard is enough; it fits
// on any screen; and it is small.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { examine } from './axe.js';
import { editor, health, LIMIT_MS, link, open, pick, press, shows, tab, type, whole } from './browser.js';

const cluster = withCluster();
const FIRST_VIEW_BYTES = 150000;
const REST_BYTES = 320000;
const ITEM = '/v1/collections/items/oar';
const put = (body) => ask(cluster.leader, 'PUT', ITEM, { body });

for (const colorScheme of ['light', 'dark']) {
  test(`axe-core finds nothing, ${colorScheme}`, { timeout: LIMIT_MS }, async (t) => {
    await put({ price: 12.5, tags: ['sale'], sold: null, empty: '' });
    const page = await open(t, cluster.leader.url, { colorScheme });
    await health(page);
    await page.getByRole('link', { name: 'items 1' }).waitFor();
    await examine(page, 'cluster');
    await page.getByTitle('Step 5').first().click();
    await examine(page, 'elections');
    await page.getByRole('link', { name: 'items 1' }).click();
    await shows(page, ['oar']);
    await press(page, 'Filter');
    await type(page, 'Field', 'price');
    await type(page, 'Value', '12.5');
    await press(page, 'Add');
    await press(page, 'Remove: price is 12.5');
    await examine(page, 'documents');
    for (const name of ['Import', 'Export', 'Empty collection', 'Delete collection', 'New']) {
      await (name === 'New' ? press : pick)(page, name);
      await page.getByRole('dialog').waitFor();
      await examine(page, name);
      await page.keyboard.press('Escape');
    }
    await page.getByRole('link', { name: 'oar' }).click();
    await page.getByText(/As of revision/).waitFor();
    await editor(page).fill('{"id": "oar", "mine": 1,}');
    await page.getByText('Remove the trailing comma').waitFor();
    await examine(page, 'mistake');
    await editor(page).fill('{"id": "oar", "mine": 1}');
    await put({ price: 13 });
    await press(page, 'Show it');
    await page.getByText(/^Theirs/).waitFor();
    await examine(page, 'conflict');
  });
}

const SCREENS = [[360, 640], [768, 1024], [900, 700], [1024, 768], [1920, 1080]]; // prettier-ignore
const LONG = 'customer-relationship-management.contacts_of_the_northern_region.archive-2024';
const WORD_MAX = 18; // letters; a longer word may have no place on a phone

/** The words that are broken, and whether the page is wider than its window. */
const misfits = (page) =>
  page.evaluate((longest) => {
    const found = [];
    const { scrollWidth, clientWidth } = document.documentElement;
    if (scrollWidth > clientWidth) found.push(`${scrollWidth} px wide`);
    const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
    while (texts.nextNode()) {
      const { currentNode: text } = texts;
      for (const { 0: word, index } of text.data.matchAll(/[^\s-]+/g)) {
        const range = document.createRange();
        range.setStart(text, index);
        range.setEnd(text, index + word.length);
        const lines = new Set([...range.getClientRects()].map(({ top }) => Math.round(top)));
        if (lines.size > 1 && word.length <= longest) found.push(word);
      }
    }
    return found;
  }, WORD_MAX);

const many = Object.fromEntries(Array.from({ length: 30 }, (_, i) => [`measurement_${i}`, i]));

for (const [width, height] of SCREENS) {
  test(`it fits on a screen of ${width} px`, { timeout: LIMIT_MS }, async (t) => {
    const names = [LONG, ...Array.from({ length: 30 }, (_, i) => `sensors-${2000 + i}`)];
    for (const name of names) await ask(cluster.leader, 'PUT', `/v1/collections/${name}/a`, { body: { n: 1 } });
    await ask(cluster.leader, 'PUT', `/v1/collections/${LONG}/wide`, { body: { text: 'word '.repeat(999), ...many } });
    const page = await open(t, cluster.leader.url, { viewport: { width, height } });
    await page.getByTitle(LONG).waitFor({ state: 'attached' });
    await health(page);
    const fits = async (what) => assert.deepEqual(await misfits(page), [], what);
    await fits('cluster');
    await link(page, 'Data').click();
    const fifth = await page.getByRole('main').getByRole('link').nth(4).boundingBox();
    const foot = await page.locator('#curl').boundingBox();
    assert.ok(fifth.y + fifth.height < foot.y, `the fifth collection is at ${fifth.y} px`);
    await fits('data');
    await link(page, 'Cluster').click();
    await page.getByTitle('Step 5').first().click();
    await fits('elections');
    await page.goto(`${cluster.leader.url}/#/c/${LONG}?n:gte=0`);
    await shows(page, ['a']);
    await fits('documents');
    await page.goto(`${cluster.leader.url}/#/c/${LONG}/wide`);
    await page.getByText(/As of revision/).waitFor();
    await fits('a document');
    await press(page, 'Close');
    for (const name of ['Import', 'Export', 'Empty collection', 'Delete collection', 'New']) {
      await (name === 'New' ? press : pick)(page, name);
      await page.getByRole('dialog').waitFor();
      await fits(name);
      await page.keyboard.press('Escape');
    }
    for (const name of ['Indexes', 'Schema']) {
      await tab(page, name);
      await page.getByText(`This collection has no ${name.toLowerCase()}`).waitFor();
      await fits(name);
    }
    await link(page, 'Backups').click();
    await page.getByText('No backup is known.').waitFor();
    await fits('backups');
    const token = { name: LONG.slice(0, 64), may: 'read', collections: [LONG] };
    await ask(cluster.leader, 'POST', '/v1/tokens', { body: token });
    await page.goto(`${cluster.leader.url}/#/tokens`);
    await page.getByText('may read in').waitFor();
    await fits('tokens');
  });
}

test('by the keyboard alone', { timeout: LIMIT_MS }, async (t) => {
  await put({ price: 1 });
  const page = await open(t, cluster.leader.url, { reducedMotion: 'reduce' });
  const keys = page.keyboard;
  const focused = () =>
    page.evaluate(() => {
      const { outlineStyle, outlineWidth } = getComputedStyle(document.activeElement);
      const isSeen = outlineStyle !== 'none' && outlineWidth !== '0px';
      return [document.activeElement.innerText || document.activeElement.getAttribute('aria-label'), isSeen];
    });
  /** Goes on with Tab to what has this name; all on the way has to be seen. */
  const reach = async (name) => {
    for (let i = 0; i < 60; i++) {
      await keys.press('Tab');
      const [text, isSeen] = await focused();
      if (text?.split('\n')[0] === name) return assert.ok(isSeen, `the focus on ${name} is not seen`);
    }
    return assert.fail(`Tab does not lead to ${name}`);
  };
  await page.getByRole('link', { name: 'items 1' }).waitFor();
  await reach('items');
  await keys.press('Enter');
  await shows(page, ['oar']);
  await reach('New');
  await keys.press('Enter');
  await page.getByText('If you leave out "id", an id is generated.').waitFor();
  await editor(page).waitFor();
  await keys.press('Control+a');
  await keys.type('{"id": "key"}');
  await keys.press('Control+Enter');
  await shows(page, ['oar', 'key']);
  await reach('oar');
  await keys.press('Enter');
  await page.getByText(/As of revision/).waitFor();
  await keys.press('Control+a');
  await keys.type('{"id": "oar", "price": 2}');
  await keys.press('Escape'); // nothing is lost by a slip
  await page.getByText('You have changes that are not saved.').waitFor();
  await keys.press('Control+Enter');
  await page.getByText('Saved oar.').waitFor();
  assert.equal((await focused())[0], 'oar');
  assert.deepEqual((await ask(cluster.leader, 'GET', ITEM)).json(), { id: 'oar', price: 2 });
});

test('the first view is small, and the page needs five requests', { timeout: LIMIT_MS }, async (t) => {
  const page = await open(t, 'about:blank');
  const files = []; // in the order in which they came
  page.on('response', (response) => {
    const name = new URL(response.url()).pathname;
    if (!/^.(v1|readyz)|svg$/.test(name)) files.push({ name, body: response.body() });
  });
  await page.goto(cluster.leader.url);
  await page.getByText('up to date').first().waitFor();
  await whole(page);
  files.push(...files.splice(2).sort((a, b) => b.name.localeCompare(a.name))); // these come side by side
  assert.deepEqual(
    files.map(({ name }) => name),
    ['/', '/page/main.js', '/page/documents.js', '/page/dialogs.js', '/page/client.js'],
  );
  const [html, script, rest] = (await Promise.all(files.map(({ body }) => body))).map(({ length }) => length);
  t.diagnostic(`first view: ${html + script} bytes; with the rest of the page ${html + script + rest} bytes`);
  assert.ok(html + script < FIRST_VIEW_BYTES && rest < REST_BYTES);
});

test('who leads is there to read before the scripts run, and without them', { timeout: LIMIT_MS }, async (t) => {
  const page = await open(t, cluster.leader.url, { javaScriptEnabled: false });
  await page.getByRole('heading', { name: `${cluster.leader.name} leads` }).waitFor();
  assert.equal(await page.getByRole('navigation').count(), 0); // there would be nothing to do with it
});
