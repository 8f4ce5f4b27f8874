// Which node the page talks to: the one that served it and, when that is lost, another member.

/** Where the page came from. That may be another name of the node (localhost) than the cluster has for it.
 * @type {Place} */
const home = { id: '', name: '', url: new URL('.', location.href).href.replace(/\/$/, '') };
let current = home;
let known = [home];
/** The URLs of those that answered when they were last asked. @type {Set<string>} */
const reached = new Set();
let leaving = new AbortController();
const news = new EventTarget();

/** The node that is asked now. */
export const here = () => current;

/** Whether that is still the one that served the page. */
export const isHome = () => current.url === home.url;

/** Loads the page again, from the node that is asked now. Back does not return to this one. */
export function reopen() {
  if (isHome()) location.reload();
  else location.replace(`${current.url}/${location.hash}`);
}

/** Aborts when the node that the page talks to is lost: what waits for its answer has to ask again. */
export const departure = () => leaving.signal;

/** All that the page can go to. */
export const places = () => known;

/** @param {Place[]} members as the cluster has them. Home keeps the URL that the browser came by. */
export function know(members) {
  known = members.map((member) =>
    member.id === home.id ? Object.assign(home, { name: member.name }) : member,
  );
  const same = known.find(({ url }) => url === current.url);
  if (same) current = same;
  else known.push(current);
}

/** @param {string} url @param {boolean} answers */
export function note(url, answers) {
  if (answers) reached.add(url);
  else reached.delete(url);
}

export const isReached = (/** @type {string} */ url) => reached.has(url);

/** Goes on with the next node that answers. If there is none, it stays, and all that waits for an answer is to ask
 * again. @param {Place} lost */
export function leave(lost) {
  if (lost.url !== current.url) return;
  reached.delete(lost.url);
  const place = known.findIndex(({ url }) => url === lost.url);
  const next = [...known.slice(place + 1), ...known.slice(0, place)].find(({ url }) => reached.has(url));
  current = next ?? current;
  leaving.abort();
  leaving = new AbortController();
  if (next) news.dispatchEvent(new CustomEvent('move', { detail: lost.name || lost.url }));
}

/** @param {(lost: string) => void} listener is called when the page has left that node and gone to another */
export const onMove = (listener) =>
  news.addEventListener('move', (event) => listener(/** @type {CustomEvent} */ (event).detail));
