// For the page's modules; types are checked by tsc (tsconfig.json).

const MARKUP = 'Users’ text stays text: use textContent, or make() of dom.js.';
const SHARED = 'Shared parts import from no view.';
const markup = ['innerHTML', 'outerHTML', 'insertAdjacentHTML', 'setHTMLUnsafe', 'srcdoc'];

export default [
  {
    files: ['**/*.js'],
    linterOptions: { reportUnusedDisableDirectives: 'error' },
    rules: {
      'array-callback-return': 'error',
      complexity: ['error', 18],
      eqeqeq: 'error',
      'max-len': ['error', { code: 120, ignoreTemplateLiterals: true }],
      'no-alert': 'error',
      'no-constant-binary-expression': 'error',
      'no-eval': 'error',
      'no-fallthrough': 'error',
      'no-implied-eval': 'error',
      'no-new-func': 'error',
      'no-param-reassign': 'error',
      'no-restricted-properties': [
        'error',
        ...markup.map((property) => ({ property, message: MARKUP })),
        { object: 'document', property: 'write', message: MARKUP },
      ],
      'no-self-compare': 'error',
      'no-shadow': ['error', { builtinGlobals: false }],
      'no-unreachable-loop': 'error',
      'no-unused-vars': 'error',
      'no-useless-return': 'error',
      'no-var': 'error',
      'prefer-const': ['error', { destructuring: 'all' }],
      'require-atomic-updates': 'off',
    },
  },
  {
    files: ['**/console/shared/*.js'],
    rules: {
      'no-restricted-imports': ['error', { patterns: [{ group: ['../*'], message: SHARED }] }],
    },
  },
];
