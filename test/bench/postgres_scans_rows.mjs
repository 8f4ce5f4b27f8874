// The data sets of postgres_scans.mjs, and filters, sorts and groups that no index serves.

import { exists, gt, gte, isIn, lt } from '../../sdk/js/coracle.js';
import { readFlightsWithFares, readPackageIndex, scattered } from './data/documents.mjs';

/** @import { Layout, Query } from './postgres_shapes_rows.mjs' */

/** A filter's values change with the round, so a server gains nothing by remembering answers.
 *  @typedef {Layout & {idOf: (i: number) => string, queries: (round: number) => Record<string, Query>}} DataSet */

/** @param {number} round @param {string[]} values */
const inTurn = (round, ...values) => values[round % values.length];

/** @type {DataSet} */
const flights = {
  read: readFlightsWithFares,
  idOf: (i) => `f${1e6 + i}`,
  columns: {
    id: 'text', date: 'timestamptz', origin: 'text', destination: 'text', 'from.city': 'text', 'from.state': 'text',
    'to.city': 'text', 'to.state': 'text', distance: 'int', delay: 'int', fare: 'numeric', status: 'text',
  },
  indexes: [],
  queries: (round) => ({
    'a rare text': ['count', { origin: inTurn(round, 'BTV', 'ALB', 'BOI', 'TUL', 'RNO') }],
    'half match': ['count', { delay: gt(round - 2) }],
    'a range of decimals': ['count', { fare: gte(99.5 + round).lt(149.5) }],
    'either nested field': [
      'count', { $or: [{ 'from.state': 'CA' }, { 'to.state': inTurn(round, 'TX', 'FL', 'IL') }] },
    ],
    'the dearest': ['list', {}, { sort: '-fare' }],
    'filter, newest first': ['list', { status: 'late', distance: gt(300 + round) }, { sort: '-date' }],
    'a sum': ['groups', {}, { sum: 'fare' }],
    'an average for each': ['groups', {}, { by: 'origin', avg: 'delay' }],
    'filter, two groups, sum': [
      'groups', { date: gte(`2001-01-${10 + round}T00:00:00.000Z`) }, { by: 'to.state,status', sum: 'distance' },
    ],
  }),
};

/** @type {DataSet} */
const packages = {
  read: readPackageIndex,
  idOf: (i) => `p${scattered(i).toString(16)}`, // the order of ids is not that in memory
  columns: {
    id: 'text', size: 'bigint', package: 'text', architecture: 'text', section: 'text', priority: 'text',
    multi_arch: 'text',
  },
  keepsDocument: true,
  indexes: [],
  queries: (round) => ({
    'a rare text': ['count', { priority: inTurn(round, 'required', 'important', 'standard') }],
    'half match': ['count', { size: gt(60000 + round * 1000) }],
    'a field is missing': ['count', { multi_arch: exists(false), architecture: inTurn(round, 'all', 'amd64') }],
    'filter, largest first': [
      'list', { section: isIn(['libs', inTurn(round, 'doc', 'python', 'perl')]) }, { sort: '-size' },
    ],
    'a sum for each': ['groups', {}, { by: 'section', sum: 'size' }],
    'filter, facet': ['groups', { size: lt(500000 + round * 1000) }, { by: 'multi_arch' }],
  }),
};

export const DATA_SETS = { flights, packages };
