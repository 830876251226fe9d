import { Injectable, type OnModuleInit } from '@nestjs/common';
import type { BackupFailure, BackupVerification } from '@metad/contract';
import { latestBackupFailures } from '@metad/contract/status';
import { withBackupRun, withoutVerifiedFailures } from '@metad/state-machine';
import { PartitionStateMachines } from '../../consensus/state/partition-state-machines.js';
import { MetricsRegistry, type MetricDefinitions } from '../../telemetry/metrics-registry.js';

export const backupVerificationMetrics = (
  list: () => readonly BackupVerification[],
): MetricDefinitions => ({
  'metad_backup_damaged{place}': [
    'Whether the latest verification of a backup failed: 1 or 0.',
    () => list().map(({ place, fault }) => [place, Number(fault !== null)] as const),
  ],
  'metad_backup_verified_timestamp_seconds{place}': [
    'Time of the latest verification of a backup; 0 if it failed.',
    () => list().map(({ place, fault, at }) => [place, fault === null ? at / 1_000 : 0] as const),
  ],
});

/**
 * The verifications and failures of backups that this node knows. Partition 0 stores them, but each node
 * keeps a failure in memory if the partition has no majority at the time.
 */
@Injectable()
export class BackupVerificationStore implements OnModuleInit {
  private failuresInMemory: readonly BackupFailure[] = [];

  constructor(
    private readonly machines: PartitionStateMachines,
    private readonly metrics: MetricsRegistry,
  ) {}

  onModuleInit(): void {
    this.metrics.expose(backupVerificationMetrics(() => this.list()));
  }

  list(): readonly BackupVerification[] {
    return this.machines.system.state()?.backupVerifications ?? [];
  }

  failures(): BackupFailure[] {
    const stored = this.machines.system.state()?.backupFailures ?? [];
    return latestBackupFailures([{ backupFailures: [...this.failuresInMemory, ...stored] }]);
  }

  noteRunInMemory(run: Parameters<typeof withBackupRun>[1]): void {
    this.failuresInMemory = withBackupRun(this.failuresInMemory, run, this.list());
  }

  clearFailuresInMemory(verification: Parameters<typeof withoutVerifiedFailures>[1]): void {
    this.failuresInMemory = withoutVerifiedFailures(this.failuresInMemory, verification);
  }
}
