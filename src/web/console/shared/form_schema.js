// What a JSON Schema says about the fields of a form. The node checks documents, so this file reads only the keywords
// that choose an input. Values stay JSON text, so that no digit is lost.

import { compact, partAt, stepsIn } from './json.js';

const REFERENCES_MAX = 16; // that lead to the rules of one field
const TEMPLATE_FIELDS_MAX = 200;
const TEMPLATE_LEVELS_MAX = 8; // a schema may require itself

/** @param {Value | undefined} value one value, or an array of them */
const valuesOf = (value) => value?.items ?? (value ? [value] : []);

/** A schema that is being typed may have a broken escape. @param {string} reference */
export function stepsOfReference(reference) {
  try {
    return stepsIn(decodeURIComponent(reference));
  } catch {
    return stepsIn(reference);
  }
}

/** Collects the keywords of a schema, and of the one schema that its $ref, allOf, anyOf or oneOf leads to.
 * @param {Value} root @param {Value | undefined} first */
function keywordsOf(root, first) {
  /** @type {Map<string, Value>} */
  let keywords = new Map();
  let hasNull = false;
  let members = first?.members;
  for (let n = 0; members && n < REFERENCES_MAX; n++) {
    keywords = new Map([...members, ...keywords]);
    const reference = members.get('$ref')?.text;
    const all = valuesOf(members.get('anyOf') ?? members.get('oneOf') ?? members.get('allOf'));
    const others = all.filter((one) => one.members?.get('type')?.text !== 'null');
    hasNull ||= others.length < all.length;
    if (/^#(\/|$)/.test(reference ?? '')) members = partAt(root, stepsOfReference(`${reference}`))?.members;
    else members = others.length === 1 ? others[0].members : undefined;
  }
  return { keywords, hasNull };
}

/** Where a form's rules come from. Those of a sample of documents bind nobody.
 * @typedef {'table' | 'schema' | 'sample'} Origin */

/** The rules for one value. */
export class Rules {
  /** @param {Value} root the whole schema @param {Value} [schema] its part for this value */
  constructor(root, schema, isRequired = false) {
    const { keywords, hasNull } = keywordsOf(root, schema);
    const types = valuesOf(keywords.get('type')).map(({ text }) => text ?? '');
    const others = types.filter((type) => type !== 'null');
    const constant = keywords.get('const');
    const initial = keywords.get('default');
    this.root = root;
    this.isRequired = isRequired;
    this.isNullable = hasNull || types.includes('null');
    this.properties = keywords.get('properties')?.members;
    this.required = new Set(valuesOf(keywords.get('required')).map(({ text }) => text));
    /** Apart from null. */
    this.types = others;
    /** Undefined if the value may have several types. */
    this.type = others.length === 1 ? others[0] : undefined;
    this.choices = constant ? [constant] : keywords.get('enum')?.items;
    this.default = initial && compact(initial);
    this.description = keywords.get('description')?.text;
    this.format = keywords.get('format')?.text;
    /** It counts only at the top level of a table. */
    this.timestamp = ['created', 'updated'].find((name) => name === keywords.get('x-timestamp')?.text);
    /** It counts only in an extended table. */
    this.defaultsToNow = keywords.get('x-timestamp')?.text === 'default';
  }

  /** Whether "" fits. It is no date, address or other string with a format. */
  get mayBeEmpty() {
    return this.type === 'string' && !this.format && !this.choices;
  }

  /** @returns {Generator<[name: string, rules: Rules]>} */
  *fields() {
    for (const [name, part] of this.properties ?? []) yield [name, new Rules(this.root, part, this.required.has(name))];
  }

  /** Returns an empty value for rules from a sample. An object gets the fields that all such objects have.
   * @returns {string} */
  blank() {
    if (this.isNullable) return 'null';
    if (this.mayBeEmpty) return '""';
    if (this.type !== 'object') return this.template() ?? 'null';
    const common = [...this.fields()].filter(([, rules]) => rules.isRequired);
    return `{${common.map(([name, rules]) => `${JSON.stringify(name)}:${rules.blank()}`).join(',')}}`;
  }

  /** Returns an empty value to begin with. An object gets the fields that are required or have a default.
   * @returns {string | undefined} undefined if the user has to choose: "", 0 or "admin" would be stored unnoticed */
  template(level = 0, budget = { fields: TEMPLATE_FIELDS_MAX }) {
    if (this.choices) return this.choices.length === 1 ? compact(this.choices[0]) : undefined;
    if (this.type === 'array') return '[]';
    if (!this.properties && this.type !== 'object') return undefined;
    const fields = [];
    for (const [name, rules] of this.fields()) {
      if (level === TEMPLATE_LEVELS_MAX || budget.fields-- <= 0) break;
      if (!rules.isRequired && (rules.default ?? 'null') === 'null') continue;
      const json = rules.default ?? (rules.isNullable ? 'null' : rules.template(level + 1, budget));
      if (json !== undefined) fields.push(`${JSON.stringify(name)}:${json}`);
    }
    return `{${fields.join(',')}}`;
  }
}
