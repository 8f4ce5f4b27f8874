// A user's folder, with the clients of sdk/ under the names that the manual imports.

import { execFile, execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const sdk = (path) => new URL(`../../../sdk/${path}`, import.meta.url);

/** Returns the one file that a node makes of a client's sources. */
function joined(main) {
  const folder = mkdtempSync(join(tmpdir(), 'coracle-client-'));
  const script = fileURLToPath(new URL('../../../cmake/join_sources.cmake', import.meta.url));
  execFileSync('cmake', [`-DINPUT=${fileURLToPath(sdk(main))}`, '-DOUTPUT=client', '-P', script], { cwd: folder });
  const text = readFileSync(join(folder, 'client'), 'utf8');
  rmSync(folder, { recursive: true });
  return text;
}

export const CLIENT_JS = joined('js/coracle.js');
export const NO_ADAPTERS = parseInt(process.versions.node) < 20 && 'The adapters need Node.js 20.';
export const PYTHONPATH = fileURLToPath(sdk('python'));

/** A request handler with this page at every path, and the client beside it. */
export const pageWithClient = (html) => (request, response) => {
  const [type, body] = request.url === '/coracle.js' ? ['text/javascript', CLIENT_JS] : ['text/html', html];
  response.setHeader('Content-Type', type).end(body);
};

export function newProject(t) {
  const folder = mkdtempSync(join(tmpdir(), 'coracle-project-'));
  t.after(() => rmSync(folder, { recursive: true }));
  cpSync(sdk('js'), join(folder, 'node_modules/coracle'), { recursive: true });
  for (const name of ['better-auth', 'keyv', 'zod']) {
    symlinkSync(new URL(`../node_modules/${name}`, import.meta.url), join(folder, 'node_modules', name));
  }
  writeFileSync(join(folder, 'coracle.mjs'), CLIENT_JS);
  writeFileSync(join(folder, 'coracle.py'), joined('python/coracle/__init__.py'));
  return folder;
}

const run = async (t, cwd, program, ...words) =>
  (await promisify(execFile)(program, words, { cwd, signal: t.signal })).stdout;

/** These return what the source prints, and throw if it fails. */
export const runNode = (t, folder, source) => run(t, folder, process.execPath, '--input-type=module', '--eval', source);
export const runPython = (t, folder, source) => run(t, folder, 'python3', '-B', '-c', source);
