import { mkdir, open, readFile, rename } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { SerialQueue } from '@metad/foundation';

/** The property in which a store says where it keeps its checkpoints, if other stores may do so too. */
export const STORE_LOCATION = Symbol('store location');

/** Returns true if two stores are known to hold the same checkpoints. */
export function isSameStore(one: CheckpointStore, other: CheckpointStore): boolean {
  const locationOf = (store: object): unknown => Reflect.get(store, STORE_LOCATION) ?? store;
  return locationOf(one) === locationOf(other);
}

/**
 * Stores the position up to which an application has handled events, per subscription name. A
 * position is an opaque string.
 */
export interface CheckpointStore {
  /** Returns the subscription's last saved position, or null if there is none. */
  load(name: string): Promise<string | null>;
  /**
   * Saves a subscription's `position` if the stored position is still `before` (compare-and-set).
   * Returns false and changes nothing if another instance of the application has saved a position
   * in the meantime.
   */
  save(name: string, position: string, before: string | null): Promise<boolean>;
  /**
   * Runs `work` in one transaction, so that the event handlers' writes and the saved checkpoint
   * commit together. Calling `load` inside the transaction locks the checkpoint against other
   * instances of the application until `work` finishes.
   */
  transaction?(work: () => Promise<void>): Promise<void>;
}

/** An in-memory checkpoint store for tests. Checkpoints are lost when the process exits. */
export class MemoryCheckpointStore implements CheckpointStore {
  private readonly positions = new Map<string, string>();

  async load(name: string): Promise<string | null> {
    return this.positions.get(name) ?? null;
  }

  async save(name: string, position: string, before: string | null): Promise<boolean> {
    if ((this.positions.get(name) ?? null) !== before) return false;
    this.positions.set(name, position);
    return true;
  }
}

/**
 * Stores each event subscription's checkpoint in its own file, which is replaced atomically. Use
 * this store only if a single instance of the application runs.
 */
export class FileCheckpointStore implements CheckpointStore {
  private readonly saves = new SerialQueue();

  constructor(private readonly folder: string) {}

  get [STORE_LOCATION](): string {
    return resolve(this.folder);
  }

  async load(name: string): Promise<string | null> {
    try {
      return await readFile(this.pathOf(name), 'utf8');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
      throw error;
    }
  }

  /** Saves run one at a time, because a rebuild can be requested while the subscription saves. */
  save(name: string, position: string, before: string | null): Promise<boolean> {
    return this.saves.run(() => this.replaceFile(name, position, before));
  }

  private async replaceFile(
    name: string,
    position: string,
    before: string | null,
  ): Promise<boolean> {
    if ((await this.load(name)) !== before) return false;
    await mkdir(this.folder, { recursive: true });
    const path = this.pathOf(name);
    const file = await open(`${path}.new`, 'w');
    try {
      await file.writeFile(position);
      await file.sync();
    } finally {
      await file.close();
    }
    await rename(`${path}.new`, path);
    await this.syncFolder();
    return true;
  }

  /** Makes a rename survive a power failure, on the platforms that can synchronize a folder. */
  private async syncFolder(): Promise<void> {
    try {
      const folder = await open(this.folder, 'r');
      await folder.sync().finally(() => folder.close());
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EIO') throw error;
    }
  }

  private pathOf(name: string): string {
    return join(this.folder, `${encodeURIComponent(name)}.position`);
  }
}
