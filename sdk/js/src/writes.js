// The writes that a transaction has collected: as an overlay for its reads, and as the operations of its commit.

import {
  ORDERED_WRITES_MAX, blame, collectionOfPath, describeStep, endsWithDelete, failureOf, foldWrites, followConditions,
  idOfPath, needsBase, needsOrder, orderWrites, orderedWrites, replay,
} from './combine.js';
import { copyAsJson } from './encode.js';
import { Conflict, CoracleError, hasCode } from './errors.js';
import { getByIds } from './ids.js';
import { stringify } from './json.js';
import { applyPatch } from './patch.js';
import { allPages, listQuery } from './queries.js';

/** @import { Base, Write, WriteStep } from './combine.js' */
/** @import { Snapshot } from './snapshot.js' */

/** @typedef {{path: string, document?: any, writes?: object[]}[]} Overlay */
/** The writes of one document. `folded` keeps the result of foldWrites().
 *  @typedef {{steps: WriteStep[], base?: Base, folded?: Write}} DocumentWrites */

const SINGLE_BASES_MAX = 16; // More are read as a list, since a transaction's reads are limited.

/** @param {WriteStep[]} steps of one document */
const collectionOfSteps = ([{ path }]) => collectionOfPath(path);

/** @param {WriteStep[]} steps */
const includesPatch = (steps) => steps.some(({ write }) => write.method === 'patch');

/** @param {WriteStep[]} steps of one document */
const orderedEntry = (steps) => ({ path: steps[0].path, writes: orderedWrites(steps) });

/** @param {Overlay[number]} folded @param {WriteStep[]} steps of its document */
function shorterEntry(folded, steps) {
  if (steps.length > ORDERED_WRITES_MAX) return folded;
  const ordered = orderedEntry(steps);
  return stringify(ordered).length < stringify(folded).length ? ordered : folded;
}

/** Returns the error that folding gives, if an ordered write has failed a read.
 *  @param {unknown} error @param {WriteStep[][]} documents of the read's overlay */
function blameOverlay(error, documents) {
  if (!(error instanceof CoracleError) || error.problem.overlay === undefined) return error;
  const { overlay, write, ...problem } = error.problem;
  return failureOf(documents[overlay][write], problem);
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
  /** Is set by combine(). @type {DocumentWrites[] | undefined} */
  #combined;
  /** The steps of each operation of a combined commit. @type {WriteStep[][]} */
  #sent = [];
  /** By their first steps. None of them is changed later, since a read may still use it.
   *  @type {Map<WriteStep, {steps: WriteStep[], collections: Set<string>, form: string, overlay: Overlay}>} */
  #lastOverlays = new Map();
  /** An overlay of whole documents was too large. */
  #sendsPatches = false;

  /** @param {Snapshot} snapshot */
  constructor(snapshot) {
    this.#snapshot = snapshot;
  }

  /** Makes a read that shows these steps. With `isForProgram`, the overlay's documents may reach the program without
   *  passing a node. @template R @param {WriteStep[]} steps @param {(overlay?: Overlay) => Promise<R>} read */
  async readOverlaid(steps, read, isForProgram = false) {
    if (steps.length === 0) return read();
    const work = async () => {
      const overlay = await (isForProgram ? this.#entriesOf(byDocument(steps), true) : this.#overlayOf(steps));
      return read(overlay).catch((error) => Promise.reject(blameOverlay(error, byDocument(steps))));
    };
    return this.#repeatWithPatches(steps, work);
  }

  /** Extends the last overlay of the same collections where it can. The entries of unchanged documents then keep
   *  their identity, by which the snapshot knows them. @param {WriteStep[]} steps @returns {Promise<Overlay>} */
  async #overlayOf(steps) {
    let last = this.#lastOverlays.get(steps[0]);
    if (last && (last.form !== this.#formOf(last.collections) || last.steps.some((step, i) => step !== steps[i]))) {
      last = undefined;
    }
    const paths = new Set(steps.slice(last?.steps.length).map(({ path }) => path));
    const collections = new Set([...(last?.collections ?? []), ...Array.from(paths, collectionOfPath)]);
    const form = this.#formOf(collections);
    const entries = await this.#entriesOf(byDocument(steps.filter(({ path }) => paths.has(path))), false);
    if (form !== this.#formOf(collections)) return this.#overlayOf(steps);

    // Each document keeps the position of its first write, by which an error names it.
    const overlay = [...(last?.overlay ?? [])];
    for (const entry of entries) {
      const position = last?.overlay.findIndex(({ path }) => path === entry.path) ?? -1;
      if (position >= 0) overlay[position] = entry;
      else overlay.push(entry);
    }
    this.#lastOverlays.set(steps[0], { steps, collections, form, overlay });
    return overlay;
  }

  /** Returns all that decides whether writes are folded. @param {Set<string>} collections */
  #formOf(collections) {
    return [this.#sendsPatches, ...Array.from(collections, (name) => this.#snapshot.kinds.of(name))].join();
  }

  /** @param {WriteStep[][]} documents @param {boolean} isForProgram */
  async #entriesOf(documents, isForProgram) {
    // A node completes the document of a single put by itself.
    const dependsOnKind = (/** @type {WriteStep[]} */ own) =>
      own.length > 1 || includesPatch(own) || (isForProgram && !endsWithDelete(own));
    await this.#snapshot.loadKinds(documents.filter(dependsOnKind).map(collectionOfSteps));
    await this.#readBases(documents.filter(([first]) => first.write.method === 'patch'));
    /** @type {Overlay} */
    const entries = [];
    for (const own of documents) {
      const { path } = own[0];
      const base = this.#bases.get(path);
      if (dependsOnKind(own) && this.#needsOrder(own)) {
        await this.#requireConditions(own, base);
        entries.push(orderedEntry(own));
      } else {
        if (dependsOnKind(own)) this.#snapshot.folded.add(collectionOfSteps(own));
        const folded = { path, document: replay(own, base).document ?? null };
        entries.push(this.#sendsPatches && !isForProgram ? shorterEntry(folded, own) : folded);
      }
    }
    return entries;
  }

  /** Repeats a read with patches in place of whole documents, if those do not fit into a request.
   *  @template R @param {WriteStep[]} steps @param {() => Promise<R>} work @returns {Promise<R>} */
  async #repeatWithPatches(steps, work) {
    const hasSentPatches = this.#sendsPatches;
    try {
      return await work();
    } catch (error) {
      if (hasSentPatches || !hasCode(error, 'transaction_too_large') || !includesPatch(steps)) throw error;
      this.#sendsPatches = true;
      return work();
    }
  }

  /** Returns the document after its only write, whose conditions are left to the commit.
   *  @param {WriteStep} step @param {any} [stored] the document, if the write is a patch; this may change it */
  async preview(step, stored) {
    const { path, write } = step;
    if (write.method === 'delete' || (write.method === 'patch' && !stored && !write.create)) return undefined;
    await this.#snapshot.loadKinds([collectionOfPath(path)]);
    if (this.#needsOrder([step])) {
      try {
        return (await this.#replayAtNode([[step]])).document;
      } catch (error) {
        const own = hasCode(error, 'transaction_failed') && error.problem.problem;
        throw own ? new Conflict(own) : error;
      }
    }
    this.#snapshot.folded.add(collectionOfPath(path));
    const [id, body] = [idOfPath(path), copyAsJson(write.body)];
    const document = write.method === 'patch' ? applyPatch(stored ?? { id }, body) : { id, ...body };
    if (!stored && body.id === undefined && document.id === id) {
      document.id = await this.#snapshot.storedId(path, document);
    }
    return document;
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
    const collections = repeated.map(collectionOfSteps);
    await this.#snapshot.loadKinds(collections);
    await this.#readBases([...dependent]);
    const combined = documents.map((steps) => ({
      steps,
      base: dependent.has(steps) ? this.#bases.get(steps[0].path) : undefined,
    }));
    try {
      await this.#prepare(combined);
    } catch (error) {
      // A patch that fails here may succeed in a table.
      if (!hasCode(error, 'transaction_failed') || !(await this.#snapshot.findsNewTable(collections))) throw error;
      await this.#prepare(combined);
    }
    this.#combined = combined;
  }

  /** Returns the operations of the commit, and whether they rest on folded writes. Their form depends on what the
   *  client knows by now. */
  operations() {
    const combined = this.#combined ?? [];
    const isFolded =
      this.#snapshot.folded.size > 0 || combined.some(({ steps }) => steps.length > 1 && !this.#needsOrder(steps));
    if (!this.#combined) return { writes: this.steps.map((step) => this.#singleOperation(step, isFolded)), isFolded };
    const writes = [];
    this.#sent = [];
    for (const { steps, base, folded } of combined) {
      let write;
      if (steps.length === 1) write = this.#singleOperation(steps[0], isFolded);
      else if (this.#needsOrder(steps)) write = orderWrites(steps, base);
      else write = folded ?? foldWrites(steps, base);
      if (!write) continue;
      writes.push(write);
      this.#sent.push(steps);
    }
    return { writes, isFolded };
  }

  /** Makes the error of one of these operations name the program's own call. @param {CoracleError} error */
  renumber(error) {
    const { problem } = error;
    const steps = this.#sent[problem.operation];
    if (!steps) return;
    const [step, inner] = blame(steps, problem.problem);
    const rename = (/** @type {string} */ text) => text.replace(/^Operation \d+ \(.*?\)/, () => describeStep(step));
    Object.assign(problem, { operation: step.index, detail: rename(problem.detail) }, inner && { problem: inner });
    error.stack = error.stack?.replace(error.message, rename);
    error.message = rename(error.message);
  }

  /** @param {WriteStep[]} steps of one document */
  #needsOrder(steps) {
    return needsOrder(steps, this.#snapshot.kinds.of(collectionOfSteps(steps)));
  }

  /** In a commit with folded writes, a node takes no plain body for a table.
   *  @param {WriteStep} step @param {boolean} isFolded @returns {Write} */
  #singleOperation(step, isFolded) {
    const { path, write } = step;
    if (!isFolded || write.method === 'delete') return write;
    if (this.#snapshot.kinds.of(collectionOfPath(path)) !== 'table') return write;
    return { ...write, body: undefined, ...orderedEntry([step]) };
  }

  /** Folds the writes that need no order, and throws the errors that the commit would not find.
   *  @param {DocumentWrites[]} combined */
  async #prepare(combined) {
    const deleted = [];
    for (const each of combined.filter(({ steps }) => steps.length > 1)) {
      const { steps, base } = each;
      if (this.#needsOrder(steps)) {
        await this.#requireConditions(steps, base);
        if (endsWithDelete(steps) && includesPatch(steps)) deleted.push(steps);
      } else {
        each.folded = foldWrites(steps, base);
      }
    }
    // The commit leaves out the patches before a last delete, but they must succeed.
    for (const collection of new Set(deleted.map(collectionOfSteps))) {
      await this.#replayAtNode(deleted.filter((steps) => collectionOfSteps(steps) === collection));
    }
  }

  /** @param {WriteStep[]} steps of one document @param {Base} [base] */
  async #requireConditions(steps, base) {
    const { passed, failure } = followConditions(steps, base);
    if (!failure) return;
    if (includesPatch(passed)) await this.#replayAtNode([passed]); // An earlier patch may fail first.
    throw failure;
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
