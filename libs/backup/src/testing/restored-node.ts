import { asPartitionId, type Clock } from '@metad/foundation';
import { PartitionStateMachine, SystemStateMachine } from '@metad/state-machine';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import {
  FileDiskIdentity,
  openArchive,
  openNodeLog,
  openSnapshotStore,
  type ArchivedIndexRange,
  type Entry,
} from '@metad/raft';

/** Loads a data directory as a starting node would, and returns its state for tests to inspect. */
export async function loadRestoredNode(directory: string, clock: Clock, cluster = 'metad') {
  const log = await openNodeLog({ directory, clock, cluster, node: 'n1', segmentBytes: 1 << 20 });
  const recovered = log.recovered();
  await log.close();
  const snapshots = openSnapshotStore({ directory });
  const system = new SystemStateMachine(() => undefined);
  const users: PartitionStateMachine[] = [];
  for (const { partition, snapshot } of recovered) {
    const sink = (): void => undefined;
    const user = new PartitionStateMachine({ partition, registry: BUILT_IN_KINDS, sink });
    const machine = partition === 0 ? system : user;
    await machine.restore(snapshot, snapshots.read(partition, snapshot.index));
    if (partition !== 0) users.push(user);
  }
  const [user] = users as [PartitionStateMachine];
  const archived = await archivedIn(directory, clock);
  return { system, users, user, recovered, archived, disk: FileDiskIdentity.read(directory) };
}

/** Reads the archived entries of partition 1. */
async function archivedIn(directory: string, clock: Clock): Promise<readonly Entry[]> {
  const archive = openArchive({ directory, clock, retention: 'keep' });
  const { first } = archive.ranges(asPartitionId(1))[0] as ArchivedIndexRange;
  const archived: Entry[] = [];
  for await (const run of archive.read(asPartitionId(1), first)) archived.push(...run);
  return archived;
}
