/**
 * One configuration for every suite. `npm test` runs the quick set and `npm run test:system` the other
 * one; `npm run jest -- <path>` runs any suite.
 */
const SYSTEM = ['test/system/', 'examples/'];
/** Long suites of which each set runs a part: see test/fixtures/share.ts. */
const SHARED = ['test/contract/.*(matrix|flips)', 'test/property/', 'test/simulation/seeds'];
const set = process.env.METAD_TEST_SET;
const libs = [
  'foundation',
  'guard',
  'sign-in',
  'openapi',
  'memory',
  'contract',
  'eventsourcing',
  'partition',
  'kinds',
  'requests',
  'decide',
  'raft',
  'audit',
  'backup',
  'projection',
  'client',
  'undo',
];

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
    '^@metad/eventsourcing/testing$': '<rootDir>/libs/eventsourcing/src/testing/index.ts',
    '^@metad/decide/testing$': '<rootDir>/libs/decide/src/testing/index.ts',
    '^@metad/raft/testing$': '<rootDir>/libs/raft/src/testing/index.ts',
    '^@metad/(kinds|openapi)/(rules|queries|read|own)$': '<rootDir>/libs/$1/src/$2/index.ts',
    '^@metad/client/(nest|cqrs|typeorm|testing)$': '<rootDir>/libs/client/src/$1/index.ts',
    ...Object.fromEntries(
      libs.map((name) => [`^@metad/${name}$`, `<rootDir>/libs/${name}/src/index.ts`]),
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
