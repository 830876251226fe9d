import { beforeEach, describe, expect, it } from '@jest/globals';
import type { Clock } from '@metad/foundation';
import { SimulatedDisk } from './simulated-disk.js';

describe('overlapping syncs of a simulated disk', () => {
  let disk: SimulatedDisk;
  /** Each function ends one sync, in the order in which the syncs began. */
  let ends: (() => void)[];

  beforeEach(() => {
    ends = [];
    const after = (_ms: number, end: () => void) => void ends.push(end);
    disk = new SimulatedDisk({ clock: { after } as unknown as Clock, seed: 1 });
    disk.syncMs = 1;
  });

  it('do not bring back a removed file if the earlier sync ends last', async () => {
    disk.open('/data/file', 'create');
    const first = disk.syncDirectory('/data');
    disk.remove('/data/file');
    const second = disk.syncDirectory('/data');
    for (const end of ends.toReversed()) end();
    await Promise.all([first, second]);
    expect(disk.synced().paths()).toEqual([]);
  });

  it('do not cover a write that follows both', async () => {
    const file = disk.open('/data/file', 'create');
    file.write(Buffer.from('a'), 0);
    const syncs = [disk.syncDirectory('/data'), file.sync(), file.sync()];
    file.write(Buffer.from('b'), 0);
    for (const end of ends) end();
    await Promise.all(syncs);
    expect(Buffer.from(disk.synced().bytesOf('/data/file')).toString()).toBe('a');
  });
});
