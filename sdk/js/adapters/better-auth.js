// A database adapter for better-auth. Each model is a collection, and the nodes do all filtering and sorting.

import { createAdapterFactory } from 'better-auth/adapters';
import {
  contains, endsWith, eq, eqCaseless, exists, gt, gte, inCaseless, increment, isIn, isNull, jsonPatch, lt, lte,
  prefix, startsWith,
} from '../coracle.js';
import { filtersFor, releaseDependents } from './references.js';
import { repeatAfterFailover } from './repeat.js';
import { Scope } from './transactional.js';

/** @import { AdapterFactoryCustomizeAdapterCreator, CleanedWhere, CustomAdapter } from 'better-auth/adapters' */
/** @import { BetterAuthOptions } from 'better-auth' */
/** @import { DBAdapter } from 'better-auth/adapters' */
/** @import { Collection, Coracle, Operation, Transaction } from '../coracle.js' */
/** @import { Reference, Row, Rows } from './references.js' */

/** @typedef {Parameters<AdapterFactoryCustomizeAdapterCreator>[0]} Context */
/** @typedef {{model: string, modelKey?: string}} Model */
/** @typedef {{fields: string[], unique: boolean}} Index */

const INDEX_FIELDS_MAX = 4;
const OLDEST_VERSION = '1.7.16';
/** Coracle's operator for each of better-auth's: with regard to case, and without.
 *  @type {Record<string, ((value: any) => unknown)[]>} */
const OPERATORS = {
  eq: [eq, eqCaseless],
  in: [isIn, inCaseless],
  lt: [lt, lt],
  lte: [lte, lte],
  gt: [gt, gt],
  gte: [gte, gte],
  starts_with: [prefix, startsWith],
  ends_with: [endsWith, endsWith],
  contains: [contains, contains],
};
/** @type {Record<string, string>} */
const OPPOSITES = { ne: 'eq', not_in: 'in' };

/** @param {string} name */
const pointerTo = (name) => `/${name.replaceAll('~', '~0').replaceAll('/', '~1')}`;

/** A name with a dot or a dollar must not be read as a path or an operator. @param {string} name */
const fieldOf = (name) => (/^\w+$/.test(name) ? name : pointerTo(name));

/** @param {{field: string, operator: string, value: unknown, mode: string}} clause @returns {Row} */
function conditionOf(clause) {
  const { operator, value, mode } = clause;
  const field = fieldOf(clause.field);
  if (Object.hasOwn(OPPOSITES, operator)) {
    const negation = { $not: conditionOf({ ...clause, operator: OPPOSITES[operator] }) };
    if (value === null || field === 'id') return negation;
    // A node refuses a bulk change that takes a row for lacking a negated field, as that may be misspelt. But
    // better-auth has checked the name, and leaves optional fields out. exists() says that such rows are meant.
    return { $or: [{ [field]: exists(false) }, negation] };
  }
  if (!Object.hasOwn(OPERATORS, operator)) throw new TypeError(`Coracle's adapter has no operator "${operator}".`);
  if (operator === 'eq' && value === null) return { [field]: isNull() };
  // With serial ids, better-auth passes an id that is no number as NaN.
  if (Number.isNaN(value)) return { [field]: isIn([]) };
  const operand = Array.isArray(value) ? value.filter((item) => !Number.isNaN(item)) : value;
  const isCaseless = mode === 'insensitive' && [operand].flat().every((item) => typeof item === 'string');
  const operatorOf = OPERATORS[operator][Number(isCaseless)];
  if (!Array.isArray(operand) || operator !== 'in' || !operand.includes(null)) return { [field]: operatorOf(operand) };
  return { $or: [{ [field]: operatorOf(operand.filter((item) => item !== null)) }, { [field]: exists().isNull() }] };
}

/** As in better-auth's own adapters, all clauses with AND must hold, and one of those with OR.
 *  @param {CleanedWhere[]} [where] @returns {Row} */
function filterOf(where = []) {
  if (where.length === 0) return { id: exists() };
  const all = where.filter(({ connector }) => connector !== 'OR').map(conditionOf);
  const any = where.filter(({ connector }) => connector === 'OR').map(conditionOf);
  if (any.length > 0) all.push({ $or: any });
  return all.length === 1 ? all[0] : { $and: all };
}

/** A merge patch would mix an old object with the new one, and drop null. @param {any} values @returns {Operation[]} */
const assignmentsOf = (values = {}) =>
  Object.entries(values).map(([name, value]) => ({ op: 'add', path: pointerTo(name), value }));

/** Returns the indexes that better-auth's schema asks for, unique ones first.
 *  @param {Context} context @param {string} modelKey @returns {Index[]} */
function indexesOf({ schema, getFieldName }, modelKey) {
  const { fields, indexes = [] } = schema[modelKey];
  // Each sign-in with a provider looks for its accountId, which the schema does not index.
  const single = Object.entries(fields)
    .filter(([name, { unique, index }]) => unique || index || (modelKey === 'account' && name === 'accountId'))
    .map(([name, { unique }]) => ({ fields: [name], unique }));
  return [...single, ...indexes]
    .map((index) => ({
      fields: index.fields.map((field) => fieldOf(getFieldName({ model: modelKey, field }))),
      unique: Boolean(index.unique),
    }))
    .sort((a, b) => Number(b.unique) - Number(a.unique));
}

/** @param {Collection<Row>} rows @param {Index[]} indexes */
async function declareIndexes(rows, indexes) {
  for (const { fields, unique } of indexes) {
    const name = `${unique ? 'unique index' : 'index'} on ${fields.join(', ')} of "${rows.name}"`;
    if (unique && fields.length > INDEX_FIELDS_MAX) {
      throw new TypeError(`The ${name} has too many fields. Coracle allows ${INDEX_FIELDS_MAX}.`);
    }
    await rows.index(fields.slice(0, INDEX_FIELDS_MAX), { unique }).catch((error) => {
      error.message = `Cannot declare the ${name}: ${error.message}`;
      // Without a plain index the results are the same, only slower.
      if (unique || error.code !== 'too_many_indexes') throw error;
      console.warn(`coracle: ${error.message}`);
    });
  }
}

/** Returns the fields of all models that refer to this one.
 *  @param {Scope} scope @param {string} namePrefix @param {Context} context @param {string} parentKey
 *  @returns {Reference[]} */
function findReferences(scope, namePrefix, { schema, getFieldName, getModelName }, parentKey) {
  // A reference names a model's key or its table. It may also name a table that better-auth does not know.
  const isParent = (/** @type {string} */ name) => name === (schema[name] ? parentKey : schema[parentKey].modelName);
  return Object.entries(schema).flatMap(([modelKey, { fields }]) =>
    Object.entries(fields).flatMap(([name, { references, fieldName = name, defaultValue = null }]) => {
      if (!references || !isParent(references.model)) return [];
      const { onDelete = 'cascade' } = references;
      let value = null;
      if (onDelete === 'set default') value = typeof defaultValue === 'function' ? defaultValue() : defaultValue;
      return {
        modelKey,
        // Without open(), so that models that nobody uses take no indexes.
        rows: scope.rows(namePrefix + getModelName(modelKey)),
        field: fieldOf(fieldName),
        parentField: getFieldName({ model: parentKey, field: references.field }),
        onDelete,
        patch: onDelete.startsWith('set ') ? jsonPatch(assignmentsOf({ [fieldName]: value })) : undefined,
      };
    }),
  );
}

/** A node refuses a filter that selects too much, but only in a change. It checks all matches before the first write,
 *  at which this change fails.
 *  @param {Rows} rows @param {Row} filter */
async function checkAsChange(rows, filter) {
  const failingPatch = jsonPatch([{ op: 'test', path: '/id', value: null }]);
  await repeatAfterFailover(() => rows.patchAll(filter, failingPatch)).catch((error) => {
    if (error.code !== 'patch_test_failed') throw error;
  });
}

/** better-auth knows a duplicate by the codes and words of other databases, also in an error's cause.
 *  @param {any} error @returns {never} */
function markDuplicate(error) {
  const { code } = error?.problem?.problem ?? error ?? {};
  if (code === 'not_unique' || code === 'document_exists') error.cause = new Error('The row has a duplicate key.');
  throw error;
}

/** Returns the next number of a counter. Like a sequence in SQL, the counter never gives a number twice, and takes no
 *  part in a transaction.
 *  @param {Coracle} db @param {Collection<Row>} counters @param {Collection<Row>} rows @returns {Promise<number>} */
async function nextSerialId(db, counters, rows) {
  for (;;) {
    // A patch whose response was lost may have no result either.
    const counter = await counters.patch(rows.name, { last: increment(1) }).catch((error) => {
      if (error.code !== 'document_not_found') throw error;
    });
    if (counter && !(await rows.get(counter.last))) return counter.last;

    // The counter is new, or imported rows are ahead of it.
    const [group] = await rows.groups({}, { max: 'id' });
    const last = Math.max(0, Number(group?.max.id) || 0);
    await db.transaction(async (tx) => {
      if (((await tx.get(counters, rows.name))?.last ?? -1) < last) tx.put(counters, rows.name, { last });
    });
  }
}

/** @param {Coracle} db @param {Scope} scope @param {string} namePrefix
 *  @param {Map<string, Promise<void>>} declared by collection and indexes
 *  @param {Context} context @returns {CustomAdapter} */
function operationsOf(db, scope, namePrefix, declared, context) {
  const isSerial = context.options.advanced?.database?.generateId === 'serial';
  const keyOf = (/** @type {Model} */ { model, modelKey }) => modelKey ?? context.getDefaultModelName(model);
  const referencesIn = (/** @type {Scope} */ own) => (/** @type {string} */ modelKey) =>
    findReferences(own, namePrefix, context, modelKey);
  const referencesTo = referencesIn(scope);

  /** Returns a model's collection, once it has its indexes. @param {Model} request */
  async function open(request) {
    const rows = db.collection(namePrefix + request.model);
    const indexes = indexesOf(context, keyOf(request));
    const key = JSON.stringify([rows.name, indexes]);
    if (!declared.has(key)) declared.set(key, declareIndexes(rows, indexes));
    await declared.get(key)?.catch((error) => {
      declared.delete(key);
      throw error;
    });
    return scope.rows(rows.name);
  }

  /** @param {Parameters<CustomAdapter['findMany']>[0]} request @returns {Promise<any[]>} */
  async function findMany(request) {
    const { where, limit, offset, select, sortBy, join = {} } = request;
    const stored = (/** @type {string} */ field) => fieldOf(context.getFieldName({ model: keyOf(request), field }));
    const order = sortBy ? [`${sortBy.direction === 'desc' ? '-' : ''}${stored(sortBy.field)}`] : [];
    // By default, ids are in the order of their text.
    if (isSerial && sortBy?.field !== 'id') order.push('id');
    const options = { limit, offset, sort: order.join() || undefined, fields: select?.[0] && select.map(stored) };
    const rows = await open(request);
    // better-auth makes the other joins itself, with further calls.
    const lookups = Object.entries(join).filter(([, { on }]) => on.to === 'id');
    if (lookups.length === 0) return rows.list(filterOf(where), options).toArray();
    /** @type {Record<string, string>} */
    const expand = Object.fromEntries(lookups.map(([model, { on }]) => [fieldOf(on.from), namePrefix + model]));
    return (await rows.list(filterOf(where), { ...options, expand }).toArray()).map(({ document, expanded }) => ({
      ...document,
      ...Object.fromEntries(lookups.map(([model, { on }]) => [model, expanded[fieldOf(on.from)]])),
    }));
  }

  /** @param {Model & {where: CleanedWhere[]}} request */
  async function deleteMany(request) {
    const [rows, filter] = [await open(request), filterOf(request.where)];
    if (referencesTo(keyOf(request)).length === 0) return repeatAfterFailover(() => rows.deleteAll(filter));
    // In a transaction, a refusal of the last change takes the earlier ones back.
    if (!scope.tx && request.where.some(({ operator }) => operator !== 'eq')) await checkAsChange(rows, filter);
    const parents = await rows.list(filter).toArray();
    await releaseDependents(referencesTo, keyOf(request), parents);
    let count = 0;
    for (const some of filtersFor('id', parents.map(({ id }) => id))) {
      count += await repeatAfterFailover(() => rows.deleteAll({ $and: [some, filter] }));
    }
    return count;
  }

  /** @type {CustomAdapter['findOne']} */
  const findOne = async (request) => (await findMany({ ...request, limit: 1 }))[0] ?? null;

  /** @param {Model & {where: CleanedWhere[]}} request @param {Operation[]} patch @returns {Promise<any>} */
  async function patchOne(request, patch) {
    const rows = await open(request);
    return (await rows.claim(filterOf(request.where), jsonPatch(patch)).catch(markDuplicate))?.document ?? null;
  }

  /** Runs `write` on the first match, in a transaction that runs again if that row changes meanwhile.
   *  @param {Model & {where: CleanedWhere[]}} request
   *  @param {(own: Scope & {tx: Transaction}, name: string, row: Row) => Row} write @returns {Promise<any>} */
  async function writeOne(request, write) {
    const { name } = await open(request);
    return scope.atomically(async (own) => {
      const row = await own.tx.first(name, filterOf(request.where));
      return row ? write(own, name, row) : null;
    }).catch(markDuplicate);
  }

  return {
    findMany,
    deleteMany,
    findOne,
    count: async (request) => (await open(request)).count(filterOf(request.where)),

    async update(request) {
      try {
        return await repeatAfterFailover(() => patchOne(request, assignmentsOf(request.update)));
      } catch (/** @type {any} */ error) {
        // The update has taken effect, but its response was lost, and the row was written again since.
        const current = error.code === 'document_changed' && (await findOne(request));
        if (current) return current;
        throw error;
      }
    },

    async updateMany(request) {
      const [rows, filter, patch] = [await open(request), filterOf(request.where), assignmentsOf(request.update)];
      return repeatAfterFailover(() => rows.patchAll(filter, jsonPatch(patch))).catch(markDuplicate);
    },

    /** @returns {Promise<any>} */
    async create(request) {
      const [rows, data] = [await open(request), request.data];
      if (!isSerial || data.id !== undefined) return rows.add(data).catch(markDuplicate);
      const id = await nextSerialId(db, db.collection(`${namePrefix}serial_ids`), db.collection(rows.name));
      return rows.add({ ...data, id }).catch(markDuplicate);
    },

    async delete(request) {
      if (request.where.length > 0) await deleteMany(request);
    },

    consumeOne: (request) =>
      writeOne(request, async (own, name, row) => {
        await releaseDependents(referencesIn(own), keyOf(request), [row]);
        own.tx.delete(name, row.id);
        return row;
      }),

    async incrementOne(request) {
      const steps = Object.entries(request.increment);
      const patch = steps.map(([name, value]) => ({ op: 'increment', path: pointerTo(name), value, from: 0 }));
      const whole = [...patch, ...assignmentsOf(request.set)];

      // better-auth counts null as 0, and a node does not.
      const readAndPatch = () =>
        writeOne(request, ({ tx }, name, row) => {
          const zeros = Object.fromEntries(steps.filter(([field]) => row[field] === null).map(([field]) => [field, 0]));
          tx.patch(name, row.id, jsonPatch([...assignmentsOf(zeros), ...whole]));
          return tx.get(name, row.id);
        });
      // A failed patch would end the whole transaction.
      if (scope.tx) return readAndPatch();
      return patchOne(request, whole).catch((error) => {
        if (error.code !== 'patch_not_applicable') throw error;
        return readAndPatch().catch((again) => Promise.reject(again.code === 'transaction_failed' ? error : again));
      });
    },
  };
}

/** better-auth exports no version, and notes it globally only once it has started. So each transaction looks there. */
function requireRecentVersion() {
  const version = /** @type {any} */ (globalThis)[Symbol.for('better-auth:global')]?.version;
  if (typeof version !== 'string' || version.localeCompare(OLDEST_VERSION, 'en', { numeric: true }) >= 0) return;
  throw new Error(
    `Coracle's adapter needs better-auth ${OLDEST_VERSION} or later, but this is ${version}. If a transaction runs ` +
      'again, that version also calls the "after" hooks of its first run, for rows that were never stored. ' +
      'Run: npm install better-auth@latest',
  );
}

/** @param {Coracle} db @param {import('./better-auth.js').CoracleAdapterOptions} [options] */
export function coracleAdapter(db, { prefix: namePrefix = '', usePlural, debugLogs, ...others } = {}) {
  if (typeof db?.collection !== 'function') throw new TypeError('coracleAdapter() needs a client: new Coracle(nodes).');
  const [other] = Object.keys(others);
  if (other) throw new TypeError(`coracleAdapter() has no option "${other}". It has prefix, usePlural and debugLogs.`);
  const declared = new Map();

  /** @param {Scope} scope @param {BetterAuthOptions} options @returns {DBAdapter} */
  const adapterIn = (scope, options) => createAdapterFactory({
    config: {
      adapterId: 'coracle',
      adapterName: 'Coracle',
      usePlural,
      debugLogs,
      supportsJSON: true,
      supportsArrays: true,
      supportsDates: false,
      async transaction(work) {
        requireRecentVersion();
        return scope.atomically((own) => work(adapterIn(own, options))).catch(markDuplicate);
      },
      // The client reads an integer beyond 2^53 as a bigint.
      customTransformOutput: ({ data, fieldAttributes }) =>
        fieldAttributes.type === 'number' && typeof data === 'bigint' ? Number(data) : data,
    },
    adapter: (context) => operationsOf(db, scope, namePrefix, declared, context),
  })(options);
  return (/** @type {BetterAuthOptions} */ options) => adapterIn(new Scope(db), options);
}
