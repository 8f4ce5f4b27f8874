// The option `by` of addAll(). The node finds each row's document by that key.
//
// The node also refuses a repeated key, but only within one request. So rows whose keys may be equal for any index form
// a group, and a group stays in one batch.

import { namesIn, stepsOfPath } from './encode.js';
import { stringify } from './json.js';
import { normalizedAt } from './model_patch.js';
import { ID } from './options.js';
import { childOf, setField } from './patch.js';
import { isDate } from './realms.js';

/** @import { ImportLine } from './import.js' */

const LOOKS_LIKE_TIME = /^\d{4}-\d\d-\d\d[t ]\d\d:/i;

/** Returns a text that two values share if an index may take them for equal. @param {unknown} value */
function roughFormOf(value) {
  if (typeof value !== 'string') return String(isDate(value) ? +value : Number(String(value)) || value);
  return String((LOOKS_LIKE_TIME.test(value) && Date.parse(value)) || value.toLowerCase().toUpperCase());
}

export class ImportKey {
  /** @type {string[][]} */
  #paths;
  /** The first line of each group, by its rough key. @type {Map<string, ImportLine>} */
  #firstLines = new Map();

  /** @param {string | readonly string[]} by */
  constructor(by) {
    const names = namesIn(by);
    if (names.length === 0) throw new TypeError('The option by of addAll() needs at least one field.');
    this.parameter = names.join(',');
    this.#paths = names.map(stepsOfPath);
  }

  /** Tells quickly that all rows are plain objects, and that no index can take two of their keys for equal. It may say
   *  no although they are. @param {any[]} rows */
  arePlainAndDistinct(rows) {
    if (this.#paths.some((steps) => steps.length > 1)) return false;
    const [first, ...others] = this.#paths.flat();
    const keys = new Set();
    for (const row of rows) {
      if (row?.constructor !== Object || 'toJSON' in row) return false;
      if (row.id !== undefined && row.id !== null && !ID.test(row.id)) return false;
      let rough = roughFormOf(row[first]);
      for (const name of others) rough += `\n${roughFormOf(row[name])}`;
      keys.add(rough);
    }
    return keys.size === rows.length;
  }

  /** Returns only the id and the key of a row, as the model would store them.
   *  @param {unknown} collection @param {Record<string, any>} row */
  partOf(collection, row) {
    /** @type {Record<string, any>} */
    const part = { id: row.id };
    for (const steps of this.#paths) {
      const value = steps.reduce(childOf, row);
      let holder = part;
      for (const step of steps.slice(0, -1)) {
        if (childOf(holder, step) === undefined) setField(holder, step, {});
        holder = holder[step];
      }
      setField(holder, steps[steps.length - 1], normalizedAt(collection, steps, value));
    }
    return part;
  }

  /** Adds the line to the group of its key. @param {ImportLine} line @param {unknown} row */
  note(line, row) {
    const values = this.#paths.map((steps) => steps.reduce(childOf, row));
    if (values.some((value) => (value ?? '') === '')) return; // The node refuses it.
    line.key = values;
    const rough = values.length === 1 ? roughFormOf(values[0]) : values.map(roughFormOf).join('\n');
    const first = this.#firstLines.get(rough);
    if (!first) {
      this.#firstLines.set(rough, line);
      return;
    }

    // The very same key needs no node, and thousands of them would not fit into a batch.
    first.group ??= new Map([[stringify(first.key), first]]);
    const earlier = first.group.get(stringify(values));
    if (earlier) {
      const detail = `The document at index ${earlier.index} has the same key.`;
      line.refusal = { status: 422, code: 'key_repeated', detail };
    } else {
      line.group = first.group.set(stringify(values), line);
    }
  }
}

/** Like batchesOf(), but each line brings the other lines of its group along, if they are among `lines`.
 *  @param {ImportLine[]} lines @param {{count: number, characters: number}} most */
export function* batchesOfGroups(lines, { count, characters }) {
  const waiting = new Set(lines.filter(({ group }) => group));
  /** @type {ImportLine[]} */
  let batch = [];
  let size = 0;
  for (const line of lines) {
    for (const each of line.group?.values() ?? [line]) {
      if (line.group && !waiting.delete(each)) continue;
      batch.push(each);
      size += each.text.length;
    }
    if (batch.length < count && size < characters) continue;
    yield batch;
    [batch, size] = [[], 0];
  }
  if (batch.length > 0) yield batch;
}
