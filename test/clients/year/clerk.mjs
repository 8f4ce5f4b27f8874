// Carries out the task on each input line with the JavaScript client, and prints its outcome. See business.py.

import { createInterface } from 'node:readline';
import { Coracle, CoracleError, compute, gt, gte, increment } from '../../../sdk/js/coracle.js';

const db = new Coracle(process.argv.slice(2), { retrySeconds: 120 });
const having = { count: gt(1) };

const upsertOptions = ({ create, counter }) => ({ create, update: { [counter]: increment(1) } });

function changes({ counter, by, formula, set }) {
  if (counter) return { [counter]: increment(by) };
  if (!formula) return set;
  return { [formula.field]: compute({ if: [{ [formula.field]: gte(formula.from) }, formula.then, formula.else] }) };
}

/** The tasks spell count_distinct as the API does. */
async function groups(read, { count_distinct: countDistinct, ...options }) {
  const found = await read({ ...options, countDistinct, having });
  return found.map(({ countDistinct: counts, ...group }) => ({ ...group, count_distinct: counts }));
}

/** The client takes document locks for each run after the first. */
async function stamp({ table, id }) {
  let runs = 0;
  const visits = await db.transaction(async (tx) => {
    runs++;
    const stamped = ((await tx.get(table, id))?.visits ?? 0) + 1;
    tx.patch(table, id, { visits: stamped });
    return stamped;
  });
  return { results: [visits], has_locked: runs > 1 };
}

async function inTransaction(tx, steps) {
  const results = [];
  let firstId;
  for (const { call, table, id, values, options } of steps) {
    const row = JSON.parse(JSON.stringify(values), (_, value) => (value === '$new' ? firstId : value));
    let result = null;
    if (call === 'list') result = await tx.list(table, values, options);
    else if (call === 'groups') result = await groups((all) => tx.groups(table, values, all), options);
    else if (call === 'patchAll') result = await tx.patchAll(table, values, changes(options));
    else if (call === 'deleteAll') result = await tx.deleteAll(table, values);
    else if (call === 'patch') tx.patch(table, id, row, options);
    else if (call === 'delete') tx.delete(table, id);
    else if (call === 'upsert') {
      result = await tx.upsert(table, row, upsertOptions(options));
      firstId ??= result.id;
    } else {
      result = (await tx.insert(table, row)).id;
      firstId ??= result;
    }
    results.push(result);
  }
  return results;
}

async function alone({ call, table, id, values, options }) {
  const collection = db.collection(table);
  if (call === 'list') return collection.list(values, options).toArray();
  if (call === 'groups') return groups((all) => collection.groups(values, all), options);
  if (call === 'insert') return (await collection.add(values)).id;
  if (call === 'upsert') return collection.upsert(values, upsertOptions(options));
  if (call === 'patch') return (await collection.patch(id, values, options)).id;
  if (call === 'compute') return (await collection.patch(id, changes(options)))[options.formula.field];
  if (call === 'patchAll') return collection.patchAll(values, changes(options));
  if (call === 'deleteAll') return collection.deleteAll(values);
  if (call === 'reprice') return collection.patchAll({ cents: gte(0) }, changes(options));
  if (call === 'sync') return (await collection.addAll(values.rows, options)).length;
  return collection.delete(id, options);
}

async function carryOut(steps) {
  if (steps.length > 1) return { results: await db.transaction((tx) => inTransaction(tx, steps)) };
  return steps[0].call === 'stamp' ? stamp(steps[0]) : { results: [await alone(steps[0])] };
}

for await (const line of createInterface({ input: process.stdin })) {
  try {
    console.log(JSON.stringify(await carryOut(JSON.parse(line))));
  } catch (error) {
    if (!(error instanceof CoracleError)) throw error;
    console.log(JSON.stringify({ code: error.problem?.problem?.code ?? error.code, message: error.message }));
  }
}
