// The sections of the home view about the last backup and about who has access, and the link to the activity.

import { button, make, refresh } from './dom.js';
import { may, rights } from './rights.js';
import { rightsText, sizeOf, spanOf } from './written.js';

const BACKUP_OLD_S = 26 * 3600; // as in the alert for Prometheus

/** @param {Cluster} cluster @param {() => void} openBackup */
function backup({ backup_age_s: age, data_bytes: bytes, data_bytes_max: max }, openBackup) {
  const last = typeof age === 'number' ? `The last backup was made ${spanOf(age)} ago.` : 'No backup is known.';
  const size = typeof bytes === 'number' && `The documents take ${sizeOf(bytes)}${max ? ` of at most ${sizeOf(max)}` : ''}.`;
  const offer = rights().collections ? 'Download a partial backup' : 'Download a backup';
  return make(
    'section',
    {},
    make('h2', {}, 'Backup'),
    make('p', { class: (age ?? 0) > BACKUP_OLD_S && 'attention' }, age !== undefined && last),
    make('small', {}, size),
    may('read') && button(offer, openBackup, { 'data-key': 'backup' }),
  );
}

/** @param {Cluster} cluster */
function access({ anyone = 'manage' }) {
  const own = rights();
  const who = own.name === 'anyone' ? 'Requests without a token' : `Your token ${own.name}`;
  return make(
    'section',
    {},
    make('h2', {}, 'Access'),
    make('p', {}, `The cluster is ${anyone === 'manage' ? 'open' : 'closed'}.`),
    make('small', {}, own.name && `${who} may ${rightsText(own)}.`),
    may('manage') && make('a', { href: '#/tokens', class: 'button', 'data-key': 'tokens' }, 'Tokens'),
  );
}

const activityLink = () =>
  make(
    'section',
    {},
    make('h2', {}, 'Load'),
    make('p', {}, 'See which requests cause the most work.'),
    make('small', {}, 'With missing and unused indexes.'),
    make('a', { href: '#/activity', class: 'button', 'data-key': 'activity' }, 'Activity'),
  );

/** @param {HTMLElement} place @param {Cluster} cluster @param {() => void} openBackup */
export const showBackupAndAccess = (place, cluster, openBackup) =>
  refresh(place, backup(cluster, openBackup), access(cluster), may('manage') && activityLink());
