/**
 * Starts the slowest suites first and leaves the rest in Jest's order. Without timings from an
 * earlier run, Jest orders suites by file size, and a slow suite that starts last would keep one
 * worker busy while the other is idle.
 */
import { createRequire } from 'node:module';

// The base class is not a direct dependency, so it is resolved from Jest's own location.
const fromJest = createRequire(import.meta.resolve('jest'));
const fromCore = createRequire(fromJest.resolve('@jest/core'));
const { default: Sequencer } = fromCore('@jest/test-sequencer');

const LONG = [
  'test/system/browser',
  'test/system/conformance',
  'test/system/client-package',
  'test/system/cli-verbs',
  'test/system/',
  'test/simulation/planted-bugs',
  'src/backup/create/make-backup',
  'test/integration/main-job',
  'test/simulation/',
  'test/property/',
  'test/contract/storage-crash-matrix',
  'test/integration/',
];

const rankOf = (path) => {
  const rank = LONG.findIndex((name) => path.includes(name));
  return rank < 0 ? LONG.length : rank;
};

export default class LongestFirst extends Sequencer {
  async sort(tests) {
    const sorted = await super.sort(tests);
    return [...sorted].sort((a, b) => rankOf(a.path) - rankOf(b.path));
  }
}
