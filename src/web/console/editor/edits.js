// What the user has edited in a document, field by field. Objects are compared by their fields. An array counts as one
// field, because a position may name another element after somebody else's write. Values stay JSON text.

import { compact, partAt, pointerTo, read, withField } from '../shared/json.js';

/** A JSON patch cannot test that a field is missing. But an increment by 0 sets only a missing field to its "from", and
 * that can be tested. Any number will do that no document has by chance. */
const MISSING = '-0.6180339887305917264';

/** @typedef {{steps: string[], before: Value | undefined, after: Value | undefined}} FieldEdit */

/** Undefined is a missing field. @param {Value | undefined} one @param {Value | undefined} other */
const isSame = (one, other) => one?.source === other?.source || (one && compact(one)) === (other && compact(other));

/** @param {Map<string, Value>[]} objects */
const namesIn = (...objects) => [...new Set(objects.flatMap((fields) => [...fields.keys()]))];

/** Returns the fields that were added, changed or removed.
 * @param {Value | undefined} before @param {Value | undefined} after @param {string[]} steps @returns {FieldEdit[]} */
export function editsOf(before, after, steps = []) {
  if (isSame(before, after)) return [];
  const [old, fresh] = [before?.members, after?.members];
  if (!old || !fresh) return [{ steps, before, after }];
  return namesIn(old, fresh).flatMap((name) => editsOf(old.get(name), fresh.get(name), [...steps, name]));
}

/** Returns the paths of the fields that both sides have changed, each in another way.
 * @param {Value | undefined} before @param {Value | undefined} mine @param {Value | undefined} theirs
 * @param {string[]} steps @returns {string[][]} */
export function conflictsOf(before, mine, theirs, steps = []) {
  if (isSame(before, mine) || isSame(before, theirs) || isSame(mine, theirs)) return [];
  const [old, my, their] = [before?.members, mine?.members, theirs?.members];
  if (!old || !my || !their) return [steps];
  return namesIn(my, old).flatMap((key) => conflictsOf(old.get(key), my.get(key), their.get(key), [...steps, key]));
}

/** Returns the text of `mine` with the values that `theirs` has in these fields.
 * @param {string} mine @param {Value} theirs @param {string[][]} paths */
export function withTheirs(mine, theirs, paths) {
  return paths.reduce((text, path) => {
    // The user may have removed or replaced the field's object since. It then comes back whole.
    let steps = path;
    while (steps.length > 0 && !partAt(read(text), steps.slice(0, -1))?.members) steps = steps.slice(0, -1);
    return steps.length === 0 ? theirs.source : withField(text, steps, partAt(theirs, steps)?.source);
  }, mine);
}

/** Whether two documents have the same value in a field. @param {Value} one @param {Value} other
 * @param {string[]} steps */
export const agreeAt = (one, other, steps) => Boolean(isSame(partAt(one, steps), partAt(other, steps)));

/** Returns an object's text around each value, and before its closing brace. @param {Value} object */
function layoutOf({ members, source, start = 0 }) {
  /** @type {Map<string, string[]>} */
  const around = new Map();
  let from = 1;
  for (const [name, value] of members ?? []) {
    const at = (value.start ?? 0) - start;
    const end = at + value.source.length;
    const comma = source.indexOf(',', end);
    around.set(name, [source.slice(from, at), comma < 0 ? '' : source.slice(end, comma)]);
    from = comma < 0 ? end : comma + 1;
  }
  return { around, end: source.slice(from) };
}

/** Returns the text of `target` with the edits that lead from `before` to `after`. All else keeps its bytes. The fields
 * get the order of `after`, unless `target` is another version than `before`.
 * @param {Value | undefined} before @param {Value | undefined} after @param {Value | undefined} target
 * @returns {string | undefined} undefined for a field that is missing in the result */
export function withEdits(before, after, target) {
  if (isSame(before, after)) return target?.source;
  if (!before?.members || !after?.members || !target?.members) return after?.source;
  const [old, fresh, kept] = [before.members, after.members, target.members];
  const { around, end } = layoutOf(target);
  const space = /^\{(\s*)"/.exec(target.source)?.[1] ?? ''; // a new field is indented like the first one
  const fields = (before.source === target.source ? namesIn(fresh) : namesIn(kept, fresh)).flatMap((name) => {
    const [head, tail] = around.get(name) ?? [`${space}${JSON.stringify(name)}:${space && ' '}`, ''];
    const json = withEdits(old.get(name), fresh.get(name), kept.get(name));
    return json === undefined ? [] : head + json + tail;
  });
  return `{${fields.join(',')}${end}`;
}

/** Returns a JSON patch that makes the edits, and fails if one of their fields has changed.
 * @param {FieldEdit[]} edits */
export function patchOf(edits) {
  const operations = edits.flatMap(({ steps, before, after }) => {
    const operation = (op = '', rest = '') => `{"op":"${op}","path":${JSON.stringify(pointerTo(steps))}${rest}}`;
    return [
      ...(before ? [] : [operation('increment', `,"value":0,"from":${MISSING}`)]),
      operation('test', `,"value":${before?.source ?? MISSING}`),
      after ? operation('replace', `,"value":${after.source}`) : operation('remove'),
    ];
  });
  return `[${operations.join(',')}]`;
}

/** A text area turns every line break into \n. Returns `typed` with the line breaks of `exact`, which it was made from.
 * The edited part gets the first kind of line break that `exact` has. @param {string} exact @param {string} typed */
export function withLineBreaks(exact, typed) {
  if (!exact.includes('\r')) return typed;
  const units = exact.match(/\r\n|[^]/g) ?? [];
  const shown = exact.replace(/\r\n?/g, '\n');
  const most = Math.min(shown.length, typed.length);
  let [head, tail] = [0, 0];
  while (head < most && shown[head] === typed[head]) head++;
  while (head + tail < most && shown.at(-1 - tail) === typed.at(-1 - tail)) tail++;
  const breaks = exact.match(/\r\n?|\n/g) ?? [];
  const edited = typed.slice(head, typed.length - tail).replaceAll('\n', breaks[0] ?? '\n');
  return units.slice(0, head).join('') + edited + units.slice(units.length - tail).join('');
}
