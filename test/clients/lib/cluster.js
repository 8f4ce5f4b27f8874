// Three real coracle processes for the suites of a file: test/clients/serve_cluster.py, which keeps them.
//
//   const cluster = withCluster();          at the top of a test file; before and after it are seen to
//   cluster.leader.url, cluster.nodes

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { after, before } from 'node:test';

export const PYTHON = process.env.CORACLE_PYTHON ?? '/usr/bin/python3';
const SCRIPT = fileURLToPath(new URL('../serve_cluster.py', import.meta.url));

process.env.CORACLE_DEADLINE_FACTOR = '10'; // as in test/harness/process.py, for the commands that the suites run

/** The options of a test whose subject is a deadline that a pause of two seconds would miss. */
export const DEADLINES = { skip: 'CORACLE_PAUSED' in process.env && 'a test of deadlines cannot be paused' };

class Cluster {
  async start(options, elections) {
    this.process = spawn(PYTHON, ['-B', SCRIPT, ...(elections ? ['--elections'] : []), ...options], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    this.ended = once(this.process, 'exit');
    this.lines = createInterface({ input: this.process.stdout })[Symbol.asyncIterator]();
    await this.listen();
  }

  async listen() {
    const { value, done } = await this.lines.next();
    if (done) throw new Error('serve_cluster.py gave no cluster');
    this.nodes = JSON.parse(value).nodes;
    this.leader = this.nodes.find((node) => node.leads);
    this.followers = this.nodes.filter((node) => !node.leads);
  }

  /** kill('a'), start('a') or start('a --option=value'); returns when the rest have a leader. */
  async tell(command, name) {
    this.process.stdin.write(`${command} ${name}\n`);
    await this.listen();
  }

  /** Learns who leads now, which may be another node after a pause. */
  async findLeader() {
    this.process.stdin.write('\n');
    await this.listen();
  }

  async stop() {
    this.process.stdin.end();
    const [status] = await this.ended;
    if (status !== 0) throw new Error(`the cluster did not end well: ${status}`);
  }
}

/** `options` of each node, or a promise of them. A suite about failover passes `{ elections: true }`: its nodes get the
 * default election timeout in place of the harness's long one, and `make test-paused` leaves it out. */
export function withCluster(options = [], { elections = false } = {}) {
  const cluster = new Cluster();
  before(async () => cluster.start(await options, elections));
  after(() => cluster.stop());
  return cluster;
}

/** The same for one test alone. `--nodes=N` among the options gives the cluster another size. */
export async function startCluster(t, options = [], { elections = false } = {}) {
  const cluster = new Cluster();
  await cluster.start(options, elections);
  t.after(() => cluster.stop());
  return cluster;
}
