import { Inject, Injectable } from '@nestjs/common';
import { LEVEL_OF } from '@metad/contract';
import { PeriodicTask, type Clock, type NodeName, type PartitionId } from '@metad/foundation';
import { decideKindCommand, type KindDeclarationCommand } from '@metad/state-machine';
import {
  diffDynamicKinds,
  type DynamicKind,
  type RecordBlockingKindChange,
} from '@metad/kinds/rules';
import type { Logger } from '../../common/logger.js';
import { CLOCK, LOGGER } from '../../common/tokens.js';
import { RunsInBackground, type BackgroundTask } from '../background-tasks.js';
import { ConsensusService } from '../consensus.service.js';
import { createLogEntryHeaderFields } from '../entry-stamp.js';
import { KnownKinds } from '../known-kinds.js';
import { PeerAdminClient } from '../membership/peer-admin-client.js';
import { PartitionDirectory } from '../partition-directory.js';
import { SYSTEM_PARTITION } from '../system-partition.js';
import { proposalDroppedError } from '../proposal-outcome.js';
import {
  KindRecordValidator,
  type KindRecordValidationResult,
  type KindRecordValidationRequest,
} from './kind-record-validator.js';

const roundMs = 100;
const reportedRecordsMax = 10;
const attemptsMax = 10;

/**
 * Tracks which partitions have validated their records against a proposed change to a kind. A new
 * leader of the system partition starts the validation again.
 */
interface Progress {
  readonly generation: number;
  readonly done: Set<PartitionId>;
}

/** The records that prevented a change to a kind, and the generation that recorded the rejection. */
interface BlockingRecords {
  readonly generation: number;
  readonly records: readonly RecordBlockingKindChange[];
}

/**
 * Completes proposed changes to kinds (record types). The system partition's leader asks every
 * partition's leader whether the existing records satisfy the new declaration. The change takes
 * effect if all records are valid, and is rejected as soon as an invalid record is found.
 */
@Injectable()
@RunsInBackground()
export class KindChangeCoordinator implements BackgroundTask {
  private readonly rounds: PeriodicTask;
  private readonly progress = new Map<string, Progress>();
  /**
   * The records that prevented the last change to each kind. From feature level 3 on they are kept
   * only in memory, because the log of partition 0 is never trimmed and could not be erased.
   */
  private readonly blocking = new Map<string, Promise<BlockingRecords | null>>();

  constructor(
    private readonly consensus: ConsensusService,
    private readonly kinds: KnownKinds,
    private readonly directory: PartitionDirectory,
    @Inject(KindRecordValidator) private readonly check: Pick<KindRecordValidator, 'answer'>,
    @Inject(PeerAdminClient) private readonly peers: Pick<PeerAdminClient, 'askOrNull'>,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) logger: Logger,
  ) {
    const onError = (error: unknown): void =>
      logger.warn({ err: error }, 'failed to process a pending change to a record kind; retrying');
    this.rounds = new PeriodicTask(clock, roundMs, () => this.round(), onError);
  }

  start(): void {
    this.rounds.start();
  }

  stop(): Promise<void> {
    return this.rounds.stop();
  }

  /**
   * Validates and commits a change to a kind (record type), and returns the new version number of
   * the kind declarations. Only the system partition's leader validates the change, because other
   * nodes may run binaries with different built-in kinds. Throws the validation error, or
   * NO_LEADER.
   */
  async change(command: KindDeclarationCommand): Promise<number> {
    for (let attempt = 1; ; attempt += 1) {
      const { now } = this.kinds;
      const { featureLevel } = this.directory.cluster();
      const after = decideKindCommand(now, command, featureLevel);
      if (after.generation === now.generation) return now.generation;
      const step = diffDynamicKinds(now, after);
      const stamp = createLogEntryHeaderFields(this.clock, featureLevel);
      const change = { type: 'ChangeKinds', from: now.generation, step } as const;
      if ((await this.consensus.proposeSystem(stamp, change)).accepted) return after.generation;
      // A concurrent change was committed first, so validate this change again against the new
      // state.
      if (attempt === attemptsMax) throw proposalDroppedError(SYSTEM_PARTITION, 'overloaded', null);
    }
  }

  /**
   * Returns the records that prevented the change that was rejected in `generation`, or an empty
   * list if this process did not reject that change.
   */
  async blockingRecords(
    kind: string,
    generation: number,
  ): Promise<readonly RecordBlockingKindChange[]> {
    const known = await this.blocking.get(kind);
    return known?.generation === generation ? known.records : [];
  }

  private async round(): Promise<void> {
    if (!this.consensus.serves(SYSTEM_PARTITION)) {
      this.progress.clear();
      return;
    }
    const changing = this.kinds.now.applied.filter(({ next }) => next !== undefined);
    for (const kind of changing) await this.advance(kind);
  }

  private async advance({ kind, generation }: DynamicKind): Promise<void> {
    const progress = this.progressOf(kind, generation);
    const waiting = this.directory
      .map()
      .partitions()
      .filter((one) => !progress.done.has(one));
    const led = new Map<NodeName, PartitionId[]>();
    for (const partition of waiting) {
      const leader = this.consensus.leaderOf(partition);
      if (leader !== null) led.set(leader, [...(led.get(leader) ?? []), partition]);
    }
    const answers = await Promise.all(
      [...led].map(([node, partitions]) => this.ask(node, { kind, generation, partitions })),
    );
    const records: RecordBlockingKindChange[] = [];
    let count = 0;
    for (const answer of answers) {
      if (answer === null) continue;
      for (const partition of answer.partitions) progress.done.add(partition as PartitionId);
      records.push(...answer.records);
      count += answer.count;
    }
    const isDone = waiting.every((partition) => progress.done.has(partition));
    if (count === 0 && !isDone) return;
    const reason = `${count} ${count === 1 ? 'record stands' : 'records stand'} in the way`;
    const reported = records.slice(0, reportedRecordsMax);
    const logged = this.directory.cluster().featureLevel < LEVEL_OF.retention ? reported : [];
    const refused = count === 0 ? null : { reason, records: logged, count };
    const settled = this.change({ type: 'SettleKind', kind, generation, refused });
    if (refused === null) this.blocking.delete(kind);
    else
      this.blocking.set(
        kind,
        settled.then(
          (after) => ({ generation: after, records: reported }),
          () => null,
        ),
      );
    await settled;
    this.progress.delete(kind);
  }

  /**
   * Asks a node to validate the records in the partitions that it leads against a changed kind.
   * Returns null if the node does not reply.
   */
  private ask(
    leader: NodeName,
    question: KindRecordValidationRequest,
  ): Promise<KindRecordValidationResult | null> {
    if (leader === this.consensus.node.self) return this.check.answer(question);
    return this.peers.askOrNull(leader, 'kind', 'check', question);
  }

  private progressOf(kind: string, generation: number): Progress {
    const known = this.progress.get(kind);
    if (known?.generation === generation) return known;
    const begun = { generation, done: new Set<PartitionId>() };
    this.progress.set(kind, begun);
    return begun;
  }
}
