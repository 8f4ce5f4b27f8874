// The notice after a removal or a change, with the command that undoes it.

import { quote } from './curl.js';
import { CurlLine } from './curl_line.js';
import { make } from './dom.js';
import { tell } from './notices.js';

/** Returns the revision before a drop or a change by filter. An old leader does not tell it.
 * @param {Headers} headers */
export const revisionBefore = (headers) => Number(headers.get('Coracle-Revision-Before')) || undefined;

/** Returns a revision that includes a request's last write. @param {Headers} headers */
export const lastRevision = (headers) => Number(headers.get('Coracle-Revision')) || undefined;

/** The command has no sudo: the page cannot know how the node was started, and sudo would hide a user's own node.
 * @param {string[]} names @param {string[]} options */
function undoCommand(names, options) {
  const words = names.some((name) => name.startsWith('-')) ? [...options, '--', ...names] : [...names, ...options];
  return ['coracle undo', ...words.map(quote)].join(' ');
}

/**
 * @param {string} text what has happened
 * @param {{collection: string, id?: string, before?: number, last?: number, isBulk?: boolean, onlyMissing?: boolean,
 *   expires?: boolean}} change
 *   `before` is the revision before the change; without it the notice has no command. `last` is its last revision,
 *   if that is known. `isBulk` says that it was one change by filter. `onlyMissing` leaves existing documents as they
 *   are. `expires` says that changed documents have a time to live.
 * @param {string} [action] @param {() => void} [act] as for tell()
 */
export function tellUndo(text, { collection, id, before, last, isBulk, onlyMissing, expires }, action, act) {
  if (!before) return tell(text, action, act);
  const names = [collection, ...(id === undefined ? [] : [id])];
  const options = ['--to', String(before)];
  const isExact = last !== undefined && (isBulk || last === before + 1);
  if (last) options.push('--until', String(last));
  if (last && last > before + 1) options.push(isBulk ? '--only-bulk' : '--keep-new');
  if (onlyMissing && !isExact) options.push('--keep-changed');
  if (expires && !onlyMissing) options.push('--include-expiring');
  const line = new CurlLine('The command that undoes it');
  line.show(undoCommand(names, options));
  const how = 'Put "sudo" first if it runs as a service, or "docker exec -it CONTAINER" if it runs in a container.';
  const others = `${last ? 'simultaneous' : 'later'} changes of ${id === undefined ? collection : 'the document'}`;
  const warning = !isExact && !onlyMissing && ` It also takes back ${others}, and asks first.`;
  const doubt = options.includes('--only-bulk')
    && ' It may also take back simultaneous transactions, claims and bulk changes; --diff shows each change first.';
  const hint = make('p', {}, `To undo it, run this on the host of a node. ${how}`, warning, doubt);
  return tell(text, action, act, make('div', { class: 'undo' }, hint, line.element));
}
