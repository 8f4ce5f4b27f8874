// Turns a model into its JSON Schema. Documents are what the model puts out: they have its defaults, and no unknown
// fields.

import { constantOf, isStartTime, withoutComputedDefaults } from './defaults.js';
import { copyOfPlainData } from './json.js';
import { FLAG, check, checkOptions, isOn, isPlainObject, optionsOf } from './options.js';
import { correctZodPatterns } from './patterns.js';
import { hasDefault, isTimestamp, rulesOf, unwrapped, withDefaults } from './zod.js';

/** @import { Kind } from './options.js' */
/** @import { Zod } from './zod.js' */

/** `ifStrict` has the warnings that concern only a strict schema, and `computed` the fields with computed defaults.
 *  @typedef {{warnings: string[], ifStrict: string[], computed: Set<string>}} Findings */

/** @type {Kind} */
const SCHEMA = {
  takes: "a JSON Schema, or a schema that converts to one, as zod's do from 4.2 on. getSchema() reads the current one",
  test: (value) => typeof value === 'boolean' || isPlainObject(value),
};
const JSON_SCHEMA = optionsOf('jsonSchema()', { table: FLAG }, 'It takes the option table.');

/** zod's types that JSON lacks, and what to write instead. @type {Record<string, string | undefined>} */
const REMEDIES_FOR_TYPES = {
  transform: 'Say what it returns, as in .transform(…).pipe(z.string())',
  custom: 'Describe its JSON in place of z.custom() or z.instanceof(), or use z.unknown()',
  map: 'Use z.record()',
  set: 'Use z.array()',
  undefined: 'Use .optional()',
  void: 'Use .optional()',
  nan: 'Use .nullable()',
  symbol: 'Leave it out with .omit()',
  function: 'Leave it out with .omit()',
};

/** Returns a name such as "lines.*.price" for a message. @param {(string | number)[]} path in a JSON Schema */
function describeField(path) {
  const steps = [];
  for (let i = 0; i < path.length; i++) {
    if (path[i] === 'properties' || path[i] === 'prefixItems') steps.push(path[++i]);
    else if (path[i] === 'items' || path[i] === 'additionalProperties') steps.push('*');
  }
  return steps.length > 0 ? `The field "${steps.join('.')}"` : 'The model';
}

/** @param {Zod} model @param {any} json @param {string} field */
function correctType({ _zod: internals }, json, field) {
  if (internals.toJSONSchema) return; // the program has described the type itself
  const { type } = internals.def;
  if (type === 'date') Object.assign(json, { type: 'string', format: 'date-time' });
  if (type === 'bigint') json.type = 'integer';
  const remedy = REMEDIES_FOR_TYPES[type];
  if (remedy) throw new TypeError(`${field} has zod's type "${type}", which has no JSON Schema. ${remedy}.`);
}

/** zod keeps only the format of a string's last rule, so a time with a further rule would be text.
 *  @param {Zod} model @param {any} json @param {string} field @param {boolean} isTable @param {Findings} findings */
function correctTime(model, json, field, isTable, findings) {
  const rules = rulesOf(model);
  const time = rules.find(({ format }) => format === 'datetime' || format === 'date');
  if (!time || time.local || time.precision === -1) return; // without a zone or seconds, it is meant as text
  const format = time.format === 'date' ? 'date' : 'date-time';
  if (isTable) {
    json.format = format;
  } else if (json.format !== format && rules.filter((rule) => rule.format).length > 1) {
    findings.ifStrict.push(
      `${field} is compared as text, since zod drops its format beside another rule. Declare a table, or remove the rule.`,
    );
  }
}

/** Leaves a table only a constant default.
 *  @param {Zod} model @param {any} json @param {string} field @param {Findings} findings */
function correctDefault(model, json, field, findings) {
  if (!hasDefault(model)) return;
  delete json.default;
  const compute = () => withDefaults(model, undefined);
  let constant;
  try {
    if (compute() === undefined) return;
    constant = constantOf(compute);
  } catch (/** @type {any} */ cause) {
    throw new TypeError(`${field} has a default that cannot be stored. ${cause?.message}`, { cause });
  }
  // zod cannot put out a number that a double would round, so the model fills that too.
  json.default = copyOfPlainData(constant);
  if (json.default !== undefined) return;
  findings.computed.add(field);
  if (isStartTime(compute)) {
    findings.warnings.push(
      `${field} defaults to the time at which the program started. Use createdAt(), or pass a function to default().`,
    );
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
  correctZodPatterns(findings.warnings)(subschema);
  correctType(model, json, field);
  correctTime(model, json, field, isTable, findings);
  if (isTable) {
    correctDefault(model, json, field, findings);
    addNullDefaults(model, json);
  }
  if (!isTimestamp(model)) return;
  findings.computed.delete(field);
  if (!isTable) findings.warnings.push(`${field} is a timestamp, which only a table sets. Pass { table: true }.`);
};

/** The result of z.toJSONSchema() has a hidden "~standard" too, but is meant as it is. @param {any} given */
export const isModel = (given) =>
  Boolean(given?.['~standard']) && (!isPlainObject(given) || Object.keys(given).includes('~standard'));

/** @param {string} call @param {any} given a Standard Schema, or a JSON Schema @param {boolean} isTable */
export function convertModel(call, given, isTable) {
  /** @type {Findings} */
  const findings = { warnings: [], ifStrict: [], computed: new Set() };
  let schema = given;
  if (isModel(given)) {
    const { jsonSchema: converter, vendor } = given['~standard'];
    if (!converter) {
      throw new TypeError('This schema does not convert itself to JSON Schema. Convert it, as with z.toJSONSchema().');
    }
    const convert = (more = {}) => converter.output({ target: 'draft-2020-12', ...more });
    if (vendor === 'zod') {
      schema = convert({ libraryOptions: { unrepresentable: 'any', override: correctZod(isTable, findings) } });
    } else {
      schema = isTable ? withoutComputedDefaults(convert) : convert();
    }
  }
  return { schema: check(`The first argument of ${call}`, SCHEMA, schema), ...findings };
}

/** @param {unknown} model @param {{table?: boolean}} [options] */
export function jsonSchema(model, options) {
  const isTable = isOn(checkOptions(JSON_SCHEMA, options).table ?? true);
  const { schema, warnings, ifStrict } = convertModel('jsonSchema()', model, isTable);
  for (const warning of new Set([...warnings, ...ifStrict])) console.warn(`coracle: jsonSchema(): ${warning}`);
  return schema;
}
