import { ERROR_CODES, MetadError } from '@metad/contract';
import type { PartitionId, PeriodicTask } from '@metad/foundation';
import {
  DatabaseWentBack,
  DeadLetterManager,
  startProjectionLagReporting,
  openLiveProjectionVersions,
  retireForeignVersions,
  ProjectionProcessor,
  RemoteLagMonitor,
  type ProjectionVersion,
  type ProjectionJobThrottle,
} from '@metad/projection';
import { applyMissedErasures } from './erasure/missed-erasures.js';
import { PositionCompacted } from '../events/event-source.js';
import { HistoryRetention } from './history/history-retention.js';
import { KindTableSynchronizer } from './kind-table-synchronizer.js';
import { ProjectionJobRunner } from './jobs/projection-job-runner.js';
import type { ProjectionSet, ProjectionEngineDependencies } from './projection-ports.js';
import type { ReadModelPools } from './read-model-connection.js';
import { isMissingSchemaObjectError } from './schema/read-model-schema.js';
import { SchemaMembership, type ClusterLogIdentity } from './schema/schema-membership.js';
import {
  tablesMatchDeclarations,
  isCompiledInProjection,
  OPERATOR_PAUSE_STOP_REASON,
  ProjectionSupervisor,
} from './projection-supervisor.js';

/**
 * Signals once that the database has changed unexpectedly and must be reopened. The signal carries
 * the reason.
 */
class ReopenSignal {
  declare: (reason: string) => void = () => undefined;
  readonly found = new Promise<string>((resolve) => (this.declare = resolve));
}

/** The background tasks that check the tables periodically. */
interface TableMonitors {
  readonly supervisor: ProjectionSupervisor;
  readonly freshness: PeriodicTask;
  readonly retention: HistoryRetention;
  readonly membership: SchemaMembership;
}

/**
 * The components that run while this node has its PostgreSQL schema open: the processor that writes
 * log entries to the tables, the projection jobs and the periodic checks.
 */
export class ProjectionRuntime {
  private constructor(
    readonly processor: ProjectionProcessor,
    readonly jobs: ProjectionJobRunner,
    readonly letters: DeadLetterManager,
    readonly kinds: KindTableSynchronizer,
    readonly remoteLag: RemoteLagMonitor,
    private readonly monitors: TableMonitors,
    private readonly loss: ReopenSignal,
  ) {}

  /** Resolves with a reason when the database has changed and the read model must be reopened. */
  get lost(): Promise<string> {
    return this.loss.found;
  }

  get membership(): SchemaMembership {
    return this.monitors.membership;
  }

  /** Returns why a projection's tables could not be built yet, or null if nothing has failed. */
  whyWaiting(projection: string): string | null {
    return this.monitors.supervisor.whyWaiting(projection);
  }

  /** Returns the error of the last automatic build of a projection's tables, or null if none. */
  buildFailure(projection: string): string | null {
    return this.monitors.supervisor.buildFailure(projection);
  }

  /** Returns the lowest checkpoint of a partition. Paused and halted projections do not count. */
  projectedIndex(partition: PartitionId): number {
    const { processor } = this;
    const running = processor.versions.filter(({ fault }) => fault === null);
    return Math.min(...running.map(({ name }) => processor.watermark(name)?.at(partition) ?? 0));
  }

  /** Tells the supervisor that another node has activated a different version of a projection. */
  switched(): void {
    this.monitors.supervisor.scheduleCheck();
  }

  lose(reason: string): void {
    this.loss.declare(reason);
  }

  /**
   * Starts all projections from their stored checkpoints. Rejects if the tables cannot be read; the
   * caller must then still close the connection pools in `open`.
   */
  static async begin(
    open: ReadModelPools,
    schema: string,
    history: ClusterLogIdentity,
    projected: () => ProjectionSet,
    ports: ProjectionEngineDependencies,
    isWithdrawn: () => boolean,
  ): Promise<ProjectionRuntime> {
    const { database } = open;
    const { source, clock, placement } = ports;
    const loss = new ReopenSignal();
    const leaderOf = (partition: PartitionId) => ports.leaderOf(partition);
    const definitions = () => projected().definitions;
    const opened = definitions().filter(isCompiledInProjection);
    let onWritersChanged = (): void => undefined;
    const membership = await SchemaMembership.join(database, schema, history, {
      node: ports.node,
      clock,
      leaderOf,
      placement,
      onLost: loss.declare,
      isWithdrawn,
      canTakeOver: () => ports.canTakeOver?.() !== false,
      onWritersChanged: () => onWritersChanged(),
      onSoleWriterRequested: () => ports.hints?.publish({ what: 'linked', partitions: [] }),
      onTrouble: (reason, error) => ports.onTrouble(reason, error),
      brings: opened.map(({ name }) => name),
    });
    const { incarnation, former = [], formerLayouts = [], forks = [] } = history;
    await retireForeignVersions(database, incarnation);
    const supervisor = new ProjectionSupervisor(ports, incarnation, database, membership);
    const shared = {
      source,
      eventBus: ports.eventBus,
      clock,
      database,
      incarnation,
      former,
      formerLayouts,
      forks,
      node: ports.node,
      leaderOf,
      ...(ports.hints && { hints: ports.hints }),
      ...(ports.erasures && { erasures: ports.erasures }),
      writes: (partition: PartitionId) => membership.writes(partition),
      partitions: () => ports.partitions(),
      committed: (partition: PartitionId) => ports.committed(partition),
      present: (partition: PartitionId, kind: string | null) => ports.present(partition, kind),
      isRemote: (partition: PartitionId) => placement?.isLocal(partition) === false,
      hasHistory: (partition: PartitionId) => placement?.hasHistory(partition) !== false,
      isUnreachable: (error: unknown) =>
        error instanceof MetadError && ERROR_CODES[error.code].retryable,
      isCompacted: (error: unknown) => error instanceof PositionCompacted,
      onTrouble: (reason: string, error: unknown) => {
        ports.onTrouble(reason, error);
        if (error instanceof DatabaseWentBack || isMissingSchemaObjectError(error))
          loss.declare(reason);
      },
    };
    const versions = await openLiveProjectionVersions(database, opened);
    await membership.publishMatch(tablesMatchDeclarations(opened, versions));
    const pause = (version: ProjectionVersion): void => {
      if (membership.isPaused(version.name)) version.fault ??= OPERATOR_PAUSE_STOP_REASON;
    };
    versions.forEach(pause);
    const processor = new ProjectionProcessor(
      {
        ...shared,
        source: placement?.localSource ?? source,
        ...(ports.onWritten && { onWritten: ports.onWritten }),
        ...(ports.wholeReads && {
          wholeReads: {
            ...ports.wholeReads,
            source,
            isUnreachable: shared.isUnreachable,
            isSoleWriter: () => membership.isSoleWriter,
            requestSoleWriter: () => membership.requestSoleWriter(),
          },
        }),
        inspect: (version, incarnations) => supervisor.inspect(version, incarnations),
      },
      versions,
    );
    onWritersChanged = () => processor.followWriters();
    const { peers, publicName, mayDeferIndexes } = ports;
    const built = {
      ...shared,
      processor,
      definitions,
      sharing: () => membership.nodes,
      applyMissedErasures: (throttle: ProjectionJobThrottle) =>
        applyMissedErasures({ ...shared, processor }, throttle),
    };
    const jobs = new ProjectionJobRunner({
      ...built,
      ...(peers && { peers }),
      ...(publicName && { publicName }),
      ...(mayDeferIndexes && { mayDeferIndexes }),
    });
    const letters = new DeadLetterManager({ ...shared, processor });
    await jobs.start();
    processor.start();
    letters.start();
    membership.start();
    const needed = () => membership.needed;
    const followed = { ...shared, projected, processor, jobs, supervisor, needed, pause };
    const kinds = new KindTableSynchronizer(followed, opened);
    supervisor.start(processor, jobs, definitions, (definition) => kinds.open(definition));
    const remoteLag = new RemoteLagMonitor({
      ...shared,
      processor,
      // A local replica that is being moved away may already receive no entries.
      partitions: () =>
        placement
          ? ports.partitions().filter((one) => !placement.isLocal(one) || placement.isMoving(one))
          : [],
    });
    const freshness = startProjectionLagReporting({ ...shared, processor, remoteLag });
    const retention = new HistoryRetention({
      ...shared,
      processor,
      jobs,
      // The sole writer gets the base of a partition that it lacks from a complete replica.
      hasHistory: (partition) => shared.isRemote(partition) || shared.hasHistory(partition),
      ...(ports.trimPoint && { trimPoint: ports.trimPoint }),
    });
    retention.start();
    const monitors = { supervisor, freshness, membership, retention };
    return new ProjectionRuntime(processor, jobs, letters, kinds, remoteLag, monitors, loss);
  }

  /**
   * Stops updating the tables once the current batch of log entries is written. Running jobs resume
   * when the projections are started again.
   */
  async stop(): Promise<void> {
    // All components must stop concurrently. The others may be waiting for an exclusive task, which
    // a processor that cannot load its checkpoints rejects only when it stops.
    const { jobs, processor, kinds, letters } = this;
    const { supervisor, freshness, membership } = this.monitors;
    const components: { stop(): Promise<void> }[] = [
      supervisor,
      freshness,
      membership,
      jobs,
      processor,
      kinds,
      letters,
    ];
    components.push(this.monitors.retention);
    await Promise.all(components.map((component) => component.stop()));
    // The supervisor's last check may have started a job in the meantime.
    await jobs.stop();
  }
}
