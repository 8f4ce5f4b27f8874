// Puts the page together: one view at a time, as the URL says, and over it at most one document.

import { showAccount } from './frame/account.js';
import { clusterId, watchCluster } from './shared/cluster.js';
import { ClusterView } from './cluster/cluster_view.js';
import { countOf, markCollection, newCollectionForm, watchCollections } from './shared/collections.js';
import { curl } from './shared/curl.js';
import { CurlLine } from './shared/curl_line.js';
import { ignoreRepeats } from './shared/dialog.js';
import { byId, fill } from './shared/dom.js';
import { showHealth, withHealth } from './frame/health_view.js';
import { showNavigation, VIEWS } from './frame/navigation.js';
import { newTableButton } from './frame/with_dialogs.js';
import { here, onMove } from './shared/nodes.js';
import { hush, tell } from './shared/notices.js';
import { keepUpWithMembers } from './shared/policy.js';
import { pause } from './shared/request.js';
import { onRights } from './shared/rights.js';
import { go, hashOf, route, viewOf } from './shared/route.js';
import { afterSignIn } from './shared/sign_in.js';
import { onToken } from './shared/token.js';
import { showKeptUndo } from './shared/undo_notice.js';

const REST_MS = 300; // after the first view
const PATIENCE_MS = 2500;
const AGAIN_MS = 1000;

const main = byId('main');
const line = new CurlLine();
const clusterView = withHealth(new ClusterView().element);
/** @type {Promise<typeof import('./documents.js')> | undefined} */
let loading;
/** @type {import('./grid/collection_view.js').CollectionView | undefined} */
let list;
/** The view that is shown, unless that is the cluster or a collection. @type {View | undefined} */
let panel;
/** The document over the list, and where it was opened.
 * @type {{editor: import('./editor/editor.js').Editor, collection: string, id?: string} | undefined} */
let opened;
let current = route();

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
  const path = list ? list.path() : VIEWS[viewOf(current)].path;
  line.element.hidden = path === '';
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

/** @param {import('./editor/editor.js').Editor} editor */
function edit(editor) {
  const { collection, id } = editor;
  opened = { editor, collection, id };
  editor.onOpen = edit;
  editor.window.closing.signal.addEventListener('abort', () => {
    opened = undefined;
    const now = route();
    if (id !== undefined && isAt(now, { collection, id })) go({ ...now, id: undefined });
  });
}

/** Whether both are about the same document. @param {Route} one
 * @param {Pick<Route, 'collection' | 'id'>} other */
const isAt = (one, other) => one.collection === other.collection && one.id === other.id;

/** @param {Route} next @param {typeof import('./documents.js') | undefined} parts */
function turnTo(next, parts) {
  const view = viewOf(next);
  (list ?? panel)?.close();
  list = parts && next.collection !== undefined ? newList(next.collection, parts) : undefined;
  panel = parts && !list && view !== 'cluster' ? new parts.PANELS[view]() : undefined;
  fill(main, (list ?? panel)?.element ?? clusterView);
  scrollTo(0, 0);
  document.body.dataset.view = view;
  document.title = `${next.collection ?? VIEWS[view].title} · Coracle`;
}

/** @param {Route} next */
const isShown = (next) => document.body.dataset.view === viewOf(next) && list?.name === next.collection;

async function show() {
  const next = route();
  const { id } = next;
  if (opened?.editor.isDirty && !isAt(next, opened)) {
    go(current); // first the user says what becomes of the changes
    return opened.editor.window.leave();
  }
  showNavigation();
  const parts = viewOf(next) === 'cluster' ? undefined : await documentsFor(next);
  if (id !== undefined) await afterSignIn(); // the editor would cover that dialog
  if (hashOf(route()) !== hashOf(next)) return undefined; // meanwhile the user has gone on
  current = next;
  if (!isShown(next)) turnTo(next, parts);
  list?.show(next);
  if (opened && !isAt(next, opened)) opened.editor.window.close();
  if (parts && list && id !== undefined && !opened) edit(new parts.Editor(list.name, id));
  markCollection();
  return showCurl();
}

byId('collection-list').append(newTableButton(), newCollectionForm());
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
onRights(showNavigation);
keepUpWithMembers();
show();
watchCluster();
watchCollections();
showKeptUndo();
clusterId().then(() => setTimeout(documents, REST_MS));
