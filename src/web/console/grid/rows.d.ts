/* The types of a collection's view, for `tsc --checkJs`; no browser sees this file. */

interface Row {
  id: string;
  revision: number;
  members: Map<string, Value>;
  /** When the document is deleted, by this machine's clock. */
  expires?: number;
}

/** What a list has cost. */
interface Cost {
  /** The number of documents that the node has read. */
  examined: number;
  ms: number;
}

/** The ids of a collection, as far as they decide its order. */
interface IdOrder {
  /** JSON numbers, strings of digits, or other strings. */
  kind: 'numbers' | 'digits' | 'text';
  /** Sorting the collection is cheap. */
  isSmall: boolean;
  /** The state of the index on id, if a large collection has one. */
  index?: string;
  /** The collection is a table with serial ids. */
  isSerial?: boolean;
}

/** The documents whose parent by one reference has the words of a search in its name. */
interface NameMatch {
  /** It selects them in an address. */
  condition: Condition;
  /** The same as JSON, for a node. */
  filter: string;
  count: number;
}

/** How a search was understood. */
interface Found {
  /** A union has the matches in the documents' text, and those of `byName`. The other kinds leave the latter out. */
  kind: 'id' | 'text' | 'ranked' | 'union';
  search: string;
  /** The fields of the collection's declared search. */
  searched: string[];
  byName: NameMatch[];
  /** The names of parents are still being searched, so a longer list may replace this one. */
  awaitsNames?: boolean;
}

/** A page of a list. */
interface Page {
  rows: Row[];
  /** The filters and the order that were sent. */
  query: Pairs;
  /** Missing unless the list has a search. */
  found?: Found;
  order: IdOrder;
  /** The offset of its first row. */
  offset: number;
  isLast: boolean;
  /** The number of matches, if the node has counted them. */
  total?: number;
  /** The revision that it shows. */
  revision: number;
  cost: Cost;
}

/** What an export takes from the list. */
interface ExportedView {
  filters: Pairs;
  /** The parameters of its order. */
  order: Pairs;
  /** The table's columns, without the id. */
  columns: string[];
  /** The user has chosen these columns. */
  areChosen: boolean;
}

type FieldKind = 'string' | 'date' | 'number' | 'boolean' | 'array' | 'object';

/** What the console knows of a field. */
interface Field {
  kinds: Set<FieldKind>;
  /** Some values or array elements, written as for a filter. */
  values: Set<string>;
  /** Missing unless the schema declares the field. */
  rules?: import('../shared/form_schema.js').Rules;
  /** Its dates have a time of day. */
  hasTimes?: boolean;
  /** A value was seen that is no date. */
  hasOtherValues?: boolean;
}

/** A parameter of a query. */
type Pair = Pairs[number];

/** A filter in its parts. */
interface Condition {
  path: string;
  operator: string;
  value: string;
  isAlternative: boolean;
}

/** The documents to change: chosen rows, or all that match the filters. */
interface Target {
  rows?: Row[];
  filters?: Pairs;
  /** Those filters in words: all must match. */
  clauses?: string[];
  /** The revision of the list that the user has seen. Its fields are the ones that the user means. */
  fieldsSince?: number;
}

/** What to do with each document. */
interface Edit {
  /** The patch. Without one, the document is deleted. */
  json?: string;
  /** The new time to live. */
  seconds?: string;
  /** Applying it twice has the same result as applying it once. */
  isRepeatable: boolean;
  /** A filter for the documents that it has not reached yet. */
  pending?: Pair;
  /** The path of a field without which a document is not patched. */
  needs?: string;
  /** That field must not be null either. */
  needsValue?: boolean;
  /** References may delete or change other documents with a delete. */
  mayCascade?: boolean;
  /** Cascades lead back to the collection, so the delete of one row may take another. */
  mayTakeOwnRows?: boolean;
  /** A delete that is too large for one step goes in parts. */
  isInParts?: boolean;
  /** A sentence that describes it. */
  words: string;
}

/** What a summary counts by, and what it adds up. */
interface Grouping {
  path: string;
  /** Only so many characters of a string count; 0 for all. */
  characters: number;
  /** The path of the field to add up. */
  sum?: string;
  /** That of a field by which each value is multiplied first. */
  times?: string;
  /** That of the field whose different values are counted. */
  distinct?: string;
}

interface Group {
  /** Missing for the documents that lack the field. */
  value?: Value;
  count: number;
  /** The name of the parent that the value refers to. */
  name?: string;
  /** An exact decimal. */
  sum?: string;
  /** The number of different values. */
  distinct?: number;
}

/** The parameter `sort`, and the parameter `join` that it needs, or ''. */
interface JoinedOrder {
  sort: string;
  join: string;
}
