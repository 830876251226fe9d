/**
 * SIGHUP has two meanings. A service manager or an operator sends it to make a node reread its files,
 * and a terminal sends it when it closes. A node tells them apart by whether its terminal still exists.
 */
import { isatty } from 'node:tty';

/** Some terminals send the signal first and close afterwards. */
const terminalCloseMsMax = 1_000;

const listeners = new Set<() => void>();
let endsWithTerminal = true;

/** Calls `listener`, which must not throw, on every SIGHUP until the returned function is called. */
export function onSighup(listener: () => void): () => void {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

/** Replaces the default action of SIGHUP, which ends the process, unless the terminal has closed. */
export function handleSighup(): void {
  const terminals = [0, 1, 2].filter((descriptor) => isatty(descriptor));
  const endIfTerminalClosed = (): void => {
    if (!endsWithTerminal || terminals.every((descriptor) => isatty(descriptor))) return;
    process.off('SIGHUP', handle);
    process.kill(process.pid, 'SIGHUP');
  };
  const handle = (): void => {
    endIfTerminalClosed();
    setTimeout(endIfTerminalClosed, terminalCloseMsMax).unref();
    for (const listener of [...listeners]) listener();
  };
  process.on('SIGHUP', handle);
}

/** Lets the process continue after its terminal has closed. */
export function outliveTerminal(): void {
  endsWithTerminal = false;
}
