// The summary of a list: counts and sums by a field, or by day. The address says which, as `group`, `sum`, `times`
// and `distinct`.

import { mayRead } from '../relations/names.js';
import { learnParents, parentsChange } from '../relations/parent_fields.js';
import { tableOf, timelineOf } from './chart.js';
import { curl } from '../shared/curl.js';
import { CurlLine } from '../shared/curl_line.js';
import { fill, make, renew, say, set } from '../shared/dom.js';
import { itemOf, labelOf } from '../shared/fields.js';
import { filtersFor, groupingOf, groupItem, groupsQuery, loadGroups, loadTotal, TOTALS, withNames } from './groups.js';
import { iconButton } from '../shared/icons.js';
import { here } from '../shared/nodes.js';
import { Refresher } from './refresher.js';
import { messageOf, pathOf, Problem } from '../shared/request.js';
import { conditionsOf, queryText, withValue } from '../shared/route.js';
import { written } from '../shared/written.js';

const DAY = 10; // characters of an ISO 8601 time
const PERIODS = new Map([[DAY, 'day'], [7, 'month']]);
const FEW_VALUES_MAX = 12;

/** @param {HTMLSelectElement} select @param {Map<string, string>} options texts by value @param {string} chosen */
function offer(select, options, chosen) {
  if (!options.has(chosen)) options.set(chosen, chosen);
  fill(select, ...Array.from(options, ([value, text]) => make('option', { value, selected: value === chosen }, text)));
}

/** @param {HTMLSelectElement} select @param {string[]} paths @param {string | undefined} chosen */
function offerFields(select, paths, chosen, none = 'nothing') {
  const options = new Map([['', none]]);
  for (const path of paths) options.set(itemOf(path), labelOf(path));
  offer(select, options, chosen ? itemOf(chosen) : '');
}

export class Summary {
  /** @param {import('../shared/fields.js').Fields} fields @param {(query: Pairs, isSmall: boolean) => void} onQuery */
  constructor(fields, onQuery) {
    this.fields = fields;
    this.onQuery = onQuery;
    /** As in the address. @type {Pairs} */
    this.query = [];
    /** The filters of the list. @type {Pairs} */
    this.filters = [];
    /** The query of the groups that are shown or loading, and the response that is shown. */
    this.asked = this.drawn = '';
    /** The schema and references for which they were requested. */
    this.declared = '';
    /** The same for the parents' fields. @type {string | undefined} */
    this.declaredForParents = undefined;
    this.loading = new AbortController();
    /** Ends the wait for a change of the parents. */
    this.following = new AbortController();
    this.refresher = new Refresher((signal) => this.load(signal));
    const choose = () =>
      this.go(this.by.value, [this.sum.value, this.sum.value && this.times.value, this.distinct.value]);
    const choice = (/** @type {string} */ name) => make('select', { id: `summary-${name}`, onchange: choose });
    this.by = choice('by');
    this.sum = choice('sum');
    this.times = choice('times');
    this.distinct = choice('distinct');
    this.state = make('p', { role: 'status' });
    this.outdated = make('p', { hidden: true }, 'Documents have changed since.');
    this.table = make('div', { class: 'scroll', role: 'region', tabindex: 0, 'aria-label': 'The groups' });
    this.timeline = make('div');
    this.charts = make('div', { class: 'charts', hidden: true }, this.timeline, this.table);
    this.line = new CurlLine('The summary with curl');
    const toggle = () => this.go(groupingOf(this.query) ? '' : this.likelyGroup(), []);
    this.toggle = iconButton('chart', 'Summary', toggle, { class: 'toggle', 'aria-expanded': 'false' });
    const labelled = (/** @type {string} */ text, /** @type {HTMLElement} */ select) =>
      make('div', {}, make('label', { for: select.id }, text), select);
    this.factor = labelled('times', this.times);
    const totals = [labelled('Sum of', this.sum), this.factor, labelled('Count distinct', this.distinct)];
    const choices = [labelled('Group by', this.by), ...totals];
    const head = make('div', { class: 'actions' }, ...choices, this.state, this.outdated);
    const about = { class: 'card summary', 'aria-label': 'Summary', hidden: true };
    this.element = make('section', about, head, this.charts, this.line.element);
  }

  /** @param {string} group @param {string[]} totals the values of TOTALS */
  go(group, totals) {
    const grouped = withValue(this.query, 'group', group);
    this.onQuery(TOTALS.reduce((query, name, n) => withValue(query, name, totals[n]), grouped), true);
  }

  /** Returns a field with few values, or else the days of a date. */
  likelyGroup() {
    const { fields } = this;
    const paths = fields.plainPaths().filter((path) => !fields.has(path, 'object'));
    const size = (/** @type {string} */ path) => fields.known.get(path)?.values.size ?? 0;
    const few = paths.filter((path) => size(path) > 1 && size(path) <= FEW_VALUES_MAX);
    few.sort((a, b) => size(a) - size(b));
    const choice = few.find((one) => fields.known.get(one)?.rules?.choices);
    const path = choice ?? few[0] ?? paths.find((one) => fields.has(one, 'date')) ?? paths[0] ?? 'id';
    return groupItem(path, fields.has(path, 'date') ? DAY : 0);
  }

  /** @param {Grouping} grouping */
  showChoices(grouping) {
    const { fields } = this;
    const own = [...fields.known.keys()].filter((path) => path !== 'id' && !fields.hasOnly(path, 'object'));
    const paths = [...own, ...fields.parentPaths()];
    const groups = new Map();
    for (const path of paths) {
      if (!fields.hasOnly(path, 'date')) groups.set(groupItem(path, 0), labelOf(path));
      if (!fields.has(path, 'date')) continue;
      for (const [n, unit] of PERIODS) groups.set(groupItem(path, n), `${labelOf(path)}, by ${unit}`);
    }
    offer(this.by, groups, groupItem(grouping.path, grouping.characters));

    // A sum of a parent's field alone would count that parent once for each child.
    const isAmount = (/** @type {string} */ path) => fields.has(path, 'number') && fields.parentOf(path) === undefined;
    offerFields(this.sum, own.filter(isAmount), grouping.sum);
    offerFields(this.times, [...fields.plainPaths(), ...fields.parentPaths()].filter(isAmount), grouping.times, '1');
    offerFields(this.distinct, paths, grouping.distinct);
    this.factor.hidden = !grouping.sum;
  }

  /** Adds the parents' fields to the choices, once they are known. */
  async loadParentChoices() {
    if (this.declaredForParents === this.declared || this.fields.referencePaths().length === 0) return;
    this.declaredForParents = this.declared;
    await learnParents(this.fields);
    const grouping = groupingOf(this.query);
    if (grouping) this.showChoices(grouping);
  }

  /** @param {Pairs} query as in the address @param {Pairs} filters */
  show(query, filters) {
    const grouping = groupingOf(query);
    const asked = grouping ? queryText(groupsQuery(this.fields, filters, grouping)) : '';
    this.filters = filters;
    this.query = query;
    this.element.hidden = !grouping;
    set(this.toggle, { 'aria-expanded': String(Boolean(grouping)) });
    const declared = JSON.stringify([this.fields.declared?.text, this.fields.declared?.references]);
    if (asked === this.asked && declared === this.declared) return;
    this.asked = asked;
    this.declared = declared;
    if (grouping) this.loadParentChoices();
    if (grouping) this.showChoices(grouping);
    else this.charts.hidden = true;
    say(this.state, 'Counting…');
    this.reload();
  }

  reload() {
    this.loading.abort();
    this.loading = new AbortController();
    this.drawn = '';
    set(this.charts, { 'aria-busy': true });
    this.refresh();
  }

  showLine() {
    this.line.show(this.asked && curl(here().url + pathOf(this.fields.collection) + this.asked));
  }

  /** Is called when a document has changed. A costly summary waits a while before it is computed again. */
  outdate() {
    this.outdated.hidden = false;
    this.refresh();
  }

  refresh() {
    if (this.asked) this.refresher.request(this.loading.signal);
  }

  /** @param {AbortSignal} signal */
  async load(signal) {
    const grouping = /** @type {Grouping} */ (groupingOf(this.query));
    this.showLine();
    this.outdated.hidden = true;
    this.following.abort();
    try {
      const [{ groups, total, revision }, all] = await Promise.all([
        this.loadNamed(grouping, signal),
        loadTotal(this.fields, this.filters, grouping, signal),
      ]);
      const part = `The ${groups.length} ${grouping.characters ? 'latest' : 'largest'} of ${written(total)} groups.`;
      const measure = grouping.sum ? 'sum' : grouping.distinct ? 'distinct values' : 'count';
      const hint = `The bars show the ${measure}. Click one to filter.`;
      say(this.state, groups.length === 0 ? '' : total > groups.length ? `${part} ${hint}` : hint);
      if (this.drawn !== JSON.stringify([groups, all])) this.draw(groups, grouping, all);
      this.followParents(grouping, revision, signal);
    } catch (error) {
      if (signal.aborted) return;
      say(this.state, messageOf(error));
      this.charts.hidden = true;
      this.drawn = '';
      if (!(error instanceof Problem && error.status >= 400 && error.status < 500)) this.refresh();
    }
  }

  /** The list hears only of its own documents, but the groups and totals may depend on their parents.
   * @param {Grouping} grouping @param {number} revision of the groups @param {AbortSignal} loading */
  async followParents({ path, times, distinct }, revision, loading) {
    this.following = new AbortController();
    const signal = AbortSignal.any([loading, this.following.signal]);
    const paths = [path, times, distinct].flatMap((one) => one ?? []);
    // The first change is enough, since the next load follows again.
    if (await parentsChange(this.fields, paths, revision, signal)) this.outdate();
  }

  /** @param {Grouping} grouping @param {AbortSignal} signal */
  async loadNamed(grouping, signal) {
    const { fields } = this;
    const query = groupsQuery(fields, this.filters, grouping);
    const loaded = await loadGroups(fields.collection, query, signal);
    const parent = fields.parentOf(grouping.path);
    if (parent === undefined || grouping.characters > 0) return loaded;
    const groups = (await mayRead(parent)) ? await withNames(parent, loaded.groups) : loaded.groups;
    signal.throwIfAborted();
    return { ...loaded, groups };
  }

  /** @param {Group[]} groups @param {Grouping} grouping @param {Group | undefined} all */
  draw(groups, grouping, all) {
    const choose = (/** @type {Group} */ group) => this.filterBy(group, groups, grouping);
    this.drawn = JSON.stringify([groups, all]);
    this.charts.hidden = groups.length === 0;
    set(this.charts, { 'aria-busy': undefined });
    fill(this.timeline, timelineOf(groups, grouping, choose));
    renew(this.table, tableOf(groups, grouping, all, choose));
  }

  /** @param {Group} group @param {Group[]} groups @param {Grouping} grouping */
  async filterBy(group, groups, grouping) {
    if (this.charts.hasAttribute('aria-busy')) return; // the bars belong to other filters
    const { signal } = this.loading;
    set(this.charts, { 'aria-busy': true });
    try {
      const added = await filtersFor(this.fields, this.filters, grouping, group, groups, signal);
      const rest = this.query.filter((pair) => !conditionsOf([pair]).length && pair[0] !== 'offset');
      const present = conditionsOf(this.query);
      const isNew = (/** @type {Pair} */ pair) => !present.some((other) => other.join('=') === pair.join('='));
      this.onQuery([...present, ...added.filter(isNew), ...rest], false);
    } catch (error) {
      if (!signal.aborted) say(this.state, messageOf(error));
    }
    if (!signal.aborted) set(this.charts, { 'aria-busy': undefined });
  }
}
