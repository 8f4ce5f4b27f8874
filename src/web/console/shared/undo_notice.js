// Shows the command that undoes the last change. The tab keeps it through a reload, until the user closes it
// or signs out.

import { clusterId } from './cluster.js';
import { CurlLine } from './curl_line.js';
import { make } from './dom.js';
import { tell } from './notices.js';
import { onForget } from './token.js';

const KEY = 'coracle undo';
const HOW = 'Put "sudo" first if it runs as a service, or "docker exec -it CONTAINER" if it runs in a container.';

/**
 * @typedef {object} UndoNotice
 * @property {string} text what has happened
 * @property {string} about where and when
 * @property {string} command
 * @property {string | false} [warning] follows the instructions
 * @property {string} risk why the undo may be impossible, or ''
 */

/** A browser may forbid storage. That costs only the notice after a reload. @param {object} [kept] */
function keep(kept) {
  try {
    if (kept) sessionStorage.setItem(KEY, JSON.stringify(kept));
    else sessionStorage.removeItem(KEY);
  } catch {
    // The notice is still shown.
  }
}

onForget(() => keep());

/** @returns {{cluster: string, notice: UndoNotice} | null} */
function readKept() {
  try {
    return JSON.parse(sessionStorage.getItem(KEY) ?? 'null');
  } catch {
    return null;
  }
}

/** @param {UndoNotice} notice
 * @param {{note?: Node, action?: string, act?: () => void}} [extras] which a reload does not keep */
export function showUndo(notice, { note, action, act } = {}) {
  const { text, about, command, warning, risk } = notice;
  const line = new CurlLine('The command that undoes it');
  line.show(command);
  const hint = make('p', {}, `To undo it, run this on the host of a node. ${HOW}`, warning);
  const caution = risk !== '' && make('p', {}, make('b', {}, risk));
  const details = make('div', { class: 'undo' }, make('p', {}, about), note, hint, line.element, caution);
  tell(text, action, act, details, () => keep());
  clusterId().then((cluster) => keep({ cluster, notice }));
}

/** The address may lead to a new cluster by now, in which the revisions mean other changes. */
export async function showKeptUndo() {
  const cluster = await clusterId();
  const kept = readKept();
  if (kept && kept.cluster === cluster) showUndo(kept.notice);
}
