// The recipes of packaging/proxies/ as people copy them: nginx, Caddy and Vite before three nodes. Behind each, pages
// in Chromium are opened on the same computer, from another one, and over HTTPS. They read, write and follow while
// a node is dead, and by themselves again after all were away for four seconds. The nodes have certificates. A proxy on
// their own host does not notice that; one on another host reaches them by HTTPS, as the recipes say.

import '../lib/own_network.js';
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, mkdirSync, mkdtempSync, openSync } from 'node:fs';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { certify } from '../lib/certificates.js';
import { ask } from '../lib/client.js';
import { startCluster, withCluster } from '../lib/cluster.js';
import { CLIENT_JS } from '../lib/project.js';
import { LIMIT_MS, open, press } from '../console/browser.js';

const AWAY_MS = 4000;
const WAIT_MS = 30000; // for a proxy to start; a hang takes longer
const IMPORTED = 5000;
const OTHER_HOST = '192.0.2.2'; // by this address nodes see a client as on another host
const LINE = `${JSON.stringify({ text: 'x'.repeat(1000) })}\n`;

const local = (path) => fileURLToPath(new URL(path, import.meta.url));
const docs = (path) => readFileSync(local(`../../../docs/${path}`), 'utf8');
const folder = mkdtempSync(join(tmpdir(), 'coracle-proxies-'));
const site = join(folder, 'site');
const certificate = join(folder, 'shop.example.pem');
const key = join(folder, 'shop.example.key');
after(async () => {
  await endAll();
  rmSync(folder, { recursive: true });
});

const authority = join(folder, 'authority.pem');
const cluster = withCluster(['--advertise', OTHER_HOST, ...certify(folder, OTHER_HOST, 'coracle')], {
  elections: true,
});
before(() => {
  mkdirSync(site);
  const wanted = ['-x509', '-nodes', '-newkey', 'rsa:2048', '-subj', '/CN=shop.example', '-days', '2'];
  execFileSync('openssl', ['req', ...wanted, '-keyout', key, '-out', certificate], { stdio: 'ignore' });

  const addresses = "['http://127.0.0.1:8001', 'http://127.0.0.1:8002', 'http://127.0.0.1:8003']";
  save('site/inventory.html', replaced(docs('examples/inventory.html'), { [addresses]: "['']" }));
  save('site/coracle.js', CLIENT_JS);
  const script = `const names = (items) => [...items.values()].map((item) => item.name);
    const show = (items) => (document.body.textContent = names(items).join());
    ${docs('examples/follow.js')}`;
  save('site/changes.html', `<!doctype html><body></body><script type="module">${script}</script>`);
});

/** Each of the changes has to be possible. */
function replaced(text, changes) {
  for (const [old, now] of Object.entries(changes)) {
    assert.ok(text.includes(old), `there is no ${old} any more`);
    text = text.replaceAll(old, now);
  }
  return text;
}

function save(name, text) {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

/** What each recipe tells to do for nodes on other hosts. */
const FOR_OTHER_HOSTS = {
  'nginx.conf': {
    'http://coracle': 'https://coracle',
    '# proxy_ssl': 'proxy_ssl',
    '/etc/nginx/authority.pem': authority,
  },
  Caddyfile: { '# transport': 'transport', '# \ttls': '\ttls', '# }': '}', '/etc/caddy/authority.pem': authority },
  'vite.config.js': { "'node:net'; // 'node:tls'": "'node:tls'; //" },
};

let behind = cluster; // the cluster that the recipes name

/** A recipe with the nodes of this test, and with further changes. */
function recipe(name, host, changes = {}) {
  const ofNodes = behind.nodes.map(({ url }, i) => [`127.0.0.1:800${i + 1}`, `${host}:${new URL(url).port}`]);
  const ofHost = host === OTHER_HOST ? FOR_OTHER_HOSTS[name] : {};
  return replaced(docs(`../packaging/proxies/${name}`), { ...Object.fromEntries(ofNodes), ...ofHost, ...changes });
}

const running = [];
const log = join(folder, 'log');

function run(command, words, options = {}) {
  const output = openSync(log, 'a');
  const home = { HOME: folder, XDG_DATA_HOME: folder, XDG_CONFIG_HOME: folder };
  const env = { ...process.env, ...home, NODE_EXTRA_CA_CERTS: authority };
  const whole = ['--pdeathsig', 'KILL', command, ...words]; // it does not outlive the test
  const server = spawn('setpriv', whole, { stdio: ['ignore', output, output], env, ...options });
  running.push({ server, ended: once(server, 'exit') });
  closeSync(output);
}

/** After the pages, which would complain. Caddy would wait for their streams. */
async function endAll() {
  for (const { server, ended } of running.splice(0)) {
    server.kill('SIGKILL');
    await ended;
  }
}

/** Each starts a proxy that reaches the nodes at an address of their host, and returns the origins of its pages: for
 *  this computer, for another one, and HTTPS. */
const SERVERS = {
  nginx(host) {
    const https = {
      '# listen': 'listen',
      '# ssl_': 'ssl_',
      '/etc/ssl/certs/shop.example.pem': certificate,
      '/etc/ssl/private/shop.example.key': key,
    };
    const kept = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
      (kind) => `${kind}_temp_path ${folder}/${kind};`,
    );
    // What Debian's nginx.conf has around a site, but without another user and other folders.
    const around = (file) =>
      `user root; daemon off; master_process off; pid ${folder}/pid; events {}
       http { include /etc/nginx/mime.types; access_log off; ${kept.join(' ')} include ${file}; }`;
    const words = (text) => ['-e', log, '-c', save('nginx.conf', around(save('site.conf', text)))];
    const nginx = ['/usr/sbin/nginx', '/usr/bin/nginx'].find((path) => existsSync(path));
    const pages = { '/var/www/html': site };
    execFileSync(nginx, ['-t', ...words(recipe('nginx.conf', host, pages))], { stdio: 'pipe' });
    run(nginx, words(recipe('nginx.conf', host, { ...pages, ...https })));
    return ['http://localhost', 'http://192.0.2.2', 'https://shop.example'];
  },

  Caddy(host) {
    const names = { 'http://192.0.2.2 {': 'http://192.0.2.2, shop.example {' };
    const file = save('Caddyfile', recipe('Caddyfile', host, { '/var/www/html': site, ...names }));
    // Its certificate is one of its own, which no system is asked to trust.
    const main = save('main', `{\n admin off\n local_certs\n skip_install_trust\n}\nimport ${file}\n`);
    run('caddy', ['run', '--adapter', 'caddyfile', '--config', main]);
    return ['http://localhost', 'http://192.0.2.2', 'https://shop.example'];
  },

  Vite(host) {
    const https = { '// https:': 'https:', 'shop.example.pem': certificate, 'shop.example.key': key };
    const vite = local('../node_modules/vite/bin/vite.js');
    save('site/package.json', '{"type":"module"}');
    save('site/vite.config.js', recipe('vite.config.js', host));
    save('site/https.config.js', recipe('vite.config.js', host, https));
    run(process.execPath, [vite], { cwd: site });
    run(process.execPath, [vite, '--config', 'https.config.js', '--port', '443'], { cwd: site });
    return ['http://localhost:5173', 'http://192.0.2.2:5173', 'https://shop.example'];
  },
};

/** Waits until writes get through: a proxy may be starting, or a node that has to pass them on to the leader. */
async function takesWrites(url) {
  const options = { headers: { via: '1.1 test' }, body: {} };
  for (const end = performance.now() + WAIT_MS; performance.now() < end; await sleep(50)) {
    const answer = await ask({ url }, 'PUT', '/v1/collections/items/first', options).catch(() => undefined);
    if (answer?.status < 300) return;
  }
  assert.fail(`${url} takes no writes: ${readFileSync(log, 'utf8').slice(-2000)}`);
}

/** Without a look at its errors: a browser reports each node that it does not let the console ask directly. */
async function tab(beside, url) {
  const page = await beside.context().newPage();
  await page.goto(url);
  return page;
}

const names = (page) => page.locator('tbody td:first-child').allTextContents();
async function show(pages, wanted) {
  const isShown = (text) =>
    text === [...document.querySelectorAll('tbody td:first-child')].map((cell) => cell.textContent).join();
  for (const page of pages)
    await page.waitForFunction(isShown, wanted.join()).catch(async (error) => {
      assert.deepEqual(await names(page), wanted, page.url());
      throw error;
    });
}

async function add(page, name) {
  await page.getByLabel('Name', { exact: true }).fill(name);
  await press(page, 'Add');
}

/** What programs get: large bodies both ways, the bytes of an id, and links that lead back here. */
async function checkRequests(url) {
  const headers = { 'content-type': 'application/x-ndjson', prefer: 'return=minimal' };
  const all = { headers: { accept: 'application/x-ndjson' } };
  const body = LINE.repeat(IMPORTED);
  const done = await ask({ url }, 'POST', '/v1/collections/large?summary=true', { headers, body });
  assert.match(done.text, new RegExp(`"created":${IMPORTED},"replaced":0,"failed":0`));
  assert.equal((await ask({ url }, 'GET', '/v1/collections/large', all)).text.split('\n').length, IMPORTED + 1);

  const put = await ask({ url }, 'PUT', '/db/v1/collections/odd/a%2Fb%20c', { body: { n: 1 } });
  assert.equal(put.text, '{"id":"a/b c","n":1}');
  const posted = await ask({ url }, 'POST', '/db/v1/collections/odd', { body: { n: 2 } });
  assert.equal((await ask({ url }, 'GET', posted.headers.location)).json().n, 2);
  const page = await ask({ url }, 'GET', '/db/v1/collections/odd?limit=1');
  const [, next] = /<(.*)>; rel="next"/.exec(page.headers.link);
  assert.equal((await ask({ url }, 'GET', next)).json().length, 1);
  for (const path of ['large', 'odd']) await ask({ url }, 'DELETE', `/v1/collections/${path}?drop=true`);

  // A token gets through: with this one a write is refused.
  const { token } = (await ask({ url }, 'POST', '/v1/tokens', { body: { name: 'reader', may: 'read' } })).json();
  for (const node of cluster.nodes) await ask(node, 'GET', '/v1/tokens'); // they know it then
  for (const authorization of [`Bearer ${token}`, `Basic ${Buffer.from(`ada:${token}`).toString('base64')}`]) {
    const refused = await ask({ url }, 'PUT', '/v1/collections/odd/a', { headers: { authorization }, body: {} });
    assert.equal(refused.code, 'not_allowed');
  }
  assert.equal((await ask({ url }, 'DELETE', '/v1/tokens/reader')).status, 204);
}

/** Link repeats the URL of a list, and adds sort values. Node's fetch takes 16 KiB of headers. */
async function checkLongLinks(url) {
  const text = 'д'.repeat(600);
  const body = { a: text, b: text, c: text, d: text };
  for (const id of [1, 2]) await ask({ url }, 'PUT', `/v1/collections/long/${id}`, { body });
  const list = '/v1/collections/long?limit=1&fields=id';
  const padded = (path, bytes) => `${path}&a:ne=`.padEnd(bytes, 'x');
  const paths = [padded(list, 8100), padded(`${list}&sort=a`, 8100), `${list}&sort=a,b`, `${list}&sort=a,b,c,d`];
  for (const prefix of ['', '/db']) {
    const longest = await fetch(url + prefix + padded(list, 8192 - 'GET  HTTP/1.1'.length));
    assert.deepEqual(await longest.json(), [{ id: '1' }]);
    for (const path of paths) {
      const first = await fetch(url + prefix + path);
      assert.deepEqual(await first.json(), [{ id: '1' }]);
      const [, next] = /<(.*)>; rel="next"/.exec(first.headers.get('link'));
      assert.deepEqual(await (await fetch(url + next)).json(), [{ id: '2' }]);
    }
  }
  await ask({ url }, 'DELETE', '/v1/collections/long?drop=true');
}

for (const [name, start] of Object.entries(SERVERS)) {
  test(`the longest URLs and links pass ${name}`, { timeout: LIMIT_MS }, async () => {
    await endAll();
    const [, url] = start('127.0.0.1');
    await takesWrites(url);
    await checkLongLinks(url);
  });

  test(`${name} keeps the client that a proxy on its own host has named`, { timeout: LIMIT_MS }, async (t) => {
    await endAll();
    behind = await startCluster(t); // on loopback, so it is open only to this host
    t.after(() => (behind = cluster));
    const [url] = start('127.0.0.1');
    await takesWrites(url);
    const statusFor = async (client) =>
      (await ask({ url }, 'GET', '/v1/collections/items', { headers: { 'x-forwarded-for': client } })).status;
    assert.deepEqual([await statusFor('192.0.2.9'), await statusFor('127.0.0.1')], [401, 200]);
    await endAll();
  });
}

/** A stream that stays open: the proxy keeps nothing of it back. */
const firstEvent = (page) =>
  page.evaluate(
    () =>
      new Promise((done) => {
        const stream = new EventSource('/v1/changes?since=0&collection=items');
        stream.onmessage = ({ data }) => {
          if (!data.includes('"document"')) return;
          stream.close();
          done(data);
        };
      }),
  );

/** Pages of elsewhere get nothing, also where their name was made to lead here. */
async function checkStrangers(url) {
  const path = '/v1/collections/items';
  const stranger = { origin: 'http://evil.example' };
  assert.equal((await ask({ url }, 'GET', path, { headers: stranger })).code, 'origin_not_allowed');
  assert.equal((await ask({ url }, 'POST', path, { headers: stranger, body: {} })).code, 'origin_not_allowed');
  const rebound = await ask({ url }, 'GET', path, { headers: { host: 'evil.example' } });
  assert.doesNotMatch(rebound.text, /Oar/);
}

for (const [name, start] of Object.entries(SERVERS)) {
  test(`behind ${name}`, { timeout: LIMIT_MS }, async (t) => {
    const { nodes } = cluster; // all three
    await endAll();
    const origins = start('127.0.0.1');
    const [, url] = origins;
    for (const place of [url, ...nodes.map((node) => node.url)]) await takesWrites(place);
    await ask(cluster.leader, 'DELETE', '/v1/collections/items?drop=true');
    await checkRequests(url);

    const context = { ignoreHTTPSErrors: true };
    const pages = [];
    for (const origin of origins) pages.push(await open(t, `${origin}/inventory.html`, context));
    const changes = await tab(pages[1], `${url}/changes.html`);
    const console = await tab(pages[1], `${url}/db/#/c/items`);
    const event = firstEvent(changes);
    for (const [i, page] of pages.entries()) await add(page, ['Oar', 'Rope', 'Sail'][i]);
    assert.match(await event, /"name":"(Oar|Rope|Sail)"/);
    await show(pages, ['Oar', 'Rope', 'Sail']);
    await checkStrangers(url);

    // One is gone for good, as far as the pages know.
    await cluster.tell('kill', nodes[0].name);
    await add(pages[0], 'Anchor');
    await show(pages, ['Anchor', 'Oar', 'Rope', 'Sail']);
    await cluster.tell('start', nodes[0].name);

    for (const node of nodes) await cluster.tell('kill', node.name);
    const since = performance.now();
    await add(pages[1], 'Keel');
    await pages[1].getByText('Trying again').first().waitFor();
    await sleep(AWAY_MS - (performance.now() - since));
    for (const node of nodes) await cluster.tell('start', node.name);
    await add(pages[2], 'Mast');
    const all = ['Anchor', 'Keel', 'Mast', 'Oar', 'Rope', 'Sail'];
    await show(pages, all);
    await changes.waitForFunction((n) => document.body.textContent.split(',').length === n, all.length);
    await console.getByText('Mast').first().waitFor();
    for (const page of pages) assert.equal(await page.getByText('Trying again').count(), 0);

    await ask(cluster.leader, 'DELETE', '/v1/collections/items?drop=true');
    await show(pages, []);
  });
}

/** Whether an answer comes before the client gives up, as pages do. */
const isAnswered = (url) =>
  fetch(`${url}/v1/cluster`, { signal: AbortSignal.timeout(1000) }).then(
    (answer) => answer.text().then(() => answer.ok),
    () => false,
  );

for (const [name, start] of Object.entries(SERVERS)) {
  test(`${name} leaves a node that hangs, and leads from /db to /db/`, { timeout: LIMIT_MS }, async (t) => {
    await endAll();
    const [, url] = start('127.0.0.1');
    await takesWrites(url);
    const [{ pid }] = cluster.followers;
    process.kill(pid, 'SIGSTOP');
    t.after(() => process.kill(pid, 'SIGCONT'));
    // Where the nodes just take turns, no three in a row are answered.
    for (let inRow = 0, lost = 0; inRow < 12; ) {
      inRow = (await isAnswered(url)) ? inRow + 1 : 0;
      assert.ok(inRow > 0 || ++lost < 20, 'requests go on waiting for the node that hangs');
    }

    const { headers } = await ask({ url }, 'GET', '/db', { follow: false });
    assert.equal(new URL(headers.location, url).href, `${url}/db/`);
  });
}

for (const [name, start] of Object.entries(SERVERS)) {
  test(`behind ${name} on another host than the nodes`, { timeout: LIMIT_MS }, async () => {
    await endAll();
    const [, url] = start(OTHER_HOST);
    await takesWrites(url);
    const { leader } = cluster;
    await cluster.tell('kill', leader.name);
    await takesWrites(url);
    for (let i = 0; i < 6; i++) assert.equal((await ask({ url }, 'GET', '/v1/collections/items/first')).status, 200);
    await cluster.tell('start', leader.name);
  });
}
