// A document as the store has it, in its own bytes, and the ways to change it.

import { askText, pathOf, Problem, write } from './request.js';

const SECOND = 1000;

/** Undefined: there is none. @param {string} collection @param {string} id
 * @returns {Promise<Stored | undefined>} */
export async function stored(collection, id) {
  try {
    const { text, headers } = await askText(pathOf(collection, id));
    const seconds = Number(headers.get('Coracle-Expires-In'));
    const expires = seconds > 0 ? Date.now() + seconds * SECOND : undefined;
    return { text, etag: headers.get('ETag') ?? '', expires };
  } catch (error) {
    if (error instanceof Problem && error.status === 404) return undefined;
    throw error;
  }
}

/** The condition that the document is as it was seen: this one, or none. @param {{etag: string} | undefined} seen
 * @returns {Record<string, string>} */
export const unchanged = (seen) => (seen ? { 'If-Match': seen.etag } : { 'If-None-Match': '*' });

/** As a query: a document that is to be deleted at some time keeps that time.
 * @param {{expires?: number}} seen */
export const lifetime = (seen) =>
  seen.expires ? `?expires_in=${Math.max(1, Math.ceil((seen.expires - Date.now()) / SECOND))}` : '';

/** The revision, as people say it. @param {Stored} document */
export const revision = ({ etag }) => `revision ${etag.replaceAll('"', '')}`;

/** @param {string} collection @param {string} id @param {Stored | undefined} seen undefined: whatever it is now
 * @param {WholeChange} change */
export const remove = (collection, id, seen, change) =>
  write('DELETE', pathOf(collection, id), { headers: seen && unchanged(seen), change });

/** Puts back what was deleted, unless somebody has made another one. @param {string} collection @param {string} id
 * @param {Stored} seen @param {boolean} keepsTimestamps of a table */
export function restore(collection, id, seen, keepsTimestamps) {
  const query = new URLSearchParams(lifetime(seen));
  if (keepsTimestamps) query.set('timestamps', 'keep');
  const path = [pathOf(collection, id), String(query)].filter(Boolean).join('?');
  return write('PUT', path, { json: seen.text, headers: unchanged(undefined) });
}
