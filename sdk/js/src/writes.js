// The writes that a transaction has collected: as an overlay for its reads, and as the operations of its commit.

import { blame, combine, describeStep, idOfPath, needsBase, replay } from './combine.js';
import { CoracleError } from './errors.js';
import { getByIds } from './ids.js';
import { allPages, listQuery, pagesOf } from './queries.js';

/** @import { Base, Write, WriteStep } from './combine.js' */
/** @import { Snapshot } from './snapshot.js' */

/** @typedef {{path: string, document: unknown}[]} Overlay */

const SINGLE_BASES_MAX = 16; // More are read as a list, since a transaction's reads are limited.

/** @param {string} path of a document */
export const collectionOfPath = (path) => path.slice(0, path.indexOf('/'));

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
  /** After combine(), the steps of each operation of the commit.
   *  @type {{steps: WriteStep[], write: Write}[] | undefined} */
  #combined;

  /** @param {Snapshot} snapshot */
  constructor(snapshot) {
    this.#snapshot = snapshot;
  }

  /** Returns the documents as these steps leave them, for the field `overlay` of a read. @param {WriteStep[]} steps */
  async overlay(steps) {
    const documents = byDocument(steps);
    await this.#readBases(documents.filter(([first]) => first.write.method === 'patch'));
    return documents.map((own) => {
      const { path } = own[0];
      return { path, document: replay(own, this.#bases.get(path)).document ?? null };
    });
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
    const dependent = new Set(repeated.filter(needsBase));
    await this.#readBases([...dependent]);
    this.#combined = documents.flatMap((steps) => {
      const base = dependent.has(steps) ? this.#bases.get(steps[0].path) : undefined;
      const write = steps.length > 1 ? combine(steps, base) : steps[0].write;
      return write ? [{ steps, write }] : [];
    });
  }

  operations() {
    return (this.#combined ?? this.steps).map(({ write }) => write);
  }

  /** Makes the error of one of these operations name the program's own call. @param {CoracleError} error */
  renumber(error) {
    const { problem } = error;
    const steps = this.#combined?.[problem.operation]?.steps;
    if (!steps) return;
    const [step, inner] = blame(steps, problem.problem);
    const rename = (/** @type {string} */ text) => text.replace(/^Operation \d+ \(.*?\)/, () => describeStep(step));
    Object.assign(problem, { operation: step.index, detail: rename(problem.detail) }, inner && { problem: inner });
    error.stack = error.stack?.replace(error.message, rename);
    error.message = rename(error.message);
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
    const { documents } = await allPages(pagesOf(wanted, this.#snapshot.pageReader(wanted.limit)));
    return documents.map((row) => ({ ...row, id: row.document.id }));
  }
}
