import { Worker } from 'node:worker_threads';
import { logIndex, type LogIndex, type PartitionId } from '@metad/foundation';
import type { NodeLog, RecoveredPartition } from '../storage/log-port.js';
import type { SnapshotStore } from '../storage/snapshot-port.js';
import { bytesOf } from '../storage/wal/partition/record-slots.js';
import { snapshotName } from '../storage/snapshots/snapshot-file.js';
import type { ReplayAnswer, ReplayRequest } from './replay-messages.js';
import type { Replayer, ReplayTask } from './replayer-port.js';

export interface ReplayThreadOptions {
  /** The worker's module, which calls `serveReplays`. */
  readonly program: URL;
  /** The node's data directory. The thread only reads it. */
  readonly directory: string;
  readonly log: NodeLog;
  readonly snapshots: SnapshotStore;
  /** Whether the worker's state machine can apply this partition's entries. */
  readonly takes: (partition: PartitionId) => boolean;
  /** Starts no thread for fewer entries behind the snapshots of all partitions; 0: never. */
  readonly entriesMin: number;
  /** Bytes that this process may still allocate. */
  readonly room: () => number;
}

/**
 * The node itself applies the newest entries of every partition, this part of `entriesMin`: their
 * events stay in memory for subscribers that are slightly behind.
 */
const partLeft = 0.1;
/** Estimated size of a record in an image. Restoring one costs less than applying an entry. */
const RECORD_BYTES = 512;
/** Limits of the thread's heap. States and images are allocated outside of it. */
const HEAP_MIB_MAX = 256;
const YOUNG_MIB_MAX = 48;
/** The most that the thread allocates besides states and images. */
const THREAD_BYTES = (HEAP_MIB_MAX + YOUNG_MIB_MAX) * 1024 * 1024;

interface Awaited {
  readonly pieces: Uint8Array[];
  readonly resolve: (pieces: Uint8Array[]) => void;
  readonly reject: (fault: Error) => void;
}

/**
 * Replays partitions in a worker thread, one after the other. In memory at a time are the state and
 * image of the partition being replayed, and the image that the node restores meanwhile. A replay
 * is refused unless four times the partition's snapshot and log on disk fit into memory.
 */
export class ReplayThread implements Replayer {
  private worker: Worker | null = null;
  private awaited: Awaited | null = null;

  constructor(private readonly options: ReplayThreadOptions) {}

  /** Largest first, each to the thread that has fewer entries so far: about half of all. */
  share(found: readonly RecoveredPartition[]): ReadonlyMap<PartitionId, LogIndex> {
    const { entriesMin, takes } = this.options;
    const backlogs = found.map((one) => this.backlogOf(one));
    const shared = new Map<PartitionId, LogIndex>();
    const all = backlogs.reduce((sum, { entries }) => sum + entries, 0);
    if (entriesMin === 0 || all < entriesMin) return shared;
    let [here, there] = [0, 0];
    for (const backlog of backlogs.sort((a, b) => b.entries - a.entries)) {
      const { partition, entries, to } = backlog;
      if (backlog.isWorthIt && takes(partition) && there + entries <= here) {
        there += entries;
        shared.set(partition, to);
      } else here += entries;
    }
    return shared;
  }

  private backlogOf({ partition, hardState, snapshot }: RecoveredPartition) {
    const stored = this.options.snapshots.latest(partition);
    const left = Math.ceil(this.options.entriesMin * partLeft);
    const to = logIndex(Math.max(0, hardState.commit - left));
    const entries = Math.max(0, to - Math.max(snapshot.index, stored?.meta.index ?? 0));
    return { partition, to, entries, isWorthIt: entries > (stored?.bytes ?? 0) / RECORD_BYTES };
  }

  async replay(task: ReplayTask): Promise<AsyncIterable<Uint8Array>> {
    const request = this.requestOf(task);
    const worker = (this.worker ??= this.start());
    const pieces = await new Promise<Uint8Array[]>((resolve, reject) => {
      this.awaited = { pieces: [], resolve, reject };
      worker.postMessage(request);
    });
    return inTurn(pieces);
  }

  close(): void {
    const { worker } = this;
    this.worker = null;
    this.fail(new Error('the replay thread is closed'));
    void worker?.terminate();
  }

  private requestOf({ partition, from, to }: ReplayTask): ReplayRequest {
    const { directory, log, snapshots, room } = this.options;
    const places = log.places(partition, logIndex(from + 1), to);
    const stored = from === 0 ? null : snapshots.newestUpTo(partition, from);
    if (places === null || (from > 0 && stored?.meta.index !== from)) {
      throw new Error(`snapshot or log of partition ${partition} are not on disk`);
    }
    const needed = THREAD_BYTES + 4 * (bytesOf(places.records) + (stored?.bytes ?? 0));
    if (needed > room()) throw new Error(`no room for the ${needed} bytes that it may take`);
    const path = `${directory}/snapshots/${snapshotName(partition, from)}`;
    return { partition, from, to, places, snapshot: stored && { path, meta: stored.meta } };
  }

  private start(): Worker {
    const worker = new Worker(this.options.program, {
      resourceLimits: {
        maxOldGenerationSizeMb: HEAP_MIB_MAX,
        maxYoungGenerationSizeMb: YOUNG_MIB_MAX,
      },
    });
    worker.unref();
    worker.on('message', (said: ReplayAnswer) => this.hear(said));
    // The thread ran out of memory, say. The next replay starts a new one.
    const end = (fault: Error): void => {
      if (this.worker !== worker) return;
      this.worker = null;
      this.fail(fault);
    };
    worker.on('error', end);
    worker.on('exit', (code) => end(new Error(`the replay thread ended with ${code}`)));
    return worker;
  }

  private hear(said: ReplayAnswer): void {
    const { awaited } = this;
    if (awaited === null) return;
    if (said.kind === 'piece') {
      awaited.pieces.push(said.bytes);
      return;
    }
    this.awaited = null;
    if (said.kind === 'done') awaited.resolve(awaited.pieces);
    else awaited.reject(new Error(said.reason));
  }

  private fail(fault: Error): void {
    const { awaited } = this;
    this.awaited = null;
    awaited?.reject(fault);
  }
}

/** Frees each piece once it is read, and yields to the event loop after it. */
async function* inTurn(pieces: Uint8Array[]): AsyncGenerator<Uint8Array> {
  for (let piece = pieces.shift(); piece !== undefined; piece = pieces.shift()) {
    yield piece;
    await new Promise(setImmediate);
  }
}
