// Reads what a collection's documents look like: from its schema, or from the documents themselves.

import { linesOf } from '../shared/feed.js';
import { read } from '../shared/json.js';
import { askList } from '../shared/list.js';
import { Proposal } from './proposal.js';
import { Problem, ask, askText, hasCode, pathOf, pause } from '../shared/request.js';

const SAMPLE_DOCUMENTS = 50;
const TURN_MS = 50; // of reading documents, after which the page may draw and take input

/** @typedef {'table' | 'strict' | 'plain'} SchemaKind */
/** `text` is '' and `kind` is undefined without a schema. `filling` has the paths of an unfinished table.
 * @typedef {{text: string, kind?: SchemaKind, filling?: string[], etag?: string}} Declared */

/** @param {string} collection */
export const schemaPath = (collection) => `${pathOf(collection)}/schema/current`;

/** Returns undefined if there is no schema. @param {string} collection @param {Asking} [request] */
export const askSchema = (collection, request) =>
  askText(schemaPath(collection), request).catch((error) => {
    if (!hasCode(error, 'schema_not_found')) throw error;
    return undefined;
  });

/** Fails if a proxy hides the list. Guessing a schema's kind would change that kind with the next declaration.
 * @param {Asking} [request]
 * @returns {Promise<{collection: string, strict?: true, table?: true, filling?: string[]}[]>} */
async function listSchemas(request) {
  try {
    const rows = JSON.parse((await askText('/v1/schemas', request)).text);
    if (Array.isArray(rows) && rows.every((row) => row?.collection)) return rows;
  } catch (error) {
    if (request?.signal?.aborted || (error instanceof Problem && error.body.type === 'about:blank')) throw error;
  }
  throw new Error('No node answers /v1/schemas, so the schema’s kind is unknown. A proxy must pass that path on.');
}

/** @param {string} collection @param {Asking} [request] @returns {Promise<Declared>} */
export async function declaredOf(collection, request) {
  const found = await askSchema(collection, request);
  if (!found) return { text: '' };
  const stored = { text: found.text, etag: found.headers.get('ETag') ?? '' };
  if (found.headers.get('Coracle-Table') === 'finished') return { ...stored, kind: 'table' };
  const row = (await listSchemas(request)).find((one) => one.collection === collection);
  if (row?.table) return { ...stored, kind: 'table', filling: row.filling };
  return { ...stored, kind: row?.strict ? 'strict' : 'plain' };
}

/** Returns the first documents. @param {string} collection @param {Asking} request */
export async function firstDocuments(collection, request) {
  const { text } = await askList(collection, [['limit', String(SAMPLE_DOCUMENTS)], ['count', 'false']], request);
  return read(text, 1).items ?? [];
}

/** Reads all documents, and keeps none in memory.
 * @param {string} collection @param {AbortSignal} signal @param {(count: number) => void} onProgress */
export async function proposalFor(collection, signal, onProgress) {
  const { body } = await ask(pathOf(collection), { signal, headers: { Accept: 'application/x-ndjson' } });
  const proposal = new Proposal();
  let turnEnd = performance.now() + TURN_MS;
  try {
    for await (const line of body ? linesOf(body) : []) {
      proposal.add(read(line));
      if (performance.now() < turnEnd) continue;
      signal.throwIfAborted();
      onProgress(proposal.count);
      if (!document.hidden) await pause(0); // a hidden page's timers take a second or more
      turnEnd = performance.now() + TURN_MS;
    }
  } catch (cause) {
    throw new Error('Not all documents could be read, so nothing is proposed. Try again.', { cause });
  }
  signal.throwIfAborted();
  return proposal;
}
