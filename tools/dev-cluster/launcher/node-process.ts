import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { withParentDeathSignal } from '../process/death-signal.js';
import { NodeLogWriter } from './node-log-writer.js';
import type { LogLine } from '@metad/foundation';

/** Settings for starting and restarting one node process. */
export interface NodeLaunchConfig {
  readonly name: string;
  /** Path of the built `main.js` to run. */
  readonly program: string;
  readonly env: NodeJS.ProcessEnv;
  readonly logFile: string;
  /** Path of a file with the node's environment variables, for starting it manually. */
  readonly envFile: string;
}

export interface NodeProcessExitStatus {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/**
 * V8 flags for a node process. The Dockerfile and the first line of `bin/metad.mjs` repeat them.
 *
 * `src/limits/memory/semi-space.ts` explains the bounds of the semi-space.
 *
 * By default V8 runs a full collection after about 10 MiB of heap growth. Under load that happens
 * every few seconds and delays commands and watches. These flags therefore start the old generation
 * at 64 MiB and let it grow to twice its live size. A larger heap would cost about 100 MB more per
 * node for at most 10% more throughput.
 */
export const NODE_PROCESS_V8_FLAGS = [
  '--enable-source-maps',
  '--max-semi-space-size=64',
  '--min-semi-space-size=16',
  '--initial-old-space-size=64',
  '--heap-growing-percent=100',
];

/**
 * Default environment of a node process. The Dockerfile and the systemd unit repeat it.
 *
 * glibc gives each thread its own `malloc` arena, and a block that is freed in one arena cannot be
 * reused in another. Under load, V8's compiler and collector threads leave many such blocks behind.
 */
export const NODE_PROCESS_ENVIRONMENT = { MALLOC_ARENA_MAX: '1' };

/** One node process, from spawn to exit. A restart creates a new instance. */
export class NodeProcess {
  readonly pid: number;
  /**
   * Resolves with the node's HTTP address when it is ready, or rejects if the process exits first or
   * refuses to found a cluster.
   */
  readonly ready: Promise<string>;
  readonly exited: Promise<NodeProcessExitStatus>;
  hasExited = false;
  readonly log: NodeLogWriter;
  private readonly child: ChildProcess;

  constructor(
    readonly plan: NodeLaunchConfig,
    onLine: (line: LogLine) => void,
  ) {
    let onReady: (http: string) => void = () => undefined;
    let onRefusal: (error: Error) => void = () => undefined;
    this.log = new NodeLogWriter(plan.logFile, (line) => {
      const http = readyAddress(line);
      if (http !== null) onReady(http);
      const refusal = findRefusalToFound(line);
      if (refusal !== null) onRefusal(new Error(refusal));
      onLine(line);
    });
    this.child = start(plan);
    this.pid = this.child.pid ?? 0;
    this.child.stdout?.on('data', (chunk: Buffer) => this.log.add(chunk));
    this.child.stderr?.on('data', (chunk: Buffer) => this.log.add(chunk));
    this.exited = this.untilExit();
    this.ready = new Promise((resolve, reject) => {
      onReady = resolve;
      onRefusal = reject;
      void this.exited.then(() => reject(new Error(this.earlyExitMessage())));
    });
    // Prevent an unhandled rejection if no caller awaits `ready`.
    this.ready.catch(() => undefined);
  }

  signal(signal: NodeJS.Signals): void {
    if (!this.hasExited) this.child.kill(signal);
  }

  private async untilExit(): Promise<NodeProcessExitStatus> {
    const exit = await new Promise<NodeProcessExitStatus>((resolve) => {
      this.child.once('error', (error) => {
        this.log.add(Buffer.from(`${error.message}\n`));
        resolve({ code: 1, signal: null });
      });
      this.child.once('close', (code, signal) => resolve({ code, signal }));
    });
    this.hasExited = true;
    await this.log.close();
    return exit;
  }

  private earlyExitMessage(): string {
    const words = this.log.tail.slice(-8).map((line) => `  ${line}`);
    return [
      `${this.plan.name} ended before it was ready; the last lines of its log:`,
      ...words,
    ].join('\n');
  }
}

/**
 * Spawns a node in its own session, so that Ctrl-C reaches only the launcher, which then drains the
 * nodes.
 */
function start(plan: NodeLaunchConfig): ChildProcess {
  const command = [process.execPath, ...NODE_PROCESS_V8_FLAGS, plan.program];
  const [file = '', ...args] = withParentDeathSignal('TERM', command);
  return spawn(file, args, {
    env: { ...NODE_PROCESS_ENVIRONMENT, ...plan.env },
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: process.platform !== 'win32',
  });
}

function readyAddress(line: LogLine): string | null {
  const { http } = line.fields;
  if (line.message !== 'ready') return null;
  return typeof http === 'string' ? http : '';
}

/** Returns the reason of the node's `FoundingGuard`, unless the node only waits for its database. */
function findRefusalToFound({ fields: { reason } }: LogLine): string | null {
  if (typeof reason !== 'string' || !reason.startsWith('no new cluster is founded')) return null;
  return /has not answered yet|cannot be checked/.test(reason) ? null : reason;
}
