// The collections and their counts, beside every view.

import { button, byId, fill, make, say, set } from './dom.js';
import { askText, isRefusal, nextOf, rest } from './request.js';
import { may, onRights } from './rights.js';
import { go, hashOf, route } from './route.js';
import { counted, written } from './written.js';

const EVERY_MS = 1500;
const REFUSED_MS = 15000; // where it needs another token
const PAGE = 200;

const news = new EventTarget();
const list = byId('collections');
const none = byId('no-collections');
const NONE = none.textContent ?? '';
/** @type {Map<string, {line: HTMLElement, link: HTMLElement, count: HTMLElement}>} */
const lines = new Map();
/** @type {Collection[] | undefined} */
let known;
let pages = 1;

/** @param {number} n */
export const documents = (n) => counted(n, 'document');

/** How many documents a collection has; undefined before that is known. @param {string} name */
export const countOf = (name) => known && (known.find((other) => other.name === name)?.count ?? 0);

export const collectionNames = () => (known ?? []).map(({ name }) => name);

/** @param {() => void} listener @param {AbortSignal} signal */
export const onCounts = (listener, signal) => news.addEventListener('counts', listener, { signal });

/** Shows where one is. */
export function markCollection() {
  const { collection } = route();
  for (const [name, { link }] of lines)
    set(link, { 'aria-current': name === collection ? 'page' : undefined });
}

/** @param {string} name */
function lineOf(name) {
  const count = make('span', { class: 'count' });
  const link = make(
    'a',
    { href: hashOf({ collection: name, query: [] }), title: name },
    make('span', {}, name),
    count,
  );
  return { line: make('li', {}, link), link, count };
}

const more = make(
  'li',
  {},
  button('Show more', () => pages++ && load(), { class: 'quiet' }),
);

/** Phones show the first twelve only (frame.css), so that the nodes below are not too far away. */
function showAll() {
  const first = [...lines.values()].find(({ line }) => line.offsetParent === null);
  list.classList.add('whole');
  first?.link.focus();
}

const all = make('li', { class: 'all' }, button('Show all', showAll, { class: 'link' }));

export async function load() {
  /** @type {Collection[]} */
  const found = [];
  let next = `/v1/collections?limit=${PAGE}`;
  for (let page = 0; page < pages && next; page++) {
    const { text, headers } = await askText(next, { isQuiet: true });
    found.push(...JSON.parse(text));
    next = nextOf(headers);
  }
  const isSame = known?.length === found.length && found.every(({ name }) => lines.has(name));
  known = found;
  for (const { name, count } of found) {
    const line = lines.get(name) ?? lineOf(name);
    lines.set(name, line);
    say(line.count, written(count));
  }
  if (!isSame) {
    const names = new Set(found.map(({ name }) => name));
    for (const name of lines.keys()) if (!names.has(name)) lines.delete(name);
    fill(list, ...found.map(({ name }) => lines.get(name)?.line), next !== '' && more, all);
    say(none, NONE);
    none.hidden = found.length > 0;
    markCollection();
  }
  news.dispatchEvent(new Event('counts'));
}

/** @param {string} why */
function refuse(why) {
  known = undefined;
  fill(list);
  say(none, why);
  none.hidden = false;
}

export async function watchCollections() {
  const form = /** @type {HTMLFormElement} */ (byId('new-collection'));
  form.addEventListener('submit', (event) => {
    event.preventDefault();
    go({ collection: String(new FormData(form).get('name')), query: [] });
    form.reset();
  });
  onRights(() => (form.hidden = !may('write')));
  for (;;) {
    const problem = document.hidden ? undefined : await load().catch((error) => error);
    if (isRefusal(problem)) refuse(problem.message); // of anything else the head of the page tells
    await rest(isRefusal(problem) ? REFUSED_MS : EVERY_MS);
  }
}
