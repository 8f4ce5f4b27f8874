// The clients of sdk/ as people get them: as packages outside the checkout, and as the files that a node serves. Also
// their types and ESLint. sdk/test_cases.py has what the clients do.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { runInNewContext } from 'node:vm';
import { buildSync } from 'esbuild';
import { build } from 'vite';
import { launch } from '../lib/chromium.js';
import { ask } from '../lib/client.js';
import { PYTHON, withCluster } from '../lib/cluster.js';
import { CLIENT_JS } from '../lib/project.js';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const tools = join(root, 'test/clients/node_modules/.bin');
const cluster = withCluster();
const outside = mkdtempSync(join(tmpdir(), 'coracle-sdk-'));
after(() => rmSync(outside, { recursive: true }));

/** Returns what the program has printed, and throws with that if it fails. */
function run(cwd, program, ...options) {
  try {
    return execFileSync(program, options, { cwd, encoding: 'utf8', stdio: 'pipe', timeout: 300000 }).trim();
  } catch ({ stdout, message }) {
    throw new Error(`${message}\n${stdout}`);
  }
}

function newFolder(name) {
  mkdirSync(join(outside, name));
  return join(outside, name);
}

/** Returns a git repository with the files that the packages are made of. */
function newRepository(name) {
  const folder = newFolder(name);
  for (const path of ['sdk', 'package.json', 'README.md', '.gitignore']) {
    cpSync(join(root, path), join(folder, path), { recursive: true });
  }
  const git = (...options) => run(folder, 'git', '-c', 'user.name=Test', '-c', 'user.email=t@example.org', ...options);
  git('init');
  git('add', '.');
  git('commit', '--no-gpg-sign', '--message', 'sdk');
  return folder;
}

const version = async () => (await ask(cluster.leader, 'GET', '/livez')).headers.server.replace('coracle/', '');

async function expectPythonClient(folder) {
  const program = `import coracle
print(coracle.__file__, coracle.__version__, coracle.Coracle("${cluster.followers[0].url}")["py"].add({"n": 1})["n"])`;
  const [file, ...rest] = run(folder, PYTHON, '-B', '-c', program).split(' ');
  assert.deepEqual([file.startsWith(folder), ...rest], [true, await version(), '1']);
}

test('the types are right, and catch wrong fields', () => run(root, `${tools}/tsc`, '--project', 'test/clients/sdk'));
test('the types allow exactOptionalPropertyTypes', () =>
  run(root, `${tools}/tsc`, '--project', 'test/clients/sdk/tsconfig.exact.json'));
test('ESLint', () => run(root, `${tools}/eslint`, '--config', 'test/clients/sdk/eslint.config.js', 'sdk/js'));

test('the types are right in the joined file too, where all sources share their names', () => {
  const folder = newFolder('joined');
  writeFileSync(join(folder, 'client.mjs'), `/** @import * as api from '${root}sdk/js/coracle.js' */\n${CLIENT_JS}`);
  const settings = { extends: join(root, 'test/clients/sdk/tsconfig.json'), files: ['client.mjs'] };
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify(settings));
  run(folder, `${tools}/tsc`, '--project', '.');
});

test('the npm package, from an archive and from a git URL', async () => {
  const archive = run(outside, 'npm', 'pack', '--silent', join(root, 'sdk/js'));
  const program = `import { Coracle } from 'coracle';
    console.log((await new Coracle('${cluster.followers[0].url}').collection('js').add({ n: 1 })).n);`;
  for (const [name, from] of Object.entries({ archive: `../${archive}`, git: `git+file://${newRepository('js')}` })) {
    const folder = newFolder(`npm-${name}`);
    writeFileSync(join(folder, 'package.json'), '{"type": "module"}');
    run(folder, 'npm', 'install', '--offline', '--no-audit', '--no-fund', from);
    const installed = JSON.parse(readFileSync(join(folder, 'node_modules/coracle/package.json')));
    assert.equal(installed.version, await version());
    for (const file of ['run.js', 'check.ts']) writeFileSync(join(folder, file), program);
    assert.equal(run(folder, process.execPath, 'run.js'), '1');
    assert.equal(run(folder, process.execPath, '--print', "require('coracle/keyv').default.name"), 'KeyvCoracle');
    assert.deepEqual(readdirSync(join(folder, 'node_modules')).filter((each) => !each.startsWith('.')), ['coracle']);
    run(folder, `${tools}/tsc`, '--strict', '--noEmit', '--module', 'nodenext', 'check.ts');
  }
});

test('bundles for browsers have no warning, and load without random numbers or timers', async () => {
  const entry = join(newFolder('bundle'), 'client.js');
  writeFileSync(entry, (await ask(cluster.leader, 'GET', '/client.js')).body);
  const settings = { entryPoints: [entry], bundle: true, minify: true, write: false, globalName: 'sdk' };
  const { warnings, outputFiles } = buildSync(settings);
  const lib = { entry, name: 'sdk', formats: ['iife'] };
  const rollupOptions = { onwarn: (warning) => warnings.push(warning) };
  const quiet = { configFile: false, logLevel: 'silent' };
  const [{ output }] = await build({ ...quiet, build: { lib, rollupOptions, write: false } });
  assert.deepEqual(warnings, []);
  for (const bundle of [outputFiles[0].text, output[0].code]) {
    // Cloudflare's workers allow neither while they load. The new context has no timers and no crypto.
    const program = `Math.random = undefined; ${bundle}; new sdk.Coracle('db1:8001').collection('c').name`;
    assert.equal(runInNewContext(program, { URL }), 'c');
  }
});

test('the Python package, from a wheel and from a git URL', async () => {
  const source = newRepository('source'); // a copy, since pip leaves files in what it builds
  const pip = (...options) => run(outside, PYTHON, '-m', 'pip', ...options, '--no-index', '--no-build-isolation');
  pip('wheel', join(source, 'sdk/python'));
  const wheel = `coracle-${await version()}-py3-none-any.whl`;
  for (const [name, from] of Object.entries({ wheel, git: `git+file://${source}#subdirectory=sdk/python` })) {
    const folder = newFolder(name);
    pip('install', '--target', folder, from);
    readFileSync(join(folder, 'coracle/py.typed'));
    await expectPythonClient(folder);
  }
});

test('the served Python file', async () => {
  const folder = newFolder('served');
  writeFileSync(join(folder, 'coracle.py'), (await ask(cluster.leader, 'GET', '/client.py')).body);
  await expectPythonClient(folder);
});

test('the served file in Chromium', async (t) => {
  const browser = await launch();
  t.after(() => browser.close());
  const page = await browser.newPage();
  await page.goto(`${cluster.followers[0].url}/livez`);
  const inPage = async (nodes) => {
    const { Coracle, increment } = await import('/client.js');
    const db = new Coracle(nodes);
    const items = db.collection('items');
    await items.put('a/b%', { n: 12345678901234567890n });
    let live;
    const shown = new Promise((show) => (live = items.live({ sold: true }, ([item]) => item && show(item))));
    await db.lock('page', {}, () => items.patch('a/b%', { n: increment(1), sold: true }));
    const { id, n } = await shown;
    await live.stop();
    return [id, `${n}`, (await items.add({ id }).catch((error) => error)).code];
  };
  // The page's own origin, and another node's.
  for (const nodes of [[''], [cluster.followers[1].url]]) {
    await ask(cluster.leader, 'DELETE', '/v1/collections/items?drop=true');
    assert.deepEqual(await page.evaluate(inPage, nodes), ['a/b%', '12345678901234567891', 'document_exists']);
  }
});
