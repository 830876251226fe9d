import { Module } from '@nestjs/common';
import { CommonModule } from '../../common/common.module.js';
import { ClusterStateModule } from '../../consensus/state/cluster-state.module.js';
import { FieldKeysModule } from '../../secrets/field-keys.module.js';
import { NatsModule } from '../../transport/nats/nats.module.js';
import { BackupVerificationStore } from './backup-verification-store.js';
import { CertificateMonitor } from './certificate-monitor.js';
import { SampleSecretMonitor } from './sample-secret-monitor.js';
import { SealedValueMonitor } from './sealed-value-monitor.js';

const providers = [
  BackupVerificationStore,
  CertificateMonitor,
  SampleSecretMonitor,
  SealedValueMonitor,
];

/** Provides what a node knows about its backups, certificates and secrets, for its report and its metrics. */
@Module({
  imports: [ClusterStateModule, CommonModule, FieldKeysModule, NatsModule],
  providers,
  exports: [BackupVerificationStore, CertificateMonitor, SampleSecretMonitor, SealedValueMonitor],
})
export class FindingsModule {}
