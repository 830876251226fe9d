import { formatByteSize, type PartitionId } from '@metad/foundation';
import {
  effectiveQuotas,
  type PartitionStateMachine,
  type SystemState,
} from '@metad/state-machine';
import { RestoreRefused } from '../restore-time.js';

type Records = PartitionStateMachine['records'];

/** Quotas count per partition. A namespace that was over its quota may stay as far over it. */
export class PartitionLimits {
  private readonly quotas: ReturnType<typeof effectiveQuotas>;
  private readonly largest = new Map<string, { records: number; bytes: number }>();

  constructor(system: Pick<SystemState, 'quotas'>) {
    this.quotas = effectiveQuotas(system);
  }

  allowUsageOf({ shares }: Records): void {
    for (const [namespace, share] of shares) {
      const { records = 0, bytes = 0 } = this.largest.get(namespace) ?? {};
      const larger = {
        records: Math.max(records, share.records),
        bytes: Math.max(bytes, share.bytes),
      };
      this.largest.set(namespace, larger);
    }
  }

  check(partition: PartitionId, { shares }: Records): void {
    for (const [namespace, { records, bytes }] of shares) {
      const quota = this.quotas.own.get(namespace) ?? this.quotas.usual;
      const former = this.largest.get(namespace) ?? { records: 0, bytes: 0 };
      const refuse = (usage: string, limit: string, flag: string): never => {
        throw new RestoreRefused(
          `the namespace ${namespace} would have ${usage} in partition ${partition}, but its quota is ${limit}: ` +
            `raise that with metactl quota set ${namespace} ${flag} and make a new backup, or choose another layout`,
        );
      };
      if (records > Math.max(quota.records, former.records))
        refuse(`${records} records`, String(quota.records), '--records');
      if (bytes > Math.max(quota.recordBytes, former.bytes))
        refuse(formatByteSize(bytes), formatByteSize(quota.recordBytes), '--record-bytes');
    }
  }
}
