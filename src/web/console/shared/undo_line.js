// The notice after a removal or a change, with the command that undoes it.

import { cluster } from './cluster.js';
import { quote } from './curl.js';
import { tell } from './notices.js';
import { askText, newKey } from './request.js';
import { showUndo } from './undo_notice.js';

const DEFAULT_NODE = 'http://127.0.0.1:8001'; // of the commands
const CASCADE = ' It also restores all that references have deleted or set to null.';

/** Returns the revision before a drop or a change by filter. @param {Headers} headers */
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

/** The number alone takes back the whole change, and decides about timestamps. @param {number} number */
const shortCommand = (number) => undoCommand([], [String(number)], { keepsTimestamps: false });

/**
 * @typedef {object} Undoable
 * @property {string} collection
 * @property {import('./undo_outlook.js').UndoOutlook} outlook from before the change
 * @property {string} [id]
 * @property {number} [number] that a response has named for the change
 * @property {number} [before] a revision before the change; without it the notice has no command
 * @property {number} [beforeOwn] the revision right before one of its writes, if that is known
 * @property {number} [last] its last revision, if that is known
 * @property {boolean} [onlyMissing] existing documents are to stay as they are
 * @property {boolean} [expires] changed documents have a time to live
 * @property {boolean} [mayCascade] references may have deleted or changed other documents
 */

/** Returns the command that takes back a range of revisions, and what else it may take back.
 * @param {number} before @param {Undoable} change */
function undoOfRange(before, { collection, id, last, onlyMissing, expires, outlook }) {
  const names = [collection, ...(id === undefined ? [] : [id])];
  const options = ['--to', String(before)];
  const isExact = last === before + 1;
  if (last) options.push('--until', String(last));
  if (last && last > before + 1) options.push('--keep-new');
  if (onlyMissing && !isExact) options.push('--keep-changed');
  if (expires && !onlyMissing) options.push('--include-expiring');
  const others = `${last ? 'simultaneous' : 'later'} changes of ${id === undefined ? collection : 'the document'}`;
  const warning = !isExact && !onlyMissing && ` It also takes back ${others}, and asks first.`;
  return { command: undoCommand(names, options, outlook), warning };
}

/** @param {Undoable} change */
function undoOf(change) {
  const { before, beforeOwn, mayCascade } = change;
  const number = change.number ?? (beforeOwn && beforeOwn + 1);
  if (number) return { command: shortCommand(number), warning: mayCascade ? CASCADE : '' };

  // The response was lost, or a proxy has hidden its headers. A range of one collection would miss a cascade.
  if (mayCascade)
    return { command: 'coracle history', warning: ' Then pass the number of the delete to "coracle undo".' };
  return before ? undoOfRange(before, change) : undefined;
}

/** @param {string} text what has happened @param {Undoable} change
 * @param {string} [action] @param {() => void} [act] as for tell() */
export function tellUndo(text, change, action, act) {
  const undo = undoOf(change);
  if (!undo) return tell(text, action, act);
  return showUndo({ text, ...undo, risk: change.outlook.warning }, { action, act });
}

/** The read is linearizable, so its revision covers all earlier changes. A failure only costs the undo's command. */
const currentRevision = () =>
  askText('/v1/collections?limit=1', { isQuiet: true }).then(({ headers }) => lastRevision(headers), () => undefined);

/** The undo of requests that change a collection's declarations. Each of them passes `change`. If a response is
 * lost, its retry names no number, so the command then selects the declarations by the revisions around them. */
export class DeclarationUndo {
  /** @param {string} collection
   * @param {{change?: string, keepsTimestamps: boolean, warning: string}} [outlook] if documents change too */
  constructor(collection, outlook = { keepsTimestamps: false, warning: '' }) {
    this.collection = collection;
    this.outlook = outlook;
    /** @type {WholeChange} */
    this.change = { id: newKey() };
    this.hasBegun = false;
    /** As the outlook had it before the first request, when the table still had its schema. */
    this.keepsTimestamps = false;
    /** @type {number | undefined} */
    this.before = undefined;
    /** @type {number | undefined} */
    this.last = undefined;
  }

  /** False if nothing was sent, or if the cluster has had no write meanwhile. */
  get hasChanged() {
    return this.hasBegun && (this.before === undefined || this.last !== this.before);
  }

  /** Call it right before the first request. Further calls do nothing, unless nothing has changed so far. */
  async begin() {
    if (this.hasChanged) return;
    this.before = await currentRevision();
    this.last = undefined;
    this.hasBegun = true;
    this.keepsTimestamps = this.outlook.keepsTimestamps;
  }

  /** Call it after the last request, also if that has failed. */
  async end() {
    if (this.hasBegun) this.last = await currentRevision();
  }

  /** @template T @param {() => Promise<T>} requests @returns {Promise<T>} */
  async record(requests) {
    await this.begin();
    return requests().finally(() => this.end());
  }

  /** @param {string} text what has happened @param {Node} [note] is shown above the command */
  tell(text, note) {
    const { collection, before, last, outlook } = this;
    if (!this.hasChanged) return tell(text, '', undefined, note);
    const risk = outlook.warning;
    if (this.change.number) return showUndo({ text, command: shortCommand(this.change.number), risk }, { note });
    if (!before || !last)
      return showUndo({ text, command: 'coracle history', warning: ' It proposes the undo.', risk }, { note });

    const selection = ['--declarations', '--to', String(before), '--until', String(last)];
    // The writes of other clients in that range must stay. Only a drop is a write of our own.
    selection.push(outlook.change === 'drop' ? '--only-bulk' : '--keep-writes');
    return showUndo({ text, command: undoCommand([collection], selection, this), risk }, { note });
  }
}
