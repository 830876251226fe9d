import { describe, expect, it } from '@jest/globals';
import { SimulatedDisk } from '@metad/raft/testing';
import type { UnsyncedDataCrashPolicy } from '@metad/raft/testing';
import { expectPromisesKept } from './crash/expect-promises-kept.js';
import { cutDuring, ENDS } from './crash/power-cuts.js';
import { live, liveOn, newLedgers } from './crash/storage-life.js';
import type { Between } from './crash/storage-life.js';
import { stillClock } from './still-clock.js';

// Tests the log, snapshots, archive and stamp of one node together. A workload of a few hundred
// disk operations is interrupted at each operation, with every type of crash.

/**
 * Runs two workloads on one disk and checks the storage after each. The first crashes at `step`.
 * The second crashes at a step derived from `step`, so that all of its steps are covered too.
 * Returns the two interrupted operations, with null for a clean shutdown.
 */
async function endAt(
  step: number,
  fate: UnsyncedDataCrashPolicy | null,
): Promise<(string | null)[]> {
  const disk = new SimulatedDisk({ clock: stillClock, seed: step });
  const ledgers = newLedgers();
  const first = await cutDuring(disk, step, fate, () => live(disk, ledgers));
  await expectPromisesKept(disk.clone(step), ledgers);
  const second = await cutDuring(disk, (step * 7) % 120, fate, () => liveOn(disk, ledgers));
  await expectPromisesKept(disk, ledgers);
  return [first, second];
}

describe('the storage of a node that crashes during an operation', () => {
  it.each(ENDS)('keeps every acknowledged write when %s', async (_what, fate) => {
    const seen = new Set<string>();
    let step = 0;
    for (let wasCut = true; wasCut; step += 1) {
      const [first, second] = await endAt(step, fate).catch((fault: unknown) => {
        throw new Error(`step ${step}: ${String(fault)}`, { cause: fault });
      });
      for (const operation of [first, second]) if (operation) seen.add(operation);
      wasCut = first !== null;
    }
    const most = ['create', 'remove', 'rename', 'sync', 'sync directory', 'write'];
    expect([...seen]).toEqual(expect.arrayContaining(most));
    expect(step).toBeGreaterThan(200);
  });
});

/** Wraps a file system so that syncing a matching path does nothing. */
const withoutSyncs =
  (paths: RegExp): Between =>
  (fileSystem) =>
    ({
      ...Object.fromEntries(
        (['ensureDirectory', 'list', 'rename', 'remove', 'freeBytes', 'lock'] as const).map(
          (name) => [name, fileSystem[name].bind(fileSystem)],
        ),
      ),
      open: (path: string, mode: 'create' | 'write' | 'read') => {
        const file = fileSystem.open(path, mode);
        return paths.test(path) ? { ...file, sync: async () => undefined } : file;
      },
      syncDirectory: async (path: string) =>
        paths.test(`${path}/`) ? undefined : fileSystem.syncDirectory(path),
    }) as ReturnType<Between>;

describe('the crash matrix', () => {
  it.each([
    ['the parent of the data directory is not synced', /^\/data\/$/],
    ['the data directory is not synced', /^\/data\/n1\/$/],
    ['new segments are renamed and their directory is not synced', /\/log\/$/],
    ['a snapshot is not synced before its rename', /\/snapshots\/.+\.tmp$/],
    ['a snapshot is renamed and its directory is not synced', /\/snapshots\/$/],
    ['a received snapshot is not synced before its rename', /\.part$/],
    ['an archived file is not synced before its rename', /\/archive\/.+\.tmp$/],
    ['an archived file is renamed and its directory is not synced', /\/archive\/$/],
  ])('detects data loss when %s', async (_what, paths) => {
    const between = withoutSyncs(paths);
    for (let step = 0; ; step += 1) {
      const disk = new SimulatedDisk({ clock: stillClock, seed: step });
      const ledgers = newLedgers();
      const fate = paths.source.endsWith('/$')
        ? ({ data: 'kept', names: 'lost' } as const)
        : ({ data: 'lost', names: 'kept' } as const);
      const during = await cutDuring(disk, step, fate, () => live(disk, ledgers, between));
      const found = await expectPromisesKept(disk, ledgers).catch((fault: unknown) => fault);
      if (found !== undefined) return;
      // Fail if the workload completed and no loss was detected at any step.
      expect(during).not.toBe(null);
    }
  });
});
