// Turns a model into its JSON Schema. Documents are what the model puts out: they have its defaults, and no unknown
// fields.

import { examineDefault, withoutComputedDefaults } from './defaults.js';
import { requireColumnDefaults } from './drizzle.js';
import { copyOfPlainData, parse, stringify } from './json.js';
import { FLAG, check, checkOptions, isOn, isPlainObject, localOptionsOf } from './options.js';
import { correctZodPatterns } from './patterns.js';
import {
  childSchema, fieldNames, hasDefault, layersOf, mayStayAbsent, metaOf, namesNull, rulesOf, unsupportedZod, unwrapped,
  withDefaults,
} from './zod.js';

/** @import { Kind } from './options.js' */
/** @import { Zod } from './zod.js' */

/** `withheld` has the steps to each field whose default the table does not get, by the field's description.
 *  @typedef {{warnings: string[], withheld: Map<string, string[]>}} Findings */

/** @type {Kind} */
const SCHEMA = {
  takes: "a JSON Schema, or a schema that converts to one, as zod's do from 4.2 on. getSchema() reads the current one",
  test: (value) => typeof value === 'boolean' || isPlainObject(value),
};
const JSON_SCHEMA = localOptionsOf('jsonSchema()', { table: FLAG });

/** zod's types that JSON lacks, and what to write instead. @type {Record<string, string | undefined>} */
const REMEDIES_FOR_TYPES = {
  transform:
    'No write runs a transform. Use a normalization such as .toLowerCase() or .overwrite(), or say what it returns, ' +
    'as in .transform(…).pipe(z.string())',
  custom: 'Replace z.custom() or z.instanceof(): use z.date() for a Date, describe the JSON, or use z.unknown()',
  map: 'Use z.record()',
  set: 'Use z.array()',
  undefined: 'Use .optional()',
  void: 'Use .optional()',
  nan: 'Use .nullable()',
  symbol: 'Leave it out with .omit()',
  function: 'Leave it out with .omit()',
};

export const DECLARE_CONSTANT = 'If it is a constant, add .meta({ default: VALUE }).';

/** Returns the steps in a document, with * for any key. @param {(string | number)[]} path in a JSON Schema */
function stepsOfField(path) {
  const steps = [];
  for (let i = 0; i < path.length; i++) {
    if (path[i] === 'properties' || path[i] === 'prefixItems') steps.push(`${path[++i]}`);
    else if (path[i] === 'items' || path[i] === 'additionalProperties') steps.push('*');
  }
  return steps;
}

/** Returns a name such as "lines.*.price" for a message. @param {(string | number)[]} path in a JSON Schema */
function describeField(path) {
  const steps = stepsOfField(path);
  return steps.length > 0 ? `The field "${steps.join('.')}"` : 'The model';
}

/** @param {Zod} model @param {any} json @param {string} field */
function correctType({ _zod: internals }, json, field) {
  // A program can describe a type itself. zod's manual lacks this hook, so the result must show that zod has used it.
  if (internals.toJSONSchema) {
    if (Object.keys(internals.toJSONSchema() ?? {}).every((keyword) => keyword in json)) return;
    throw unsupportedZod('treats _zod.toJSONSchema');
  }
  const { type } = internals.def;
  if (type === 'date') Object.assign(json, { type: 'string', format: 'date-time' });
  if (type === 'bigint') json.type = 'integer';
  const remedy = REMEDIES_FOR_TYPES[type];
  if (remedy) throw new TypeError(`${field} has zod's type "${type}", which has no JSON Schema. ${remedy}.`);
}

/** zod keeps only the format of a string's last rule, so a time with a further rule would be text.
 *  @param {Zod} model @param {any} json */
function correctTime(model, json) {
  const time = rulesOf(model).find(({ format }) => format === 'datetime' || format === 'date');
  if (!time || time.local || time.precision === -1) return; // without a zone or seconds, it is meant as text
  json.format = time.format === 'date' ? 'date' : 'date-time';
}

/** `value` is the default that a table gets: a constant, or what meta() declares.
 *  @param {Zod} model @param {string} field @returns {{value?: unknown, isWithheld?: boolean, isDoubtful?: boolean}} */
function defaultForTable(model, field) {
  const compute = () => withDefaults(model, undefined);
  try {
    if (!hasDefault(model) || compute() === undefined) return {};
    const declared = metaOf(model, 'default');
    const { constant, isDoubtful } =
      declared === undefined ? examineDefault(compute) : parse(stringify({ constant: declared }));
    // zod cannot put out a number that a double would round, so the model fills that too.
    const value = copyOfPlainData(constant);
    return { value, isWithheld: value === undefined, isDoubtful };
  } catch (/** @type {any} */ cause) {
    throw new TypeError(`${field} has a default that cannot be stored. ${cause?.message}`, { cause });
  }
}

/** Looks at the fields from their object, since zod converts a schema that several fields share only once.
 *  @param {Zod} model @param {(string | number)[]} path @param {Findings} findings */
function findWithheldDefaults({ _zod: { def } }, path, findings) {
  for (const name of fieldNames(def)) {
    const [child, childPath] = [childSchema(def, name), [...path, 'properties', name]];
    const field = describeField(childPath);
    const { isWithheld, isDoubtful } = defaultForTable(child, field);
    if (!isWithheld) continue;
    if (namesNull(child) && !mayStayAbsent(child)) {
      throw new TypeError(
        `${field} would become null in old documents and in writes without the model, since its default looks ` +
          `computed, and a table has only constants. ${DECLARE_CONSTANT} If null is right, add .meta({ default: null }).`,
      );
    }
    findings.withheld.set(field, stepsOfField(childPath));
    if (isDoubtful) {
      findings.warnings.push(
        `${field} has a default that is withheld from the table, since it looks like a time or a UUID from the ` +
          `program's start. ${DECLARE_CONSTANT} Otherwise pass a function to default(), or use createdAt().`,
      );
    }
  }
}

/** serial() and the timestamps add one optional() for parse(). Only a second one is the program's own.
 *  @param {Zod} model @param {any} json */
function requireGeneratedFields(model, json) {
  if (!json.properties) return;
  for (const [name, field] of Object.entries(model._zod.def.shape ?? {})) {
    const optionals = layersOf(field).filter((layer) => layer._zod.def.type === 'optional');
    const meta = optionals.length === 1 ? optionals[0].meta?.() : undefined;
    if (meta?.['x-timestamp'] || meta?.['x-serial']) {
      json.required = [...new Set([...(json.required ?? []), name])];
    }
  }
}

/** A table gives no null to a field that allows every type, such as a JSON column of drizzle-zod. If the model calls it
 *  nullable, null becomes its default. @param {Zod} model @param {any} json */
function addNullDefaults(model, json) {
  for (const name of json.required ?? []) {
    const field = model._zod.def.shape?.[name];
    if (field?._zod.def.type !== 'nullable' || hasDefault(field) || !json.properties) continue;
    const { type, options = [] } = unwrapped(field)._zod.def;
    const isJson = options.some((/** @type {Zod} */ option) => option._zod.def.type === 'record');
    // Other fields may share the subschema, so it stays as it is.
    if (isJson || type === 'any' || type === 'unknown') {
      json.properties[name] = { allOf: [json.properties[name]], default: null };
    }
  }
}

/** Returns the `override` for zod's converter, which calls it for each subschema, from the inside out.
 *  @param {boolean} isTable @param {Findings} findings
 *  @returns {(subschema: {zodSchema: Zod, jsonSchema: any, path: (string | number)[]}) => void} */
const correctZod = (isTable, findings) => (subschema) => {
  const { zodSchema: model, jsonSchema: json } = subschema;
  const field = describeField(subschema.path);
  correctZodPatterns(model, json, field);
  correctType(model, json, field);
  correctTime(model, json);
  requireGeneratedFields(model, json);
  if (isTable) {
    if (hasDefault(model)) json.default = defaultForTable(model, field).value;
    findWithheldDefaults(model, subschema.path, findings);
    addNullDefaults(model, json);
  }
};

/** For libraries other than zod, whose defaults no write fills. @param {Findings} findings */
const noteWithheld = (findings) => (/** @type {string[]} */ path, /** @type {boolean} */ mustBeGiven) => {
  const fact = `${describeField(path)} has a default that looks computed, so it is withheld from the table.`;
  if (mustBeGiven) findings.warnings.push(`${fact} Set it in each write.`);
  else throw new TypeError(`${fact} Documents would have null or nothing there. Remove the default, or require a value.`);
};

/** The result of z.toJSONSchema() has a hidden "~standard" too, but is meant as it is. @param {any} given */
export const isModel = (given) =>
  Boolean(given?.['~standard']) && (!isPlainObject(given) || Object.keys(given).includes('~standard'));

/** @param {string} call @param {any} given a Standard Schema, or a JSON Schema @param {boolean} isTable */
export function convertModel(call, given, isTable) {
  /** @type {Findings} */
  const findings = { warnings: [], withheld: new Map() };
  let schema = given;
  if (isModel(given)) {
    const { jsonSchema: converter, vendor } = given['~standard'];
    if (!converter) {
      throw new TypeError('This schema does not convert itself to JSON Schema. Convert it, as with z.toJSONSchema().');
    }
    const convert = (more = {}) => converter.output({ target: 'draft-2020-12', ...more });
    if (vendor === 'zod') {
      if (isTable) requireColumnDefaults(given);
      schema = convert({ libraryOptions: { unrepresentable: 'any', override: correctZod(isTable, findings) } });
    } else {
      schema = isTable ? withoutComputedDefaults(convert, noteWithheld(findings)) : convert();
    }
  }
  return { schema: check(`The first argument of ${call}`, SCHEMA, schema), ...findings };
}

/** @param {unknown} model @param {{table?: boolean}} [options] */
export function jsonSchema(model, options) {
  const isTable = isOn(checkOptions(JSON_SCHEMA, options).table ?? true);
  const { schema, warnings } = convertModel('jsonSchema()', model, isTable);
  for (const warning of new Set(warnings)) console.warn(`coracle: jsonSchema(): ${warning}`);
  return schema;
}
