// The dialog that downloads a backup.

import { ActionDialog } from '../shared/action_dialog.js';
import { curl } from '../shared/curl.js';
import { make } from '../shared/dom.js';
import { here } from '../shared/nodes.js';
import { tell } from '../shared/notices.js';
import { ask } from '../shared/request.js';
import { may, rights } from '../shared/rights.js';
import { fetched, NDJSON, save } from '../transfer/transfer.js';
import { sizeOf, counted } from '../shared/written.js';

const LINE_BYTES = 1024; // more than the first and the last line of a backup have
const UNRECORDED = ' The cluster could not record it as its last backup.';

/** The date and time are in UTC, such as coracle-2026-12-26-170312.ndjson. @param {boolean} isPartial */
function fileName(isPartial) {
  const time = new Date().toISOString().slice(0, 19).replaceAll(':', '').replace('T', '-');
  return `coracle-${isPartial ? 'partial-' : ''}${time}.ndjson`;
}

/** Makes a backup count as the last one. Returns whether a node has taken that. @param {number} began */
const confirmBackup = (began) =>
  ask(`/v1/cluster/backups?age_ms=${Math.max(0, Date.now() - began)}`, { method: 'POST', isQuiet: true }).then(
    () => true,
    () => false,
  );

export function openBackup() {
  const { name, collections } = rights();
  const withTokens = make('input', { type: 'checkbox', checked: may('manage') });
  const path = () => `/v1/collections${withTokens.checked ? '?tokens=true' : ''}`;
  const options = ['--fail', '--remove-on-error', '-o', fileName(collections !== undefined)];
  const line = () => curl(here().url + path(), { headers: { Accept: NDJSON }, options });

  /** @param {ActionDialog} dialog */
  const act = async (dialog) => {
    // A node would count the backup once it has sent it, although it may never arrive.
    const [began, headers] = [Date.now(), { Prefer: 'confirm-later' }];
    const backup = await fetched(path(), NDJSON, dialog.closing.signal, (text) => dialog.say(text), headers);
    // A proxy may end a response properly that the node has broken off.
    const end = /\n\{"end":true,"documents":(\d+).*\n?$/.exec(await backup.slice(-LINE_BYTES).text());
    if (!end) throw new Error('The backup was cut short, so nothing was saved. Try again.');
    const isPartial = /^.*"partial":true/.test(await backup.slice(0, LINE_BYTES).text());
    const file = fileName(isPartial);
    save(backup, file);
    dialog.close();
    const news = `Saving ${file}: ${counted(Number(end[1]), 'document')}, ${sizeOf(backup.size)}.`;
    tell(news);
    if (!isPartial && !(await confirmBackup(began))) tell(news + UNRECORDED);
  };
  const noTokens = 'If the backup lacks them, programs need new tokens in a new cluster.';
  new ActionDialog(collections ? 'Download a partial backup' : 'Download a backup', 'Download', { line, act }).open(
    collections
      ? make('p', { class: 'warning' }, `This backup has only what ${name} may read: ${collections.join(', ')}.`)
      : make('p', {}, 'A backup has all documents and indexes as of one moment.'),
    make('p', {}, "The file is saved when all of it has arrived. 'coracle restore' reads it."),
    may('manage') && make('label', { class: 'check' }, withTokens, 'Include the tokens, as hashes'),
    make('small', {}, may('manage') ? noTokens : `Only a token that manages can include the tokens. ${noTokens}`),
  );
}
