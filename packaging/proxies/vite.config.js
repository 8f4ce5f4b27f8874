// The pages of this folder, and three Coracle nodes at the same address, so that the pages may use them: /v1/ is
// their API, and /db/ their console. For `npx vite` and `npx vite preview`.
//
// For HTTPS take the // from the line `https`, and name your certificate. If the nodes' certificates are from an
// authority of your own, name its file in NODE_EXTRA_CA_CERTS.

import { Agent } from 'node:http';
import { connect } from 'node:net'; // 'node:tls' for nodes that have certificates, and are on other hosts than this one

const nodes = ['127.0.0.1:8001', '127.0.0.1:8002', '127.0.0.1:8003'];

// A node that has not answered in six seconds may hang. For half a minute it is the last choice.
const silentAt = new Map();
const isSilent = (node) => Date.now() - silentAt.get(node) < 30000;

// Connects to the next node that can be reached. Nothing was sent before that, so it is safe for writes too.
const agent = new Agent();
agent.createConnection = (_, done) => {
  nodes.push(nodes.shift());
  const left = [...nodes].sort((a, b) => isSilent(a) - isSilent(b));
  const next = (error) => {
    const node = left.shift();
    if (!node) return done(error);
    const [host, port] = node.split(':');
    const socket = connect({ host, port, timeout: 1000 });
    socket.once('timeout', () => socket.destroy(new Error(`${node} does not answer`)));
    setTimeout(() => socket.bytesRead === 0 && silentAt.set(node, Date.now()), 6000).unref();
    socket.once('error', next).once('connect', () => done(null, socket.off('error', next).setTimeout(0)));
  };
  next();
};

const coracle = {
  target: 'http://localhost', // the agent knows better; nodes on 127.0.0.1 take no other Host
  changeOrigin: true,
  agent,
  xfwd: true, // names the client, so other computers need a token
  // Coracle refuses pages of elsewhere by their Origin. The pages of this server come without one.
  bypass({ headers }) {
    if (headers.origin?.endsWith(`//${headers.host}`)) delete headers.origin;
  },
};

export default {
  server: {
    host: true, // other computers may open the pages, by an address or by these names
    allowedHosts: ['shop.example'],
    // https: { cert: 'shop.example.pem', key: 'shop.example.key' },
    proxy: {
      '/v1/': coracle,
      '^/db$': { ...coracle, bypass: (_, answer) => (answer.writeHead(302, { Location: '/db/' }).end(), '/db/') },
      '/db/': {
        ...coracle,
        rewrite: (path) => path.slice('/db'.length),
        headers: { 'X-Forwarded-Prefix': '/db' }, // links in answers begin with it
      },
    },
  },
};
