// The suites of better-auth and Keyv are written for vitest. adapters_suites.test.js runs them, with CORACLE_NODES.

export default {
  // The adapter lies outside this folder, where it would not find better-auth.
  resolve: { dedupe: ['better-auth'] },
  test: { include: ['*.suite.js'], testTimeout: 60000, hookTimeout: 60000, silent: true, cache: false },
};
