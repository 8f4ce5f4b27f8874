// Imports a file through the console's dialog in Chromium, and prints the dialog's counts as JSON:
//
//     node import_file.js URL FILE COLLECTION fail|replace|merge [KEY]
//
// The counts of the dialog's dry run are in `foretold`. The leader may be killed once "importing" is on stderr.

import assert from 'node:assert/strict';

const WAIT_MS = 240000;
const OUTCOME = /^(Done|Dry run)|Nothing was stored|may be stored/;

// The nodes run in the caller's network, which chromium.js would otherwise leave.
process.env.CORACLE_OWN_NETWORK = 'yes';
const { launch } = await import('../lib/chromium.js');

/** Presses a button, continues an interrupted import, and returns the counts. */
async function countsAfter(dialog, name) {
  const button = (text) => dialog.getByRole('button', { name: text, exact: true });
  await button(name).click();
  for (;;) {
    const text = await dialog.getByRole('status').filter({ hasText: OUTCOME }).innerText();
    if (text.includes('may be stored')) {
      await button('Continue').click();
      continue;
    }
    assert.match(text, / read: /);
    const count = (words) => Number(new RegExp(`([\\d,]+) (?:${words})`).exec(text)?.[1].replaceAll(',', '') ?? 0);
    const [created, replaced, unchanged, failed] = ['new', 'replaced|merged', 'unchanged', 'rejected'].map(count);
    return { read: count('documents? read'), created, replaced, unchanged, failed };
  }
}

const [url, file, collection, existing, key] = process.argv.slice(2);
const browser = await launch();
try {
  const page = await browser.newPage({ reducedMotion: 'reduce' });
  page.setDefaultTimeout(WAIT_MS);
  await page.goto(`${url}/#/c/${collection}`);
  await page.getByRole('button', { name: 'More actions' }).click();
  await page.getByRole('menuitem', { name: 'Import' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('exists already').selectOption(existing);
  await dialog.getByLabel('File', { exact: true }).setInputFiles(file);

  await dialog.locator('.reading').locator('table, [role=alert]').first().waitFor();
  if ((await dialog.getByRole('table').count()) === 0) assert.fail(await dialog.locator('.reading').innerText());
  if (key) await dialog.getByLabel('Find documents by').selectOption(key);
  else {
    // The dialog would propose a field such as "sku" for rows without an id.
    const ids = dialog.getByLabel('Field to use as id');
    if (!['id', ''].includes(await ids.inputValue())) await ids.selectOption('');
  }

  const foretold = await countsAfter(dialog, 'Dry run');
  await page.evaluate(() => import('/page/client.js').then(() => true));
  console.error('importing');
  console.log(JSON.stringify({ ...(await countsAfter(dialog, 'Import')), foretold }));
} finally {
  await browser.close();
}
