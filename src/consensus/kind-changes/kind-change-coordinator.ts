import { Inject, Injectable } from '@nestjs/common';
import { SYSTEM_PARTITION, type KindChangeProgress } from '@metad/contract';
import {
  asPartitionId,
  PeriodicTask,
  type Clock,
  type NodeName,
  type PartitionId,
} from '@metad/foundation';
import {
  decideKindCommand,
  declaredBucketsOf,
  kindChangeStepOf,
  isClusterPaused,
  requireUnpaused,
  type KindDeclarationCommand,
} from '@metad/state-machine';
import {
  diffAppliedKinds,
  type AppliedKind,
  type RecordBlockingKindChange,
  type RejectedKindDeclarationChange,
} from '@metad/kinds/rules';
import type { Logger } from '../../common/logger.js';
import { CLOCK, LOGGER } from '../../common/tokens.js';
import { RunsInBackground, type BackgroundTask } from '../background-tasks.js';
import { ConsensusService } from '../consensus.service.js';
import { createLogEntryHeaderFields } from '../entry-stamp.js';
import { KnownKinds } from '../state/known-kinds.js';
import { PeerAdminClient } from '../../transport/nats/peer-admin-client.js';
import { PartitionDirectory } from '../state/partition-directory.js';
import { proposalDroppedError } from '../proposal-outcome.js';
import { requireBucketsToFit } from './bucket-dependencies.js';
import { ClusterHeadroom } from '../internal-writes/cluster-headroom.js';
import {
  KindChangeJobRunner,
  type KindCheckReply,
  type KindCheckRequest,
} from './kind-change-job-runner.js';
import { KindChangeTally } from './kind-change-tally.js';
import { arePendingTablesReady } from './pending-tables.js';

const roundMs = 100;
const attemptsMax = 10;

/** The records that prevented a change to a kind, and the generation that recorded the rejection. */
interface BlockingRecords {
  readonly generation: number;
  readonly records: readonly RecordBlockingKindChange[];
}

/**
 * Completes pending changes to kinds. The system partition's leader polls the jobs of all partitions,
 * and settles a step when they have finished. A new leader polls the same jobs again.
 *
 * While the jobs check the existing records, every write must fit both the old and the new
 * declaration. A change therefore needs no pause in writes, but it needs a leader in every
 * partition.
 */
@Injectable()
@RunsInBackground()
export class KindChangeCoordinator implements BackgroundTask {
  private readonly rounds: PeriodicTask;
  private readonly tallies = new Map<string, KindChangeTally>();
  /**
   * The records that prevented the last change to each kind. They are kept only in memory,
   * because the log of partition 0 is never trimmed and could not be erased.
   */
  private readonly blocking = new Map<string, Promise<BlockingRecords | null>>();
  /** The warnings of the last change to each kind that this process has accepted. */
  private readonly warnings = new Map<string, readonly string[]>();

  constructor(
    private readonly consensus: ConsensusService,
    private readonly kinds: KnownKinds,
    private readonly directory: PartitionDirectory,
    @Inject(KindChangeJobRunner) private readonly check: Pick<KindChangeJobRunner, 'answer'>,
    @Inject(PeerAdminClient) private readonly peers: Pick<PeerAdminClient, 'askOrNull'>,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
    @Inject(ClusterHeadroom) private readonly headroom: Pick<ClusterHeadroom, 'findExcess'>,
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
      requireUnpaused(this.directory.cluster());
      const { revision, items: buckets } = declaredBucketsOf(this.directory.cluster());
      if (command.type !== 'SettleKind') {
        requireBucketsToFit(buckets, now, after);
        this.warnings.delete('kind' in command ? command.kind : String(command.written['kind']));
      }
      const step = diffAppliedKinds(now, after);
      const stamp = createLogEntryHeaderFields(this.clock, featureLevel);
      const change = {
        type: 'ChangeKinds',
        from: now.generation,
        step,
        ...(revision > 0 && { bucketsRevision: revision }),
      } as const;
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

  warningsOf(kind: string): readonly string[] {
    return this.warnings.get(kind) ?? [];
  }

  /** Returns null unless this node coordinates the step that began in `generation`. */
  progressOf(kind: string, generation: number): KindChangeProgress | null {
    const pending = this.kinds.now.find(kind);
    if (pending?.next === undefined || pending.generation !== generation) return null;
    if (!this.consensus.serves(SYSTEM_PARTITION)) return null;
    const { progress } = this.tallyOf(pending);
    if (!isClusterPaused(this.directory.cluster())) return progress;
    return { ...progress, paused: "an operator has paused the cluster's writes" };
  }

  private async round(): Promise<void> {
    // A change that an earlier release left pending waits until `LevelFloor` has raised the level.
    const coordinates = this.consensus.serves(SYSTEM_PARTITION) && this.directory.known;
    const changing = coordinates
      ? this.kinds.now.applied.filter(({ next }) => next !== undefined)
      : [];
    if (changing.length === 0) this.tallies.clear();
    else if (isClusterPaused(this.directory.cluster())) return;
    await Promise.all(changing.map((pending) => this.poll(pending)));
    for (const pending of changing) await this.settle(pending);
  }

  private async poll(pending: AppliedKind): Promise<void> {
    const { kind, generation } = pending;
    const tally = this.tallyOf(pending);
    const led = new Map<NodeName, PartitionId[]>();
    for (const partition of tally.progress.awaitedPartitions.map(asPartitionId)) {
      const leader = this.consensus.leaderOf(partition);
      if (leader !== null) led.set(leader, [...(led.get(leader) ?? []), partition]);
    }
    const answers = await Promise.all(
      [...led].map(([node, partitions]) => this.ask(node, { kind, generation, partitions })),
    );
    for (const answer of answers) if (answer !== null) tally.add(answer);
  }

  private async settle(pending: AppliedKind): Promise<void> {
    const { kind, generation } = pending;
    const tally = this.tallyOf(pending);
    const excess = tally.rejection === null ? await this.findExcess(tally) : null;
    if (excess === null && !tally.isDecided) return;
    const rejection = tally.rejection ?? excess;
    if (rejection === null && (await this.awaitsTables(pending))) return;
    if (isClusterPaused(this.directory.cluster())) return;
    const { warnings } = tally;
    if (rejection === null && warnings.length > 0) {
      this.warnings.set(kind, warnings);
      this.logger.warn({ kind, warnings }, 'a change to a kind exceeds a quota');
    }
    const refused = rejection && { ...rejection, records: [] };
    // A rejected change may have a last step, after which its records must still be known.
    const records = rejection?.records ?? (await this.blockingRecords(kind, generation));
    const settled = this.change({ type: 'SettleKind', kind, generation, refused });
    if (records.length === 0) this.blocking.delete(kind);
    else
      this.blocking.set(
        kind,
        settled.then(
          (after) => ({ generation: after, records }),
          () => ({ generation, records }),
        ),
      );
    await settled;
  }

  /**
   * Rejects a change as soon as its check shows that a node has no room for it. A check that runs
   * out of memory or disk space is rejected too, instead of being paused, because all writes must
   * fit both declarations until it ends. Such a rejection names no record, so its `count` is 0.
   */
  private async findExcess(tally: KindChangeTally): Promise<RejectedKindDeclarationChange | null> {
    const { progress, growths } = tally;
    if (progress.step !== 'check') return null;
    const partitionCount = this.directory.map().partitions().length;
    const excess =
      growths.size > 0 ? await this.headroom.findExcess(growths, partitionCount) : null;
    const reason = excess ?? progress.paused;
    return reason === undefined ? null : { reason, records: [], count: 0 };
  }

  /** A table stops at the first rewritten record unless it has the columns of the computed fields. */
  private async awaitsTables(pending: AppliedKind): Promise<boolean> {
    const { kind, generation } = pending;
    const fields = this.kinds.now.registry.kind(kind)?.next?.declaration.fields ?? {};
    const computes = Object.values(fields).some(({ from }) => from !== undefined);
    if (!computes || kindChangeStepOf(pending) !== 'check') return false;
    return !(await arePendingTablesReady(this.peers, this.directory.members(), {
      kind,
      generation,
    }));
  }

  /**
   * Asks a node to validate the records in the partitions that it leads against a changed kind.
   * Returns null if the node does not reply.
   */
  private ask(leader: NodeName, question: KindCheckRequest): Promise<KindCheckReply | null> {
    if (leader === this.consensus.node.self) return this.check.answer(question);
    return this.peers.askOrNull(leader, 'kind', 'check', question);
  }

  private tallyOf(pending: AppliedKind): KindChangeTally {
    const { kind, generation } = pending;
    const known = this.tallies.get(kind);
    if (known?.generation === generation) return known;
    const partitions = this.directory.map().partitions();
    const tally = new KindChangeTally(
      generation,
      kindChangeStepOf(pending),
      partitions,
      this.clock,
    );
    this.tallies.set(kind, tally);
    return tally;
  }
}
