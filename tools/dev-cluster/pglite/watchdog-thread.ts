/** The thread of `Watchdog`. Its inspector session is internal to the process and opens no port. */
import { Session } from 'node:inspector';
import { workerData } from 'node:worker_threads';

const { remainingMs, expression } = workerData as { remainingMs: Int32Array; expression: string };
const tickMs = 100;

// Ticks are counted in place of reading a clock, so that a suspended process uses up no time.
setInterval(() => {
  if (Atomics.sub(remainingMs, 0, tickMs) > tickMs) return;
  const session = new Session();
  session.connectToMainThread();
  session.post('Runtime.evaluate', { expression }, () => session.disconnect());
}, tickMs);
