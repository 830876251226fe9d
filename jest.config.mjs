/**
 * One configuration for every suite. `npm test` runs the quick set and `npm run test:system` the other
 * one; `npm run jest -- <path>` runs any suite.
 */
import { readFileSync } from 'node:fs';

const SYSTEM = ['test/system/', 'examples/'];
/** Long suites of which each set runs a part: see test/fixtures/share.ts. */
const SHARED = ['test/contract/.*(matrix|flips)', 'test/property/', 'test/simulation/seeds'];
const set = process.env.METAD_TEST_SET;
const { paths } = JSON.parse(
  readFileSync(new URL('tsconfig.json', import.meta.url)),
).compilerOptions;

export default {
  testEnvironment: 'node',
  extensionsToTreatAsEsm: ['.ts'],
  roots: ['src', 'libs', 'tools', 'test', 'examples', 'benchmark'].map(
    (folder) => `<rootDir>/${folder}`,
  ),
  testRegex:
    set === 'system'
      ? [...SYSTEM, ...SHARED].map((path) => `/${path}.*\\.spec\\.ts$`)
      : '\\.spec\\.ts$',
  testPathIgnorePatterns: ['/node_modules/', '/dist/', ...(set === 'quick' ? SYSTEM : [])],
  transform: {
    '^.+\\.ts$': [
      '<rootDir>/jest.transform.mjs',
      {
        swcrc: false,
        sourceMaps: 'inline',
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
  moduleNameMapper: {
    ...Object.fromEntries(
      Object.entries(paths).map(([name, [path]]) => [`^${name}$`, `<rootDir>/${path}`]),
    ),
    '^(\\.{1,2}/.*)\\.js$': '$1',
  },
  testSequencer: '<rootDir>/jest.sequencer.mjs',
  testResultsProcessor: '<rootDir>/test/run/plain-results.cjs',
  coverageProvider: 'v8',
  // A bound for what hangs, not a measurement: a slow machine must not fail a test.
  testTimeout: 300_000,
  maxWorkers: 2,
};
