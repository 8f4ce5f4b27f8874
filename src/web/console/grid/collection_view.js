// A collection: its actions, its tabs, and its documents with their filters, pages and live changes.

import { isOnParent } from '../relations/name_filters.js';
import { parentsChange } from '../relations/parent_fields.js';
import { renewNames } from '../relations/parent_names.js';
import { ActionBar } from './action_bar.js';
import { Advice } from './advice.js';
import { clusterId } from '../shared/cluster.js';
import { CollectionTabs } from './collection_tabs.js';
import { countOf, documents, listedSchema, onCounts } from '../shared/collections.js';
import { ColumnChooser } from './column_chooser.js';
import { listOf, TTL } from '../shared/columns.js';
import { conditionOf, fitted, pairOf, sentencesOf } from './conditions.js';
import { declarationsOf, onDeclarations } from '../shared/declarations.js';
import { button, fill, make, say, set } from '../shared/dom.js';
import { follow, publish } from '../shared/feed.js';
import { Fields, itemsOf, unquoted } from '../shared/fields.js';
import { Filters } from './filters.js';
import { iconButton } from '../shared/icons.js';
import { askRows, changedRow, count, filterFor, firstForFilter, inChosenOrder, ROWS, sortFor } from '../shared/list.js';
import { Menu } from '../shared/menu.js';
import { tell } from '../shared/notices.js';
import { withCurrentNames } from './old_names.js';
import { filtersOf, load, needsLookup } from './page_loading.js';
import { couldShow, showPages } from './pages.js';
import { Refresher } from './refresher.js';
import { PARAMETERS, remember, withRemembered } from './remembered.js';
import { isAboutField, isRefusal, messageOf, pathOf, pause, Problem } from '../shared/request.js';
import { may, onRights } from '../shared/rights.js';
import { conditionsOf, go, hashOf, queryText, rowsKey, sorted, valueOf, withValue } from '../shared/route.js';
import { hasJoin, isOnlyForLists, withoutMatch } from '../shared/search.js';
import { Selection } from './selection.js';
import { Summary } from './summary.js';
import { DocumentTable, NO_MATCH } from './table.js';
import { editTable, withDialogs } from '../frame/with_dialogs.js';
import { written } from '../shared/written.js';

const AGAIN_MS = 2000;
const CASELESS = 'Ignore case when sorting';
const CHANGED_FIELD = 'A field of the filters was renamed or removed. Check that they still find what you mean.';
const NO_NUMBER = 'No document matches. The search finds ids and text. For a number in another field, add a filter.';

/** The list follows no changes behind another tab, where filling a new field may change every document. An open
 * document needs them. @param {Route} route */
const isPaused = ({ query, id }) => valueOf(query, 'tab') !== undefined && id === undefined;

export class CollectionView {
  /** @param {string} name @param {Record<'create' | 'import' | 'export' | 'showCurl', () => void>} acts */
  constructor(name, acts) {
    this.name = name;
    this.acts = acts;
    this.closing = new AbortController();
    this.loading = new AbortController();
    /** @type {Page | undefined} */
    this.page = undefined;
    /** @type {number | undefined} */
    this.matches = undefined;
    /** The rowsKey() of that page. @type {string | undefined} */
    this.shown = undefined;
    this.unseen = 0;
    this.wasOpened = false;
    /** The revision of the schema that was last compared with the grid's. @type {number | undefined} */
    this.schemaRevision = listedSchema(name)?.revision;
    /** Changes of documents that may or may not match, by id. @type {Map<string, Change>} */
    this.unchecked = new Map();
    /** A parent has changed since the rows were last compared with the filters on names. */
    this.hasChangedParent = false;
    /** @type {Route} */
    this.route = { collection: name, query: [] };
    this.fields = new Fields(name);
    this.counter = new Refresher((signal) => this.recount(signal));
    this.renamer = new Refresher((signal) => this.renewParents(signal));

    const goTo = (/** @type {Pairs} */ query, isSmall = false) => go({ collection: name, query }, isSmall);
    this.filters = new Filters(this.fields, goTo);
    this.chooser = new ColumnChooser(this.fields, (list) => goTo(withValue(this.route.query, 'columns', list), true));
    this.selection = new Selection(() => this.showActions(), (action) => this.openChange(action, false));
    this.bar = new ActionBar(this.selection);
    this.advice = new Advice(name);
    this.summary = new Summary(this.fields, goTo);
    const inAddress = (/** @type {string} */ parameter) => valueOf(this.route.query, parameter);
    const sort = (/** @type {string | undefined} */ order, collation = inAddress('collation')) => {
      remember(name, 'sort', order);
      remember(name, 'collation', order && collation);
      goTo(sorted(this.route.query, order, collation));
    };
    const flipCase = () => sort(inAddress('sort'), inAddress('collation') ? '' : 'caseless');
    this.caseless = button('Aa', flipCase, { class: 'square toggle', title: CASELESS, 'aria-label': CASELESS });
    this.table = new DocumentTable(this.fields, this.selection, {
      sort,
      chooseColumns: (columns) => this.chooser.choose(listOf(columns)),
      hrefOf: (id) => hashOf({ ...this.route, id }),
    });

    // The keyboard reaches the links above the table without passing every row.
    this.pages = ['above', 'below'].map((side) =>
      make('nav', { class: 'pages', 'aria-label': `Pages, ${side}`, hidden: true }));
    this.filters.tools.append(this.caseless, this.summary.toggle, this.chooser.element, this.pages[0]);
    const region = { class: 'scroll', role: 'region', tabindex: 0, 'aria-label': 'The documents' };
    this.scroll = make('div', region, this.table.element);
    this.message = make('p', { class: 'empty' });
    this.firstSteps = make(
      'span',
      { class: 'actions' },
      iconButton('plus', 'Add a document', acts.create),
      iconButton('upload', 'Import a file', acts.import),
    );
    this.news = button('', () => this.reload(), { class: 'news', hidden: true });
    const above = [this.filters.element, this.advice.element, this.summary.element, this.bar.element];
    const list = make('div', { class: 'documents' }, ...above, this.scroll, this.message, this.news, this.pages[1]);
    this.tabs = new CollectionTabs(name, list);

    this.total = make('p', { class: 'total', role: 'status' });
    this.create = iconButton('plus', 'New', acts.create, { class: 'main' });
    this.edit = iconButton('table', 'Edit table', () => editTable(name), { class: 'edit-table' });
    this.menu = new Menu('More actions');
    this.actions = make('div', { class: 'actions' }, this.edit, this.create, this.menu.element);
    const head = make('header', {}, make('h1', { title: name }, name), this.total, this.actions);
    this.element = make('section', { class: 'collection', tabindex: -1 }, head, this.tabs.links, list, this.tabs.other);
    onCounts(() => this.showTotal(), this.closing.signal);
    onCounts(() => this.followSchema(), this.closing.signal);
    onDeclarations(() => isPaused(this.route) || this.reload(), this.closing.signal);
    onRights(() => this.showActions(), this.closing.signal);
    this.table.countDown(name, this.closing.signal);
  }

  close() {
    this.closing.abort();
    this.loading.abort();
    this.summary.loading.abort();
    this.tabs.close();
  }

  /** The page, if it is that of the address. */
  get loaded() {
    return this.shown === rowsKey(this.route.query) ? this.page : undefined;
  }

  /** The filters of the list, as they are sent. Until it is loaded, they are those of the address. */
  get conditions() {
    return conditionsOf(this.loaded?.query ?? this.route.query);
  }

  /** Only the loaded list tells how a search or a name is sent, so an action on its matches waits. A second click
   * replaces the first, and another list cancels it. @param {() => void} act */
  afterSearch(act) {
    if (!needsLookup(this.route.query) || (this.loaded && !this.loaded.found?.awaitsNames)) act();
    else this.waiting = { act, signal: this.loading.signal };
  }

  get fieldColumns() {
    return this.table.columns.filter((column) => column !== TTL);
  }

  /** @returns {ExportedView} */
  exported() {
    const { loaded, route: { query } } = this;
    // An export sorts only so many documents, so a large one is in the order of numeric ids only on request.
    const asked = valueOf(query, 'sort') ?? '';
    const sort = loaded?.order.isSmall ? sortFor(asked, loaded.order) : asked;
    const order = inChosenOrder([], sort, query);
    const areChosen = Boolean(valueOf(query, 'columns'));
    return { filters: this.conditions, order, columns: this.fieldColumns, areChosen };
  }

  /** Returns the request that lists what is shown, from /v1 on. The schema's tab has a curl line of its own. */
  path() {
    if (this.tabs.current) return this.tabs.current === 'indexes' ? '/v1/indexes' : '';
    const { query } = this.route;
    const { columns } = this.table;
    const list = this.loaded?.query;
    if (!list && query.some((pair) => isOnParent(conditionOf(pair), this.fields))) return '';
    let pairs = list ?? inChosenOrder(this.conditions, valueOf(query, 'sort') ?? '', query);
    pairs = withValue(pairs, 'offset', valueOf(query, 'offset'));
    if (valueOf(query, 'columns')) pairs = withValue(pairs, 'fields', listOf(this.fieldColumns));
    return pathOf(this.name) + queryText(withValue(pairs, 'with', columns.includes(TTL) ? 'expires_in' : ''));
  }

  /** @param {Route} route */
  show(route) {
    // Remembered choices go into the address, so that it shows the same to others. The order is added only when the
    // collection is opened, so that Back and a shared link lead to the rows that they had.
    const parameters = !this.wasOpened && route.query.length === 0 ? PARAMETERS : ['columns'];
    const query = parameters.reduce((pairs, name) => withRemembered(this.name, pairs, name), route.query);
    this.wasOpened = true;
    if (query !== route.query) {
      go({ ...route, query }, true);
      return;
    }
    const before = this.route.query;
    const wasPaused = isPaused(this.route);
    this.route = route;
    if (queryText(conditionsOf(before)) !== queryText(conditionsOf(route.query))) {
      this.matches = undefined;
      this.selection.reset();
    }
    this.tabs.show(route.query);
    this.showTotal();
    this.filters.show(route.query);
    this.showTools();
    if (wasPaused) this.summary.refresh();
    if (isPaused(route)) this.loading.abort();
    else if (wasPaused || !this.page || rowsKey(route.query) !== rowsKey(before)) this.reload();
    else if (queryText(route.query) !== queryText(before) && this.shown === rowsKey(before)) this.showTable();
  }

  async reload() {
    this.loading.abort();
    this.loading = new AbortController();
    this.unchecked.clear();
    const { signal } = this.loading;
    const { query } = this.route;
    set(this.scroll, { 'aria-busy': true });
    this.showTotal();
    try {
      const declaring = this.loadDeclarations(signal);
      const loading = load(this.fields, query, declaring, signal, (early) => this.showEarly(early));
      const page = await loading.finally(() => declaring);
      signal.throwIfAborted();
      this.showPage(page);
      if (this.waiting?.signal === signal) this.waiting.act();
      this.advice.showCost(page.query, page.cost, signal);
      if (page.total === undefined) this.counter.request(signal);
      this.fitFilters(signal);
      this.followParents(page.revision, signal);
      const since = `${await clusterId()}-${page.revision}`;
      await follow(this.feedQuery(page), since, signal, (change) => this.take(change));
    } catch (error) {
      if (signal.aborted) return;
      // The old rows stay, and the foot of the page says how old they are. They go if the token has ended, or if a
      // new schema refuses the list.
      if (isRefusal(error) || isAboutField(error)) this.page = this.shown = undefined;
      if (this.shown !== rowsKey(query)) this.say(messageOf(error), this.remedyFor(error));
      if (error instanceof Problem && error.status > 0 && error.status < 500) return;
      await pause(AGAIN_MS);
      if (!signal.aborted) this.reload();
    }
  }

  /** @param {number} revision as of which the names are known @param {AbortSignal} signal */
  async followParents(revision, signal) {
    if (await parentsChange(this.fields, this.fields.referencePaths(), revision, signal)) this.renamer.request(signal);
  }

  /** Shows the parents' current names. If the list is sorted by them, it also shows their new order.
   * @param {AbortSignal} signal */
  async renewParents(signal) {
    const { query, offset, rows } = /** @type {Page} */ (this.page);
    const isByNames = valueOf(query, 'join') !== undefined;
    /** @type {Pairs} */
    const list = isByNames ? [...query, ['offset', String(offset)], ['limit', String(ROWS)]] : [['limit', '1']];
    const request = askRows(this.name, [...list, ['fields', 'id'], ['count', 'false']], { signal, isQuiet: true });
    const now = await request.catch(() => undefined);
    if (signal.aborted) return;
    if (!now) {
      this.renamer.request(signal);
      return;
    }

    renewNames();
    this.followParents(now.revision, signal);
    if (!isByNames || (now.rows.length === rows.length && now.rows.every(({ id }, n) => id === rows[n].id))) return;
    // No row moves while the user chooses among them.
    if (this.selection.chosen.size === 0) this.reload();
    else if (this.unseen === 0) this.countUnseen();
  }

  /** A list by parents depends on the parents too. The feed would apply its filters to those, so it gets none.
   * @param {Page} page @returns {Pairs} */
  feedQuery(page) {
    if (!hasJoin(page.query)) return [['collection', this.name], ...withoutMatch(conditionsOf(page.query))];
    return [['collection', [...new Set([this.name, ...this.namedParents()])].join()]];
  }

  /** Returns the collections of the parents that decide which documents the loaded list has. */
  namedParents() {
    const { found } = this.loaded ?? {};
    const searched = found?.kind === 'union' ? found.byName.map(({ condition }) => condition) : [];
    const { fields } = this;
    const conditions = [...this.route.query.map(conditionOf).filter((one) => isOnParent(one, fields)), ...searched];
    return conditions.flatMap(({ path }) => fields.parentOf(path) ?? fields.throughReference(path)?.parent ?? []);
  }

  /** The list works without the declarations, so a failure returns undefined. @param {AbortSignal} signal */
  askDeclarations(signal) {
    return declarationsOf(this.name, { signal, isQuiet: true, isOptional: true }).catch(() => {
      this.schemaRevision = undefined; // followSchema() asks again
      return undefined;
    });
  }

  /** @param {AbortSignal} signal */
  async loadDeclarations(signal) {
    const declared = await this.askDeclarations(signal);
    if (!declared || signal.aborted) return;
    this.fields.declare(declared);
    const query = withCurrentNames(this.route.query, declared.newNames);
    if (queryText(query) !== queryText(this.route.query)) go({ ...this.route, query }, true);
  }

  /** Loads the list again if somebody else has changed the schema. */
  async followSchema() {
    const revision = listedSchema(this.name)?.revision;
    const { signal } = this.loading;
    if (revision === this.schemaRevision || signal.aborted || this.scroll.ariaBusy) return;
    this.schemaRevision = revision;
    const declared = await this.askDeclarations(signal);
    if (!declared || signal.aborted) return;
    const { text, isTable } = this.fields.declared ?? {};
    if (declared.text !== text || declared.isTable !== isTable || this.scroll.hidden) this.reload();
  }

  /** A refused order hides the headings that could change it. @param {unknown} error */
  remedyFor(error) {
    if (!isAboutField(error) || !valueOf(this.route.query, 'sort')) return undefined;
    return make('span', { class: 'actions' }, button('Reset the order', () => this.table.acts.sort('')));
  }

  /** An address with tags:eq=bug finds nothing if tags is an array. Corrects it. @param {AbortSignal} signal */
  async fitFilters(signal) {
    const { query } = this.route;
    const fit = async (/** @type {Pair} */ pair) =>
      /:(eq|in|ne)(:or)?$/.test(pair[0]) ? pairOf(await fitted(conditionOf(pair), this.fields)) : pair;
    const better = await Promise.all(query.map(fit));
    if (!signal.aborted && queryText(better) !== queryText(query)) go({ ...this.route, query: better }, true);
  }

  /** Shows a text in place of the table. @param {string} text @param {Child} [offer] */
  say(text, offer) {
    fill(this.message, text, offer);
    this.message.hidden = text === '';
    this.scroll.hidden = text !== '';
    set(this.scroll, { 'aria-busy': undefined });
    if (this.shown !== rowsKey(this.route.query)) {
      this.advice.say('');
      this.filters.showFound();
      this.summary.element.hidden = true;
    }
    this.showTotal();
  }

  /** Shows a search without its matches by name, unless those are on the screen already. @param {Page} page */
  showEarly(page) {
    const { kind, search } = this.page?.found ?? {};
    if (kind !== 'union' || search !== page.found?.search) this.showPage({ ...page, total: undefined });
  }

  /** @param {Page} page */
  showPage(page) {
    const { query } = this.route;
    // Rows of the former list may have been chosen while this one was loading. Names only add rows to a search.
    const isSame = queryText(conditionsOf(this.page?.query ?? [])) === queryText(conditionsOf(page.query));
    if (!isSame && !this.loaded?.found?.awaitsNames) this.selection.reset();
    if (this.shown !== rowsKey(query)) this.scroll.scrollTop = 0;
    this.page = page;
    this.shown = rowsKey(query);
    this.matches = page.total;
    this.unseen = 0;
    this.news.hidden = true;
    this.fields.learn(page.rows);
    this.filters.show(query);
    this.filters.showFound(page);
    this.showTools();
    this.showTable(page);
    this.advice.showOrder(page);
    if (page.rows.length > 0) this.say('');
    else this.explainEmpty(page);
    if (this.fields.declared?.columns.length) this.scroll.hidden = false; // the headings show what a document needs
  }

  /** @param {Page} page without rows */
  explainEmpty(page) {
    const { query } = this.route;
    if (page.found?.awaitsNames) this.say('No match so far.');
    else if (page.offset > 0) this.say('This page of the list has no documents any more.');
    else if (page.found?.kind !== 'id' && /^[-\d.,\s]+$/.test(valueOf(query, 'q') ?? '')) this.say(NO_NUMBER);
    else if (this.conditions.length > 0) this.say('No document matches the filters.');
    else if (this.fields.declared?.isTable) this.say('This table has no documents yet.', this.firstSteps);
    else this.say('This collection has no documents.', this.firstSteps);
  }

  /** @param {Page} [page] without it, the table keeps its rows */
  showTable(page) {
    const { query } = this.route;
    this.table.show(page, query);
    this.chooser.show(this.table.columns, valueOf(query, 'columns') !== undefined);
    this.summary.show(query, this.conditions);
    if (this.page) for (const links of this.pages) showPages(links, this.page, this.route);
    this.acts.showCurl();
  }

  /** Hides the tools that would do nothing. One that is switched on stays, so that it can be switched off. */
  showTools() {
    const { page, route: { query } } = this;
    const paths = itemsOf(valueOf(query, 'sort')?.replace(/(^|,)-/g, '$1') ?? '').map(unquoted);
    const isText = (/** @type {string} */ path) =>
      this.fields.has(path, 'string') || !this.fields.known.get(path)?.kinds.size;
    const sortsText = paths.some(isText) || valueOf(this.loaded?.query ?? [], 'join') !== undefined;
    const isCaseless = paths.length > 0 && Boolean(valueOf(query, 'collation'));
    set(this.caseless, { hidden: !sortsText && !isCaseless, 'aria-pressed': String(isCaseless) });
    const isEmpty = this.shown === rowsKey(query) && page?.rows.length === 0 && page.offset === 0;
    this.filters.element.hidden = isEmpty && this.conditions.length === 0 && valueOf(query, 'group') === undefined;
  }

  showTotal() {
    const all = countOf(this.name);
    const matches = this.matches === undefined ? '…' : written(this.matches);
    const isFiltered = this.conditions.length > 0 && !this.tabs.current;
    if (all !== undefined) say(this.total, isFiltered ? `${matches} of ${documents(all)}` : documents(all));
    else say(this.total, this.matches === undefined || this.tabs.current ? '' : documents(this.matches));
    this.showActions();
    this.summary.showLine(); // the console may have moved to another node
  }

  showActions() {
    const mayWrite = may('write', this.name);
    const isFiltered = this.conditions.length > 0;
    const total = isFiltered ? this.matches : countOf(this.name) || this.matches;
    const canChange = mayWrite && this.page !== undefined && this.message.hidden && total !== 0;
    this.actions.hidden = this.tabs.current !== ''; // they depend on filters that other tabs do not show
    this.create.hidden = this.firstSteps.hidden = this.advice.offer.hidden = !mayWrite;
    this.edit.hidden = !mayWrite || !this.fields.declared?.isTable;
    this.table.element.classList.toggle('choosable', mayWrite);
    this.bar.show(canChange);
    this.showMenu(total, canChange);
  }

  /** @param {number | undefined} total of the documents that match @param {boolean} canChange */
  showMenu(total, canChange) {
    const mayWrite = may('write', this.name);
    const isFiltered = this.conditions.length > 0;
    // While rows are chosen, "all" could be taken for all chosen rows.
    const offersAll = canChange && this.selection.chosen.size === 0;
    const all = `all ${total === undefined ? 'matches' : written(total)}`;
    const exportAll = () => this.afterSearch(this.acts.export);
    const changeAll = () => this.afterSearch(() => this.openChange('change', true));
    const deleteAll = () => this.afterSearch(() => this.openChange('delete', true));
    this.menu.show([
      mayWrite && { key: 'import', icon: 'upload', text: 'Import', act: this.acts.import },
      may('read', this.name) && { key: 'export', icon: 'download', text: 'Export', act: exportAll },
      offersAll && { key: 'change', icon: 'edit', text: `Change ${all}`, act: changeAll },
      offersAll && isFiltered &&
        { key: 'delete', icon: 'trash', text: `Delete ${all}`, act: deleteAll, isDanger: true },
      // With a filter, these would also take the documents that are not shown.
      ...(mayWrite && !isFiltered ? this.itemsForWhole() : []),
    ]);
  }

  /** @returns {import('../shared/menu.js').MenuItem[]} */
  itemsForWhole() {
    const noun = listedSchema(this.name)?.table ? 'table' : 'collection';
    const drop = () => withDialogs(({ openDrop }) => openDrop(this.name, countOf(this.name)));
    const remove = () => withDialogs(({ RemovalDialog }) => new RemovalDialog(this.name));
    return [
      { key: 'drop', icon: 'erase', text: `Empty ${noun}`, act: drop, isDanger: true },
      { key: 'remove', icon: 'trash', text: `Delete ${noun}`, act: remove, isDanger: true },
    ];
  }

  /** @param {'change' | 'delete'} action @param {boolean} isForAll */
  openChange(action, isForAll) {
    const rows = [...this.selection.chosen.values()];
    const clauses = sentencesOf(this.route.query, this.loaded, this.fields);
    const selected = isForAll ? { filters: this.conditions, clauses } : { rows };
    const target = { ...selected, fieldsSince: this.page?.revision };
    withDialogs(({ ChangeDialog }) => new ChangeDialog(this.fields, action, target, {
      begin: () => isForAll && this.loading.abort(), // a million change events would keep the page busy
      end: (skipped, rest) => {
        if (this.closing.signal.aborted) return;
        this.selection.reset(skipped, rest);
        // The button that had the focus is gone, or goes with the rows.
        this.element.focus({ preventScroll: true });
        this.summary.reload();
        this.reload();
      },
    }));
  }

  /** @param {Change} change @returns {boolean} false if the list is loaded again */
  take(change) {
    const { id = '', collection = this.name } = change;
    const isOwn = collection === this.name;
    if (isOwn) publish(change);
    this.summary.outdate();
    if (change.dropped) this.selection.reset();
    if (change.refusal === 'schema_replaced') tell(CHANGED_FIELD);
    if (change.reset || change.dropped) {
      this.reload();
      return false;
    }
    const { signal } = this.loading;
    this.hasChangedParent ||= this.namedParents().includes(collection);
    if (isOwn) this.takeOwn(id, change);
    if (this.conditions.length > 0 || change.deleted) this.counter.request(signal);
    return !signal.aborted;
  }

  /** @param {string} id @param {Change} change of a document of this collection */
  takeOwn(id, change) {
    this.unchecked.delete(id);
    if (!change.document || !isOnlyForLists(this.conditions)) this.showChange(change);
    else if (this.unchecked.size < ROWS || this.table.shown.has(id)) this.unchecked.set(id, change);
    else this.countUnseen();
  }

  /** @param {Change} change */
  showChange(change) {
    if (change.document && this.page?.rows.length === 0) this.reload();
    else if (!this.table.take(change) && this.page && couldShow(this.page, change.id ?? '')) this.countUnseen();
  }

  countUnseen(changes = 1) {
    this.unseen += changes;
    say(this.news, `Show ${written(this.unseen)} more ${this.unseen === 1 ? 'change' : 'changes'}`);
    this.news.hidden = false;
  }

  /** Returns the ids of the rows that match now. @param {Row[]} rows @param {AbortSignal} signal */
  async matchingIds(rows, signal) {
    const { name, conditions } = this;
    const request = { signal, isQuiet: true };
    const ids = new Set();
    for (const rest = [...rows]; rest.length > 0; ) {
      const asked = rest.splice(0, firstForFilter(rest).length);
      const answer = await askRows(name, [...conditions, filterFor(asked), ['fields', 'id']], request);
      for (const { id } of answer.rows) ids.add(id);
    }
    return ids;
  }

  /** /v1/changes refuses `match` and `$has`, so a list tells which of the changed documents match.
   * @param {AbortSignal} signal */
  async checkMatches(signal) {
    const asked = Array.from(this.unchecked.values(), changedRow);
    const matching = await this.matchingIds(asked, signal);
    for (const { id, revision } of asked) {
      const change = this.unchecked.get(id);
      if (change?.revision !== revision) continue; // it has changed again, or the list is another one
      this.unchecked.delete(id);
      this.showChange(matching.has(id) ? change : { id, revision, left: true });
    }
  }

  /** Strikes the rows that a parent's new name has taken out of the list, and tells of those that it has brought in.
   * @param {number} total of the matches @param {AbortSignal} signal */
  async checkParents(total, signal) {
    this.hasChangedParent = false;
    const rows = this.table.presentRows();
    const struck = this.table.struckRows();
    const matching = await this.matchingIds([...rows, ...struck], signal);
    signal.throwIfAborted();
    const lost = rows.filter(({ id }) => !matching.has(id));
    for (const { id } of lost) this.table.strike(id, NO_MATCH);

    // The total stays the same if a row comes back while another one leaves by its own change.
    const returned = struck.filter(({ id }) => matching.has(id));
    const expected = (this.table.isAll ? rows.length : (this.matches ?? total)) - lost.length;
    const added = Math.max(total - expected, returned.length);
    if (added > 0 && rows.length === 0) this.reload();
    else if (added > 0 && this.unseen === 0) this.countUnseen(added);
  }

  /** A union names the matches in the text by their ids, so it cannot notice by itself that they have changed.
   * @param {AbortSignal} signal */
  async isUnionOutdated(signal) {
    if (this.loaded?.found?.kind !== 'union') return false;
    const { filters } = await filtersOf(this.fields, this.route.query, signal);
    signal.throwIfAborted();
    return queryText(filters) !== queryText(this.conditions);
  }

  /** @param {AbortSignal} signal */
  async recount(signal) {
    if (await this.isUnionOutdated(signal)) {
      this.reload();
      return;
    }
    await this.checkMatches(signal);
    const { total, cost } = await count(this.name, this.conditions, { signal, isQuiet: true });
    if (this.hasChangedParent) await this.checkParents(total, signal);
    this.matches = total;
    this.showTotal();
    if (this.page) this.advice.showCost(this.page.query, cost, signal);
  }
}
