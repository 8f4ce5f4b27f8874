// Goal: models work with the oldest version of zod that the package names.
// Method: the model tests run again with that version, which is installed under another name.

import '../lib/choose_oldest_zod.js';
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { z } from '../lib/zod.js';
import './model_digits.test.js';
import './model_rules.test.js';
import './random_models.test.js';

test('this is the oldest version that the packages name', () => {
  const { major, minor, patch } = z.core.version;
  for (const folder of ['.', 'sdk/js']) {
    const { peerDependencies } = JSON.parse(readFileSync(new URL(`../../../${folder}/package.json`, import.meta.url)));
    assert.equal(peerDependencies.zod, `^${major}.${minor}.${patch}`);
  }
});
