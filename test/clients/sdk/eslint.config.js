// The console's rules. The loader for CommonJS evaluates the package's own sources.

import config from '../console/eslint.config.js';

export default [...config, { files: ['**/*.cjs'], rules: { ...config[0].rules, 'no-eval': 'off' } }];
