/**
 * The Node environment, extended to record the CPU time of each suite in the file that
 * METAD_TEST_CPU_FILE names. A worker runs one suite at a time, so the suite is charged with all
 * that the worker and its child processes use meanwhile.
 */
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import FastEnvironment from './fast-environment.mjs';

const statFile = '/proc/self/stat';
const ticksPerSecond = 100;

/** Only Linux reports the time of child processes. A child is counted once it has exited. */
function childSeconds() {
  if (!existsSync(statFile)) return 0;
  const stat = readFileSync(statFile, 'utf8');
  const [user, system] = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .slice(13, 15);
  return (Number(user) + Number(system)) / ticksPerSecond;
}

function cpuSeconds() {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6 + childSeconds();
}

export default class CpuTimeEnvironment extends FastEnvironment {
  #secondsAtStart = cpuSeconds();
  #suite;

  constructor(config, context) {
    super(config, context);
    this.#suite = context.testPath;
  }

  async teardown() {
    await super.teardown();
    const file = process.env.METAD_TEST_CPU_FILE;
    const seconds = cpuSeconds() - this.#secondsAtStart;
    if (file) appendFileSync(file, `${JSON.stringify([this.#suite, seconds])}\n`);
  }
}
