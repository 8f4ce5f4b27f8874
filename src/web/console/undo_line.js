// The notice after a removal or a change, with the command that undoes it.

import { quote } from './curl.js';
import { CurlLine } from './curl_line.js';
import { make } from './dom.js';
import { tell } from './notices.js';

/** Returns the revision before a drop or a change by filter. An old leader does not tell it.
 * @param {Headers} headers */
export const revisionBefore = (headers) => Number(headers.get('Coracle-Revision-Before')) || undefined;

/**
 * @param {string} text what has happened
 * @param {{collection: string, id?: string, before?: number, onlyMissing?: boolean, expires?: boolean}} change
 *   `before` is the revision to return to; without it the notice has no command. `onlyMissing` leaves existing
 *   documents as they are. `expires` says that changed documents have a time to live.
 * @param {string} [action] @param {() => void} [act] as for tell()
 */
export function tellUndo(text, { collection, id, before, onlyMissing, expires }, action, act) {
  if (!before) return tell(text, action, act);
  const names = [collection, ...(id === undefined ? [] : [id])];
  const options = ['--to', String(before)];
  if (onlyMissing) options.push('--keep-changed');
  else if (expires) options.push('--include-expiring');
  const words = names.some((name) => name.startsWith('-')) ? [...options, '--', ...names] : [...names, ...options];
  const line = new CurlLine('The command that undoes it');
  line.show(['sudo coracle undo', ...words.map(quote)].join(' '));
  const others = ` It also takes back later changes of ${id === undefined ? collection : 'the document'}, and asks first.`;
  const hint = make('p', {}, 'To undo it, run this on the host of a node.', !onlyMissing && others);
  return tell(text, action, act, make('div', { class: 'undo' }, hint, line.element));
}
