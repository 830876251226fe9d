import {
  ALL_NAMESPACES,
  formatMultiPartitionPosition,
  validateLogPosition,
  invalidFieldError,
  MetadError,
  parseLogPosition,
  type ClusterLogPosition,
  type QueryReply,
} from '@metad/contract';
import type { ValidatedQueryRequest } from '@metad/contract/requests';
import type { LogIndex, PartitionId } from '@metad/foundation';
import type { ListQuery } from '@metad/kinds/queries';
import type { ListScope } from '@metad/state-machine';
import { noLocalReplicaError } from '../consensus/replicas/replica-requests.js';
import type { PartSelector } from '../consensus/transactions/transaction-barrier.js';
import type { ChangeTest, UnwrittenChanges } from './local/unwritten-changes.js';
import {
  consistencyWaitMs,
  type ProjectionCheckpointsByPartition,
  type ReadBarrier,
  type ProjectionTables,
} from './query-ports.js';
import type { RemoteReplicaReader, RemoteTablesHead } from './remote-replica-reader.js';

type RemoteReader = Pick<RemoteReplicaReader, 'isRemote' | 'bound' | 'estimate'>;

/**
 * The consistency requirements of a query on the PostgreSQL tables, with the measurements needed to
 * check them.
 */
export interface SqlReadConsistencyRequirements {
  readonly projection: string;
  readonly request: ValidatedQueryRequest;
  /** By partition, the log index that the tables must have reached for the answer to be valid. */
  readonly wanted: ProjectionCheckpointsByPartition;
  /**
   * For some partitions, an index after `wanted` up to which no entry changes the query's result.
   * The answer is valid at that index, even if the tables have not reached it.
   */
  readonly unchangedUntil: ProjectionCheckpointsByPartition;
  /**
   * The applied index of each partition that the query covers, taken before the tables were read.
   */
  readonly applied: ProjectionCheckpointsByPartition;
  /** The progress of the partitions that this node cannot serve, as other replicas reported it. */
  readonly remote: ReadonlyMap<PartitionId, RemoteTablesHead>;
  /**
   * Upper bound on how many milliseconds this node's in-memory state lags behind the leaders. It is
   * 0 unless the query asked for bounded consistency.
   */
  readonly boundMs: number;
  /**
   * Estimate of how many milliseconds the PostgreSQL tables lagged behind this node's in-memory
   * state.
   */
  readonly behindMs: number;
}

/**
 * Makes a query wait until this node can answer it at the requested consistency level, or rejects
 * the query.
 */
export class ReadConsistencyEnforcer {
  constructor(
    private readonly barrier: ReadBarrier,
    private readonly remote: RemoteReader,
    private readonly unwritten: Pick<UnwrittenChanges, 'lowestEquivalentIndex'>,
    private readonly waitMs = consistencyWaitMs,
  ) {}

  /**
   * Waits until the partition's in-memory state machine is fresh enough for the request. A
   * linearizable request also waits for the parts of transactions that `selectParts` returns.
   */
  async waitForMemory(
    partition: PartitionId,
    request: ValidatedQueryRequest,
    selectParts: PartSelector,
  ): Promise<void> {
    const { barrier, waitMs } = this;
    const index = this.positionOf(request)?.get(partition);
    if (index !== undefined) await this.reach(partition, index);
    if (request.consistency === 'linearizable') {
      const readIndex = await explainFailure(partition, barrier.readIndex(partition, waitMs));
      const applied = this.reach(partition, readIndex);
      if (applied !== undefined) await applied;
      const resolved = barrier.waitForParts(partition, readIndex, selectParts);
      if (resolved !== undefined) await explainFailure(partition, resolved);
    }
    if (request.consistency === 'bounded') {
      const { maxLagMs = 0 } = request;
      this.mustBeWithin(await barrier.boundMs(partition, maxLagMs, waitMs), request);
    }
  }

  /** Waits until the state machines of all partitions are fresh enough for a list. */
  async waitForMemoryList(
    request: ValidatedQueryRequest,
    partitions: readonly PartitionId[],
    scope: Omit<ListScope, 'namespace'>,
  ): Promise<void> {
    for (const [partition, index] of await this.wantedOf(request, partitions, scope)) {
      const applied = this.reach(partition, index);
      if (applied !== undefined) await applied;
    }
    if (request.consistency === 'bounded')
      this.mustBeWithin(await this.nodeBoundMs(partitions, request.maxLagMs ?? 0), request);
  }

  /**
   * Waits until this node has applied the log entry at `index`. Returns no promise if the entry is
   * already applied, which is nearly always the case on the leader.
   */
  private reach(partition: PartitionId, index: LogIndex): Promise<void> | undefined {
    if (this.barrier.appliedIndex(partition) >= index) return undefined;
    return this.barrier.reach(partition, index, this.waitMs);
  }

  /**
   * Waits until the PostgreSQL tables appear to be fresh enough for a query on the given
   * partitions. The wait is no guarantee: `checkResult` checks again, using the checkpoints that
   * are read together with the rows. If `affects` is given, the query waits only for the changes
   * that pass this test. `scope` limits the open transactions for which it waits.
   */
  async waitForTables(
    tables: ProjectionTables,
    projection: string,
    request: ValidatedQueryRequest,
    partitions: readonly PartitionId[],
    affects: ChangeTest | null = null,
    scope: Omit<ListScope, 'namespace'> = {},
  ): Promise<SqlReadConsistencyRequirements> {
    const { barrier, waitMs, unwritten } = this;
    const isRemote = (partition: PartitionId): boolean => this.remote.isRemote(partition);
    const wanted = await this.wantedOf(request, partitions, scope);
    const unchangedUntil = new Map<PartitionId, LogIndex>();
    const unreached = [...wanted].filter(
      ([one, index]) => tables.writtenIndex(projection, one) < index,
    );
    const waits = unreached.map(async ([partition, index]) => {
      let needed = index;
      if (affects !== null && !isRemote(partition)) {
        const written = tables.writtenIndex(projection, partition);
        needed = await unwritten.lowestEquivalentIndex(partition, written, index, affects);
        wanted.set(partition, needed);
        unchangedUntil.set(partition, index);
      }
      await tables.awaitAbsorbed(projection, partition, needed, waitMs);
    });
    await Promise.all(waits);
    const local = partitions.filter((one) => !isRemote(one));
    const enoughMs =
      request.consistency === 'bounded' ? (request.maxLagMs ?? 0) - tables.lagMs(projection) : null;
    const [boundMs, remote] = await Promise.all([
      enoughMs === null ? 0 : this.nodeBoundMs(local, enoughMs),
      this.remoteHeads(tables, projection, request, partitions.filter(isRemote), wanted, enoughMs),
    ]);
    // The applied index of a replica that has just left this node would hide the lag of the tables.
    const left = local.find(isRemote);
    if (left !== undefined) throw noLocalReplicaError(left);
    const applied = new Map(
      partitions.map((one) => [one, remote.get(one)?.index ?? barrier.appliedIndex(one)]),
    );
    const behindMs = local.length === 0 ? 0 : tables.lagMs(projection);
    return { projection, request, wanted, unchangedUntil, applied, remote, boundMs, behindMs };
  }

  /**
   * Determines how far the partitions that this node cannot serve have advanced. For a bounded
   * query, waits until the tables have reached an index that is at most `enoughMs` old, and adds
   * that index to `wanted`.
   */
  private async remoteHeads(
    tables: ProjectionTables,
    projection: string,
    request: ValidatedQueryRequest,
    partitions: readonly PartitionId[],
    wanted: Map<PartitionId, LogIndex>,
    enoughMs: number | null,
  ): Promise<ReadonlyMap<PartitionId, RemoteTablesHead>> {
    const { remote } = this;
    if (partitions.length === 0) return new Map();
    if (enoughMs === null && request.consistency !== 'linearizable') {
      return remote.estimate(partitions, projection);
    }
    const heads = partitions.map(async (partition) => {
      const given = wanted.get(partition) ?? (0 as LogIndex);
      const head =
        enoughMs === null ? { index: given, lagMs: 0 } : await remote.bound(partition, enoughMs);
      if (enoughMs !== null) this.mustBeWithin(head.lagMs, request);
      if (head.index > given) {
        wanted.set(partition, head.index);
        await tables.awaitAbsorbed(projection, partition, head.index, this.waitMs);
      }
      // `checkResult` rejects the query if the tables have not reached a wanted index.
      return [partition, { ...head, tablesLagMs: () => 0 }] as const;
    });
    return new Map(await Promise.all(heads));
  }

  /**
   * Checks that rows read from PostgreSQL are as fresh as the query requested, and throws
   * POSITION_NOT_REACHED otherwise. `at` is the last projected log index of each partition. Returns
   * the log position and lag to report in the reply.
   */
  checkResult(
    tables: ProjectionTables,
    demand: SqlReadConsistencyRequirements,
    at: ProjectionCheckpointsByPartition,
  ): Pick<QueryReply, 'position' | 'lagMs'> {
    const { wanted, unchangedUntil, applied, remote, request, projection } = demand;
    const stored = (partition: PartitionId): LogIndex => at.get(partition) ?? (0 as LogIndex);
    for (const [partition, index] of wanted) {
      if (stored(partition) >= index) continue;
      const hint = request.consistency === 'linearizable' ? staleReadHint : '';
      throw notReached(partition, index, stored(partition), hint);
    }
    const held = (partition: PartitionId): LogIndex =>
      Math.max(stored(partition), unchangedUntil.get(partition) ?? 0) as LogIndex;
    // The lag is exactly 0 if the tables have caught up with the node. Otherwise it is an estimate
    // of at least 1 ms.
    const local = [...applied].filter(([partition]) => !remote.has(partition));
    const isLevel = local.every(([partition, index]) => held(partition) >= index);
    const behindMs = isLevel ? 0 : Math.max(1, demand.behindMs, tables.lagMs(projection));
    if (request.consistency === 'bounded') this.mustBeWithin(behindMs + demand.boundMs, request);
    const incarnation = this.barrier.incarnation();
    const partitions = [...applied.keys()];
    const position = formatMultiPartitionPosition(
      incarnation,
      partitions.map((partition) => [partition, held(partition)] as const),
    );
    // The total lag is that of the tables behind this node, plus that of this node behind the
    // partition leaders.
    const nodeLagMs = Math.max(0, ...local.map(([partition]) => this.barrier.lagMs(partition)));
    const remoteLags = [...remote].map(
      ([partition, head]) =>
        head.lagMs + (held(partition) >= head.index ? 0 : Math.max(1, head.tablesLagMs())),
    );
    return { position, lagMs: Math.round(Math.max(behindMs + nodeLagMs, ...remoteLags)) };
  }

  /**
   * Validates the log positions in a query's parameters. Each must include a partition that the
   * query reads, and to the cluster's current incarnation (the id that changes when the cluster is
   * restored).
   */
  checkMoments(
    { moments = [] }: Pick<ListQuery, 'moments'>,
    { params }: ValidatedQueryRequest,
    partitions: readonly PartitionId[],
  ): void {
    for (const name of moments) {
      const value = params[name];
      if (typeof value !== 'string' || !value.startsWith('m1.')) continue;
      const field = `params.${name}`;
      const indexes = this.oursOf(parseLogPosition(value, field), field);
      if (partitions.some((partition) => indexes.has(partition))) continue;
      throw invalidFieldError(
        field,
        `is a log position in partition ${[...indexes.keys()].join(', ')}, but the queried record is in another partition`,
      );
    }
  }

  private async nodeBoundMs(partitions: readonly PartitionId[], enoughMs: number) {
    const bounds = partitions.map((one) => this.barrier.boundMs(one, enoughMs, this.waitMs));
    return Math.max(0, ...(await Promise.all(bounds)));
  }

  /**
   * Returns, for each partition, the log index that the tables or the state machine must have reached
   * before they can answer the query.
   */
  private async wantedOf(
    request: ValidatedQueryRequest,
    partitions: readonly PartitionId[],
    scope: Omit<ListScope, 'namespace'>,
  ): Promise<Map<PartitionId, LogIndex>> {
    const given = this.positionOf(request);
    const isStrict = request.consistency === 'linearizable';
    const namespace = request.namespace === ALL_NAMESPACES ? null : request.namespace;
    const confirm = (partition: PartitionId): Promise<LogIndex> =>
      explainFailure(
        partition,
        this.barrier.listIndex(partition, { ...scope, namespace }, this.waitMs),
      );
    const confirmed = isStrict ? await Promise.all(partitions.map(confirm)) : [];
    const wanted = new Map<PartitionId, LogIndex>();
    partitions.forEach((partition, at) => {
      const index = Math.max(confirmed[at] ?? 0, given?.get(partition) ?? 0);
      if (index > 0) wanted.set(partition, index as LogIndex);
    });
    return wanted;
  }

  private positionOf({
    position,
  }: ValidatedQueryRequest): ProjectionCheckpointsByPartition | undefined {
    return position ? this.oursOf(parseLogPosition(position), 'position') : undefined;
  }

  private oursOf(position: ClusterLogPosition, field: string): ProjectionCheckpointsByPartition {
    const { barrier } = this;
    const history = { incarnation: barrier.incarnation(), partitions: barrier.partitions() };
    return validateLogPosition(history, position, field);
  }

  private mustBeWithin(lagMs: number, { maxLagMs = 0 }: ValidatedQueryRequest): void {
    if (lagMs <= maxLagMs) return;
    // Round up, so that a lag below one millisecond is not reported as zero.
    const whole = Math.ceil(lagMs);
    const known = Number.isFinite(lagMs) ? `${whole} ms behind` : 'cut off from a leader';
    const message = `this node may be ${known}, so its data could be older than maxLagMs (${maxLagMs}) allows`;
    const behind = Number.isFinite(lagMs) ? { lagMs: whole } : {};
    const details = { ...behind, maxLagMs, retryAfterMs: 100 };
    throw new MetadError('POSITION_NOT_REACHED', message, details);
  }
}

/** A hint in error messages for callers that would accept a stale answer. */
const staleReadHint =
  '; set consistency to "session" or "any" to accept an answer that may be stale';

/** Adds the cause and a remedy to the error of one step of a linearizable read. */
async function explainFailure<Result>(
  partition: PartitionId,
  step: Promise<Result>,
): Promise<Result> {
  try {
    return await step;
  } catch (error) {
    if (!(error instanceof MetadError)) throw error;
    const message =
      error.code === 'POSITION_NOT_REACHED'
        ? error.message
        : `partition ${partition} cannot serve a linearizable read, because no leader confirmed which writes are committed: ${error.message}`;
    throw new MetadError(error.code, `${message}${staleReadHint}`, error.details);
  }
}

function notReached(
  partition: PartitionId,
  index: LogIndex,
  absorbed: LogIndex,
  hint: string,
): MetadError {
  const message = `the tables have reached index ${absorbed} of partition ${partition}, but the query needs index ${index}`;
  const details = { partition, index, absorbed, retryAfterMs: 100 };
  return new MetadError('POSITION_NOT_REACHED', `${message}${hint}`, details);
}
