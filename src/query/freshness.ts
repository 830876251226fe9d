import {
  formatPositions,
  indexesIn,
  invalidField,
  MetadError,
  parsePosition,
  type Position,
  type QueryReply,
} from '@metad/contract';
import type { CheckedRequest } from '@metad/contract/requests';
import type { LogIndex, PartitionId } from '@metad/foundation';
import type { ListQuery } from '@metad/kinds/queries';
import type { Checkpoints, ReadBarrier, ReadModel } from './query-ports.js';

/** What an answer from the tables must hold, and what it is measured by. */
export interface TablesDemand {
  readonly projection: string;
  readonly request: CheckedRequest;
  /** Without these indexes it is no answer. */
  readonly wanted: Checkpoints;
  /** What this node had applied before the tables were read, of the partitions it is about. */
  readonly applied: Checkpoints;
  /** How old the node's own state was by then, at most; 0 where nobody asked. */
  readonly boundMs: number;
  /** How far the tables were behind it, as far as the node knew. */
  readonly behindMs: number;
}

/** Makes a query wait until this node can answer with the consistency it asked for, or refuse. */
export class Freshness {
  constructor(
    private readonly barrier: ReadBarrier,
    private readonly waitMs: number,
  ) {}

  /** For what is read from memory: the state machine's applied index counts. */
  async memory(partition: PartitionId, request: CheckedRequest): Promise<void> {
    const { barrier, waitMs } = this;
    const index = this.positionOf(request)?.get(partition);
    if (index !== undefined) await this.reach(partition, index);
    if (request.consistency === 'linearizable') {
      await this.reach(partition, await this.confirm(partition));
    }
    if (request.consistency === 'bounded') {
      const { maxLagMs = 0 } = request;
      this.mustBeWithin(await barrier.boundMs(partition, maxLagMs, waitMs), request);
    }
  }

  /** At the leader an index is nearly always applied by the time it is confirmed. */
  private reach(partition: PartitionId, index: LogIndex): Promise<void> | undefined {
    if (this.barrier.appliedIndex(partition) >= index) return undefined;
    return this.barrier.reach(partition, index, this.waitMs);
  }

  /**
   * For what is read from SQL: rows of these partitions. Waits until the tables are probably as
   * fresh as was asked: whether they are, `judge` decides by the checkpoint that comes with the
   * rows.
   */
  async tables(
    model: ReadModel,
    projection: string,
    request: CheckedRequest,
    partitions: readonly PartitionId[],
  ): Promise<TablesDemand> {
    const { barrier, waitMs } = this;
    const wanted = await this.wantedOf(request, partitions);
    const waits = [...wanted].map(([partition, index]) =>
      model.awaitAbsorbed(projection, partition, index, waitMs),
    );
    await Promise.all(waits);
    const boundMs =
      request.consistency === 'bounded'
        ? await this.nodeBoundMs(partitions, (request.maxLagMs ?? 0) - model.lagMs(projection))
        : 0;
    const applied = new Map(partitions.map((one) => [one, barrier.appliedIndex(one)]));
    const behindMs = model.lagMs(projection);
    return { projection, request, wanted, applied, boundMs, behindMs };
  }

  /** What the reply says of an answer read `at`. Throws where that is less than was asked. */
  judge(
    model: ReadModel,
    demand: TablesDemand,
    at: Checkpoints,
  ): Pick<QueryReply, 'position' | 'lagMs'> {
    const { wanted, applied, request, projection } = demand;
    const held = (partition: PartitionId): LogIndex => at.get(partition) ?? (0 as LogIndex);
    for (const [partition, index] of wanted) {
      if (held(partition) >= index) continue;
      const hint = request.consistency === 'linearizable' ? orOlder : '';
      throw notReached(partition, index, held(partition), hint);
    }
    // Behind the node is exactly nothing, or an estimate and so at least a millisecond.
    const isLevel = [...applied].every(([partition, index]) => held(partition) >= index);
    const behindMs = isLevel ? 0 : Math.max(1, demand.behindMs, model.lagMs(projection));
    if (request.consistency === 'bounded') this.mustBeWithin(behindMs + demand.boundMs, request);
    const incarnation = this.barrier.incarnation();
    const partitions = [...applied.keys()];
    const position = formatPositions(
      incarnation,
      partitions.map((partition) => [partition, held(partition)] as const),
    );
    // The node itself may be behind its leaders.
    const nodeLagMs = Math.max(0, ...partitions.map((partition) => this.barrier.lagMs(partition)));
    return { position, lagMs: Math.round(behindMs + nodeLagMs) };
  }

  /**
   * A position among the parameters means something in the history that it is of alone, and in the
   * partition whose rows are asked for.
   */
  checkMoments(
    { moments = [] }: Pick<ListQuery, 'moments'>,
    { params }: CheckedRequest,
    partitions: readonly PartitionId[],
  ): void {
    for (const name of moments) {
      const value = params[name];
      if (typeof value !== 'string' || !value.startsWith('m1.')) continue;
      const field = `params.${name}`;
      for (const partition of this.oursOf(parsePosition(value, field), field).keys()) {
        if (partitions.includes(partition)) continue;
        throw invalidField(field, `names partition ${partition}, where the record does not lie`);
      }
    }
  }

  private async nodeBoundMs(partitions: readonly PartitionId[], enoughMs: number) {
    const bounds = partitions.map((one) => this.barrier.boundMs(one, enoughMs, this.waitMs));
    return Math.max(0, ...(await Promise.all(bounds)));
  }

  /** What the tables must hold of each of the partitions. */
  private async wantedOf(
    request: CheckedRequest,
    partitions: readonly PartitionId[],
  ): Promise<Checkpoints> {
    const given = this.positionOf(request);
    const isStrict = request.consistency === 'linearizable';
    const indexes = partitions.map(async (partition) => {
      const confirmed = isStrict ? await this.confirm(partition) : 0;
      return [partition, Math.max(confirmed, given?.get(partition) ?? 0) as LogIndex] as const;
    });
    return new Map((await Promise.all(indexes)).filter(([, index]) => index > 0));
  }

  /** The index that holds all that was acknowledged. Throws NO_LEADER naming the partition. */
  private async confirm(partition: PartitionId): Promise<LogIndex> {
    try {
      return await this.barrier.readIndex(partition, this.waitMs);
    } catch (error) {
      if (!(error instanceof MetadError)) throw error;
      const message = `partition ${partition} cannot confirm what is newest: ${error.message}`;
      throw new MetadError(error.code, `${message}${orOlder}`, error.details);
    }
  }

  private positionOf({ position }: CheckedRequest): Checkpoints | undefined {
    return position ? this.oursOf(parsePosition(position), 'position') : undefined;
  }

  private oursOf(position: Position, field: string): Checkpoints {
    const { barrier } = this;
    const history = { incarnation: barrier.incarnation(), partitions: barrier.partitions() };
    return indexesIn(history, position, field);
  }

  private mustBeWithin(lagMs: number, { maxLagMs = 0 }: CheckedRequest): void {
    if (lagMs <= maxLagMs) return;
    // Rounded up: less than a millisecond is more than none.
    const whole = Math.ceil(lagMs);
    const known = Number.isFinite(lagMs) ? `${whole} ms behind` : 'cut off from a leader';
    const message = `this node may be ${known}: more than maxLagMs ${maxLagMs}`;
    const behind = Number.isFinite(lagMs) ? { lagMs: whole } : {};
    const details = { ...behind, maxLagMs, retryAfterMs: 100 };
    throw new MetadError('POSITION_NOT_REACHED', message, details);
  }
}

/** What somebody can do who would rather have an older answer than none. */
const orOlder = '; consistency session or any gives an answer that may be older';

function notReached(
  partition: PartitionId,
  index: LogIndex,
  absorbed: LogIndex,
  hint: string,
): MetadError {
  const message = `the tables hold index ${absorbed} of partition ${partition}, not yet ${index}`;
  const details = { partition, index, absorbed, retryAfterMs: 100 };
  return new MetadError('POSITION_NOT_REACHED', `${message}${hint}`, details);
}
