/**
 * Ends a suite at its first failed test if METAD_TEST_GATE is set. The tests of a system suite often
 * build on each other, so each later one would wait until its timeout, and the gate would overrun its budget.
 */
import CpuTimeEnvironment from './cpu-time-environment.mjs';

export default class GateEnvironment extends CpuTimeEnvironment {
  #hasFailed = false;

  handleTestEvent({ name, test }) {
    if (process.env.METAD_TEST_GATE !== '1') return;
    if (name === 'test_done' && test.errors.length > 0) this.#hasFailed = true;
    if (name === 'test_start' && this.#hasFailed) test.mode = 'skip';
  }
}
