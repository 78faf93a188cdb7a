'use strict';

const js = require('@eslint/js');
const globals = require('globals');
const typescript = require('typescript-eslint');

module.exports = [
  { files: ['**/*_pb.*'], linterOptions: { reportUnusedDisableDirectives: 'off' } },  // protobuf's stubs disable all rules
  js.configs.recommended,
  {
    languageOptions: { globals: globals.node },
    rules: {
      eqeqeq: ['error', 'smart'],
      'no-unused-vars': ['error', { argsIgnorePattern: '^_', varsIgnorePattern: '^_' }],
      'no-var': 'error',
      'prefer-const': 'error',
    },
  },
  { files: ['**/*.js'], languageOptions: { sourceType: 'commonjs' } },
  ...typescript.config({
    files: ['**/*.{ts,tsx,mts,cts}'],
    extends: typescript.configs.recommended,
    // A message has the shape that its sender chose, like the result of JSON.parse.
    rules: { '@typescript-eslint/no-explicit-any': 'off' },
  }),
];
