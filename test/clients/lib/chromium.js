// The Chromium of the system, with which nothing leaves this machine.

// Chromium fails its waiting requests when a network interface comes or goes, as those of other tests do.
import './own_network.js';

import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { chromium } from 'playwright-core';

const RULES =
  'MAP shop.example 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE 192.0.2.2, EXCLUDE localhost';
const isRoot = process.getuid?.() === 0; // as whom Chromium starts without its sandbox only

/** For a Chromium that Playwright does not start. */
export const QUIET = [
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
  ...(isRoot ? ['--no-sandbox'] : []),
];

export function chromiumOfTheSystem(preferred = []) {
  const found = [...preferred, 'chromium', 'chromium-browser', 'google-chrome']
    .flatMap((name) => process.env.PATH.split(':').map((folder) => join(folder, name)))
    .find(existsSync);
  assert.ok(found, 'there is no Chromium here (Debian: chromium)');
  return found;
}

export const launch = () =>
  chromium.launch({
    executablePath: chromiumOfTheSystem(['chromium-headless-shell']), // it takes a third less processor time
    args: [`--host-resolver-rules=${RULES}`],
  });
