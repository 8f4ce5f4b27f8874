// The notice after a removal or a change, with the command that undoes it.

import { logNamesRequests } from './cluster.js';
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
 * @param {string[]} names @param {string[]} selection @param {Undoable['outlook']} outlook */
function undoCommand(names, selection, { keepsTimestamps }) {
  const options = keepsTimestamps ? [...selection, '--keep-timestamps'] : selection;
  const words = names.some((name) => name.startsWith('-')) ? [...options, '--', ...names] : [...names, ...options];
  return ['coracle undo', ...words.map(quote)].join(' ');
}

/**
 * @typedef {object} Undoable
 * @property {string} collection
 * @property {import('./undo_outlook.js').UndoOutlook} outlook from before the change
 * @property {string} [id]
 * @property {number} [before] a revision before the change; without it the notice has no command
 * @property {number} [beforeOwn] the revision right before one of its writes, if that is known
 * @property {number} [last] its last revision, if that is known
 * @property {boolean} [isBulk] it was one change by filter
 * @property {boolean} [onlyMissing] existing documents are to stay as they are
 * @property {boolean} [expires] changed documents have a time to live
 */

/** Returns the command that takes back a range of revisions, and what else it may take back.
 * @param {number} before @param {Undoable} change */
function undoOfRange(before, { collection, id, last, isBulk, onlyMissing, expires, outlook }) {
  const names = [collection, ...(id === undefined ? [] : [id])];
  const options = ['--to', String(before)];
  const isExact = last !== undefined && (isBulk || last === before + 1);
  if (last) options.push('--until', String(last));
  if (last && last > before + 1) options.push(isBulk ? '--only-bulk' : '--keep-new');
  if (onlyMissing && !isExact) options.push('--keep-changed');
  if (expires && !onlyMissing) options.push('--include-expiring');
  const others = `${last ? 'simultaneous' : 'later'} changes of ${id === undefined ? collection : 'the document'}`;
  const warning = !isExact && !onlyMissing && ` It also takes back ${others}, and asks first.`;
  const doubt = options.includes('--only-bulk')
    && ' It may also take back simultaneous transactions, claims and bulk changes; --diff shows each change first.';
  return { command: undoCommand(names, options, outlook), warning: warning || doubt };
}

/** @param {string} text what has happened @param {Undoable} change
 * @param {string} [action] @param {() => void} [act] as for tell() */
export function tellUndo(text, change, action, act) {
  if (!change.before) return tell(text, action, act);
  const { command, warning } = change.beforeOwn && logNamesRequests()
    ? { command: undoCommand([], ['--change', String(change.beforeOwn + 1)], change.outlook), warning: '' }
    : undoOfRange(change.before, change);
  const line = new CurlLine('The command that undoes it');
  line.show(command);
  const how = 'Put "sudo" first if it runs as a service, or "docker exec -it CONTAINER" if it runs in a container.';
  const hint = make('p', {}, `To undo it, run this on the host of a node. ${how}`, warning);
  const risk = change.outlook.warning !== '' && make('p', {}, make('b', {}, change.outlook.warning));
  return tell(text, action, act, make('div', { class: 'undo' }, hint, line.element, risk));
}
