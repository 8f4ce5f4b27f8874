// The calls for a collection's schema.

import { findCurrentNode } from './cluster.js';
import { DECLARE_CONSTANT, convertModel, isModel } from './convert.js';
import { unknownOutcome } from './doubt.js';
import { query, stepsOfPath } from './encode.js';
import { Conflict, Unavailable, hasCode } from './errors.js';
import { requireSameDigits } from './microseconds.js';
import { modelOf } from './model.js';
import { FLAG, TIMEOUT, checkOptions, isOn, optionsOf } from './options.js';
import { schemaKindsOf } from './schema_kinds.js';
import { now } from './time.js';

/** @import * as api from '../coracle.js' */
/** @import { Coracle } from './client.js' */
/** @import { Collection } from './collection.js' */
/** @import { Options } from './request.js' */

export const CHECK_SECONDS = 300;
const FILL_ATTEMPT_SECONDS = 3600;
const FILL_ROUNDS_MAX = 10;

const DECLARE = optionsOf('schema()', {
  table: FLAG,
  strict: FLAG,
  formats: FLAG,
  existing: { takes: "'check', 'keep' or 'fill'", test: (value) => ['check', 'keep', 'fill'].includes(value) },
  dryRun: FLAG,
  nullable: FLAG,
  timeoutSeconds: TIMEOUT,
});
const GET_SCHEMA = optionsOf('getSchema()', {});
const REMOVE_SCHEMA = optionsOf('removeSchema()', {}, 'It removes the whole schema.');

/** Returns nothing if the collection has no schema.
 *  @param {Coracle} db @param {Collection} collection @param {string} method @param {Options} options */
async function requestSchema(db, collection, method, options, parameters = {}) {
  try {
    const path = `${collection.path}/schema/current${query(parameters)}`;
    return await db.request(method, path, { retry: 'plain', ...options });
  } catch (error) {
    if (hasCode(error, 'schema_not_found')) return undefined;
    throw error;
  } finally {
    if (method !== 'GET') schemaKindsOf(db).expire();
  }
}

/** Sends a declaration that fills documents. Its leader may fail long after the time for retries, so that time begins
 *  again whenever a filling was interrupted. The same request continues the filling.
 *  @param {Coracle} db @param {Collection} collection @param {Options} request @param {object} parameters */
async function requestFilling(db, collection, request, parameters, timeoutSeconds = Infinity) {
  const deadline = now() + timeoutSeconds * 1000;
  const callerRepeats = db.retrySeconds > 0;
  const options = { ...request, callerRepeats, attemptSeconds: Math.min(timeoutSeconds, FILL_ATTEMPT_SECONDS) };
  for (let round = 1; ; round++) {
    try {
      return await requestSchema(db, collection, 'PUT', options, parameters);
    } catch (error) {
      if (!(error instanceof Unavailable)) throw error;
      if (error.outcomeUnknown && callerRepeats && round < FILL_ROUNDS_MAX && now() < deadline) continue;
      if (round === 1 && !error.outcomeUnknown) throw error;
      throw unknownOutcome(`The table may be unfinished. Repeat the call to finish it. ${error.message}`, error);
    }
  }
}

/** @param {unknown} flag */
const optionalFlag = (flag) => (flag === undefined || flag === null ? undefined : isOn(flag));

/** Explains each field that stored documents lack because its default was withheld. The node cannot know that.
 *  @param {Map<string, string[]>} withheld @param {Partial<api.SchemaCheck>} [report] */
function explainMissingFields(withheld, report) {
  const missing = (report?.documents ?? [])
    .filter(({ rule }) => rule === 'required')
    .map(({ path }) => stepsOfPath(path));
  const isMissing = (/** @type {string[]} */ steps) =>
    missing.some((path) => path.length === steps.length && steps.every((step, i) => step === '*' || step === path[i]));
  const explanation =
    'is missing in stored documents, and its default was withheld from the table, since it looks computed. ' +
    `${DECLARE_CONSTANT} Otherwise declare it with .optional() at its end, call update(id, (old) => old) with the ` +
    'model for each document, and then remove .optional().';
  return [...withheld].filter(([, steps]) => isMissing(steps)).map(([field]) => `${field} ${explanation}`);
}

/** Returns the warnings of the conversion and of the node, and prints them.
 *  @param {Collection} collection @param {ReturnType<typeof convertModel>} converted
 *  @param {Partial<api.SchemaCheck>} [report] */
function printWarnings(collection, { warnings, withheld }, report) {
  const all = [...warnings];
  if (!modelOf(collection)) {
    const remedy = 'Write through db.collection(name, { model }), which fills it.';
    for (const field of withheld.keys()) all.push(`${field} has a computed default, which a table cannot have. ${remedy}`);
  }
  // The node cannot know that the model makes the ids.
  const makesIds = withheld.has('The field "id"');
  all.push(...(report?.warnings ?? []).filter((warning) => !(makesIds && warning.includes('but generated ids are'))));
  const distinct = [...new Set(all)];
  for (const warning of distinct) console.warn(`coracle: schema() of "${collection.name}": ${warning}`);
  return distinct;
}

/** A table stays one without the option, and must not get computed defaults then either.
 *  @param {Coracle} db @param {Collection} collection @param {unknown} schema
 *  @param {{table?: boolean, strict?: boolean}} level @param {AbortSignal} [signal] */
async function convertFor(db, collection, schema, { table, strict }, signal) {
  const converted = convertModel('schema()', schema, Boolean(table));
  const mustAsk = table !== false && strict !== false && isModel(schema);
  const current = mustAsk ? await requestSchema(db, collection, 'GET', { signal }) : undefined;
  if (!current?.headers.get('Coracle-Table')) return converted;
  const forTable = table ? converted : convertModel('schema()', schema, true);
  requireSameDigits(collection.name, current.body, forTable.schema);
  return forTable;
}

/** @param {Coracle} db @param {Collection} collection @param {unknown} schema @param {api.SchemaOptions} [options]
 *  @returns {Promise<api.SchemaCheck>} */
export async function declareSchema(db, collection, schema, options) {
  const { table, strict, formats, existing, dryRun, nullable, timeoutSeconds, signal } = checkOptions(DECLARE, options);
  const level = { table: optionalFlag(table), strict: optionalFlag(strict) };
  const converted = await convertFor(db, collection, schema, level, signal);
  const parameters = {
    table: level.table,
    existing,
    strict: level.strict,
    formats: optionalFlag(formats),
    dry_run: isOn(dryRun) || undefined,
    nullable: isOn(nullable) || undefined,
  };
  await findCurrentNode(db, collection.name, { signal }); // A node that hangs must not get the long attempt.
  const request = { body: converted.schema, attemptSeconds: timeoutSeconds ?? CHECK_SECONDS, signal };
  let reply;
  try {
    if (existing === 'fill') reply = await requestFilling(db, collection, request, parameters, timeoutSeconds);
    else reply = await requestSchema(db, collection, 'PUT', request, parameters);
  } catch (/** @type {any} */ error) {
    printWarnings(collection, converted, error?.problem); // An ignored "nullable" may be why documents are invalid.
    if (!hasCode(error, 'documents_violate_schema')) throw error;
    const explanations = explainMissingFields(converted.withheld, { documents: error.problem.documents });
    if (explanations.length === 0) throw error;
    throw new Conflict({ ...error.problem, detail: `The schema was not declared. ${explanations.join(' ')}` });
  }
  converted.warnings.push(...explainMissingFields(converted.withheld, reply?.body)); // for a dry run
  const warnings = printWarnings(collection, converted, reply?.body);
  const report = { ...reply?.body, warnings };
  if (warnings.length === 0) delete report.warnings;
  return report;
}

/** @param {Coracle} db @param {Collection} collection @param {api.Abortable} [options] */
export const readSchema = async (db, collection, options) =>
  (await requestSchema(db, collection, 'GET', { signal: checkOptions(GET_SCHEMA, options).signal }))?.body;

/** @param {Coracle} db @param {Collection} collection @param {api.Abortable} [options] */
export const deleteSchema = async (db, collection, options) =>
  Boolean(await requestSchema(db, collection, 'DELETE', { signal: checkOptions(REMOVE_SCHEMA, options).signal }));
