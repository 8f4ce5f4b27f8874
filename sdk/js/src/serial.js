// Reserves the numbers of a table with serial ids, for the writes that must know their ids before they are sent.

import { query, segment } from './encode.js';
import { Unavailable, hasCode } from './errors.js';
import { idValue } from './ids.js';
import { hasSerialModel, missingIdViolation, refusesUlids } from './model.js';
import { schemaKindsOf } from './schema_kinds.js';
import { newId } from './time.js';

/** @import { Coracle } from './client.js' */

/** Returns the greatest id that the table's counter could also give, or 0. @param {unknown[]} ids */
function greatestSerial(ids) {
  let greatest = 0;
  for (const id of ids) {
    const number = idValue(String(id));
    if (typeof number === 'number' && number > greatest) greatest = number;
  }
  return greatest;
}

/** Returns the first of `count` new numbers, or nothing if the collection has no serial ids.
 *  @param {Coracle} db @param {string} name @param {number} count
 *  @param {unknown[]} givenIds of documents that are not stored yet; the numbers lie above them
 *  @param {AbortSignal} [signal] @returns {Promise<number | undefined>} */
export async function reserveIds(db, name, count, givenIds, signal) {
  const parameters = query({ count, after: greatestSerial(givenIds) || undefined });
  try {
    const { body } = await db.request('POST', `/v1/collections/${segment(name)}/ids/next${parameters}`, { signal });
    schemaKindsOf(db).noteSerialIds(name);
    return body.first;
  } catch (error) {
    if (hasCode(error, 'not_serial')) return undefined;
    if (!hasCode(error, 'outcome_unknown')) throw error;
    // A lost reservation only leaves a gap, so the program may repeat its call.
    const detail = `No node has reserved ids for "${name}" in time, so the documents that need one were not written.`;
    throw new Unavailable({ code: 'unavailable', detail }, { cause: error });
  }
}

/** Tells whether a new document can leave its id to the node. A model may have `id: z.int()` for a table whose serial
 *  ids were declared elsewhere. @param {Coracle} db @param {{name: string}} collection */
export const getsFittingId = (db, collection) =>
  !refusesUlids(collection) || hasSerialModel(collection) || schemaKindsOf(db).hasSerialIds(segment(collection.name));

/** Returns a serial id for a model that takes no ULID, and throws if the collection has none.
 *  @param {Coracle} db @param {{name: string}} collection @param {AbortSignal} [signal] */
export async function reserveFittingId(db, { name }, signal) {
  const id = await reserveIds(db, name, 1, [], signal);
  if (id === undefined) throw missingIdViolation();
  return id;
}

/** The new ids of one collection in one run of a transaction. Calls that start together share a reservation, and get
 *  their numbers in order. */
export class NewIds {
  #reserve;
  #mayBeSerial = true;
  /** @type {{count: number, first: Promise<number | undefined>} | undefined} */
  #unsent;

  /** @param {(count: number) => Promise<number | undefined>} reserve */
  constructor(reserve) {
    this.#reserve = reserve;
  }

  async next() {
    if (!this.#mayBeSerial) return newId();
    this.#unsent ??= { count: 0, first: Promise.resolve().then(() => this.#send()) };
    const position = this.#unsent.count++;
    const first = await this.#unsent.first;
    this.#mayBeSerial = first !== undefined;
    return first === undefined ? newId() : first + position;
  }

  #send() {
    const count = this.#unsent?.count ?? 0;
    this.#unsent = undefined;
    return this.#reserve(count);
  }
}
