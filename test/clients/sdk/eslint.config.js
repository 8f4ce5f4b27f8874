// The console's rules, and one against a costly habit. The loader for CommonJS evaluates the package's own sources.

import config from '../console/eslint.config.js';

// V8 takes such a function for a method, and allocates it among the old objects. All that it can reach, such as a
// whole transaction, then survives until a full garbage collection.
const ASSIGNED_FUNCTION = {
  selector: 'AssignmentExpression[left.type="MemberExpression"][right.type=/FunctionExpression$/]',
  message: 'Give the function a name, and assign that. Otherwise V8 keeps its variables until a full collection.',
};

export default [
  ...config,
  { files: ['**/src/*.js'], rules: { 'no-restricted-syntax': ['error', ASSIGNED_FUNCTION] } },
  { files: ['**/*.cjs'], rules: { ...config[0].rules, 'no-eval': 'off' } },
];
