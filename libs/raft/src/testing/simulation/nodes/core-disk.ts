import { asLogIndex, asRaftTerm } from '@metad/foundation';
import type { ConfState, HardState, Ready } from '../../../core/index.js';
import { MemoryLog } from '../../memory-log.js';
import type { DiskFaults } from '../faults/plan.js';
import type { SimulatedHost } from '../world/simulated-host.js';

/** Upper bound on the duration of a simulated write, in milliseconds. */
const delayMsMax = 3_000;

interface QueuedWrite {
  readonly ready: Ready;
  readonly image: Uint8Array | null;
  readonly done: () => void;
}

/**
 * The simulated disk of a node that runs only the Raft core. It performs one write at a time, and
 * each write becomes durable after a delay. A crash keeps the first few pending writes, may keep
 * part of the next write, and loses the rest.
 */
export class CoreDisk {
  readonly log: MemoryLog;
  hardState: HardState = { term: asRaftTerm(0), vote: null, commit: asLogIndex(0) };
  /** The serialized state machine data of the latest snapshot, or null if there is no snapshot. */
  image: Uint8Array | null = null;
  readonly counts = { writes: 0, stalls: 0, lostWrites: 0, tornWrites: 0 };
  faults: DiskFaults = { syncMs: 1, laggardFactor: 1, stalling: 0, stallMs: 0 };
  /** Factor by which syncs are currently slowed down. */
  slowness = 1;
  private queue: QueuedWrite[] = [];
  private busy = false;

  constructor(
    private readonly host: SimulatedHost,
    conf: ConfState,
  ) {
    this.log = new MemoryLog(conf);
  }

  /** Queues a write. `done` is called when this write and all earlier ones are durable. */
  write(ready: Ready, image: Uint8Array | null, done: () => void): void {
    this.queue.push({ ready, image, done });
    this.work();
  }

  /** Simulates a crash, which keeps a random prefix of the pending writes and loses the rest. */
  crash(): void {
    const { random } = this.host.world;
    const kept = random.below(this.queue.length + 1);
    this.queue.slice(0, kept).forEach(({ ready, image }) => this.store(ready, image));
    const torn = this.queue[kept];
    this.counts.lostWrites += this.queue.length - kept;
    this.queue = [];
    this.busy = false;
    if (torn === undefined || torn.ready.snapshot !== null || random.below(2) === 0) return;
    // Simulate a torn write. Entries are written before the hard state, so some entries may reach
    // the disk while the hard state does not.
    this.counts.tornWrites += 1;
    const { entries } = torn.ready;
    const prefix = entries.slice(0, random.below(entries.length + 1));
    // Keep the entries of the torn write only if their term is not above the term in the stored
    // hard state. The real log always persists a new term before any entries of that term.
    const last = prefix[prefix.length - 1];
    if (last !== undefined && last.term <= this.hardState.term) this.log.write(prefix, null);
  }

  private store(ready: Ready, image: Uint8Array | null): void {
    this.counts.writes += 1;
    this.log.write(ready.entries, ready.snapshot);
    if (image !== null) this.image = image;
    if (ready.hardState !== null) this.hardState = ready.hardState;
  }

  /** Writes all queued updates as one batch, unless a write is already in progress. */
  private work(): void {
    if (this.busy || this.queue.length === 0) return;
    this.busy = true;
    const count = this.queue.length;
    this.host.later(this.delay(), () => {
      this.busy = false;
      const written = this.queue.splice(0, count);
      for (const { ready, image } of written) this.store(ready, image);
      for (const { done } of written) done();
      this.work();
    });
  }

  private delay(): number {
    const { random } = this.host.world;
    const { syncMs, stalling, stallMs } = this.faults;
    if (random.fraction() < stalling) {
      this.counts.stalls += 1;
      return stallMs * random.fraction();
    }
    return Math.min(delayMsMax, 0.1 + random.fraction() * syncMs * 2 * this.slowness);
  }
}
