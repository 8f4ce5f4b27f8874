// A user's TypeScript project: it has the packed client, and the options of `tsc --init`.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const installed = (name) => fileURLToPath(new URL(`../node_modules/${name}`, import.meta.url));

// Some types make tsc run for ever, and take all of the machine's memory. So it has limits, and ends with its parent.
// It is a native program, which Node's options do not limit, and which would outlive the script in `.bin`.
const NATIVE_TSC = installed(`@typescript/typescript-${process.platform}-${process.arch}/lib/tsc`);
const MEMORY_MIB = 2048;
const PROCESSOR_S = 300;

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

/** tsc was stopped at one of its limits. */
export class LimitError extends Error {}

/** Compiles the project, and returns its errors as `{ file, line, text }`. Lines count from 1. */
export function compile(folder, ...options) {
  const limits = ['--pdeathsig=KILL', 'prlimit', `--data=${MEMORY_MIB * 2 ** 20}`, `--cpu=${PROCESSOR_S}`, '--core=0'];
  const words = [...limits, NATIVE_TSC, '--pretty', 'false', '--noEmit', '--singleThreaded', ...options];
  const { error, signal, status, stdout, stderr } = spawnSync('setpriv', words, { cwd: folder, encoding: 'utf8', maxBuffer: 2 ** 28 });
  if (error) throw error;
  if (signal === 'SIGKILL') throw new LimitError(`tsc was killed. Its limit is ${PROCESSOR_S} s of processor time.`);
  if (/out of memory|cannot allocate memory/.test(stderr)) throw new LimitError(`tsc needs over ${MEMORY_MIB} MiB of memory.`);

  const errors = [...stdout.matchAll(/^(\S+)\((\d+),\d+\): error (.*(?:\n .*)*)/gm)];
  if (status !== 0 && !errors.length) throw new Error(`tsc has failed: ${stdout}${stderr}`);
  return errors.map(([, file, line, text]) => ({ file, line: Number(line), text }));
}
