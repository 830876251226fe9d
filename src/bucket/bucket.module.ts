import { Module } from '@nestjs/common';
import { AdminModule } from '../admin/admin.module.js';
import { FindingsModule } from '../admin/health/findings.module.js';
import { CommonModule } from '../common/common.module.js';
import { ConsensusModule } from '../consensus/consensus.module.js';
import { MembershipModule } from '../consensus/membership/membership.module.js';
import { ClusterStateModule } from '../consensus/state/cluster-state.module.js';
import { LimitsModule } from '../limits/limits.module.js';
import { WatchModule } from '../watch/watch.module.js';
import { BucketAdministration } from './bucket-administration.js';
import { BucketConnector } from './bucket-connector.js';
import { BucketFeedSource } from './bucket-feed-source.js';
import { BucketSupervisor } from './bucket-supervisor.js';
import { BucketOperations } from './bucket.operations.js';

/**
 * Keeps JetStream KV buckets equal to the records of a kind. Partition 0 stores the declarations, and
 * its leader runs the writers. `BucketPass` explains why the result is correct.
 *
 * Commands never wait for a bucket. A cluster without buckets runs no timer for them, opens no
 * connection and does not load the JetStream library.
 */
@Module({
  imports: [
    AdminModule,
    ClusterStateModule,
    CommonModule,
    ConsensusModule,
    FindingsModule,
    LimitsModule,
    MembershipModule,
    WatchModule,
  ],
  providers: [
    BucketAdministration,
    BucketConnector,
    BucketFeedSource,
    BucketOperations,
    BucketSupervisor,
  ],
})
export class BucketModule {}
