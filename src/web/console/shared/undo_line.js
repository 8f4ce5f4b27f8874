// The notice after a removal or a change, with the command that undoes it.

import { cluster, logNamesRequests } from './cluster.js';
import { quote } from './curl.js';
import { CurlLine } from './curl_line.js';
import { make } from './dom.js';
import { tell } from './notices.js';

const DEFAULT_NODE = 'http://127.0.0.1:8001'; // of the commands

/** Returns the revision before a drop or a change by filter. An old leader does not tell it.
 * @param {Headers} headers */
export const revisionBefore = (headers) => Number(headers.get('Coracle-Revision-Before')) || undefined;

/** Returns a revision that includes a request's last write. @param {Headers} headers */
export const lastRevision = (headers) => Number(headers.get('Coracle-Revision')) || undefined;

/** Names a node of a local cluster on other ports, since the default address may be another cluster's. A cluster on
 * several hosts gets none: its addresses may not work inside a container. */
function nodeOption() {
  const view = cluster().members.find(({ own }) => own)?.own?.body;
  /** @type {{id: string, http: string}[]} */
  const members = view?.members ?? [];
  const address = members.find(({ id }) => id === view.self)?.http.match(/^http:\/\/(127\.[\d.]+:\d+)$/)?.[1];
  return address && !members.some(({ http }) => http === DEFAULT_NODE) ? ['--node', address] : [];
}

/** The command has no sudo: the page cannot know how the node was started, and sudo would hide a user's own node.
 * @param {string[]} names @param {string[]} selection @param {{keepsTimestamps: boolean}} outlook */
function undoCommand(names, selection, { keepsTimestamps }) {
  const options = [...selection, ...(keepsTimestamps ? ['--keep-timestamps'] : []), ...nodeOption()];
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
 * @property {boolean} [mayCascade] references may have deleted or changed other documents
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

/** Only --change takes back a delete in all its collections. Children may be in a table although the parent is not.
 * @param {Undoable} change */
function undoOfCascade({ beforeOwn }) {
  if (!beforeOwn)
    return { command: 'coracle history', warning: ' Then pass the revision of the delete to "coracle undo --change".' };
  const command = undoCommand([], ['--change', String(beforeOwn + 1)], { keepsTimestamps: true });
  return { command, warning: ' It also restores all that references have deleted or set to null.' };
}

/** @param {Undoable} change */
function undoOf(change) {
  if (change.mayCascade) return undoOfCascade(change);
  if (!change.before) return undefined;
  if (!change.beforeOwn || !logNamesRequests()) return undoOfRange(change.before, change);
  return { command: undoCommand([], ['--change', String(change.beforeOwn + 1)], change.outlook), warning: '' };
}

/** @param {string} text what has happened @param {Undoable} change
 * @param {string} [action] @param {() => void} [act] as for tell() */
export function tellUndo(text, change, action, act) {
  const { command, warning } = undoOf(change) ?? {};
  if (!command) return tell(text, action, act);
  const line = new CurlLine('The command that undoes it');
  line.show(command);
  const how = 'Put "sudo" first if it runs as a service, or "docker exec -it CONTAINER" if it runs in a container.';
  const hint = make('p', {}, `To undo it, run this on the host of a node. ${how}`, warning);
  const risk = change.outlook.warning !== '' && make('p', {}, make('b', {}, change.outlook.warning));
  return tell(text, action, act, make('div', { class: 'undo' }, hint, line.element, risk));
}
