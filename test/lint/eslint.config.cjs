const js = require('@eslint/js');
const globals = require('globals');

module.exports = [
  js.configs.recommended,
  { rules: { eqeqeq: ['error', 'smart'], 'no-eval': 'error', 'no-implied-eval': 'error', 'no-var': 'error' } },
  { files: ['internal/console/**'], languageOptions: { globals: globals.browser } },
  { files: ['test/**'], languageOptions: { globals: globals.node } },
  // These tests pass functions to the browser.
  { files: ['test/console/**'], languageOptions: { globals: globals.browser } },
];
