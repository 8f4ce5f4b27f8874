// The two ways to change or delete many documents. Both reach only documents that were counted for the user, and that
// still match.
//
// A change by filter takes thousands of ids in one request, and is fast. But if it is interrupted, nobody knows which
// documents it has reached, and it may even continue. So the console uses it only for edits that do no harm when they
// are repeated.
//
// Chosen rows, and edits such as an increment, go in transactions. Each write is conditional on a revision, and each
// transaction has an idempotency key. So every document is changed once, whichever node dies. The matches of a ranked
// search go in transactions too, because a change by filter refuses `match`. So do those of a `$has` that it refuses.
//
// A node refuses a change whose filter selects too much, or whose patch fails on a match. But it checks each request by
// itself, and cannot see the filter behind a transaction. So the console first asks for a dry run of all parts.
//
// A condition protects a row only from its own write, and references reach it from other rows. So a delete whose
// cascade may take chosen rows also checks all that it has yet to delete. And a delete that sets references to null
// begins with the children, since its null would hide that somebody else has given a row another parent.

import { editsOf } from '../editor/edits.js';
import { withFilters } from '../relations/name_filters.js';
import { idIn } from '../relations/names.js';
import { curl } from '../shared/curl.js';
import { declarationsOf } from '../shared/declarations.js';
import { stepsOf, valueAt } from '../shared/fields.js';
import { pointerTo, read } from '../shared/json.js';
import { askList, filterFor, firstForFilter, rowsOf } from '../shared/list.js';
import { here } from '../shared/nodes.js';
import { ask, newKey, pathOf, Problem, write } from '../shared/request.js';
import { queryText, valueOf, withValue } from '../shared/route.js';
import { hasMatch, isOnlyForLists } from '../shared/search.js';
import { written } from '../shared/written.js';

/** @typedef {import('../shared/declarations.js').Reference} Reference */

const OPERATIONS_MAX = 128; // of a transaction
const CHECKS_MAX = 1000; // of a transaction
const LISTED_MAX = 1000; // documents of a page
const FILTER_IDS_MAX = 10000; // of a change by filter
const FILTER_IDS_LENGTH_MAX = 250000; // their characters, which fit a filter's 1 MiB in any script
const TRIES_MAX = 8; // for a document that others keep changing
const PATCHES_LENGTH_MAX = 30000; // in one curl command, whose body must fit into an argument
const TOO_LARGE = ['cascade_too_large', 'store_full', 'busy']; // a node that is short of memory may still take parts

/** The transactions here are only batches, so an undo need not keep them whole. */
const PREFERENCES = { Prefer: 'return=minimal, change-kind=batch' };

/** Returns the filter for the documents that an edit applies to, unless those are all. @param {Edit} edit
 * @returns {Pairs} */
function filtersOfEdit({ needs, needsValue }) {
  if (!needs) return [];
  return [needsValue ? [`${needs}:isNull`, 'false'] : [`${needs}:exists`, 'true']];
}

/** @param {string} collection @param {Pairs} filters @param {number | 'all'} limit @param {Edit} edit */
function requestByFilter(collection, filters, limit, edit) {
  const { json, seconds, isInParts } = edit;
  /** @type {Pairs} */
  const query = [...filtersOfEdit(edit), ...filters, ['limit', String(limit)]];
  if (seconds) query.push(['expires_in', seconds]);
  if (isInParts) query.push(['atomic', 'false']);
  return { path: pathOf(collection) + queryText(query), method: json ? 'PATCH' : 'DELETE' };
}

/** A line has no room for the ids. Its limit is the count that the user has seen.
 * @param {string} collection @param {Pairs} filters @param {number} limit @param {Edit} edit */
export function curlByFilter(collection, filters, limit, edit) {
  const { path, method } = requestByFilter(collection, filters, limit, edit);
  return curl(here().url + path, { method, json: edit.json });
}

/** Sends a change by filter once. @param {string} collection @param {Pairs} filters @param {string[]} ids as JSON
 * @param {Edit} edit @param {{change?: WholeChange, fieldsSince?: number}} request
 * @returns {Promise<{changed: number, headers: Headers}>} */
async function changeByFilter(collection, filters, ids, edit, request) {
  const { path, method } = requestByFilter(collection, withValue(filters, 'filter', 'body'), 'all', edit);
  const filter = valueOf(withFilters(filters, [`{"id":{"in":[${ids.join()}]}}`]), 'filter');
  const body = `{"filter":${filter}${edit.json ? `,"patch":${edit.json}` : ''}}`;
  const headers = { ...PREFERENCES, 'Content-Type': 'application/json' };
  const response = await ask(path, { ...request, method, body, headers, isOnce: true });
  return { changed: (await response.json()).changed, headers: response.headers };
}

/** Whether a change by filter takes these filters. The node has the rules for `$has`, so a dry run finds that out.
 * @param {string} collection @param {Pairs} filters @param {string[]} ids of the matches @param {boolean} isDelete */
export async function takesFilters(collection, filters, ids, isDelete) {
  if (!isOnlyForLists(filters)) return true;
  if (hasMatch(filters) || ids.length === 0) return false;
  const edit = { json: isDelete ? undefined : '{}', isRepeatable: true, words: '' };
  const trial = changeByFilter(collection, [...filters, ['dry_run', 'true']], ids.slice(0, 1), edit, {});
  return trial.then(() => true, () => false);
}

/** @param {Row} row */
const jsonIdOf = ({ members }) => members.get('id')?.source ?? '';

/** Returns the ids of all matches at one moment, as JSON. A million rows would take far more memory.
 * @param {string} collection @param {Pairs} filters @param {Asking} request */
export async function matchingIds(collection, filters, request) {
  const headers = { Accept: 'application/x-ndjson' };
  const { text } = await askList(collection, [...filters, ['fields', 'id']], { ...request, headers });
  return text.split('\n').flatMap((line) => (line ? line.slice(line.indexOf(':') + 1, -1).trim() : []));
}

/** @param {Row[]} rows @param {Edit} edit */
const concerned = (rows, { needs, needsValue }) =>
  rows.filter((row) => {
    const value = needs ? valueAt(row, needs) : undefined;
    return !needs || (value !== undefined && !(needsValue && value.source === 'null'));
  });

/** @param {string} collection @param {Row[]} rows @param {Edit} edit
 * @param {Row[]} checked further rows that must be unchanged; their checks follow the writes */
function transactionOf(collection, rows, { json, seconds }, checked = []) {
  const rest = (json ? `,"body":${json}` : '') + (seconds ? `,"expires_in":${seconds}` : '');
  const operationOf = (/** @type {string} */ method, /** @type {Row} */ { id, revision }, more = '') =>
    `{"method":"${method}","path":"${collection}/${encodeURIComponent(id)}","if_match":"\\"${revision}\\""${more}}`;
  const writes = rows.map((row) => operationOf(json ? 'patch' : 'delete', row, rest));
  return `{"operations":[${[...writes, ...checked.map((row) => operationOf('check', row))].join(',')}]}`;
}

/** @param {string} collection @param {Row[]} chosen @param {Edit} edit */
export function curlForRows(collection, chosen, edit) {
  if (edit.isInParts) return curlByFilter(collection, [filterFor(chosen)], chosen.length, edit);
  const rows = concerned(chosen, edit);
  const size = Math.min(OPERATIONS_MAX, Math.ceil(PATCHES_LENGTH_MAX / (edit.json?.length ?? 1)));
  const lines = [];
  for (let n = 0; n < rows.length; n += size) {
    const json = transactionOf(collection, rows.slice(n, n + size), edit);
    lines.push(curl(`${here().url}/v1/transactions`, { method: 'POST', json }));
  }
  return lines.join('; ');
}

/** Lists all matches at one moment. A change moves a document in a ranking, so pages could have it twice. It may also
 * rename the parent of a later one.
 * @param {string} collection @param {Pairs} filters @param {number} [fieldsSince]
 * @param {boolean} [isWhole] whether the rows have all fields, and not only the id */
export async function allMatches(collection, filters, fieldsSince, isWhole = false) {
  const request = { headers: { Accept: 'application/x-ndjson' }, fieldsSince };
  /** @type {Pairs} */
  const fields = isWhole ? [] : [['fields', 'id']];
  const { text } = await askList(collection, [...filters, ...fields, ['with', 'revision']], request);
  return rowsOf(`[${text.trim().replaceAll('\n', ',')}]`);
}

/** Returns the ids from a position on that fit into one request. @param {string[]} ids @param {number} from */
function partOf(ids, from) {
  let length = 0;
  return ids.slice(from, from + FILTER_IDS_MAX).filter((id) => (length += id.length + 1) <= FILTER_IDS_LENGTH_MAX);
}

/** Throws if a node would refuse to change these documents. Their ids stand in for `match` and `$has`.
 * @param {string} collection @param {Pairs} filters @param {string[]} ids as JSON @param {Edit} edit
 * @param {number | undefined} fieldsSince */
async function tryChange(collection, filters, ids, edit, fieldsSince) {
  /** @type {Pairs} */
  const query = [...filters.filter(([name]) => name.includes(':') || name === 'q'), ['dry_run', 'true']];
  for (let sent = 0, part; sent < ids.length; sent += part.length) {
    part = partOf(ids, sent);
    await changeByFilter(collection, query, part, edit, { fieldsSince });
  }
}

/** @param {Row} row @param {Reference} reference */
const parentOf = (row, { field }) => idIn(valueAt(row, field)) ?? '';

/** Returns the rows with each child before its parents, as far as cycles allow.
 * @param {Row[]} rows @param {Reference[]} references from their collection to itself */
function childrenFirst(rows, references) {
  const waiting = new Map(rows.map((row) => [row.id, { row, childrenLeft: 0 }]));
  const parentsOf = (/** @type {Row} */ row) =>
    references.flatMap((one) => (parentOf(row, one) !== row.id && waiting.get(parentOf(row, one))) || []);
  for (const row of rows) for (const parent of parentsOf(row)) parent.childrenLeft++;
  const ordered = new Set(rows.filter(({ id }) => waiting.get(id)?.childrenLeft === 0));
  for (const row of ordered) {
    for (const parent of parentsOf(row)) if (--parent.childrenLeft === 0) ordered.add(parent.row);
  }
  return [...new Set([...ordered, ...rows])];
}

/** Whether a document differs from its row only by what the action `null` writes. If a proxy hides the references, any
 * field may be one. @param {Row} row @param {Row} now
 * @param {import('../shared/declarations.js').Declarations} declarations
 * @param {Set<string>} deleted the ids that are gone from the row's collection */
function isOnlyNulled(row, now, { references, columns }, deleted) {
  const documentOf = (/** @type {Row} */ { members }) =>
    read(`{${Array.from(members, ([name, { source }]) => `${JSON.stringify(name)}:${source}`).join(',')}}`);
  // If the row's parent is still there, the null has replaced another one.
  const nullable = references.filter((one) => one.to !== one.collection || deleted.has(parentOf(row, one)));
  const pointers = nullable.map(({ field }) => pointerTo(stepsOf(field)));
  return editsOf(documentOf(row), documentOf(now)).every(({ steps, after }) => {
    if (after?.source === 'null') return references.length === 0 || pointers.includes(pointerTo(steps));
    return columns.some(({ name, rules }) => name === steps[0] && rules.timestamp === 'updated');
  });
}

/** Changes documents by filter. After an error, step() repeats the request that has failed. */
export class FilterRequests {
  /** @param {string} collection @param {{filters: Pairs, fieldsSince?: number}} target
   * @param {string[]} ids of the counted documents @param {WholeChange} change */
  constructor(collection, { filters, fieldsSince }, ids, change) {
    this.collection = collection;
    this.filters = filters;
    this.ids = ids;
    this.request = { change, fieldsSince };
    /** The number of ids whose requests have succeeded. */
    this.sent = 0;
    this.changed = 0;
  }

  get isDone() {
    return this.sent === this.ids.length;
  }

  /** @param {Edit} edit */
  async step(edit) {
    const { collection, filters, request } = this;
    const ids = partOf(this.ids, this.sent);
    const isFirstOfSeveral = this.sent === 0 && ids.length < this.ids.length;
    if (isFirstOfSeveral) await tryChange(collection, filters, this.ids, edit, request.fieldsSince);
    const { changed } = await changeByFilter(collection, filters, ids, edit, request);
    this.changed += changed;
    this.sent += ids.length;
  }
}

/** Changes documents in transactions. After an error, step() continues where it has stopped. */
export class Transactions {
  /** @param {string} collection @param {Target} target @param {string[]} ids of the counted matches of its filters
   * @param {Edit} edit @param {WholeChange} change */
  constructor(collection, { rows = [], filters, fieldsSince }, ids, edit, change) {
    this.change = change;
    this.fieldsSince = fieldsSince;
    this.collection = collection;
    /** @type {Pairs | undefined} */
    this.filters = filters && [...filters, ...filtersOfEdit(edit)];
    this.counted = new Set(ids);
    this.total = filters ? ids.length : rows.length;
    this.edit = edit;
    this.queue = concerned(rows, edit);
    /** The id after which the list continues; undefined at its end. @type {string | undefined} */
    this.after = filters && '';
    /** Matches that somebody else has written since they were listed. @type {Row[]} */
    this.contested = [];
    /** How often that has happened, by id. @type {Map<string, number>} */
    this.tries = new Map();
    this.size = OPERATIONS_MAX;
    this.sent = { json: '', key: '' };
    /** That transaction has no result yet, so it may have taken effect. */
    this.isUnsure = false;
    this.changed = 0;
    /** The ids that were left out because somebody else has written them. @type {string[]} */
    this.conflicts = [];
    /** The ids whose change the node has rejected. @type {string[]} */
    this.rejected = [];
    /** The revision before the first write. @type {number | undefined} */
    this.before = undefined;
    /** That of the last write. @type {number | undefined} */
    this.last = undefined;
    /** @type {import('../shared/declarations.js').Declarations | undefined} */
    this.declarations = undefined;
    /** Whether the queue has whole documents, and not only their ids. */
    this.hasWholeRows = !filters;
    this.isOrdered = false;
    /** The ids that its transactions have written, or that have gone with those. @type {Set<string>} */
    this.finished = new Set();
    /** A chosen row has changed, and the delete of the others might take it. */
    this.isHalted = false;
    /** The ids that need a dry run before the first write. A delete of chosen rows has nothing to try. */
    this.untried = filters ? ids : edit.json ? this.queue.map(jsonIdOf) : [];
  }

  get isDone() {
    const hasMore = this.queue.length > 0 || this.contested.length > 0 || this.after !== undefined;
    return !hasMore || this.isHalted || this.changed >= this.total;
  }

  async step() {
    await tryChange(this.collection, this.filters ?? [], this.untried, this.edit, this.fieldsSince);
    this.untried = [];
    if (this.queue.length > 0) return this.commit();
    if (this.contested.length > 0) {
      this.queue = (await this.list([filterFor(this.contested.slice(0, 1))])).rows;
      return void this.contested.shift();
    }
    if (this.filters && isOnlyForLists(this.filters)) return this.queueAll(this.filters);
    const { rows, next } = await this.list(this.after ? [['after', this.after]] : []);
    this.queue = rows.filter((row) => this.counted.has(jsonIdOf(row)));
    this.after = next ? rows.at(-1)?.id : undefined;
    return undefined;
  }

  /** A delete may set a later match's reference to null, after which it matches no more. Only the whole document tells
   * that from somebody else's change. @param {Pairs} filters */
  async queueAll(filters) {
    if (this.edit.mayCascade) {
      const { references } = (this.declarations ??= await declarationsOf(this.collection));
      this.hasWholeRows = references.some((reference) => reference.on_delete === 'null');
    }
    const matches = await allMatches(this.collection, filters, this.fieldsSince, this.hasWholeRows);
    this.queue = matches.filter((row) => this.counted.has(jsonIdOf(row)));
    this.after = undefined;
  }

  /** @param {Pairs} more */
  async list(more) {
    /** @type {Pairs} */
    const how = [['limit', String(LISTED_MAX)], ['count', 'false'], ['fields', 'id'], ['with', 'revision']];
    const { collection, filters = [], fieldsSince } = this;
    const { text, next } = await askList(collection, [...filters, ...more, ...how], { fieldsSince });
    return { rows: rowsOf(text), next };
  }

  /** Prepares the queue for a delete whose references may reach its own rows. */
  async prepareCascade() {
    if (this.edit.mayTakeOwnRows && this.queue.length > CHECKS_MAX)
      throw new Error(`Cascades may delete these rows with each other, so choose at most ${written(CHECKS_MAX)}.`);
    // A transaction without a result must be repeated as it was.
    if (!this.hasWholeRows || this.isOrdered || this.isUnsure) return;
    const { references } = (this.declarations ??= await declarationsOf(this.collection));
    const nulling = references.filter(({ to, on_delete: action }) => to === this.collection && action === 'null');
    this.queue = childrenFirst(this.queue, nulling);
    this.isOrdered = true;
  }

  /** Takes rows from the front of the queue, once they are written. @param {number} n */
  finish(n) {
    for (const { id } of this.queue.splice(0, n)) this.finished.add(id);
    this.changed += n;
  }

  async commit() {
    if (this.edit.mayCascade) await this.prepareCascade();
    const n = Math.min(this.size, this.queue.length);
    const checked = this.edit.mayTakeOwnRows ? this.queue.slice(n) : [];
    const json = transactionOf(this.collection, this.queue.slice(0, n), this.edit, checked);
    // If the answer was lost, the same transaction is sent again with the same key.
    if (this.sent.json !== json) this.sent = { json, key: newKey() };
    try {
      const request = { ...this.sent, headers: PREFERENCES, change: this.change, fieldsSince: this.fieldsSince };
      const { headers } = await write('POST', '/v1/transactions', request);
      this.isUnsure = false;
      this.last = Number(headers.get('ETag')?.replace(/\D/g, ''));
      this.before ??= this.last - 1;
      this.finish(n);
    } catch (error) {
      if (!(error instanceof Problem)) throw error;
      // Only the transaction's own result says what became of an earlier try.
      this.isUnsure ||= error.status === 0 || error.status >= 500;
      if (error.status === 413 && n > 1) this.size = Math.ceil(n / 2);
      else if (TOO_LARGE.includes(error.code) && this.edit.isInParts) await this.deleteInParts();
      else if (error.code === 'transaction_failed') await this.leaveOut(error.body);
      else throw error;
    }
  }

  /** Deletes the next document, whose cascade fits no transaction. After an error, the same request finishes it. */
  async deleteInParts() {
    this.isUnsure = true;
    const { collection, edit, change } = this;
    const noteRevisions = (/** @type {Headers} */ headers) => {
      this.before ??= Number(headers.get('Coracle-Revision-Before')) || undefined;
      this.last = Number(headers.get('Coracle-Revision')) || this.last;
    };
    const ids = [jsonIdOf(this.queue[0])];
    const { headers } = await changeByFilter(collection, [], ids, edit, { change }).catch((error) => {
      if (error instanceof Problem) noteRevisions(error.headers);
      throw error;
    });
    this.isUnsure = false;
    noteRevisions(headers);
    this.finish(1);
  }

  /** An earlier transaction may have deleted a queued document, or set its reference to null. That is no conflict.
   * Returns whether it has, and updates the queue. The next documents are often its siblings, so they are checked too.
   * @param {number} index */
  async followOwnCascade(index) {
    const rows = firstForFilter(this.queue.slice(index, index + OPERATIONS_MAX));
    const listed = await allMatches(this.collection, [filterFor(rows)], undefined, this.hasWholeRows);
    const current = new Map(listed.map((row) => [row.id, row]));
    const declarations = (this.declarations ??= await declarationsOf(this.collection));
    for (const { id } of rows) if (!current.has(id)) this.finished.add(id);
    const remaining = rows.flatMap((row) => {
      const now = current.get(row.id);
      if (!now) return [];
      const mayBeOwn = now.revision > Math.max(row.revision, this.before ?? 0) && now.revision <= (this.last ?? 0);
      const isOwn = this.hasWholeRows && mayBeOwn && isOnlyNulled(row, now, declarations, this.finished);
      return [isOwn ? { ...row, revision: now.revision } : row];
    });
    this.queue.splice(index, rows.length, ...remaining);
    this.changed += rows.length - remaining.length;
    return remaining[0] !== rows[0];
  }

  /** Ends the delete if others have changed chosen rows, and takes all those out of the queue. */
  async haltAtChangedRows() {
    /** @type {Map<string, number>} */
    const revisions = new Map();
    for (let rest = this.queue; rest.length > 0; ) {
      const rows = firstForFilter(rest.slice(0, OPERATIONS_MAX));
      for (const { id, revision } of await allMatches(this.collection, [filterFor(rows)])) revisions.set(id, revision);
      rest = rest.slice(rows.length);
    }
    const changed = this.queue.filter(({ id, revision }) => (revisions.get(id) ?? revision) !== revision);
    this.conflicts.push(...changed.map(({ id }) => id));
    this.queue = this.queue.filter((row) => !changed.includes(row));
    this.isHalted = changed.length > 0 && this.queue.length > 0;
    return changed.length > 0;
  }

  /** Takes the document that has failed out of the queue. @param {{operation: number, problem: any}} failure */
  async leaveOut({ operation, problem }) {
    this.isUnsure = false;
    // That would happen to all other documents too.
    if (problem.code === 'schema_replaced') throw new Problem(problem.status, problem.detail, problem);
    if (this.edit.mayCascade && this.changed > 0 && (await this.followOwnCascade(operation))) return;
    const isConflict = ['precondition_failed', 'document_not_found'].includes(problem.code);
    if (isConflict && this.edit.mayTakeOwnRows && (await this.haltAtChangedRows())) return;
    const [row] = this.queue.splice(operation, 1);
    const tries = (this.tries.get(row.id) ?? 0) + 1;
    this.tries.set(row.id, tries);
    if (isConflict && this.filters && tries < TRIES_MAX) this.contested.push(row);
    else (isConflict ? this.conflicts : this.rejected).push(row.id);
    if (!isConflict) throw new Error(`The document ${row.id} cannot be changed. ${problem.detail}`);
  }
}
