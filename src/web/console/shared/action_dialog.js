// A dialog that does one thing: some fields, a line for its state, its buttons, and the same request for curl.

import { CurlLine } from './curl_line.js';
import { Dialog } from './dialog.js';
import { fill, make, set } from './dom.js';
import { tell } from './notices.js';
import { leaderLink, messageOf } from './request.js';

export class ActionDialog extends Dialog {
  /** `line` is called again after each input. `act` closes the dialog when it has succeeded; what it throws is shown.
   * @param {string} title @param {string} verb on the button
   * @param {{line: () => string, act: (dialog: ActionDialog) => Promise<unknown>, isDanger?: boolean,
   *   cancelText?: string}} action */
  constructor(title, verb, action) {
    super(title, 'transfer');
    this.action = action;
    this.state = make('div', { class: 'state', role: 'status' });
    this.button = make('button', { class: action.isDanger ? 'danger' : 'main' }, verb);
    this.cancel = this.cancelButton(action.cancelText);
    this.curl = new CurlLine();
    this.isBusy = false;
  }

  /** @param {Child[]} children */
  open(...children) {
    const showLine = () => this.curl.show(this.action.line());
    const onsubmit = (/** @type {Event} */ event) => {
      event.preventDefault();
      this.submit();
    };
    const footer = make('footer', { class: 'actions' }, this.button, this.cancel);
    const form = make('form', { onsubmit, oninput: showLine }, ...children, this.state, footer);
    showLine();
    super.open(form, this.curl.element);
    // A dangerous button does not get the focus, so that a second Enter does no harm.
    const field = form.querySelector('input:not([type=radio]:not(:checked)), select, textarea, button.main');
    if (field instanceof HTMLElement) field.focus();
  }

  /** @param {Child[]} children */
  say(...children) {
    fill(this.state, ...children);
    this.state.classList.remove('wrong');
  }

  /** @param {(dialog: ActionDialog) => Promise<unknown>} act */
  async submit(act = this.action.act) {
    if (this.isBusy) return;
    this.isBusy = true;
    set(this.button, { 'aria-disabled': true }); // a disabled button would lose the focus
    this.cancel.disabled = true; // it could not take the request back
    this.say();
    try {
      await act(this);
    } catch (error) {
      const isClosed = this.closing.signal.aborted;
      if (isClosed && error !== this.closing.signal.reason) tell(messageOf(error));
      this.say(messageOf(error), leaderLink(error));
      this.state.classList.add('wrong');
    }
    this.isBusy = this.cancel.disabled = false;
    set(this.button, { 'aria-disabled': undefined });
  }
}

/** Radio buttons, each with a name and a hint.
 * @param {string} legend @param {[value: string, name: string, hint: string][]} choices @param {string} chosen */
export function radios(legend, choices, chosen) {
  const inputs = choices.map(([value]) =>
    make('input', { type: 'radio', name: legend, value, checked: value === chosen }),
  );
  const labels = choices.map(([, name, hint], n) =>
    make('label', { class: 'check' }, inputs[n], make('span', {}, name, ' ', make('small', {}, hint))),
  );
  const element = make('fieldset', {}, make('legend', {}, legend), ...labels);
  return { element, value: () => inputs.find(({ checked }) => checked)?.value ?? chosen };
}

/** The attributes of a field for a name, which browsers must neither complete nor correct. */
export const VERBATIM = { autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false' };
