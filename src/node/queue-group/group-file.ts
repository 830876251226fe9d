import { join } from 'node:path';
import { readWholeFile, realFileSystem, writeFileAtomically } from '@metad/raft';

// The file has the number of the node's queue group, and exists only after the first change. Without
// it, a restarted node could grant leases for a group that its peers have left.
const NAME = 'queue-group';

/** Returns 0 if the file is missing or damaged. The node then learns the group from its peers. */
export function readQueueGroup(directory: string): number {
  const text = Buffer.from(readWholeFile(realFileSystem, join(directory, NAME)) ?? []).toString();
  return /^\d{1,15}\n$/.test(text) ? Number(text) : 0;
}

export const writeQueueGroup = (directory: string, group: number): Promise<void> =>
  writeFileAtomically(realFileSystem, directory, NAME, Buffer.from(`${group}\n`));
