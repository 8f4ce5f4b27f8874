// Finds out what add() or put() has stored when the response is a replay without a body.

import { unknownOutcome } from './doubt.js';
import { copyAsJson, segment } from './encode.js';
import { CoracleError } from './errors.js';
import { sendReads } from './matches.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */

/** @param {Coracle} db @param {string} name of the collection @param {string} id @param {object} sent
 *  @param {api.Reply} replay @param {AbortSignal} [signal] */
export async function documentOfReplay(db, name, id, sent, replay, signal) {
  const document = copyAsJson(sent);
  // Only a strict schema changes a document.
  if (!replay.headers.get('Coracle-Strict')) return { id, ...document };
  try {
    const path = `${segment(name)}/${segment(id)}`;
    // That version is gone, or the replay would have shown it. The node completes the sent one, and stores nothing.
    const overlaid = { path, overlay: [{ path, document }] };
    return { id, ...(await sendReads(db, [overlaid], { signal }))[0].document };
  } catch (error) {
    if (!(error instanceof CoracleError)) throw error;
    // Outside a table, the sent document differs at most in the spelling of its times.
    if (replay.headers.get('Coracle-Strict') !== 'table') return { id, ...document };
    // Any other error would tell the program that it may repeat the write.
    throw unknownOutcome(`"${name}/${id}" was written, but cannot be read back. ${error.message}`, error);
  }
}
