import { AsyncLocalStorage } from 'node:async_hooks';
import { SerialQueue } from '@metad/foundation';
import { MemoryCheckpointStore, type CheckpointStore } from '../cqrs/checkpoint-store.js';

/**
 * Keeps checkpoints in memory, in place of an application's store. Handlers still run in the transactions
 * of that store, and a checkpoint counts only if its transaction commits.
 */
export class IsolatedCheckpointStore implements CheckpointStore {
  readonly transaction?: (work: () => Promise<void>) => Promise<void>;
  private readonly committed = new MemoryCheckpointStore();
  /** The checkpoints that the current transaction has saved, by name. */
  private readonly uncommitted = new AsyncLocalStorage<Map<string, string>>();
  /** Operations take turns, which stands in for the lock of a checkpoint's row. */
  private readonly turns = new SerialQueue();

  constructor(replaced: CheckpointStore) {
    const transaction = replaced.transaction?.bind(replaced);
    if (transaction === undefined) return;
    this.transaction = (work) =>
      this.turns.run(async () => {
        const saved = new Map<string, string>();
        await transaction(() => this.uncommitted.run(saved, work));
        for (const [name, position] of saved)
          await this.committed.save(name, position, await this.committed.load(name));
      });
  }

  async load(name: string): Promise<string | null> {
    return this.uncommitted.getStore()?.get(name) ?? this.committed.load(name);
  }

  async save(name: string, position: string, before: string | null): Promise<boolean> {
    const saved = this.uncommitted.getStore();
    if (saved === undefined)
      return this.turns.run(() => this.committed.save(name, position, before));
    if ((await this.load(name)) !== before) return false;
    saved.set(name, position);
    return true;
  }
}
