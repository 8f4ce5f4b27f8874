// Opens the parts of the page that are in dialogs.js, which the browser may still have to load.

import { iconButton } from '../shared/icons.js';
import { waitForPart } from './late_parts.js';
import { may, onRights } from '../shared/rights.js';

/** @param {(dialogs: typeof import('../dialogs.js')) => void} open */
export const withDialogs = (open) => waitForPart(import('../dialogs.js')).then((dialogs) => dialogs && open(dialogs));

/** A second click, while the file is still loading, opens no second panel. @param {string} [table] none: a new one */
export const editTable = (table) =>
  withDialogs(({ openTablePanel }) => document.querySelector('dialog') ?? openTablePanel(table));

/** @param {AbortSignal} [signal] aborts when the button is gone */
export function newTableButton(signal) {
  const element = iconButton('table', 'New table', () => editTable(), { class: 'new-table', hidden: !may('write') });
  onRights(() => (element.hidden = !may('write')), signal);
  return element;
}
