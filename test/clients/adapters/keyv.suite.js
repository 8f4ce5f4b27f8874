// Keyv's own cases for stores. Its other cases are for compressors.

import keyvTestSuite, { keyvIteratorTests } from '@keyv/test-suite';
import Keyv from 'keyv';
import * as vitest from 'vitest';
import { KeyvCoracle } from '../../../sdk/js/adapters/keyv.js';
import { Coracle } from '../../../sdk/js/coracle.js';

const db = new Coracle(process.env.CORACLE_NODES.split(','));

keyvTestSuite(vitest, Keyv, () => new KeyvCoracle(db));
keyvIteratorTests(vitest, Keyv, () => new KeyvCoracle(db));
