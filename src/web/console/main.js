// Puts the page together: one view at a time, as the URL says, and over it at most one document.

import { showAccount } from './account.js';
import { clusterId, watchCluster } from './cluster.js';
import { ClusterView } from './cluster_view.js';
import { countOf, markCollection, watchCollections } from './collections.js';
import { curl } from './curl.js';
import { CurlLine } from './curl_line.js';
import { ignoreRepeats } from './dialog.js';
import { byId, fill } from './dom.js';
import { headHealth, showHealth } from './health_line.js';
import { here, onMove } from './nodes.js';
import { hush, tell } from './notices.js';
import { keepUpWithMembers } from './policy.js';
import { pause } from './request.js';
import { go, hashOf, route } from './route.js';
import { afterSignIn } from './sign_in.js';
import { onToken } from './token.js';

const REST_MS = 300; // after the first view
const PATIENCE_MS = 2500;
const AGAIN_MS = 1000;
/** @typedef {{hash: string, title: string, path: string, type: 'TokensView' | 'ActivityView'}} Panel */
/** The views beside those of the cluster and of a collection. @type {Panel[]} */
const PANELS = [
  { hash: '#/tokens', title: 'Tokens', path: '/v1/tokens', type: 'TokensView' },
  { hash: '#/activity', title: 'Activity', path: '/v1/activity', type: 'ActivityView' },
];

const main = byId('main');
const line = new CurlLine();
const clusterView = new ClusterView(async () => (await documentsFor(route()))?.openBackup());
/** @type {Promise<typeof import('./documents.js')> | undefined} */
let loading;
/** @type {import('./collection_view.js').CollectionView | undefined} */
let list;
/** @type {Panel & {view: {element: HTMLElement, close(): void}} | undefined} */
let panel;
/** The document over the list, and where it was opened.
 * @type {{editor: import('./editor.js').Editor, collection: string, id?: string} | undefined} */
let opened;
let current = route();

const wantedPanel = () => PANELS.find(({ hash }) => hash === location.hash);

/** Gets the rest of the page: before anybody needs it, since the node that has it may die. */
function documents() {
  loading ??= import('./documents.js');
  loading.catch(() => (loading = undefined));
  return loading;
}

/** Waits for the rest of the page, which only the node that served it has. @param {Route} view
 * @returns {Promise<typeof import('./documents.js') | undefined>} undefined: the user has gone on */
async function documentsFor(view) {
  for (let turn = 1; hashOf(route()) === hashOf(view); turn++) {
    const parts = await Promise.race([documents(), pause(PATIENCE_MS)]).catch(() => undefined);
    if (parts) {
      if (turn > 1) hush();
      return parts;
    }
    const open = () => location.assign(`${here().url}/${location.hash}`);
    if (turn === 1)
      tell('Cannot load this view: the node that served the console does not answer.', 'Use another node', open);
    await pause(AGAIN_MS);
  }
  return undefined;
}

function showCurl() {
  const path = list?.path() ?? panel?.path ?? '/v1/cluster';
  line.show(curl(here().url + path));
}

/** @param {string} name @param {typeof import('./documents.js')} parts */
function newList(name, { CollectionView, Editor, openDrop, openExport, openImport }) {
  return new CollectionView(name, {
    create: () => edit(new Editor(name, undefined)),
    import: () => openImport(name),
    export: () => list && openExport(name, list.exported()),
    drop: () => openDrop(name, countOf(name)),
    showCurl,
  });
}

/** @param {import('./editor.js').Editor} editor */
function edit(editor) {
  const { collection, id } = editor;
  opened = { editor, collection, id };
  editor.onDuplicate = edit;
  editor.window.closing.signal.addEventListener('abort', () => {
    opened = undefined;
    const now = route();
    if (id !== undefined && isAt(now, { collection, id })) go({ ...now, id: undefined });
  });
}

/** Whether both are about the same document. @param {Route} one
 * @param {Pick<Route, 'collection' | 'id'>} other */
const isAt = (one, other) => one.collection === other.collection && one.id === other.id;

/** @param {typeof import('./documents.js') | undefined} parts */
function openPanel(parts) {
  const wanted = wantedPanel();
  panel?.view.close();
  panel = parts && wanted && { ...wanted, view: new parts[wanted.type]() };
}

/** @param {string | undefined} collection @param {typeof import('./documents.js') | undefined} parts */
function turnTo(collection, parts) {
  list?.close();
  list = parts && collection !== undefined ? newList(collection, parts) : undefined;
  openPanel(parts);
  const detail = list ?? panel?.view;
  fill(main, (detail ?? clusterView).element);
  document.body.dataset.view = detail ? 'detail' : 'cluster';
  headHealth(!detail);
  document.title = detail ? `${collection ?? panel?.title} · Coracle` : 'Coracle';
}

/** @param {string | undefined} collection */
const isShown = (collection) =>
  main.hasChildNodes() && list?.name === collection && panel?.hash === wantedPanel()?.hash;

async function show() {
  const next = route();
  const { collection, id } = next;
  if (opened?.editor.isDirty && !isAt(next, opened)) {
    go(current); // first the user says what becomes of the changes
    return opened.editor.window.leave();
  }
  const parts = collection === undefined && !wantedPanel() ? undefined : await documentsFor(next);
  if (id !== undefined) await afterSignIn(); // the editor would cover that dialog
  if (hashOf(route()) !== hashOf(next)) return undefined; // meanwhile the user has gone on
  current = next;
  if (!isShown(collection)) turnTo(collection, parts);
  list?.show(next);
  if (opened && !isAt(next, opened)) opened.editor.window.close();
  if (parts && list && id !== undefined && !opened) edit(new parts.Editor(list.name, id));
  markCollection();
  return showCurl();
}

byId('curl').append(line.element);
byId('skip').addEventListener('click', (event) => {
  event.preventDefault();
  main.focus();
});
ignoreRepeats();
showHealth();
showAccount();
onMove((lost) => {
  tell(`Node ${lost} does not answer any more. The console now uses node ${here().name}.`);
  showCurl();
});
addEventListener('hashchange', show);
onToken(show);
keepUpWithMembers();
show();
watchCluster();
watchCollections();
clusterId().then(() => setTimeout(documents, REST_MS));
