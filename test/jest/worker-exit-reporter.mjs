/**
 * Fails the run if one of Jest's workers exits unexpectedly. Jest itself starts another worker and
 * repeats the suite, and reports nothing if the suite then passes.
 *
 * Jest has no event for such an exit, so this reporter learns of the workers from Node's diagnostics
 * channel. It also adds its messages to the results as `workerExits`, which `.ci/summary.mjs` reads.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { relative } from 'node:path';

const isWorker = ({ spawnargs }) => spawnargs.some((arg) => arg.includes('/jest-worker/'));

export default class WorkerExitReporter {
  #exits = [];
  #runningSuites = new Set();
  #unfinishedSuiteCount = 0;

  #watchChild = ({ process: child }) =>
    child.once('exit', (code, signal) => {
      // Jest kills a worker that exceeds `workerIdleMemoryLimit`, and ends all after the last suite.
      const isPlanned = child.killed || this.#unfinishedSuiteCount === 0;
      if (isPlanned || !isWorker(child)) return;
      const ended = signal === null ? `exited with code ${code}` : `was killed by ${signal}`;
      const suites = [...this.#runningSuites].map((path) => relative(process.cwd(), path));
      this.#exits.push(`a worker of Jest ${ended} while Jest ran ${suites.join(' and ')}`);
    });

  onRunStart({ numTotalTestSuites }) {
    this.#unfinishedSuiteCount = numTotalTestSuites;
    subscribe('child_process', this.#watchChild);
  }

  onTestFileStart({ path }) {
    this.#runningSuites.add(path);
  }

  onTestFileResult({ path }) {
    this.#runningSuites.delete(path);
    this.#unfinishedSuiteCount -= 1;
  }

  onRunComplete(_contexts, results) {
    unsubscribe('child_process', this.#watchChild);
    results.workerExits = this.#exits;
    for (const exit of this.#exits) process.stderr.write(`The run fails because ${exit}.\n`);
  }

  getLastError() {
    return this.#exits.length > 0 ? new Error(this.#exits.join('; ')) : undefined;
  }
}
