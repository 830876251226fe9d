import { PeriodicTask, type Clock, type PartitionId } from '@metad/foundation';
import {
  currentDatabaseTimeSql,
  PgDatabase,
  repositoryOf,
  type SqlDatabase,
} from '@metad/projection';
import { In } from 'typeorm/find-options/operator/In.js';
import { Not } from 'typeorm/find-options/operator/Not.js';
import { Raw } from 'typeorm/find-options/operator/Raw.js';
import type { ProjectionSettings } from '../projection-ports.js';
import { ProjectionPauseEntity } from './projection-pause.entity.js';
import { newerReleaseRequiredBySchema } from './read-model-schema.js';
import { SchemaNodeEntity } from './schema-node.entity.js';
import { SchemaOwnerEntity } from './schema-owner.entity.js';
import { SchemaRequirementEntity } from './schema-requirement.entity.js';

/** Identifies a cluster's log. Positions and rows are valid only for the log they came from. */
export interface ClusterLogIdentity {
  readonly clusterId: string;
  readonly incarnation: string;
  /**
   * The cluster's earlier incarnation IDs. A schema that is owned by one of them is taken over
   * automatically.
   */
  readonly former?: readonly string[];
}

/**
 * Thrown when the PostgreSQL schema holds the tables of another cluster, which this cluster must
 * not modify.
 */
class SchemaOfAnother extends Error {
  override readonly name = 'SchemaOfAnother';

  constructor(schema: string, owner: string) {
    super(
      `schema ${schema} holds the tables of cluster ${owner}: ` +
        'take it over with `metactl schema adopt`, or choose another DATABASE_SCHEMA',
    );
  }
}

interface RegisterPorts {
  readonly node: string;
  readonly clock: Clock;
  leaderOf(partition: PartitionId): string | null;
  /** The projections that are compiled into this node. */
  readonly brings: readonly string[];
  onTrouble(reason: string, error: unknown): void;
  /** Called when the schema has passed to another cluster or requires a newer release. */
  onLost(reason: string): void;
}

/**
 * Transaction options that flush the commit to disk. They are used for the schema's owner and the
 * list of paused projections, which cannot be recomputed from the Raft log.
 */
const DURABLE = { durable: true };
const refreshIntervalMs = 1_000;
/**
 * If a node has written no heartbeat for this long, the other nodes take over writing the rows of
 * its partitions.
 */
const HEARTBEAT_TIMEOUT = "interval '5 seconds'";

/**
 * Tracks which cluster owns a schema, which nodes write to it, and which projections are paused.
 * Every node writes its heartbeat and reads this state once per second.
 *
 * The state determines which node should write a partition's rows: its leader if the leader uses
 * this schema, and otherwise the first node by name. Nodes may disagree briefly. That is safe,
 * because the compare-and-set on the checkpoints admits only one writer.
 *
 * During a rolling upgrade, nodes that declare a table differently share the schema. The tables
 * stay unchanged, and are written by the nodes that match them, until the last such node has left.
 */
export class SchemaMembership {
  /** Whether this node's declarations match the live tables. */
  private fits = false;
  /** For every other live node, by name, whether its declarations match the live tables. */
  private others: ReadonlyMap<string, boolean> = new Map();
  /** The projections that are compiled into other nodes. Their tables must not be dropped. */
  needed: readonly string[] = [];
  private paused: ReadonlySet<string> = new Set();
  /**
   * Incremented whenever this node pauses or resumes a projection. If the counter changes while
   * `refresh` is reading the list of paused projections, that list may be stale and is discarded.
   */
  private pauseChanges = 0;
  private readonly rounds: PeriodicTask;

  private constructor(
    private readonly database: SqlDatabase,
    private readonly history: ClusterLogIdentity,
    private readonly ports: RegisterPorts,
  ) {
    const onTrouble = (error: unknown): void =>
      ports.onTrouble('failed to read which nodes share the schema', error);
    this.rounds = new PeriodicTask(ports.clock, refreshIntervalMs, () => this.refresh(), onTrouble);
  }

  /** Claims the schema and registers this node. Rejects if another cluster owns the schema. */
  static async join(
    database: SqlDatabase,
    schema: string,
    history: ClusterLogIdentity,
    ports: RegisterPorts,
  ): Promise<SchemaMembership> {
    const owner = await claimSchema(database, history);
    if (owner !== history.incarnation) throw new SchemaOfAnother(schema, owner);
    const register = new SchemaMembership(database, history, ports);
    await register.refresh();
    return register;
  }

  start(): void {
    this.rounds.start();
  }

  stop(): Promise<void> {
    return this.rounds.stop();
  }

  /** Publishes whether this node's declarations match the live tables. */
  async publishMatch(fits: boolean): Promise<void> {
    if (this.fits === fits) return;
    this.fits = fits;
    await this.refresh();
  }

  /** All nodes that write this schema, sorted. */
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

  /** Whether this node should write the rows of a partition. */
  writes(partition: PartitionId): boolean {
    if (this.isKept) return false;
    const { node } = this.ports;
    const leader = this.ports.leaderOf(partition);
    if (leader === node) return true;
    const writers = this.nodes.filter((one) => one === node || this.others.get(one) === this.fits);
    return writers[0] === node && (leader === null || !writers.includes(leader));
  }

  isPaused(projection: string): boolean {
    return this.paused.has(projection);
  }

  /** Pauses a projection on all nodes that share the schema, until `resume` is called. */
  async pause(projection: string): Promise<void> {
    await this.database.transaction(async (session) => {
      const pauses = await repositoryOf(session, ProjectionPauseEntity);
      await pauses.createQueryBuilder().insert().values({ projection }).orIgnore().execute();
    }, DURABLE);
    this.pauseChanges += 1;
    this.paused = new Set([...this.paused, projection]);
  }

  async resume(projection: string): Promise<void> {
    await this.database.transaction(async (session) => {
      const pauses = await repositoryOf(session, ProjectionPauseEntity);
      await pauses.delete({ projection });
    }, DURABLE);
    this.pauseChanges += 1;
    this.paused = new Set([...this.paused].filter((one) => one !== projection));
  }

  /**
   * Writes this node's heartbeat, and rereads the schema's owner, the other nodes and the paused
   * projections. Uses no transaction, because holding locks on several tables could deadlock with a
   * migration.
   */
  private async refresh(): Promise<void> {
    const { database, ports, pauseChanges } = this;
    const release = await newerReleaseRequiredBySchema(
      await repositoryOf(database, SchemaRequirementEntity),
    );
    if (release !== null) return ports.onLost(`the schema now needs metad ${release} or newer`);

    const owners = await repositoryOf(database, SchemaOwnerEntity);
    const [owner] = await owners.find();
    if (owner?.incarnation !== this.history.incarnation) {
      const name = owner ? `cluster ${owner.incarnation}` : 'no cluster';
      return ports.onLost(`the schema now belongs to ${name}`);
    }

    const nodes = await repositoryOf(database, SchemaNodeEntity);
    await nodes.upsert(
      {
        node: ports.node,
        fits: this.fits,
        projections: [...ports.brings],
        seenAt: currentDatabaseTimeSql,
      },
      ['node'],
    );
    const others = await nodes.findBy({
      node: Not(ports.node),
      seenAt: Raw((time) => `${time} > clock_timestamp() - ${HEARTBEAT_TIMEOUT}`),
    });
    this.others = new Map(others.map(({ node, fits }) => [node, fits]));
    this.needed = [...new Set(others.flatMap(({ projections }) => projections))];

    const pauses = await repositoryOf(database, ProjectionPauseEntity);
    const paused = (await pauses.find()).map(({ projection }) => projection);
    if (pauseChanges === this.pauseChanges) this.paused = new Set(paused);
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
 * Makes this cluster the owner of the schema if the schema has no owner, if an earlier incarnation
 * of this cluster owns it, or if `force` is set. Returns the incarnation ID of the resulting owner.
 */
function claimSchema(
  database: SqlDatabase,
  { clusterId: cluster, incarnation, former = [] }: ClusterLogIdentity,
  force = false,
): Promise<string> {
  return database.transaction(async (session) => {
    const owners = await repositoryOf(session, SchemaOwnerEntity);
    const owner = { cluster, incarnation, since: currentDatabaseTimeSql };
    await owners.createQueryBuilder().insert().values(owner).orIgnore().execute();
    await owners.update(force ? { single: true } : { incarnation: In(former) }, owner);
    return (await owners.findOneByOrFail({ single: true })).incarnation;
  }, DURABLE);
}
