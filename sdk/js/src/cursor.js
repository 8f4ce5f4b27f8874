// paginate(): pages whose cursor may go to a browser, and come back changed.
//
// A cursor is the list's order, a newline and the node's `after`, in base64url. Only `after` reaches the node, as one
// JSON string, so a forged cursor can choose nothing but a position in the caller's own list.

import { namesIn, stepsOfPath } from './encode.js';
import { CoracleError } from './errors.js';
import { readOf, sendReads } from './matches.js';
import { finishPage, listQuery, pageRequest } from './queries.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */

const CURSOR_TEXT = /^[\w-]{1,8192}$/;
const BEYOND_ASCII = /[^\0-\x7f]/;
const CURSOR_REFUSAL = /parameter after\b|^The list cannot continue/;
const AFTER_BYTES_MAX = 4098; // as a JSON string; a node gives no longer one

/** @param {unknown} [cause] */
function invalidCursor(cause) {
  const detail = 'The cursor is damaged, outdated, or belongs to another order. Begin again without a cursor.';
  return new CoracleError({ code: 'invalid_cursor', status: 400, detail }, { cause });
}

/** Returns the text's UTF-8, with a character for each byte. @param {string} text */
const bytesOfText = (text) => (BEYOND_ASCII.test(text) ? String.fromCharCode(...new TextEncoder().encode(text)) : text);

/** @param {string} bytes a character for each */
function textOfBytes(bytes) {
  if (!BEYOND_ASCII.test(bytes)) return bytes;
  return new TextDecoder().decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)));
}

/** @param {string} text */
const encodeCursor = (text) => btoa(bytesOfText(text)).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');

/** Returns the node's `after`. @param {unknown} cursor @param {string} order */
function decodeCursor(cursor, order) {
  if (typeof cursor !== 'string' || !CURSOR_TEXT.test(cursor) || cursor.length % 4 === 1) throw invalidCursor();
  const after = textOfBytes(atob(cursor.replaceAll('-', '+').replaceAll('_', '/'))).slice(order.length);
  const isTooLong = bytesOfText(JSON.stringify(after)).length > AFTER_BYTES_MAX;
  if (isTooLong || encodeCursor(order + after) !== cursor) throw invalidCursor();
  return after;
}

/** A cursor may go to a browser, and holds the sort values of the page's last document. It always has the id.
 *  @param {{sort?: unknown, fields?: unknown, join?: object, compute?: object}} parameters */
function refuseHiddenOrder({ sort, fields, join, compute }) {
  const returned = namesIn(fields).map(stepsOfPath);
  if (returned.length === 0) return;
  for (const name of namesIn(sort, true)) {
    const steps = stepsOfPath(name);
    if (steps[0] === 'id' || Object.hasOwn({ ...join, ...compute }, steps[0])) continue;
    if (returned.some((field) => field.every((step, i) => step === steps[i] || step === '*'))) continue;
    throw new TypeError(
      `paginate() sorts by "${name}", which the option fields leaves out, but its cursor would show it. ` +
        'Add it to fields, or sort by another field.',
    );
  }
}

/** @param {Coracle} db @param {unknown} collection @param {unknown} filter
 *  @param {api.PaginateOptions<any>} [options] */
export async function paginate(db, collection, filter, options) {
  const wanted = listQuery('paginate', collection, filter, options);
  refuseHiddenOrder(wanted.parameters);
  const { sort, collation, nulls, match } = wanted.parameters;
  const order = `${sort || ''};${collation ?? ''};${match ? 'match' : ''}${nulls ? ';nulls' : ''}\n`;
  const cursor = options?.cursor ?? '';
  const after = cursor === '' ? undefined : decodeCursor(cursor, order);
  const read = readOf(pageRequest(wanted, wanted.limit, { after }));
  try {
    const [page] = await sendReads(db, [read], { signal: wanted.signal });
    const { documents, next } = finishPage(wanted, page, wanted.limit);
    return { documents, next: next === null ? null : encodeCursor(order + next) };
  } catch (/** @type {any} */ error) {
    throw after && error?.status === 400 && CURSOR_REFUSAL.test(error.message) ? invalidCursor(error) : error;
  }
}
