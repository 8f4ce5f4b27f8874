// Says before a delete what references would delete with it or set to null, or which children refuse it. The leader
// counts that in a dry run.

import { childrenRoute, referencesTo } from '../relations/children.js';
import { idIn } from '../relations/names.js';
import { documents } from '../shared/collections.js';
import { allReferences } from '../shared/declarations.js';
import { fill, make } from '../shared/dom.js';
import { labelOf, stepsOf } from '../shared/fields.js';
import { partAt, read } from '../shared/json.js';
import { filterFor } from '../shared/list.js';
import { askText, hasCode, leaderLink, messageOf, pathOf, Problem } from '../shared/request.js';
import { hashOf, queryText } from '../shared/route.js';
import { isOnlyForLists } from '../shared/search.js';
import { stored } from '../shared/stored.js';
import { allMatches } from './bulk_writes.js';

const IDS_MAX = 2000; // in the body of one dry run
export const UNCOUNTED = 'References may delete or change other documents too. A proxy refuses to count them.';

/** @typedef {{changed: number, cascaded?: Record<string, number>, nulled?: Record<string, number>,
 *   too_large?: true}} DryRun */

/** @param {string} collection @param {Row[] | undefined} chosen @param {Pairs} filters @param {AbortSignal} signal
 * @returns {Promise<DryRun[]>} */
async function dryRuns(collection, chosen, filters, signal) {
  /** @param {Pairs} query @param {string} [body] */
  const run = async (query, body) => {
    const path = pathOf(collection) + queryText([...query, ['limit', 'all'], ['dry_run', 'true']]);
    const headers = { Prefer: 'return=minimal', ...(body && { 'Content-Type': 'application/json' }) };
    return JSON.parse((await askText(path, { method: 'DELETE', body, headers, signal })).text);
  };
  if (!chosen && !isOnlyForLists(filters)) return [await run(filters)];
  const ids = (chosen ?? (await allMatches(collection, filters))).map(({ members }) => members.get('id')?.source);
  const runs = [];
  while (ids.length > 0)
    runs.push(await run([['filter', 'body']], `{"filter":{"id":{"in":[${ids.splice(0, IDS_MAX).join(',')}]}}}`));
  return runs;
}

/** For a dry run without the list of references. Returns undefined if a proxy refuses the dry run too, since deletes
 * must still work there. @param {unknown} error @returns {undefined} */
function withoutDryRun(error) {
  const isHidden = error instanceof Problem && [400, 403, 404, 405].includes(error.status);
  if (isHidden && !hasCode(error, 'not_allowed') && !hasCode(error, 'invalid_parameter')) return undefined;
  throw error;
}

/** Returns whether a delete would change other documents, or undefined if a proxy refuses the question.
 * @param {string} collection @param {Row} row @param {AbortSignal} signal */
export async function wouldCascade(collection, row, signal) {
  const runs = await dryRuns(collection, undefined, [filterFor([row])], signal).catch(withoutDryRun);
  return runs?.some(({ cascaded, nulled }) => summed([cascaded, nulled]).length > 0);
}

/** Returns whether a chain of cascades leads from the collection back to it.
 * @param {string} collection @param {import('../shared/declarations.js').Reference[]} references of all collections */
function cascadesReturnTo(collection, references) {
  const cascades = references.filter((reference) => reference.on_delete === 'cascade');
  const childrenOf = (/** @type {string} */ name) => cascades.filter(({ to }) => to === name);
  const reached = new Set(childrenOf(collection).map((child) => child.collection));
  for (const name of reached) for (const child of childrenOf(name)) reached.add(child.collection);
  return reached.has(collection);
}

/** Adds up counts by collection. @param {(Record<string, number> | undefined)[]} counts */
function summed(counts) {
  /** @type {Map<string, number>} */
  const sums = new Map();
  for (const [name, n] of counts.flatMap((one) => Object.entries(one ?? {}))) sums.set(name, (sums.get(name) ?? 0) + n);
  return [...sums].filter(([, n]) => n > 0).sort();
}

/** @param {string} heading @param {[string, number][]} counts */
function countList(heading, counts) {
  const lines = counts.map(([name, n]) => make('li', {}, make('b', {}, documents(n)), ` of ${name}`));
  return lines.length > 0 && make('div', {}, heading, make('ul', {}, ...lines));
}

/** Explains a failed dry run. The parent of the refusing child may be any document of the cascade, so its id is read
 * from that child. @param {unknown} error */
async function explanationOf(error) {
  const { reference, other_id: childId } = error instanceof Problem ? error.body : {};
  const child = hasCode(error, 'still_referenced') && reference &&
    (await stored(reference.collection, childId).catch(() => undefined));
  const id = child && idIn(partAt(read(child.text), stepsOf(reference.field)));
  if (!id) return make('p', {}, messageOf(error), leaderLink(error));
  const link = make('a', { href: hashOf(childrenRoute(reference, id)) }, `Documents of ${reference.collection}`);
  const cause = ` still refer to ${reference.to} / ${id} by ${labelOf(reference.field)}. Delete or change them first.`;
  return make('p', {}, make('b', {}, 'A reference refuses this delete. '), link, cause);
}

export class DeleteEffects {
  /** @param {string} collection @param {import('../shared/dialog.js').Dialog} dialog @param {() => void} onChange */
  constructor(collection, dialog, onChange) {
    this.collection = collection;
    this.signal = dialog.closing.signal;
    this.onChange = onChange;
    this.element = make('div', { class: 'effects warning', 'aria-live': 'polite', hidden: true });
    this.element.addEventListener('click', ({ target }) => target instanceof HTMLAnchorElement && dialog.leave());
    this.parts = make('input', { type: 'checkbox', onchange: onChange });
    /** A reference has an action, so an undo must include other documents. */
    this.mayCascade = false;
    /** The delete of one chosen row may take another. */
    this.mayTakeOwnRows = false;
    /** The number of other documents that change. */
    this.count = 0;
    this.isTooLarge = false;
    /** Why the last count has failed. @type {unknown} */
    this.error = undefined;
    /** The counts that the user sees, for comparing; '' if nothing else changes. */
    this.shown = '';
    /** Updates run one after another. This resolves when the last has ended, and never rejects. */
    this.ready = Promise.resolve();
  }

  get isInParts() {
    return this.isTooLarge && this.parts.checked;
  }

  get allowsDelete() {
    return !this.error && !this.isBlocked;
  }

  /** Whether trying again would not help. */
  get isBlocked() {
    const isRefused = hasCode(this.error, 'still_referenced') || hasCode(this.error, 'not_allowed');
    return isRefused || (this.isTooLarge && !this.parts.checked);
  }

  /** @param {Row[] | undefined} chosen @param {Pairs} filters count only without chosen rows
   * @param {number} total the number of those rows or matches */
  update(chosen, filters, total) {
    this.ready = this.ready.then(async () => {
      try {
        await this.ask(chosen, filters, total);
        this.error = undefined;
      } catch (error) {
        this.error = error;
        this.isTooLarge = false;
        this.element.classList.add('warning');
        this.element.hidden = false;
        fill(this.element, await explanationOf(error));
      }
      this.onChange();
    });
    return this.ready;
  }

  /** @param {Row[] | undefined} chosen @param {Pairs} filters @param {number} total */
  async ask(chosen, filters, total) {
    const { collection, element, signal } = this;
    const references = await referencesTo(collection, signal);
    if (element.hidden) fill(element, 'Counting the documents that refer to these…');
    element.hidden = references?.length === 0;
    const asking = element.hidden ? Promise.resolve([]) : dryRuns(collection, chosen, filters, signal);
    const runs = await (references ? asking : asking.catch(withoutDryRun));
    this.mayCascade ||= references?.some((reference) => reference.on_delete !== 'refuse') ?? runs?.length !== 0;
    if (chosen && this.mayCascade)
      this.mayTakeOwnRows = !references || cascadesReturnTo(collection, await allReferences({ signal }));
    if (runs) this.showCounts(runs, total);
    else fill(element, UNCOUNTED);
  }

  /** @param {DryRun[]} runs @param {number} total */
  showCounts(runs, total) {
    const { collection, element } = this;
    // The node counts a match as a child if an earlier match's cascade takes it.
    const overlap = Math.max(0, runs.reduce((rest, { changed }) => rest - changed, total));
    const cascaded = summed([...runs.map((run) => run.cascaded), { [collection]: -overlap }]);
    const nulled = summed(runs.map((run) => run.nulled));
    this.count = [...cascaded, ...nulled].reduce((sum, [, n]) => sum + n, 0);
    this.shown = this.count > 0 ? JSON.stringify([cascaded, nulled]) : '';
    this.isTooLarge = runs.some((run) => run.too_large);
    const hint = make('small', {}, 'It is too much for one step. Readers may see it half done, but never an orphan.');
    const offer = make('span', {}, 'Delete in parts (atomic=false)', hint);
    // Several dry runs may each count the same document.
    const upTo = runs.length > 1 ? ' up to' : '';
    element.classList.toggle('warning', this.count > 0);
    fill(
      element,
      countList(`This also deletes${upTo}:`, cascaded),
      countList(`This sets a reference to null in${upTo}:`, nulled),
      this.count === 0 && 'No other document is deleted or changed.',
      this.isTooLarge && make('label', { class: 'check' }, this.parts, offer),
    );
  }
}
