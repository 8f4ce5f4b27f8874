// What has just happened, at the edge of the page. One at a time; it goes by itself unless something can be
// done about it.

import { button, byId, fill, make } from './dom.js';

const SHOWN_MS = 6000;
const place = byId('notice');
/** @type {ReturnType<typeof setTimeout>} */
let timer;

export function hush() {
  fill(place);
}

/** @param {string} text @param {string} [action] what can be done @param {() => void} [act]
 * @param {Node} [details] are shown below the text */
export function tell(text, action = '', act = () => {}, details) {
  clearTimeout(timer);
  const press = () => {
    hush();
    act();
  };
  fill(
    place,
    make('span', {}, text),
    action && button(action, press),
    button('×', hush, { class: 'quiet', 'aria-label': 'Close this message' }),
    details,
  );
  if (!action && !details) timer = setTimeout(hush, SHOWN_MS);
}
