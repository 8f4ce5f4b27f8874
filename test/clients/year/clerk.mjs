// Carries out the task on each input line with the JavaScript client, and prints its outcome. See business.py.

import { createInterface } from 'node:readline';
import { Coracle, CoracleError, gt, gte, increment } from '../../../sdk/js/coracle.js';

const db = new Coracle(process.argv.slice(2), { retrySeconds: 120 });
const having = { count: gt(1) };

const upsertOptions = ({ create, counter }) => ({ create, update: { [counter]: increment(1) } });

async function inTransaction(tx, steps) {
  const results = [];
  let firstId;
  for (const { call, table, id, values, options } of steps) {
    const row = JSON.parse(JSON.stringify(values), (_, value) => (value === '$new' ? firstId : value));
    let result = null;
    if (call === 'list') result = await tx.list(table, values, options);
    else if (call === 'groups') result = await tx.groups(table, values, { ...options, having });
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
  if (call === 'groups') return collection.groups(values, { ...options, having });
  if (call === 'insert') return (await collection.add(values)).id;
  if (call === 'upsert') return collection.upsert(values, upsertOptions(options));
  if (call === 'patch') return (await collection.patch(id, values, options)).id;
  if (call === 'patchAll') {
    return collection.patchAll({ [options.counter]: gte(0) }, { [options.counter]: increment(options.by) });
  }
  if (call === 'sync') return (await collection.addAll(values.rows, options)).length;
  return collection.delete(id, options);
}

for await (const line of createInterface({ input: process.stdin })) {
  const steps = JSON.parse(line);
  try {
    const results = steps.length > 1 ? await db.transaction((tx) => inTransaction(tx, steps)) : [await alone(steps[0])];
    console.log(JSON.stringify({ results }));
  } catch (error) {
    if (!(error instanceof CoracleError)) throw error;
    console.log(JSON.stringify({ code: error.problem?.problem?.code ?? error.code, message: error.message }));
  }
}
