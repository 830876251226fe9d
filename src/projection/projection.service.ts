import { MetadError } from '@metad/contract';
import { delay, type PartitionId } from '@metad/foundation';
import {
  backOffDelay,
  type DeadLetters,
  describeFailure,
  type ProjectionVersion,
  type SqlDatabase,
} from '@metad/projection';
import type { ProjectionJobs } from './jobs/projection-jobs.js';
import type { Projected, ProjectionPorts, ProjectionSettings } from './projection-ports.js';
import { FIRST_TABLE, statusOf, type ProjectionStatus } from './projection-status.js';
import { connectReadModel, type OpenReadModel } from './read-model-connection.js';
import { RunningProjections } from './running-projections.js';
import { adoptSchema, type History } from './schema/schema-register.js';
import { schemaScript } from './schema/schema-script.js';
import { ServedTables } from './served-tables.js';
import { PAUSED } from './supervisor.js';

interface WrittenSchema {
  readonly schema: string;
  readonly nodes: readonly string[];
  readonly reason?: string;
}

/** The read model while its database is open. It is replaced whenever the schema is reopened. */
export interface ReadModelSession {
  readonly database: SqlDatabase;
  readonly incarnation: string;
  /** Returns true if this node is the one that writes the partition's rows. */
  writes(partition: PartitionId): boolean;
  /** Returns the index up to which all running projections have committed their rows. */
  projectedIndex(partition: PartitionId): number;
}

/** Between two looks at whether a kind is shown. */
const lookMs = 20;

/**
 * The read model of this node: opens the database however long it is away, moves the tables along
 * the log, and runs jobs on them. Nothing here can hold up consensus or commands. When the database
 * turns out to be another one than it was (crashed, restored, its schema dropped, other tables in
 * use), all that is remembered of it is forgotten, and it is opened as at the start.
 */
export class ProjectionService {
  /** What queries read. Usable at once; refuses with RESTORING until the database is reached. */
  readonly tables = new ServedTables();
  /** Null while the database is not open. */
  session: ReadModelSession | null = null;
  private running: RunningProjections | null = null;
  private ended: Promise<void> = Promise.resolve();
  private stopRequested: () => void = () => undefined;
  private readonly stopping = new Promise<void>((resolve) => (this.stopRequested = resolve));
  private stopped = false;
  private reason = 'starting';

  constructor(
    private readonly projected: () => Projected,
    private readonly ports: ProjectionPorts,
    private readonly settings: ProjectionSettings,
  ) {}

  /** Returns at once. */
  start(): void {
    this.ended = this.run().catch((error: unknown) => this.despair(error));
  }

  /** Called whenever other kinds are to be projected. Returns at once. */
  follow(): void {
    this.running?.kinds.follow();
  }

  /**
   * Waits until this node's tables show the kinds of a generation: each has its view, what changed
   * last with all columns and indexes, and what is gone has left nothing. False after `timeoutMs`,
   * and at once when the database is away that the tables were opened in.
   */
  async shows({ generation }: Pick<Projected, 'generation'>, timeoutMs: number): Promise<boolean> {
    const { clock } = this.ports;
    const endsAt = clock.monotonic() + timeoutMs;
    while (!this.stopped) {
      const { running } = this;
      const state = running?.processor.state ?? 'starting';
      if (state !== 'starting' && state !== 'running') return false;
      if (state === 'running' && running?.kinds.shows(generation) === true) return true;
      if (clock.monotonic() >= endsAt) return false;
      await delay(clock, lookMs);
    }
    return false;
  }

  /** Finishes the batch under way; running jobs go on after the next start. */
  async stop(): Promise<void> {
    this.stopped = true;
    this.stopRequested();
    await this.ended;
  }

  /**
   * Waits until the tables hold what this node had applied at the call, or for `timeoutMs`. At once
   * for projections that do not move, and while the database is away.
   */
  async flush(timeoutMs: number): Promise<void> {
    const processor = this.running?.processor;
    if (processor?.state !== 'running') return;
    const { source } = this.ports;
    const heads = this.ports
      .partitions()
      .map((partition) => ({ partition, head: source.head(partition) }));
    const moving = processor.versions.filter((version) => version.fault === null);
    const waits = moving.flatMap(({ name }) =>
      heads.map(
        ({ partition, head }) =>
          processor.watermark(name)?.wait(partition, head, timeoutMs) ?? Promise.resolve(false),
      ),
    );
    await Promise.all(waits);
  }

  /** The contract's rows of `projection.list`. */
  list(): readonly ProjectionStatus[] {
    const processor = this.running?.processor ?? null;
    const { running, reason, ports } = this;
    const { definitions } = this.projected();
    return definitions.map(({ name }) =>
      statusOf(name, processor, ports, running ? running.whyWaiting(name) : reason),
    );
  }

  /** Jobs on this node. Throws RESTORING while the database has not been reached. */
  get jobs(): ProjectionJobs {
    return this.mustRun().jobs;
  }

  /** Changes that wait for an operator. Throws RESTORING likewise. */
  get letters(): DeadLetters {
    return this.mustRun().letters;
  }

  /**
   * Stops a projection from absorbing until `resume`, on all nodes that write this schema; the log
   * waits within its budget. Throws NOT_FOUND, RULE_VIOLATED when something else holds it back.
   */
  async pause(name: string): Promise<void> {
    const version = this.live(name);
    const { processor, register } = this.mustRun();
    await processor.exclusive(async () => {
      if (version.fault && version.fault.kind !== 'paused') {
        const message = `projection ${name} does not absorb now: ${version.fault.reason}`;
        throw new MetadError('RULE_VIOLATED', message, { rule: 'projection-live' });
      }
      await register.pause(name);
      version.fault = PAUSED;
    });
  }

  /**
   * Lets a projection go on that was paused, or that a handler's failure halted. False if it was
   * neither. Throws NOT_FOUND.
   */
  async resume(name: string): Promise<boolean> {
    const version = this.live(name);
    const { processor, register } = this.mustRun();
    return processor.exclusive(async () => {
      const kind = version.fault?.kind;
      if (kind !== 'paused' && kind !== 'handler') return false;
      await register.resume(name);
      version.fault = null;
      return true;
    });
  }

  /** Where this node's tables are, which nodes write them, and why this one does not. */
  schema(): WrittenSchema {
    const { running, reason } = this;
    const { schema } = this.settings;
    return running ? { schema, nodes: running.register.nodes } : { schema, nodes: [], reason };
  }

  /** All that the nodes make in an empty schema, for its owner to run. */
  script(role: string | null): Promise<string> {
    return schemaScript(this.projected().definitions, { schema: this.settings.schema, role });
  }

  /** Makes the schema this cluster's, whosever tables it holds: they are then built anew. */
  async adopt(): Promise<void> {
    const history = this.ports.history();
    if (history === null) throw this.unreachable();
    await adoptSchema(this.settings, history);
  }

  private live(name: string): ProjectionVersion {
    const { versions } = this.mustRun().processor;
    const found = versions.find((version) => version.name === name);
    if (found) return found;
    const known = versions.map((version) => version.name);
    throw new MetadError('NOT_FOUND', `no projection ${name.slice(0, 64)}`, { known });
  }

  private mustRun(): RunningProjections {
    if (this.running) return this.running;
    throw this.unreachable();
  }

  private unreachable(): MetadError {
    const message = `the projection database cannot be used now: ${this.reason}`;
    return new MetadError('RESTORING', message, { retryAfterMs: 1_000 });
  }

  private async run(): Promise<void> {
    const history = await this.knownHistory();
    if (history !== null) this.reason = 'the schema is being opened';
    for (let attempt = 0; history !== null && !this.stopped; attempt += 1) {
      const open = await connectReadModel(
        this.settings,
        this.ports,
        () => this.stopped,
        (reason) => (this.reason = reason),
      );
      if (!open) return;
      try {
        await this.serve(open, history);
      } catch (error) {
        this.despair(error);
        await backOffDelay(this.ports.clock, attempt);
      } finally {
        await open.database.close();
        await open.queries.close();
      }
    }
  }

  /** Until the node stops, or the database is no longer what it was. */
  private async serve(open: OpenReadModel, history: History): Promise<void> {
    const { projected, ports } = this;
    const { schema } = this.settings;
    const running = await RunningProjections.begin(open, schema, history, projected, ports);
    this.running = running;
    this.session = {
      database: open.database,
      incarnation: history.incarnation,
      writes: (partition) => running.register.writes(partition),
      projectedIndex: (partition) => running.projectedIndex(partition),
    };
    running.kinds.follow();
    this.reason = 'running';
    this.tables.open({
      queries: open.queries,
      processor: running.processor,
      incarnation: history.incarnation,
      isSettled: () => running.kinds.isSettled,
      whyAbsent: (projection) => running.whyWaiting(projection) ?? FIRST_TABLE,
      onSwitch: () => running.switched(),
      onLoss: (reason) => {
        ports.onTrouble(reason, null);
        running.lose(reason);
      },
    });
    const lost = await Promise.race([running.lost, this.stopping]);
    this.session = null;
    this.reason = lost ?? 'the node is stopping';
    this.tables.close(this.reason);
    await running.stop();
    this.running = null;
  }

  private despair(error: unknown): void {
    const reason = describeFailure(error);
    this.tables.close(reason);
    if (reason !== this.reason) this.ports.onTrouble(reason, error);
    this.reason = reason;
  }

  private async knownHistory(): Promise<History | null> {
    for (let attempt = 0; !this.stopped; attempt += 1) {
      const history = this.ports.history();
      if (history !== null) return history;
      this.reason = 'the cluster has not begun yet';
      await backOffDelay(this.ports.clock, Math.min(attempt, 2));
    }
    return null;
  }
}
