// Every status that openapi.json documents for an operation was seen in some test of this run
// (lib/observed.js), but for those below; and every status that was seen is documented. ctest runs it last.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { described } from '../lib/described.js';
import { observations } from '../lib/observed.js';

const METHODS = ['get', 'head', 'post', 'put', 'patch', 'delete', 'options'];

// Not to be had from outside, each for its reason.
const UNSEEN = {
  'GET /v1/replication 101':
    'takes the write token of a node, which only nodes tell each other (the unit tests have it)',
  'GET /v1/collections/{collection}/{id} 409': 'takes a filter on a field of an unfinished table',
  'HEAD /v1/collections/{collection}/{id} 409': 'likewise',
  'PUT /v1/cluster/size 409': 'takes a temporary node (test_temporary.py has one)',
  'PUT /v1/collections/{collection}/search/current 409': 'takes 256 searches (test_declarations.py has them)',
  'POST /v1/cluster/forget 507': 'takes a full disk (test_forget.py has one)',
  'POST /v1/cluster/upgrade 409': 'takes a node of an older version (rolling_upgrade.py has it)',
  'POST /v1/cluster/upgrade 507': 'takes a full disk',
  'PUT /v1/tokens/{id} 409': 'takes two changes of one token at once, as do the next four',
  'PATCH /v1/tokens/{id} 409': 'likewise',
  'DELETE /v1/tokens/{id} 409': 'likewise',
  'DELETE /v1/tokens/{id}/former 409': 'likewise',
  'DELETE /v1/tokens/{id}/latter 409': 'likewise',
  'DELETE /v1/collections/{collection} 507': 'takes a full disk whose reserve is used up (test_node_full has one)',
  'DELETE /v1/collections/{collection}/{id} 507': 'likewise',
  'DELETE /v1/collections/{collection}/schema/current 507': 'takes a used-up reserve too',
  'DELETE /v1/collections/{collection}/references/{field} 507': 'likewise',
  'DELETE /v1/tokens/{id} 507': 'tokens use the reserve of a full disk (test_node_rights has a disk that is gone)',
  'POST /v1/tokens 507': 'likewise',
  'PUT /v1/tokens/{id} 507': 'likewise',
  'PATCH /v1/tokens/{id} 507': 'likewise',
  'POST /v1/tokens/{id} 507': 'likewise',
  'DELETE /v1/tokens/{id}/former 507': 'likewise',
  'DELETE /v1/tokens/{id}/latter 507': 'likewise',
};

// Of a node that does not know yet who may ask it: a test may meet one that has just joined, or may not.
const SELDOM = ['/', '/metrics', '/v1/cluster', '/v1/cluster/events', '/v1/activity', '/v1/changes'].flatMap((path) =>
  ['GET', 'HEAD'].map((method) => `${method} ${path} 503`),
).concat('POST /v1/cluster/backups 503', ...['GET', 'HEAD'].map((method) => `${method} /v1/collections/{collection}/undo/forecast 503`));
// The leader would have to be lost between a declaration's read and its commit.
SELDOM.push('PUT /v1/collections/{collection}/schema/current 504');
SELDOM.push('PUT /v1/collections/{collection}/references/{field} 504');

// Of the protocol, for any path: the file has them as "default".
const OF_THE_PROTOCOL = ['400', '404', '405', '408', '413', '414', '415', '417', '431', '501', '505'];

const file = described();
const templates = Object.keys(file.paths).map((template) => ({
  template,
  pattern: new RegExp(`^${template.replaceAll(/\{[^}]*\}/g, '[^/]+')}$`),
}));

const documented = new Map(); // "METHOD TEMPLATE": statuses
for (const [template, operations] of Object.entries(file.paths)) {
  for (const method of METHODS.filter((name) => name in operations)) {
    documented.set(
      `${method.toUpperCase()} ${template}`,
      Object.keys(operations[method].responses).filter((name) => name !== 'default'),
    );
  }
}

const seen = new Map();
for (const { method, path, status } of observations()) {
  const template = templates.find(({ pattern }) => pattern.test(path))?.template;
  if (template === undefined) continue; // no path of the API: that is a 404
  const operation = `${method} ${template}`;
  seen.set(operation, (seen.get(operation) ?? new Set()).add(status));
}

test('every documented status was seen', (t) => {
  const unseen = [...documented].flatMap(([operation, statuses]) =>
    statuses
      .filter((status) => !seen.get(operation)?.has(status))
      .map((status) => `${operation} ${status}`)
      .filter((one) => !SELDOM.includes(one)),
  );
  assert.deepEqual(unseen.sort(), Object.keys(UNSEEN).sort());
  t.diagnostic(
    `${[...documented.values()].flat().length} statuses of ${documented.size} operations, ` +
      `${unseen.length} of them unseen`,
  );
});

test('every status that was seen is documented', () => {
  const foreign = [...seen].flatMap(([operation, statuses]) =>
    [...statuses]
      .filter(
        (status) =>
          documented.has(operation) &&
          !documented.get(operation).includes(status) &&
          !OF_THE_PROTOCOL.includes(status),
      )
      .map((status) => `${operation} ${status}`),
  );
  assert.deepEqual(foreign, []);
});
