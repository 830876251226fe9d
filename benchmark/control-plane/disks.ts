import type { MetadClient } from '@metad/client';
import { fillInBatches } from './filled-kinds.js';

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
