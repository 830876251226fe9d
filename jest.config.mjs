/**
 * The Jest configuration for all suites. `npm test` and `npm run test:system` each select a set
 * with METAD_TEST_SET; `npm run jest -- <path>` runs any suite in full.
 */
const set = process.env.METAD_TEST_SET;

const ROOTS = ['src', 'libs', 'tools', 'test', 'examples', 'benchmark'];

/** Patterns for the paths of the suites that need more than Node, or whose tests take over a second. */
const SYSTEM_ONLY = '<rootDir>/(test/system|examples)/|\\.(system|core|machine)\\.spec\\.ts$';
const LEFT_OUT = {
  quick: [SYSTEM_ONLY],
  system: [`^(?!.*(${SYSTEM_ONLY}|\\.shared\\.spec\\.ts$))`],
};

/** A run against the installed packages takes its suites from both sets. */
const usesInstalled = process.env.METAD_TEST_INSTALLED !== undefined;
const leftOut = usesInstalled ? [] : (LEFT_OUT[set] ?? []);

/**
 * The number of suites that run at once. System suites spend some of their time waiting, but three
 * keep two cores busy. With more, the nodes starve and spend CPU time on elections and retries.
 */
const WORKERS = { quick: 2, system: 3 };

export default {
  testEnvironment: '<rootDir>/test/jest/gate-environment.mjs',
  extensionsToTreatAsEsm: ['.ts'],
  roots: ROOTS.map((folder) => `<rootDir>/${folder}`),
  testMatch: ['**/*.spec.ts'],
  testPathIgnorePatterns: ['/node_modules/', '<rootDir>/(.*/)?dist/', ...leftOut],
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
  moduleNameMapper: {
    '^@metad/(\\w+)/(.+)\\.js$': '<rootDir>/libs/$1/src/$2.ts',
  },
  resolver: '<rootDir>/test/jest/resolver.cjs',
  setupFilesAfterEnv: usesInstalled ? ['<rootDir>/test/jest/load-nest.mjs'] : [],
  reporters: ['default', '<rootDir>/test/jest/worker-exit-reporter.mjs'],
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
