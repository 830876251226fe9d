import { mergeSettingsFromAllSources } from '@metad/settings/sources.js';
import { withoutLauncherDatabase } from './database-port.js';
import { Launcher, type StartApplication } from './launcher.js';
import {
  LAUNCH_USAGE,
  parseLaunchOptions,
  UsageError,
  type LaunchOptions,
} from './launch-options.js';
import { Terminal } from './terminal.js';

/**
 * Stop signals that arrive within this interval are treated as a single signal. One Ctrl-C reaches
 * the launcher twice: directly, and forwarded by npm.
 */
const sameSignalMs = 500;
const parentPollMs = 500;
const WARN = 40;
const TRACE = 10;

/** Runs a local cluster, and optionally an application on it, until the process is asked to stop. */
export async function runLauncher(
  args: readonly string[],
  startApplication?: StartApplication,
): Promise<void> {
  try {
    const options = parseLaunchOptions(args, process.env);
    if (options === null) process.stdout.write(LAUNCH_USAGE);
    else await runUntilStopped(options, startApplication);
  } catch (error) {
    const text = error instanceof Error ? error.message : String(error);
    process.stderr.write(`metad: ${text}\n`);
    if (error instanceof UsageError) process.stderr.write('See npm start -- --help\n');
    process.exit(1);
  }
}

async function runUntilStopped(
  options: LaunchOptions,
  startApplication?: StartApplication,
): Promise<void> {
  const terminal = new Terminal(options.verbose ? TRACE : WARN);
  const { environment } = mergeSettingsFromAllSources({}, process.env);
  const launcher = new Launcher(
    options,
    await withoutLauncherDatabase(environment, options.dataDir),
    terminal,
    startApplication,
  );
  const asked = untilAskedToStop(launcher, terminal);
  try {
    await Promise.race([launcher.start(), asked]);
    await asked;
  } finally {
    await launcher.stop();
  }
  terminal.notice('stopped; nothing is left running');
  process.exit(0);
}

/** Resolves at the first request to stop. A second request kills the nodes. */
function untilAskedToStop(launcher: Launcher, terminal: Terminal): Promise<void> {
  let firstAt = 0;
  return new Promise((resolve) => {
    const onStop = (cause: string): void => {
      if (firstAt === 0) {
        firstAt = performance.now();
        terminal.notice(
          `${cause}: draining the nodes (repeat the signal to stop them immediately) …`,
        );
        resolve();
      } else if (performance.now() - firstAt > sameSignalMs) {
        terminal.notice(`${cause} again: stopping at once`);
        launcher.kill();
      }
    };
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
      process.on(signal, () => onStop(signal));
    }
    onReaderGone(() => onStop('the output pipe was closed'));
    onParentGone(() => onStop('the parent npm process exited'));
  });
}

/**
 * Calls back when stdout or stderr is closed, as in `npm start | head`. An unhandled pipe error
 * would crash the launcher and leave nodes running.
 */
function onReaderGone(callback: () => void): void {
  let isGone = false;
  const onError = (): void => {
    if (!isGone) callback();
    isGone = true;
  };
  process.stdout.on('error', onError);
  process.stderr.on('error', onError);
}

/**
 * Calls back when the parent npm process exits. A killed npm does not signal its script, which
 * would otherwise keep running.
 */
function onParentGone(callback: () => void): void {
  if (process.env['npm_lifecycle_event'] === undefined) return;
  const parent = process.ppid;
  const timer = setInterval(() => {
    if (process.ppid === parent) return;
    clearInterval(timer);
    callback();
  }, parentPollMs);
  timer.unref();
}
