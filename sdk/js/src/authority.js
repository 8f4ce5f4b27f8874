// The certificate authority of the option `ca`, or of CORACLE_CA, for the sockets of Node.js.

import { environment, loadBuiltin } from './time.js';

/** @param {string} source a file's name, or a text in PEM @returns {Promise<string>} */
async function readCertificates(source) {
  const { readFileSync } = await loadBuiltin('node:fs');
  const text = source.includes('-----BEGIN') ? source : readFileSync(source, 'utf8');
  if (!text.includes('-----BEGIN CERTIFICATE-----')) throw new Error('It has no certificate in PEM');
  return text;
}

/** Returns a TLS context that trusts only this authority. @param {string} ca */
export async function trustOnly(ca) {
  const { createSecureContext } = await loadBuiltin('node:tls');
  const text = await readCertificates(ca).catch(({ message }) => {
    throw Object.assign(new Error(`The option ca cannot be used. ${message}.`), { code: 'ERR_CA_CERTIFICATE' });
  });
  return createSecureContext({ ca: text });
}

/** Returns a TLS context that trusts this file beside the usual authorities. The variable may have been set for
 *  Coracle's commands and another cluster, so it never makes a connection fail. @param {string} file */
export async function trustAlso(file) {
  const secure = (await loadBuiltin('node:tls')).createSecureContext();
  const extra = environment.process.env.NODE_EXTRA_CA_CERTS;
  try {
    secure.context.addCACert(await readCertificates(file));
    if (extra) secure.context.addCACert(await readCertificates(extra)); // older versions drop these otherwise
  } catch (error) {
    environment.process.emitWarning(`CORACLE_CA or NODE_EXTRA_CA_CERTS cannot be used: ${error}`);
  }
  return secure;
}
