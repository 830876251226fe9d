import { SYSTEM_PARTITION } from '@metad/contract';
import { PeriodicTask, type PartitionId } from '@metad/foundation';
import {
  currentDatabaseTimeSql,
  PgDatabase,
  typeOrmRepositoryForSession,
  type SqlDatabase,
} from '@metad/projection';
import type { FormerLayout, SystemState } from '@metad/state-machine';
import { supersedes } from '@metad/raft';
import { Raw } from '@metad/projection/typeorm';
import type { ProjectionEngineDependencies, ProjectionSettings } from '../projection-ports.js';
import { AvailableWriters } from './available-writers.js';
import { chooseStandIn } from './choose-stand-in.js';
import { DatabaseDistances } from './database-distances.js';
import { ProjectionPauseEntity } from './projection-pause.entity.js';
import { newerReleaseRequiredBySchema } from './projection-schema.js';
import { SchemaNodeEntity } from './schema-node.entity.js';
import { SchemaOwnerEntity } from './schema-owner.entity.js';
import { SchemaRequirementEntity } from './schema-requirement.entity.js';

/**
 * Identifies a cluster's Raft log. Log positions and projected rows are valid only for the log that
 * they came from.
 */
export interface ClusterLogIdentity {
  readonly clusterId: string;
  readonly incarnation: string;
  /**
   * The cluster's earlier incarnation IDs. A schema that is owned by one of them is taken over
   * automatically.
   */
  readonly former?: readonly string[];
  readonly formerLayouts?: readonly FormerLayout[];
  readonly forks?: SystemState['forks'];
}

/** Names the restore before any other remedy, because the tables may be those of a lost cluster. */
export const describeTablesOfAnother = (schema: string, owner: string): string =>
  `schema ${schema} holds the tables of cluster ${owner}: if all its disks are lost, restore its ` +
  'backup with `metad restore`';

/**
 * Thrown when the PostgreSQL schema holds the tables of another cluster, which this cluster must
 * not modify.
 */
class SchemaOfAnother extends Error {
  override readonly name = 'SchemaOfAnother';

  constructor(schema: string, owner: string) {
    super(
      `${describeTablesOfAnother(schema, owner)}. Otherwise choose another DATABASE_SCHEMA, or ` +
        'replace the tables with `metactl schema adopt`',
    );
  }
}

interface RegisterPorts extends Pick<
  ProjectionEngineDependencies,
  'node' | 'clock' | 'leaderOf' | 'placement' | 'hints' | 'canTakeOver' | 'mayLead' | 'onTrouble'
> {
  /** Names of the projections that are defined in this node's code. */
  readonly brings: readonly string[];
  /**
   * Called when this node may no longer use the PostgreSQL schema, because another cluster has
   * taken it over or it requires a newer release.
   */
  onLost(reason: string): void;
  /** Returns true while this node has withdrawn from the database. See `DatabaseLinkMonitor`. */
  isWithdrawn(): boolean;
  /** Called when this node may have gained or lost partitions to write. */
  onWritersChanged(): void;
}

/**
 * Transaction options that flush the commit to disk. They are used for the schema's owner and the
 * list of paused projections, which cannot be recomputed from the Raft log.
 */
const DURABLE = { durable: true };
const refreshIntervalMs = 1_000;
/**
 * A node that has written no heartbeat for this long no longer counts as a user of the schema. Its
 * partitions are taken over earlier; see `AvailableWriters`.
 */
const HEARTBEAT_TIMEOUT = "interval '5 seconds'";
/**
 * An unavailable node has abandoned a transaction in which it has sent no statement for this long.
 * This time must pass before `HEARTBEAT_TIMEOUT`, after which its transactions are no longer examined.
 */
const silentMs = 2_000;
/** How long one node writes all partitions after the last request for that. */
const soleWriterMs = 30_000;

/**
 * Tracks which cluster owns a PostgreSQL schema, which nodes write to it, and which projections are
 * paused. Every node writes its heartbeat and reads this state once per second.
 *
 * The state determines which node should write a partition's rows. That is the partition's leader
 * if the leader is an available writer of this schema, and otherwise an available writer that
 * holds a replica. Nodes may disagree briefly. That is safe, because the compare-and-set on the
 * checkpoints admits only one writer. A writer that becomes unavailable may have locked checkpoints,
 * so the other nodes end its transactions.
 *
 * A transaction can be written whole only by a node that writes all its partitions. While any node
 * asks for that, the node to which partition 0 is assigned in this way is the *sole writer*. If that
 * node is far from the database, a near one takes its place; see `DatabaseDistances`.
 *
 * During a rolling upgrade, old and new nodes may define a table differently. The existing tables
 * are then written only by the nodes whose definitions match them, and are not rebuilt until the
 * last of those nodes has left.
 */
export class SchemaMembership {
  /** True if the tables in use match the table definitions in this node's code. */
  private fits = false;
  /**
   * For every other running node, by name, whether the tables in use match the table definitions in
   * that node's code.
   */
  private others: ReadonlyMap<string, boolean> = new Map();
  /**
   * Names of the projections that are defined in the code of other nodes. The tables of these
   * projections must not be dropped.
   */
  needed: readonly string[] = [];
  private paused: ReadonlySet<string> = new Set();
  /**
   * Incremented whenever this node pauses or resumes a projection. If the counter changes while
   * `refresh` is reading the list of paused projections, that list may be stale and is discarded.
   */
  private pauseChanges = 0;
  /** The monotonic time until which one node writes all partitions. */
  private soleWriterUntil = -Infinity;
  /** The number of this node's requests for a sole writer that no heartbeat has stored yet. */
  private unstoredRequests = 0;
  private readonly rounds: PeriodicTask;
  private readonly writers: AvailableWriters;
  private readonly distances: DatabaseDistances;

  private constructor(
    private readonly database: PgDatabase,
    private readonly history: ClusterLogIdentity,
    private readonly ports: RegisterPorts,
  ) {
    this.writers = new AvailableWriters(() => ports.clock.monotonic());
    this.distances = new DatabaseDistances(() => ports.clock.monotonic());
    this.rounds = new PeriodicTask(ports.clock, refreshIntervalMs, () => this.refreshOrReport());
  }

  /**
   * Makes this cluster the owner of the PostgreSQL schema and registers this node as one of its
   * writers. Rejects if another cluster owns the schema.
   */
  static async join(
    database: PgDatabase,
    schema: string,
    history: ClusterLogIdentity,
    ports: RegisterPorts,
  ): Promise<SchemaMembership> {
    const owner = await claimSchema(database, history);
    if (owner !== history.incarnation) throw new SchemaOfAnother(schema, owner);
    const membership = new SchemaMembership(database, history, ports);
    await membership.refresh();
    return membership;
  }

  start(): void {
    this.rounds.start();
  }

  stop(): Promise<void> {
    return this.rounds.stop();
  }

  /**
   * Tells the other nodes whether the tables in use match the table definitions in this node's
   * code.
   */
  async publishMatch(fits: boolean): Promise<void> {
    if (this.fits === fits) return;
    this.fits = fits;
    await this.refresh();
  }

  /** The sorted names of all nodes that write to this PostgreSQL schema. */
  get nodes(): readonly string[] {
    return [this.ports.node, ...this.others.keys()].sort();
  }

  /**
   * True if the live tables must not be rebuilt yet: they do not match this node's table
   * declarations, but do match those of another running node.
   */
  get isKept(): boolean {
    return !this.fits && [...this.others.values()].includes(true);
  }

  get hasSoleWriter(): boolean {
    return this.ports.clock.monotonic() < this.soleWriterUntil;
  }

  get isSoleWriter(): boolean {
    if (!this.hasSoleWriter || this.isKept) return false;
    const assigned = this.findWriter(SYSTEM_PARTITION);
    if (assigned === undefined) return this.isAssigned(SYSTEM_PARTITION);
    const nearer = this.distances.findNearerNode(
      this.distances.roundTripOf(assigned),
      this.canWrite,
    );
    return (nearer ?? assigned) === this.ports.node;
  }

  /** The node that should run jobs because it is much nearer to the database than this one, or null. */
  get nearerNode(): string | null {
    const { ports, distances } = this;
    const ms = ports.isWithdrawn() ? Infinity : distances.roundTripOf(ports.node);
    return distances.findNearerNode(ms, this.canWrite);
  }

  /** Makes one node write all partitions for `soleWriterMs`. The next heartbeat renews the request. */
  requestSoleWriter(): void {
    this.unstoredRequests += 1;
    if (!this.extendSoleWriter(soleWriterMs)) return;
    // The other nodes can read the request only after the heartbeat has stored it.
    void this.refreshOrReport().then(() =>
      this.ports.hints.publish({ what: 'linked', partitions: [] }),
    );
  }

  /** Reads the schema's state at once, because another node may have asked for a sole writer. */
  checkSoleWriter(): void {
    if (!this.hasSoleWriter) void this.refreshOrReport();
  }

  /** Whether this node should write the rows of a partition. */
  writes(partition: PartitionId): boolean {
    return this.hasSoleWriter ? this.isSoleWriter : this.isAssigned(partition);
  }

  /** Whether this node delivers a partition's events, and writes its rows if there is no sole writer. */
  isAssigned(partition: PartitionId): boolean {
    const { node, placement } = this.ports;
    if (this.isKept) return false;
    if (partition !== SYSTEM_PARTITION && !placement.isLocal(partition)) return false;
    const writer = this.findWriter(partition);
    if (writer !== undefined) return writer === node;
    // A withdrawn node keeps the partitions that nobody else can write, such as those of its own tables.
    return this.ports.leaderOf(partition) === node || this.standIns(partition).includes(node);
  }

  /** Records another node's report of whether it has withdrawn from the database. */
  noteWithdrawal(node: string, isWithdrawn: boolean): void {
    if (this.writers.noteWithdrawal(node, isWithdrawn)) this.ports.onWritersChanged();
  }

  /** Returns true if another node has a recent heartbeat in this schema, and has not withdrawn. */
  isAvailable(node: string): boolean {
    return this.writers.has(node);
  }

  /** Returns why no node can write a partition's rows, or null if some node can. */
  whyUnwritten(partition: PartitionId): string | null {
    const replicas = this.ports.placement.standIns(partition);
    if (replicas === null || this.hasSoleWriter) return null;
    const isConnected = (one: string | null): boolean =>
      one === this.ports.node || (one !== null && this.others.has(one));
    if (replicas.some(isConnected) || isConnected(this.ports.leaderOf(partition))) return null;
    return `the rows of partition ${partition} are not being written, because no node that holds the partition (${replicas.toSorted().join(', ')}) is connected to this PostgreSQL schema`;
  }

  isPaused(projection: string): boolean {
    return this.paused.has(projection);
  }

  /** Pauses a projection on all nodes that share the schema, until `resume` is called. */
  async pause(projection: string): Promise<void> {
    await this.database.transaction(async (session) => {
      const pauses = await typeOrmRepositoryForSession(session, ProjectionPauseEntity);
      await pauses.createQueryBuilder().insert().values({ projection }).orIgnore().execute();
    }, DURABLE);
    this.pauseChanges += 1;
    this.paused = new Set([...this.paused, projection]);
  }

  async resume(projection: string): Promise<void> {
    await this.database.transaction(async (session) => {
      const pauses = await typeOrmRepositoryForSession(session, ProjectionPauseEntity);
      await pauses.delete({ projection });
    }, DURABLE);
    this.pauseChanges += 1;
    this.paused = new Set([...this.paused].filter((one) => one !== projection));
  }

  private readonly canWrite = (node: string): boolean =>
    node === this.ports.node
      ? !this.ports.isWithdrawn()
      : this.others.get(node) === this.fits && this.writers.has(node);

  /** Returns a partition's leader or else its best stand-in, among the nodes that can write. */
  private findWriter(partition: PartitionId): string | undefined {
    const leader = this.ports.leaderOf(partition);
    return leader !== null && this.canWrite(leader)
      ? leader
      : chooseStandIn(this.standIns(partition).filter(this.canWrite), this.ports);
  }

  private standIns(partition: PartitionId): readonly string[] {
    if (partition === SYSTEM_PARTITION) return this.nodes;
    return this.ports.placement.standIns(partition) ?? this.nodes;
  }

  /** Returns true if there was no sole writer before. */
  private extendSoleWriter(ms: number): boolean {
    const isNew = ms > 0 && !this.hasSoleWriter;
    this.soleWriterUntil = Math.max(this.soleWriterUntil, this.ports.clock.monotonic() + ms);
    if (isNew) this.ports.onWritersChanged();
    return isNew;
  }

  private refreshOrReport(): Promise<void> {
    return this.refresh().catch((error: unknown) =>
      this.ports.onTrouble('failed to read which nodes share the PostgreSQL schema', error),
    );
  }

  /**
   * Writes this node's heartbeat, and rereads the schema's owner, the other nodes and the paused
   * projections. Uses no transaction, because holding locks on several tables could deadlock with a
   * migration.
   */
  private async refresh(): Promise<void> {
    const { ports, pauseChanges, distances } = this;
    const database = distances.timed(this.database);
    const release = await newerReleaseRequiredBySchema(
      await typeOrmRepositoryForSession(database, SchemaRequirementEntity),
    );
    if (release !== null) return ports.onLost(`the schema now needs metad ${release} or newer`);

    const owners = await typeOrmRepositoryForSession(database, SchemaOwnerEntity);
    const [owner] = await owners.find();
    if (owner?.incarnation !== this.history.incarnation) {
      const name = owner ? `cluster ${owner.incarnation}` : 'no cluster';
      return ports.onLost(`the PostgreSQL schema is now owned by ${name}`);
    }

    const nodes = await typeOrmRepositoryForSession(database, SchemaNodeEntity);
    // A withdrawn node writes no heartbeat, so that the other nodes take over.
    const isWithdrawn = ports.isWithdrawn();
    if (!isWithdrawn) {
      const requests = this.unstoredRequests;
      await nodes.upsert(
        {
          node: ports.node,
          fits: this.fits,
          projections: [...ports.brings],
          seenAt: currentDatabaseTimeSql,
          roundTripMs: distances.roundTripToPublish(
            () => ports.canTakeOver() && ports.mayLead(ports.node),
          ),
          measuredAt: currentDatabaseTimeSql,
          ...(requests > 0 && { linkedAt: currentDatabaseTimeSql }),
        },
        ['node'],
      );
      if (requests === this.unstoredRequests) this.unstoredRequests = 0;
    }
    const members = await nodes.findBy({
      seenAt: Raw((time) => `${time} > clock_timestamp() - ${HEARTBEAT_TIMEOUT}`),
    });
    const own = isWithdrawn ? undefined : members.find(({ node }) => node === ports.node);
    const others = members.filter(({ node }) => node !== ports.node);
    const wasSoleWriter = this.isSoleWriter;
    distances.update(members);
    const unavailable = this.writers.update(
      new Map(others.map(({ node, seenAt }) => [node, seenAt.getTime()])),
      own?.seenAt.getTime() ?? null,
    );
    this.others = new Map(others.map(({ node, fits }) => [node, fits]));
    this.needed = [...new Set(others.flatMap(({ projections }) => projections))];
    const now = Math.max(...members.map(({ seenAt }) => seenAt.getTime()));
    for (const { linkedAt } of members) {
      if (linkedAt) this.extendSoleWriter(soleWriterMs - Math.max(0, now - linkedAt.getTime()));
    }
    for (const node of unavailable) await this.releaseCheckpointsOf(node);
    if (unavailable.length > 0 || wasSoleWriter !== this.isSoleWriter) ports.onWritersChanged();

    const pauses = await typeOrmRepositoryForSession(database, ProjectionPauseEntity);
    const paused = (await pauses.find()).map(({ projection }) => projection);
    if (pauseChanges === this.pauseChanges) this.paused = new Set(paused);
  }

  /** Ends the transactions in which an unavailable node may have locked checkpoints. */
  private async releaseCheckpointsOf(node: string): Promise<void> {
    const { database, ports } = this;
    const subject = `the open transactions of node ${node}, which no longer writes the tables`;
    try {
      const count = await database.terminateTransactionsOf(node, 'projection_checkpoint', silentMs);
      if (count > 0) ports.onTrouble(`ended ${subject}`, null);
    } catch (error) {
      ports.onTrouble(`failed to end ${subject}`, error);
    }
  }
}

/** Makes this cluster the owner of the schema, even if another cluster owns it. */
export async function adoptSchema(
  settings: ProjectionSettings,
  history: ClusterLogIdentity,
): Promise<void> {
  const database = new PgDatabase({
    ...settings,
    connectionsMax: 1,
    applicationName: 'metad schema',
  });
  try {
    await claimSchema(database, history, true);
  } finally {
    await database.close();
  }
}

/**
 * Makes this cluster the owner of the schema if the schema has no owner, if an older incarnation
 * of this cluster owns it, or if `force` is set. Returns the incarnation ID of the resulting owner.
 */
function claimSchema(
  database: SqlDatabase,
  { clusterId: cluster, incarnation, former = [] }: ClusterLogIdentity,
  force = false,
): Promise<string> {
  return database.transaction(async (session) => {
    const owners = await typeOrmRepositoryForSession(session, SchemaOwnerEntity);
    const owner = { cluster, incarnation, since: currentDatabaseTimeSql };
    await owners.createQueryBuilder().insert().values(owner).orIgnore().execute();
    const lock = { mode: 'pessimistic_write' } as const;
    const current = await owners.findOneOrFail({ where: { single: true }, lock });
    if (force || supersedes({ incarnation, former }, current))
      await owners.update({ single: true }, owner);
    return (await owners.findOneByOrFail({ single: true })).incarnation;
  }, DURABLE);
}
