// openapi.json: a public linter finds nothing (Redocly's, its recommended rules), and its paths, its methods and
// which of them need a token are those of the server.

import assert from 'node:assert/strict';
import { fileURLToPath } from 'node:url';
import { test } from 'node:test';
import { createConfig, lint } from '@redocly/openapi-core';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';
import { described } from '../lib/described.js';

const cluster = withCluster();
const FILE = fileURLToPath(new URL('../../../src/service/endpoints/openapi.json', import.meta.url));

test('the linter finds nothing', async () => {
  const config = await createConfig({ extends: ['recommended'] });
  const found = await lint({ ref: FILE, config });
  const told = found.map(
    ({ severity, ruleId, message, location }) => `${severity} ${ruleId} ${location[0].pointer}: ${message}`,
  );
  assert.deepEqual(told, []);
});

test('every path of the file is one of the server, with the methods that the file has', async () => {
  const { paths } = described();
  for (const [template, operations] of Object.entries(paths)) {
    const path = template.replaceAll('{collection}', 'c').replaceAll('{id}', 'i');
    const methods = Object.keys(operations).filter((name) =>
      /^(get|head|post|put|patch|delete|options)$/.test(name),
    );
    const answer = await ask(cluster.leader, 'OPTIONS', path);
    assert.equal(answer.status, 204, template);
    const allowed = answer.headers.allow.split(', ').map((name) => name.toLowerCase());
    for (const name of methods)
      assert.ok(allowed.includes(name), `${name} ${template}: only ${allowed} are allowed`);
    for (const name of allowed) {
      assert.ok(methods.includes(name), `${name} ${template} is not in the file`);
    }
  }
});

test('a closed cluster refuses what the file has with 401, and nothing else', async () => {
  const { paths } = described();
  const { token } = (await ask(cluster.leader, 'POST', '/v1/tokens', { body: { name: 'ops', may: 'manage' } })).json();
  assert.equal((await ask(cluster.leader, 'PUT', '/v1/tokens/anyone', { body: { may: 'nothing' } })).status, 200);
  for (const [template, operations] of Object.entries(paths)) {
    const path = template.replace('{collection}', 'c').replace(/\{\w+\}/, 'i');
    for (const [name, { responses }] of Object.entries(operations)) {
      if (name === 'parameters' || template === '/v1/replication') continue; // which has tokens of its own
      const { status } = await ask(cluster.leader, name.toUpperCase(), path);
      assert.equal(status === 401, '401' in responses, `${name} ${template}: ${status}`);
    }
  }
  const credentials = {
    bearer: `Bearer ${token}`,
    basic: `Basic ${Buffer.from(`ada:${token}`).toString('base64')}`,
  };
  for (const [name, authorization] of Object.entries(credentials)) {
    const headers = { authorization };
    assert.equal((await ask(cluster.leader, 'GET', '/v1/tokens', { headers })).status, 200, name);
  }
});
