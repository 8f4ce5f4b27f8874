// The types of the table panel.

type StoredReference = import('../shared/declarations.js').Reference;

/** All declarations of one collection. `text` is its schema on one line, or ''. */
interface StoredTable {
  text: string;
  /** Of the schema. */
  etag?: string;
  isTable: boolean;
  isExtended: boolean;
  isUnfinished: boolean;
  indexes: Pick<Index, 'member' | 'fields' | 'unique' | 'collation'>[];
  references: StoredReference[];
  search?: Pick<Search, 'fields' | 'language' | 'etag'>;
}

/** The inputs of one row, as the user sees them. */
interface FieldInput {
  name: string;
  /** A key of FIELD_TYPES, 'reference', or '' for a type that only the JSON can say. */
  type: string;
  /** One in each line. */
  choices: string;
  /** As it is typed. For a time, it may be a key of TIMESTAMPS. */
  default: string;
  description: string;
  isRequired: boolean;
  isUnique: boolean;
  to: string;
  onDelete: string;
}

/** A reason why a table cannot be saved. Without a place, it is about the whole table. */
interface TableRefusal {
  place?: import('./table_draft.js').Row | 'name' | 'id';
  input?: keyof FieldInput;
  text: string;
  documents?: { id: string; other_id?: string; detail?: string }[];
  cause?: unknown;
}

/** One request of a save. */
interface TableStep {
  kind: 'schema' | 'index' | 'unique' | 'search' | 'reference';
  method: 'PUT' | 'DELETE';
  /** Behind the collection's path. */
  path: string;
  json?: string;
  /** Of the search that it changes. */
  etag?: string;
  /** What it stores, such as "the reference on owner". Steps that only serve another one have no subject. */
  subject?: string;
  row?: import('./table_draft.js').Row;
  /** What goes with a removed field. */
  loss?: string;
  /** It tidies up after the steps before it, so a new plan would not have it. */
  isCleanup?: boolean;
}
