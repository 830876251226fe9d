import { invalidField, LIMITS, type CommandReply } from '@metad/contract';
import type { Clock } from '@metad/foundation';
import type { Consensus } from '../consensus/consensus.js';
import { entryStamp } from '../consensus/entry-stamp.js';
import type { KindsUptake } from '../consensus/kinds/kinds-uptake.js';
import type { PartitionDirectory } from '../consensus/partition-directory.js';
import type { PartitionMachines } from '../consensus/partition-machines.js';
import {
  dryRunReply,
  encodeCommand,
  encodeEntry,
  toCommandReply,
  type ApplyResult,
} from '@metad/state-machine';
import type { Admission } from './admission.js';
import type { CommandExchange } from './command-exchange.js';
import type { RoutedCommand } from './command-router.js';
import { RenewalBatcher } from './renewal-batcher.js';

const dryRunBarrierMs = 2_000;
const RENEWALS = 'RenewInstances';

/** On the leader: command → log entry → result → reply. */
export class CommandProposer {
  constructor(
    private readonly consensus: Consensus,
    private readonly directory: PartitionDirectory,
    private readonly machines: PartitionMachines,
    private readonly kinds: Pick<KindsUptake, 'bring'>,
    private readonly clock: Clock,
    private readonly admission: Admission,
  ) {}

  /** Answers through `exchange`, in time. Throws what is refused before there is an entry. */
  propose(routed: RoutedCommand, exchange: CommandExchange): void {
    const { partition } = routed;
    const { incarnation } = this.directory.cluster();
    exchange.begin(routed, { incarnation, partition });
    this.checkDeadline(routed.request.deadline);
    const work = this.admission.check(routed, exchange.bytes.length);
    if (routed.request.dryRun === true) return this.dryRun(routed, exchange);
    const { trace } = exchange;
    trace?.proposed(routed.command, routed.request.commandId, partition);
    if (routed.command === RENEWALS) return this.renew(routed, work, exchange);
    // A command of a kind that is new to the partition comes after the kind.
    void this.kinds.bring(partition)?.catch(() => undefined);
    const { namespace, command, request } = routed;
    const { bytes: body, provedBy } = exchange;
    const entry = encodeCommand({ namespace, command, ...this.stamp(), body, provedBy });
    this.consensus.node.propose(partition, entry, exchange, { request, trace });
  }

  /** The same for a command that came as no request of its own: the log has the only text of it. */
  async decided(routed: RoutedCommand, provedBy: string | null): Promise<CommandReply> {
    const { namespace, command, request, partition } = routed;
    this.checkDeadline(request.deadline);
    this.admission.check(routed);
    if (request.dryRun === true) return this.decideDry(routed);
    void this.kinds.bring(partition)?.catch(() => undefined);
    const body = Buffer.from(JSON.stringify(request));
    const entry = encodeCommand({ namespace, command, ...this.stamp(), body, provedBy });
    const { incarnation } = this.directory.cluster();
    const result = await this.consensus.propose<ApplyResult>(partition, entry);
    return toCommandReply(result, { incarnation, partition });
  }

  /**
   * A deadline beyond the deduplication window could not be kept exactly once. By the clock that
   * stamps the entry: that of the node which forwarded the command may be another.
   */
  private checkDeadline(deadline: string | undefined): void {
    if (deadline === undefined) return;
    const windowMs = LIMITS.deduplicationWindowMs;
    if (Date.parse(deadline) <= this.clock.now() + windowMs) return;
    const reason = `is further away than the deduplication window (${windowMs} ms)`;
    throw invalidField('deadline', reason);
  }

  private renew(
    { namespace, partition }: RoutedCommand,
    work: number,
    exchange: CommandExchange,
  ): void {
    const body = Buffer.from(exchange.bytes).toString('utf8');
    this.renewals.renew(partition, { namespace, body, work }).then(
      (result) => exchange.applied(result),
      (error: unknown) => exchange.fail(error),
    );
  }

  private readonly renewals = new RenewalBatcher((partition, requests) => {
    const payload = {
      command: RENEWALS,
      requests: requests.map(({ namespace, body }) => ({ namespace, body })),
    };
    const entry = encodeEntry('renewals', this.stamp(), payload);
    return this.consensus.propose<readonly ApplyResult[]>(partition, entry);
  });

  private stamp() {
    return entryStamp(this.clock, this.directory.cluster().featureLevel);
  }

  /** The same decider at a linearizable point; nothing is replicated. */
  private dryRun(routed: RoutedCommand, exchange: CommandExchange): void {
    this.decideDry(routed).then(
      (reply) => exchange.reply(reply),
      (error: unknown) => exchange.fail(error),
    );
  }

  private async decideDry({ namespace, command, request, partition }: RoutedCommand) {
    await this.kinds.bring(partition);
    await this.consensus.linearize(partition, dryRunBarrierMs);
    const machine = this.machines.user(partition);
    const result = machine.dryRun(namespace, command, request, this.stamp());
    const { incarnation } = this.directory.cluster();
    return dryRunReply(result, { incarnation, partition });
  }
}
