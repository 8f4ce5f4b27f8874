// The JavaScript client of Coracle, for browsers and Node.js 18 or later.
//
//   const db = new Coracle(['db1:8001', 'db2:8001', 'db3:8001']);
//   const ticket = await db.collection('tickets').add({ subject: 'The printer is on fire' });
//
// coracle.d.ts describes the interface, and docs/clients.md is the manual. A node serves all sources as one file,
// /client.js.

export { Coracle } from './src/client.js';
export { jsonSchema } from './src/convert.js';
export { exclude, include, increment, jsonPatch, setTo } from './src/encode.js';
export { Conflict, CoracleError, Unavailable } from './src/errors.js';
export { compute } from './src/expressions.js';
export { ExactNumber } from './src/json.js';
export { createdAt, defaultNow, renamedFrom, serial, updatedAt, withRemoved } from './src/model.js';
export {
  contains, containsAny, endsWith, eq, eqCaseless, eqField, exists, gt, gtField, gte, gteField, inCaseless, isIn,
  isNotNull, isNull, lt, ltField, lte, lteField, ne, neField, notContains, notIn, prefix, some, startsWith,
  trustedFilter,
} from './src/operators.js';
