import assert from 'node:assert/strict';
import type { MetadClient } from '@metad/client';
import { fillInBatches, recordsPerBatch } from './filled-kinds.js';

export const DISK = {
  kind: 'disk',
  about: 'A disk',
  key: ['rack', 'slot'],
  fields: { sizeGb: { type: 'integer' } },
} as const;
export const EXPANDED_DISK = {
  ...DISK,
  fields: {
    sizeGb: { type: 'integer', from: 'self.sizeMb / 1024' },
    sizeMb: { type: 'integer', from: 'self.sizeGb * 1024' },
  },
};

/** Creates or changes disks in batches. A disk's size is its slot plus `extraGb`. */
export const putDisks = (metad: MetadClient, records: number, extraGb = 0): Promise<void> =>
  fillInBatches(metad, 'PutDisk', records, (rack, slot) => ({
    rack: `r${rack}`,
    slot: `s${slot}`,
    sizeGb: slot + extraGb,
  }));

/** Checks that 100 evenly spread records store the computed field. */
export async function checkExpandedDisks(metad: MetadClient, records: number): Promise<void> {
  for (let slot = 0; slot < recordsPerBatch; slot += 1) {
    const key = {
      rack: `r${Math.floor((slot * records) / recordsPerBatch ** 2)}`,
      slot: `s${slot}`,
    };
    const { item } = await metad.query<string>('GetDisk', key, { consistency: 'linearizable' });
    assert.deepEqual(item?.['data'], { ...key, sizeGb: slot, sizeMb: slot * 1024 });
  }
}
