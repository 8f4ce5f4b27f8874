// The calls that declare which fields of a collection hold the ids of another.

import { findCurrentNode } from './cluster.js';
import { nameOf, query, segment } from './encode.js';
import { hasCode, warnOnce } from './errors.js';
import { FLAG, TEXT, TIMEOUT, check, checkOptions, isOn, optionsOf } from './options.js';
import { CHECK_SECONDS } from './schema.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Collection } from './collection.js' */
/** @import { Kind } from './options.js' */
/** @import { Options } from './request.js' */

/** @type {Kind} */
const ON_DELETE = {
  takes: "'refuse', 'cascade' or 'null', as a string",
  test: (value) => ['refuse', 'cascade', 'null'].includes(value),
};
const REFERENCE = optionsOf('reference()', { onDelete: ON_DELETE, dryRun: FLAG, timeoutSeconds: TIMEOUT });
const GET_REFERENCES = optionsOf('getReferences()', {});
const REMOVE_REFERENCE = optionsOf('removeReference()', {}, 'It removes the reference of one field.');

/** @param {Collection} collection @param {unknown} field */
const referencePath = ({ path }, field) =>
  `${path}/references/${segment(check('The field of a reference', TEXT, field))}`;

/** Returns nothing if the reference does not exist.
 *  @param {Coracle} db @param {string} method @param {string} path @param {Options} options */
async function requestReferences(db, method, path, options) {
  try {
    return await db.request(method, path, { retry: 'plain', ...options });
  } catch (error) {
    if (hasCode(error, 'reference_not_found')) return undefined;
    throw error;
  }
}

/** @param {Coracle} db @param {Collection} collection @param {unknown} field @param {unknown} to
 *  @param {api.ReferenceOptions} [options] */
export async function declareReference(db, collection, field, to, options) {
  const { onDelete, dryRun, timeoutSeconds = CHECK_SECONDS, signal } = checkOptions(REFERENCE, options);
  const parameters = { to: nameOf(to), on_delete: onDelete, dry_run: isOn(dryRun) || undefined };
  const path = referencePath(collection, field) + query(parameters);
  await findCurrentNode(db, collection.name, { signal }); // A node that hangs must not get the long attempt.
  const reply = await requestReferences(db, 'PUT', path, { attemptSeconds: +timeoutSeconds, signal });
  for (const warning of reply?.body?.warnings ?? []) warnOnce(`reference() in "${collection.name}": ${warning}`);
}

/** @param {Coracle} db @param {Collection} collection @param {api.Abortable} [options] */
export async function readReferences(db, collection, options) {
  const { signal } = checkOptions(GET_REFERENCES, options);
  /** @type {api.Reference[]} */
  const all = (await requestReferences(db, 'GET', '/v1/references', { signal }))?.body;
  return all.filter((reference) => reference.collection === nameOf(collection));
}

/** @param {Coracle} db @param {Collection} collection @param {unknown} field @param {api.Abortable} [options] */
export async function deleteReference(db, collection, field, options) {
  const { signal } = checkOptions(REMOVE_REFERENCE, options);
  return Boolean(await requestReferences(db, 'DELETE', referencePath(collection, field), { signal }));
}
