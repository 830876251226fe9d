import { Inject, Injectable, type OnModuleDestroy, type OnModuleInit } from '@nestjs/common';
import type { KindWaitReport } from '@metad/contract/node-report';
import { PeriodicTask, type Clock } from '@metad/foundation';
import { awaitableWorkOf, type AwaitedWork, type KindDeclaration } from '@metad/kinds';
import { failingRecordStatement, longestWaitsStatement, type WaitRow } from '@metad/kinds/queries';
import { CLOCK } from '../../common/tokens.js';
import { KnownKinds } from '../../consensus/state/known-kinds.js';
import { ProjectionTableReader } from '../../projection/projection-table-reader.js';
import { MetricsRegistry, type MetricDefinitions } from '../../telemetry/metrics-registry.js';

const intervalMs = 5_000;
/** A search scans tables, so the pause after it is this multiple of its duration. */
const pauseFactor = 20;
const pauseMsMax = 120_000;

interface SearchResult {
  readonly report: KindWaitReport;
  readonly waits: Partial<Record<AwaitedWork, readonly WaitRow[]>>;
}

export const waitMetrics = (reports: () => readonly KindWaitReport[]): MetricDefinitions => ({
  'metad_oldest_waiting_seconds{kind}': [
    'Longest time for which a record has awaited reconciliation, finalizers or a cascade; 0 if none waits. Absent while the SQL tables cannot be read.',
    () =>
      reports()
        .filter(({ unchecked }) => unchecked === null)
        .map(({ kind, oldest }) => [kind, (oldest?.waitedMs ?? 0) / 1_000] as const),
  ],
});

const uncheckedReport = ({ kind }: KindDeclaration, unchecked: string): KindWaitReport => ({
  kind,
  oldest: null,
  failing: null,
  unchecked,
});

/**
 * Searches the SQL tables for each kind's longest wait and for a record with an error. Kinds whose
 * records cannot wait are never read.
 *
 * The search runs every five seconds, or up to two minutes apart if it is slow, and also sets
 * `metad_oldest_waiting_seconds`. The node remembers the starts of the longest waits until it
 * restarts, so writes do not reset that metric even in a kind without history.
 */
@Injectable()
export class WaitMonitor implements OnModuleInit, OnModuleDestroy {
  private readonly task: PeriodicTask;
  private results = new Map<string, SearchResult>();
  private pausedUntil = -Infinity;

  constructor(
    private readonly kinds: KnownKinds,
    @Inject(ProjectionTableReader) private readonly tables: ProjectionTableReader | null,
    private readonly metrics: MetricsRegistry,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {
    this.task = new PeriodicTask(clock, intervalMs, () => this.searchAll());
  }

  onModuleInit(): void {
    this.metrics.expose(waitMetrics(() => this.reports()));
    if (this.tables !== null) this.task.start();
  }

  onModuleDestroy(): void {
    // A search only reads, so the shutdown does not wait for a database that may hang.
    void this.task.stop();
  }

  reports(): KindWaitReport[] {
    const reason = this.tables ? 'the first search has not finished' : 'there is no database';
    return this.kindsThatWait().map(
      (kind) => this.results.get(kind.kind)?.report ?? uncheckedReport(kind, reason),
    );
  }

  private kindsThatWait(): KindDeclaration[] {
    return this.kinds.declarations.filter((kind) => awaitableWorkOf(kind).length > 0);
  }

  private async searchAll(): Promise<void> {
    const { tables, clock } = this;
    const startedAt = clock.monotonic();
    if (tables === null || startedAt < this.pausedUntil) return;
    const results = new Map<string, SearchResult>();
    for (const kind of this.kindsThatWait())
      results.set(kind.kind, await this.search(tables, kind));
    this.results = results;
    const now = clock.monotonic();
    this.pausedUntil = now + Math.min((now - startedAt) * pauseFactor, pauseMsMax);
  }

  private async search(
    tables: ProjectionTableReader,
    kind: KindDeclaration,
  ): Promise<SearchResult> {
    const waits = { ...this.results.get(kind.kind)?.waits };
    try {
      let oldest: KindWaitReport['oldest'] = null;
      for (const awaits of awaitableWorkOf(kind)) {
        const statement = longestWaitsStatement(kind, awaits, waits[awaits] ?? []);
        const rows = (await tables.select(...statement)).rows as unknown as readonly WaitRow[];
        waits[awaits] = rows;
        if (rows[0] === undefined) continue;
        const { namespace, id, since } = rows[0];
        const waitedMs = Math.max(0, this.clock.now() - since);
        if (oldest === null || since < oldest.since)
          oldest = { namespace, id, awaits, since, waitedMs };
      }
      const found = kind.lastError && (await tables.select(...failingRecordStatement(kind)));
      const failing = (found?.rows[0] ?? null) as KindWaitReport['failing'];
      return { waits, report: { kind: kind.kind, oldest, failing, unchecked: null } };
    } catch (error) {
      return { waits, report: uncheckedReport(kind, (error as Error).message) };
    }
  }
}
