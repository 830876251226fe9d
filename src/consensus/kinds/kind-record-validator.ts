import { randomUUID } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Inject, Injectable } from '@nestjs/common';
import { LEVEL_OF, MetadError } from '@metad/contract';
import { asPartitionId, type Clock, type PartitionId } from '@metad/foundation';
import {
  findBlockingRecords,
  findConstraintViolations,
  findOutdatedRecords,
  findRecordsLackingDefaults,
  findUnconvertedRecords,
  parentWithRemainders,
  partsDelayingKindCheck,
  TransactionDriver,
  type PartitionStateMachine,
} from '@metad/state-machine';
import { keyFieldsOf, type CommandVerb } from '@metad/kinds';
import {
  isInFinalRewrite,
  replacesDefault,
  type KindDefinition,
  type RecordBlockingKindChange,
} from '@metad/kinds/rules';
import type { Logger } from '../../common/logger.js';
import { CLOCK, LOGGER } from '../../common/tokens.js';
import { ConsensusService } from '../consensus.service.js';
import { PartitionDirectory } from '../partition-directory.js';
import { PartitionStateMachines } from '../partition-state-machines.js';
import { KindsPropagator } from './kinds-propagator.js';

/** Number of records that are checked before yielding to the event loop. */
const recordsPerTurn = 500;
/**
 * Time limit for one request to validate records against a changed kind. After this time, the node
 * replies with the partitions that it has finished.
 */
const answerMs = 500;
const reportedRecordsMax = 10;
const commandsAtOnce = 256;
/** Pause after a rejected rewrite. Every attempt adds entries to the log. */
const rewriteRetryMs = 5_000;

/** The result of the commands for a list of records. `unfinished` means that some did not commit. */
type CommandsResult = 'applied' | 'rejected' | 'unfinished';

interface Replica {
  readonly partition: PartitionId;
  readonly machine: PartitionStateMachine;
}

export interface KindRecordValidationRequest {
  readonly kind: string;
  /**
   * The version number of the cluster's kind declarations at the time when this change was
   * proposed.
   */
  readonly generation: number;
  readonly partitions: readonly number[];
}

/**
 * The result of validating existing records against a changed kind (record type), in the partitions
 * that one node leads.
 */
export interface KindRecordValidationResult {
  /** The partitions in which all records of the kind have been validated. */
  readonly partitions: readonly number[];
  /**
   * The first few records that violate the kind's new declaration. `count` is the total number of
   * such records.
   */
  readonly records: readonly RecordBlockingKindChange[];
  readonly count: number;
}

/**
 * Validates existing records against the proposed new declaration of their kind (record type), in
 * the partitions that this node leads.
 */
@Injectable()
export class KindRecordValidator {
  /** The time at which a rejected rewrite is repeated, by partition and kind. */
  private readonly retryAt = new Map<string, number>();

  constructor(
    private readonly consensus: ConsensusService,
    private readonly machines: PartitionStateMachines,
    private readonly propagator: KindsPropagator,
    private readonly directory: PartitionDirectory,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
    private readonly transactionDriver: TransactionDriver,
  ) {}

  /**
   * Validates the records of the requested partitions against a changed kind. A partition that
   * cannot be checked now is omitted from the result, so the caller must request it again.
   */
  async answer(question: KindRecordValidationRequest): Promise<KindRecordValidationResult> {
    const endsAt = this.clock.monotonic() + answerMs;
    const partitions: number[] = [];
    const records: RecordBlockingKindChange[] = [];
    let count = 0;
    for (const partition of question.partitions.map(asPartitionId)) {
      if (!this.consensus.serves(partition) || !this.machines.has(partition)) continue;
      // The replica can be deleted during the check. Its proposals then fail, and the records of the
      // machine remain readable.
      const machine = this.machines.user(partition);
      const replica = { partition, machine };
      const kind = await this.changing(replica, question);
      if (kind === null) continue;
      const applied = machine.kinds.find(kind.kind);
      if (applied !== null && isInFinalRewrite(applied)) {
        if (await this.finishChange(replica, kind)) partitions.push(partition);
      } else if (applied?.withRecords === true) {
        const found = await collect(findConstraintViolations(machine.records, kind));
        const reason = `the kind ${kind.kind} is removed with its records`;
        await this.proposeForEach(replica, kind, found, 'delete', reason);
        // A deletion may have failed. The partition therefore counts as done only when a later
        // check finds no records of the kind.
        if (found.length === 0) partitions.push(partition);
      } else {
        const found = await collect(findBlockingRecords(machine, kind));
        const blocking = found.length > 0 ? found : await this.preserveDefaults(replica, kind);
        if (blocking === null) break;
        count += blocking.length;
        records.push(...blocking.slice(0, reportedRecordsMax - records.length));
        partitions.push(partition);
      }
      if (this.clock.monotonic() >= endsAt) break;
    }
    return { partitions, records, count };
  }

  /**
   * Waits until the partition has applied the proposed change to a kind (record type), and returns
   * the kind's definition. Returns null if the partition's records cannot be validated now, for
   * example because this node no longer leads it, or a transaction from before the change is open.
   */
  private async changing(
    { partition, machine }: Replica,
    { kind, generation }: KindRecordValidationRequest,
  ): Promise<KindDefinition | null> {
    try {
      await this.propagator.propagate(partition);
    } catch (error) {
      if (error instanceof MetadError) return null;
      throw error;
    }
    const { kinds, transactions } = machine;
    if (partsDelayingKindCheck(transactions, generation).length > 0) return null;
    return kinds.find(kind)?.generation === generation ? kinds.registry.kind(kind) : null;
  }

  /** Performs the last step of a change, and returns true once it is complete. */
  private async finishChange(replica: Replica, kind: KindDefinition): Promise<boolean> {
    const name = `${replica.partition}/${kind.kind}`;
    if (this.clock.monotonic() < (this.retryAt.get(name) ?? -Infinity)) return false;
    this.retryAt.delete(name);
    for (const rewrite of this.finalRewrites(replica, kind)) {
      const result = await rewrite;
      if (result === 'rejected') this.retryAt.set(name, this.clock.monotonic() + rewriteRetryMs);
      if (result !== 'applied') return false;
    }
    return true;
  }

  /**
   * Starts the rewrites of the last step, one at a time. A patch that names only the key drops the
   * fields that the kind no longer declares, stores all defaults and computes the managed fields. No
   * write can undo that, so the records need no second check.
   */
  private *finalRewrites(
    replica: Replica,
    kind: KindDefinition,
  ): Generator<Promise<CommandsResult>> {
    const { records, kinds } = replica.machine;
    const removal = `a field was removed from the kind ${kind.kind}`;
    yield this.rewrite(replica, kind, findConstraintViolations(records, kind), removal);
    if (this.directory.cluster().featureLevel >= LEVEL_OF.richDeclarations) {
      yield this.storeDefaults(replica, kind);
    }
    const reason = `the kind ${kind.kind} was changed`;
    yield this.rewrite(replica, kind, findUnconvertedRecords(records, kind), reason);
    for (const one of [kind, parentWithRemainders(kinds.registry, kind)]) {
      if (one !== null) yield this.rewrite(replica, one, findOutdatedRecords(records, one), reason);
    }
  }

  /**
   * If the pending change replaces a default, stores the current defaults in the records that lack
   * them. Returns the records whose rewrite was rejected, or null if the work is not finished.
   */
  private async preserveDefaults(
    replica: Replica,
    kind: KindDefinition,
  ): Promise<readonly RecordBlockingKindChange[] | null> {
    if (!kind.next || !replacesDefault(kind.declaration, kind.next.declaration)) return [];
    if ((await this.storeDefaults(replica, kind)) === 'unfinished') return null;
    return collect(findRecordsLackingDefaults(replica.machine.records, kind));
  }

  private storeDefaults(replica: Replica, kind: KindDefinition): Promise<CommandsResult> {
    const lacking = findRecordsLackingDefaults(replica.machine.records, kind);
    return this.rewrite(replica, kind, lacking, `a default of the kind ${kind.kind} was changed`);
  }

  private async rewrite(
    replica: Replica,
    kind: KindDefinition,
    scan: Iterable<RecordBlockingKindChange | null>,
    reason: string,
  ): Promise<CommandsResult> {
    return this.proposeForEach(replica, kind, await collect(scan), 'patch', reason);
  }

  /**
   * Deletes or rewrites records with the kind's ordinary commands, so that history, projections and
   * watchers see the changes. Stops at the time limit.
   */
  private async proposeForEach(
    { partition, machine }: Replica,
    { kind, declaration }: KindDefinition,
    records: readonly RecordBlockingKindChange[],
    verb: Extract<CommandVerb, 'delete' | 'patch'>,
    reason: string,
  ): Promise<CommandsResult> {
    const commands = Object.entries(declaration.commands);
    const [command = ''] = commands.find(([, one]) => one === verb) ?? [];
    const rejected: { namespace: string; id: string; rule: string }[] = [];
    const propose = async ({ namespace, id }: RecordBlockingKindChange): Promise<void> => {
      const owner = machine.lookup(kind, namespace, id)?.ownership?.owner;
      const request = {
        commandId: randomUUID(),
        data: keyFieldsOf(declaration, id) ?? {},
        ...(verb === 'delete' && owner !== undefined && { expect: { owner } }),
        meta: { reason },
      };
      const { outcome } = await this.transactionDriver.execute({
        partition,
        namespace,
        command,
        request,
      });
      // A record that was deleted since the scan needs no command.
      if (outcome.accepted || outcome.rejection.code === 'NOT_FOUND') return;
      rejected.push({ namespace, id, rule: outcome.rejection.rule });
    };
    const endsAt = this.clock.monotonic() + answerMs;
    let isCommitted = true;
    for (let at = 0; at < records.length; at += commandsAtOnce) {
      if (this.clock.monotonic() >= endsAt) return 'unfinished';
      const ends = await Promise.allSettled(records.slice(at, at + commandsAtOnce).map(propose));
      isCommitted &&= ends.every(({ status }) => status === 'fulfilled');
    }
    if (!isCommitted) return 'unfinished';
    if (rejected.length === 0) return 'applied';
    this.logger.warn(
      { partition, kind, command, records: rejected.slice(0, reportedRecordsMax) },
      'a command that a change to a kind needs was rejected; correct or delete the listed records',
    );
    return 'rejected';
  }
}

/** Collects the results of a scan over records, and yields to the event loop at intervals. */
async function collect(
  scan: Iterable<RecordBlockingKindChange | null>,
): Promise<RecordBlockingKindChange[]> {
  const found: RecordBlockingKindChange[] = [];
  let left = recordsPerTurn;
  for (const record of scan) {
    if (record !== null) found.push(record);
    left -= 1;
    if (left > 0) continue;
    await nextTurn();
    left = recordsPerTurn;
  }
  return found;
}
