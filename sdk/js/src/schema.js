// The calls for a collection's schema.

import { findCurrentNode } from './cluster.js';
import { query } from './encode.js';
import { hasCode } from './errors.js';
import { tooOld } from './matches.js';
import { FLAG, TIMEOUT, check, checkOptions, isOn, isPlainObject, optionsOf } from './options.js';
import { correctZodPatterns } from './patterns.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Collection } from './collection.js' */
/** @import { Kind } from './options.js' */
/** @import { Options } from './request.js' */

/** @type {Kind} */
const SCHEMA = {
  takes: "a JSON Schema, or a schema that converts to one, as zod's do from 4.2 on. getSchema() reads the current one",
  test: (value) => typeof value === 'boolean' || isPlainObject(value),
};
const DECLARE = optionsOf(
  'schema()',
  {
    existing: { takes: "'check' or 'keep'", test: (value) => value === 'check' || value === 'keep' },
    strict: FLAG,
    dryRun: FLAG,
    nullable: FLAG,
    timeoutSeconds: TIMEOUT,
  },
  'It takes strict, existing, dryRun, nullable and timeoutSeconds.', // A misspelt dry run would declare the schema.
);
const GET_SCHEMA = optionsOf('getSchema()', {});
const REMOVE_SCHEMA = optionsOf('removeSchema()', {}, 'It removes the whole schema.');

/** Converts a Standard Schema. Documents are what it puts out: they have its defaults, and no unknown fields.
 *  @param {any} given @param {string[]} warnings */
function jsonSchemaOf(given, warnings) {
  // The result of z.toJSONSchema() has a hidden "~standard" too, but is meant as it is.
  if (isPlainObject(given) && !Object.keys(given).includes('~standard')) return given;
  if (!given?.['~standard']) return given;
  const { jsonSchema: converter, vendor } = given['~standard'];
  const forZod = vendor === 'zod' && { libraryOptions: { override: correctZodPatterns(warnings) } };
  if (converter) return converter.output({ target: 'draft-2020-12', ...forZod });
  throw new TypeError('This schema does not convert itself to JSON Schema. Convert it, as with z.toJSONSchema().');
}

/** Returns nothing if the collection has no schema.
 *  @param {Coracle} db @param {Collection} collection @param {string} method @param {Options} options */
async function requestSchema(db, collection, method, options, parameters = {}) {
  try {
    const path = `${collection.path}/schema/current${query(parameters)}`;
    return await db.request(method, path, { retry: 'plain', ...options });
  } catch (error) {
    if (hasCode(error, 'schema_not_found')) return undefined;
    throw hasCode(error, 'not_found') ? tooOld('A schema', error) : error;
  }
}

/** @param {Coracle} db @param {Collection} collection @param {unknown} schema @param {api.SchemaOptions} [options]
 *  @returns {Promise<api.SchemaCheck>} */
export async function declareSchema(db, collection, schema, options) {
  const { strict, existing, dryRun, nullable, timeoutSeconds = 300, signal } = checkOptions(DECLARE, options);
  /** @type {string[]} */
  const warnings = [];
  const body = check('The first argument of schema()', SCHEMA, jsonSchemaOf(schema, warnings));
  await findCurrentNode(db, collection.name, { signal }); // A node that hangs must not get the long attempt.
  const request = { body, attemptSeconds: timeoutSeconds, signal };
  const parameters = {
    existing,
    strict: strict === undefined || strict === null ? undefined : isOn(strict),
    dry_run: isOn(dryRun) || undefined,
    nullable: isOn(nullable) || undefined,
  };
  const warn = (/** @type {{warnings?: string[]} | undefined} */ report) => {
    warnings.push(...(report?.warnings ?? []));
    for (const warning of warnings) console.warn(`coracle: schema() of "${collection.name}": ${warning}`);
  };
  const reply = await requestSchema(db, collection, 'PUT', request, parameters).catch((error) => {
    warn(error?.problem); // An ignored "nullable" may be why documents violate the schema.
    throw error;
  });
  warn(reply?.body);
  return warnings.length > 0 ? { ...reply?.body, warnings } : reply?.body;
}

/** @param {Coracle} db @param {Collection} collection @param {api.Abortable} [options] */
export const readSchema = async (db, collection, options) =>
  (await requestSchema(db, collection, 'GET', { signal: checkOptions(GET_SCHEMA, options).signal }))?.body;

/** @param {Coracle} db @param {Collection} collection @param {api.Abortable} [options] */
export const deleteSchema = async (db, collection, options) =>
  Boolean(await requestSchema(db, collection, 'DELETE', { signal: checkOptions(REMOVE_SCHEMA, options).signal }));
