// The parts of the page that come after its first view. The browser takes them only from the node that has served the
// page. That node may die, so they are loaded before anybody needs them.

import { reopen } from '../shared/nodes.js';
import { hush, tell } from '../shared/notices.js';
import { loadClient } from '../shared/request.js';

const PATIENCE_MS = 2500;
const LOST = 'Cannot load this part: the node that served the console does not answer.';

export function preloadParts() {
  // The user hears of a failure when the part is needed.
  Promise.all([import('../documents.js'), import('../dialogs.js'), loadClient()]).catch(() => {});
}

/** Offers another node if the part is late. A browser may never repeat an import that has failed.
 * @template Part @param {Promise<Part>} loading @returns {Promise<Part | undefined>} undefined: it has failed */
export async function waitForPart(loading) {
  let isLate = false;
  const offer = () => {
    isLate = true;
    tell(LOST, 'Open the console again', reopen);
  };
  const timer = setTimeout(offer, PATIENCE_MS);
  const part = await loading.catch(() => undefined);
  clearTimeout(timer);
  if (!part) offer();
  else if (isLate) hush();
  return part;
}
