import { findLayoutError, PartitionMap, type Layout } from '@metad/contract';
import { RecordSetDigest, type StoredRecord } from '@metad/eventsourcing';
import { formatByteSize, invariant, type PartitionId } from '@metad/foundation';
import type { KindDeclaration } from '@metad/kinds';
import {
  CLAIM_KIND,
  type DynamicKindSet,
  type KindRegistry,
  whyGathered,
} from '@metad/kinds/rules';
import {
  effectiveQuotas,
  lockKeyOfRecord,
  PartitionStateMachine,
  recordsPerPartitionMax,
  type PartitionProgress,
  type SystemState,
  layoutViolation,
} from '@metad/state-machine';
import { RestoreRefused } from './restore-time.js';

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

/** The restored cluster in its former layout, with all transactions resolved. */
export interface FormerCluster {
  readonly registry: KindRegistry;
  readonly kinds: DynamicKindSet;
  readonly system: Pick<SystemState, 'quotas'>;
  readonly restoredUntil: number;
  readonly progress: readonly PartitionProgress[];
  readonly partitions: AsyncIterable<PartitionStateMachine>;
}

/**
 * Moves every record and claim unchanged into its partition of a new layout. Throws `RestoreRefused`
 * if a partition would exceed a limit, or a namespace must stay gathered.
 */
export async function redistribute(
  former: FormerCluster,
  layout: Layout,
): Promise<ReadonlyMap<PartitionId, PartitionStateMachine>> {
  const { registry, kinds, progress, restoredUntil } = former;
  const map = PartitionMap.fromLayout(layout);
  const machines = new Map<PartitionId, PartitionStateMachine>();
  for (const partition of map.partitions()) {
    const machine = new PartitionStateMachine({ partition, registry, sink: () => undefined });
    machine.beginLayout({ former: progress, kinds, restoredUntil });
    machines.set(partition, machine);
  }
  const [expected, found] = [new RecordSetDigest(), new RecordSetDigest()];
  const limits = new PartitionLimits(former.system);
  for await (const { records, kinds: own } of former.partitions) {
    expected.merge(records.digest());
    limits.allowUsageOf(records);
    for (const record of recordsAndClaimsOf(records)) {
      const partition = map.partitionOf(routingKeyOf(own.registry, record), true, record.namespace);
      const machine = machines.get(partition) as PartitionStateMachine;
      const declaration = machine.kinds.registry.kind(record.kind)?.declaration;
      if (declaration && layoutViolation(declaration, record, map) !== null)
        throw mustGather(record, declaration);
      if (machine.records.size >= recordsPerPartitionMax) throw partitionFull(partition);
      machine.adopt(record);
    }
  }
  for (const [partition, { records }] of machines) {
    limits.check(partition, records);
    found.merge(records.digest());
  }
  invariant(found.toString() === expected.toString(), 'a new layout must have the same records');
  return machines;
}

function* recordsAndClaimsOf(records: Records): Iterable<StoredRecord> {
  yield* records.records();
  yield* records.records(CLAIM_KIND.kind);
}

function routingKeyOf(registry: KindRegistry, { kind, namespace, key }: StoredRecord): string {
  const routingKey =
    kind === CLAIM_KIND.kind ? key : lockKeyOfRecord(registry, kind, namespace, key);
  invariant(routingKey !== null, 'every stored record must have a partition key');
  return routingKey;
}

const mustGather = (
  { kind, namespace }: StoredRecord,
  declaration: KindDeclaration,
): RestoreRefused =>
  new RestoreRefused(
    `the namespace ${namespace} has records of the kind ${kind}, which ${whyGathered(declaration)}: add ${namespace} to --gather, or remove that rule and make a new backup`,
  );

const partitionFull = (partition: PartitionId): RestoreRefused =>
  new RestoreRefused(
    `partition ${partition} would have more than ${recordsPerPartitionMax} records: spread a namespace, or use more partitions`,
  );

type Records = PartitionStateMachine['records'];

/** Quotas count per partition. A namespace that was over its quota may stay as far over it. */
class PartitionLimits {
  private readonly quotas: ReturnType<typeof effectiveQuotas>;
  private readonly largest = new Map<string, { records: number; bytes: number }>();

  constructor(system: FormerCluster['system']) {
    this.quotas = effectiveQuotas(system);
  }

  allowUsageOf({ shares }: Records): void {
    for (const [namespace, share] of shares) {
      const { records = 0, bytes = 0 } = this.largest.get(namespace) ?? {};
      const larger = {
        records: Math.max(records, share.records),
        bytes: Math.max(bytes, share.bytes),
      };
      this.largest.set(namespace, larger);
    }
  }

  check(partition: PartitionId, { shares }: Records): void {
    for (const [namespace, { records, bytes }] of shares) {
      const quota = this.quotas.own.get(namespace) ?? this.quotas.usual;
      const former = this.largest.get(namespace) ?? { records: 0, bytes: 0 };
      const refuse = (usage: string, limit: string, flag: string): never => {
        throw new RestoreRefused(
          `the namespace ${namespace} would have ${usage} in partition ${partition}, but its quota is ${limit}: ` +
            `raise that with metactl quota set ${namespace} ${flag} and make a new backup, or choose another layout`,
        );
      };
      if (records > Math.max(quota.records, former.records))
        refuse(`${records} records`, String(quota.records), '--records');
      if (bytes > Math.max(quota.recordBytes, former.bytes))
        refuse(formatByteSize(bytes), formatByteSize(quota.recordBytes), '--record-bytes');
    }
  }
}
