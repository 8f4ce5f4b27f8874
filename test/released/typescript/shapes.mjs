// Generates document types of many shapes, and ordinary uses of a collection of each. uses.mjs tries every export with a
// few plain documents; this tries a few calls with every shape. The release's declarations decide which uses count.

/** The types at the end of a field. `Doc` is the document itself, and `Other` refers back to it. */
const LEAVES = {
  scalar: 'string | number',
  time: 'Date',
  unknown: 'unknown',
  interface: 'Place',
  variants: "{ kind: 'a'; n: number } | { kind: 'b'; at: Date }",
  self: 'Doc',
  mutual: 'Other',
  json: 'Json',
};
const DEFINITIONS = {
  Place: 'interface Place { city: string; zip?: string }',
  Other: 'type Other = { title: string; owner: Doc | null };',
  Json: 'type Json = string | number | boolean | null | Json[] | { [key: string]: Json };',
};

/** The ways in which a field holds such a type. */
const FIELDS = {
  required: (type) => `part: ${type}`,
  optional: (type) => `part?: ${type}`,
  nullable: (type) => `part: ${type} | null`,
  array: (type) => `part: (${type})[]`,
  'readonly array': (type) => `readonly part: readonly (${type})[]`,
  tuple: (type) => `part: [number, ${type}]`,
  record: (type) => `part: Record<string, ${type}>`,
  nested: (type) => `part: { inner: { value: ${type} | null } }`,
};

const DECLARATIONS = [
  (field) => `type Doc = { name: string; ${field} };`,
  (field) => `interface Doc { name: string; ${field} }`,
];

/** `docs` is a Collection<Doc>, and `doc` is a Doc. */
const USES = {
  // An assignment compares all methods of the two collections, also those that the program never calls.
  'pass as a wider collection': 'const wider: Collection<{ name: string }> = docs;',
  'pass to a generic helper':
    'const names = <T extends { name: string }>(from: Collection<T>) => from.list().toArray(); await names(docs);',
  write: "await docs.add(doc); await docs.put('a', doc); await docs.patch('a', { name: 'x' });",
  'patch the field': "await docs.patch('a', { part: doc.part }); await docs.update('a', (old) => ({ ...old, name: 'x' }));",
  query: "const all: Doc[] = await docs.list({ name: 'x' }, { sort: 'name' }).toArray();",
  transaction: "await db.transaction(async (tx) => { const old = await tx.get(docs, 'a'); if (old) tx.put(docs, 'a', old); });",
  upsert: "const stored: Doc = await docs.upsert({ name: 'x' }, { create: doc, update: { part: doc.part } });",
};

/** Returns a list of `{ subject, kind, code }`, as generateUses does. */
export function generateShapeUses() {
  const uses = [];
  for (const [row, [leaf, type]] of Object.entries(LEAVES).entries()) {
    for (const [column, [holder, fieldOf]] of Object.entries(FIELDS).entries()) {
      // Taking turns halves the time, and each leaf and each field still meets both declarations.
      const declare = DECLARATIONS[(row + column) % DECLARATIONS.length];
      const types = `${DEFINITIONS[type] ?? ''} ${declare(fieldOf(type))}`.trim();
      for (const [name, use] of Object.entries(USES)) {
        const code = `${types} async function use(db: Coracle, docs: Collection<Doc>, doc: Doc) { ${use} }`;
        uses.push({ subject: `Shape ${leaf}`, kind: `${holder}, ${name}`, code });
      }
    }
  }
  return uses;
}
