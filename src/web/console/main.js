// Puts the page together: one view at a time, as the URL says, and over it at most one document.

import { showAccount } from './frame/account.js';
import { clusterId, watchCluster } from './shared/cluster.js';
import { ClusterView } from './cluster/cluster_view.js';
import { markCollection, newCollectionForm, watchCollections } from './shared/collections.js';
import { curl } from './shared/curl.js';
import { CurlLine } from './shared/curl_line.js';
import { ignoreRepeats } from './shared/dialog.js';
import { byId, fill } from './shared/dom.js';
import { showHealth, withHealth } from './frame/health_view.js';
import { preloadParts, waitForPart } from './frame/late_parts.js';
import { showNavigation, VIEWS } from './frame/navigation.js';
import { newTableButton } from './frame/with_dialogs.js';
import { forgetEveryCollection } from './grid/remembered.js';
import { here, onMove } from './shared/nodes.js';
import { tell } from './shared/notices.js';
import { keepUpWithMembers } from './shared/policy.js';
import { may, onRights, rights } from './shared/rights.js';
import { go, hashOf, route, viewOf } from './shared/route.js';
import { afterSignIn } from './shared/sign_in.js';
import { onForget, onToken } from './shared/token.js';
import { showKeptUndo } from './shared/undo_notice.js';

const REST_MS = 300; // after the first view

const main = byId('main');
const line = new CurlLine();
const clusterView = withHealth(new ClusterView().element);
/** @type {import('./grid/collection_view.js').CollectionView | undefined} */
let list;
/** The view that is shown, unless that is the cluster or a collection. @type {View | undefined} */
let panel;
/** The document over the list, and where it was opened.
 * @type {{editor: import('./editor/editor.js').Editor, collection: string, id?: string} | undefined} */
let opened;
let current = route();
/** What the window could read when its view was made; undefined before a node has told that.
 * @type {string | undefined} */
let readable;
let isOutdated = false; // the view may show what the window cannot read, or hide what it can

function showCurl() {
  const path = list ? list.path() : VIEWS[viewOf(current)].path;
  line.element.hidden = path === '';
  line.show(curl(here().url + path));
}

/** @param {string} name @param {typeof import('./documents.js')} parts */
function newList(name, { CollectionView, Editor, openExport, openImport }) {
  return new CollectionView(name, {
    create: () => edit(new Editor(name, undefined)),
    import: () => openImport(name),
    export: () => list && openExport(list.fields, list.exported()),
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
  isOutdated = false;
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
  const parts = viewOf(next) === 'cluster' ? undefined : await waitForPart(import('./documents.js'));
  if (!parts && viewOf(next) !== 'cluster') return undefined;
  if (id !== undefined) await afterSignIn(); // the editor would cover that dialog
  if (hashOf(route()) !== hashOf(next)) return undefined; // meanwhile the user has gone on
  current = next;
  if (isOutdated || !isShown(next)) turnTo(next, parts);
  list?.show(next);
  if (opened && !isAt(next, opened)) opened.editor.window.close();
  if (parts && list && id !== undefined && !opened) edit(new parts.Editor(list.name, id));
  markCollection();
  return showCurl();
}

/** A collection's view holds rows, names of parents, summaries and refusals. So it is made again if the window may read
 * other collections than before. Changes that are not saved stay. */
function followRights() {
  const before = readable;
  readable = may('read') ? (rights().collections?.join() ?? '*') : '';
  if (before === undefined || before === readable || !list) return;
  isOutdated = true;
  if (opened && !opened.editor.isDirty && !may('read', opened.collection)) opened.editor.window.close();
  show();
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
onForget(forgetEveryCollection);
onRights(showNavigation);
onRights(followRights);
keepUpWithMembers();
show();
watchCluster();
watchCollections();
showKeptUndo();
clusterId().then(() => setTimeout(preloadParts, REST_MS));
