// The console's rules, except that the client is one file.

import rules from '../console/eslint.config.js';

export default [...rules, { rules: { 'max-lines': 'off' } }];
