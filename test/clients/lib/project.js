// A user's folder, with the clients of sdk/ under the names that the manual imports.

import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const sdk = (path) => new URL(`../../../sdk/${path}`, import.meta.url);

export const CLIENT_JS = readFileSync(sdk('js/coracle.js'), 'utf8');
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
  cpSync(sdk('js/coracle.js'), join(folder, 'coracle.mjs'));
  cpSync(sdk('python/coracle/__init__.py'), join(folder, 'coracle.py'));
  return folder;
}

const run = async (t, cwd, program, ...words) =>
  (await promisify(execFile)(program, words, { cwd, signal: t.signal })).stdout;

/** These return what the source prints, and throw if it fails. */
export const runNode = (t, folder, source) => run(t, folder, process.execPath, '--input-type=module', '--eval', source);
export const runPython = (t, folder, source) => run(t, folder, 'python3', '-B', '-c', source);
