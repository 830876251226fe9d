/** Finds out whether the cluster still needs a field key that a pending change of a set-up removes. */
import { describeNeededKey, listNeededKeys } from '@metad/diagnosis/health/field-key-problems.js';
import { parseKeyFile } from '@metad/settings/field-key-file.js';
import { isUnavailable } from '@metad/terminal/errors.js';
import { SECRETS_PATH, type SetupFolder } from '@metad/setup/folder.js';
import { countValues } from '../secrets/key-usage.js';
import type { SecretCluster } from '../secrets/secret-cluster.js';

/** The count reads all records that have a secret field, so the cluster is asked only while a removal is pending. */
export async function findRemovedKeysInUse(
  folder: SetupFolder,
  cluster: SecretCluster,
): Promise<string[]> {
  if (!folder.readPending().some(({ revokingFiles }) => revokingFiles.includes('field-keys')))
    return [];
  const keys = parseKeyFile(folder.readSetup().secrets['field-keys'].join('\n'), 'field-keys');
  const keptIds = keys.map(({ id }) => id);
  try {
    return await findOtherKeysInUse(keptIds, cluster);
  } catch (error) {
    // An error would hide the other problems, which name the members that are down.
    if (!isUnavailable(error)) throw error;
    return [
      `the folder removes a field key, and the cluster cannot tell whether the key is in use (${(error as Error).message}), so do not install the folder yet`,
    ];
  }
}

async function findOtherKeysInUse(
  keptIds: readonly string[],
  cluster: SecretCluster,
): Promise<string[]> {
  const { active, members } = await cluster.status();
  const counts = await countValues(cluster, () => {});
  const remedy = `back into ${SECRETS_PATH}, and run metad setup update`;
  return listNeededKeys(active, counts)
    .filter((id) => !keptIds.includes(id))
    .map((id) => {
      const key = describeNeededKey(id, active, counts);
      return members.some(({ keys }) => keys?.includes(id))
        ? `the folder lacks ${key}, so do not install it: copy the key from a node's key file ${remedy}`
        : `neither the folder nor a member that answers has ${key}: copy the key from a replaced folder or from your safe copy ${remedy}`;
    });
}
