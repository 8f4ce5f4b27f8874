// A user's TypeScript project: it has the packed client, and the options of `tsc --init`.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const installed = (name) => fileURLToPath(new URL(`../node_modules/${name}`, import.meta.url));

/** Makes the project in `folder`, with the client whose package.json is in `source`. */
export function initProject(folder, source) {
  const run = (program, ...words) => execFileSync(program, words, { cwd: folder, encoding: 'utf8' }).trim();
  mkdirSync(join(folder, 'node_modules/coracle'), { recursive: true });
  writeFileSync(join(folder, 'package.json'), '{"type": "module"}');
  const archive = run('npm', 'pack', '--silent', '--offline', source);
  run('tar', '-xf', archive, '--strip-components=1', '-C', 'node_modules/coracle');
  for (const name of ['better-auth', 'keyv', 'zod']) symlinkSync(installed(name), join(folder, 'node_modules', name));
  run(installed('.bin/tsc'), '--init');
}

/** Compiles the project, and returns its errors as `{ file, line, text }`. Lines count from 1. */
export function compile(folder, ...options) {
  const words = ['--pretty', 'false', '--noEmit', '--singleThreaded', ...options];
  const { status, stdout, stderr } = spawnSync(installed('.bin/tsc'), words, { cwd: folder, encoding: 'utf8', maxBuffer: 2 ** 28 });
  const errors = [...stdout.matchAll(/^(\S+)\((\d+),\d+\): error (.*(?:\n .*)*)/gm)];
  if (status !== 0 && !errors.length) throw new Error(`tsc has failed: ${stdout}${stderr}`);
  return errors.map(([, file, line, text]) => ({ file, line: Number(line), text }));
}
