// The notice after a removal or a change, with the command that undoes it.

import { tell } from './notices.js';
import { newKey } from './request.js';
import { showUndo } from './undo_notice.js';

const CASCADE = ' The undo also restores all that references have deleted or set to null.';
const LIST = ' It lists the last changes with their numbers. Then run it again with the number of this one.';

/** The undo of one change, which may take several requests. Each of them passes `change`. */
export class Undo {
  /** @param {string} collection @param {{warning: string}} [outlook] says why an undo may be impossible */
  constructor(collection, outlook) {
    this.collection = collection;
    this.outlook = outlook;
    /** @type {WholeChange} */
    this.change = { id: newKey() };
  }

  /** False if the responses say that no request has written anything. */
  get hasChanged() {
    return this.change.number !== undefined || this.change.isUnsure === true;
  }

  /** Shows the notice, with the command if anything may have changed.
   * @param {string} text what has happened @param {Node} [note] is shown above the command */
  tell(text, note) {
    if (this.hasChanged) this.show(text, { note });
    else tell(text, '', undefined, note);
  }

  /** Shows the notice with the command. That has no sudo: the page cannot know how the node was started, and sudo would
   * hide a user's own node. @param {string} text what has happened
   * @param {{note?: Node, action?: string, act?: () => void, mayCascade?: boolean}} [extras] */
  show(text, extras = {}) {
    const { id, number, time = new Date() } = this.change;
    const when = time.toLocaleString('en-GB', { dateStyle: 'medium', timeStyle: 'long' });
    const warning = (number ? '' : LIST) + (extras.mayCascade ? CASCADE : '');
    const about = `In ${this.collection}, on ${when}.`;
    showUndo({ id, number, text, about, warning, risk: this.outlook?.warning ?? '' }, extras);
  }
}
