// What has just happened, at the foot of the page. One at a time; it goes by itself unless something can be
// done about it.

import { button, byId, fill, make } from './dom.js';
import { onForget } from './token.js';

const SHOWN_MS = 6000;
const place = byId('notice');
/** @type {ReturnType<typeof setTimeout>} */
let timer;
/** A notice with details comes back after other notices, until the user closes it. @type {Child[]} */
let kept = [];

// Other bars at the foot of the window stay above the notice.
const makeRoom = () => document.documentElement.style.setProperty('--notice', `${place.offsetHeight}px`);
const sizes = new ResizeObserver(makeRoom);

export function hush() {
  fill(place, ...kept);
}

onForget(() => {
  kept = [];
  hush();
});

/** @param {string} text @param {string} [action] what can be done @param {() => void} [act]
 * @param {Node} [details] are shown below the text @param {() => void} [onClose] */
export function tell(text, action = '', act = () => {}, details, onClose) {
  clearTimeout(timer);
  const close = () => {
    if (details) kept = [];
    onClose?.();
    hush();
  };
  const press = () => {
    close();
    act();
  };
  const parts = [
    make('span', {}, text),
    action && button(action, press),
    button('×', close, { class: 'quiet', 'aria-label': 'Close this message' }),
    details,
  ];
  if (details) kept = parts;
  fill(place, ...parts);
  sizes.observe(place); // not earlier, since it would lay the first view out again
  if (!action && !details) timer = setTimeout(hush, SHOWN_MS);
}
