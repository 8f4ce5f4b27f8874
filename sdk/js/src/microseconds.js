// Keeps the microseconds of a table's times ("x-digits": 6), although a Date has only milliseconds.

const BEYOND_MILLISECONDS = /\.\d{3}0*[1-9]/;

/** Returns a Date whose JSON is the text with all its digits, until the program changes that Date.
 *  @param {string} text a time with a zone */
export function dateOfText(text) {
  const date = new Date(text);
  if (!BEYOND_MILLISECONDS.test(text)) return date;
  const milliseconds = +date;
  const toJSON = () => (+date === milliseconds ? text : Date.prototype.toJSON.call(date));
  return Object.defineProperty(date, 'toJSON', { value: toJSON, writable: true, configurable: true });
}

/** Returns each subschema with the path of its values, in which an element and a key of a map are both "*". It follows
 *  a definition to its first depth only. @param {any} root */
function subschemasByPath(root) {
  /** @type {{path: string[], keywords: any}[]} */
  const found = [];
  /** @param {any} schema @param {string[]} path @param {string[]} followed */
  function walk(schema, path, followed) {
    if (Array.isArray(schema)) for (const each of schema) walk(each, path, followed);
    if (typeof schema !== 'object' || schema === null || Array.isArray(schema)) return;
    found.push({ path, keywords: schema });
    const { $ref } = schema;
    if (typeof $ref === 'string' && $ref.startsWith('#/') && !followed.includes($ref)) {
      const steps = $ref.split('/').slice(1).map((step) => step.replaceAll('~1', '/').replaceAll('~0', '~'));
      walk(steps.reduce((parent, step) => parent?.[step], root), path, [...followed, $ref]);
    }
    walk([schema.allOf, schema.anyOf, schema.oneOf, schema.then, schema.else], path, followed);
    const { items, prefixItems, additionalProperties, unevaluatedProperties, patternProperties = {} } = schema;
    const unnamed = [items, prefixItems, additionalProperties, unevaluatedProperties, Object.values(patternProperties)];
    walk(unnamed, [...path, '*'], followed);
    for (const [name, inner] of Object.entries(schema.properties ?? {})) walk(inner, [...path, name], followed);
  }
  walk(root, [], []);
  return found;
}

/** @param {any} value @returns {boolean} */
const mentionsDigits = (value) =>
  typeof value === 'object' && value !== null && ('x-digits' in value || Object.values(value).some(mentionsDigits));

/** Throws if the schema of a model has a time without x-digits where the stored table has microseconds.
 *  @param {string} collection @param {unknown} stored @param {unknown} wanted */
export function requireSameDigits(collection, stored, wanted) {
  if (!mentionsDigits(stored)) return; // Definitions that refer to each other have very many paths.
  const exact = subschemasByPath(stored).filter(({ keywords }) => keywords['x-digits'] === 6);
  const exactPaths = new Set(exact.map(({ path }) => JSON.stringify(path)));
  const subschemas = subschemasByPath(wanted);
  const valuesAt = (/** @type {string[]} */ path, /** @type {string} */ keyword) =>
    subschemas
      .filter((each) => JSON.stringify(each.path) === JSON.stringify(path))
      .flatMap((each) => each.keywords[keyword] ?? []);

  for (const { path, keywords } of subschemas) {
    if (keywords.format !== 'date-time' || valuesAt(path, 'x-digits').length > 0) continue;
    const names = [path[0], ...valuesAt(path.slice(0, 1), 'x-renamed-from')];
    if (!names.some((name) => exactPaths.has(JSON.stringify([name, ...path.slice(1)])))) continue;
    throw new TypeError(
      `The table "${collection}" keeps microseconds in "${path.join('.')}", but the model would cut them, so nothing ` +
        "was declared. Give the field .meta({ 'x-digits': 6 }), or 3 to cut them.",
    );
  }
}
