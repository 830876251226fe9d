import { Module } from '@nestjs/common';
import { FieldKeysModule } from '../../secrets/field-keys.module.js';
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
@Module({ imports: [FieldKeysModule], providers, exports: providers })
export class FindingsModule {}
