import type { PartitionId, PeriodicTask } from '@metad/foundation';
import type { ProjectionProcessor, RemoteLagMonitor } from '@metad/projection';
import type { HistoryRetention } from './history/history-retention.js';
import type { ProjectionJobRunner } from './jobs/projection-job-runner.js';
import type { KindTableSynchronizer } from './kind-table-synchronizer.js';
import { ProjectionComponentFactory } from './projection-component-factory.js';
import type { ProjectionSet, ProjectionEngineDependencies } from './projection-ports.js';
import type { ProjectionSupervisor } from './projection-supervisor.js';
import type { ProjectionPools } from './projection-connection.js';
import type { SchemaMembership, ClusterLogIdentity } from './schema/schema-membership.js';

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
   * Starts all projections from their stored checkpoints. Rejects if the tables cannot be read; the
   * caller must then still close the connection pools in `open`.
   */
  static async begin(
    open: ProjectionPools,
    schema: string,
    history: ClusterLogIdentity,
    projected: () => ProjectionSet,
    ports: ProjectionEngineDependencies,
    isWithdrawn: () => boolean,
  ): Promise<ProjectionRuntime> {
    const loss = new ReopenSignal();
    const { database } = open;
    const opening = { database, schema, history, projected, isWithdrawn, onLost: loss.declare };
    const factory = await ProjectionComponentFactory.joinSchema(ports, opening);
    const versions = await factory.openLiveTables();

    const { membership } = factory;
    const supervisor = factory.createSupervisor();
    const processor = factory.createProcessor(versions, supervisor);
    const jobs = factory.createJobRunner(processor);
    // This is the last step that can reject, so no other component is left running if it does.
    await jobs.start();
    processor.start();
    membership.start();

    const kinds = factory.createKindTableSynchronizer(processor, jobs, supervisor);
    const definitions = () => projected().definitions;
    supervisor.start(processor, jobs, definitions, (definition) => kinds.open(definition));
    const remoteLag = factory.createRemoteLagMonitor(processor);
    const freshness = factory.startLagReporting(processor, remoteLag);
    const retention = factory.createHistoryRetention(processor, jobs);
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
