import { Module } from '@nestjs/common';
import type { CompiledInKinds } from '@metad/kinds/typescript';
import { FEATURE_LEVELS } from '@metad/state-machine';
import { COMPILED_RECORD_KINDS_TOKEN } from '../../common/tokens.js';
import { KnownKinds, STATIC_KIND_REGISTRY_TOKEN } from './known-kinds.js';
import { PartitionDirectory } from './partition-directory.js';
import { PartitionStateMachines, SUPPORTED_FEATURE_LEVELS } from './partition-state-machines.js';

/**
 * Provides the state machines of this node's replicas, and what they say about the cluster: its
 * members, its partitions and its kinds.
 */
@Module({
  providers: [
    PartitionStateMachines,
    PartitionDirectory,
    KnownKinds,
    { provide: SUPPORTED_FEATURE_LEVELS, useValue: FEATURE_LEVELS },
    {
      provide: STATIC_KIND_REGISTRY_TOKEN,
      inject: [COMPILED_RECORD_KINDS_TOKEN],
      useFactory: (kinds: CompiledInKinds) => kinds.registry,
    },
  ],
  exports: [KnownKinds, PartitionDirectory, PartitionStateMachines, STATIC_KIND_REGISTRY_TOKEN],
})
export class ClusterStateModule {}
