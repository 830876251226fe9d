import { randomBytes } from 'node:crypto';
import {
  encodeEntry,
  FEATURE_LEVELS,
  PartitionMachine,
  type EntryStamp,
} from '@metad/state-machine';
import type { AppliedEntry } from '@metad/eventsourcing';
import { logIndex, logTime, partitionId, term, type PartitionId } from '@metad/foundation';
import type { KindDeclaration } from '@metad/kinds';
import { AppliedKinds, KindRegistry, kindOf, KINDS } from '@metad/kinds/rules';
import { getPartitionKey, getPrefixPartitionKey, PartitionMap } from '@metad/contract';

type Entry = Parameters<PartitionMachine['apply']>[0];

const onlyTerm = term(1);
const expiriesPerEntryMax = 256;

/**
 * What the nodes of a cluster agree about, in memory: a state machine for each partition, every
 * entry that it applied, and the time. Nothing is ever forgotten.
 */
export class MemoryPartitions {
  readonly incarnation = randomBytes(4).toString('hex');
  readonly level = FEATURE_LEVELS.length;
  readonly now: AppliedKinds;
  private readonly map: PartitionMap;
  private readonly machines = new Map<PartitionId, PartitionMachine>();
  private readonly entries = new Map<PartitionId, AppliedEntry[]>();
  private readonly listeners = new Set<(entry: AppliedEntry) => void>();

  /** `time`: milliseconds since 1970; stands still but for `advance`. */
  constructor(
    kinds: readonly KindDeclaration[],
    partitions: number,
    public time: number,
  ) {
    const registry = new KindRegistry([...KINDS.kinds, ...kinds.map((kind) => kindOf(kind))]);
    this.now = AppliedKinds.only(registry);
    this.map = PartitionMap.ofEqualShares(partitions);
    for (let at = 1; at <= partitions; at += 1) this.begin(partitionId(at), registry);
  }

  partitions(): readonly PartitionId[] {
    return [...this.machines.keys()];
  }

  /** `isWhole`: the whole key is hashed. */
  partitionOf(key: string, isWhole = true): PartitionId {
    return this.map.ownerOf(isWhole ? getPrefixPartitionKey(key) : getPartitionKey(key));
  }

  machine(partition: PartitionId): PartitionMachine {
    return this.machines.get(partition) as PartitionMachine;
  }

  /** Everything that happened in a partition after an index. */
  after(partition: PartitionId, index = 0): readonly AppliedEntry[] {
    return (this.entries.get(partition) as AppliedEntry[]).slice(index);
  }

  /** `listener` hears of every entry from now on; returns how to stop that. */
  onApplied(listener: (entry: AppliedEntry) => void): () => void {
    this.listeners.add(listener);
    return () => void this.listeners.delete(listener);
  }

  stamp(): EntryStamp {
    return { time: logTime(this.time), monotonic: this.time, level: this.level };
  }

  apply(partition: PartitionId, data: Uint8Array): unknown {
    const machine = this.machine(partition);
    const index = logIndex(machine.appliedIndex() + 1);
    const entry: Entry = { index, term: onlyTerm, kind: 'command', data, change: null };
    return machine.apply(entry, undefined);
  }

  /** Moves time, and ends what is over by then. */
  advance(ms: number): void {
    this.time += ms;
    for (const [partition, machine] of this.machines) {
      for (;;) {
        const due = machine.takeDueExpiries(onlyTerm, this.time, expiriesPerEntryMax);
        if (due.length === 0) break;
        const records = due.map(({ kind, namespace, key, version }) => {
          return { kind, namespace, key, version };
        });
        this.apply(partition, encodeEntry('expiry', this.stamp(), { term: onlyTerm, records }));
      }
    }
  }

  private begin(partition: PartitionId, registry: KindRegistry): void {
    const entries: AppliedEntry[] = [];
    const sink = (entry: AppliedEntry): void => {
      entries.push(entry);
      for (const listener of this.listeners) listener(entry);
    };
    this.entries.set(partition, entries);
    this.machines.set(partition, new PartitionMachine({ partition, registry, sink }));
  }
}
