import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from '@jest/globals';
import { normalizeOutput, Shell } from '../../../fixtures/cli/console-session.js';
import { applyDiff } from '../../../fixtures/cli/guide-diffs.js';
import { toFirstCommandOutput } from '../../../fixtures/cli/metactl-retries.js';
import { eventually, patienceMs } from '../../../fixtures/eventually.js';
import type { Step } from './page-steps.js';
import { Terminal } from './terminal.js';

export interface Ports {
  readonly http: number;
  readonly nats: number;
  readonly service: number;
}

/** The address of the service in the manual. */
const USUAL = '127.0.0.1:3000';

/**
 * Follows the manual in a project, with one terminal for the cluster, one for the service and one
 * for commands. It changes no code. It adds only flags for the ports, the database, the number of
 * nodes, and the test runner's workers and time limits.
 */
export class Reader {
  cluster: Terminal | undefined;
  service: Terminal | undefined;
  /** The output of the last run of the end-to-end tests. */
  testReport = '';
  private readonly env: NodeJS.ProcessEnv;
  private readonly shell: Shell;
  /** Files that are saved together, so that the service restarts once. */
  private readonly unsaved = new Map<string, string>();
  /** The sources that the service runs, and the length of its output when it had started. */
  private started = { sources: '', outputLength: 0 };
  /** Each page needs the earlier ones, and would otherwise wait in vain. */
  private hasFailed = false;

  constructor(
    private readonly project: string,
    private readonly database: string,
    private readonly ports: Ports,
  ) {
    const { PATH, HOME, TMPDIR } = process.env;
    // The service and the tests get their URLs only from the file that the launcher writes.
    this.env = { PATH, HOME, TMPDIR, NO_COLOR: '1', PORT: String(ports.service) };
    this.shell = new Shell(project, { ...this.env, NATS_URL: `nats://127.0.0.1:${ports.nats}` });
  }

  async follow(steps: readonly Step[]): Promise<void> {
    if (this.hasFailed) throw new Error('an earlier page has failed');
    this.hasFailed = true;
    for (const step of steps) {
      if (step.type === 'write') this.unsaved.set(step.path, step.text);
      else if (step.type === 'edit')
        this.unsaved.set(step.path, applyDiff(this.read(step.path), step.text));
      else {
        await this.save();
        await (step.type === 'run' ? this.run(step.command) : this.type(step.command, step.output));
      }
    }
    await this.save();
    this.hasFailed = false;
  }

  read(path: string): string {
    return this.unsaved.get(path) ?? readFileSync(join(this.project, path), 'utf8');
  }

  /** Types a command, and expects its output. Only the health check is repeated, as a probe is. */
  async type(command: string, shown: string): Promise<void> {
    const typed = command.replaceAll(USUAL, `127.0.0.1:${this.ports.service}`);
    const print = async () =>
      normalizeOutput(toFirstCommandOutput(command, await this.shell.type(typed)));
    const expected = normalizeOutput(shown);
    if (command.endsWith('/health'))
      await eventually('the health check passes', async () => (await print()) === expected);
    else expect([command, await print()]).toEqual([command, expected]);
  }

  async close(): Promise<void> {
    this.shell.close();
    await this.service?.interrupt();
    await this.cluster?.interrupt();
  }

  private async run(command: string): Promise<void> {
    if (command.startsWith('npx metad start')) return this.restartCluster(command);
    if (command === 'npm run start:dev') return this.restartService(command);
    if (command === 'npm run test:e2e') return this.runTests(command);
    throw new Error(`the test does not know in which terminal to run ${command}`);
  }

  private async restartCluster(command: string): Promise<void> {
    await this.cluster?.interrupt();
    const { http, nats } = this.ports;
    const flags = `--nodes 1 --database ${this.database} --http-port ${http} --nats-port ${nats}`;
    this.cluster = new Terminal(this.project, `${command} ${flags}`, this.env);
    await this.cluster.says(/metad ready {2}/);
  }

  private async restartService(command: string): Promise<void> {
    await this.service?.interrupt();
    this.service = new Terminal(this.project, command, this.env);
    this.started = { sources: '', outputLength: 0 };
    await this.waitForService();
  }

  /** By default, Vitest has only one worker on two cores. */
  private async runTests(command: string): Promise<void> {
    const flags = `--maxWorkers 2 --testTimeout ${patienceMs} --hookTimeout ${patienceMs}`;
    const tests = new Terminal(this.project, `${command} -- ${flags}`, this.env);
    const code = await tests.exited();
    this.testReport = tests.text;
    if (code !== 0) throw new Error(`${command} failed:\n${tests.text}`);
  }

  private async save(): Promise<void> {
    // The previous command may have generated a source file.
    await this.waitForService();
    for (const [path, text] of this.unsaved) writeFileSync(join(this.project, path), text);
    this.unsaved.clear();
    await this.waitForService();
  }

  /** If the sources have changed, waits until the service has compiled them and has started again. */
  private async waitForService(): Promise<void> {
    const { service } = this;
    const names = readdirSync(join(this.project, 'src'));
    const sources = names.map((name) => readFileSync(join(this.project, 'src', name))).join('');
    if (service === undefined || sources === this.started.sources) return;
    const lastCompilation = () =>
      /.*Starting (?:incremental )?compilation(.*)/s.exec(
        service.text.slice(this.started.outputLength),
      )?.[1] ?? '';
    const ready = /Found 0 errors.*Starting Nest application.*successfully started/s;
    const failed = /Found [1-9]\d* errors?|ERROR \[ExceptionHandler\]|^Node\.js v/m;
    const output = await eventually('the service starts', () => {
      const text = lastCompilation();
      return (ready.test(text) || failed.test(text)) && text;
    }).catch(() => service.text);
    expect(output).toMatch(ready);
    // Nest logs its start before it listens.
    const url = `http://127.0.0.1:${this.ports.service}`;
    await eventually('the service listens', () => fetch(url, { method: 'HEAD' }));
    this.started = { sources, outputLength: service.text.length };
  }
}
