import { Module } from '@nestjs/common';
import { CommonModule } from '../../common/common.module.js';
import { LimitsModule } from '../../limits/limits.module.js';
import {
  NAMESPACE_QUOTA_SOURCE_TOKEN,
  NamespaceLimiters,
} from '../../limits/namespace-limiters.js';
import { ClusterStateModule } from '../state/cluster-state.module.js';
import { QuotaCache } from './quota-cache.js';

/** Provides the quotas that partition 0 stores, and the limiters that enforce them on this node. */
@Module({
  imports: [ClusterStateModule, CommonModule, LimitsModule],
  providers: [
    QuotaCache,
    NamespaceLimiters,
    { provide: NAMESPACE_QUOTA_SOURCE_TOKEN, useExisting: QuotaCache },
  ],
  exports: [NamespaceLimiters, QuotaCache],
})
export class QuotasModule {}
