import { asLogIndex, type LogIndex, type Term } from '@metad/foundation';
import type { ConfState, Entry, Message, Ready, Replica } from '../../../core/index.js';
import { queueReadIndexResult, type RaftState } from '../../../core/state/raft-state.js';
import type { DiskFile, FileSystem } from '../../../storage/file-system-port.js';
import type { NodeWriteAheadLog } from '../../../storage/log-port.js';
import type { SimulationPlanOverrides } from './plan.js';
import { getInternalRaftState } from '../nodes/raft-internals.js';
import type { NodeStores } from '../retention/history-checker.js';
import type { SimulationDetailLevel } from '../simulate.js';
import type { KvStateMachineBugs } from '../workload/kv-state-machine.js';

/**
 * A deliberate bug that is injected into every node of a simulation run, to prove that the
 * simulation detects it. Bugs are patched in from outside, so production code has no hooks for
 * them.
 */
export interface PlantedBug {
  readonly name: string;
  /** A one-sentence description of the bug. */
  readonly bug: string;
  /**
   * The simulation modes in which the bug must be detected. The
   * default is `core`.
   */
  readonly levels?: readonly SimulationDetailLevel[];
  /** Number of seeds within which the bug must be detected. The default is 100. */
  readonly seedsMax?: number;
  /**
   * Restricts the simulation to the faults and settings that trigger the bug. It is needed for bugs
   * that fully random runs trigger too rarely.
   */
  readonly focus?: SimulationPlanOverrides;
  plant?(replica: Replica, raft: RaftState): void;
  /**
   * Enables a deliberate bug: peers are accepted by node name alone, without checking the id of
   * their data directory.
   */
  readonly trustsNames?: boolean;
  /**
   * Enables a deliberate bug: a node may rejoin with an empty disk before its old disk has been
   * removed from the cluster's member list.
   */
  readonly admitsHastily?: boolean;
  /** If true, a joining node votes before it has caught up. */
  readonly newcomersVote?: boolean;
  /**
   * Enables a deliberate bug: the leader changes all members at once, without waiting for new
   * voters to catch up.
   */
  readonly rushes?: boolean;
  /** If true, a node deletes its replica when the target leaves it out, before the move settles. */
  readonly deletesEarly?: boolean;
  /** If true, a node deletes its replica even if the replica knows that it was added again. */
  readonly trustsStalePlacement?: boolean;
  /** Injects the bug by patching the write-ahead log of a simulated node. */
  readonly spoil?: (log: NodeWriteAheadLog) => void;
  /** Injects the bug by wrapping the file system that a simulated node's write-ahead log uses. */
  readonly fileSystem?: (disk: FileSystem) => FileSystem;
  /** Injects the bug by wrapping the file system that a simulated node's snapshot store uses. */
  readonly snapshotFileSystem?: (disk: FileSystem) => FileSystem;
  /** Injects the bug by patching a node's stores. `horizon` returns the cluster's current horizon. */
  readonly spoilStores?: (stores: NodeStores, horizon: () => number) => void;
  readonly machine?: KvStateMachineBugs;
}

/** Patches a replica so that every `Ready` it returns passes through `alter`. */
function alterReady(replica: Replica, alter: (ready: Ready) => Ready): void {
  const take = replica.takeReady.bind(replica);
  replica.takeReady = () => alter(take());
}

/** Overrides a getter on one object. `get` receives the value of the original getter. */
function overrideGetter(target: object, name: string, get: (original: unknown) => unknown): void {
  const found = Object.getOwnPropertyDescriptor(Object.getPrototypeOf(target), name);
  Object.defineProperty(target, name, { get: () => get(found?.get?.call(target)) });
}

function readAll(raft: RaftState, from: number): readonly Entry[] {
  const entries: Entry[] = [];
  for (let at = from; at <= raft.log.lastIndex;) {
    const read = raft.log.read(asLogIndex(at), 1 << 20) ?? [];
    if (read.length === 0) break;
    entries.push(...read);
    at += read.length;
  }
  return entries;
}

const CONSENSUS: readonly PlantedBug[] = [
  {
    name: 'old-term-commit',
    bug: 'a leader commits an entry from an earlier term because a quorum stored it',
    focus: {
      mischief: ['crashes', 'ambushes', 'splits'],
      settings: {
        voters: 3,
        spares: 0,
        clients: 6,
        thinkMs: 4,
        appendBytesMax: 60,
        inflightAppendsMax: 1,
        ambushRate: 0.1,
        leaderHunt: 0.9,
        mischiefEveryMs: 600,
        links: { loss: 0, duplication: 0, delayMs: 20, straggling: 0 },
        disk: { syncMs: 1, laggardFactor: 1, stalling: 0, stallMs: 0 },
      },
    },
    seedsMax: 300,
    plant(_replica, raft) {
      const matches = raft.log.matches.bind(raft.log);
      raft.log.matches = (index: LogIndex, term: Term) =>
        raft.role === 'leader' ? index <= raft.log.lastIndex : matches(index, term);
    },
  },
  {
    name: 'vote-not-persisted',
    bug: 'a vote is granted but not persisted across a restart',
    focus: {
      mischief: ['crashes', 'duels'],
      settings: {
        voters: 3,
        spares: 0,
        mischiefEveryMs: 400,
        leaderHunt: 0.2,
        links: { loss: 0, duplication: 0, delayMs: 12, straggling: 0 },
        disk: { syncMs: 1, laggardFactor: 1, stalling: 0, stallMs: 0 },
      },
    },
    plant(replica) {
      alterReady(replica, (ready) => {
        const { hardState } = ready;
        return hardState === null ? ready : { ...ready, hardState: { ...hardState, vote: null } };
      });
    },
  },
  {
    name: 'no-durability-wait',
    bug: 'responses are sent before the state that they acknowledge is durable',
    focus: {
      mischief: ['crashes', 'blackouts'],
      settings: {
        voters: 3,
        spares: 0,
        thinkMs: 2,
        mischiefEveryMs: 300,
        disk: { syncMs: 30, laggardFactor: 1, stalling: 0, stallMs: 100 },
        links: { loss: 0, duplication: 0, delayMs: 1, straggling: 0 },
      },
    },
    levels: ['core', 'whole'],
    plant(replica) {
      alterReady(replica, (ready) => ({
        ...ready,
        messages: [...ready.messages, ...ready.messagesAfterPersist],
        messagesAfterPersist: [],
      }));
    },
  },
  {
    name: 'leader-counts-unsynced',
    bug: 'a leader counts itself before its own write is durable',
    focus: {
      mischief: ['crashes', 'slowDisks', 'ambushes', 'oneWay'],
      settings: { voters: 3, spares: 0, ambushRate: 0.1, leaderHunt: 0.9, mischiefEveryMs: 150 },
    },
    plant(replica, raft) {
      const propose = replica.propose.bind(replica);
      replica.propose = (datas) => {
        const result = propose(datas);
        const self = raft.leadership?.self ?? null;
        if (self !== null) self.match = raft.log.lastIndex;
        return result;
      };
    },
  },
  {
    name: 'no-truncation',
    bug: 'conflicting entries are overwritten, but the entries after them are kept',
    focus: {
      mischief: ['splits', 'ambushes', 'deadLeaderSignals'],
      settings: { leaderHunt: 0.9, mischiefEveryMs: 300 },
    },
    seedsMax: 300,
    plant(_replica, raft) {
      const append = raft.log.append.bind(raft.log);
      raft.log.append = (entries: readonly Entry[]) => {
        const last = entries[entries.length - 1];
        const kept = last === undefined ? [] : readAll(raft, last.index + 1);
        append(entries);
        append(kept);
      };
    },
  },
  {
    name: 'no-election-restriction',
    bug: 'a vote is granted to a candidate whose log is not up to date',
    levels: ['core', 'whole'],
    plant(_replica, raft) {
      raft.log.isUpToDate = () => true;
    },
  },
  {
    name: 'no-consistency-check',
    bug: 'a follower appends entries without checking the preceding entry',
    levels: ['core', 'whole'],
    plant(_replica, raft) {
      const matches = raft.log.matches.bind(raft.log);
      raft.log.matches = (index: LogIndex, term: Term) =>
        matches(index, term) || (raft.role === 'follower' && index === raft.log.lastIndex);
    },
  },
  {
    name: 'commit-beyond-match',
    bug: 'followers are sent a commit index beyond their match index',
    levels: ['core', 'whole'],
    plant(replica, raft) {
      const tell = (message: Message): Message =>
        message.kind === 'heartbeat' || message.kind === 'commit'
          ? { ...message, commit: raft.log.commitIndex }
          : message;
      alterReady(replica, (ready) => ({ ...ready, messages: ready.messages.map(tell) }));
    },
  },
];

const SERVICE: readonly PlantedBug[] = [
  {
    name: 'read-without-quorum',
    bug: 'a leader serves reads without confirming its leadership with a quorum',
    focus: {
      mischief: ['splits', 'deadLeaderSignals'],
      // Busy clients soon wait for a write to the deposed leader. Slow ones still read from it later.
      settings: { leaderHunt: 0.9, clients: 32, thinkMs: 400, keys: 1 },
    },
    levels: ['core', 'whole'],
    plant(replica, raft) {
      const readIndex = replica.readIndex.bind(replica);
      replica.readIndex = (context) => {
        if (raft.leadership === null) readIndex(context);
        else queueReadIndexResult(raft, context, raft.log.commitIndex);
      };
    },
  },
  {
    name: 'applied-twice',
    bug: 'some entries are applied a second time after a restart',
    levels: ['core', 'whole'],
    plant(_replica, raft) {
      const { log } = raft;
      const again = asLogIndex(Math.max(log.firstIndex() - 1, log.appliedIndex - 3));
      log.appliedIndex = again;
      log.handedIndex = again;
    },
  },
  {
    name: 'deduplication-not-in-snapshot',
    bug: 'snapshots omit the deduplication table',
    levels: ['core', 'whole'],
    machine: { deduplicationNotInSnapshot: true },
  },
];

const MEMBERSHIP: readonly PlantedBug[] = [
  {
    name: 'no-joint-configuration',
    bug: 'several voters change in one step, without a majority of the outgoing voters',
    plant(_replica, raft) {
      const known = new Map<unknown, ConfState>();
      const strip = (original: unknown): ConfState => {
        const conf = original as ConfState;
        const stripped = known.get(conf) ?? { ...conf, votersOutgoing: [], learnersNext: [] };
        known.set(conf, stripped);
        return stripped;
      };
      overrideGetter(raft.confs, 'latest', strip);
      overrideGetter(raft.confs, 'applied', strip);
    },
  },
  {
    name: 'changes-in-parallel',
    bug: 'a membership change is accepted while another one is uncommitted',
    focus: {
      mischief: ['splits', 'membership', 'crashes'],
      settings: { voters: 3, spares: 2, leaderHunt: 0.7, mischiefEveryMs: 150 },
    },
    plant(_replica, raft) {
      overrideGetter(raft.confs, 'latestIndex', () => 0);
    },
  },
  {
    name: 'snapshot-without-membership',
    bug: 'a snapshot is installed without its membership',
    focus: {
      mischief: ['splits', 'membership', 'crashes'],
      settings: { voters: 3, spares: 2, snapshotEntries: 30 },
    },
    plant(_replica, raft) {
      raft.confs.reset = () => undefined;
    },
  },
];

/** Wraps a file system so that file syncs do nothing. */
function withoutSyncs(disk: FileSystem): FileSystem {
  const open = (path: string, mode: 'create' | 'write' | 'read'): DiskFile =>
    Object.assign(disk.open(path, mode), {
      sync: () => Promise.resolve(),
      syncBlocking: () => undefined,
    });
  return Object.assign(Object.create(disk) as FileSystem, { open });
}

const DISK_BUG_SETTINGS = { voters: 3, spares: 0, thinkMs: 4, mischiefEveryMs: 200 };

const STORAGE: readonly PlantedBug[] = [
  {
    name: 'log-not-synced',
    bug: 'writes to the log are not synced',
    focus: {
      mischief: ['crashes', 'blackouts'],
      settings: {
        voters: 3,
        spares: 0,
        thinkMs: 2,
        clients: 8,
        mischiefEveryMs: 300,
        disk: { syncMs: 12, laggardFactor: 20, stalling: 0, stallMs: 100 },
        links: { loss: 0, duplication: 0, delayMs: 1, straggling: 0 },
        snapshotEntries: 1_000_000,
      },
    },
    levels: ['whole'],
    fileSystem: withoutSyncs,
  },
  {
    name: 'names-are-disks',
    bug: 'a node with an empty disk votes under its old name',
    focus: { mischief: ['lostDisks', 'crashes', 'splits'], settings: DISK_BUG_SETTINGS },
    levels: ['whole'],
    trustsNames: true,
  },
  {
    name: 'deaf-to-marks',
    bug: 'a node whose disk was rolled back ignores the durability marks that reveal the loss',
    focus: { mischief: ['disksPutBack', 'crashes', 'splits'], settings: DISK_BUG_SETTINGS },
    levels: ['whole'],
    seedsMax: 200,
    spoil: (log) => {
      log.hasLost = () => false;
    },
  },
];

const MEMBER_BUG_SETTINGS = {
  voters: 3,
  spares: 2,
  clients: 2,
  thinkMs: 64,
  mischiefEveryMs: 600,
  ordersEveryMs: 80,
  links: { loss: 0, duplication: 0, delayMs: 2, straggling: 0 },
  disk: { syncMs: 1, laggardFactor: 1, stalling: 0, stallMs: 0 },
};

const MEMBERS: readonly PlantedBug[] = [
  {
    name: 'hasty-admission',
    bug: 'an empty disk is admitted under a node name while the old disk is still a member',
    focus: { mischief: [], settings: { ...MEMBER_BUG_SETTINGS, ordersEveryMs: 300 } },
    levels: ['members'],
    admitsHastily: true,
  },
  {
    name: 'newcomers-vote',
    bug: 'a joining node votes before it has caught up',
    focus: { mischief: ['splits'], settings: { ...MEMBER_BUG_SETTINGS, faultsMs: 15_000 } },
    levels: ['members'],
    newcomersVote: true,
  },
  {
    name: 'rushed-changes',
    bug: 'nodes become voters before they have caught up, while the up-to-date voters leave',
    focus: { mischief: ['crashes', 'splits'], settings: MEMBER_BUG_SETTINGS },
    levels: ['members'],
    rushes: true,
  },
];

const RETENTION_BUG_FOCUS: SimulationPlanOverrides = {
  mischief: [],
  settings: {
    voters: 3,
    spares: 0,
    thinkMs: 32,
    snapshotEntries: 30,
    faultsMs: 3_000,
    links: { loss: 0, duplication: 0, delayMs: 1, straggling: 0 },
    disk: { syncMs: 1, laggardFactor: 1, stalling: 0, stallMs: 0 },
    retention: {
      changesMembers: false,
      archive: 'keep',
      retainEveryMs: 150,
      periods: 3,
      trimIntervalMs: 50,
      powerFailureRate: 0.2,
    },
  },
};

const RETENTION: readonly PlantedBug[] = [
  {
    name: 'prune-before-base',
    bug: 'older snapshots and archived entries are removed before the base is durable',
    focus: RETENTION_BUG_FOCUS,
    levels: ['retention'],
    seedsMax: 30,
    spoilStores({ snapshots, archive }, horizon) {
      const write = snapshots.write.bind(snapshots);
      const removeBefore = snapshots.removeBefore.bind(snapshots);
      const removeThrough = archive?.removeThrough.bind(archive);
      snapshots.write = async (partition, meta, chunks) => {
        if (
          meta.index <= horizon() &&
          meta.index < (snapshots.latest(partition)?.meta.index ?? 0)
        ) {
          await removeBefore(partition, meta.index);
          await removeThrough?.(partition, meta.index);
        }
        return write(partition, meta, chunks);
      };
    },
  },
  {
    name: 'base-not-synced',
    bug: 'history is removed although the file of the base was not synced',
    focus: RETENTION_BUG_FOCUS,
    levels: ['retention'],
    seedsMax: 5,
    snapshotFileSystem: withoutSyncs,
  },
  {
    name: 'purge-only-compacts',
    bug: 'entries up to the horizon are compacted but stay in the segment files',
    focus: RETENTION_BUG_FOCUS,
    levels: ['retention'],
    seedsMax: 5,
    spoilStores({ log }) {
      log.purge = async (partition, through) =>
        log.compact(partition, log.partition(partition).snapshot(), through);
    },
  },
];

const PLACEMENT_BUG_PLAN = {
  nodes: 5,
  moveEveryMs: 100,
  changesMembers: false,
  trims: false,
  staleViewRate: 0,
  powerFailureRate: 0,
};

const PLACEMENT_BUG_SETTINGS = {
  ...MEMBER_BUG_SETTINGS,
  snapshotEntries: 30,
  placement: PLACEMENT_BUG_PLAN,
};

const PLACEMENT: readonly PlantedBug[] = [
  {
    name: 'returning-founder',
    bug: 'a replica that returns after its deletion votes as a founder',
    focus: { mischief: ['splits'], settings: PLACEMENT_BUG_SETTINGS },
    levels: ['placement'],
    seedsMax: 30,
    spoil(log) {
      // A deleted replica is created again with a record of damage, which keeps it from voting.
      const create = log.create.bind(log);
      const damageOf = log.damageOf.bind(log);
      let hasReturned = false;
      log.create = (partition, beginning, damage) => {
        hasReturned = log.tombstones().length > 0 && damage === null;
        create(partition, beginning, damage);
      };
      log.damageOf = (partition) => (hasReturned ? null : damageOf(partition));
    },
  },
  {
    name: 'deleted-before-settled',
    bug: 'a replica is deleted before its move has settled',
    focus: { mischief: [], settings: PLACEMENT_BUG_SETTINGS },
    levels: ['placement'],
    seedsMax: 5,
    deletesEarly: true,
  },
  {
    name: 'stale-deletion',
    bug: 'a stale copy of the placement deletes a replica that was added again',
    focus: {
      mischief: [],
      settings: {
        ...PLACEMENT_BUG_SETTINGS,
        placement: { ...PLACEMENT_BUG_PLAN, staleViewRate: 0.3 },
      },
    },
    levels: ['placement'],
    seedsMax: 50,
    trustsStalePlacement: true,
  },
];

export const ALL_PLANTED_BUGS: readonly PlantedBug[] = [
  ...CONSENSUS,
  ...SERVICE,
  ...MEMBERSHIP,
  ...STORAGE,
  ...MEMBERS,
  ...RETENTION,
  ...PLACEMENT,
];

export function injectPlantedBug(sabotage: PlantedBug | null, replica: Replica): Replica {
  sabotage?.plant?.(replica, getInternalRaftState(replica));
  return replica;
}
