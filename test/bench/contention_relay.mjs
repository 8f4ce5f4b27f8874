// Passes TCP connections on to a server on this machine, and delays each request by about a millisecond. It takes the
// server's address and port, and prints its own port.

import { connect, createServer } from 'node:net';

const DELAY_MS = 1;
const [host, port] = process.argv.slice(2);

const relay = createServer({ noDelay: true }, (client) => {
  const server = connect({ host, port: Number(port), noDelay: true });
  client.on('data', (bytes) => setTimeout(() => server.write(bytes), DELAY_MS));
  server.pipe(client);
  client.on('close', () => server.destroy()).on('error', () => server.destroy());
  server.on('error', () => client.destroy());
});
relay.listen(0, host, () => console.log(/** @type {any} */ (relay.address()).port));
