/* What the modules of the page give each other, for `tsc --checkJs`; no browser sees this file. */

type Child = Node | string | number | null | undefined | false;

/** A node, and where this page reaches it. */
interface Place {
  id: string;
  name: string;
  url: string;
}

/** Of the page to a node. */
interface Asking extends RequestInit {
  /** It goes by itself, so nobody is asked for a token. */
  isQuiet?: boolean;
  /** It is not repeated if it may have taken effect. */
  isOnce?: boolean;
  /** The page works without it. If it gets no answer, it is not repeated, and its node is not given up. */
  isOptional?: boolean;
  /** Makes each attempt, in place of fetch(). */
  send?: (url: string, init: RequestInit) => Promise<Response>;
  /** A node refuses it if one of its fields was renamed or removed after this revision. */
  fieldsSince?: number;
  /** It is a part of this change. */
  change?: WholeChange;
}

/** The requests that one undo takes back. */
interface WholeChange {
  id: string;
  /** The first revision that a response has named in Coracle-Change. */
  number?: number;
  /** When that response came. */
  time?: Date;
  /** A response was lost, so a request may have written without naming a number. */
  isUnsure?: boolean;
}

/** Of what this token may not do, or nobody without one. */
interface Refusal {
  code: string;
  detail: string;
}

/** Of a node to the page. */
interface Answer {
  /** Of the node, as it was in the answer's header. */
  role: string;
  /** Of its program; '' where a proxy hides it. */
  version: string;
  /** Why the node would not answer a read now; '' if it would, or was not asked. */
  unready: string;
  body: any;
}

/** A problem that a node or the console has found. */
interface Finding {
  /** info, warning or critical */
  severity: string;
  /** The name of the node that it is about. */
  node?: string;
  /** The id of the other end of a broken link. */
  peer_id?: string;
  text: string;
}

/** As `coracle status` tells it. */
interface Health {
  /** healthy, partial view, attention, no writes or closed; '' before the first answer */
  verdict: string;
  summary: string;
  /** What is to be done, a sentence or two each. */
  notes: string[];
}

interface Member extends Place {
  votes: boolean;
  standby: boolean;
  /** leader, follower or candidate; '' where nobody knows */
  role: string;
  up: boolean;
  /** By this machine's clock; 0 while it is up, and where nobody knows. */
  silent_since: number;
  /** The last entry that it is known to have. */
  log: number | null;
  storage: string | null;
  /** Why it has no vote. */
  waits_for?: string;
  /** What it says about itself, such as its memory; missing if it has not answered. */
  own?: Answer;
}

interface Cluster {
  id: string;
  members: Member[];
  leader: Member | undefined;
  term: number;
  commit: number;
  health: Health;
  /** What may be done without a token. */
  anyone?: string;
  /** Null for a token that is limited to some collections. */
  data_bytes?: number | null;
  data_bytes_max?: number | null;
  /** Null: no backup is known. Missing until a node has answered. */
  backup_age_s?: number | null;
  /** Of the node that the page talks to, which tells nothing of all this. */
  refusal: Refusal | undefined;
  /** Whether any node does. */
  answers: boolean;
  /** When one has answered last, by this machine's clock. */
  at: number;
}

interface Collection {
  name: string;
  count: number;
}

/** A name and its rights, as GET /v1/tokens has them. */
interface Grant {
  name: string;
  may: string;
  /** Missing: all. */
  collections?: string[];
  /** 2 during a renewal. */
  tokens?: number;
  made?: string;
  expires_in?: number;
  /** Only in the response that has made it. */
  token?: string;
}

interface TokenRequest {
  method: string;
  path: string;
  json?: string;
}

/** As GET /v1/indexes has it. */
interface Index {
  collection: string;
  member: string;
  state: string;
  fields?: string[];
  memory_bytes?: number;
  unique?: true | 'caseless';
  folding?: 'ascii' | 'unicode';
  arrays?: 'refuse' | 'skip';
  collation?: 'caseless';
  check?: { documents_left: number; unique: true | 'caseless' };
}

/** As GET /v1/collections/{collection}/search/current has it. */
interface Search {
  fields: Record<string, number>;
  language: string;
  state: string;
  memory_bytes: number;
  warning?: string;
  /** From the header. */
  etag: string;
}

/** What an import does with a document whose id exists. */
type Existing = 'fail' | 'replace' | 'merge';

/** A query, in its order. */
type Pairs = [name: string, value: string][];

interface Route {
  /** Without it, the view is the collection, or else the cluster. */
  view?: ViewName;
  collection?: string;
  id?: string;
  query: Pairs;
}

type ViewName = 'data' | 'cluster' | 'activity' | 'tokens' | 'backups';

/** A view or a tab. It keeps itself up to date until it is closed. */
interface View {
  element: HTMLElement;
  close(): void;
}

/** Of a JSON text. */
interface Value {
  kind: 'object' | 'array' | 'string' | 'number' | 'word';
  /** As it is written. */
  source: string;
  /** Its offset in the text that it was read from. */
  start?: number;
  /** The offset of its name, if it is a field. */
  nameStart?: number;
  /** What a string says. */
  text?: string;
  members?: Map<string, Value>;
  items?: Value[];
}

/** An event of GET /v1/changes. */
interface Change {
  collection?: string;
  id?: string;
  revision?: number;
  document?: any;
  deleted?: boolean;
  left?: boolean;
  dropped?: boolean;
  reset?: boolean;
  /** The code of the problem that has ended the feed. The console adds it to a reset. */
  refusal?: string;
  position?: string;
  /** As it came. */
  line?: string;
}

/** A document in its own bytes. */
interface Stored {
  text: string;
  etag: string;
  /** When it is deleted, by this machine's clock. */
  expires?: number;
}

/** How a file is to be read, as the parameters of a CSV import; what is missing is found out, or asked for. `id`
 * is the column or member that becomes the id; '': none. `member` is the array of a JSON file that has the
 * documents; '': the file is one document. */
type ReadingOptions = Record<string, string | undefined>;

interface Choice {
  label: string;
  parameter: string;
  /** Missing: the user types it. */
  value?: string;
}

/** Why a file cannot be read yet. Without choices, the file has to be corrected. */
interface Question {
  line?: number;
  detail: string;
  choices: Choice[];
}

/** What a dry run has found out about a CSV file. */
interface CsvReport {
  encoding?: string;
  separator?: string;
  decimal?: string;
  escapes?: string;
  header?: number;
  rows?: number;
  columns?: { name: string; has_signs: boolean; note?: string }[];
  cells?: string;
}

/** A file whose documents can be read, in batches. */
interface Source {
  /** json or csv */
  format: string;
  /** What the number of an item counts. */
  unit: string;
  /** The first documents, after open() has had no questions. */
  items: Item[];
  open(options: ReadingOptions, count: number, signal: AbortSignal, onProgress: (share: number) => void): Promise<Question[]>;
  documents(signal: AbortSignal, onProgress: (share: number) => void): AsyncGenerator<Item[], void>;
  documentOf(item: Item): string;
  readonly idCopyField?: string;
  /** For a file with those that were refused: its beginning, and one of them. */
  refusalHead(): string;
  refusal(source: string, why: string): string;
}

interface ImportCounts {
  read: number;
  created: number;
  replaced: number;
  unchanged: number;
  /** An earlier run has stored them. */
  skipped: number;
  failed: number;
}

/** A document of an import, where it is in the file, and how it stands there: as cells or as JSON. */
interface Item {
  text: string;
  number: number;
  source: string;
  /** Why the node would not store this row of a CSV file. */
  refused?: string;
}
