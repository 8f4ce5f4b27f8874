// Lets test_cases.py use the JavaScript client: it reads a command from each line, and prints events as lines of JSON.
// driver.py does the same for Python.

import { createInterface } from 'node:readline';

// conftest.py names the joined file, since the tests in JavaScript have the sources.
const client = process.env.CORACLE_CLIENT_JS ?? '../../../sdk/js/coracle.js';
const coracle = await import(client);
const { Coracle, CoracleError, ExactNumber, exclude, include, increment, jsonPatch, setTo, trustedFilter } = coracle;

const VALUES = {
  // The module has the first function of a chain, and each result has the next.
  $operators: (calls) => calls.reduce((chain, [name, ...given]) => chain[name](...given), coracle),
  $trustedFilter: trustedFilter,
  $increment: ([value, bounds]) => increment(value, bounds),
  $compute: coracle.compute,
  $include: include,
  $exclude: exclude,
  $setTo: setTo,
  $exact: (text) => (text.includes('.') ? new ExactNumber(text) : BigInt(text)),
  $date: (text) => new Date(text),
  $undefined: () => undefined,
  $nan: () => NaN,
  $infinity: () => Infinity,
  $time: (text) => new Date(text),
  $zoned: (text) => Object.assign(new Date(text), { toJSON: () => text }), // as libraries for time zones make them
  $enum: (text) => text,
  $set: (values) => new Set(values),
  $promise: async (value) => value,
  $instance: (fields) => Object.assign(new (class Fields {})(), fields),
  $toJSON: (value) => Object.create({ toJSON: () => value }),
  $symbol: (fields) => ({ ...fields, [Symbol('or')]: 1 }),
  $excludeEach: (values) => exclude(...values),
};

function decode(value) {
  if (Array.isArray(value)) return value.map(decode);
  if (typeof value !== 'object' || value === null) return value;
  const [[name, inner] = []] = Object.entries(value);
  if (Object.hasOwn(VALUES, name)) return VALUES[name](decode(inner));
  return Object.fromEntries(Object.entries(value).map(([field, each]) => [field, decode(each)]));
}

const camelCase = (name) => name.replace(/_(.)/g, (_, letter) => letter.toUpperCase());

/** An array in the place of a patch stands for a JSON patch. */
function callOf(holder, method, ...values) {
  const [changes, options] = values.slice(-2);
  if (['patch', 'patch_all', 'claim'].includes(method) && Array.isArray(changes)) values.splice(-2, 1, jsonPatch(changes));
  if (method === 'upsert' && Array.isArray(options?.update)) options.update = jsonPatch(options.update);
  return holder[camelCase(method)](...values);
}

function encode(_, value) {
  if (value === Infinity) return { $infinity: true };
  return typeof value === 'bigint' || value instanceof ExactNumber ? { $exact: `${value}` } : value;
}

const say = (event) => console.log(JSON.stringify(event, encode));
const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const hear = async () => JSON.parse((await lines.next()).value ?? process.exit());

let db, lock, job, transaction;
const warnings = [];
console.warn = (text) => warnings.push(text);
const runningJobs = new Map();

const COMMANDS = {
  connect(nodes, options) {
    db = new Coracle(nodes, options);
  },
  async collection(name, method, ...rest) {
    const result = await callOf(db.collection(name), method, ...rest);
    if (['read', 'claim'].includes(method)) return result && [result.document, result.revision];
    if (method === 'page') return [result.documents, result.total];
    return method === 'list' ? result.toArray() : result;
  },
  update(name, id, options) {
    const change = async (document) => {
      say({ read: document });
      return { ...document, ...decode(await hear()) };
    };
    return db.collection(name).update(id, change, options);
  },
  async changes(name, filter, options) {
    for await (const batch of db.collection(name).changes(filter, options)) say(batch);
  },
  request: async (method, path) => (await db.request(method, path)).status,
  warnings: () => warnings,
  live: (name, filter, options) =>
    db.collection(name).live(filter, (shown) => say({ shown }), { ...options, onError() {} }).done,
  transaction: (operations) => db.transaction((tx) => collect(tx, operations)),
  async read(reads) {
    const plan = (view, [method, ...rest]) => view[method](...rest);
    const paired = (result, [method]) => (method === 'page' ? [result.documents, result.total] : (result ?? null));
    const results = await db.read((view) => mapValues(reads, (read) => plan(view, read)));
    return mapValues(reads, (read, key) => paired(results[key], read));
  },
  transact: (options) => db.transaction(obeyingFunction(), options),
  finish_reading: () => job.finish(obeyingFunction()),
  tx: (method, ...rest) =>
    method === 'holding' ? transaction.holding(lock) : callOf(transaction, method, ...rest),
  tx_together: (calls) => Promise.all(calls.map(([method, ...rest]) => callOf(transaction, method, ...rest))),
  upserts: (name, keys, options) => Promise.all(keys.map((key) => db.collection(name).upsert(key, options))),
  async increments(name, id, n) {
    const increase = async (tx) => tx.put(name, id, { n: ((await tx.get(name, id))?.n ?? 0) + 1 });
    await Promise.all(Array.from({ length: n }, () => db.transaction(increase)));
  },
  push: (name, data, options) => db.queue(name).push(data, options),
  lock: (name, options) =>
    db.lock(name, options, (held) => {
      lock = held;
      const tell = () => say({ lost: true });
      lock.signal.addEventListener('abort', tell);
      say({ token: lock.token });
      return obey().finally(() => lock.signal.removeEventListener('abort', tell));
    }),
  finish: (operations) => job.finish((tx) => collect(tx, operations)),
  work(name, options) {
    const handle = async (data, current) => {
      job = current;
      say({ job: data, tries: job.tries });
      const { fail, stop } = await obey();
      if (stop) worker.stop();
      if (fail) throw new Error(fail);
    };
    const worker = db.queue(name).work(handle, { ...options, onError() {} });
    return worker.done;
  },
  queue: (name, method, ...rest) => db.queue(name)[camelCase(method)](...rest),
  // The next commands start and end work in the background.
  serve(name, options) {
    const handle = (data, { tries }) =>
      new Promise((resolve) => {
        runningJobs.set(data, resolve);
        say({ job: data, tries });
      });
    db.queue(name).work(handle, { ...options, onError() {} });
  },
  release: (data) => runningJobs.get(data)(),
  follow(key, name, filter) {
    const onError = ({ code }) => say({ list: key, failed: code });
    db.collection(name).live(filter, (shown) => say({ list: key, shown }), { onError }).done.catch(onError);
  },
};

function mapValues(values, change) {
  if (Array.isArray(values)) return values.map(change);
  return Object.fromEntries(Object.entries(values).map(([key, value]) => [key, change(value, key)]));
}

/** Returns the function of a transaction. Each of its runs obeys commands. */
function obeyingFunction() {
  let run = 0;
  return async (tx) => {
    transaction = tx;
    say({ run: ++run });
    const { result, fail } = await obey();
    if (fail) throw new Error(fail);
    return result;
  };
}

function collect(tx, operations) {
  return operations.map(([method, ...rest]) => {
    if (method === 'holding') return tx.holding(lock);
    const options = Object.fromEntries(Object.entries(rest.pop()).map(([name, value]) => [camelCase(name), value]));
    return method === 'push' ? tx.queue(rest[0]).push(rest[1], options) : callOf(tx, method, ...rest, options);
  });
}

/** Runs commands until `end`, and returns its options. A lock and a job run commands too. */
async function obey() {
  for (;;) {
    const [command, values, named] = await hear();
    if (command === 'end') return named;
    const options = Object.fromEntries(Object.entries(named).map(([name, value]) => [camelCase(name), value]));
    try {
      say({ result: (await COMMANDS[command](...decode(values), decode(options))) ?? null });
    } catch (error) {
      const { name, code, message, outcomeUnknown: unknown, problem, violation } = error;
      say({ error: error instanceof CoracleError ? name : 'misuse', code, message, unknown, problem, violation });
    }
  }
}

await obey();
