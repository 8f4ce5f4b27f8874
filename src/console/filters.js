// The search and the conditions of a list.

import { pathTo } from './columns.js';
import { button, fill, make } from './dom.js';
import { changed, valueOf } from './route.js';

const TYPING_MS = 250;
const OPERATORS = {
  eq: 'is',
  ne: 'is not',
  lt: 'is less than',
  lte: 'is at most',
  gt: 'is more than',
  gte: 'is at least',
  contains: 'contains',
  startsWith: 'starts with',
  endsWith: 'ends with',
  in: 'is one of',
  'exists=true': 'exists',
  'exists=false': 'does not exist',
};

/** A condition as a sentence. @param {[string, string]} pair */
function sentence([name, value]) {
  const colon = name.lastIndexOf(':');
  const operator = name.slice(colon + 1);
  const words = /** @type {Record<string, string>} */ (OPERATORS);
  const alone = words[`${operator}=${value}`];
  return `${name.slice(0, colon)} ${alone ?? `${words[operator] ?? operator} ${value === '' ? '""' : value}`}`;
}

export class Filters {
  /** @param {(query: Pairs, isSmall: boolean) => void} onQuery */
  constructor(onQuery) {
    this.onQuery = onQuery;
    /** @type {Pairs} */
    this.query = [];
    /** @type {string[]} */
    this.columns = [];
    this.search = make('input', {
      type: 'search',
      'aria-label': 'Search all text fields',
      placeholder: 'Search all text fields',
    });
    this.search.addEventListener('input', () => {
      clearTimeout(this.typing);
      this.typing = setTimeout(
        () => this.onQuery(changed(this.query, 'q', this.search.value), true),
        TYPING_MS,
      );
    });
    this.member = make('input', {
      list: 'members',
      'aria-label': 'Field',
      placeholder: 'field',
      required: true,
      autocomplete: 'off',
      spellcheck: 'false',
    });
    this.members = make('datalist', { id: 'members' });
    this.operator = make('select', { 'aria-label': 'Operator' });
    for (const [value, words] of Object.entries(OPERATORS))
      this.operator.append(make('option', { value }, words));
    this.value = make('input', {
      'aria-label': 'Value',
      placeholder: 'value',
      autocomplete: 'off',
      spellcheck: 'false',
    });
    this.operator.addEventListener('change', () => (this.value.hidden = this.operator.value.includes('=')));
    const fields = [this.member, this.members, this.operator, this.value, make('button', {}, 'Add')];
    const form = make('form', { class: 'condition', 'aria-label': 'A condition' }, ...fields);
    form.addEventListener('submit', (event) => {
      event.preventDefault();
      this.add();
    });
    this.chips = make('ul', { class: 'chips', 'aria-label': 'Conditions' });
    this.more = make('details', {}, make('summary', {}, 'Add a condition'), form);
    this.element = make('div', { class: 'filters', role: 'search' }, this.search, this.more, this.chips);
  }

  add() {
    const typed = this.member.value.trim();
    const path = this.columns.includes(typed) ? pathTo(typed) : typed;
    const [operator, fixed] = this.operator.value.split('=');
    this.onQuery([...changed(this.query, ''), [`${path}:${operator}`, fixed ?? this.value.value]], false);
    this.value.value = '';
    this.member.focus();
  }

  /** @param {[string, string]} pair */
  chip(pair) {
    const text = sentence(pair);
    const remove = () => {
      this.onQuery(
        changed(
          this.query.filter((other) => other !== pair),
          '',
        ),
        false,
      );
      this.search.focus();
    };
    return make(
      'li',
      {},
      make('span', { title: text }, text),
      button('×', remove, { 'aria-label': `Remove: ${text}` }),
    );
  }

  /** @param {Pairs} query @param {string[]} columns */
  show(query, columns) {
    this.query = query;
    this.columns = ['id', ...columns];
    const text = valueOf(query, 'q') ?? '';
    if (document.activeElement !== this.search) this.search.value = text;
    fill(this.members, ...this.columns.map((value) => make('option', { value })));
    const conditions = query.filter(([name]) => name.includes(':'));
    fill(this.chips, ...conditions.map((pair) => this.chip(pair)));
    this.chips.hidden = conditions.length === 0;
  }
}
