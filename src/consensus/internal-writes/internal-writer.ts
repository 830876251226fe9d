import { Inject, Injectable } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import { recordHash, type StoredRecord } from '@metad/eventsourcing';
import {
  reportedNameOf,
  SYNC_CLAIMS_COMMAND_NAME,
  TransactionDriver,
  type ApplyResult,
  type DrivenCommand,
  type TransactionPorts,
} from '@metad/state-machine';
import { NodeTransactionPorts } from '../transactions/node-transaction-ports.js';
import { ClusterHeadroom, type Shortage } from './cluster-headroom.js';

const bytesOf = (record: StoredRecord | null): number => (record ? recordHash(record).bytes : 0);

/**
 * Admits and sends the commands that the cluster writes by itself: rewrites, claims and cascades.
 *
 * These commands are not urgent, so they stop as soon as any replica lacks memory or disk space. A
 * client's command, in contrast, needs only a majority that has both. In both cases, deletions may
 * use the reserves, and a write that enlarges nothing needs no memory. Quotas do not apply to a
 * rewrite, because it cannot be cancelled.
 */
@Injectable()
export class InternalWriter {
  constructor(
    private readonly driver: TransactionDriver,
    @Inject(NodeTransactionPorts)
    private readonly ports: Pick<TransactionPorts, 'machine' | 'stamp'>,
    private readonly headroom: ClusterHeadroom,
  ) {}

  /** Throws STORAGE_FULL, without logging the command, if it must wait for memory or disk space. */
  async execute(driven: DrivenCommand): Promise<ApplyResult> {
    const shortage = this.findShortage(driven);
    if (shortage === undefined) return this.driver.execute(driven);
    const message = `the ${shortage.limit} of node ${shortage.node} is nearly full`;
    throw new MetadError('STORAGE_FULL', message, { ...shortage });
  }

  readonly dryRun: TransactionDriver['dryRun'] = (driven) => this.driver.dryRun(driven);

  readonly findMissingTargets: TransactionDriver['findMissingTargets'] = (origin, targets) =>
    this.driver.findMissingTargets(origin, targets);

  private findShortage(driven: DrivenCommand): Shortage | undefined {
    const { partition, command, request } = driven;
    const { registry } = this.ports.machine(partition).kinds;
    if (command === SYNC_CLAIMS_COMMAND_NAME) {
      const { claiming = [] } = registry.kind(request.data['kind'] as string) ?? {};
      // A claim can belong to any partition.
      return claiming.length > 0 ? this.headroom.shortagesOf(null)[0] : undefined;
    }
    const registered = registry.command(reportedNameOf(command, request.data));
    if (registered?.definition.grows !== true) return undefined;
    const shortages = this.headroom.shortagesOf(partition);
    return shortages.find(({ limit }) => limit === 'disk' || this.enlargesRecord(driven));
  }

  private enlargesRecord({ partition, namespace, command, request }: DrivenCommand): boolean {
    const machine = this.ports.machine(partition);
    const { changes } = machine.dryRun(namespace, command, request, this.ports.stamp(namespace));
    return changes.some(({ before, after }) => bytesOf(after) > bytesOf(before));
  }
}
