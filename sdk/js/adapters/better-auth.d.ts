// A database adapter for better-auth. docs/reference/frameworks.md is its manual.

import type { BetterAuthOptions } from 'better-auth';
import type { DBAdapter, DBAdapterDebugLogOption } from 'better-auth/adapters';
import type { Coracle } from '../coracle.js';

export interface CoracleAdapterOptions {
  /** Goes before the name of each collection, such as `auth.`. */
  prefix?: string;
  /** Names the collections `users`, `sessions` and so on. */
  usePlural?: boolean;
  debugLogs?: DBAdapterDebugLogOption;
}

/** Returns the value for better-auth's option `database`. Each model, such as `user`, is a collection.
 *  - No migration is needed. The first call on a model declares its indexes. Calls on the model fail while one of its
 *    unique indexes cannot be declared, for example because of duplicate values. The adapter never deletes an index.
 *  - An update checks its conditions atomically. So a one-time token is used once, and a rate limit counts exactly.
 *  - A deletion follows the schema's `references`, like SQL's `ON DELETE`: deleting a user also deletes the user's
 *    memberships. You can repeat an interrupted deletion. A reference with `restrict` or `no action` makes the deletion
 *    throw `row_is_referenced`.
 *  - `generateId: 'serial'` takes ids from a counter in the collection `serial_ids`, with the prefix. The numbers
 *    may have gaps.
 *  - `joins: true` reads a session and its user in one request. A one-to-many join takes further requests.
 *
 *  The adapter needs better-auth 1.7.16 or later, and passes its test suites. It differs from PostgreSQL in these ways:
 *  - A transaction, such as a sign-up, takes no locks. It runs again, with its `before` hooks, if another write changes
 *    what it has read. It may write 1,000 rows, and reports a duplicate only when it commits.
 *  - The adapter enforces `references` itself. Outside a transaction that takes separate requests, so a row that is
 *    added during a deletion may refer to a deleted row.
 *  - When a node fails, an update or deletion gets up to three attempts. `updateMany` and `deleteMany` count only the
 *    last attempt's rows.
 *  - `contains` always ignores case and accents, and `ends_with` always ignores case. `lt`, `lte`, `gt` and `gte` never
 *    ignore case.
 *  - `ne` and `not_in` also match `null`.
 *  - A deletion or `updateMany` that asks for a `null` in `role`, or negates a value of it, is refused while no row has
 *    that field and a match has a name like `roles`. Give one of two such fields another `fieldName` from the start. */
export function coracleAdapter(db: Coracle, options?: CoracleAdapterOptions): (options: BetterAuthOptions) => DBAdapter;
