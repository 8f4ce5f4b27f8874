// The bar with the search and the conditions of a list. A condition is typed into the search box, or put together in a
// form, which offers the operators and values that fit the chosen field.

import { isOnParent, MIXED_ALTERNATIVES, NAME_OPERATORS } from '../relations/name_filters.js';
import { learnParentField, learnParents } from '../relations/parent_fields.js';
import { namesOf, showName } from '../relations/parent_names.js';
import { documents } from '../shared/collections.js';
import { asAlternative, clausesOf, conditionOf, fitted, fittedToNames } from './conditions.js';
import { mistakeInPath, pairOf, sentenceOf, showsNames, takesField } from './conditions.js';
import { mistakeInTyped, mistakeInValue, operandFor, operatorsFor, takesList } from './conditions.js';
import { typedCondition, typedPath } from './conditions.js';
import { button, fill, make, renew, say, set } from '../shared/dom.js';
import { itemsOf, unquoted } from '../shared/fields.js';
import { icon, iconButton } from '../shared/icons.js';
import { messageOf } from '../shared/request.js';
import { changed, sorted, valueOf } from '../shared/route.js';
import { fittedToTimes } from './time_conditions.js';

const TYPING_MS = 250;

/** @param {string} label @param {string} list the id of its suggestions */
const input = (label, list) =>
  make('input', {
    list,
    'aria-label': label,
    placeholder: label.toLowerCase(),
    required: true,
    autocomplete: 'off',
    spellcheck: 'false',
  });

/** @param {HTMLDataListElement} list @param {Iterable<string>} values */
export const suggest = (list, values) => fill(list, ...Array.from(values, (value) => make('option', { value })));

export class Filters {
  /** @param {import('../shared/fields.js').Fields} fields @param {(query: Pairs, isSmall: boolean) => void} onQuery */
  constructor(fields, onQuery) {
    this.fields = fields;
    this.onQuery = onQuery;
    /** @type {Pairs} */
    this.query = [];
    this.search = make('input', {
      type: 'search',
      'aria-label': 'Search for an id or text',
      placeholder: 'Search, or filter: field = value',
      autocapitalize: 'off',
      onkeydown: (/** @type {KeyboardEvent} */ event) => {
        if (event.key === 'Enter' && !event.isComposing) this.addTyped(event);
      },
      onfocus: () => this.offerTyped(),
      onchange: () => this.applySearch(), // before a button acts on the list
      oninput: () => {
        clearTimeout(this.typing);
        if (!this.offerTyped()) this.typing = setTimeout(() => this.applySearch(), TYPING_MS);
      },
    });
    this.joint = make('select', { 'aria-label': 'And or or' }, make('option', {}, 'and'), make('option', {}, 'or'));
    this.field = input('Field', 'fields');
    this.names = make('datalist', { id: 'fields' });
    this.operator = make('select', { 'aria-label': 'Operator', onchange: () => this.offerValues() });
    this.value = input('Value', 'values');
    this.values = make('datalist', { id: 'values' });
    this.field.addEventListener('input', () => this.offerOperators());
    const onsubmit = (/** @type {Event} */ event) => {
      event.preventDefault();
      this.addFromForm();
    };
    const parts = [this.joint, this.field, this.names, this.operator, this.value, this.values];
    const about = { class: 'condition', 'aria-label': 'A condition', hidden: true, onsubmit };
    const form = make('form', about, ...parts, make('button', {}, 'Add'));
    this.chips = make('ul', { class: 'chips', 'aria-label': 'Conditions' });
    const flip = () => {
      form.hidden = !form.hidden;
      set(toggle, { 'aria-expanded': String(!form.hidden) });
      this.field.focus();
      if (!form.hidden) this.offerParents();
    };
    const toggle = iconButton('filter', 'Filter', flip, { class: 'quiet toggle', 'aria-expanded': 'false' });
    // The search box keeps the focus. Leaving it would search for the condition as a text.
    const onmousedown = (/** @type {Event} */ event) => event.preventDefault();
    this.offer = make('p', { class: 'typed', role: 'status', onmousedown });
    this.offer.addEventListener('click', (event) => this.addTyped(event));
    const box = make('div', { class: 'search-box' }, icon('search'), this.chips, this.search, this.offer, toggle);
    /** The view puts its buttons here, beside the search. */
    this.tools = make('div', { class: 'actions' });
    this.found = make('p', { class: 'found', role: 'status' });
    this.element = make('div', { class: 'filters', role: 'search' }, box, this.tools, form, this.found);
    this.offerOperators();
  }

  applySearch() {
    clearTimeout(this.typing);
    const words = this.search.value.trim();
    if (words !== (valueOf(this.query, 'q') ?? '')) this.onQuery(changed(this.query, 'q', words), true);
  }

  /** @param {Condition} condition */
  withTimes(condition) {
    return fittedToTimes(condition, this.fields.at(condition.path));
  }

  /** Shows the condition that the search box holds, and returns whether it holds one. */
  offerTyped() {
    const condition = typedCondition(this.search.value, this.fields);
    const sentence = condition && make('b', {}, sentenceOf(pairOf(this.withTimes(condition)), this.fields));
    fill(this.offer, sentence && 'Press Enter to filter: ', sentence);
    return condition !== undefined;
  }

  /** Returns why a parent's field cannot be used, if so. @param {string} path */
  async mistakeInParent(path) {
    const through = this.fields.throughReference(path);
    return through && learnParentField(this.fields, through).then(() => undefined, messageOf);
  }

  /** @param {Event} event */
  async addTyped(event) {
    const condition = typedCondition(this.search.value, this.fields);
    if (!condition) return;
    event.preventDefault(); // Enter would search for it as a text
    const typed = this.search.value;
    const mistake = (await this.mistakeInParent(condition.path)) ?? mistakeInTyped(condition, this.fields);
    if (this.search.value !== typed) return; // a second Enter has added it, or the user has typed on
    fill(this.offer, mistake);
    if (mistake) return;
    this.search.value = '';
    this.add(condition);
  }

  /** Says how the search was understood. Words in quotes are no id, so they find the text. @param {Page} [page] */
  showFound(page) {
    if (page?.found?.kind !== 'id') {
      this.showSearched(page?.found?.searched ?? []);
      if (page?.found) this.showNameMatches(page.found);
      return page && this.warnOfText();
    }
    const searchText = () => {
      this.search.value = page.found?.search.replace(/[^\s"]+/g, '"$&"') ?? '';
      this.search.focus();
      this.applySearch();
    };
    const isLeftOut = page.rows.length === 0 && page.offset === 0;
    const text = isLeftOut ? 'A document has this id, but does not match the filters. ' : 'Found by its id. ';
    return fill(this.found, text, button('Search the text instead', searchText, { class: 'link' }));
  }

  /** Each link turns the search into a filter on one reference. @param {Found} found */
  showNameMatches({ kind, byName, awaitsNames }) {
    if (awaitsNames) this.found.append(make('span', { class: 'by-name' }, 'Still searching the names of parents…'));
    if (byName.length === 0) return;
    const links = byName.flatMap(({ condition, count }, n) => {
      const filter = () => {
        this.search.value = '';
        this.onQuery([...changed(this.query, 'q'), pairOf(condition)], false);
      };
      const text = `${documents(count)} by ${this.fields.nameOf(condition.path)}`;
      return [n > 0 ? ' · ' : '', button(text, filter, { class: 'link' })];
    });
    const text = kind === 'union' ? 'Includes matches in the names of parents: ' : 'Names of parents match too. Show ';
    this.found.append(make('span', { class: 'by-name' }, text, ...links));
  }

  /** The search box may look like a filter while the rows are those of a search. */
  warnOfText() {
    const words = valueOf(this.query, 'q') ?? '';
    if (!/^[^"=<>~]+[=<>~]/.test(words)) return;
    const remedy = typedCondition(words, this.fields)
      ? 'To filter, press Enter in the search box.'
      : 'A filter needs a known field, one of = != < <= > >= ~, and a value.';
    this.found.prepend(`This is a search for text. ${remedy} `);
  }

  /** @param {string[]} fields of the collection's declared search */
  showSearched(fields) {
    if (fields.length === 0) return fill(this.found);
    const offer = (/** @type {string} */ text, /** @type {() => Pairs} */ query) =>
      button(text, () => this.onQuery(query(), false), { class: 'link', 'data-key': 'search' });
    if (valueOf(this.query, 'text'))
      return renew(this.found, 'Searched in all text. ', offer('Use ranked search', () => changed(this.query, 'text')));
    const all = offer('Search all text instead', () => changed(this.query, 'text', 'all'));
    const rank = valueOf(this.query, 'sort') && offer('Show the best first', () => sorted(this.query, '', ''));
    return renew(this.found, `Searched for words in ${fields.join(', ')}. `, all, rank && ' · ', rank);
  }

  get conditions() {
    return this.query.filter(([name]) => name.includes(':'));
  }

  get typedField() {
    return this.fields.at(this.fields.pathFor(this.field.value));
  }

  offerFields() {
    const { fields } = this;
    suggest(this.names, [...fields.known.keys(), ...fields.parentPaths()].map((path) => fields.nameOf(path)));
  }

  async offerParents() {
    await learnParents(this.fields);
    this.offerFields();
    if (this.fields.throughReference(this.fields.pathFor(this.field.value))) this.offerOperators();
  }

  offerOperators() {
    const path = this.fields.pathFor(this.field.value);
    const fits = (/** @type {[string, string]} */ [name]) => !takesField(name) || !this.fields.throughReference(path);
    const [first, ...rest] = [...operatorsFor(this.typedField)].filter(fits);
    const hasNames = showsNames(path, this.fields);
    const operators = [first, ...(hasNames ? NAME_OPERATORS : []), ...rest];
    const words = this.operator.selectedOptions[0]?.text;
    const option = (/** @type {[string, string]} */ [value, text]) =>
      make('option', { value, selected: text === words && this.operator.selectedIndex > 0 }, text);
    fill(this.operator, ...operators.map(option));
    this.offerValues();
  }

  offerValues() {
    const operator = this.operator.value;
    const example = operator === 'prefix' ? '2026-12-01, 2026-12' : takesField(operator) ? 'field' : 'value';
    this.value.hidden = this.value.disabled = operator.includes('=');
    set(this.value, { placeholder: takesList(operator) ? 'one, another' : example });
    const isForNames = NAME_OPERATORS.has(operator);
    if (takesField(operator)) suggest(this.values, this.fields.plainPaths().map((path) => this.fields.nameOf(path)));
    else suggest(this.values, operator === 'prefix' || isForNames ? [] : (this.typedField?.values ?? []));
    if (isForNames) this.offerNames();
  }

  /** Suggests the names of the parents that the loaded documents have. */
  async offerNames() {
    const [field, operator] = [this.field.value, this.operator.value];
    const parent = this.fields.parentOf(this.fields.pathFor(field)) ?? '';
    const ids = [...(this.typedField?.values ?? [])].filter((value) => value !== 'null').map(unquoted);
    const names = await namesOf(parent, ids).catch(() => []);
    if (field !== this.field.value || operator !== this.operator.value) return;
    suggest(this.values, new Set(names.flatMap((name) => name || [])));
  }

  /** Checks the value as the user wrote it, since operandFor() may add quotes.
   * @param {Condition} condition @param {string} typed */
  mistakeInForm(condition, typed) {
    const values = takesList(condition.operator) ? itemsOf(typed) : [typed.trim()];
    return values.map((value) => mistakeInValue({ ...condition, value }, this.fields)).find(Boolean);
  }

  async addFromForm() {
    const path = typedPath(this.field.value, this.fields) ?? this.fields.pathFor(this.field.value);
    const [operator, fixed] = this.operator.value.split('=');
    const typed = this.value.value;
    const value = fixed ?? (takesField(operator) ? this.fields.pathFor(typed) : operandFor(operator, typed));
    if (!path || !value) {
      const blank = path ? this.value : this.field;
      blank.value = '';
      blank.reportValidity();
      return;
    }
    const condition = { path, operator, value, isAlternative: this.joint.value === 'or' && this.conditions.length > 0 };
    const inPath = mistakeInPath(path, this.fields) ?? (await this.mistakeInParent(path));
    const mistake = inPath ?? (!fixed && this.mistakeInForm(condition, typed));
    if (this.value.value !== typed) return; // a second click has added it, or the user has typed on
    if (mistake) {
      this.refuse(mistake);
      return;
    }
    this.value.value = '';
    this.field.focus();
    this.add(condition);
  }

  /** @param {string} mistake */
  refuse(mistake) {
    fill(this.found, make('span', { class: 'wrong' }, mistake));
  }

  /** @param {Condition} condition */
  async add(condition) {
    const { isAlternative } = condition;
    const added = await fitted(await fittedToNames(this.withTimes(condition), this.fields), this.fields);
    // "Or" joins the alternatives that exist, or else the last condition.
    const { conditions } = this;
    const partner = isAlternative && !conditions.some((pair) => conditionOf(pair).isAlternative) && conditions.at(-1);
    const query = this.query.map((pair) => (pair === partner ? asAlternative(pair, true) : pair));
    const alternatives = isAlternative ? query.map(conditionOf).filter((other) => other.isAlternative) : [];
    const isMixed = alternatives.some((other) => isOnParent(other, this.fields) !== isOnParent(added, this.fields));
    if (isMixed) this.refuse(MIXED_ALTERNATIVES);
    else this.onQuery([...changed(query, 'q', this.search.value.trim()), pairOf(added)], false);
  }

  /** @param {Pair} pair @param {Pairs} clause */
  remove(pair, clause) {
    const lone = clause.length === 2 && clause.find((other) => other !== pair);
    const rest = this.query.filter((other) => other !== pair);
    this.onQuery(changed(rest.map((other) => (other === lone ? asAlternative(other, false) : other)), ''), false);
    this.search.focus();
  }

  /** @param {Pairs} clause */
  chip(clause) {
    const parts = clause.map((pair, n) => {
      const text = sentenceOf(pair, this.fields);
      const remove = button('×', () => this.remove(pair, clause), { 'aria-label': `Remove: ${text}` });
      return make('div', {}, n > 0 && make('b', {}, 'or'), this.chipText(pair, text), remove);
    });
    return make('li', {}, ...parts);
  }

  /** A condition on a parent's id shows the name too. @param {Pair} pair @param {string} text */
  chipText(pair, text) {
    const { path, operator, value } = conditionOf(pair);
    const parent = this.fields.parentOf(path) ?? '';
    const element = make('span', { title: text }, text);
    if (['eq', 'ne'].includes(operator) && showsNames(path, this.fields))
      showName(element, parent, unquoted(value), (name) => say(element, name ? `${text} (${name})` : text));
    return element;
  }

  /** @param {Pairs} query */
  show(query) {
    this.query = query;
    if (document.activeElement !== this.search) this.search.value = valueOf(query, 'q') ?? '';
    this.offerFields();
    fill(this.chips, ...clausesOf(this.conditions).map((clause) => this.chip(clause)));
    this.chips.hidden = this.joint.hidden = this.conditions.length === 0;
  }
}
