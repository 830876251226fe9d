/**
 * Starts the longest suites first, by the times in `test/run/durations.json`. A long suite that
 * started last would keep one worker busy while the others are idle.
 */
import { createRequire } from 'node:module';
import { relative } from 'node:path';
import { fromJest, root } from './modules.cjs';

const { default: Sequencer } = fromJest('@jest/test-sequencer');

const durations = createRequire(import.meta.url)('../run/durations.json');
const recorded = durations[process.env.METAD_TEST_SET ?? 'system'];

/** A suite without a recorded time may be long, so it starts first. */
const secondsOf = ({ path }) => recorded[relative(root, path)] ?? Number.MAX_SAFE_INTEGER;

export default class LongestFirstSequencer extends Sequencer {
  sort(tests) {
    return tests.toSorted((a, b) => secondsOf(b) - secondsOf(a) || (a.path < b.path ? -1 : 1));
  }
}
