import { z } from 'zod';
import { logIndex, partitionId, type Clock } from '@metad/foundation';
import { disksOf, newestBackup } from '@metad/state-machine';
import { PartitionMap } from '@metad/contract';
import type { Consensus } from '../../consensus/consensus.js';
import { entryStamp } from '../../consensus/entry-stamp.js';
import type { LevelRaises } from '../../consensus/membership/level-raises.js';
import type { OpenedRaft } from '../../consensus/opened-raft.js';
import type { ClusterState, PartitionDirectory } from '../../consensus/partition-directory.js';
import { SYSTEM_PARTITION, type PartitionMachines } from '../../consensus/partition-machines.js';
import type { NodeFacts } from '../../common/node-facts.js';
import { reads, type AdminRouter, type AdminVerb } from '../admin-router.js';
import type { SystemLeader } from '../system-leader.js';

export interface BackupVerbSources {
  readonly raft: OpenedRaft;
  readonly consensus: Consensus;
  readonly directory: PartitionDirectory;
  readonly machines: PartitionMachines;
  readonly levels: LevelRaises;
  readonly leader: SystemLeader;
  readonly facts: NodeFacts;
  readonly clock: Clock;
}

const partition = z.int().min(0).max(1_000_000).transform(partitionId);
const count = z.int().min(0);
/** As far as this node's log goes, where there is no majority to ask. */
const unconfirmed = z.boolean().default(false);
const place = z.strictObject({ partition, unconfirmed });
const chunks = z.strictObject({ partition, index: count.transform(logIndex), first: count });
/** Milliseconds since 1970. */
const noted = z.strictObject({ until: count });
/** One chunk of a snapshot has up to 700,000, and a message about a million. */
const replyCharsWanted = 300_000;
const readBytesMax = 1024 * 1024;
const noteMs = 5_000;
const noteEveryMs = 60_000;
/** Until this node has applied what was acknowledged before the question. */
const confirmMs = 5_000;

/** What a backup is made of, together with `log.entries`: every record, so for operators only. */
export function registerBackupVerbs(router: AdminRouter, sources: BackupVerbSources): void {
  const { raft, consensus, directory, machines, levels, leader, facts, clock } = sources;
  const noteHere = async (said: z.infer<typeof noted>): Promise<object> => {
    // A later one would silence alerts.
    const until = Math.min(said.until, Math.floor(clock.now()));
    levels.noteBackup(until);
    const state = machines.system.state();
    const newest = newestBackup(state);
    if (state === null || newest === null || until - newest < noteEveryMs) return {};
    const stamp = entryStamp(clock, state.featureLevel);
    await consensus.proposeSystem(stamp, { type: 'NoteBackup', until });
    return {};
  };
  // No verb here counts as a change: a backup that is followed would fill the audit.
  const verbs: Readonly<Record<string, AdminVerb>> = {
    note: reads(noted, (body) =>
      leader.do(['backup', 'note-here', body], noteMs, () => leader.here(() => noteHere(body))),
    ),
    'note-here': reads(noted, (body) => leader.here(() => noteHere(body))),
    cluster: reads(z.strictObject({ unconfirmed }), (body) => {
      const state = body.unconfirmed ? storedSystem(sources) : directory.cluster();
      const { clusterId, incarnation, featureLevel, began } = state;
      const { node, cluster, version: program } = facts;
      const users = PartitionMap.ofEqualShares(began.partitions).partitions();
      const partitions = [SYSTEM_PARTITION, ...users].map((id) => {
        return { partition: id, last: raft.node.status(id)?.commit ?? 0 };
      });
      const about = { cluster, clusterId, incarnation, featureLevel, program };
      return { ...about, node, members: Object.keys(disksOf(state)).sort(), partitions };
    }),
    mark: reads(place, async ({ partition: id, unconfirmed }) => {
      const time = Math.floor(clock.now());
      const snapshot = raft.snapshots.latest(id);
      const last = raft.node.status(id)?.lastIndex ?? 0;
      const index = unconfirmed ? last : await consensus.linearize(id, confirmMs);
      return { index, time, snapshot };
    }),
    chunks: reads(chunks, async ({ partition: id, index, first }) => {
      const found: string[] = [];
      for (let chars = 0; chars < replyCharsWanted; chars += found.at(-1)?.length ?? 0) {
        const bytes = await raft.snapshots.readChunk(id, index, first + found.length);
        if (bytes === null) break;
        found.push(Buffer.from(bytes).toString('base64'));
      }
      return { chunks: found };
    }),
  };
  for (const [name, verb] of Object.entries(verbs)) {
    router.register('backup', { [name]: { ...verb, isPrivate: true } });
  }
}

/**
 * What partition 0 says by all of its log that is here, whether it was ever committed or not: who
 * starts alone is told by nobody what was.
 */
function storedSystem({ raft, machines, directory }: BackupVerbSources): ClusterState {
  const machine = machines.system.copy();
  for (;;) {
    const next = logIndex(machine.appliedIndex() + 1);
    const entries = raft.node.readStored(SYSTEM_PARTITION, next, readBytesMax) ?? [];
    if (entries.length === 0) return machine.state() ?? directory.cluster();
    for (const entry of entries) machine.apply(entry, undefined);
  }
}
