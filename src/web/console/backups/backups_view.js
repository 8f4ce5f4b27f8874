// How old the last backup is, the download of a new one, and the commands that do what the console cannot.

import { openBackup } from './backup.js';
import { cluster, onCluster } from '../shared/cluster.js';
import { CurlLine } from '../shared/curl_line.js';
import { make, refresh, say } from '../shared/dom.js';
import { iconButton } from '../shared/icons.js';
import { here } from '../shared/nodes.js';
import { may, rights } from '../shared/rights.js';
import { sizeOf, spanOf } from '../shared/written.js';

const BACKUP_OLD_S = 26 * 3600; // as in the alert for Prometheus
const RESTORE_OPEN = 'Loads the backup into an empty cluster. Add --tokens for its tokens.';
const RESTORE_CLOSED = 'Loads the backup and its tokens into a new cluster, made with --replaces-lost-cluster.';

/** @param {string} title @param {string} value @param {string} text */
const figure = (title, value, text, needsAttention = false) =>
  make(
    'section',
    { class: 'card figure' },
    make('h2', {}, title),
    make('b', { class: needsAttention && 'attention' }, value),
    make('small', {}, text),
  );

/** @param {Cluster} cluster */
function lastBackup({ backup_age_s: age }) {
  if (age === undefined) return undefined;
  if (age === null) return figure('Last backup', 'None', 'No backup is known.', true);
  const when = new Date(Date.now() - age * 1000).toLocaleDateString('en', { dateStyle: 'long' });
  return figure('Last backup', `${spanOf(age)} ago`, `The last backup was made on ${when}.`, age > BACKUP_OLD_S);
}

/** @param {Cluster} cluster */
const dataSize = ({ data_bytes: bytes, data_bytes_max: max }) =>
  typeof bytes === 'number' && figure('Documents', sizeOf(bytes), max ? `The limit is ${sizeOf(max)}.` : '');

/** @param {string} title @param {Child} text @param {CurlLine} line */
const step = (title, text, line) =>
  make('li', {}, make('div', {}, make('h3', {}, title), make('small', {}, text)), line.element);

export class BackupsView {
  constructor() {
    this.closing = new AbortController();
    this.actions = make('div', { class: 'actions' });
    this.figures = make('div', { class: 'cards' });
    this.backup = new CurlLine('The command that makes a backup');
    this.daily = new CurlLine('The command for a daily job');
    this.check = new CurlLine('The command that checks a backup');
    this.restore = new CurlLine('The command that restores a backup');
    this.aboutRestore = make('span');
    const steps = make(
      'ul',
      { class: 'entries' },
      step('Back up', 'Saves one file, even with gigabytes of data.', this.backup),
      step('Back up every day', 'For a daily job. It keeps the last seven files.', this.daily),
      step('Check a file', 'Reads the whole backup, and changes nothing.', this.check),
      step('Restore', this.aboutRestore, this.restore),
    );
    const head = make('header', {}, make('h1', {}, 'Backups'), this.actions);
    const terminal = make('h2', {}, 'In a terminal');
    this.element = make('section', { class: 'view backups' }, head, this.figures, terminal, steps);
    onCluster((now) => this.show(now), this.closing.signal);
    this.show(cluster());
  }

  close() {
    this.closing.abort();
  }

  /** @param {Cluster} now */
  show(now) {
    const offer = rights().collections ? 'Download a partial backup' : 'Download a backup';
    refresh(this.actions, may('read') && iconButton('download', offer, openBackup, { class: 'main' }));
    refresh(this.figures, lastBackup(now), dataSize(now));
    const { url } = now.leader ?? here(); // the console's own address may be a path at a proxy
    const backup = `coracle backup --node '${url}'${may('manage') ? ' --tokens' : ''}`;
    this.backup.show(`${backup} backup.ndjson`);
    this.daily.show(`mkdir -p backups && ${backup} --keep 7 backups`);
    this.check.show('coracle restore --check backup.ndjson');
    // The restore closes the new cluster too, and without the tokens nobody could use that.
    const isClosed = now.anyone !== 'manage';
    say(this.aboutRestore, isClosed ? RESTORE_CLOSED : RESTORE_OPEN);
    this.restore.show(`coracle restore --node '${url}'${isClosed ? ' --tokens' : ''} backup.ndjson`);
  }
}
