// An authority of the tests' own, which no system knows: FOLDER/authority.pem.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { PYTHON } from './cluster.js';

const SCRIPT = fileURLToPath(new URL('../../harness/certificates.py', import.meta.url));

/** The options of nodes that have a certificate for these hosts. */
export function certify(folder, ...hosts) {
  execFileSync(PYTHON, ['-B', SCRIPT, folder, ...hosts]);
  const path = join(folder, hosts[0]);
  return ['--tls-cert', `${path}.pem`, '--tls-key', `${path}.key`];
}
