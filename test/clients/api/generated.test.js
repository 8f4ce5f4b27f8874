// Two generators make clients from openapi.json. A program for each (generated/) must compile against its
// client, and then work with a token at a follower of a closed cluster.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { after, test } from 'node:test';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { ask } from '../lib/client.js';
import { withCluster } from '../lib/cluster.js';

const cluster = withCluster();
const path = (name) => fileURLToPath(new URL(name, import.meta.url));
const FILE = path('../../../src/service/endpoints/openapi.json');
const TOOLS = path('../generated/node_modules');
const STRICT = '--noEmit --strict --skipLibCheck --target es2022 --module esnext --moduleResolution bundler';
const LIMIT_MS = 300000;

// Generated code finds its packages from here, and git ignores the place.
const folder = mkdtempSync(`${TOOLS}/.generated-`);
after(() => rmSync(folder, { recursive: true }));

const run = (program, ...options) =>
  promisify(execFile)(program, options, { cwd: folder, timeout: LIMIT_MS }).catch(({ stdout, message }) => {
    throw new Error(`${message}${stdout}`);
  });

/** Compiles and runs a program, and checks what it has read and written. */
async function use(name) {
  copyFileSync(path(`../generated/${name}.ts`), `${folder}/${name}.ts`);
  await run(path('../node_modules/.bin/tsc'), ...STRICT.split(' '), `${name}.ts`);
  const outfile = `${folder}/${name}.mjs`;
  await build({ entryPoints: [`${folder}/${name}.ts`], outfile, bundle: true, format: 'esm' });
  const { shop } = await import(pathToFileURL(outfile));
  assert.deepEqual(await shop(cluster.followers[0].url, token, name), {
    cheap: [{ id: 'oar', left: 2, name: 'Oar & paddle' }],
    changed: ['rope'],
    totals: [{ group: {}, count: 3, sum: { price: 101 } }],
    duplicate: 'rope',
    table: '"id","price"\r\n"sail",80\r\n"oar",12\r\n"rope",9\r\n',
    missing: 'document_not_found',
  });
}

let token;
test('the cluster is closed', async () => {
  token = (await ask(cluster.leader, 'POST', '/v1/tokens', { body: { name: 'ops', may: 'manage' } })).json().token;
  assert.equal((await ask(cluster.leader, 'PUT', '/v1/tokens/anyone', { body: { may: 'nothing' } })).status, 200);
});

test('@hey-api/openapi-ts', async () => {
  await run(`${TOOLS}/.bin/openapi-ts`, '--input', FILE, '--output', 'hey', '--no-log-file');
  await use('hey_api');
});

test('openapi-typescript with openapi-fetch', async () => {
  await run(`${TOOLS}/.bin/openapi-typescript`, FILE, '--output', 'paths.ts');
  await use('openapi_fetch');
});
