import { randomBytes } from 'node:crypto';
import { logIndex, term, type LogTime, type PartitionId } from '@metad/foundation';
import {
  encodeEntry,
  FEATURE_LEVELS,
  firstReplicas,
  type SystemCommand,
  type SystemState,
} from '@metad/state-machine';
import type { KindsState } from '@metad/kinds/rules';
import type { Disks, Entry, NodeLog, SnapshotMeta, StateMachine } from '@metad/raft';
import type { PartitionStores } from '../read/stores.js';
import type { LogEnd } from './replayed-partition.js';

/** A partition applies thousands of commands a second; each may be a batch of a hundred. */
const versionsPerMsMax = 1_000;
/** By so much the clocks may be wrong that say how long the lost history was. */
const clocksOffMs = 86_400_000;

/** How a history goes on. */
interface NewIncarnation {
  readonly clusterId: string;
  readonly disks: Disks;
  readonly expected: readonly string[];
  /** The newest that any partition has taken up. */
  readonly kinds: KindsState;
  /** What the program has beside the built-in kinds. */
  readonly rules: Readonly<Record<string, string>>;
}

type IncarnationCommand = Extract<SystemCommand, { type: 'BeginIncarnation' }>;

/** What partition 0 is told. */
export function incarnationCommand(state: SystemState, after: NewIncarnation): IncarnationCommand {
  const { clusterId, disks, expected, kinds, rules } = after;
  const isNewer = kinds.generation > state.kinds.generation;
  return {
    type: 'BeginIncarnation',
    from: state.incarnation,
    incarnation: randomBytes(6).toString('hex'),
    clusterId,
    disks,
    expected,
    featureLevel: FEATURE_LEVELS.length,
    ...(isNewer && { kinds: { generation: kinds.generation, applied: kinds.applied } }),
    rules,
  };
}

/** The first entries of a new history, which may have lost all that happened from a moment on. */
export class FirstEntries {
  constructor(
    private readonly lostSince: LogTime,
    private readonly now: LogTime,
  ) {}

  ofSystem(command: SystemCommand): Uint8Array {
    return encodeEntry('system', this.stamp, command);
  }

  ofUsers(): Uint8Array {
    const lostMs = Math.max(0, this.now - this.lostSince) + clocksOffMs;
    return encodeEntry('incarnation', this.stamp, { versionsSkipped: lostMs * versionsPerMsMax });
  }

  /** No process measures time in their term. */
  private get stamp() {
    return { time: this.now, monotonic: 0, level: FEATURE_LEVELS.length };
  }
}

interface Begun {
  readonly partition: PartitionId;
  readonly end: LogEnd;
  /** Whose votes count from now on. */
  readonly disks: Disks;
  readonly to: PartitionStores;
}

/**
 * Adds the first entry of the new history to a partition, in a term of its own, and writes an image
 * behind it: whoever is given that never takes part in the old one. Returns what the log goes on
 * from.
 */
export async function beginHistory(
  machine: StateMachine,
  data: Uint8Array,
  { partition, end, disks, to }: Begun,
): Promise<SnapshotMeta> {
  const place = { index: logIndex(end.index + 1), term: term(end.term + 1) };
  const entry: Entry = { ...place, kind: 'command', data, change: null };
  await to.archive.write(partition, only([entry]));
  machine.apply(entry, undefined);
  const conf = { votersOutgoing: [], learnersNext: [], autoLeave: false };
  const meta = { ...place, conf: { ...firstReplicas({ disks }, partition), ...conf } };
  const image = machine.capture();
  await to.snapshots.write(partition, meta, image.chunks());
  image.release();
  return meta;
}

async function* only<T>(item: T): AsyncGenerator<T> {
  yield item;
}

/** Has a new log go on from there in all partitions. */
export async function beginLogs(
  log: NodeLog,
  begun: ReadonlyMap<PartitionId, SnapshotMeta>,
): Promise<void> {
  const writes = [...begun].map(([partition, meta]) => {
    log.create(partition, meta);
    const hardState = { term: meta.term, vote: null, commit: meta.index };
    return { partition, hardState, snapshot: null, entries: [] };
  });
  await log.append(writes, true);
}
