// Translates a read of joins_rows.mjs to SQL. A join becomes a correlated subquery, and $has becomes EXISTS.

/** @import { Read } from './joins_rows.mjs' */
/** A document's field `near` has the same value as the field `far` in `table`.
 *  @typedef {{kind: string, table: string, isArray: boolean, near: string, far: string}} Link */

/** @type {Record<string, string>} */
const COMPARISONS = { eq: '=', ne: 'IS DISTINCT FROM', lt: '<', gte: '>=' };

/** @param {string} names with commas between them */
export const quoted = (names) => names.replace(/[^,]+/g, '"$&"');

/** @param {Read} part a join or a $has @returns {Link} */
function linkOf(part) {
  const [kind] = ['one', 'many', 'first', 'count'].filter((word) => part[word]);
  const by = part.by.replace(/\.\*$/, '');
  const [near, far] = kind === 'one' ? [by, 'id'] : ['id', by];
  return { kind, table: part[kind], isArray: by !== part.by, near, far };
}

/** @param {Link} link @param {string} outer @param {string} inner the aliases of its two tables */
function related({ kind, near, far, isArray }, outer, inner) {
  if (!isArray) return `${inner}."${far}" = ${outer}."${near}"`;
  // A GIN index serves @>, but not ANY.
  return kind === 'one' ? `${outer}."${near}" @> ARRAY[${inner}.id]` : `${inner}."${far}" @> ARRAY[${outer}.id]`;
}

/** @param {Read} part @param {string} alias */
function orderAndLimit({ sort, limit, first }, alias) {
  const order = sort ? ` ORDER BY ${alias}."${sort.replace('-', '')}"${sort.startsWith('-') ? ' DESC' : ''}` : '';
  return first || limit ? `${order} LIMIT ${limit ?? 1}` : order;
}

/** Has the `text` and the `values` of a statement. The outermost table has the alias t0. */
export class Statement {
  /** @type {unknown[]} */
  values = [];
  /** The common table expressions of joins without an index. @type {string[]} */
  #scans = [];
  #aliases = 0;
  #indexes;

  /** @param {Read} read @param {Record<string, string[]>} indexes */
  constructor(read, indexes) {
    this.#indexes = indexes;
    this.text = this.#select(read);
  }

  /** @param {Read} read */
  #select(read) {
    const [table, id] = read.path.split('/');
    const source = `"${table}" t0 WHERE ${this.#where(id ? { id } : read.filter, 't0')}`;
    if (read.limit === 0) return `SELECT count(*)::int FROM ${source}`;
    if (read.group) return `SELECT ${quoted(read.group)}, count(*)::int FROM ${source} GROUP BY 1 ORDER BY 1`;
    const [columns, end] = [this.#columns(read, 't0'), orderAndLimit(read, 't0')];
    if (this.#scans.length === 0) return `SELECT ${columns} FROM ${source}${end}`;
    return `WITH t0 AS (SELECT * FROM ${source}${end}), ${this.#scans} SELECT ${columns} FROM t0${end}`;
  }

  /** @param {object | undefined} filter @param {string} alias @returns {string} */
  #where(filter, alias) {
    const conditions = Object.entries(filter ?? {}).map(([name, value]) => this.#condition(name, value, alias));
    return conditions.join(' AND ') || 'true';
  }

  /** @param {string} name @param {any} value @param {string} alias */
  #condition(name, value, alias) {
    if (name === '$not') return `NOT (${this.#where(value, alias)})`;
    if (name === '$or') return `(${Array.from(value, (each) => this.#where(each, alias)).join(' OR ')})`;
    if (name === '$has') {
      const [link, inner] = [linkOf(value), `t${++this.#aliases}`];
      const where = `${related(link, alias, inner)} AND ${this.#where(value.filter, inner)}`;
      return `EXISTS (SELECT FROM "${link.table}" ${inner} WHERE ${where})`;
    }
    const [[operator, operand]] = Object.entries(typeof value === 'object' ? value : { eq: value });
    const [column, parameter] = [`${alias}."${name}"`, `$${this.values.push(operand)}`];
    return operator === 'in' ? `${column} = ANY(${parameter})` : `${column} ${COMPARISONS[operator]} ${parameter}`;
  }

  /** @param {Read} part @param {string} alias @returns {string} */
  #columns({ fields, join = {} }, alias) {
    const stored = (fields ? quoted(fields) : '*').split(',').map((name) => `${alias}.${name}`);
    const joined = Object.entries(join).map(([name, part]) => `(${this.#subquery(part, alias)}) AS "${name}"`);
    return [...stored, ...joined].join(', ');
  }

  /** @param {Read} join @param {string} outer */
  #subquery(join, outer) {
    const [link, alias] = [linkOf(join), `t${++this.#aliases}`];
    const [table, filter] = [`"${link.table}" ${alias}`, this.#where(join.filter, alias)];
    const hasParents = link.kind === 'one' && link.isArray;
    const hasIndex = link.kind === 'one' || this.#indexes[link.table].some((index) => index.split(',')[0] === link.far);
    let source = `${table} WHERE ${related(link, outer, alias)} AND ${filter}`;
    if (hasParents) {
      const elements = `unnest(${outer}."${link.near}") WITH ORDINALITY e(id, n)`;
      source = `${elements} JOIN ${table} ON ${alias}.id = e.id AND ${filter} ORDER BY e.n`;
    } else if (link.isArray) {
      // Without the offset, PostgreSQL may walk the sort's index for each parent.
      source = `(SELECT * FROM ${source} OFFSET 0) ${alias}`;
    } else if (!hasIndex) {
      // One scan serves the whole page.
      if (outer !== 't0') throw new Error('Only the first level may lack an index.');
      const scan = `SELECT * FROM ${table} WHERE "${link.far}" IN (SELECT id FROM t0) AND ${filter}`;
      this.#scans.push(`${alias} AS MATERIALIZED (${scan})`);
      source = `${alias} WHERE ${related(link, outer, alias)}`;
    }
    if (link.kind === 'count') return `SELECT count(*)::int FROM ${source}`;
    const result = link.kind === 'many' || hasParents ? "coalesce(json_agg(r), '[]')" : 'row_to_json(r)';
    return `SELECT ${result} FROM (SELECT ${this.#columns(join, alias)} FROM ${source}${orderAndLimit(join, alias)}) r`;
  }
}
