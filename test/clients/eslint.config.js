// For the tests, benchmarks and examples: those of the console's rules that find mistakes.

import strict from './console/eslint.config.js';

// Tests quote long texts, read markup, and reuse short names.
const OFF = ['complexity', 'max-len', 'no-param-reassign', 'no-restricted-properties', 'no-shadow'];

export default [
  {
    files: ['**/*.{js,jsx,mjs}'],
    languageOptions: { parserOptions: { ecmaFeatures: { jsx: true } } },
    rules: {
      ...strict[0].rules,
      ...Object.fromEntries(OFF.map((rule) => [rule, 'off'])),
      // ESLint does not see that JSX uses a component.
      'no-unused-vars': ['error', { ignoreRestSiblings: true, varsIgnorePattern: '^(_|[A-Z][a-z]+([A-Z][a-z]+)*)$' }],
    },
  },
];
