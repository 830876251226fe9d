import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { UnsyncedWrites } from './unsynced-writes.js';

/**
 * Simulates power loss. Loaded into a node with `--import`, it patches `node:fs` to track writes in
 * the data directory that have not been fsynced. On SIGUSR2 it reverts those writes and kills the
 * process. The node's own code is unchanged.
 *
 * With METAD_PLANT=no-fsync, fsync succeeds without doing anything, a planted bug that the harness
 * must detect. Loss of unsynced directory entries and torn writes within a block are not modelled.
 */
const real = { ...fs };
const writes = new UnsyncedWrites(process.env['METAD_DATA_DIR'] ?? '/nowhere', real);
const syncs = process.env['METAD_PLANT'] !== 'no-fsync';

/**
 * The arguments of `write` and `writeSync` as storage calls them. Other overloads are not tracked.
 */
type Written = [
  descriptor: number,
  bytes: Uint8Array | string,
  offset?: number | object | null,
  length?: number | null,
  position?: number | null,
];
type Callback = (error: NodeJS.ErrnoException | null, ...results: unknown[]) => void;

fs.openSync = (path, flags, mode) => {
  const descriptor = real.openSync(path, flags, mode);
  writes.opened(descriptor, String(path), flags === undefined ? 'r' : flags);
  return descriptor;
};
fs.closeSync = (descriptor) => {
  writes.closed(descriptor);
  real.closeSync(descriptor);
};
fs.writeSync = ((...args: Written) => {
  noteWrite(args);
  return (real.writeSync as (...all: Written) => number)(...args);
}) as typeof fs.writeSync;
fs.writevSync = (descriptor, buffers, position) => {
  const size = buffers.reduce((sum, { byteLength }) => sum + byteLength, 0);
  writes.writing(descriptor, size, position ?? null);
  return real.writevSync(descriptor, buffers, position);
};
fs.write = ((...args: unknown[]) => {
  noteWrite(args as Written);
  (real.write as (...all: unknown[]) => void)(...args);
}) as unknown as typeof fs.write;
fs.ftruncateSync = (descriptor, length) => {
  writes.truncating(descriptor, length ?? 0);
  real.ftruncateSync(descriptor, length);
};
for (const name of ['fsyncSync', 'fdatasyncSync'] as const) {
  fs[name] = (descriptor: number): void => {
    if (!syncs) return;
    const covered = writes.mark();
    real[name](descriptor);
    writes.synced(descriptor, covered);
  };
}
for (const name of ['fsync', 'fdatasync'] as const) {
  const replacement = (descriptor: number, callback: Callback): void => {
    if (!syncs) return void setImmediate(callback, null);
    // An fsync only guarantees the writes that were made before it was called.
    const covered = writes.mark();
    real[name](descriptor, (error) => {
      if (!error) writes.synced(descriptor, covered);
      callback(error);
    });
  };
  fs[name] = replacement as unknown as (typeof fs)['fsync'];
}
syncBuiltinESMExports();

process.on('SIGUSR2', () => {
  writes.takeBack();
  process.kill(process.pid, 'SIGKILL');
});

function noteWrite([descriptor, bytes, offset, length, position]: Written): void {
  if (typeof bytes === 'string' || typeof offset === 'object') return;
  const size = length ?? bytes.byteLength - (offset ?? 0);
  writes.writing(descriptor, size, position ?? null);
}
