import { Module } from '@nestjs/common';
import { ClusterStateModule } from '../consensus/state/cluster-state.module.js';
import { FieldKeyStore } from './field-key-store.js';

/** Provides the keys of secret fields. The state machines and the projections never get them. */
@Module({
  imports: [ClusterStateModule],
  providers: [FieldKeyStore],
  exports: [FieldKeyStore],
})
export class FieldKeysModule {}
