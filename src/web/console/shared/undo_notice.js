// Shows the command that undoes the last change, and below it those of the changes before. The tab keeps them through
// a reload, until the user signs out. A notice that was closed stays among the earlier ones.

import { cluster, clusterId, onCluster } from './cluster.js';
import { CurlLine } from './curl_line.js';
import { make } from './dom.js';
import { tell } from './notices.js';
import { onForget } from './token.js';

const KEY = 'coracle undo';
const KEPT_MAX = 10;
const DEFAULT_NODE = 'http://127.0.0.1:8001'; // of the commands
const HOW = 'Put "sudo" first if it runs as a service, or "docker exec -it CONTAINER" if it runs in a container.';

/**
 * @typedef {object} UndoNotice
 * @property {string} id of the change
 * @property {number} [number] which the command takes
 * @property {string} text what has happened
 * @property {string} about where and when
 * @property {string | false} [warning] follows the instructions
 * @property {string} risk why the undo may be impossible, or ''
 */

/** The newest first. @type {UndoNotice[]} */
let recent = [];
/** The lines that are shown, with their numbers. @type {Map<CurlLine, number | undefined>} */
const undoLines = new Map();

/** A browser may forbid storage. That costs only the notices after a reload.
 * @param {boolean} isOpen the newest is to be shown after a reload */
async function keep(isOpen) {
  const id = recent.length > 0 && (cluster().id || (await clusterId()));
  try {
    if (id) sessionStorage.setItem(KEY, JSON.stringify({ cluster: id, recent, isOpen }));
    else sessionStorage.removeItem(KEY);
  } catch {
    // The notice is still shown.
  }
}

onForget(() => {
  recent = [];
  keep(false);
});

/** @returns {{cluster: string, recent?: UndoNotice[], isOpen?: boolean} | null} */
function readKept() {
  try {
    return JSON.parse(sessionStorage.getItem(KEY) ?? 'null');
  } catch {
    return null;
  }
}

/** Names a running node of a local cluster, unless the default address is one: that may be another cluster's, or dead.
 * A cluster on several hosts gets none, since its addresses may not work inside a container. */
function nodeOption() {
  const urls = cluster().members.flatMap(({ id, own }) =>
    own?.body.members.find((/** @type {{id: string}} */ member) => member.id === id)?.http ?? []);
  const address = urls[0]?.match(/^http:\/\/(127\.[\d.]+:\d+)$/)?.[1];
  return address && !urls.includes(DEFAULT_NODE) ? ['--node', address] : [];
}

function showCommands() {
  for (const [line, number] of undoLines)
    line.show(['coracle undo', number, ...nodeOption()].filter(Boolean).join(' '));
}

onCluster(showCommands);

/** @param {UndoNotice} notice @param {string} label */
function commandOf({ number, risk }, label) {
  const line = new CurlLine(label);
  undoLines.set(line, number);
  return [line.element, risk !== '' && make('p', {}, make('b', {}, risk))];
}

/** @param {UndoNotice[]} notices */
function earlierUndos(notices) {
  const items = notices.map((notice, n) =>
    make('li', {}, `${notice.text} ${notice.about}`, notice.warning, ...commandOf(notice, `Earlier undo ${n + 1}`)));
  const heading = make('summary', {}, `Earlier changes (${notices.length})`);
  return notices.length > 0 && make('details', {}, heading, make('ul', {}, ...items));
}

/** @param {UndoNotice} notice
 * @param {{note?: Node, action?: string, act?: () => void}} [extras] which a reload does not keep. `act` undoes it */
export function showUndo(notice, { note, action, act } = {}) {
  const earlier = recent.filter(({ id }) => id !== notice.id).slice(0, KEPT_MAX - 1);
  recent = [notice, ...earlier];
  undoLines.clear();
  const hint = make('p', {}, `To undo it, run this on the host of a node. ${HOW}`, notice.warning);
  const command = commandOf(notice, 'The command that undoes it');
  const parts = [make('p', {}, notice.about), note, hint, ...command, earlierUndos(earlier)];
  const details = make('div', { class: 'undo' }, ...parts);
  showCommands();

  const undo = () => {
    recent = earlier;
    keep(false);
    act?.();
  };
  tell(notice.text, action, undo, details, () => keep(false));
  keep(true);
}

/** The address may lead to a new cluster by now, in which the revisions mean other changes. */
export async function showKeptUndo() {
  const id = await clusterId();
  const kept = readKept();
  if (kept?.cluster !== id || !kept.recent || recent.length > 0) return;
  recent = kept.recent;
  if (kept.isOpen) showUndo(recent[0]);
}
