/**
 * Rewrites the logs of a restored cluster as if it had always had another layout. A record's whole
 * history thus stays in one partition, and no reader of the logs needs to know of the change.
 * If the history is dropped, the horizon of each former partition is its end.
 */
import {
  findLayoutError,
  OTHER_NAMESPACES,
  type Layout,
  type TranscriptBounds,
} from '@metad/contract';
import { recordHash, RecordSetDigest, type StoredRecord } from '@metad/eventsourcing';
import { asLogIndex, asLogTime, asRaftTerm, invariant } from '@metad/foundation';
import type { KindDeclaration } from '@metad/kinds';
import {
  CLAIM_KIND,
  type AppliedKindSet,
  type KindRegistry,
  whyGathered,
} from '@metad/kinds/rules';
import type { LogEntryArchive } from '@metad/raft';
import {
  layoutViolation,
  type PartitionStateMachine,
  type SystemState,
} from '@metad/state-machine';
import type { LogAndSnapshotStores } from '../../read/stores.js';
import { RestoreRefused } from '../restore-time.js';
import { FormerHistory, type FormerPartition } from './former-history.js';
import { requireRetained } from './history-checks.js';
import { mergeHistories } from './merge-histories.js';
import { PartitionLimits } from './partition-limits.js';
import { TranscriptWriter, type NewLayout, type UserLog } from './transcript-writer.js';

/** The parts of a layout that an operator asks for. The others stay as they are in the backup. */
export interface LayoutChange {
  readonly partitions?: number;
  /** Null to spread all namespaces. */
  readonly gathered?: NonNullable<Layout['gathered']> | null;
  /** True to transcribe the history into the new logs. */
  readonly keepsHistory?: boolean;
}

/** Returns the layout after a change. Throws `RestoreRefused` if no cluster can have it. */
export function resolveLayout(former: Layout, change: LayoutChange): Layout {
  const { partitions = former.partitions, gathered = former.gathered } = change;
  const layout = { partitions, ...(gathered && { gathered }) };
  const reason = findLayoutError(layout);
  if (reason !== null) throw new RestoreRefused(`${reason}: correct --gather or --partitions`);
  return layout;
}

/** Returns a warning for each namespace that a change names, and that may be a typing mistake. */
export const describeEmptyNamespaces = (
  { gathered }: LayoutChange,
  withRecords: ReadonlySet<string>,
): string[] =>
  Object.keys(gathered ?? {})
    .filter((name) => name !== OTHER_NAMESPACES && !withRecords.has(name))
    .map((name) => `--gather names the namespace ${name}, which has no records`);

/** The restored cluster in its former layout. */
export interface FormerCluster {
  /** The kinds that are compiled into the binary. */
  readonly registry: KindRegistry;
  readonly kinds: AppliedKindSet;
  readonly system: Pick<SystemState, 'quotas' | 'retention'>;
  readonly restoredUntil: number;
  readonly partitions: readonly FormerPartition[];
  readonly stores: LogAndSnapshotStores;
}

interface TranscriptionOptions {
  readonly keepsHistory: boolean;
  /** An empty archive, which the caller deletes afterwards. */
  readonly scratch: LogEntryArchive;
  /** Each former entry adds two to `total`, because it is first replayed and then transcribed. */
  readonly onProgress?: ((done: number, total: number) => void) | undefined;
}

interface Transcription {
  /** The logs of the new layout, which lack only the restore's marker. */
  readonly logs: readonly UserLog[];
  readonly bounds: TranscriptBounds;
}

/** Throws `RestoreRefused` if a partition would exceed a limit, or a namespace must stay gathered. */
export async function transcribe(
  former: FormerCluster,
  layout: NewLayout,
  { keepsHistory, scratch, onProgress }: TranscriptionOptions,
): Promise<Transcription> {
  const { registry, kinds, system, restoredUntil } = former;
  const partitions = keepsHistory ? former.partitions : former.partitions.map(withoutHistory);
  const highest = (valueOf: (partition: FormerPartition) => number): number =>
    Math.max(...partitions.map(valueOf));
  const horizon = {
    index: asLogIndex(highest((one) => one.horizon.index)),
    at: highest((one) => one.horizon.at),
  };
  const term = asRaftTerm(highest((one) => one.term));
  const { level, time: now } = layout.stamp;
  const writer = new TranscriptWriter(layout, { horizon, term, level, kinds }, registry);
  const histories = partitions.map((one) => new FormerHistory(one, registry, scratch));
  const countProgress = createProgressCounter(partitions, onProgress);

  const [expected, found] = [new RecordSetDigest(), new RecordSetDigest()];
  const limits = new PartitionLimits(system);
  for (const history of histories) {
    const { base, records } = await history.replay(former.stores, countProgress);
    for (const record of base) writer.addBaseRecord(record);
    limits.allowUsageOf(records);
    for (const record of withoutIndexes(records)) {
      const declaration = writer.registry.kind(record.kind)?.declaration;
      if (declaration && layoutViolation(declaration, record, layout.map) !== null)
        throw mustGather(record, declaration);
      expected.add(recordHash(record));
    }
  }

  await writer.begin(asLogTime(Math.min(now, ...histories.map((one) => one.earliestTime))));
  for await (const entry of mergeHistories(histories, countProgress))
    await writer.addChanges(entry);
  for (const history of histories)
    for await (const records of history.claimsAndLeases()) await writer.addClaimsAndLeases(records);
  const [version, age] = [highest((one) => one.version), highest((one) => one.age)];
  await writer.end({ version, age, restoredUntil });

  const { logs } = writer;
  const lastIndex = Math.max(...logs.map(({ next }) => next.index));
  if (keepsHistory) requireRetained(lastIndex - horizon.index, system.retention);
  for (const { partition, machine } of logs) {
    limits.check(partition, machine.records);
    for (const record of withoutIndexes(machine.records)) found.add(recordHash(record));
  }
  invariant(found.toString() === expected.toString(), 'a new layout must have the same records');
  const ends = logs.map(({ partition, next }) => writer.historyEnds.get(partition) ?? next.index);
  const changeIndexes = [0, ...histories.map(({ changeIndex }) => changeIndex)];
  return { logs, bounds: { changeIndexes, historyIndexes: [0, ...ends] } };
}

const withoutHistory = (partition: FormerPartition): FormerPartition => ({
  ...partition,
  horizon: { index: partition.index, at: partition.latestTime },
});

function createProgressCounter(
  partitions: readonly FormerPartition[],
  onProgress: TranscriptionOptions['onProgress'],
): (steps: number) => void {
  const total = partitions.reduce(
    (sum, { index, horizon }) => sum + 2 * (index - horizon.index),
    0,
  );
  let done = 0;
  return (steps) => {
    if (steps > 0) onProgress?.((done += steps), total);
  };
}

/** Yields all records and claims without their log indexes, which alone differ between layouts. */
function* withoutIndexes(records: PartitionStateMachine['records']): Iterable<StoredRecord> {
  for (const kind of [null, CLAIM_KIND.kind])
    for (const record of records.records(kind)) yield { ...record, index: asLogIndex(0) };
}

const mustGather = (
  { kind, namespace }: StoredRecord,
  declaration: KindDeclaration,
): RestoreRefused =>
  new RestoreRefused(
    `the namespace ${namespace} has records of the kind ${kind}, which ${whyGathered(declaration)}: add ${namespace} to --gather, or remove that rule and make a new backup`,
  );
