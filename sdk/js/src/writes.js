// The writes that a transaction has collected: as an overlay for its reads, and as the operations of its commit.

import {
  blame, collectionOfPath, combinedOperation, describeStep, endsWithDelete, failureOf, followConditions, idOfPath,
  needsBase, orderedEntry,
} from './combine.js';
import { rejectPaths } from './dotted.js';
import { Conflict, CoracleError, hasCode } from './errors.js';
import { getByIds } from './ids.js';
import { allPages, listQuery } from './queries.js';

/** @import { Base, Write, WriteStep } from './combine.js' */
/** @import { Snapshot } from './snapshot.js' */

/** @typedef {{path: string, writes: object[]}[]} Overlay */

const SINGLE_BASES_MAX = 16; // More are read as a list, since a transaction's reads are limited.

/** @param {WriteStep[]} steps of one document */
const collectionOfSteps = ([{ path }]) => collectionOfPath(path);

/** @param {WriteStep[]} steps */
const includesPatch = (steps) => steps.some(({ write }) => write.method === 'patch');

/** Returns the error that the commit would give, if one of the writes has failed a read.
 *  @param {unknown} error @param {WriteStep[][]} documents of the read's overlay */
function blameOverlay(error, documents) {
  if (!(error instanceof CoracleError) || error.problem.overlay === undefined) return error;
  const { overlay, ...problem } = error.problem;
  return failureOf(...blame(documents[overlay], problem));
}

/** Returns the steps of each document, in the order of the program's calls. @param {WriteStep[]} steps */
function byDocument(steps) {
  /** @type {Map<string, WriteStep[]>} */
  const documents = new Map(steps.map(({ path }) => [path, []]));
  for (const step of [...steps].sort((a, b) => a.called - b.called)) documents.get(step.path)?.push(step);
  return [...documents.values()];
}

export class Writes {
  /** @type {WriteStep[]} */
  steps = [];
  #snapshot;
  /** The stored documents that were read, by their paths. @type {Map<string, Base>} */
  #bases = new Map();
  /** The operations of the commit, each with its steps. Is set by combine().
   *  @type {{write: Write, steps: WriteStep[]}[] | undefined} */
  #combined;
  /** By their first steps. None of them is changed later, since a read may still use it.
   *  @type {Map<WriteStep, {steps: WriteStep[], overlay: Overlay}>} */
  #lastOverlays = new Map();
  /** The dotted patches that have passed their check. @type {Set<WriteStep>} */
  #withoutPaths = new Set();

  /** @param {Snapshot} snapshot */
  constructor(snapshot) {
    this.#snapshot = snapshot;
  }

  /** Makes a read that shows these steps.
   *  @template R @param {WriteStep[]} steps @param {(overlay?: Overlay) => Promise<R>} read */
  async readOverlaid(steps, read) {
    if (steps.length === 0) return read();
    const overlay = await this.#overlayOf(steps);
    return read(overlay).catch((error) => Promise.reject(blameOverlay(error, byDocument(steps))));
  }

  /** Extends the last overlay of the same collections where it can. The entries of unchanged documents then keep
   *  their identity, by which the snapshot knows them. @param {WriteStep[]} steps @returns {Promise<Overlay>} */
  async #overlayOf(steps) {
    let last = this.#lastOverlays.get(steps[0]);
    if (last?.steps.some((step, i) => step !== steps[i])) last = undefined;
    const paths = new Set(steps.slice(last?.steps.length).map(({ path }) => path));
    const changed = byDocument(steps.filter(({ path }) => paths.has(path)));
    await this.#readBases(changed.filter(([first]) => first.write.method === 'patch'));
    for (const own of changed) await this.#requireValid(own, this.#bases.get(own[0].path));

    // Each document keeps the position of its first write, by which an error names it.
    const overlay = [...(last?.overlay ?? [])];
    for (const entry of changed.map(orderedEntry)) {
      const position = last?.overlay.findIndex(({ path }) => path === entry.path) ?? -1;
      if (position >= 0) overlay[position] = entry;
      else overlay.push(entry);
    }
    this.#lastOverlays.set(steps[0], { steps, overlay });
    return overlay;
  }

  /** Returns the document after its only write, whose conditions are left to the commit.
   *  @param {WriteStep} step @param {any} [stored] the document, if the write is a patch */
  async preview(step, stored) {
    const { method, create } = step.write;
    if (method === 'delete' || (method === 'patch' && !stored && !create)) return undefined;
    try {
      return (await this.#replayAtNode([[step]])).document;
    } catch (error) {
      const own = hasCode(error, 'transaction_failed') && error.problem.problem;
      throw own ? new Conflict(own) : error;
    }
  }

  /** Leaves one write for each document. @param {(step: WriteStep) => boolean} mustStayAlone */
  async combine(mustStayAlone) {
    const documents = byDocument(this.steps);
    const repeated = documents.filter((steps) => steps.length > 1);
    const second = repeated.find((steps) => steps.some(mustStayAlone))?.[1];
    if (second) {
      const detail = `${describeStep(second)} is a second write to the document of a lock or a job. Leave it out.`;
      throw new CoracleError({ code: 'duplicate_operation', status: 400, detail, operation: second.index });
    }
    // One write could not tell which version of the document each filter is meant for.
    const filtered = repeated.find((steps) => steps.some(({ write }) => write.filter))?.[1];
    if (filtered) {
      const detail =
        `${describeStep(filtered)} is a second write to a document that has a write with where. ` +
        'Test the document with tx.get() and where, and leave where out of the writes.';
      throw new CoracleError({ code: 'duplicate_operation', status: 400, detail, operation: filtered.index });
    }

    const dependent = new Set(repeated.filter(needsBase));
    await this.#readBases([...dependent]);
    const baseOf = (/** @type {WriteStep[]} */ steps) =>
      dependent.has(steps) ? this.#bases.get(steps[0].path) : undefined;
    for (const steps of repeated) await this.#requireValid(steps, baseOf(steps));

    // The commit leaves out the patches before a last delete, but they must succeed.
    const deleted = repeated.filter((steps) => endsWithDelete(steps) && includesPatch(steps));
    for (const collection of new Set(deleted.map(collectionOfSteps))) {
      await this.#replayAtNode(deleted.filter((steps) => collectionOfSteps(steps) === collection));
    }

    this.#combined = documents.flatMap((steps) => {
      const write = steps.length === 1 ? steps[0].write : combinedOperation(steps, baseOf(steps));
      return write ? [{ write, steps }] : [];
    });
  }

  /** Returns the operations of the commit. */
  operations() {
    return (this.#combined ?? this.steps).map(({ write }) => write);
  }

  /** Makes the error of one of these operations name the program's own call. @param {CoracleError} error */
  renumber(error) {
    const { problem } = error;
    const steps = this.#combined?.[problem.operation]?.steps;
    if (!steps) return;
    // A malformed write is refused before any runs, so its error has no inner problem.
    const [step, own] = blame(steps, problem.problem ?? problem);
    delete problem.write;
    const rename = (/** @type {string} */ text) => text.replace(/^Operation \d+ \(.*?\)/, () => describeStep(step));
    Object.assign(problem, { operation: step.index, detail: rename(problem.detail) });
    if (problem.problem) problem.problem = own;
    error.stack = error.stack?.replace(error.message, rename);
    error.message = rename(error.message);
  }

  /** Throws the errors that a node's replay would not find.
   *  @param {WriteStep[]} steps of one document @param {Base} [base] */
  async #requireValid(steps, base) {
    const { passed, failure } = followConditions(steps, base);
    // Mere patches must not depend on a read. The commit checks their names against the stored document.
    if (base || steps[0].write.method !== 'patch') await this.#rejectPaths(passed, base);
    if (!failure) return;
    if (includesPatch(passed)) await this.#replayAtNode([passed]); // An earlier patch may fail first.
    throw failure;
  }

  /** Checks each dotted patch against the version that it changes.
   *  @param {WriteStep[]} steps of one document @param {Base} [base] */
  async #rejectPaths(steps, base) {
    for (const [i, step] of steps.entries()) {
      if (!step.isDotted || this.#withoutPaths.has(step)) continue;
      const before = i === 0 ? base : await this.#replayAtNode([steps.slice(0, i)]);
      rejectPaths(before?.document, step.write.body);
      this.#withoutPaths.add(step);
    }
  }

  /** Reads the first document, and throws if a write of any fails. @param {WriteStep[][]} documents of a collection */
  async #replayAtNode(documents) {
    const overlay = documents.map(orderedEntry);
    try {
      return await this.#snapshot.read({ path: overlay[0].path, overlay });
    } catch (error) {
      throw blameOverlay(error, documents);
    }
  }

  /** @param {WriteStep[][]} documents */
  async #readBases(documents) {
    const paths = documents.map(([{ path }]) => path).filter((path) => !this.#bases.has(path));
    const readCollection = async (/** @type {string} */ collection) => {
      const own = paths.filter((path) => collectionOfPath(path) === collection);
      const rows = await (own.length > SINGLE_BASES_MAX
        ? getByIds(own.map(idOfPath), (filter) => this.#listBases(decodeURIComponent(collection), filter))
        : Promise.all(own.map((path) => this.#snapshot.read({ path }))));
      own.forEach((path, i) => {
        this.#bases.set(path, rows[i]?.document ? rows[i] : {});
        this.#snapshot.checkedPaths.add(path);
      });
    };
    await Promise.all(Array.from(new Set(paths.map(collectionOfPath)), readCollection));
  }

  /** @param {string} name @param {object} filter */
  async #listBases(name, filter) {
    const wanted = listQuery('list', name, filter);
    wanted.parameters.with = 'revision';
    const { documents } = await allPages(wanted, this.#snapshot.pageReader(wanted.limit, []));
    return documents.map((row) => ({ ...row, id: row.document.id }));
  }
}
