// The browser lets the page ask only those nodes that were members when it was loaded. When others have
// come, it is loaded again, at a moment when nobody notices. So it is when its node wants HTTPS from now on.

import { isHome } from './nodes.js';

/** Whether somebody would lose something. */
const isBusy = () =>
  document.querySelector('dialog') !== null || document.activeElement instanceof HTMLInputElement;

/** The node that has served the page may have been restarted with a certificate. Then it refuses what the page asks,
 * and sends the browser on to https://.
 * @param {string} url of a node @param {string | undefined} code of its problem */
export function keepUpWithHttps(url, code) {
  if (code === 'https_required' && new URL(url).origin === location.origin && !isBusy()) location.reload();
}

export function keepUpWithMembers() {
  document.addEventListener('securitypolicyviolation', ({ blockedURI }) => {
    const key = `loaded for ${blockedURI}`;
    if (sessionStorage.getItem(key) || isBusy() || !isHome()) return;
    sessionStorage.setItem(key, 'yes'); // once: where it does not help, it never will
    location.reload();
  });
}
