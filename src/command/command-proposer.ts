import { Inject, Injectable } from '@nestjs/common';
import { invalidFieldError, DEFAULT_API_LIMITS, type CommandReply } from '@metad/contract';
import type { Clock } from '@metad/foundation';
import {
  dryRunReply,
  encodeCommandLogEntry,
  encodeJsonLogEntry,
  toCommandReply,
  type ApplyResult,
  type LogEntryHeaderFields,
  type PartitionAndIncarnation,
} from '@metad/state-machine';
import { CLOCK } from '../common/tokens.js';
import { ConsensusService } from '../consensus/consensus.service.js';
import { createLogEntryHeaderFields } from '../consensus/entry-stamp.js';
import { KindsPropagator } from '../consensus/kinds/kinds-propagator.js';
import { PartitionDirectory } from '../consensus/partition-directory.js';
import { PartitionStateMachines } from '../consensus/partition-state-machines.js';
import { requireLocalMachine } from '../consensus/placement/local-machine.js';
import { AdmissionControl } from './admission-control.js';
import { CommandRouter, type RoutedCommand } from './command-router.js';
import type { InFlightCommand } from './in-flight-command.js';
import { DiskReserveGuard } from './disk-reserve-guard.js';
import { RejectedBytesQuota, uncountedBytes } from './rejected-bytes-quota.js';
import { RenewalBatcher } from './renewal-batcher.js';

const dryRunBarrierMs = 2_000;
const RENEWALS = 'RenewInstances';

/**
 * Checks a command against the limits and quotas, encodes it and proposes it to Raft. Runs on the
 * leader of the command's partition.
 */
@Injectable()
export class CommandProposer {
  constructor(
    private readonly consensus: ConsensusService,
    private readonly directory: PartitionDirectory,
    private readonly machines: PartitionStateMachines,
    private readonly propagator: KindsPropagator,
    @Inject(CLOCK) private readonly clock: Clock,
    private readonly admission: AdmissionControl,
    private readonly reserve: DiskReserveGuard,
    private readonly rejected: RejectedBytesQuota,
    private readonly router: CommandRouter,
  ) {}

  /**
   * Resolves with the state machine's result once the command is committed and applied on this
   * node. May throw synchronously if the command violates a limit or quota.
   */
  propose(routed: RoutedCommand, submission: InFlightCommand): Promise<ApplyResult> {
    const { length } = submission.bytes;
    const work = this.admit(routed, length);
    if (length <= uncountedBytes) return this.submit(routed, submission, work);
    return this.rejected.run(routed, length, (hasWaited) => {
      if (!hasWaited) return this.submit(routed, submission, work);
      // The kinds and the usage of the quotas may have changed during the wait.
      const current = this.router.route(routed.namespace, routed.command, routed.request);
      return this.submit(current, submission, this.admit(current, length));
    });
  }

  private submit(
    routed: RoutedCommand,
    submission: InFlightCommand,
    work: number,
  ): Promise<ApplyResult> {
    const { namespace, command, request, partition } = routed;
    const { bytes, trace } = submission;
    const remembered = this.reserve.check(routed, bytes.length);
    if (remembered !== null) return Promise.resolve(remembered);
    trace?.proposed(command, request.commandId, partition);
    if (command === RENEWALS) {
      const body = Buffer.from(bytes).toString('utf8');
      return this.renewals.renew(partition, { namespace, body, work });
    }
    // Attach the parsed request to the proposal, so that the leader need not parse the body again
    // when it applies the entry.
    return this.append(routed, bytes, submission.request.provedBy, { request, trace });
  }

  /** Executes a command that this node constructed itself instead of receiving it from a client. */
  async execute(routed: RoutedCommand, provedBy: string | null): Promise<CommandReply> {
    if (routed.request.dryRun === true) return this.dryRun(routed);
    this.admit(routed);
    const scope = this.scopeOf(routed);
    const body = Buffer.from(JSON.stringify(routed.request));
    const remembered = this.reserve.check(routed, body.length);
    return toCommandReply(remembered ?? (await this.append(routed, body, provedBy)), scope);
  }

  /**
   * Computes the result that the command would have on up-to-date (linearizable) state, without
   * writing to the Raft log.
   */
  async dryRun(routed: RoutedCommand): Promise<CommandReply> {
    const { namespace, command, request, partition } = routed;
    this.admit(routed);
    await this.propagator.propagate(partition);
    await this.consensus.linearize(partition, dryRunBarrierMs);
    const machine = requireLocalMachine(this.machines, partition);
    const result = machine.dryRun(namespace, command, request, this.stamp());
    return dryRunReply(result, this.scopeOf(routed));
  }

  /**
   * Returns the command's partition and the cluster's incarnation id (which changes when the
   * cluster is restored). The command's reply combines both with a log index to report the
   * command's log position.
   */
  scopeOf({ partition }: RoutedCommand): PartitionAndIncarnation {
    return { incarnation: this.directory.cluster().incarnation, partition };
  }

  /**
   * Checks the command's deadline, the node's resource limits and the namespace's quota, and throws
   * if a check fails. Returns the command's estimated processing cost.
   */
  private admit(routed: RoutedCommand, bodyBytes = 0): number {
    this.checkDeadline(routed.request.deadline);
    return this.admission.check(routed, bodyBytes);
  }

  private append(
    { namespace, command, partition }: RoutedCommand,
    body: Uint8Array,
    provedBy: string | null,
    attachment?: object,
  ): Promise<ApplyResult> {
    // If this partition's log lacks the newest declarations of record kinds, propose them first, so
    // that the command is applied with them.
    void this.propagator.propagate(partition)?.catch(() => undefined);
    const entry = encodeCommandLogEntry({ namespace, command, ...this.stamp(), body, provedBy });
    return this.consensus.propose(partition, entry, attachment);
  }

  /**
   * Rejects a command whose deadline is later than the end of the deduplication window (the time
   * for which command ids are remembered). A retry after that window could apply the command twice.
   * The check uses the leader's clock, which also provides the log entry's timestamp.
   */
  private checkDeadline(deadline: string | undefined): void {
    if (deadline === undefined) return;
    const windowMs = DEFAULT_API_LIMITS.deduplicationWindowMs;
    if (Date.parse(deadline) <= this.clock.now() + windowMs) return;
    const reason = `is further in the future than the deduplication window allows (${windowMs} ms)`;
    throw invalidFieldError('deadline', reason);
  }

  private readonly renewals = new RenewalBatcher((partition, requests) => {
    const payload = {
      command: RENEWALS,
      requests: requests.map(({ namespace, body }) => ({ namespace, body })),
    };
    const entry = encodeJsonLogEntry('renewals', this.stamp(), payload);
    return this.consensus.propose<readonly ApplyResult[]>(partition, entry);
  });

  private stamp(): LogEntryHeaderFields {
    return createLogEntryHeaderFields(this.clock, this.directory.cluster().featureLevel);
  }
}
