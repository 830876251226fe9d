import js from '@eslint/js';
import { defineConfig, globalIgnores } from 'eslint/config';
import globals from 'globals';
import tseslint from 'typescript-eslint';

const JAVASCRIPT = ['**/*.{js,mjs,cjs}'];
const TESTS = ['**/*.{spec,test}.ts', 'test/**'];

const NO_JSON_PARSE = {
  object: 'JSON',
  property: 'parse',
  message: 'Use parseJson of @metad/foundation.',
};

export default defineConfig(
  globalIgnores(['**/dist/', 'coverage/', 'data/', 'benchmark/out/']),
  js.configs.recommended,
  // The rules that need type information are in .oxlintrc.jsonc.
  tseslint.configs.recommended,
  {
    languageOptions: {
      parserOptions: { emitDecoratorMetadata: true, experimentalDecorators: true },
    },
    rules: {
      '@typescript-eslint/consistent-type-imports': 'error',
      '@typescript-eslint/no-unused-vars': [
        'error',
        { argsIgnorePattern: '^_', varsIgnorePattern: '^_', ignoreRestSiblings: true },
      ],
      eqeqeq: 'error',
      'no-console': 'error',
      // Code that handles terminal output matches control characters on purpose.
      'no-control-regex': 'off',
    },
  },
  {
    files: JAVASCRIPT,
    languageOptions: { globals: globals.nodeBuiltin },
  },
  {
    files: ['**/*.cjs'],
    languageOptions: { sourceType: 'commonjs', globals: globals.node },
    rules: { '@typescript-eslint/no-require-imports': 'off' },
  },
  {
    // Oxlint would use an example's own tsconfig.json, which needs the installed packages.
    files: ['examples/**/*.{ts,js,mjs}'],
    extends: [tseslint.configs.recommendedTypeCheckedOnly],
    languageOptions: {
      parserOptions: { project: 'examples/tsconfig.json', tsconfigRootDir: import.meta.dirname },
    },
    rules: {
      '@typescript-eslint/no-floating-promises': [
        'error',
        // Node's test runner awaits its tests itself.
        { allowForKnownSafeCalls: [{ from: 'package', package: 'node:test', name: 'test' }] },
      ],
      '@typescript-eslint/require-await': 'off',
      '@typescript-eslint/switch-exhaustiveness-check': [
        'error',
        { considerDefaultExhaustiveForUnions: true },
      ],
    },
  },
  {
    // The server, the client and their test kits run in an application's process, where `JSON.parse`
    // may be wrapped or misread escaped keys.
    files: ['{src,libs,migrations}/**/*.ts'],
    ignores: [
      ...TESTS,
      // These test kits are not published.
      'src/*/**/testing/**',
      'libs/{raft,state-machine}/src/testing/**',
      // Browsers load these files unbundled, so they cannot import the function.
      'src/{dashboard/page,auth/browser}/**',
      'libs/kinds/src/presentation/**',
    ],
    rules: { 'no-restricted-properties': ['error', NO_JSON_PARSE] },
  },
  {
    // Every replica must compute the same result, so this code may not depend on the clock,
    // randomness, promises or the locale.
    files: [
      'libs/raft/src/core/**/*.ts',
      'libs/state-machine/src/**/*.ts',
      'libs/kinds/src/rules/**/*.decider.ts',
    ],
    // Cascades, kind change jobs, the lock queue and the transaction driver run only on leaders, and apply no entries.
    ignores: [
      ...TESTS,
      'libs/state-machine/src/{cascade,kind-change,lock-queue,transactions/driver}/**',
      // Of named readers and read models, only the table and its parts are replicated.
      'libs/state-machine/src/readers/!(reader-table|registration|registration-set|closed-readers).ts',
      'libs/state-machine/src/readers/models/**',
    ],
    rules: {
      'no-restricted-globals': [
        'error',
        ...['Date', 'Promise', 'Intl', 'performance', 'process', 'setTimeout', 'setInterval'].map(
          (name) => ({ name, message: 'Pass time, randomness and I/O results in as arguments.' }),
        ),
      ],
      'no-restricted-properties': [
        'error',
        NO_JSON_PARSE,
        { object: 'Math', property: 'random', message: 'Use a seeded random number generator.' },
        { property: 'localeCompare', message: 'Order must not depend on the locale.' },
        { property: 'toLocaleString', message: 'Text must not depend on the locale.' },
        { property: 'toLocaleLowerCase', message: 'Text must not depend on the locale.' },
      ],
    },
  },
  {
    // The metadata of a decorated method refers to its parameter types by name. `Request` and
    // `Response` would then be the global classes, which make Node load its HTTP client at startup.
    files: ['src/**/*.controller.ts'],
    rules: {
      'no-restricted-syntax': [
        'error',
        {
          selector: 'ImportSpecifier[local.name=/^(Request|Response)$/]',
          message: "Use `import type * as express from 'express'`.",
        },
      ],
    },
  },
  {
    // Tests and JavaScript files need no type annotations, so the rules that need them are off.
    files: [...TESTS, ...JAVASCRIPT],
    rules: {
      '@typescript-eslint/no-base-to-string': 'off',
      '@typescript-eslint/no-explicit-any': 'off',
      '@typescript-eslint/no-unsafe-argument': 'off',
      '@typescript-eslint/no-unsafe-assignment': 'off',
      '@typescript-eslint/no-unsafe-call': 'off',
      '@typescript-eslint/no-unsafe-member-access': 'off',
      '@typescript-eslint/no-unsafe-return': 'off',
      '@typescript-eslint/restrict-plus-operands': 'off',
      '@typescript-eslint/restrict-template-expressions': 'off',
      '@typescript-eslint/unbound-method': 'off',
    },
  },
  {
    // Command-line programs print to the console.
    files: [...JAVASCRIPT, 'tools/**', 'benchmark/**', 'examples/**', 'libs/raft/src/testing/**'],
    rules: { 'no-console': 'off' },
  },
);
