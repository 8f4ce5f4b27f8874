// Translates the data sets and queries of postgres_shapes_rows.mjs and postgres_scans_rows.mjs into SQL. It knows
// only the forms that they use.

/** @import { Layout, Query } from './postgres_shapes_rows.mjs' */

export const PAGE_LIMIT = 20;
/** @type {Record<string, string>} */
const COMPARISONS = { eq: '=', ne: 'IS DISTINCT FROM', lt: '<', lte: '<=', gt: '>', gte: '>=' };

/** Returns a filter with objects in place of its operators. @param {object} filter @returns {Record<string, any>} */
export const jsonOf = (filter) => JSON.parse(JSON.stringify(filter));

/** @param {unknown} value */
const literal = (value) => (typeof value === 'string' ? `'${value.replaceAll("'", "''")}'` : String(value));
/** @param {string[]} conditions @param {string} word */
const joined = (conditions, word) => `(${conditions.join(` ${word} `) || 'true'})`;

/** @param {Record<string, any>} options with `match` */
function textQueryOf({ match, words }) {
  const terms = match.match(/\w+/g).join(match.startsWith('"') ? ' <-> ' : ' & ');
  return `to_tsquery('simple', '${terms}${words === 'typing' ? ':*' : ''}')`;
}

/** The table `jsonb` has each document in its column `doc`, and `columns` has a typed column for each field. Both
 *  have an id, and for a search the column `lexemes`. */
export class Table {
  #set;
  #isJson;

  /** @param {'jsonb' | 'columns'} name @param {Layout} set */
  constructor(name, set) {
    this.name = name;
    this.#set = set;
    this.#isJson = name === 'jsonb';
  }

  /** @param {string} name */
  #isArray(name) {
    return ['text[]', 'jsonb'].includes(this.#set.columns[name]);
  }

  /** @param {string} name of an array */
  #isJsonArray(name) {
    return this.#isJson || this.#set.columns[name] === 'jsonb';
  }

  /** Returns the expression for a field. Times stay text in JSON, since no index takes their cast.
   *  @param {string} name */
  #field(name) {
    if (!this.#isJson || name === 'id') return `"${name}"`;
    const keys = name.split('.').map(literal);
    const last = keys.pop();
    const value = `(${['doc', ...keys].join('->')}${this.#isArray(name) ? '->' : '->>'}${last})`;
    return this.#set.columns[name] === 'int' ? `(${value}::int)` : value;
  }

  // ---- Loading

  /** Returns the query that makes this table's rows from the table `loaded`, whose documents are in `doc`. */
  selectLoaded() {
    const { columns, search, keepsDocument } = this.#set;
    const source = new Table('jsonb', this.#set);
    const typed = Object.entries(columns).filter(([name]) => name !== 'id').map(([name, type]) => {
      const value = source.#field(name);
      return `${type === 'text[]' ? `ARRAY(SELECT jsonb_array_elements_text(${value}))` : value}::${type} AS "${name}"`;
    });
    const values = [`id::${columns.id}`, ...(this.#isJson ? ['doc'] : typed)];
    if (keepsDocument && !this.#isJson) values.push('doc');
    if (search) {
      // PostgreSQL's parser would keep "a/b" as one word.
      values.push(`to_tsvector('simple', regexp_replace(${source.#field(search)}, '\\W|_', ' ', 'g')) AS lexemes`);
    }
    return `SELECT ${values} FROM loaded`;
  }

  /** Returns the statements that fill and index the table. */
  definition() {
    return [
      `CREATE TABLE ${this.name} WITH (autovacuum_enabled = false) AS ${this.selectLoaded()}`,
      `ALTER TABLE ${this.name} ADD PRIMARY KEY (id)`,
      ...this.#indexes().map((index) => `CREATE INDEX ON ${this.name} ${index}`),
      `VACUUM ANALYZE ${this.name}`,
    ];
  }

  #indexes() {
    const { indexes, caseless, search, substrings } = this.#set;
    const all = indexes.map((index) => {
      const names = index.split('.*')[0].split(',');
      const fields = names.map((name) => this.#field(name));
      if (!this.#isArray(names[0])) return `(${fields})`;
      return `USING gin (${fields} ${this.#isJsonArray(names[0]) ? 'jsonb_path_ops' : ''})`;
    });
    if (caseless) all.push(`(lower(${this.#field(caseless)}))`);
    if (search) all.push('USING gin (lexemes)');
    if (substrings) all.push(`USING gin (${this.#field(substrings)} gin_trgm_ops)`);
    return all;
  }

  // ---- Filters

  /** @param {string} name @param {string} operator @param {any} value @returns {string} */
  #condition(name, operator, value) {
    const field = this.#field(name);
    switch (operator) {
      case 'in':
        return `${field} = ANY('{${value}}')`;
      case 'exists':
        return `${field} IS ${value ? 'NOT NULL' : 'NULL'}`;
      case 'startsWith':
        return `lower(${field}) LIKE ${literal(`${value}%`)}`;
      case 'containsAny':
        return joined(value.map((/** @type {string} */ each) => this.#condition(name, 'contains', each)), 'OR');
      case 'any':
      case 'contains':
        if (!this.#isArray(name)) return `${field} ILIKE ${literal(`%${value}%`)}`;
        return `${field} @> ${this.#isJsonArray(name) ? literal(JSON.stringify([value])) : `ARRAY[${literal(value)}]`}`;
      default:
        return `${field} ${COMPARISONS[operator]} ${literal(value)}`;
    }
  }

  /** @param {Record<string, any>} filter @returns {string} */
  #filter(filter) {
    const conditions = Object.entries(filter).flatMap(([name, value]) => {
      if (Array.isArray(value)) return joined(value.map((each) => this.#filter(each)), name === '$or' ? 'OR' : 'AND');
      const operands = Object.entries(typeof value === 'object' ? value : { eq: value });
      return operands.map(([operator, operand]) => this.#condition(name, operator, operand));
    });
    return joined(conditions, 'AND');
  }

  /** @param {Query} query */
  #where([, filter, options = {}, condition]) {
    const conditions = [condition?.((name) => this.#field(name)) ?? this.#filter(jsonOf(filter))];
    if (options.match) conditions.push(`lexemes @@ ${textQueryOf(options)}`);
    if (options.q) conditions.push(this.#condition(options.search, 'contains', options.q));
    return `WHERE ${conditions.join(' AND ')}`;
  }

  // ---- Statements

  /** Returns a query as SQL. A count is in the column `total`.
   *  @param {Query} query @param {any} [last] the document before a later page */
  statement(query, last) {
    const [call, , options = {}] = query;
    const where = this.#where(query);
    switch (call) {
      case 'count':
        return `SELECT count(*) AS total FROM ${this.name} ${where}`;
      case 'deleteAll':
        return `DELETE FROM ${this.name} ${where}`;
      case 'patchAll': {
        const changes = Object.entries(options).map(([name, value]) => `"${name}" = ${literal(value)}`);
        const merge = `doc = doc || ${literal(JSON.stringify(options))}`;
        return `UPDATE ${this.name} SET ${this.#isJson ? merge : changes} ${where}`;
      }
      case 'groups':
        return this.#groups(options, where);
      default:
        return this.#documents(query, where, last);
    }
  }

  /** Selects each group's values, its `total`, and its sum, average or maximum as `figure`.
   *  @param {Record<string, any>} options @param {string} where */
  #groups(options, where) {
    const aggregate = ['sum', 'avg', 'max'].find((name) => options[name]);
    const figure = aggregate ? `${aggregate}(${this.#field(options[aggregate])})` : 'NULL';
    const figures = `count(*) AS total, ${figure} AS figure`;
    if (!options.by) return `SELECT ${figures} FROM ${this.name} ${where}`;
    let from = String(this.name);
    const [keys, values] = /** @type {string[][]} */ ([[], []]);
    for (const part of options.by.split(',')) {
      const [name, dayLength] = part.split(':');
      let key = this.#field(name);
      if (this.#isArray(name)) {
        from += ` LEFT JOIN ${this.#isJson ? 'jsonb_array_elements_text' : 'unnest'}(${key}) AS element ON true`;
        key = 'element';
      } else if (dayLength) {
        key = this.#isJson ? `left(${key}, ${dayLength})` : `${key}::date`;
      }
      keys.push(key);
      values.push(`${key}${dayLength ? '::text' : ''} AS value${keys.length}`);
    }
    return `SELECT ${values}, ${figures} FROM ${from} ${where} GROUP BY ${keys}
            ORDER BY ${options.sort === '-count' ? 'total DESC,' : ''} ${keys} LIMIT ${options.limit ?? 'ALL'}`;
  }

  /** @param {Record<string, any>} options */
  #order(options) {
    if (options.match && !options.sort) return `ORDER BY ts_rank(lexemes, ${textQueryOf(options)}) DESC, id`;
    /** @type {string[]} */
    const names = options.sort?.split(',') ?? [];
    const keys = names.map((name) => (name.startsWith('-') ? `${this.#field(name.slice(1))} DESC` : this.#field(name)));
    return `ORDER BY ${[...keys, 'id']}`;
  }

  /** @param {Query} query @param {string} where @param {any} last */
  #documents([call, filter, options = {}], where, last) {
    const hasDocument = this.#isJson || this.#set.keepsDocument;
    const all = hasDocument ? 'id, doc' : Object.keys(this.#set.columns).map((name) => this.#field(name));
    const [columns, order] = [options.fields ?? all, this.#order(options)];
    if (call === 'each') {
      const [[name, { in: values }]] = Object.entries(jsonOf(filter));
      return `SELECT found.* FROM unnest(ARRAY[${values.map(literal)}]) AS wanted, LATERAL (
                SELECT ${columns} FROM ${this.name} WHERE ${this.#field(name)} = wanted ${order} LIMIT 1) AS found`;
    }
    const total = call === 'page' ? `, (SELECT count(*) FROM ${this.name} ${where}) AS total` : '';
    const behind = last ? `AND ${this.#behind(options.sort.slice(1), last)}` : '';
    const limit = call === 'all' ? 'ALL' : PAGE_LIMIT;
    return `SELECT ${columns}${total} FROM ${this.name} ${where} ${behind} ${order} LIMIT ${limit}`;
  }

  /** @param {string} name of the field of a descending order @param {any} last */
  #behind(name, last) {
    const value = last[name];
    return this.#filter({ [name]: { lte: value }, $or: [{ [name]: { lt: value } }, { id: { gt: last.id } }] });
  }
}
