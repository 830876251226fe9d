/**
 * The Jest configuration for all suites. `npm test` and `npm run test:system` each select a set
 * with METAD_TEST_SET (see jest.sets.mjs); `npm run jest -- <path>` runs any suite in full.
 */
import { OUTSIDE_GATE, ROOTS, SHARED, SYSTEM_ONLY, WORKERS } from './jest.sets.mjs';

const set = process.env.METAD_TEST_SET;
const isGate = process.env.METAD_TEST_GATE === '1';
const leftOut = { quick: SYSTEM_ONLY, system: isGate ? OUTSIDE_GATE : [] }[set] ?? [];

const suitesIn = (path) => `<rootDir>/${path}${path.endsWith('/') ? '**/*.spec.ts' : ''}`;

export default {
  testEnvironment: '<rootDir>/test/jest/cpu-time-environment.mjs',
  extensionsToTreatAsEsm: ['.ts'],
  roots: ROOTS.map((folder) => `<rootDir>/${folder}`),
  testMatch: set === 'system' ? [...SYSTEM_ONLY, ...SHARED].map(suitesIn) : ['**/*.spec.ts'],
  testPathIgnorePatterns: [
    '/node_modules/',
    '<rootDir>/(.*/)?dist/',
    ...leftOut.map((path) => `<rootDir>/${path}`),
  ],
  transform: {
    '^.+\\.ts$': [
      '<rootDir>/test/jest/transform.mjs',
      {
        swcrc: false,
        // Only a debugger needs inline maps, which every suite would parse and keep in memory.
        sourceMaps: set === undefined ? 'inline' : true,
        module: { type: 'es6' },
        jsc: {
          target: 'es2022',
          parser: { syntax: 'typescript', decorators: true, dynamicImport: true },
          transform: {
            legacyDecorator: true,
            decoratorMetadata: true,
            useDefineForClassFields: false,
          },
          keepClassNames: true,
        },
      },
    ],
  },
  globalSetup: '<rootDir>/test/jest/bundle-packages.mjs',
  resolver: '<rootDir>/test/jest/resolver.cjs',
  setupFilesAfterEnv: ['<rootDir>/test/jest/equal-bytes.cjs'],
  testSequencer: '<rootDir>/test/jest/sequencer.mjs',
  testResultsProcessor: '<rootDir>/test/jest/plain-results.cjs',
  coverageProvider: 'v8',
  // This limit only ends tests that hang. It is high so that a slow machine fails no test.
  testTimeout: 300_000,
  maxWorkers: WORKERS[set ?? 'quick'],
  // Node frees the ES modules of finished suites late or never, and a worker slows down as
  // its heap grows. In a whole set, a worker is therefore replaced when it reaches this size.
  ...(set !== undefined && { workerIdleMemoryLimit: '400MB' }),
};
