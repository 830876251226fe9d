import { Inject, Injectable, type OnModuleDestroy, type OnModuleInit } from '@nestjs/common';
import { PeriodicTask, type Clock } from '@metad/foundation';
import { keyIdsOfFields, secretFieldNames, type KindDeclaration } from '@metad/kinds';
import { LocalNodeInfo } from '../../common/local-node-info.js';
import { CLOCK } from '../../common/tokens.js';
import { KnownKinds } from '../../consensus/state/known-kinds.js';
import { PartitionStateMachines } from '../../consensus/state/partition-state-machines.js';
import { FieldKeyStore } from '../../secrets/field-key-store.js';
import { MetricsRegistry, type MetricDefinitions } from '../../telemetry/metrics-registry.js';

/** A scan works for `sliceMs` at a time, and then leaves the event loop alone for `gapMs`. */
const sliceMs = 3;
const gapMs = 12;
/** A slice reads at least this many records, so a short scan ends at once on a busy machine too. */
const recordsPerStep = 100;
/** The pause after a scan is this multiple of its work, so scans take about 1% of the time. */
const pauseFactor = 100;
const intervalMs = 5_000;

type Counts = ReadonlyMap<string, number>;

export const sealedValueMetrics = (unreadable: () => number): MetricDefinitions => ({
  metad_unreadable_secrets: [
    'Current values of secret fields on this node whose key its key file lacks; NaN until they are counted.',
    unreadable,
  ],
});

/**
 * Counts the current values on this node that each field key seals. A timer or a request starts a scan
 * if the counts are outdated. A request gets the previous counts unless one slice completes the scan.
 * Writes do no work for it, and kinds without secret fields are never read. The key store forgets the
 * removed keys that a scan has not met.
 */
@Injectable()
export class SealedValueMonitor implements OnModuleInit, OnModuleDestroy {
  private readonly task: PeriodicTask;
  private counts: Counts | null = null;
  /** The digests of the partitions and the node's keys when the latest scan began. */
  private scanned = { digests: '', keys: '' };
  private pausedUntil = -Infinity;
  private cancelScan: (() => void) | null = null;

  constructor(
    private readonly machines: PartitionStateMachines,
    private readonly kinds: KnownKinds,
    private readonly keyStore: FieldKeyStore,
    private readonly nodeInfo: LocalNodeInfo,
    private readonly metrics: MetricsRegistry,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {
    this.task = new PeriodicTask(clock, intervalMs, () => void this.refresh());
  }

  onModuleInit(): void {
    this.metrics.expose(sealedValueMetrics(() => this.countUnreadable()));
    this.task.start();
  }

  onModuleDestroy(): void {
    void this.task.stop();
    this.cancelScan?.();
  }

  keysInUse(): string[] | null {
    const counts = this.refresh();
    return counts && [...counts.keys()].sort();
  }

  countUnreadable(): number {
    const counts = this.refresh();
    if (counts === null) return Number.NaN;
    const inFile = new Set(this.keyStore.keys.map(({ id }) => id));
    return [...counts].reduce((sum, [id, count]) => sum + (inFile.has(id) ? 0 : count), 0);
  }

  private refresh(): Counts | null {
    const { machines, scanned } = this;
    const kinds = this.kinds.declarations.filter((kind) => secretFieldNames(kind).length > 0);
    if (kinds.length === 0) {
      this.keyStore.forget(this.keyStore.listRetired());
      return new Map();
    }
    if (this.cancelScan !== null || this.nodeInfo.state === 'starting') return this.counts;
    // A change of the keys ends the pause and voids old counts, or a key that is removed after a rotation would seem needed.
    const keys = this.keyStore.keys.map(({ id }) => id).join();
    if (keys === scanned.keys && this.clock.monotonic() < this.pausedUntil) return this.counts;
    const digests = machines
      .localPartitions()
      .map((id) => machines.user(id).digest())
      .join();
    this.scanned = { digests, keys };
    if (this.counts !== null && digests === scanned.digests) {
      this.forgetUnused(this.keyStore.listRetired(), this.counts);
      return this.counts;
    }
    if (keys !== scanned.keys) this.counts = null;
    this.runSlice(this.scan(kinds), 0);
    return this.counts;
  }

  private forgetUnused(retired: readonly string[], counts: Counts): void {
    this.keyStore.forget(retired.filter((id) => !counts.has(id)));
  }

  private runSlice(scan: Generator<void, Counts>, earlierMs: number): void {
    const { clock } = this;
    const startedAt = clock.monotonic();
    let step = scan.next();
    while (!step.done && clock.monotonic() - startedAt < sliceMs) step = scan.next();
    const workMs = earlierMs + clock.monotonic() - startedAt;
    this.cancelScan = step.done ? null : clock.after(gapMs, () => this.runSlice(scan, workMs));
    if (!step.done) return;
    this.counts = step.value;
    this.pausedUntil = clock.monotonic() + workMs * pauseFactor;
  }

  private *scan(kinds: readonly KindDeclaration[]): Generator<void, Counts> {
    const { machines } = this;
    const counts = new Map<string, number>();
    const retired = this.keyStore.listRetired();
    let records = 0;
    for (const kind of kinds) {
      const fields = secretFieldNames(kind);
      for (const partition of machines.localPartitions()) {
        if (!machines.has(partition)) continue;
        for (const { value } of machines.user(partition).records.currentRecords(kind.kind)) {
          for (const id of keyIdsOfFields(value, fields)) counts.set(id, (counts.get(id) ?? 0) + 1);
          records += 1;
          if (records % recordsPerStep === 0) yield;
        }
      }
    }
    this.forgetUnused(retired, counts);
    return counts;
  }
}
