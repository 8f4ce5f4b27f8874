// The object that an application makes once.

import { Cluster } from './cluster.js';
import { Collection } from './collection.js';
import { timestampsOf } from './encode.js';
import { warnOnce } from './errors.js';
import { withLock } from './lock.js';
import { MODEL, withModels } from './model.js';
import {
  ANY, FLAG, FUNCTION, TIMESTAMPS, check, checkOptions, isOn, isPlainObject, optionsOf, refused,
} from './options.js';
import { Queue } from './queue.js';
import { readTogether } from './reads.js';
import { runTransaction } from './transaction.js';

/** @import * as api from '../coracle.js' */
/** @import { Options } from './request.js' */
/** @import { Lock } from './lock.js' */
/** @import { Transaction } from './transaction.js' */

// Cluster checks the values of these options.
const TIMES = { retrySeconds: ANY, attemptSeconds: ANY };
const CLIENT = optionsOf('new Coracle()', { ...TIMES, token: ANY, ca: ANY, transport: ANY, combineWrites: FLAG });
// A DELETE that has lost its query would drop the collection.
const IN_PATH = refused('Write the query into the path');
const REQUEST = optionsOf('request()', {
  ...TIMES,
  ...{ body: ANY, headers: ANY, retry: ANY, lane: ANY, encoded: ANY, raw: ANY, shape: ANY, onPipelined: ANY },
  ...{ query: IN_PATH, params: IN_PATH, searchParams: IN_PATH },
});
// Python's queue() takes these options.
const IN_WORK = refused('Pass it to work()');
const QUEUE = optionsOf('queue()', { tries: IN_WORK, seconds: IN_WORK, concurrency: IN_WORK, model: MODEL });
const COLLECTION = optionsOf('collection()', { model: MODEL });
const READ = optionsOf('read()', {});
const TRANSACTION = optionsOf('transaction()', { combineWrites: FLAG, ...TIMESTAMPS });

export class Coracle extends Cluster {
  /** @param {string | readonly string[]} nodes @param {api.ClientOptions} [options] */
  constructor(nodes, options) {
    super(nodes, checkOptions(CLIENT, options));
    this.combineWrites = isOn(options?.combineWrites);
  }

  /** @param {string} method @param {string} path @param {Options} [options] */
  request(method, path, options) {
    try {
      return super.request(method, path, checkOptions(REQUEST, options));
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** @param {string} name @param {any} [options] which names.map() fills with an index */
  collection(name, options) {
    if (MODEL.test(options)) warnOnce('collection() ignores a model in place of its options. Write { model }.');
    return new Collection(this, name, isPlainObject(options) ? checkOptions(COLLECTION, options).model : undefined);
  }

  /** @param {string} name @param {any} [options] */
  queue(name, options) {
    if (typeof options === 'object' && options !== null) checkOptions(QUEUE, options);
    return new Queue(this, name, options?.model);
  }

  /** @param {Parameters<typeof readTogether>[1]} choose @param {api.Abortable} [options] */
  async read(choose, options) {
    const { signal } = checkOptions(READ, options);
    return readTogether(this, check('The first argument of read()', FUNCTION, choose), signal);
  }

  /** @template R @param {(tx: Transaction) => R} build @param {api.TransactionOptions} [options] */
  async transaction(build, options) {
    const checked = checkOptions(TRANSACTION, options);
    const { signal, combineWrites } = checked;
    const timestamps = timestampsOf(checked);
    check('The first argument of transaction()', FUNCTION, build);
    return runTransaction(this, (tx) => build(withModels(tx)), { signal, combineWrites, timestamps, work: build });
  }

  /** @template R @param {string} name @param {api.LockOptions} options @param {(lock: Lock) => R} work */
  lock(name, options, work) {
    return withLock(this, name, options, work);
  }
}
