import { hashContent, type ContentHash } from '@metad/eventsourcing';
import type {
  SourceRecord,
  SourceRememberedCommand,
  SourceSettings,
  SourceState,
} from '../source-types.js';
import { CommandMemory } from './command-memory.js';

export type RecordAddress = Pick<SourceRecord, 'kind' | 'namespace' | 'key'>;

export const formatAddress = ({ kind, namespace, key }: RecordAddress): string =>
  [kind, namespace, key].join('/');

/** Returns the hash and the size of a record. The end of the lease counts for neither. */
export const hashRecord = (record: SourceRecord): ContentHash =>
  hashContent({ ...record, expiresAt: null });

/** The replicated state of a user partition in release 0.1. */
export class PartitionState implements SourceState {
  index = 0;
  term = 0;
  time = 0;
  settings: SourceSettings = {
    deduplicationWindowMs: 24 * 3_600_000,
    commandsRememberedMax: 250_000,
    outcomesInFullMax: 10_000,
    outcomeBytesMax: 8 * 1024 * 1024,
    recordBytesMax: 64 * 1024,
  };
  /** All leases restart at the first log time of each term. */
  leaseRestart = { term: 0, time: 0 };
  readonly commandMemory = new CommandMemory();
  private readonly recordsByAddress = new Map<string, SourceRecord>();
  /** The number of resources by the address of their tenant, which need not exist. */
  private readonly resourceCounts = new Map<string, number>();

  get horizon(): number {
    return this.commandMemory.horizon;
  }

  get recordCount(): number {
    return this.recordsByAddress.size;
  }

  records(): Iterable<SourceRecord> {
    return this.recordsByAddress.values();
  }

  record(kind: string, namespace: string, key: string): SourceRecord | null {
    return this.find({ kind, namespace, key });
  }

  rememberedCommands(): Iterable<SourceRememberedCommand> {
    return this.commandMemory.list();
  }

  find(address: RecordAddress): SourceRecord | null {
    return this.recordsByAddress.get(formatAddress(address)) ?? null;
  }

  /** Stores a record, or deletes the record at `address` if `record` is null. */
  put(address: RecordAddress, record: SourceRecord | null): void {
    const countBefore = this.recordCount;
    if (record === null) this.recordsByAddress.delete(formatAddress(address));
    else this.recordsByAddress.set(formatAddress(address), record);
    const { kind, namespace, key } = address;
    if (kind !== 'resource') return;
    const tenant = { kind: 'tenant', namespace, key: key.slice(0, key.indexOf('/')) };
    const count = this.countResources(tenant) + this.recordCount - countBefore;
    if (count === 0) this.resourceCounts.delete(formatAddress(tenant));
    else this.resourceCounts.set(formatAddress(tenant), count);
  }

  countResources(tenant: RecordAddress): number {
    return this.resourceCounts.get(formatAddress(tenant)) ?? 0;
  }

  hasLeaseEnded({ expiresAt, value }: SourceRecord): boolean {
    if (expiresAt === null) return false;
    return Math.max(expiresAt, this.leaseRestart.time + (value['ttlMs'] as number)) <= this.time;
  }

  /** Advances the log time by at least a millisecond, before an entry is decided. */
  advanceTime(time: number): void {
    this.time = Math.max(this.time + 1, time);
    if (this.leaseRestart.term !== this.term) {
      this.leaseRestart = { term: this.term, time: this.time };
    }
    this.commandMemory.evict(this.time, this.settings);
  }
}
