import { asLogIndex } from '@metad/foundation';
import type { LogIndex } from '@metad/foundation';
import type { Entry, SnapshotStore, StateSnapshot, StateMachine } from '@metad/raft';

/** Total number of keys per node, so that the state size does not depend on the partition count. */
const KEYS = 65_536;

/** A minimal state machine that stores each entry's bytes in a map. */
export class MapMachine implements StateMachine {
  private readonly keys: number;
  private readonly byKey = new Map<number, Uint8Array>();
  private index = asLogIndex(0);

  constructor(partitions: number) {
    this.keys = Math.ceil(KEYS / partitions);
  }

  apply(entry: Entry): unknown {
    this.index = entry.index;
    if (entry.kind !== 'command') return null;
    const { data } = entry;
    const key = (((data[0] ?? 0) << 8) | (data[1] ?? 0)) % this.keys;
    this.byKey.set(key, data);
    return null;
  }

  appliedIndex(): LogIndex {
    return this.index;
  }

  capture(): StateSnapshot {
    throw new Error('the benchmark takes no snapshots');
  }

  restore(): Promise<void> {
    throw new Error('the benchmark installs no snapshots');
  }
}

const refuse = (): never => {
  throw new Error('the benchmark takes no snapshots');
};

export const noSnapshots: SnapshotStore = {
  latest: () => null,
  newestUpTo: () => null,
  write: refuse,
  read: refuse,
  readChunk: () => Promise.resolve(null),
  receive: refuse,
  prune: () => Promise.resolve(),
  indexes: () => [],
  removeBefore: () => Promise.resolve(),
  markDamaged: refuse,
  bytes: () => 0,
};
