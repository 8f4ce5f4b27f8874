// All of better-auth's own suites for adapters.

import * as suites from '@better-auth/test-utils/adapter';
import { getAuthTables } from 'better-auth/db';
import { coracleAdapter } from '../../../sdk/js/adapters/better-auth.js';
import { Coracle } from '../../../sdk/js/coracle.js';

const db = new Coracle(process.env.CORACLE_NODES.split(','));
let adapter = coracleAdapter(db);
let schema;

const { execute } = await suites.testAdapter({
  adapter: () => adapter,
  // Some cases change the schema. A new adapter declares the indexes of the new one.
  async runMigrations(options) {
    const before = schema;
    schema = JSON.stringify(getAuthTables(options));
    if (schema === before) return;
    for (const { collection, member } of (await db.request('GET', '/v1/indexes')).body) {
      await db.request('DELETE', `/v1/collections/${collection}/indexes/${encodeURIComponent(member)}`, { retry: 'plain' });
    }
    adapter = coracleAdapter(db);
  },
  tests: ['normal', 'joins', 'uuid', 'numberId', 'caseInsensitive', 'authFlow', 'transactions'].map((name) =>
    suites[`${name}TestSuite`](),
  ),
});
execute();
