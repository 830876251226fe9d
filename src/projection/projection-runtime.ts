import { ERROR_CODES, MetadError } from '@metad/contract';
import type { PartitionId, PeriodicTask } from '@metad/foundation';
import {
  DatabaseWentBack,
  isCompiledInProjection,
  openLiveProjectionVersions,
  ProjectionProcessor,
  RemoteLagMonitor,
  retireForeignVersions,
  startProjectionLagReporting,
  type PgDatabase,
  type ProjectionVersion,
} from '@metad/projection';
import { PositionCompacted } from '@metad/reads';
import { HistoryRetention } from './history/history-retention.js';
import { ProjectionJobRunner } from './jobs/projection-job-runner.js';
import { KindTableSynchronizer } from './kind-table-synchronizer.js';
import type { ProjectionSet, ProjectionEngineDependencies } from './projection-ports.js';
import {
  OPERATOR_PAUSE_STOP_REASON,
  ProjectionSupervisor,
  tablesMatchDeclarations,
} from './projection-supervisor.js';
import { isMissingSchemaObjectError } from './schema/projection-schema.js';
import { SchemaMembership, type ClusterLogIdentity } from './schema/schema-membership.js';

/** The schema that this node is opening, and the log from which its tables are written. */
interface SchemaOpening {
  readonly database: PgDatabase;
  readonly schema: string;
  readonly history: ClusterLogIdentity;
  readonly projected: () => ProjectionSet;
  readonly isWithdrawn: () => boolean;
}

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
    readonly kinds: KindTableSynchronizer,
    readonly remoteLag: RemoteLagMonitor,
    private readonly monitors: TableMonitors,
    private readonly loss: ReopenSignal,
  ) {}

  /** Resolves with a reason when the database has changed and the projections must be reopened. */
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

  /** Says why a projection's view cannot be replaced, or returns null. */
  viewWaitOf(projection: string): string | null {
    const version = this.processor.versions.find(({ name }) => name === projection);
    return version?.wideningFailure ?? this.kinds.viewWaits.warningOf(projection);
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
   * Starts all projections from their stored checkpoints. Rejects if this node may not use the schema
   * or the tables cannot be read; the caller must then still close the database.
   */
  static async begin(
    node: ProjectionEngineDependencies,
    opening: SchemaOpening,
  ): Promise<ProjectionRuntime> {
    const { database, schema, history, projected, isWithdrawn } = opening;
    const loss = new ReopenSignal();
    // The tables of these projections are opened first. `KindTableSynchronizer` opens the others.
    const compiledIn = projected().definitions.filter(isCompiledInProjection);
    let writer: ProjectionProcessor | null = null;
    const membership = await SchemaMembership.join(database, schema, history, {
      ...node,
      brings: compiledIn.map(({ name }) => name),
      isWithdrawn,
      onLost: loss.declare,
      onWritersChanged: () => writer?.followWriters(),
    });
    const ports = addSchemaPorts(node, opening, membership, loss);

    await retireForeignVersions(database, history.incarnation);
    const versions = await openLiveProjectionVersions(database, compiledIn);
    await membership.publishMatch(tablesMatchDeclarations(compiledIn, versions));
    versions.forEach(ports.pause);

    const supervisor = new ProjectionSupervisor(node, history.incarnation, database, membership);
    const processor = createProcessor(ports, versions, membership, supervisor);
    writer = processor;
    const jobs = new ProjectionJobRunner({ ...ports, processor });
    // This is the last step that can reject, so no other component is left running if it does.
    await jobs.start();
    processor.start();
    membership.start();

    const kinds = new KindTableSynchronizer({ ...ports, processor, jobs, supervisor }, compiledIn);
    supervisor.start(processor, jobs, ports.definitions, (definition) => kinds.open(definition));
    const partitions = () => findRemotePartitions(node);
    const remoteLag = new RemoteLagMonitor({ ...ports, processor, partitions });
    const freshness = startProjectionLagReporting({ ...ports, processor, remoteLag });
    const retention = new HistoryRetention({ ...ports, processor, jobs });
    retention.start();

    const monitors = { supervisor, freshness, membership, retention };
    return new ProjectionRuntime(processor, jobs, kinds, remoteLag, monitors, loss);
  }

  /**
   * Stops updating the tables once the current batch of log entries is written. Running jobs resume
   * when the projections are started again.
   */
  async stop(): Promise<void> {
    // All components must stop concurrently. The others may be waiting for an exclusive task, which
    // a processor that cannot load its checkpoints rejects only when it stops.
    const { jobs, processor, kinds } = this;
    const { supervisor, freshness, membership } = this.monitors;
    const components: { stop(): Promise<void> }[] = [
      supervisor,
      freshness,
      membership,
      jobs,
      processor,
      kinds,
    ];
    components.push(this.monitors.retention);
    await Promise.all(components.map((component) => component.stop()));
    // The supervisor's last check may have started a job in the meantime.
    await jobs.stop();
  }
}

/** Adds what depends on the open schema to the node's services. Each component takes its part of the result. */
function addSchemaPorts(
  node: ProjectionEngineDependencies,
  { database, history, projected }: SchemaOpening,
  membership: SchemaMembership,
  loss: ReopenSignal,
) {
  const { incarnation, former = [], formerLayouts = [], forks = [] } = history;
  return {
    ...node,
    database,
    incarnation,
    former,
    formerLayouts,
    forks,
    projected,
    definitions: () => projected().definitions,
    sharing: () => membership.nodes,
    needed: () => membership.needed,
    writes: (partition: PartitionId) => membership.writes(partition),
    pause: (version: ProjectionVersion) => {
      if (membership.isPaused(version.name)) version.fault ??= OPERATOR_PAUSE_STOP_REASON;
    },
    isRemote: (partition: PartitionId) => !node.placement.isLocal(partition),
    isUnreachable: (error: unknown) =>
      error instanceof MetadError && ERROR_CODES[error.code].retryable,
    isCompacted: (error: unknown) => error instanceof PositionCompacted,
    /** Also has the database reopened if it has lost commits or schema objects. */
    onTrouble: (reason: string, error: unknown) => {
      node.onTrouble(reason, error);
      if (error instanceof DatabaseWentBack || isMissingSchemaObjectError(error))
        loss.declare(reason);
    },
  };
}

/** The processor reads this node's replicas, and those of other nodes only as the sole writer. */
function createProcessor(
  ports: ReturnType<typeof addSchemaPorts>,
  versions: readonly ProjectionVersion[],
  membership: SchemaMembership,
  supervisor: ProjectionSupervisor,
): ProjectionProcessor {
  const { placement, source, isUnreachable } = ports;
  return new ProjectionProcessor(
    {
      ...ports,
      source: placement.localSource,
      hasHistory: (partition) => placement.hasHistory(partition),
      inspect: (version, incarnations) => supervisor.inspect(version, incarnations),
      wholeReads: {
        ...ports.wholeReads,
        source,
        isUnreachable,
        isSoleWriter: () => membership.isSoleWriter,
        requestSoleWriter: () => membership.requestSoleWriter(),
      },
    },
    versions,
  );
}

/** Includes the partitions that are being moved, because their local replica may receive no more entries. */
function findRemotePartitions(node: ProjectionEngineDependencies): readonly PartitionId[] {
  const { placement } = node;
  return node.partitions().filter((one) => !placement.isLocal(one) || placement.isMoving(one));
}
