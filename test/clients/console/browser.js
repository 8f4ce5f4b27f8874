// The page of a node in Chromium, for the suites console_*.test.js, and what went wrong in it.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { after, before } from 'node:test';
import { launch } from '../lib/chromium.js';
import { ask } from '../lib/client.js';

const WAIT_MS = 30000; // for something to be seen; a hang takes longer
export const LIMIT_MS = 240000; // for a test

/** What a browser says of nodes that are gone, and of answers that are no success. */
const EXPECTED = /Failed to load resource/;

let browser;
before(async () => {
  browser = await launch();
});
after(() => browser.close());

/** A window of its own. At the end of the test nothing may have gone wrong in it: no error, and nothing that the page's
 *  security policy had to keep back.
 *
 *  No test resizes a window, since Chromium has been seen to draw no more frames after that, and then every click waits
 *  in vain. For another size open another window: `{ viewport: { width, height } }`. */
export async function open(t, url, options = {}, expected = EXPECTED) {
  // Without a graphics card, every frame of an animation costs processor time.
  const usual = { viewport: { width: 1024, height: 768 }, reducedMotion: 'reduce' };
  const context = await browser.newContext({ ...usual, ...options });
  const page = await context.newPage();
  const faults = [];
  page.setDefaultTimeout(WAIT_MS);
  page.on('pageerror', (error) => faults.push(`${error}`));
  page.on('console', (message) => {
    if (message.type() === 'error' && !expected.test(message.text())) faults.push(message.text());
  });
  t.after(async () => {
    await context.close();
    assert.deepEqual(faults, []);
  });
  await page.goto(url);
  return page;
}

/** Waits for the rest of the page, which comes after the first view: the node that has it may be killed after that. */
export const whole = (page) =>
  page.evaluate(() => Promise.all([import('/page/dialogs.js'), import('/page/client.js')]).then(() => true));

export const button = (page, name) => page.getByRole('button', { name, exact: true });
export const label = (page, text) => page.getByLabel(text, { exact: true });
export const see = (page, text) => page.getByText(text).first().waitFor();
export const press = (page, name) => button(page, name).click();
export const type = (page, name, text) => label(page, name).fill(text);
export const dialog = (page) => page.getByRole('dialog');
export const editor = (page) => page.getByLabel('The document as JSON');
export const row = (page, id) =>
  page.getByRole('row').filter({ has: page.getByRole('link', { name: id, exact: true }) });

export const link = (page, name) => page.getByRole('link', { name, exact: true });
export const menuItem = (page, name) => page.getByRole('menuitem', { name, exact: true });

/** Opens a tab of a collection. */
export const tab = (page, name) => link(label(page, 'This collection'), name).click();

/** Waits until the badge has this verdict. */
export const health = (page, verdict = 'healthy') => page.locator('#health').getByText(verdict).waitFor();

/** Chooses an action from the collection's menu. */
export async function pick(page, name) {
  await press(page, 'More actions');
  await menuItem(page, name).click();
}

/** Returns the actions that the collection's menu has now. */
export async function menuItems(page) {
  await press(page, 'More actions');
  const names = await page.getByRole('menuitem').allTextContents();
  await page.keyboard.press('Escape');
  return names;
}

/** Runs the only curl line of a page or a dialog, and returns the output. A dialog opens some time after the click, so
 *  a test must name it: until then the page has only its own line. */
export async function runLine(place, variables = {}, name = 'The same request with curl') {
  const line = await label(place, name).textContent();
  const options = { encoding: 'utf8', timeout: LIMIT_MS, env: { ...process.env, ...variables } };
  return execFileSync('sh', ['-c', `${line} --silent --show-error`], options);
}

/** The page's next successful request with this method takes effect, but a proxy answers it with this status.
 *  page.route() would get only the first attempt, which a node refuses if it lacks the leader's stamp. */
export const loseResponse = (page, method, status = 502) =>
  page.evaluate((lost) => {
    const { fetch } = window;
    window.fetch = async (url, request) => {
      const response = await fetch(url, request);
      if (request.method !== lost.method || !response.ok || url.includes('dry_run')) return response;
      window.fetch = fetch;
      await response.text();
      return new Response('The proxy has failed.', { status: lost.status });
    };
  }, { method, status });

/** Selects the requests that store an import. */
export const isImport = ({ searchParams }) => searchParams.has('file') && !searchParams.has('dry_run');

/** The page's next import takes effect, but the page gets this response in place of the node's, or none. */
export const loseImport = (page, response) =>
  page.route(isImport, async (route) => {
    await route.fetch();
    await (response ? route.fulfill(response) : route.abort());
  }, { times: 1 });

/** Imports documentOf(1) to documentOf(count). */
export async function fillWith(node, collection, count, documentOf) {
  const body = Array.from({ length: count }, (_, i) => `${JSON.stringify(documentOf(i + 1))}\n`).join('');
  const headers = { 'content-type': 'application/x-ndjson' };
  const answer = await ask(node, 'POST', `/v1/collections/${collection}`, { body, headers });
  assert.equal(answer.status, 200, answer.text);
}

/** Waits until the table has these ids, in this order. */
export async function shows(page, ids) {
  const isShown = (wanted) =>
    wanted === JSON.stringify([...document.querySelectorAll('tbody th a')].map(({ title }) => title));
  await page.waitForFunction(isShown, JSON.stringify(ids)).catch(async (error) => {
    assert.deepEqual(await page.locator('tbody th a').allTextContents(), ids);
    throw error;
  });
}
