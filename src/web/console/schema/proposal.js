// Proposes a JSON Schema that all given documents pass. It has the types of each field, requires the fields that are
// always there, and forbids all others. An object with too many different names is taken for a map.
//
// The rules and limits are those of `coracle schema --propose` (tools/cmd/schema/proposal.c). A test compares the two.
// A table converts times when it is filled, so its proposal also takes those that are not in the stored form.

const LEVELS_MAX = 12; // objects and arrays below this level are described only by their type
const FIELDS_MAX = 200; // of one object
const TEXT_BYTES_MAX = 60000; // of the schema, which leaves a margin to what a node takes
const SHAPE_BYTES = 160; // the most text that one shape needs, apart from its name and the shapes in it
const TYPES = ['string', 'integer', 'number', 'boolean', 'array', 'object', 'null'];
const TIME = /^(\d{4}-\d\d-\d\d)[Tt ](\d\d:\d\d)(?:(:\d\d)(?:\.\d+)?)?(?:[Zz]|([+-]\d\d)(?::?(\d\d))?)$/;

/** @param {Value} value */
function typeOf({ kind, source }) {
  if (kind === 'word') return source === 'null' ? 'null' : 'boolean';
  return kind === 'number' && /^-?\d+$/.test(source) ? 'integer' : kind;
}

/** Returns the format of a time or date as a table stores it, and '' for any other string. @param {Value} string */
function formatOf({ source }) {
  const [, day, time] = /^"(\d{4}-\d\d-\d\d)(T\d\d:\d\d:\d\d\.\d{3}Z)?"$/.exec(source) ?? [];
  if (!day) return '';
  const whole = day + (time ?? 'T00:00:00.000Z');
  if (new Date(whole).toJSON() !== whole) return ''; // such as 30 February
  return time ? 'date-time' : 'date';
}

/** Whether a table can convert this text to a time. @param {string} text */
function isTime(text) {
  const [, day, minute, seconds = ':00', zoneHours = '+00', zoneMinutes = '00'] = TIME.exec(text) ?? [];
  const local = `${day}T${minute}${seconds}.000`;
  if (!day || new Date(`${local}Z`).toJSON() !== `${local}Z`) return false;
  const year = new Date(`${local}${zoneHours}:${zoneMinutes}`).getUTCFullYear();
  return year >= 0 && year <= 9999;
}

/** Returns a field's name as it is written, with quotes and escapes. @param {Value} object @param {Value} field */
function writtenName({ source, start = 0 }, field) {
  const head = source.slice((field.nameStart ?? 0) - start, (field.start ?? 0) - start);
  return head.slice(0, head.lastIndexOf('"') + 1);
}

/** All the values that were seen at one path. */
class Shape {
  /** @param {string} name of the field, as JSON; '' for the documents and for elements */
  constructor(name) {
    this.name = name;
    /** @type {Set<string>} */
    this.types = new Set();
    /** @type {Set<string>} */
    this.formats = new Set();
    this.values = 0;
    this.objects = 0;
    this.strings = 0;
    this.times = 0;
    this.timesWithoutZone = 0;
    /** @type {Map<string, Shape>} */
    this.fields = new Map();
    /** @type {Shape | undefined} */
    this.elements = undefined;
    /** Whether there are fields or elements that are not described. */
    this.hasAnyFields = false;
    this.hasAnyElements = false;
  }

  /** The most text that it needs. A name may stand in "properties" and in "required", and be printed as escapes.
   * @returns {number} */
  textBytes() {
    let bytes = SHAPE_BYTES + (this.elements?.textBytes() ?? 0);
    for (const byte of new TextEncoder().encode(this.name)) bytes += 2 * (byte < 0x7f ? 1 : '\\u007f'.length);
    for (const field of this.fields.values()) bytes += field.textBytes();
    return bytes;
  }

  /** @param {Value} string */
  addString(string) {
    const text = string.source.slice(1, -1);
    this.formats.add(formatOf(string));
    this.strings++;
    if (isTime(text)) this.times++;
    else if (isTime(`${text}Z`)) this.timesWithoutZone++;
  }

  /** Nulls say nothing about the values to come, so such a field allows any type. */
  get hasOnlyNulls() {
    return this.types.size === 1 && this.types.has('null');
  }

  /** @param {string[]} path @param {boolean} isTable @returns {Generator<string>} */
  *warnings(path, isTable) {
    const name = path.join('.');
    if (this.hasOnlyNulls) yield `${name} has only nulls, so it allows any type. Choose its type.`;
    if (2 * (this.times + this.timesWithoutZone) > this.strings) {
      const outcome = `${name} stays text, and will not compare as a time`;
      if (this.timesWithoutZone > 0) yield `${outcome}: it has times without a zone. Import them with their zone.`;
      else if (this.times < this.strings) yield `${outcome}: some of its values are no times.`;
      else if (!isTable && this.formats.has('')) yield `${outcome}: only a table converts its times.`;
    }
    for (const [step, field] of this.fields) yield* field.warnings([...path, step], isTable);
    if (this.elements) yield* this.elements.warnings([...path, '*'], isTable);
  }

  /** @param {boolean} isTable @returns {string} */
  json(isTable, isRequired = false) {
    const allowed = this.hasOnlyNulls ? new Set(TYPES) : this.types;
    const types = TYPES.filter((type) => allowed.has(type) && !(type === 'integer' && allowed.has('number')));
    const [format] = this.formats;
    const fields = [...this.fields.values()];
    const required = fields.filter(({ values }) => values === this.objects).map(({ name }) => name);
    const keywords = [`"type":${JSON.stringify(types.length === 1 ? types[0] : types)}`];
    // A table gives null to a missing required field by itself, but not to one that allows every type.
    if (isTable && isRequired && this.hasOnlyNulls) keywords.push('"default":null');
    if (isTable && this.times > 0 && this.times === this.strings) keywords.push('"format":"date-time"');
    else if (format && this.formats.size === 1) keywords.push(`"format":"${format}"`);
    if (this.elements) keywords.push(`"items":${this.elements.json(isTable)}`);
    // Objects that were always empty say nothing about their fields.
    if (fields.length > 0) {
      const properties = fields.map((field) => `${field.name}:${field.json(isTable, required.includes(field.name))}`);
      keywords.push(`"properties":{${properties.join(',')}}`);
      if (required.length > 0) keywords.push(`"required":[${required.join(',')}]`);
      keywords.push(`"additionalProperties":${this.hasAnyFields}`);
    }
    return `{${keywords.join(',')}}`;
  }
}

export class Proposal {
  constructor() {
    this.documents = new Shape('');
    this.textBytes = 0;
  }

  get count() {
    return this.documents.values;
  }

  /** @param {Value} document */
  add(document) {
    this.addValue(this.documents, document, 0);
  }

  /** Returns the schema on one line. It needs at least one document. */
  json(isTable = false) {
    return this.documents.json(isTable);
  }

  /** Returns a sentence for each field whose type the user should look at. */
  warnings(isTable = false) {
    return [...this.documents.warnings([], isTable)];
  }

  /** Returns undefined if the schema has no space for another shape. @param {string} name @param {number} level */
  newShape(name, level) {
    const shape = new Shape(name);
    if (level > LEVELS_MAX || this.textBytes + shape.textBytes() > TEXT_BYTES_MAX) return undefined;
    this.textBytes += shape.textBytes();
    return shape;
  }

  /** @param {Shape} shape @param {Value} value @param {number} level */
  addValue(shape, value, level) {
    shape.types.add(typeOf(value));
    shape.values++;
    if (value.kind === 'string') shape.addString(value);
    if (value.members) this.addFields(shape, value, level);
    for (const item of value.items ?? []) {
      if (shape.hasAnyElements) break;
      shape.elements ??= this.newShape('', level + 1);
      if (shape.elements) this.addValue(shape.elements, item, level + 1);
      else shape.hasAnyElements = true;
    }
  }

  /** @param {Shape} shape @param {Value} object @param {number} level */
  addFields(shape, object, level) {
    shape.objects++;
    for (const [name, value] of object.members ?? []) {
      // A node allows the id unless the schema names it, and a new document need not have one.
      if (level === 0 && name === 'id') continue;
      let field = shape.fields.get(name);
      // A field that was left out once stays out, since its shape would lack those values.
      if (!field && !shape.hasAnyFields && shape.fields.size < FIELDS_MAX)
        field = this.newShape(writtenName(object, value), level + 1);
      if (field) {
        shape.fields.set(name, field);
        this.addValue(field, value, level + 1);
      } else shape.hasAnyFields = true;
    }
    if (!shape.hasAnyFields) return;
    // The names of a map are data. Forgetting them leaves the schema's space to real fields.
    for (const [name, field] of shape.fields) {
      if (field.values === shape.objects) continue;
      shape.fields.delete(name);
      this.textBytes -= field.textBytes();
    }
  }
}
