// The clients of sdk/ as people get them: as packages outside the checkout, and as the files that a node serves. Also
// their types and ESLint. sdk/test_cases.py has what the clients do.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { launch } from './lib/chromium.js';
import { ask } from './lib/client.js';
import { PYTHON, withCluster } from './lib/cluster.js';

const root = fileURLToPath(new URL('../..', import.meta.url));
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

const version = async () => (await ask(cluster.leader, 'GET', '/livez')).headers.server.replace('coracle/', '');

async function expectPythonClient(folder) {
  const program = `import coracle
print(coracle.__file__, coracle.__version__, coracle.Coracle("${cluster.followers[0].url}")["py"].add({"n": 1})["n"])`;
  const [file, ...rest] = run(folder, PYTHON, '-B', '-c', program).split(' ');
  assert.deepEqual([file.startsWith(folder), ...rest], [true, await version(), '1']);
}

test('the types are right, and catch wrong fields', () => run(root, `${tools}/tsc`, '--project', 'test/clients/sdk'));
test('ESLint', () => run(root, `${tools}/eslint`, '--config', 'test/clients/sdk/eslint.config.js', 'sdk/js'));

test('the npm package', async () => {
  const folder = newFolder('npm');
  writeFileSync(join(folder, 'package.json'), '{"type": "module"}');
  const file = run(folder, 'npm', 'pack', '--silent', join(root, 'sdk/js'));
  assert.equal(file, `coracle-${await version()}.tgz`);
  run(folder, 'npm', 'install', '--offline', '--no-audit', '--no-fund', `./${file}`);
  const program = `import { Coracle } from 'coracle';
    console.log((await new Coracle('${cluster.followers[0].url}').collection('js').add({ n: 1 })).n);`;
  for (const name of ['run.js', 'check.ts']) writeFileSync(join(folder, name), program);
  assert.equal(run(folder, process.execPath, 'run.js'), '1');
  run(folder, `${tools}/tsc`, '--strict', '--noEmit', '--module', 'nodenext', 'check.ts');
});

test('the Python package, from a wheel and from a git URL', async () => {
  const source = newFolder('source'); // a copy, since pip leaves files in what it builds
  cpSync(join(root, 'sdk'), join(source, 'sdk'), { recursive: true });
  const git = (...options) => run(source, 'git', '-c', 'user.name=Test', '-c', 'user.email=t@example.org', ...options);
  git('init');
  git('add', 'sdk');
  git('commit', '--no-gpg-sign', '--message', 'sdk');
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
    await ask(cluster.leader, 'DELETE', '/v1/collections/items');
    assert.deepEqual(await page.evaluate(inPage, nodes), ['a/b%', '12345678901234567891', 'document_exists']);
  }
});
