import { Injectable, type OnModuleInit } from '@nestjs/common';
import type { PartitionId } from '@metad/foundation';
import type { ApplyResult, PrepareEntryPayload } from '@metad/state-machine';
import { KindsPropagator } from '../../consensus/kinds/kinds-propagator.js';
import { NodeTransactionPorts } from '../../consensus/transactions/node-transaction-ports.js';
import { StorageGuard } from './storage-guard.js';
import { CommandRouter } from '../command-router.js';
import { DiskReserveGuard } from './disk-reserve-guard.js';

/** Gives a part of a transaction the checks of a command, on the leader of the part's partition. */
@Injectable()
export class PartAdmission implements OnModuleInit {
  constructor(
    private readonly nodeTransactionPorts: NodeTransactionPorts,
    private readonly commandRouter: CommandRouter,
    private readonly storageGuard: StorageGuard,
    private readonly diskReserveGuard: DiskReserveGuard,
    private readonly kindsPropagator: KindsPropagator,
  ) {}

  onModuleInit(): void {
    this.nodeTransactionPorts.useAdmission(this);
  }

  admit(partition: PartitionId, part: PrepareEntryPayload, isDryRun: boolean): ApplyResult | null {
    const routed = this.commandRouter.routePart(partition, part, isDryRun);
    this.kindsPropagator.checkCommandNames(partition, routed.checked);
    const bytes = Buffer.byteLength(JSON.stringify(part));
    this.storageGuard.check(routed, bytes);
    return isDryRun ? null : this.diskReserveGuard.check(routed, bytes);
  }
}
