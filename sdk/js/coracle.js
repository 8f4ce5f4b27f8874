// The JavaScript client of Coracle, for browsers and Node.js 18 or later.
//
//   const db = new Coracle(['db1:8001', 'db2:8001', 'db3:8001']);
//   const ticket = await db.collection('tickets').add({ subject: 'The printer is on fire' });
//
// coracle.d.ts describes the interface, and docs/sdk.md is the manual. Every request passes Coracle.request(), which
// retries it at other nodes. Locks and queues follow docs/locks.md, so they work together with other clients.

/** @import * as api from './coracle.js' */

const environment = /** @type {any} */ (globalThis);

// ---- Errors ----

export class CoracleError extends Error {
  name = 'CoracleError';
  outcomeUnknown = false;
  /** @type {number | undefined} */
  revision;

  /** @param {api.Problem} problem @param {ErrorOptions} [options] */
  constructor(problem, options) {
    super(problem.problem ? `${problem.detail} ${problem.problem.detail}` : problem.detail, options);
    this.code = problem.code;
    this.status = problem.status;
    this.problem = problem;
  }
}

export class Conflict extends CoracleError {
  name = 'Conflict';
}

export class Unavailable extends CoracleError {
  name = 'Unavailable';
}

/** @param {unknown} error @param {string[]} codes @returns {error is CoracleError} */
const hasCode = (error, ...codes) => error instanceof CoracleError && codes.includes(error.code);

/** A proxy that compresses the response puts W/ before the ETag. @param {{headers: Headers}} response */
const revisionOf = ({ headers }) => Number(headers.get('ETag')?.replace(/\D/g, ''));

/** These codes say that a document is not the one that a conditional write has expected. @param {unknown} code */
const isMismatch = (code) => ['precondition_failed', 'document_not_found', 'patch_test_failed'].includes(`${code}`);

/** @param {Response} response @param {string} text */
function errorOfResponse(response, text) {
  const { status } = response;
  let problem = { status, code: 'unexpected_response', detail: `The response has the status ${status}.` };
  try {
    problem = { ...problem, ...parse(text), status };
  } catch {
    // A proxy's error page is no JSON.
  }
  const hasFailedTest = ['patch_test_failed', 'increment_out_of_range'].includes(problem.code);
  const error = status === 409 || status === 412 || hasFailedTest ? new Conflict(problem) : new CoracleError(problem);
  error.revision = revisionOf(response) || undefined;
  return error;
}

// ---- Ids and time ----

let lastId = 0n;

/** Returns a ULID that is greater than the one before. */
function newId() {
  // Node.js 18 has no global crypto. Its Math.random() is seeded well enough to keep ids apart.
  const weak = () => (Math.random() * 2 ** 32) >>> 0;
  const [high, low] = environment.crypto?.getRandomValues(new Uint32Array(2)) ?? [weak(), weak()];
  const time = BigInt(Date.now()) << 80n;
  lastId = (time > lastId ? time : lastId) + (BigInt(high) << 32n) + BigInt(low) + 1n;
  let id = '';
  for (const digit of lastId.toString(32)) id += '0123456789ABCDEFGHJKMNPQRSTVWXYZ'[parseInt(digit, 32)];
  return id.padStart(26, '0');
}

/** Returns a function that tells the milliseconds since now. It uses two clocks, since the monotonic one may stand
 *  still while the machine sleeps, and the other one may be set back. */
function stopwatch() {
  const [monotonic, wall] = [performance.now(), Date.now()];
  return () => Math.max(performance.now() - monotonic, Date.now() - wall);
}

/** Passes an abort on to the controller, until the returned function is called.
 *  @param {AbortSignal | undefined} signal @param {AbortController} controller */
function forwardAbort(signal, controller) {
  const abort = () => controller.abort(signal?.reason);
  if (signal?.aborted) abort();
  signal?.addEventListener('abort', abort);
  return () => signal?.removeEventListener('abort', abort);
}

/** Ends early if the signal is aborted. @param {number} ms @param {AbortSignal} [signal] @returns {Promise<void>} */
function pause(ms, signal) {
  return new Promise((resolve) => {
    const end = () => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', end);
      resolve();
    };
    const timer = setTimeout(end, signal?.aborted ? 0 : ms);
    signal?.addEventListener('abort', end);
  });
}

/** The pause is random, so that clients that have failed together do not retry together. @param {number} failures */
const backoffMs = (failures) => Math.min(5 * 2 ** failures, 250) * (0.5 + Math.random());

/** Repeats `step` until it is stopped. Only a malformed request ends it, since no retry would help.
 *  @param {api.TaskOptions} options @param {(signal: AbortSignal) => Promise<void>} step @returns {api.Task} */
function startTask({ signal: given, onError = console.error }, step) {
  const controller = new AbortController();
  const { signal } = controller;
  const run = async () => {
    while (!signal.aborted) {
      try {
        await step(signal);
      } catch (error) {
        if (signal.aborted) return;
        if (error instanceof CoracleError && error.status === 400) throw error;
        onError(error);
        await pause(1000, signal);
      }
    }
  };
  const unlink = forwardAbort(given, controller);
  const done = run().finally(unlink);
  const stop = () => {
    controller.abort();
    return done;
  };
  return { done, stop };
}

// ---- JSON that keeps all digits ----

export class ExactNumber extends Number {
  /** @param {string} text */
  constructor(text) {
    if (!/^-?(0|[1-9]\d*)(\.\d+)?(e[+-]?\d+)?$/i.test(text)) throw new TypeError(`${text} is not a JSON number.`);
    super(text);
    this.text = text;
  }

  toString() {
    return this.text;
  }
}

// JSON.parse() and JSON.stringify() see a long number as a string that begins with this random mark.
const MARK = newId();
const MARKED = new RegExp(`"${MARK}([^"]+)"`, 'g');
const LONG_NUMBER = /[:,[]\s*-?(?:[\d.]{16}|[\d.]+e)/i;
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.e+-]*/gi;

/** @param {string} text */
function parseNumber(text) {
  const number = Number(text);
  const digits = (/** @type {string} */ of) => of.replace(/e.*|\D/gi, '').replace(/^0+|0+$/g, '');
  if (text.length > 1000) return new ExactNumber(text);
  if (/^-?\d+$/.test(text)) return Number.isSafeInteger(number) ? number : BigInt(text);
  return digits(text) === digits(String(number)) ? number : new ExactNumber(text);
}

/** @param {string} text @returns {any} */
function parse(text) {
  if (!LONG_NUMBER.test(text)) return JSON.parse(text);
  const marked = text.replace(STRING_OR_NUMBER, (token) => (token[0] === '"' ? token : `"${MARK}${token}"`));
  return JSON.parse(marked, (_, value) =>
    typeof value === 'string' && value.startsWith(MARK) ? parseNumber(value.slice(MARK.length)) : value,
  );
}

/** @param {unknown} whole */
function stringify(whole) {
  const text = JSON.stringify(whole, (field, value) => {
    if (typeof value === 'bigint' || value instanceof ExactNumber) return MARK + value.toString();
    if (value instanceof Change) throw new TypeError(`"${field}": ${value.operation.op}() works only in a patch.`);
    // JSON.stringify() would write null, which removes the field in a patch.
    if (typeof value === 'number' && !Number.isFinite(value)) throw new TypeError(`"${field}": JSON has no ${value}.`);
    return value;
  });
  return text.replace(MARKED, '$1');
}

// ---- Paths, filters and patches ----

/** @param {any} value */
const isPlainObject = (value) =>
  typeof value === 'object' && value !== null && [Object.prototype, null].includes(Object.getPrototypeOf(value));

/** Rejects a name or an id that would give another path, which no node could notice. @param {unknown} name */
function segment(name) {
  const isText = typeof name === 'string' && !['', '.', '..'].includes(name);
  if (isText || typeof name === 'bigint' || Number.isSafeInteger(name)) return encodeURIComponent(String(name));
  throw new TypeError(`"${name}" is no valid name or id. Use an integer, or a string other than "", "." and "..".`);
}

/** Leaves out undefined values, and joins arrays with commas.
 *  @param {Record<string, unknown>} parameters @param {string[]} [filters] */
function query(parameters, filters = []) {
  const pairs = [...filters];
  for (const [name, value] of Object.entries(parameters)) {
    if (value !== undefined) pairs.push(`${name}=${encodeURIComponent(String(value))}`);
  }
  return pairs.length > 0 ? `?${pairs.join('&')}` : '';
}

/** Returns a filter's query parameters. No mistake may drop a condition, since that would widen a delete.
 *  @param {any} filter @param {string} [suffix] @returns {string[]} */
function encodeFilter(filter, suffix = '') {
  if (!isPlainObject(filter)) throw new TypeError('A filter is an object, such as { status: "open" }.');
  return Object.entries(filter).flatMap(([field, condition]) => {
    if (field === '$or' && suffix === '') return encodeAlternatives(condition);
    const operators = Object.entries(isPlainObject(condition) ? condition : { eq: condition });
    if (operators.length === 0) throw new TypeError(`The filter on "${field}" has no operator.`);
    return operators.map(([operator, operand]) => {
      const values = ['in', 'notIn', 'containsAny'].includes(operator) && Array.isArray(operand) ? operand : [operand];
      // A URL cannot hold an empty list. Every document has an id, so this matches all of them, or none.
      if (values.length === 0) return `id:exists${suffix}=${operator === 'notIn'}`;
      const texts = Array.from(values, (value) => encodeOperand(field, value));
      return `${encodeURIComponent(field)}:${encodeURIComponent(operator)}${suffix}=${texts.join(',')}`;
    });
  });
}

/** @param {unknown} filters */
function encodeAlternatives(filters) {
  const encoded = Array.isArray(filters) ? Array.from(filters, (filter) => encodeFilter(filter, ':or')) : [[]];
  if (encoded.some(({ length }) => length !== 1)) throw new TypeError('$or takes filters with one condition each.');
  return encoded.length > 0 ? encoded.flat() : ['id:exists=false'];
}

/** Strings keep their quotes, so that none is read as a number or a list. @param {string} field @param {any} value */
function encodeOperand(field, value) {
  const isScalar = ['string', 'number', 'bigint', 'boolean'].includes(typeof value) || value === null;
  if (isScalar || value instanceof ExactNumber || (value instanceof Date && value.toJSON())) {
    return encodeURIComponent(stringify(value));
  }
  const found = value === undefined ? 'undefined' : 'no string, number, boolean, date or null';
  throw new TypeError(`The filter on "${field}" is ${found}. Give it a value, or leave the field out.`);
}

/** An operation of a JSON patch that does not know its path yet. */
class Change {
  /** @param {{op: string} & Record<string, unknown>} operation */
  constructor(operation) {
    this.operation = operation;
  }
}

/** @param {api.Numeric} value @param {api.Bounds} [bounds] */
export const increment = (value = 1, bounds = {}) => new Change({ op: 'increment', value, from: 0, ...bounds });
/** @param {unknown} value */
export const include = (value) => new Change({ op: 'include', value });
/** @param {unknown} value */
export const exclude = (value) => new Change({ op: 'exclude', value });

/** @param {any} value @returns {boolean} */
const hasChange = (value) => value instanceof Change || (isPlainObject(value) && Object.values(value).some(hasChange));

/** Returns the JSON patch that has the effect of a merge patch. @param {any} value @returns {object[]} */
function toOperations(value, path = '') {
  if (value === undefined) return [];
  if (value instanceof Change) return [{ ...value.operation, path }];
  // To remove a missing field is an error, so it is added first.
  if (value === null) return [{ op: 'add', path, value }, { op: 'remove', path }];
  if (!isPlainObject(value)) return [{ op: 'add', path, value }];
  return Object.entries(value).flatMap(([field, inner]) =>
    toOperations(inner, `${path}/${field.replaceAll('~', '~0').replaceAll('/', '~1')}`),
  );
}

/** @param {unknown} changes */
const encodePatch = (changes) => (hasChange(changes) ? toOperations(changes) : changes);

/** @param {api.Conditions} options */
function conditionHeaders({ ifRevision, ifMissing }) {
  return {
    ...(ifRevision !== undefined && { 'If-Match': `"${ifRevision}"` }),
    ...(ifMissing && { 'If-None-Match': '*' }),
  };
}

// ---- The cluster ----

const MINIMAL = { Prefer: 'return=minimal' };
const NOT_SENT = ['ECONNREFUSED', 'ENOTFOUND', 'EAI_AGAIN'];

/** @param {string} node */
function nodeUrl(node) {
  const isOwnOrigin = environment.location && /^(\/|$)/.test(node);
  return (isOwnOrigin ? node : new URL(node.includes('://') ? node : `http://${node}`).href).replace(/\/+$/, '');
}

const isWrite = (/** @type {string} */ method) => method !== 'GET' && method !== 'HEAD';

/** Returns what all attempts of a request share. @param {string} method @param {api.RequestOptions} options */
function prepare(method, { body, headers: given, retry = 'key' }) {
  /** @type {Record<string, string>} */
  const headers = { ...given };
  if (body !== undefined) headers['Content-Type'] ??= 'application/json';
  if (isWrite(method) && retry === 'key') headers['Idempotency-Key'] ??= environment.crypto?.randomUUID?.() ?? newId();
  return { method, headers, body: body === undefined ? undefined : stringify(body) };
}

/** @param {Record<string, string>} headers @param {string | null} [token] */
function authorize(headers, token) {
  if (!token) return;
  // The error of fetch() would look like a network failure, and would quote the token.
  if (/[^!-~]/.test(token.trim())) throw new TypeError('The token has a character that no token has.');
  headers.Authorization = `Bearer ${token.trim()}`;
}

/** 409 and 412 are final. After any other error, an earlier attempt may still take effect.
 *  @param {CoracleError} error @param {boolean} isUnknown */
const markOutcome = (error, isUnknown) =>
  Object.assign(error, { outcomeUnknown: isUnknown && error.status !== 409 && error.status !== 412 });

/** Says what a failed attempt means: whether it may have taken effect, and where to retry it.
 *  @param {any} error @returns {{isUnknown: boolean, retry?: 'here' | 'elsewhere'}} */
function classify(error) {
  if (!(error instanceof CoracleError)) return { isUnknown: !NOT_SENT.includes(error.cause?.code), retry: 'elsewhere' };
  const { code, status = 0 } = error;
  if ([500, 502, 504].includes(status)) return { isUnknown: true, retry: 'elsewhere' };
  if (status === 503 || status === 408 || code === 'not_leader') return { isUnknown: false, retry: 'elsewhere' };
  if (code === 'idempotency_key_in_flight') return { isUnknown: true, retry: 'here' };
  return { isUnknown: false, retry: code === 'write_conflict' ? 'here' : undefined };
}

export class Coracle {
  #nodes;
  #turn = 0;
  #node; // Requests go here until it fails. After a redirect this is the leader, which need not be in #nodes.

  /** @param {string | readonly string[]} nodes @param {api.ClientOptions} [options] */
  constructor(nodes, { token = environment.process?.env?.CORACLE_TOKEN, retrySeconds = 30, attemptSeconds = 8 } = {}) {
    this.#nodes = (typeof nodes === 'string' ? nodes.split(',') : nodes).map((node) => nodeUrl(node.trim()));
    if (this.#nodes.length === 0) throw new TypeError('Name at least one node, such as "127.0.0.1:8001".');
    this.#node = this.#nodes[0];
    /** @type {api.ClientOptions['token']} */
    this.token = token;
    Object.defineProperty(this, 'token', { enumerable: false }); // so that it stays out of logs
    this.retrySeconds = retrySeconds;
    this.attemptSeconds = attemptSeconds;
  }

  /** @param {string} name */
  collection(name) {
    return new Collection(this, name);
  }

  /** @param {string} name */
  queue(name) {
    return new Queue(this, name);
  }

  /** @template R @param {(tx: Transaction) => R} build @param {api.Abortable} [options] */
  async transaction(build, { signal } = {}) {
    const tx = new Transaction();
    const result = await build(tx);
    await tx.commit(this, signal);
    return result;
  }

  /** @template R @param {string} name @param {api.LockOptions} options @param {(lock: Lock) => R} work */
  async lock(name, { seconds = 30, waitSeconds = Infinity, signal }, work) {
    const lock = await waitForLock(this, name, seconds, waitSeconds, signal);
    const unlink = forwardAbort(signal, lock.controller);
    try {
      const result = await work(lock);
      if (!lock.held) throw lock.loss;
      return result;
    } finally {
      unlink();
      await lock.release();
    }
  }

  /** @type {api.Coracle['request']} */
  async request(method, path, options = {}) {
    const { signal, retrySeconds = this.retrySeconds, attemptSeconds = this.attemptSeconds } = options;
    const request = prepare(method, options);
    const deadline = performance.now() + retrySeconds * 1000;
    for (let failures = 0, outcomeUnknown = false; ; failures++) {
      authorize(request.headers, typeof this.token === 'function' ? await this.token() : this.token);
      const node = this.#node;
      try {
        return await this.#attempt(node, path, request, attemptSeconds, signal);
      } catch (/** @type {any} */ error) {
        signal?.throwIfAborted();
        const { isUnknown, retry } = classify(error);
        outcomeUnknown ||= isWrite(method) && isUnknown;
        if (!retry) throw markOutcome(error, outcomeUnknown);
        if (retry === 'elsewhere') this.#leave(node);
        if (failures === 0 && error.status === 307) continue;
        if (performance.now() >= deadline || (outcomeUnknown && options.retry === 'never')) {
          throw unavailable(`${method} ${node}${path.split('?')[0]}`, error, outcomeUnknown);
        }
        if (failures > 0) await pause(backoffMs(failures), signal);
      }
    }
  }

  /** @param {string} node @param {string} path @param {RequestInit} request @param {number} seconds
   *  @param {AbortSignal} [signal] @returns {Promise<api.Reply>} */
  async #attempt(node, path, request, seconds, signal) {
    const controller = new AbortController();
    const unlink = forwardAbort(signal, controller);
    const ms = Math.min(seconds * 1000, 2 ** 31 - 1); // a longer timer would fire at once
    const timer = setTimeout(() => controller.abort(new Error(`No response within ${seconds} s.`)), ms);
    try {
      // fetch() would drop the token in a redirect. Browsers do not show where a redirect leads.
      const redirect = environment.location ? 'follow' : 'manual';
      const response = await fetch(node + path, { ...request, redirect, signal: controller.signal });
      const { status, headers } = response;
      const text = await response.text();
      if (response.ok) return { status, headers, body: text === '' ? undefined : parse(text) };
      const leader = status === 307 && /^https?:\/\/[^/]+/.exec(headers.get('Location') ?? '')?.[0];
      if (leader && (leader.startsWith('https:') || node.startsWith('http:'))) this.#node = leader;
      throw errorOfResponse(response, text);
    } finally {
      clearTimeout(timer);
      unlink();
    }
  }

  /** Of several requests that fail at one node, only the first moves on. @param {string} node */
  #leave(node) {
    for (let i = 0; i < this.#nodes.length && this.#node === node; i++) {
      this.#node = this.#nodes[++this.#turn % this.#nodes.length];
    }
  }
}

/** @param {string} request @param {any} cause @param {boolean} outcomeUnknown */
function unavailable(request, cause, outcomeUnknown) {
  const reason = cause.cause?.message || cause.cause?.code || cause.message;
  const detail = `${request} failed${outcomeUnknown ? ', but may have taken effect' : ''}: ${reason}`;
  const problem = { ...cause.problem, code: outcomeUnknown ? 'outcome_unknown' : 'unavailable', detail };
  return Object.assign(new Unavailable(problem, { cause }), { outcomeUnknown });
}

// ---- Collections ----

/** @typedef {api.Collection<any>} Methods */

class Collection {
  #db;

  /** @param {Coracle} db @param {string} name */
  constructor(db, name) {
    this.#db = db;
    this.name = name;
    this.path = `/v1/collections/${segment(name)}`;
  }

  /** @type {Methods['get']} */
  async get(id, options) {
    return (await this.read(id, options))?.document;
  }

  /** @type {Methods['read']} */
  async read(id, { signal } = {}) {
    try {
      const reply = await this.#db.request('GET', `${this.path}/${segment(id)}`, { signal });
      return { document: reply.body, revision: revisionOf(reply) };
    } catch (error) {
      if (hasCode(error, 'document_not_found')) return undefined;
      throw error;
    }
  }

  /** @type {Methods['add']} */
  async add(document, options = {}) {
    const { body, headers } = await this.#write('POST', this.path, document, options);
    // A replayed response has no body.
    return body ?? { ...document, id: document.id ?? headers.get('Location')?.split('/').pop() };
  }

  /** @type {Methods['put']} */
  async put(id, document, options = {}) {
    const { body } = await this.#write('PUT', `${this.path}/${segment(id)}`, document, options);
    return body ?? { id: String(id), ...document };
  }

  /** @type {Methods['patch']} */
  async patch(id, changes, options = {}) {
    const reply = await this.#write('PATCH', `${this.path}/${segment(id)}`, encodePatch(changes), options);
    if (reply.body) return reply.body;
    // The response is a replay. A later version would be wrong here, such as another client's number of a counter.
    const current = await this.read(id, options).catch(() => undefined);
    return current?.revision === revisionOf(reply) ? current.document : undefined;
  }

  /** @type {Methods['update']} */
  async update(id, change, { signal } = {}) {
    const deadline = performance.now() + this.#db.retrySeconds * 1000;
    for (let failures = 0; ; failures++) {
      const reply = await this.#db.request('GET', `${this.path}/${segment(id)}`, { signal });
      const document = await change(reply.body);
      if (!document) throw new TypeError('The function of update() must return the new document.');
      try {
        return await this.put(id, document, { ifRevision: revisionOf(reply), expiresIn: 'keep', signal });
      } catch (error) {
        if (!hasCode(error, 'precondition_failed') || performance.now() >= deadline) throw error;
        await pause(backoffMs(failures), signal);
      }
    }
  }

  /** @type {Methods['delete']} */
  async delete(id, options = {}) {
    try {
      await this.#write('DELETE', `${this.path}/${segment(id)}`, undefined, options);
      return true;
    } catch (error) {
      if (hasCode(error, 'document_not_found')) return false;
      throw error;
    }
  }

  /** @param {string} method @param {string} path @param {unknown} body
   *  @param {api.PatchOptions & api.Abortable} options */
  #write(method, path, body, options) {
    const { expiresIn, renew, create, signal } = options;
    const parameters = query({ expires_in: expiresIn, renew, create });
    return this.#db.request(method, path + parameters, { body, headers: conditionHeaders(options), signal });
  }

  /** @type {Methods['list']} */
  list(filter = {}, { sort, limit = Infinity, offset, fields, q, search, signal } = {}) {
    const parameters = { sort, offset, fields, ...searchParameters(q, search) };
    const filters = encodeFilter(filter);
    const documents = () => paginate(this.#db, this.path, filters, parameters, limit, signal);
    return { [Symbol.asyncIterator]: documents, toArray: () => toArray(documents()) };
  }

  /** @type {Methods['count']} */
  async count(filter = {}, { q, search, signal } = {}) {
    const parameters = query({ limit: 1, fields: 'id', ...searchParameters(q, search) }, encodeFilter(filter));
    const { headers } = await this.#db.request('GET', this.path + parameters, { signal });
    return Number(headers.get('X-Total-Count'));
  }

  /** @type {Methods['groups']} */
  async groups(filter, { by, sum, min, max, avg, sort, limit, q, search, signal }) {
    if (!(by ?? sum ?? min ?? max ?? avg)) throw new TypeError('groups() needs by, sum, min, max or avg.');
    const parameters = { group: by, sum, min, max, avg, sort, limit, ...searchParameters(q, search) };
    const { body } = await this.#db.request('GET', this.path + query(parameters, encodeFilter(filter)), { signal });
    // An average is rounded anyway, so it is a plain number.
    for (const { avg: averages = {} } of body) {
      for (const field of Object.keys(averages)) averages[field] &&= Number(averages[field]);
    }
    return body;
  }

  /** @type {Methods['patchAll']} */
  patchAll(filter, changes, options = {}) {
    return this.#changeAll('PATCH', filter, encodePatch(changes), options);
  }

  /** @type {Methods['deleteAll']} */
  deleteAll(filter, options = {}) {
    return this.#changeAll('DELETE', filter, undefined, options);
  }

  /** A change by filter takes no idempotency key, so it is not repeated once it may have begun.
   *  @param {string} method @param {unknown} filter @param {unknown} body @param {api.ChangeAllOptions<any>} options */
  async #changeAll(method, filter, body, { sort, limit = 'all', timeoutSeconds: attemptSeconds = 300, signal }) {
    const path = this.path + query({ sort, limit }, encodeFilter(filter));
    await this.#findCurrentNode({ signal });
    const options = { body, headers: MINIMAL, attemptSeconds, signal };
    return (await this.#db.request(method, path, { ...options, retry: 'never' })).body.changed;
  }

  /** Only a node that is in contact with the leader can answer a read. @param {api.RequestOptions} options */
  #findCurrentNode(options) {
    return this.#db.request('GET', `${this.path}?limit=1&count=false&fields=id`, options);
  }

  /** @type {Methods['drop']} */
  async drop(options = {}) {
    await this.#write('DELETE', this.path, undefined, options);
  }

  /** @type {Methods['index']} */
  async index(fields, { unique, signal } = {}) {
    const path = `${this.path}/indexes/${segment(String(fields))}${query({ unique: unique || undefined })}`;
    await this.#db.request('PUT', path, { retry: 'plain', signal });
  }

  /** @type {Methods['live']} */
  live(filter, show, { fields, q, search, ...options } = {}) {
    const filters = encodeFilter(filter);
    const [documents, revisions] = [new Map(), new Map()];
    const retrySeconds = Math.min(this.#db.retrySeconds, 2); // onError hears soon that the list may be old
    let since = '0';
    return startTask(options, async (signal) => {
      for (let isShown = false, isQuiet = true; ; isShown = true) {
        // Browsers have six connections to an origin for all tabs, so a hidden page gives its own up.
        while (environment.document?.hidden && !signal.aborted) await pause(250, signal);
        // A node that is cut off reports no changes, and no error either.
        if (isQuiet) await this.#findCurrentNode({ retrySeconds, signal });
        const parameters = query({ collection: this.name, since, fields, ...searchParameters(q, search) }, filters);
        const attemptSeconds = this.#db.attemptSeconds + (since === '0' ? 60 : 5);
        const path = `/v1/changes${parameters}&wait_ms=${isShown ? 5000 : 0}`;
        const { body } = await this.#db.request('GET', path, { attemptSeconds, retrySeconds, signal });
        const hasChanged = applyChanges(body.changes, documents, revisions);
        since = body.position;
        isQuiet = body.changes.length === 0;
        if (!hasChanged && isShown) continue;
        show([...documents.keys()].sort().map((id) => documents.get(id)), new Map(revisions));
      }
    });
  }
}

/** An empty search box finds everything. @param {string} [q] @param {unknown} [search] */
const searchParameters = (q, search) => (q?.trim() ? { q, search } : {});

/** @param {Coracle} db @param {string} path @param {string[]} filters @param {object} parameters @param {number} limit
 *  @param {AbortSignal} [signal] */
async function* paginate(db, path, filters, parameters, limit, signal) {
  /** @type {string | undefined} */
  let next = query({ ...parameters, limit: Math.min(limit, 1000), count: false }, filters);
  for (let left = limit; next && left !== 0; ) {
    /** @type {api.Reply} */
    const { body, headers } = await db.request('GET', path + next, { signal });
    yield* body.slice(0, left);
    left -= Math.min(left, body.length);
    next = /(\?[^>]*)>; rel="next"/.exec(headers.get('Link') ?? '')?.[1];
  }
}

/** @param {AsyncIterable<any>} items */
async function toArray(items) {
  const array = [];
  for await (const item of items) array.push(item);
  return array;
}

/** Returns whether the documents have changed.
 *  @param {any[]} changes @param {Map<string, unknown>} documents @param {Map<string, number>} revisions */
function applyChanges(changes, documents, revisions) {
  let hasChanged = false;
  for (const { id, document, revision, reset, dropped } of changes) {
    hasChanged ||= Boolean(reset || dropped || document || documents.has(id));
    if (document) {
      documents.set(id, document);
      revisions.set(id, revision);
    } else {
      for (const map of [documents, revisions]) {
        if (reset || dropped) map.clear();
        else map.delete(id);
      }
    }
  }
  return hasChanged;
}

/** Returns a function that waits until a matching document may have changed, for at most a second. Its first call
 *  returns at once. It hides errors, since its callers look for themselves afterwards.
 *  @param {Coracle} db @param {string} collection @param {object} filter @param {AbortSignal} [signal] */
function watch(db, collection, filter, signal) {
  /** @type {string | undefined} */
  let since;
  return async (ms = 1000) => {
    const parameters = { collection, since, fields: 'id', wait_ms: Math.ceil(Math.min(ms, 1000)) };
    const path = `/v1/changes${query(parameters, encodeFilter(filter))}`;
    try {
      since = (await db.request('GET', path, { retrySeconds: 0, attemptSeconds: 3, signal })).body.position;
    } catch {
      await pause(250, signal);
    }
  };
}

// ---- Transactions ----

class Transaction {
  /** @type {object[]} */
  #operations = [];
  /** The error to throw if the operation at an index fails. @type {Map<number, () => unknown>} */
  #errors = new Map();
  #isSent = false;

  /** @type {api.Transaction['add']} */
  add(collection, document, options = {}) {
    const id = /** @type {any} */ (document).id ?? newId(); // a replayed response would not tell the id
    this.#append('post', collection, [], { ...document, id }, options);
    return id;
  }

  /** @type {api.Transaction['put']} */
  put(collection, id, document, options = {}) {
    this.#append('put', collection, [id], document, options);
  }

  /** @type {api.Transaction['patch']} */
  patch(collection, id, changes, options = {}) {
    this.#append('patch', collection, [id], encodePatch(changes), options);
  }

  /** @type {api.Transaction['delete']} */
  delete(collection, id, options = {}) {
    this.#append('delete', collection, [id], undefined, options);
  }

  /** @type {api.Transaction['queue']} */
  queue(name) {
    return { push: (data, options) => String(this.add(name, newJob(data, options))) };
  }

  /** @param {Lock} lock */
  holding(lock) {
    if (!lock.held) throw lock.loss;
    this.#errors.set(this.#operations.length, () => lock.lose());
    this.patch(lock.collection, lock.name, lock.test);
  }

  /** @param {string} queue @param {string} id @param {number} revision */
  finishJob(queue, id, revision) {
    const detail = `The job "${id}" was put back or changed, so this worker cannot finish it.`;
    this.#errors.set(this.#operations.length, () => new Conflict({ code: 'job_lost', detail }));
    this.delete(queue, id, { ifRevision: revision });
  }

  /** @param {string} method @param {string | {name: string}} collection @param {api.Id[]} id @param {unknown} body
   *  @param {api.PatchOptions} options */
  #append(method, collection, id, body, { ifRevision, ifMissing, expiresIn, renew, create }) {
    if (this.#isSent) throw new TypeError('The transaction was sent already. Await all work inside its function.');
    this.#operations.push({
      method,
      path: [typeof collection === 'string' ? collection : collection.name, ...id].map(segment).join('/'),
      body: body && parse(stringify(body)), // a copy, since the caller may reuse the object
      if_match: ifRevision === undefined ? undefined : `"${ifRevision}"`,
      if_none_match: ifMissing ? '*' : undefined,
      expires_in: expiresIn,
      renew,
      create,
    });
  }

  /** @param {Coracle} db @param {AbortSignal} [signal] */
  async commit(db, signal) {
    this.#isSent = true;
    if (this.#operations.length === 0) return;
    try {
      const body = { operations: this.#operations };
      await db.request('POST', '/v1/transactions', { body, headers: MINIMAL, signal });
    } catch (error) {
      if (!hasCode(error, 'transaction_failed') || !isMismatch(error.problem.problem?.code)) throw error;
      throw this.#errors.get(error.problem.operation)?.() ?? error;
    }
  }
}

// ---- Locks ----

// These are parts of a lock's time to live.
const RENEW_AFTER = 1 / 4;
const ATTEMPT_FOR = 1 / 5;
const LOST_AFTER = 4 / 5;

class Lock {
  controller = new AbortController();
  signal = this.controller.signal;
  holder = newId();
  test = [{ op: 'test', path: '/holder', value: this.holder }];
  token = 0;
  /** @type {Conflict | undefined} */
  loss;
  #db;
  #seconds;
  #path;
  #revision = 0;
  #age = stopwatch(); // since the take, or the last successful renewal, was sent
  #isRenewing = false;
  /** @type {unknown} */
  #renewalError;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /** @param {Coracle} db @param {string} collection @param {string} name @param {number} seconds */
  constructor(db, collection, name, seconds) {
    this.#db = db;
    this.#seconds = seconds;
    this.#path = `/v1/collections/${segment(collection)}/${segment(name)}`;
    this.collection = collection;
    this.name = name;
  }

  /** This reads the clock, since a busy program runs its timers late. */
  get held() {
    if (this.#age() >= this.#seconds * 1000 * LOST_AFTER) this.lose(this.#renewalError);
    return !this.loss;
  }

  /** Returns false if somebody else has the lock. @param {AbortSignal} [signal] */
  async take(signal) {
    const headers = { 'If-None-Match': '*', 'Idempotency-Key': this.holder };
    try {
      const reply = await this.#send('PUT', { body: { holder: this.holder }, headers, signal });
      this.token = this.#revision = revisionOf(reply);
      while (this.#age() >= this.#seconds * 1000 * RENEW_AFTER) await this.#renew({ signal });
    } catch (/** @type {any} */ error) {
      if (isMismatch(error?.code)) return false;
      if (signal?.aborted) await this.#delete(0); // the request may have arrived
      throw error;
    }
    this.#tick();
    return true;
  }

  /** @param {unknown} [cause] */
  lose(cause) {
    const detail = `The lock "${this.name}" is no longer held. Another client may have it now.`;
    this.loss ??= new Conflict({ code: 'lock_lost', detail }, { cause });
    clearTimeout(this.#timer);
    this.controller.abort(this.loss);
    return this.loss;
  }

  async release() {
    const retrySeconds = this.held ? Math.min(this.#seconds / 2, this.#db.retrySeconds) : 0;
    this.lose();
    await this.#delete(retrySeconds);
  }

  /** A failure does no harm, since the lock expires. @param {number} retrySeconds */
  async #delete(retrySeconds) {
    // Renewals and transactions change the revision, and their responses may be lost.
    for (let ifRevision = this.#revision || 1; ifRevision; ) {
      try {
        await this.#send('DELETE', { headers: conditionHeaders({ ifRevision }), retry: 'plain', retrySeconds });
        return;
      } catch (/** @type {any} */ error) {
        ifRevision = error.problem?.current?.holder === this.holder ? error.revision : 0;
      }
    }
  }

  /** The timer never waits for a renewal. It runs at least once a second, to notice that the machine has slept. */
  #tick() {
    clearTimeout(this.#timer);
    if (!this.held) return;
    const renewInMs = this.#seconds * 1000 * RENEW_AFTER - this.#age();
    const lostInMs = this.#seconds * 1000 * LOST_AFTER - this.#age();
    this.#timer = setTimeout(() => this.#tick(), Math.min(renewInMs > 0 ? renewInMs : lostInMs, 1000));
    if (renewInMs <= 0 && !this.#isRenewing) this.#keep();
  }

  /** Each attempt is a request of its own, so that the new time counts from the attempt that has succeeded. */
  async #keep() {
    this.#isRenewing = true;
    try {
      await this.#renew({ retrySeconds: 0 });
    } catch (/** @type {any} */ error) {
      this.#renewalError = error;
      if (isMismatch(error.code)) this.lose(error);
      else await pause(Math.min(this.#seconds * 20, 250));
    }
    this.#isRenewing = false;
    this.#tick();
  }

  /** @param {api.RequestOptions} options */
  async #renew(options) {
    const age = stopwatch();
    this.#revision = revisionOf(await this.#send('PATCH', { body: this.test, retry: 'plain', ...options }));
    this.#age = age;
  }

  /** @param {string} method @param {api.RequestOptions} options */
  #send(method, options) {
    const path = this.#path + query({ expires_in: options.body && this.#seconds });
    const attemptSeconds = Math.min(Math.max(this.#seconds, 1) * ATTEMPT_FOR, this.#db.attemptSeconds);
    return this.#db.request(method, path, { ...options, attemptSeconds });
  }
}

/** @param {Coracle} db @param {string} name @param {number} seconds @param {number} waitSeconds
 *  @param {AbortSignal} [signal] */
async function waitForLock(db, name, seconds, waitSeconds, signal) {
  const deadline = performance.now() + waitSeconds * 1000;
  const changed = watch(db, 'locks', { id: String(name) }, signal);
  for (let isFirst = true; ; isFirst = false) {
    try {
      // A take that fails is still a write, so a client that waits reads first.
      if (isFirst || !(await db.collection('locks').get(name, { signal }))) {
        const lock = new Lock(db, 'locks', name, seconds);
        if (await lock.take(signal)) return lock;
      }
    } catch (error) {
      if (!(error instanceof Unavailable) || performance.now() >= deadline) throw error;
    }
    const leftMs = deadline - performance.now();
    if (leftMs <= 0) throw new Conflict({ code: 'lock_held', detail: `Another client holds the lock "${name}".` });
    await changed(leftMs);
  }
}

// ---- Queues ----

/** @param {unknown} data @param {api.PushOptions} [options] */
function newJob(data, { id, delaySeconds = 0 } = {}) {
  return { id, data, state: 'ready', due: Math.round(Date.now() + delaySeconds * 1000), tries: 0 };
}

class Queue {
  #db;

  /** @param {Coracle} db @param {string} name */
  constructor(db, name) {
    this.#db = db;
    this.jobs = db.collection(name);
  }

  /** @type {api.Queue<any>['push']} */
  async push(data, options = {}) {
    return (await this.jobs.add(newJob(data, options), { signal: options.signal })).id;
  }

  /** @type {api.Queue<any>['work']} */
  work(handler, { tries = 5, seconds = 30, onError = console.error, signal } = {}) {
    return startTask({ onError, signal }, async (stop) => {
      await this.jobs.index(['state', 'due'], { signal: stop }).catch((error) => {
        if (!hasCode(error, 'too_many_indexes', 'store_full')) throw error; // claims work without it, but scan
      });
      const alive = new Lock(this.#db, `${this.jobs.name}.workers`, newId(), seconds);
      if (!(await alive.take(stop))) return;
      try {
        await new Worker(this.#db, this.jobs, alive, handler, { tries, seconds, onError }).run(stop);
      } finally {
        await alive.release();
      }
    });
  }
}

/** Runs jobs one after the other, for as long as it holds the lock that shows that it is alive. */
class Worker {
  /** The ids of the jobs that were run since the last look for abandoned jobs. */
  #ran = new Set();

  /** @param {Coracle} db @param {Collection} jobs @param {Lock} alive @param {api.Handler<any>} handler
   *  @param {Required<Omit<api.WorkOptions, 'signal'>>} options */
  constructor(db, jobs, alive, handler, options) {
    this.db = db;
    this.jobs = jobs;
    this.alive = alive;
    this.handler = handler;
    this.options = options;
  }

  /** @param {AbortSignal} stop */
  async run(stop) {
    let changed;
    for (let nextLook = 0; this.alive.held && !stop.aborted; ) {
      if (performance.now() >= nextLook) {
        await this.#putBackAbandoned();
        nextLook = performance.now() + this.options.seconds * 1000 * RENEW_AFTER;
      }
      const claimed = await this.#claim();
      if (claimed && this.alive.held) {
        changed = undefined; // the changes during the job are of no interest
        await this.#perform(claimed.job, claimed.revision);
      } else {
        changed ??= watch(this.db, this.jobs.name, { state: 'ready' }, stop);
        await changed();
      }
    }
  }

  /** `stop` does not abort a claim, since that would abandon its job. */
  async #claim() {
    const filters = encodeFilter({ state: 'ready', due: { lte: Date.now() } });
    const body = encodePatch({ state: 'running', worker: this.alive.name, tries: increment(1) });
    try {
      const path = this.jobs.path + query({ sort: 'due', limit: 1 }, filters);
      const reply = await this.db.request('PATCH', path, { body, signal: this.alive.signal });
      return reply.body.changed > 0 ? { job: reply.body.documents[0], revision: revisionOf(reply) } : undefined;
    } catch (error) {
      if (hasCode(error, 'document_changed')) return undefined;
      throw error;
    }
  }

  /** @param {api.StoredJob<unknown>} stored @param {number} revision */
  async #perform({ id, data, tries }, revision) {
    const { tries: triesMax, onError } = this.options;
    if (tries > triesMax) {
      await this.#giveUp(id, revision, { state: 'failed', tries: tries - 1, error: 'Its worker did not finish it.' });
      return;
    }
    let isFinished = false;
    /** @type {api.Job<unknown>['finish']} */
    const finish = async (build) => {
      await this.db.transaction(async (tx) => {
        tx.finishJob(this.jobs.name, id, revision);
        await build?.(/** @type {any} */ (tx));
      });
      isFinished = true;
    };
    const job = { id, data, tries, signal: this.alive.signal, finish };
    this.#ran.add(id);
    try {
      await this.handler(data, job);
      if (!isFinished) await finish();
    } catch (error) {
      onError(error, job);
      if (isFinished) return;
      const due = Date.now() + Math.min(2 ** (tries - 1), 3600) * 1000;
      const message = String(error).slice(0, 1000).replace(/\p{Surrogate}/gu, '');
      await this.#giveUp(id, revision, { state: tries < triesMax ? 'ready' : 'failed', due, error: message });
    }
  }

  /** Jobs are listed first: a worker exists before its claims, so one that is missing afterwards is gone for good. */
  async #putBackAbandoned() {
    const { signal } = this.alive;
    const parameters = { fields: 'id,worker,tries', with: 'revision' };
    const filters = encodeFilter({ state: 'running' });
    const running = await toArray(paginate(this.db, this.jobs.path, filters, parameters, Infinity, signal));
    const workers = this.db.collection(this.alive.collection).list({ id: { ne: this.alive.name } }, { signal });
    const others = new Set(running.length > 0 ? (await workers.toArray()).map(({ id }) => id) : []);
    for (const { document: { id, worker, tries }, revision } of running) {
      if (others.has(worker)) continue;
      // A claim that a hanging node passes on late gets a job of which this worker has never heard.
      const wasNeverRun = worker === this.alive.name && !this.#ran.has(id);
      await this.#giveUp(id, revision, { state: 'ready', tries: wasNeverRun ? tries - 1 : tries });
    }
    this.#ran.clear();
  }

  /** Does nothing if the job has changed since that revision.
   *  @param {string} id @param {number} revision @param {object} changes */
  async #giveUp(id, revision, changes) {
    try {
      await this.jobs.patch(id, { ...changes, worker: null }, { ifRevision: revision });
    } catch (/** @type {any} */ error) {
      if (!isMismatch(error.code)) throw error;
    }
  }
}
