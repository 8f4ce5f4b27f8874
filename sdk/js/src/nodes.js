// Knows the nodes, and which of them gets the requests.
//
// After a node's redirect, this request and later ones go to the leader, with the token. Browsers follow all redirects
// themselves, but send no token to another origin.
//
// A client with several URLs searches for the leader once it has received three responses, and then whenever
// `Coracle-Term` changes. It sends `GET /livez` with its token to the node that has responded, and then to the other
// given URLs. The leader is the node that answers with `Coracle-Role: leader`, unless its term is outdated. No call
// waits for the search.
//
// The client then sends its writes to the leader, as well as its linearizable reads of collections and of the change
// feed. If a request fails at the leader, the client returns to its previous node. It searches again five seconds after
// such a failure, or after an unsuccessful search.

import { prepare } from './request.js';
import { Monitor, Patience } from './silence.js';
import { environment, now } from './time.js';

/** @import { Prepared, Received, Transport } from './request.js' */

const DETOUR_MS = 1000;
const SEARCH_AFTER_RESPONSES = 3; // a shorter program would gain nothing from finding the leader
const SEARCH_EVERY_MS = 5000;
const SEARCH_SECONDS = 2;
const DATA_PATH = /^\/v1\/(?:collections|reads|changes)\b/;
const LOOPBACK = /^(localhost|127[.\d]+|\[::1\])$/;
const STALE_READ = /[?&]consistency=stale(?:&|$)/;

/** An authority shows that TLS is meant, unless the node is on this host.
 *  @param {string} address @param {boolean} hasAuthority */
const withScheme = (address, hasAuthority) =>
  `${hasAuthority && !LOOPBACK.test(new URL(`http://${address}`).hostname) ? 'https' : 'http'}://${address}`;

/** No message quotes the address, which may hold a password. @param {unknown} given @param {boolean} hasAuthority */
function nodeUrl(given, hasAuthority) {
  const node = typeof given === 'string' ? given.trim() : undefined;
  if (node !== undefined && environment.location && /^(\/|$)/.test(node)) return node.replace(/\/+$/, '');
  let url;
  try {
    if (node) url = new URL(node.includes('://') ? node : withScheme(node, hasAuthority));
  } catch {
    // The error below names the remedy.
  }
  if (url?.username || url?.password) throw new TypeError("A node's URL takes no password. Use the option token.");
  if (!url || !/^https?:[^?#]+$/.test(url.href)) {
    throw new TypeError('A node is "HOST:PORT", or a URL that begins with http:// or https:// and has no query.');
  }
  return url.href.replace(/\/+$/, '');
}

/** No redirect may lead from HTTPS to HTTP. @param {string} from @param {string} to */
const keepsTls = (from, to) => to.startsWith('https:') || from.startsWith('http:');

export class Nodes {
  #urls;
  #turn = 0;
  /** @type {Map<string, Monitor>} */
  #monitors = new Map();
  #patience = new Patience();
  /** Followers redirect to a silent leader until they have elected another, so it is avoided for a while. */
  #detour = { from: '', to: '', until: 0 };
  /** The given URL at which the leader has answered a probe. @type {string | undefined} */
  #leader;
  #responses = 0;
  /** The latest search for the leader. */
  #search = { term: 0, nextAt: 0, controller: /** @type {AbortController | undefined} */ (undefined) };
  /** The nodes that may have connections. @type {Set<string>} */
  used;

  /** @param {string | readonly string[]} nodes */
  constructor(nodes, hasAuthority = false) {
    const given = typeof nodes === 'string' ? nodes.split(',') : (nodes ?? []);
    this.#urls = Array.from(given, (node) => nodeUrl(node, hasAuthority));
    if (this.#urls.length === 0) throw new TypeError('Name at least one node, such as "127.0.0.1:8001".');
    this.used = new Set(this.#urls);
    /** Requests that are not for the leader go here until it fails. After a redirect it need not be in the list. */
    this.current = this.#urls[0];
  }

  /** A follower would ask the leader about a write or a default read. Other paths tell of the node itself.
   *  @param {Prepared} request */
  choose({ isWrite, path }) {
    if (this.#leader && (isWrite || (DATA_PATH.test(path) && !STALE_READ.test(path)))) return this.#leader;
    if (this.current === this.#detour.from && now() < this.#detour.until) this.current = this.#detour.to;
    this.used.add(this.current);
    return this.current;
  }

  /** Begins a search for the leader in each new term, and now and then while none is found. No call waits for it.
   *  @param {Transport} transport @param {string} node @param {Prepared} request @param {Received} response */
  noteResponse(transport, node, request, { headers }) {
    if (this.#urls.length === 1 || ++this.#responses < SEARCH_AFTER_RESPONSES) return;
    const term = Number(headers.get('Coracle-Term'));
    if (!term || (term === this.#search.term && this.#leader)) return;
    if (term <= this.#search.term && now() < this.#search.nextAt) return;
    this.stopSearch();
    const controller = new AbortController();
    this.#search = { term, nextAt: now() + SEARCH_EVERY_MS, controller };
    // The response to a forwarded write has the leader's role.
    const isLeader = !request.isWrite && headers.get('Coracle-Role') === 'leader' && this.#urls.includes(node);
    this.#leader = isLeader ? node : undefined;
    if (!isLeader) this.#findLeader(transport, node, request, term, controller);
  }

  stopSearch() {
    this.#search.controller?.abort();
  }

  /** A node tells its role only to a client with some right, so the probe has the request's token.
   *  @param {Transport} transport @param {string} node @param {Prepared} request @param {number} term
   *  @param {AbortController} controller */
  async #findLeader(transport, node, { headers }, term, controller) {
    const credentials = [...headers].filter(([name]) => name === 'Authorization' || name === 'Coracle-Predecessor');
    const request = { ...prepare('GET', '/livez', { lane: 'urgent' }), headers: new Map(credentials) };
    const probe = async (/** @type {string} */ url) => {
      controller.signal.throwIfAborted();
      const response = await transport.send(url, request, SEARCH_SECONDS, controller.signal);
      const leads = response.headers.get('Coracle-Role') === 'leader';
      if (response.status === 200 && leads && Number(response.headers.get('Coracle-Term')) >= term) return url;
      throw new Error('The node is not the leader.');
    };
    const leader = await Promise.any(this.#urls.filter((url) => url === node).map(probe))
      .catch(() => Promise.any(this.#urls.filter((url) => url !== node).map(probe)))
      .catch(() => undefined);
    if (!controller.signal.aborted) this.#leader = leader;
    controller.abort();
  }

  /** Of several requests that fail at one node, only the first moves on. @param {string} node */
  leave(node) {
    if (this.#leader === node) {
      this.#leader = undefined;
      this.#search.nextAt = now() + SEARCH_EVERY_MS;
    }
    for (let i = 0; i < this.#urls.length && this.current === node; i++) {
      this.current = this.#urls[++this.#turn % this.#urls.length];
    }
  }

  /** @param {Set<string>} nodes */
  areAllIn(nodes) {
    return this.#urls.every((url) => nodes.has(url));
  }

  /** Follows a node's redirect to the leader. @param {string} node @param {string | null} location */
  followNode(node, location) {
    const leader = /^https?:\/\/[^/]+/.exec(location ?? '')?.[0];
    if (leader && keepsTls(node, leader)) this.current = leader;
  }

  /** Follows another redirect only to the same path at a given node, or at this host with TLS. Nobody else may get
   *  the token. Returns whether it has followed.
   *  @param {string} node @param {string | null} location @param {string} path */
  followProxy(node, location, path) {
    if (!location?.endsWith(path)) return false;
    const target = location.slice(0, -path.length);
    const withoutPort = (/** @type {string} */ url) => url.replace(/:\d+(?=\/|$)/, '');
    const addsTls = node.startsWith('http:') && withoutPort(target) === withoutPort(node).replace('http', 'https');
    if (target === node || !keepsTls(node, target) || !(addsTls || this.#urls.includes(target))) return false;
    this.current = target;
    return true;
  }

  /** @param {string} node */
  monitorOf(node) {
    let monitor = this.#monitors.get(node);
    if (!monitor) {
      const others = this.#urls.filter((url) => url !== node);
      const moveTo = (/** @type {string} */ other) => {
        this.#detour = { from: node, to: other, until: now() + DETOUR_MS };
        if (this.current === node) this.current = other;
        this.leave(node);
      };
      this.#monitors.set(node, (monitor = new Monitor(node, others, this.#patience, moveTo)));
    }
    return monitor;
  }
}
