import { getSystemErrorMap } from 'node:util';
import { MetadError, type Lock, type MetadClient, type TryLockOptions } from '@metad/client';
import {
  CheckFailedError,
  CliTimeoutError,
  OutcomeUnknown,
  UsageError,
} from '@metad/terminal/errors.js';
import { currentUserAtHost } from '@metad/terminal/service-requester.js';
import {
  NAMESPACE_FLAG,
  subcommandWithClusterConnection,
  timeoutFlag,
  type SubcommandAction,
} from '../action.js';
import { booleanFlag, timeSpanFlag, stringFlag, type FlagValues } from '../flags.js';
import type { Printer } from '../output/printer.js';
import { exitStatusOfSignal, ProcessGroup } from './process-group.js';

const ttlMsDefault = 30_000;

/** Time for which metactl waits for a lock before it prints who holds the lock. */
const waitingNoteDelayMs = 1_000;

/**
 * Time between SIGTERM and SIGKILL, as a fraction of the time to live. A lock's signal aborts when a
 * tenth of the time to live remains, so SIGKILL is sent before the lease can end.
 */
const graceFraction = 1 / 20;

/** Signals that end the wait for the lock, and that are forwarded once the command runs. */
const TERMINATING_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const;
const FORWARDED_SIGNALS = [...TERMINATING_SIGNALS, 'SIGUSR1', 'SIGUSR2', 'SIGWINCH'] as const;

/** The exit statuses that shells use for a command that cannot be started. */
const START_FAILURE_STATUS = { notFound: 127, notExecutable: 126 };

const FLAGS = {
  namespace: NAMESPACE_FLAG,
  ttl: timeSpanFlag(
    'ms',
    `time to live of the lock, which metactl renews (default: ${ttlMsDefault})`,
    1_000,
    3_600_000,
  ),
  noWait: booleanFlag('exit with code 7 if the lock is held'),
  timeout: timeoutFlag('exit with code 7 if the lock is not acquired in time (default: no limit)'),
  owner: stringFlag('<label>', 'label of the holder that others see (default: user@host)'),
};
type Values = FlagValues<typeof FLAGS>;

const action = subcommandWithClusterConnection(FLAGS, async (session, values, name, ...command) => {
  const { printer } = session;
  const { ttl: ttlMs = ttlMsDefault, owner = currentUserAtHost(), noWait, timeout } = values;
  const client = await session.client();
  const interrupted = new AbortController();
  for (const signal of TERMINATING_SIGNALS) process.on(signal, () => interrupted.abort(signal));
  try {
    const lock =
      noWait === true
        ? await acquireAtOnce(client, name, { ttlMs, owner }, interrupted.signal)
        : await waitForLock(client, name, { ttlMs, owner, timeout }, printer, interrupted.signal);
    try {
      const graceMs = ttlMs * graceFraction;
      process.exitCode = await runCommand(command, lock, graceMs, printer, interrupted.signal);
    } finally {
      await lock.release();
    }
  } catch (error) {
    if (error !== interrupted.signal.reason) throw error;
    process.exitCode = exitStatusOfSignal(error as NodeJS.Signals);
  }
});

/** Runs a command while holding a lock: `metactl lock nightly -- ./backup.sh`. */
export const runWithLock: SubcommandAction = {
  ...action,
  async run(args, values: Values) {
    // Without the separator, metactl would take flags of the command, such as -n, for its own.
    const separatorAt = process.argv.indexOf('--');
    if (separatorAt < 0 || process.argv.length - separatorAt !== args.length) {
      throw new UsageError('write -- before the command: metactl lock <name> -- <command...>');
    }
    if (args[1] === '') throw new UsageError('the command must not be empty');
    if (values.noWait === true && values.timeout !== undefined) {
      throw new UsageError('--no-wait and --timeout cannot be combined');
    }
    if (process.platform === 'win32') {
      throw new UsageError('metactl lock needs process groups, which Windows does not have');
    }
    await action.run(args, values);
  },
};

async function acquireAtOnce(
  client: MetadClient,
  name: string,
  options: TryLockOptions,
  interrupted: AbortSignal,
): Promise<Lock> {
  // Closing the client is the only way to cancel `tryLock`.
  const cancel = (): void => void client.close();
  interrupted.addEventListener('abort', cancel);
  try {
    const lock = await client.tryLock(name, options);
    if (lock === null) throw new CheckFailedError(await describeHolder(client, name));
    return lock;
  } catch (error) {
    interrupted.throwIfAborted();
    if (!(error instanceof MetadError) || error.definite) throw error;
    // The exit code for an unknown outcome would suggest that the command may have run.
    throw new CliTimeoutError(`lock ${name} was not acquired: ${error.message}`);
  } finally {
    interrupted.removeEventListener('abort', cancel);
  }
}

async function waitForLock(
  client: MetadClient,
  name: string,
  { timeout, ...options }: TryLockOptions & { readonly timeout: number | undefined },
  printer: Printer,
  interrupted: AbortSignal,
): Promise<Lock> {
  const timedOut = timeout === undefined ? null : AbortSignal.timeout(timeout);
  const signal = timedOut === null ? interrupted : AbortSignal.any([interrupted, timedOut]);
  let isWaiting = true;
  const noteTimer = setTimeout(() => {
    void describeHolder(client, name).then(
      (text) => isWaiting && printer.note(`${text}; waiting …`),
    );
  }, waitingNoteDelayMs);
  try {
    return await client.lock(name, { ...options, signal });
  } catch (error) {
    interrupted.throwIfAborted();
    if (timedOut?.aborted !== true) throw error;
    throw new CheckFailedError(`lock ${name} was not acquired within ${timeout} ms`);
  } finally {
    isWaiting = false;
    clearTimeout(noteTimer);
  }
}

const describeHolder = (client: MetadClient, name: string): Promise<string> =>
  client.leader(name).then(
    (holder) => `lock ${name} is held by ${holder?.owner ?? 'another process'}`,
    (error: Error) => `the holder of lock ${name} is unknown: ${error.message}`,
  );

/** Runs the command until it exits or the lock is lost, and returns the command's exit status. */
async function runCommand(
  command: readonly string[],
  lock: Lock,
  graceMs: number,
  printer: Printer,
  interrupted: AbortSignal,
): Promise<number> {
  const env = {
    ...process.env,
    METAD_LOCK_NAME: lock.name,
    METAD_LOCK_OWNER: lock.owner,
    METAD_LOCK_FENCE: String(lock.fence),
  };
  const lost = new Promise<'lost'>((resolve) => {
    lock.signal.addEventListener('abort', () => resolve('lost'));
  });
  // Ctrl-Z would suspend only metactl, and the command would keep running while the lock expires.
  process.on('SIGTSTP', () => printer.note('metactl cannot be suspended while it holds a lock'));

  let group: ProcessGroup;
  try {
    group = await ProcessGroup.start(command, env, [interrupted, lock.signal]);
  } catch (error) {
    const { code, errno } = error as NodeJS.ErrnoException;
    if (errno === undefined) throw error;
    const isMissing = code === 'ENOENT';
    const reason = isMissing ? 'command not found' : getSystemErrorMap().get(errno)?.[1];
    printer.note(`metactl: cannot run ${command[0]}: ${reason ?? code}`);
    return isMissing ? START_FAILURE_STATUS.notFound : START_FAILURE_STATUS.notExecutable;
  }
  for (const signal of FORWARDED_SIGNALS) process.on(signal, () => group.send(signal));

  const outcome = await Promise.race([group.exited, lost]);
  // Background processes that outlive the command must also end before the lock is released.
  await group.stop(graceMs);
  if (outcome !== 'lost') return outcome;
  throw new OutcomeUnknown(`the command was stopped: ${(lock.signal.reason as Error).message}`);
}
