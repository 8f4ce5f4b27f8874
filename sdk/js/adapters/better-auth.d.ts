// A database adapter for better-auth. docs/adapters.md is its manual.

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

/** Returns the value for better-auth's option `database`. */
export function coracleAdapter(db: Coracle, options?: CoracleAdapterOptions): (options: BetterAuthOptions) => DBAdapter;
