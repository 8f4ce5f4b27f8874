// Reads the window of a live list as of one moment.
//
// Most windows fit into one page. The pages of a longer one are of different moments, so the changes since before the
// first page are applied to them. Writes never make this begin again. The node's order stays, and the client only
// finds the place of each document that those changes have moved.
//
// A page holds up to 50,000 documents or 2 MiB. The client sorts very long numbers, and letters outside ASCII in a
// caseless order, less exactly than a node. So a moved document may be out of order until the list's next result.

import { findCurrentNode } from './cluster.js';
import { isPosition, segment, stepsOfPath } from './encode.js';
import { FieldsSince } from './fields_since.js';
import { convertToUtc } from './iso_times.js';
import { LONG_PAGE_MAX, changesOf, fetchPage } from './matches.js';
import { pageRequest } from './queries.js';
import { schemaKindsOf } from './schema_kinds.js';

/** @import { Coracle } from './client.js' */
/** @import { Query } from './queries.js' */
/** @import { Options } from './request.js' */

/** @typedef {{document: any, revision: number}} WindowRow */

const SPARE_ROWS = 16; // for documents that leave the window while it is read
const ROOTS_MAX = 64; // the most names that a node takes in `fields`
const LISTED_NAME = /"(?:[^"\\]|\\.)*"|[^,]+/g;
const SORT_KEY = /(-?)("(?:[^"\\]|\\.)*"|[^,]+)/g;

/** @param {Coracle} db @param {Query} wanted @param {Options} options @returns {Promise<WindowRow[]>} */
export async function readWindow(db, wanted, options) {
  for (;;) {
    const page = await fetchPage(db, { ...pageRequest(wanted, wanted.limit, {}, LONG_PAGE_MAX), ...options });
    if (page.next === null || page.documents.length === wanted.limit) return page.documents;
    try {
      const hasNumbers = typeof page.documents[0]?.document.id === 'number';
      const ordered = hasNumbers ? await withTableOrder(db, wanted, options) : wanted;
      // The page above has checked the fields. A restarted node would refuse cursors with an old revision.
      return await readLongWindow(db, { ...ordered, fieldsSince: new FieldsSince() }, options);
    } catch (error) {
      // The last document of a page had very long sort values, and has changed.
      if (!String(error).includes('The list cannot continue')) throw error;
    }
  }
}

/** Without `sort`, the pages of a table with serial ids are in numeric order, and all others in the order of text.
 *  @param {Coracle} db @param {Query} wanted @param {Options} options @returns {Promise<Query>} */
async function withTableOrder(db, wanted, { signal }) {
  if (wanted.parameters.sort) return wanted;
  const [kinds, name] = [schemaKindsOf(db), segment(wanted.name)];
  await kinds.load([name], signal);
  return kinds.hasSerialIds(name) ? { ...wanted, parameters: { ...wanted.parameters, sort: 'id' } } : wanted;
}

/** @param {Coracle} db @param {Query} wanted @param {Options} options */
async function readLongWindow(db, wanted, options) {
  const { sort, collation, nulls, fields, q, search } = wanted.parameters;
  const keys = Array.from(String(sort || '').matchAll(SORT_KEY), ([, minus, name]) => ({
    steps: stepsOfName(name),
    sign: minus ? -1 : 1,
  }));
  const compare = rowOrder(keys, collation === 'caseless', nulls === 'last');
  const paths = fields ? String(fields).match(LISTED_NAME)?.map(stepsOfName) : undefined;
  const roots = paths && rootFields([...paths, ...keys.map(({ steps }) => steps)]);
  const pages = { ...wanted, parameters: { ...wanted.parameters, fields: roots } };
  const fetchChanges = changesOf(db, { ...wanted, parameters: { q, search, fields: roots } });
  /** @type {Options} */
  const slow = { ...options, lane: 'slow', attemptSeconds: db.attemptSeconds + 60 };
  let { position } = await fetchChanges({ wait_ms: 0 }, slow);
  /** @type {WindowRow[]} */
  let rows = [];
  /** The latest state of each document that has changed. @type {Map<string, WindowRow | undefined>} */
  const changed = new Map();
  /** It is null after the last page. @type {string | number | null | undefined} */
  let after;
  for (let missing = wanted.limit; ; ) {
    for (const enough = rows.length + missing + SPARE_ROWS; after !== null && rows.length < enough; ) {
      const request = pageRequest(pages, enough - rows.length, { after }, LONG_PAGE_MAX);
      const page = await fetchPage(db, { ...request, ...options });
      [rows, after] = [rows.concat(page.documents), page.next];
    }
    // The changes may come from a node that has not reached the moment of the last page.
    for (let isBehind = true; isBehind; ) {
      const { headers } = await findCurrentNode(db, wanted.name, { ...options, lane: 'slow' });
      const body = await fetchChanges({ since: position, wait_ms: 0 }, slow);
      position = body.position;
      isBehind = Number(position.split('-')[1]) < Number(headers.get('Coracle-Revision'));
      for (const { id, document, revision } of /** @type {any[]} */ (body.changes)) {
        if (id !== undefined) {
          changed.set(id, document && { document, revision });
        } else {
          // After a reset or a drop, the changes have all matches.
          [rows, after] = [[], null];
          changed.clear();
        }
      }
    }
    const current = mergeChanged(rows, changed, compare, after === null).slice(0, wanted.limit);
    missing = wanted.limit - current.length;
    if (missing > 0 && after !== null) continue;
    return paths ? current.map((row) => ({ ...row, document: project(row.document, paths) })) : current;
  }
}

/** Unless the rows are complete, the result ends where they end, since unread documents follow there.
 *  @param {WindowRow[]} rows @param {Map<string, WindowRow | undefined>} changed
 *  @param {(a: WindowRow, b: WindowRow) => number} compare @param {boolean} isComplete */
function mergeChanged(rows, changed, compare, isComplete) {
  const unplaced = new Map(changed);
  const kept = rows.flatMap((row) => {
    const id = String(row.document.id);
    if (!changed.has(id)) return row;
    const latest = unplaced.get(id);
    if (!latest || compare(row, latest) !== 0) return [];
    unplaced.delete(id);
    return latest;
  });
  const isInRange = (/** @type {WindowRow} */ row) => isComplete || compare(row, rows[rows.length - 1]) <= 0;
  const moved = [...unplaced.values()].flatMap((row) => (row && isInRange(row) ? row : [])).sort(compare);
  const merged = [];
  let next = 0;
  for (const row of kept) {
    while (next < moved.length && compare(moved[next], row) < 0) merged.push(moved[next++]);
    merged.push(row);
  }
  return merged.concat(moved.slice(next));
}

// ---- Fields

/** @param {string} listed a name in `fields` or `sort` */
const stepsOfName = (listed) => stepsOfPath(listed.startsWith('"') ? JSON.parse(listed) : listed);

/** Names whole top-level fields, since parts of an array would lose their positions. @param {string[][]} paths */
function rootFields(paths) {
  const pointer = (/** @type {string} */ name) => `/${name.replaceAll('~', '~0').replaceAll('/', '~1')}`;
  const roots = new Set(paths.map(([name]) => (/^\w+$/.test(name) ? name : JSON.stringify(pointer(name)))));
  return roots.size <= ROOTS_MAX ? [...roots].join() : undefined;
}

/** @param {unknown} value */
const hasParts = (value) => typeof value === 'object' && value !== null && !(value instanceof Number);

/** Keeps what a node returns for `fields`. @param {any} value @param {string[][]} paths @returns {any} */
function project(value, paths) {
  const isArray = Array.isArray(value);
  const entries = Object.entries(value).flatMap(([name, part]) => {
    const rests = paths.filter(([step]) => step === name || (isArray && step === '*')).map((path) => path.slice(1));
    if (rests.some((rest) => rest.length === 0)) return [[name, part]];
    // A name looks into each element of an array.
    if (isArray) rests.push(...paths.filter(([step]) => step !== '*' && !isPosition(step)));
    return rests.length > 0 && hasParts(part) ? [[name, project(part, rests)]] : [];
  });
  return isArray ? entries.map(([, part]) => part) : Object.fromEntries(entries);
}

// ---- The order of a list

/** @param {{steps: string[], sign: number}[]} keys @param {boolean} isCaseless @param {boolean} areNullsLast
 *  @returns {(a: WindowRow, b: WindowRow) => number} */
function rowOrder(keys, isCaseless, areNullsLast) {
  const partOf = (/** @type {any} */ value, /** @type {string} */ step) =>
    hasParts(value) && {}.propertyIsEnumerable.call(value, step) ? value[step] : undefined;
  const valueOf = (/** @type {unknown} */ document, /** @type {string[]} */ steps) => {
    const value = steps.reduce(partOf, document);
    return value === null && areNullsLast ? undefined : value;
  };
  return ({ document: a }, { document: b }) => {
    for (const { steps, sign } of keys) {
      const [x, y] = [valueOf(a, steps), valueOf(b, steps)];
      if (x === undefined && y === undefined) continue;
      if (x === undefined || y === undefined) return x === undefined ? 1 : -1;
      // Times go by their instants, and two spellings of one instant by their text. An id is never a time.
      const isId = steps.length === 1 && steps[0] === 'id';
      const byInstant = isId ? 0 : compareJson(instantOf(x), instantOf(y), isCaseless);
      const difference = sign * (byInstant || compareJson(x, y, isCaseless));
      if (difference !== 0) return difference;
    }
    return compareIds(String(a.id), String(b.id));
  };
}

/** Compares as a node does. @param {string} a @param {string} b */
export function compareIds(a, b) {
  // V8 throws its compiled code away after a read beyond the end of a string.
  const shared = Math.min(a.length, b.length);
  for (let at = 0; at < shared; at++) {
    // UTF-8 has the order of the code points.
    if (a[at] !== b[at]) return Number(a.codePointAt(at)) - Number(b.codePointAt(at));
  }
  return a.length - b.length;
}

/** @param {unknown} value */
const instantOf = (value) => (typeof value === 'string' ? convertToUtc(value) : value);

/** @param {any} value */
function rankOf(value) {
  if (value === null || typeof value === 'boolean') return [null, false, true].indexOf(value);
  return hasParts(value) ? 5 : typeof value === 'string' ? 4 : 3;
}

/** @param {any} a @param {any} b @param {boolean} isCaseless */
function compareJson(a, b, isCaseless) {
  if (rankOf(a) !== rankOf(b) || hasParts(a)) return rankOf(a) - rankOf(b);
  if (typeof a === 'string') return compareBytes(sortedBytes(a, isCaseless), sortedBytes(b, isCaseless));
  return Number(a > b) - Number(a < b);
}

/** Returns the bytes by which a node sorts a string. @param {string} text @param {boolean} isCaseless */
function sortedBytes(text, isCaseless) {
  return utf8Of(isCaseless ? text.normalize('NFD').replace(/[\u0300-\u036f]/g, '').toLowerCase() : text);
}

/** @param {string} text */
const utf8Of = (text) => new TextEncoder().encode(text);

/** @param {Uint8Array} a @param {Uint8Array} b */
function compareBytes(a, b) {
  const at = a.findIndex((byte, i) => byte !== b[i]);
  return at < 0 || at === b.length ? a.length - b.length : a[at] - b[at];
}
