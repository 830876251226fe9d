import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { slowDiskFileOf } from './slow-disk-switch.js';

/**
 * Simulates a slow or hanging disk. Loaded into a node with `--import`, it delays every fsync as
 * `setDiskDelay` last asked. The node's own code is unchanged.
 *
 * A synchronous fsync blocks the event loop for its delay, as on a real disk. A node on a fast disk
 * uses that form until one fsync is slow, so a hang that begins abruptly can freeze the whole node.
 * Delayed calls do not occupy the thread pool, and `write` is not delayed.
 */
const real = { ...fs };
const file = slowDiskFileOf(process.env['METAD_DATA_DIR'] ?? '/nowhere');
/** Interval at which the switch is read, so that a fast disk stays fast. */
const pollMs = 20;
const sleeper = new Int32Array(new SharedArrayBuffer(4));
let delayMs = 0;
let readAt = -Infinity;

/** Returns how much longer an fsync that began at `startedAt` waits before it checks again. */
function waitMs(startedAt: number): number {
  const now = performance.now();
  if (now - readAt >= pollMs) {
    readAt = now;
    delayMs = real.existsSync(file) ? Number(real.readFileSync(file, 'utf8')) : 0;
  }
  return Math.min(pollMs, startedAt + delayMs - now);
}

for (const name of ['fsyncSync', 'fdatasyncSync'] as const) {
  fs[name] = (descriptor: number): void => {
    const startedAt = performance.now();
    for (let ms = waitMs(startedAt); ms > 0; ms = waitMs(startedAt)) {
      Atomics.wait(sleeper, 0, 0, ms);
    }
    real[name](descriptor);
  };
}
for (const name of ['fsync', 'fdatasync'] as const) {
  const replacement = (descriptor: number, callback: fs.NoParamCallback): void => {
    const startedAt = performance.now();
    const finishWhenDue = (error: NodeJS.ErrnoException | null): void => {
      const ms = waitMs(startedAt);
      if (ms > 0) setTimeout(finishWhenDue, ms, error);
      else callback(error);
    };
    real[name](descriptor, finishWhenDue);
  };
  fs[name] = replacement as unknown as (typeof fs)['fsync'];
}
syncBuiltinESMExports();
