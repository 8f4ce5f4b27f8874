// The object that an application makes once.

import { Cluster } from './cluster.js';
import { Collection } from './collection.js';
import { withLock } from './lock.js';
import { MODEL } from './model.js';
import {
  ANY, FLAG, FUNCTION, INTERNAL, TIMESTAMPS, check, checkOptions, isOn, localOptionsOf, optionsOf, refuseOptions,
  refused,
} from './options.js';
import { Queue } from './queue.js';
import { readTogether } from './reads.js';
import { runTransaction } from './transaction.js';

/** @import * as api from '../coracle.js' */
/** @import { Signature } from './options.js' */
/** @import { Options } from './request.js' */
/** @import { Lock } from './lock.js' */
/** @import { Transaction } from './transaction.js' */

// Cluster checks the values of these options.
const TIMES = { retrySeconds: ANY, attemptSeconds: ANY };
const CLIENT = localOptionsOf('new Coracle()', { token: ANY, ca: ANY, ...TIMES, transport: ANY, combineWrites: FLAG });
const OWN_OPTIONS = ['lane', 'encoded', 'raw', 'shape', 'callerRepeats', 'mayBeHidden', 'onLeave'];
const REQUEST = {
  ...optionsOf('request()', {
    ...{ body: ANY, headers: ANY, retry: ANY, ...TIMES },
    ...Object.fromEntries(OWN_OPTIONS.map((name) => [name, INTERNAL])),
  }),
  advice: 'Write a query into the path.',
};
// Python's queue() takes these options.
const IN_WORK = refused('Pass it to work()');
const QUEUE = localOptionsOf('queue()', { tries: IN_WORK, seconds: IN_WORK, concurrency: IN_WORK, model: MODEL });
const COLLECTION = localOptionsOf('collection()', { model: MODEL });
const READ = optionsOf('read()', {});
const TRANSACTION = optionsOf('transaction()', { combineWrites: FLAG, ...TIMESTAMPS });

/** @param {Signature} signature @param {any} options which names.map() fills with an index */
function modelOption(signature, options) {
  if (MODEL.test(options)) throw new TypeError(`${signature.call} has got a model in place of its options. Write { model }.`);
  return typeof options === 'number' ? undefined : checkOptions(signature, options).model;
}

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

  /** @param {unknown} [options] */
  async close(options) {
    refuseOptions('close()', options);
    return super.close();
  }

  /** @param {string} name @param {unknown} [options] */
  collection(name, options) {
    return new Collection(this, name, modelOption(COLLECTION, options));
  }

  /** @param {string} name @param {unknown} [options] */
  queue(name, options) {
    return new Queue(this, name, modelOption(QUEUE, options));
  }

  /** @param {Parameters<typeof readTogether>[1]} choose @param {api.Abortable} [options] */
  async read(choose, options) {
    const { signal } = checkOptions(READ, options);
    return readTogether(this, check('The first argument of read()', FUNCTION, choose), signal);
  }

  /** @template R @param {(tx: Transaction) => R} build @param {api.TransactionOptions} [options] */
  async transaction(build, options) {
    const { signal, combineWrites, timestamps } = checkOptions(TRANSACTION, options);
    check('The first argument of transaction()', FUNCTION, build);
    return runTransaction(this, build, { signal, combineWrites, timestamps });
  }

  /** @template R @param {string} name @param {api.LockOptions} options @param {(lock: Lock) => R} work */
  lock(name, options, work) {
    return withLock(this, name, options, work);
  }
}
