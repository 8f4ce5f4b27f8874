// Lets code that is written for collections run in a transaction.

/** @import { Coracle, Transaction } from '../coracle.js' */
/** @import { Row, Rows } from './references.js' */

/** Returns the calls of a collection that the adapters use, as calls of the transaction.
 *  @param {Transaction} tx @param {string} name @returns {Rows} */
function rowsIn(tx, name) {
  /** @type {any} */
  const untyped = tx;
  /** @type {Record<string, any>} */
  const calls = {
    name,
    list: (/** @type {Row} */ filter, /** @type {object} */ options) => ({
      toArray: () => tx.list(name, filter, options),
    }),
    add: (/** @type {Row} */ row) => tx.insert(name, row),
    async claim(/** @type {Row} */ filter, /** @type {Row} */ patch) {
      const row = await tx.first(name, filter);
      if (!row) return undefined;
      tx.patch(name, row.id, patch);
      return { document: await tx.get(name, row.id) };
    },
  };
  for (const call of ['count', 'patchAll', 'deleteAll']) {
    calls[call] = (/** @type {unknown[]} */ ...given) => untyped[call](name, ...given);
  }
  return /** @type {Rows} */ (calls);
}

/** Where an adapter reads and writes: in a transaction, or directly. */
export class Scope {
  #db;

  /** @param {Coracle} db @param {Transaction} [tx] */
  constructor(db, tx) {
    this.#db = db;
    this.tx = tx;
  }

  /** @param {string} name @returns {Rows} */
  rows(name) {
    return this.tx ? rowsIn(this.tx, name) : this.#db.collection(name);
  }

  /** Runs `work` in this scope's transaction, or in a new one, which runs it again after a conflict.
   *  @template R @param {(scope: Scope & {tx: Transaction}) => Promise<R>} work @returns {Promise<R>} */
  atomically(work) {
    if (this.tx) return work(/** @type {any} */ (this));
    return this.#db.transaction(async (tx) => {
      const scope = new Scope(this.#db, tx);
      try {
        return await work(/** @type {any} */ (scope));
      } finally {
        // A task that `work` has left running, such as the sending of a mail, continues without the transaction.
        scope.tx = undefined;
      }
    }, { combineWrites: true });
  }
}
