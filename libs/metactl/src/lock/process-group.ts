import { spawn, type ChildProcessByStdio } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import type { Writable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';

/** Interval between checks of whether a process group has ended. */
const pollIntervalMs = 10;

/**
 * The watchdog's shell script. The first input line is the id of a process group. The script kills
 * the group if the input ends without a second line, which happens when metactl dies.
 */
const WATCHDOG_SCRIPT = 'read group || exit; read dismissed || kill -s KILL -- "-$group"';

type Watchdog = ChildProcessByStdio<Writable, null, null>;

/** Returns the exit status that a shell reports for a process that was ended by a signal. */
export const exitStatusOfSignal = (signal: NodeJS.Signals): number =>
  128 + constants.signals[signal];

/**
 * A command and its descendants, in a process group of their own. A watchdog process kills the
 * group if metactl dies, even by SIGKILL.
 */
export class ProcessGroup {
  private stopping: Promise<void> | null = null;

  private constructor(
    private readonly id: number,
    private readonly watchdog: Watchdog,
    /** Resolves with the command's exit status. Descendants of the command may still be running. */
    readonly exited: Promise<number>,
  ) {}

  /** Starts a command unless one of `signals` has aborted. Rejects if the start fails. */
  static async start(
    [program = '', ...args]: readonly string[],
    env: NodeJS.ProcessEnv,
    signals: readonly AbortSignal[],
  ): Promise<ProcessGroup> {
    const watchdog = spawn('/bin/sh', ['-c', WATCHDOG_SCRIPT], {
      detached: true,
      stdio: ['pipe', 'ignore', 'ignore'],
    });
    await once(watchdog, 'spawn').catch(({ message }: Error) => {
      throw new Error(`cannot start the watchdog process: ${message}`);
    });
    // A write fails only if someone has killed the watchdog, which must not end the command.
    watchdog.stdin.on('error', () => undefined);
    try {
      for (const signal of signals) signal.throwIfAborted();
      const command = spawn(program, args, { detached: true, stdio: 'inherit', env });
      if (command.pid === undefined) throw ((await once(command, 'error')) as [Error])[0];
      watchdog.stdin.write(`${command.pid}\n`);
      const exited = new Promise<number>((resolve) => {
        command.once('exit', (code, endedBy) => {
          resolve(endedBy === null ? (code ?? 0) : exitStatusOfSignal(endedBy));
        });
      });
      return new ProcessGroup(command.pid, watchdog, exited);
    } catch (error) {
      watchdog.stdin.end();
      throw error;
    }
  }

  /** Sends a signal to all processes of the group. Returns false if no process received it. */
  send(signal: NodeJS.Signals | 0): boolean {
    try {
      return process.kill(-this.id, signal);
    } catch {
      return false;
    }
  }

  /** Sends SIGTERM to the group, and SIGKILL to the processes that remain after `graceMs`. */
  stop(graceMs: number): Promise<void> {
    return (this.stopping ??= this.terminate(graceMs));
  }

  private async terminate(graceMs: number): Promise<void> {
    const deadline = performance.now() + graceMs;
    let isRunning = this.send('SIGTERM');
    while (isRunning && performance.now() < deadline) {
      await sleep(Math.min(pollIntervalMs, graceMs));
      isRunning = this.send(0);
    }
    if (isRunning) this.send('SIGKILL');
    await this.exited;
    this.watchdog.stdin.end('dismissed\n');
  }
}
