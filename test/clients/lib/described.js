// openapi.json, with the operations that it states as a rule and does not list: HEAD wherever there is GET, and
// OPTIONS on every path as on /. So the suites hold these against the server like all others.

import { readFileSync } from 'node:fs';

export function described() {
  const file = JSON.parse(readFileSync(new URL('../../../src/service/endpoints/openapi.json', import.meta.url)));
  for (const operations of Object.values(file.paths)) {
    operations.options = file.paths['/'].options;
    if (!operations.get) continue;
    operations.head = structuredClone(operations.get);
    for (const response of Object.values(operations.head.responses)) delete response.content;
  }
  // Only a GET is upgraded, so HEAD is never asked for a write token.
  for (const status of [101, 401]) delete file.paths['/v1/replication'].head.responses[status];
  return file;
}
