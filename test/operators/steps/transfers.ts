import type { BackupManifest } from '@metad/backup/manifest.js';
import { readBackedUpEntries } from '../backed-up-entries.js';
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
  return (await readBackedUpEntries(directory, manifest, 1))
    .filter(({ type, body }) => type === 'resolve' && JSON.parse(body).summary?.changed)
    .map(({ time }) => time);
}
