import { invariant, seededRandom } from '@metad/foundation';
import type { Clock, Random } from '@metad/foundation';
import { LockedError } from '../storage/file-system-port.js';
import type { DiskFile, FileSystem } from '../storage/file-system-port.js';
import { SimulatedFile } from './simulated-file.js';
import type { UnsyncedWriteOutcome } from './simulated-file.js';

/** Thrown by the simulated disk when power is lost. No later operation takes effect. */
export class PowerLoss extends Error {
  override readonly name = 'PowerLoss';
}

interface SimulatedDiskOptions {
  readonly clock: Clock;
  readonly seed: number;
  /** Capacity of the simulated disk in bytes. The default is unlimited. */
  readonly capacityBytes?: number;
}

/** Determines whether unsynced file contents and directory entries survive a power loss. */
export interface UnsyncedDataCrashPolicy {
  readonly data: UnsyncedWriteOutcome;
  readonly names: UnsyncedWriteOutcome;
}

/** An unsynced change to a directory's entries: a creation, rename or removal. */
interface NameChange {
  readonly directory: string;
  readonly apply: (names: Map<string, SimulatedFile>) => void;
  /** The path of the directory that this change creates, or null if the change concerns a file. */
  readonly made: string | null;
}

/** The operations that modify the simulated disk. Power can be cut during any of them. */
export type DiskOperation =
  | 'mkdir'
  | 'create'
  | 'rename'
  | 'remove'
  | 'sync directory'
  | 'write'
  | 'truncate'
  | 'sync';

const RANDOM_CRASH_OUTCOME: UnsyncedDataCrashPolicy = { data: 'chance', names: 'chance' };

const systemError = (code: string, what: string): Error =>
  Object.assign(new Error(`${code}: ${what}`), { code });

/** Returns the parent directory of a path. */
const parentDirectory = (path: string): string => path.slice(0, path.lastIndexOf('/')) || '/';

/**
 * An in-memory disk that fails in the ways a real disk can.
 *
 * Until a file is synced, a crash may keep, tear or lose each write to it. Until a directory is
 * synced, a crash may undo creations, renames and removals in it, newest first. Undoing the
 * creation of a directory loses its contents, even if they were synced. Syncs take time on the
 * given clock, and may stall or fail permanently. All randomness comes from the seed.
 *
 * Reordered directory changes and read errors are not simulated.
 */
export class SimulatedDisk implements FileSystem {
  private names = new Map<string, SimulatedFile>();
  private durableNames = new Map<string, SimulatedFile>();
  private nameChanges: NameChange[] = [];
  /** Directories created on this disk. Any other directory is assumed to have always existed. */
  private directories = new Set<string>();
  private locks = new Set<string>();
  private readonly random: Random;
  /** Number of simulated process exits. File handles opened before the last exit are invalid. */
  private boot = 0;
  private stepsLeft = Infinity;
  private failures: { writes: number; syncs: number } = { writes: 0, syncs: 0 };
  /** Duration of a simulated sync, in milliseconds. */
  syncMs = 0;
  capacityBytes: number;
  /**
   * Number of operations that have modified the disk so far. Crash tests use this count to repeat a
   * scenario with a power loss at each operation.
   */
  steps = 0;
  /** The operation and path during which power was cut, or null while the power is on. */
  cutDuring: { readonly operation: DiskOperation; readonly path: string } | null = null;

  constructor(private readonly options: SimulatedDiskOptions) {
    this.random = seededRandom(options.seed);
    this.capacityBytes = options.capacityBytes ?? Infinity;
  }

  // Fault injection and inspection for tests.

  /** Lets `steps` more operations succeed, then cuts power part-way through the next one. */
  cutPowerAfter(steps: number): void {
    this.stepsLeft = steps;
  }

  /**
   * Simulates a power cycle: `fate` decides which unsynced changes survive, and all file handles
   * and locks become invalid.
   */
  crash(fate: UnsyncedDataCrashPolicy = RANDOM_CRASH_OUTCOME): void {
    this.kill();
    this.failures = { writes: 0, syncs: 0 };
    const changes = this.nameChanges.length;
    const kept = { kept: changes, lost: 0, chance: this.random.below(changes + 1) }[fate.names];
    for (const change of this.nameChanges.slice(0, kept)) change.apply(this.durableNames);
    for (const { made } of this.nameChanges.slice(kept)) if (made !== null) this.unmake(made);
    this.nameChanges = [];
    for (const file of new Set(this.durableNames.values())) file.crash(this.random, fate.data);
    this.names = new Map(this.durableNames);
  }

  /** Simulates the death of the process without a power loss, so all written data is kept. */
  kill(): void {
    this.boot += 1;
    this.cutDuring = null;
    this.stepsLeft = Infinity;
    this.locks.clear();
  }

  private unmake(directory: string): void {
    this.directories.delete(directory);
    for (const path of [...this.durableNames.keys()]) {
      if (path.startsWith(`${directory}/`)) this.durableNames.delete(path);
    }
  }

  /**
   * Returns a `FileSystem` for the current simulated process. After that process is killed, every
   * call throws, so that the process's leftover background tasks cannot modify the disk.
   */
  mounted(): FileSystem {
    const { boot } = this;
    return new Proxy<FileSystem>(this, {
      get: (disk, name: keyof FileSystem) => {
        if (boot !== this.boot)
          throw new PowerLoss('the simulated process that used this disk has exited');
        return disk[name].bind(disk);
      },
    });
  }

  /** Returns an independent disk with the same contents, all durable, and its own random seed. */
  clone(seed: number): SimulatedDisk {
    const copy = new SimulatedDisk({ ...this.options, seed });
    for (const [path, file] of this.names) copy.names.set(path, file.clone());
    copy.durableNames = new Map(copy.names);
    copy.directories = new Set(this.directories);
    return copy;
  }

  /** Returns a copy of the disk with only the synced data: the worst outcome of a power loss. */
  synced(): SimulatedDisk {
    const copy = new SimulatedDisk(this.options);
    for (const [path, file] of this.durableNames) copy.names.set(path, file.clone(true));
    return copy;
  }

  failNextWrites(count: number): void {
    this.failures.writes = count;
  }

  failNextSyncs(count: number): void {
    this.failures.syncs = count;
  }

  /**
   * Simulates bit rot by flipping one bit of a file, in both the page cache and durable storage.
   */
  flipBit(path: string, byte: number, bit: number): void {
    this.file(path).flipBit(byte, bit);
  }

  /** Returns a file's contents, including unsynced writes. The caller must not modify them. */
  bytesOf(path: string): Uint8Array {
    return this.file(path).bytes;
  }

  paths(): string[] {
    return [...this.names.keys()].sort();
  }

  // Implementation of `FileSystem`.

  ensureDirectory(path: string): void {
    if (path === '/' || this.directories.has(path)) return;
    const directory = parentDirectory(path);
    this.ensureDirectory(directory);
    this.step('mkdir', path);
    this.directories.add(path);
    this.nameChanges.push({ directory, made: path, apply: () => undefined });
  }

  list(path: string): string[] {
    const prefix = `${path}/`;
    const found = new Set<string>();
    for (const name of this.names.keys()) {
      if (name.startsWith(prefix)) found.add(name.slice(prefix.length).split('/')[0] as string);
    }
    return [...found].sort();
  }

  open(path: string, mode: 'create' | 'write' | 'read'): DiskFile {
    if (mode === 'create') {
      const made = new SimulatedFile();
      this.changeNames('create', path, (names) => names.set(path, made));
      return this.handle(path, made);
    }
    return this.handle(path, this.file(path));
  }

  rename(from: string, to: string): void {
    const file = this.file(from);
    invariant(
      parentDirectory(from) === parentDirectory(to),
      'files are renamed within their directory',
    );
    this.changeNames('rename', to, (names) => {
      names.delete(from);
      names.set(to, file);
    });
  }

  remove(path: string): void {
    if (this.names.has(path)) this.changeNames('remove', path, (names) => names.delete(path));
  }

  async syncDirectory(path: string): Promise<void> {
    const covered = new Set(this.nameChanges.filter(({ directory }) => directory === path));
    const { boot } = this;
    this.step('sync directory', path);
    await this.pass();
    if (boot !== this.boot) throw new PowerLoss('the machine went down during a sync');
    // An overlapping sync may have made some of the changes durable, and later ones as well.
    for (const change of this.nameChanges) if (covered.has(change)) change.apply(this.durableNames);
    this.nameChanges = this.nameChanges.filter((change) => !covered.has(change));
  }

  freeBytes(_path: string): number {
    return Math.max(0, this.capacityBytes - this.usedBytes());
  }

  lock(path: string): () => void {
    if (this.locks.has(path)) throw new LockedError(`${path} is in use`);
    const { boot } = this;
    this.locks.add(path);
    return () => {
      if (boot === this.boot) this.locks.delete(path);
    };
  }

  holder(path: string): string | null {
    return this.locks.has(path) ? 'a process of this machine' : null;
  }

  usedBytes(): number {
    let used = 0;
    for (const file of this.names.values()) used += file.size;
    return used;
  }

  private file(path: string): SimulatedFile {
    const file = this.names.get(path);
    if (file === undefined) throw systemError('ENOENT', path);
    return file;
  }

  private changeNames(operation: DiskOperation, path: string, apply: NameChange['apply']): void {
    this.step(operation, path);
    apply(this.names);
    this.nameChanges.push({ directory: parentDirectory(path), made: null, apply });
  }

  /**
   * Counts one disk operation. If a power loss is scheduled for this operation, calls `partly` to
   * perform part of the operation and then throws `PowerLoss`.
   */
  private step(operation: DiskOperation, path: string, partly?: () => void): void {
    if (this.cutDuring !== null) throw new PowerLoss('the power is off');
    this.steps += 1;
    if (this.stepsLeft > 0) {
      this.stepsLeft -= 1;
      return;
    }
    partly?.();
    this.cutDuring = { operation, path };
    throw new PowerLoss(`power was cut: ${operation} ${path}`);
  }

  private pass(): Promise<void> {
    if (this.syncMs === 0) return Promise.resolve();
    return new Promise((resolve) => this.options.clock.after(this.syncMs, resolve));
  }

  private handle(path: string, file: SimulatedFile): DiskFile {
    const { boot } = this;
    let closed = false;
    const alive = (): void => {
      if (closed) throw systemError('EBADF', `${path} was closed`);
      if (boot !== this.boot || this.cutDuring !== null) {
        throw new PowerLoss('the file handle is invalid after a simulated crash');
      }
    };
    return {
      write: (bytes, position) => {
        alive();
        this.write(path, file, bytes, position);
      },
      read: (target, position) => {
        alive();
        const held = file.bytes.subarray(position, position + target.length);
        target.set(held);
        return held.length;
      },
      size: () => file.size,
      truncate: (size) => {
        alive();
        this.step('truncate', path);
        file.truncate(size);
      },
      allocate: async (bytes) => {
        alive();
        this.write(path, file, new Uint8Array(bytes), 0);
        await this.sync(path, file, boot);
      },
      sync: async () => {
        alive();
        await this.sync(path, file, boot);
      },
      syncBlocking: () => {
        alive();
        this.beginSync(path, file)();
      },
      close: () => {
        closed = true;
      },
    };
  }

  private write(path: string, file: SimulatedFile, bytes: Uint8Array, position: number): void {
    if (this.failures.writes > 0) {
      this.failures.writes -= 1;
      throw systemError('EIO', 'write');
    }
    const growth = Math.max(0, position + bytes.length - file.size);
    if (growth > this.freeBytes('')) throw systemError('ENOSPC', 'write');
    this.step('write', path, () => {
      const part = bytes.subarray(0, this.random.below(bytes.length + 1));
      file.write(part, position);
    });
    file.write(bytes, position);
  }

  private beginSync(path: string, file: SimulatedFile): () => void {
    if (this.failures.syncs > 0) {
      this.failures.syncs -= 1;
      file.failSync();
      throw systemError('EIO', 'fdatasync');
    }
    this.step('sync', path);
    return file.beginSync();
  }

  private async sync(path: string, file: SimulatedFile, boot: number): Promise<void> {
    const finish = this.beginSync(path, file);
    await this.pass();
    if (boot !== this.boot || this.cutDuring !== null) {
      throw new PowerLoss('the machine went down during a sync');
    }
    finish();
  }
}
