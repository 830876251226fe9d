import { systemClock } from '@metad/client';
import { decodeStateMachineEntry } from '@metad/state-machine';
import type { BackupManifest } from '../../../src/backup/manifest.js';
import { openBackedUpLog } from '../../../src/backup/read/backup-cut.js';
import { entriesUpTo, openBackupStores } from '../../../src/backup/read/stores.js';
import type { Step } from '../step.js';

/**
 * Makes a transfer. Until the next check, up to the given number of transfers also run during each
 * backup, member change and loss of nodes. The generator places this step itself.
 */
export const TRANSFER_STEP: Step = {
  name: 'transfer',
  lane: 'state',
  weight: 0,
  choices: ['3', '30'],
  async run({ deployment, bank }, count) {
    await deployment.until('the transfer is accepted', () => bank.transfer());
    bank.transfersPerAction = Number(count);
  },
};

/** Returns the times at which the home committed a transfer, before the other partition did. */
export async function findDecisionTimes(directory: string, manifest: BackupManifest) {
  const stores = openBackupStores({ directory, manifest }, systemClock);
  const { after, last, read } = await openBackedUpLog(manifest, stores, 1, null);
  const times: number[] = [];
  if (after === last) return times;
  for await (const batch of entriesUpTo(read(after + 1), last)) {
    for (const { data } of batch.filter(({ kind }) => kind === 'command')) {
      const { type, body, time } = decodeStateMachineEntry(data, false);
      if (type === 'resolve' && JSON.parse(body).summary?.changed) times.push(time);
    }
  }
  return times;
}
