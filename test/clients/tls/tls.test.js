// People's own clients, and nodes with certificates of an authority that no system knows. Each client is given the
// authority's file as docs/reference/connecting.md says. It reads and writes at each node, and goes on when the leader
// dies. To the nodes all clients are on other hosts, so nothing gets through without TLS. (Postman: newman.test.js;
// Prometheus: metrics.py; proxies: behind_proxies.test.js.)

import '../lib/own_network.js';
import assert from 'node:assert/strict';
import { execFile, execFileSync, spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { certify } from '../lib/certificates.js';
import { ask } from '../lib/client.js';
import { PYTHON, withCluster } from '../lib/cluster.js';
import { PYTHONPATH, newProject, pageWithClient, runNode, runPython } from '../lib/project.js';
import { editor, LIMIT_MS, open, press, row, whole } from '../console/browser.js';

const ADDRESS = '192.0.2.2';
const CORACLE = resolve(process.env.CORACLE_BIN);
const ITEMS = '/v1/collections/items';
const local = (path) => fileURLToPath(new URL(path, import.meta.url));
const docs = (path) => readFileSync(local(`../../../docs/${path}`), 'utf8');

// The home of all clients, in which they find authority.pem.
const folder = mkdtempSync(join(tmpdir(), 'coracle-tls-'));
process.env.HOME = folder;
after(() => rmSync(folder, { recursive: true }));
certify(folder, ADDRESS);
const authority = join(folder, 'authority.key');
const cluster = withCluster(['--advertise', ADDRESS, '--cors-origin', '*', '--tls-authority', authority], {
  elections: true,
});

// The file has two authorities, as it does while one is replaced. The one in use comes last.
const former = join(folder, 'former');
mkdirSync(former);
certify(former, ADDRESS);
const both = [former, folder].map((each) => readFileSync(join(each, 'authority.pem')));
writeFileSync(join(folder, 'authority.pem'), Buffer.concat(both));

const [, section] = /^## With TLS\n([^]*?)^## /m.exec(docs('reference/connecting.md'));

/** What stands as code in a client's row of the table there. */
function told(client) {
  const [, line] = new RegExp(`^\\| ${client} \\| (.*) \\|$`, 'm').exec(section);
  return [...line.matchAll(/`([^`]+)`/g)].map(([, code]) => code.replace(' …', ''));
}

// Before the browser starts. Its own first start would have made the folder.
mkdirSync(join(folder, '.pki/nssdb'), { recursive: true });
execFileSync('sh', ['-c', told('Chromium and Chrome on Linux')[0]], { cwd: folder });

async function shell(command) {
  const { stdout } = await promisify(execFile)('sh', ['-ec', command], { cwd: folder, timeout: LIMIT_MS });
  return stdout.trim();
}

/** A program of the folder tls/, which runs until the test is over. It is given the URL of a document, writes it, and
 *  says what it reads there. */
function program(t, command) {
  const child = spawn('sh', ['-c', `exec ${command}`], { cwd: folder, stdio: ['pipe', 'pipe', 'inherit'] });
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  t.after(() => child.stdin.end());
  return async (url) => {
    child.stdin.write(`${url}\n`);
    return (await lines.next()).value;
  };
}

const curl = (url, words) =>
  shell(`curl -sSL ${words} -X PUT -H 'Content-Type: application/json' -d '{"by":"curl"}' ${url} >/dev/null
         curl -sSL ${words} ${url}`);

/** Imports a document, and finds it in a backup. */
async function commands(url, words) {
  const { origin, pathname } = new URL(url);
  const [collection, id] = pathname.split('/').slice(3);
  const file = join(folder, `${id}.json`);
  writeFileSync(file, JSON.stringify({ id, by: 'commands' }));
  await shell(`${CORACLE} import ${file} --node ${origin} ${words} --collection ${collection}`);
  return shell(`${CORACLE} backup --node ${origin} ${words} | grep '"id":"${id}"'`);
}

const JAVA = local('Client.java');
const REQUESTS = `${PYTHON} -B ${local('with_requests.py')}`;

test('programs read and write at each node, and go on without its leader', { timeout: LIMIT_MS }, async (t) => {
  const [ca, inEnvironment] = told("Coracle's commands");
  const [, forRequests] = told('Python');
  const [keytool, java] = told('Java');
  await shell(keytool);
  const clients = {
    curl: (url) => curl(url, told('curl')[0]),
    commands: (url) => commands(url, ca),
    requests: program(t, `env ${forRequests} ${REQUESTS}`),
    fetch: program(t, `env ${told('Node.js')[0]} ${process.execPath} ${local('fetch.js')}`),
    Java: program(t, `${java} ${JAVA}`),
  };
  let round = 0;
  const use = async () => {
    round++;
    for (const node of cluster.nodes)
      await Promise.all(
        Object.entries(clients).map(async ([name, client]) => {
          const url = `${node.url}/v1/collections/${name}/${node.name}${round}`;
          assert.match(await client(url), new RegExp(`"by": ?"${name}"`), `${name} at ${node.name}`);
        }),
      );
  };
  await use();
  const { name } = cluster.leader;
  await cluster.tell('kill', name);
  await use();
  await cluster.tell('start', name);
  await use();
  for (const client of Object.keys(clients))
    assert.equal((await ask(cluster.leader, 'GET', `/v1/collections/${client}`)).json().length, 8);
  const { url } = cluster.leader;
  assert.match(await shell(`${inEnvironment}=authority.pem ${CORACLE} status --node ${url}`), /^healthy/);
  assert.equal((await ask({ url: url.replace('https:', 'http:') }, 'GET', ITEMS)).code, 'https_required');
});

test('both clients take ca and CORACLE_CA, and share no trust', { timeout: LIMIT_MS }, async (t) => {
  const project = newProject(t);
  certify(project, ADDRESS);
  const [right, other] = [folder, project].map((place) => join(place, 'authority.pem'));
  // The option, the variable, and the result of a write at a follower.
  const cases = [
    [right, '', /^written$/],
    [readFileSync(right, 'utf8'), other, /^written$/],
    ['', right, /^written$/],
    ['', '', /certificate/],
    [other, right, /certificate/],
    ['missing.pem', right, /option ca cannot be used.*missing.pem/],
    ['coracle.py', right, /option ca cannot be used/],
  ];
  const [url, inputs] = [cluster.followers[0].url, JSON.stringify(cases)];
  const inJs = `import { Coracle } from './coracle.mjs';
    for (const [ca, variable] of ${inputs}) {
      process.env.CORACLE_CA = variable;
      const written = new Coracle('${url}', { ca }).collection('trust').put('a', {});
      console.log(await written.then(() => 'written', (error) => error.message));
    }`;
  const inPython = `import coracle, os
for ca, os.environ["CORACLE_CA"], _ in ${inputs}:
    try:
        coracle.Coracle("${url}", ca=ca).collection("trust").put("a", {})
        print("written")
    except Exception as error:
        print(error)`;
  for (const output of [await runNode(t, project, inJs), await runPython(t, project, inPython)])
    cases.forEach(([, , result], i) => assert.match(output.split('\n')[i], result));
});

test('client.py goes on when the leader dies', { timeout: LIMIT_MS }, async () => {
  const { leader, followers } = cluster;
  const urls = [leader, ...followers].map(({ url }) => url).join(' ');
  const variables = `${told('Python')[0]} PYTHONPATH=${PYTHONPATH}`;
  const command = `exec env ${variables} ${PYTHON} -B ${local('../../../docs/examples/client.py')} ${urls}`;
  const { stdout, stderr } = spawn('sh', ['-c', command], { cwd: folder, stdio: ['ignore', 'pipe', 'pipe'] });
  const complaints = text(stderr);
  let written = 0;
  for await (const line of createInterface({ input: stdout })) {
    assert.equal(line, `written: ${written}`);
    if (++written === 10) await cluster.tell('kill', leader.name);
  }
  assert.equal(written, 100, await complaints);
  const ticks = (await ask(cluster.leader, 'GET', '/v1/collections/ticks?sort=tick&limit=1000')).json();
  assert.deepEqual(ticks.map(({ tick }) => tick), Array.from({ length: 100 }, (_, i) => i));
  await cluster.tell('start', leader.name);
});

const setPrice = (price) => ask(cluster.leader, 'PUT', '/v1/collections/prices/oar', { body: { price } });
const showsPrice = (page, price) => row(page, 'oar').getByText(price, { exact: true }).waitFor();

test('the console of a follower', { timeout: LIMIT_MS }, async (t) => {
  const { leader, followers: [home, other] } = cluster;
  await setPrice(1);
  const page = await open(t, `${home.url.replace('https:', 'http:')}/#/c/prices`);
  assert.equal(page.url(), `${home.url}/#/c/prices`);
  await showsPrice(page, '1');
  await page.getByRole('link', { name: 'oar' }).click();
  await editor(page).fill('{"id": "oar", "price": 2}');
  await press(page, 'Save');
  await page.getByText('Saved oar.').waitFor();
  await showsPrice(page, '2');

  await whole(page);
  await cluster.tell('kill', leader.name);
  await setPrice(3);
  await showsPrice(page, '3');
  await cluster.tell('start', leader.name);
  await cluster.tell('kill', home.name);
  await page.getByText(`${home.name} does not answer any more. The console now uses`).waitFor();
  await setPrice(4);
  await showsPrice(page, '4');
  await cluster.tell('start', home.name);

  await page.getByRole('link', { name: 'Coracle', exact: true }).click();
  await page.getByRole('link', { name: new URL(other.url).host }).click();
  await page.waitForURL(`${other.url}/**`);
  await page.getByRole('link', { name: 'prices' }).click();
  await showsPrice(page, '4');
});

/** An example of the docs, by HTTPS too, with the nodes of this test. */
async function serve(t, name) {
  const urls = [cluster.leader, ...cluster.followers].map(({ url }) => url);
  let html = docs(`examples/${name}`);
  for (const [i, url] of urls.entries()) html = html.replace(`http://127.0.0.1:800${i + 1}`, url);
  const [cert, key] = ['pem', 'key'].map((ending) => readFileSync(join(folder, `${ADDRESS}.${ending}`)));
  const server = createServer({ cert, key }, pageWithClient(html));
  await new Promise((done) => server.listen(0, ADDRESS, done));
  t.after(() => server.close());
  return `https://${ADDRESS}:${server.address().port}/`;
}

test('pages that come by HTTPS', { timeout: LIMIT_MS }, async (t) => {
  const { leader } = cluster;
  await ask(leader, 'DELETE', `${ITEMS}?drop=true`);
  const small = await open(t, await serve(t, 'index.html'));
  await small.getByPlaceholder('A new item').fill('Oar');
  await press(small, 'Add');
  await small.getByRole('listitem').filter({ hasText: 'Oar' }).waitFor();

  const page = await open(t, await serve(t, 'inventory.html'));
  await page.getByRole('cell', { name: 'Oar' }).waitFor();
  await cluster.tell('kill', leader.name);
  await page.getByLabel('Name', { exact: true }).fill('Sail');
  await press(page, 'Add');
  await page.getByRole('cell', { name: 'Sail' }).waitFor();
  await cluster.tell('start', leader.name);
});
