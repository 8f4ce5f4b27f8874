// The collections and their counts, beside every view. A collection with a declaration is listed even without
// documents, since its name is still taken.

import { button, byId, fill, make, say, set } from './dom.js';
import { icon } from './icons.js';
import { askText, isRefusal, nextOf, rest } from './request.js';
import { may, onRights } from './rights.js';
import { go, hashOf, route } from './route.js';
import { token } from './token.js';
import { counted, written } from './written.js';

const EVERY_MS = 1500;
const REFUSED_MS = 15000; // where it needs another token
const PAGE = 200;
const NONE = 'No collections yet.';

const news = new EventTarget();
const list = byId('collections');
const none = byId('no-collections');
/** @type {Map<string, {line: HTMLElement, link: HTMLElement, count: HTMLElement}>} */
const lines = new Map();
/** @type {Collection[] | undefined} */
let known;
/** By collection. @type {Map<string, {revision: number, strict?: true, table?: true}>} */
let schemas = new Map();
/** The collections with an index, a search or a reference, and the token and revision for which that holds.
 * @type {{names: string[], asOf?: string}} */
let declaring = { names: [] };
let pages = 1;
let hasMore = false;
let refusal = '';

/** The collections that are loaded, or the reason why the node refuses to list them. */
export const collectionList = () => ({ known, hasMore, refusal });

/** @param {number} n */
export const documents = (n) => counted(n, 'document');

/** How many documents a collection has; undefined if that is not known. @param {string} name */
export function countOf(name) {
  if (!known || !may('read', name)) return undefined;
  const isOnLaterPage = hasMore && name > (known.at(-1)?.name ?? '');
  return known.find((other) => other.name === name)?.count ?? (isOnLaterPage ? undefined : 0);
}

/** Returns the collection's row of GET /v1/schemas, as last seen. @param {string} name */
export const listedSchema = (name) => schemas.get(name);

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

export function reloadCounts() {
  load().catch(() => {}); // watchCollections() tries again
}

export function showMore() {
  pages++;
  reloadCounts();
}

const more = make('li', {}, button('Show more', showMore, { class: 'quiet' }));

/** A proxy may refuse this list. @returns {Promise<typeof schemas>} */
async function askSchemas() {
  try {
    const { text } = await askText('/v1/schemas', { isQuiet: true, isOptional: true });
    return new Map(JSON.parse(text).map((/** @type {{collection: string}} */ row) => [row.collection, row]));
  } catch (error) {
    return isRefusal(error) ? new Map() : schemas;
  }
}

/** These lists can be long, so they are requested only after a write. A proxy may refuse each.
 * @param {string | null} revision of the cluster @returns {Promise<typeof declaring>} */
async function askDeclaring(revision) {
  const asOf = `${token()} ${revision}`;
  if (asOf === declaring.asOf) return declaring;
  const lists = await Promise.allSettled(['indexes', 'searches', 'references'].map(async (kind) => {
    const { text } = await askText(`/v1/${kind}`, { isQuiet: true, isOptional: true });
    return JSON.parse(text).map((/** @type {{collection: string}} */ { collection }) => collection);
  }));
  const isLost = lists.some((one) => one.status === 'rejected' && one.reason.status === 0);
  if (isLost) return declaring;
  return { names: lists.flatMap((one) => (one.status === 'fulfilled' ? one.value : [])), asOf };
}

/** Adds the collections that have only declarations, unless they belong on a later page.
 * @param {Collection[]} found @param {boolean} isAll */
function addEmpty(found, isAll) {
  const names = new Set(found.map(({ name }) => name));
  const last = found.at(-1)?.name ?? '';
  for (const name of new Set([...schemas.keys(), ...declaring.names]))
    if (!names.has(name) && (isAll || name < last)) found.push({ name, count: 0 });
  found.sort((a, b) => (a.name < b.name ? -1 : 1));
}

export async function load() {
  const declared = askSchemas();
  /** @type {Collection[]} */
  const found = [];
  let next = `/v1/collections?limit=${PAGE}`;
  let revision = null;
  for (let page = 0; page < pages && next; page++) {
    const { text, headers } = await askText(next, { isQuiet: true });
    found.push(...JSON.parse(text));
    next = nextOf(headers);
    revision = headers.get('Coracle-Revision');
  }
  [schemas, declaring] = await Promise.all([declared, askDeclaring(revision)]);
  addEmpty(found, next === '');
  const isSame = known?.length === found.length && found.every(({ name }) => lines.has(name));
  known = found;
  hasMore = next !== '';
  more.hidden = !hasMore;
  refusal = '';
  for (const { name, count } of found) {
    const line = lines.get(name) ?? lineOf(name);
    lines.set(name, line);
    say(line.count, written(count));
  }
  if (!isSame) {
    const names = new Set(found.map(({ name }) => name));
    for (const name of lines.keys()) if (!names.has(name)) lines.delete(name);
    fill(list, ...found.map(({ name }) => lines.get(name)?.line), more);
    say(none, NONE);
    none.hidden = found.length > 0;
    markCollection();
  }
  news.dispatchEvent(new Event('counts'));
}

/** @param {string} why */
function refuse(why) {
  known = undefined;
  hasMore = false;
  refusal = why;
  fill(list);
  say(none, why);
  none.hidden = false;
  news.dispatchEvent(new Event('counts'));
}

/** Returns the form that opens a collection by its name. @param {AbortSignal} [signal] aborts when the form is gone */
export function newCollectionForm(signal) {
  const name = make('input', {
    'aria-label': 'New collection',
    placeholder: 'New collection',
    required: true,
    maxlength: 128,
    pattern: '(?!\\.\\.?$)[A-Za-z0-9._\\-]+',
    title: 'Use only letters, digits, hyphens, underscores and dots.',
    autocomplete: 'off',
    autocapitalize: 'off',
    spellcheck: 'false',
  });
  const onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    go({ collection: name.value, query: [] });
    name.value = '';
  };
  const add = make('button', { class: 'square', 'aria-label': 'Add the collection' }, icon('plus'));
  const form = make('form', { class: 'new-collection', hidden: !may('write'), onsubmit }, name, add);
  onRights(() => (form.hidden = !may('write')), signal);
  return form;
}

export async function watchCollections() {
  for (;;) {
    const problem = document.hidden ? undefined : await load().catch((error) => error);
    if (isRefusal(problem)) refuse(problem.message); // the health tells of other problems
    await rest(isRefusal(problem) ? REFUSED_MS : EVERY_MS);
  }
}
