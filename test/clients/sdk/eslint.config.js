// The console's rules.

export { default } from '../console/eslint.config.js';
