// A part of the page that is closed until somebody wants it, and stays as it was left for as long as the tab is open.

import { make } from './dom.js';

/** Browsers that keep nothing for a page throw. @param {string} key */
function wasOpen(key) {
  try {
    return sessionStorage.getItem(key) === 'open';
  } catch {
    return false;
  }
}

/** @param {string} title @param {Child[]} children */
export function fold(title, ...children) {
  const key = `fold ${title}`;
  const summary = make('summary', {}, make('h2', {}, title));
  const element = make('details', { class: 'fold', open: wasOpen(key) }, summary, ...children);
  element.addEventListener('toggle', () => {
    try {
      sessionStorage.setItem(key, element.open ? 'open' : 'closed');
    } catch {
      // It stays open until the page is loaded again.
    }
  });
  return element;
}
