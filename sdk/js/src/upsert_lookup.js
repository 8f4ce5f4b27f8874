// Finds the documents of many upserts with a few lists.
//
// A list has the matches of many keys, so the client must tell whose each document is. It compares their signatures
// (upsert_key.js). Where only a node can tell whether two keys are equal, they do not share a look-up: the later one
// then finds what the earlier one has written.

import { batchesOf } from './batches.js';
import { Conflict } from './errors.js';
import { keyOfField } from './filter.js';
import { stringify } from './json.js';
import { NO_FOLDINGS } from './upsert_key.js';

/** @import * as api from '../coracle.js' */
/** @import { Foldings, UpsertKey } from './upsert_key.js' */

/** What a key has found. Equal keys without a document share one, in which the first notes the `id` that it adds.
 *  @typedef {{stored?: any, id?: api.Id}} Match */
/** A filter, and the number of keys that it has. @typedef {{filter: object, size: number, text: string}} KeyFilter */

// One more document than keys still fits into a page, and a request holds several filters.
const KEYS_OF_FILTER = { count: 999, characters: 64 * 1024 };
const CONDITIONS_MAX = 255; // of a filter, beside its $or

/** @param {unknown[]} values @param {boolean} isCaseless */
function conditionOfValues(values, isCaseless) {
  if (values.length === 1) return isCaseless ? { eqCaseless: values[0] } : { eq: values[0] };
  return isCaseless ? { inCaseless: values } : { in: values };
}

/** Returns filters that together find exactly these keys. Keys that differ only in one field share a list of its
 *  values, which is the form that a caseless index serves.
 *  @param {UpsertKey[]} keys different ones @param {Foldings} foldings @returns {KeyFilter[]} */
function filtersOfKeys(keys, foldings) {
  const fields = keys[0].names.map(keyOfField);
  const rows = keys.map((key) => key.conditions(foldings));
  const variety = fields.map((_, i) => new Set(rows.map((row) => `${row[i].value}`)).size);
  const listed = variety.indexOf(Math.max(...variety));

  /** @type {Map<string, {isCaseless: boolean, others: object, values: {value: unknown, text: string}[]}>} */
  const lists = new Map();
  for (const row of rows) {
    const { value, isCaseless } = row[listed];
    const entries = row.map((each, i) => [fields[i], conditionOfValues([each.value], each.isCaseless)]);
    const others = Object.fromEntries(entries.filter((_, i) => i !== listed));
    const name = stringify([isCaseless, others]);
    if (!lists.has(name)) lists.set(name, { isCaseless, others, values: [] });
    lists.get(name)?.values.push({ value, text: `${value}` });
  }

  const filters = [...lists.values()].flatMap(({ isCaseless, others, values }) =>
    Array.from(batchesOf(values, KEYS_OF_FILTER), (some) => {
      const filter = { ...others, [fields[listed]]: conditionOfValues(some.map(({ value }) => value), isCaseless) };
      return { filter, size: some.length, text: stringify(filter) };
    }),
  );
  if (foldings.size > 0) return filters; // A caseless index serves no $or.

  // Each filter counts as a read, and a transaction has few of those.
  const count = Math.floor(CONDITIONS_MAX / (fields.length + 1));
  return Array.from(batchesOf(filters, { ...KEYS_OF_FILTER, count }), (some) => ({
    filter: some.length === 1 ? some[0].filter : { $or: some.map(({ filter }) => filter) },
    size: some.reduce((sum, { size }) => sum + size, 0),
    text: '',
  }));
}

/** The keys of one collection that share a look-up. They have the same fields. */
export class KeyLookup {
  /** @type {UpsertKey[]} */
  #keys = [];
  #collection;
  /** The text of each time in the keys, by its instant. @type {Map<number, string>} */
  #spellings = new Map();

  /** @param {string} collection */
  constructor(collection) {
    this.#collection = collection;
  }

  /** Adds the key and returns true, unless it needs a look-up of its own. @param {UpsertKey} key */
  add(key) {
    const [first] = this.#keys;
    if (first && !(first.isComparable && key.isComparable && first.shape === key.shape)) return false;
    // Two spellings of an instant are one key in a table, and two keys elsewhere.
    const times = key.times();
    if (times.some((time) => (this.#spellings.get(Date.parse(time)) ?? time) !== time)) return false;
    for (const time of times) this.#spellings.set(Date.parse(time), time);
    this.#keys.push(key);
    return true;
  }

  /** Returns the match of each key, in their order.
   *  @param {(filter: object, limit: number) => Promise<any[]>} list
   *  @param {(key: UpsertKey) => Promise<Foldings>} readFoldings @returns {Promise<Match[]>} */
  async find(list, readFoldings) {
    const exact = await this.#documentsOf(this.#keys, NO_FOLDINGS, list);
    const stored = this.#keys.map((key) => exact.get(key.signature(NO_FOLDINGS)));

    // A caseless index allows no other spelling beside an exact match, so only a miss needs to know the indexes.
    const missed = this.#keys.filter((key, i) => !stored[i] && key.hasCase);
    const foldings = missed.length > 0 ? await readFoldings(missed[0]) : NO_FOLDINGS;
    const caseless = missed.filter((key) => key.conditions(foldings).some(({ isCaseless }) => isCaseless));
    const folded = caseless.length > 0 ? await this.#documentsOf(caseless, foldings, list) : new Map();

    /** By their signatures. @type {Map<string, Match>} */
    const missing = new Map();
    return this.#keys.map((key, i) => {
      const signature = key.signature(foldings);
      const document = stored[i] ?? folded.get(signature);
      if (document) return { stored: document, id: document.id };
      const match = missing.get(signature) ?? {};
      missing.set(signature, match);
      return match;
    });
  }

  /** Returns the documents by the signatures of their keys. @param {UpsertKey[]} keys @param {Foldings} foldings
   *  @param {(filter: object, limit: number) => Promise<any[]>} list */
  async #documentsOf(keys, foldings, list) {
    const wanted = new Map(keys.map((key) => [key.signature(foldings), key]));
    const [key, [onlySignature]] = [keys[0], wanted.keys()];
    /** @type {Map<string, any>} */
    const found = new Map();
    const note = (/** @type {any} */ document) => {
      // A key that is not comparable is alone, so each document that the node has found for it is its own.
      const signature = key.isComparable ? key.signatureOf(document, foldings) : onlySignature;
      if (!wanted.get(signature)?.isKeyOf(document, foldings)) return;
      const other = found.get(signature);
      if (other && other.id !== document.id) throw this.#ambiguity(key, [other.id, document.id]);
      found.set(signature, document);
    };

    const read = async (/** @type {KeyFilter} */ { filter, size }) => {
      const documents = await list(filter, size + 1);
      documents.forEach(note);
      // The page is full although no key has two documents, so it has some that are no match.
      if (documents.length > size) (await list(filter, Infinity)).forEach(note);
    };
    await Promise.all(filtersOfKeys([...wanted.values()], foldings).map(read));
    return found;
  }

  /** @param {UpsertKey} key @param {unknown[]} ids */
  #ambiguity(key, ids) {
    const detail =
      `The key of upsert() matches several documents of "${this.#collection}", such as "${ids[0]}" and "${ids[1]}". ` +
      `Remove the duplicates, and declare a unique index on ${key.names.join()}.`;
    return new Conflict({ code: 'ambiguous_key', status: 409, detail, ids });
  }
}
