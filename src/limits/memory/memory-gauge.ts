import { Inject, Injectable } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import { byteSizeText, type Clock } from '@metad/foundation';
import type { Logger } from '../../common/logger.js';
import { CLOCK, LOGGER } from '../../common/tokens.js';
import { ProcessMemory } from './process-memory.js';

/** What a process has of its memory, in bytes. */
export interface MemoryReading {
  readonly usedBytes: number;
  /** More, and the process dies. */
  readonly maxBytes: number;
  /** The same for the part that V8 keeps objects in. */
  readonly heapUsedBytes: number;
  readonly heapMaxBytes: number;
}

export interface MeasuredMemory {
  read(): MemoryReading;
  /** Frees what nobody needs any more. Nothing else runs meanwhile. */
  collect(): void;
}

const MEASURE_EVERY_MS = 250;
/** After so many were admitted it is measured at once: each byte may be there several times. */
const MEASURE_EVERY_BYTES = 2 * 1_024 ** 2;
const COLLECT_EVERY_MS = 5_000;
/** Collections take a fiftieth of the time at most, however large the heap is. */
const COLLECT_REST = 50;
/** What is kept free for garbage, snapshots, rebuilds, and the next start. */
const RESERVE = 0.2;
/** The same in bytes, at least: a few requests of full size at once take as much. */
const RESERVE_BYTES_MIN = 128 * 1_024 ** 2;
/** Full ends when so much more is free, so that it does not flicker. */
const RELIEF = 0.08;
const retryAfterMs = 5_000;

/** Says when a process has used so much of its memory that nothing in it must grow. */
@Injectable()
export class MemoryGauge {
  private full = false;
  private reading: MemoryReading;
  private measuredAt = -Infinity;
  private admitted = 0;
  private collectFrom = -Infinity;

  constructor(
    @Inject(ProcessMemory) private readonly memory: MeasuredMemory,
    @Inject(CLOCK) private readonly clock: Pick<Clock, 'monotonic'>,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {
    this.reading = memory.read();
  }

  /**
   * Measures a few times a second, and more often where much comes; between that it answers from
   * memory. `bytes`: what is about to be admitted.
   */
  isFull(bytes = 0): boolean {
    const now = this.clock.monotonic();
    this.admitted += bytes;
    const isFresh = now - this.measuredAt < MEASURE_EVERY_MS;
    if (isFresh && this.admitted < MEASURE_EVERY_BYTES) return this.full;
    this.measuredAt = now;
    this.admitted = 0;
    this.reading = this.memory.read();
    // Much of it may be garbage: V8 does not know that memory is short.
    if (this.isShort() && now >= this.collectFrom) this.collect(now);
    const isFull = this.isShort();
    if (isFull !== this.full) {
      this.full = isFull;
      const { use } = this;
      if (isFull) this.logger.error({ use }, 'the memory is nearly full: no record may grow');
      else this.logger.info({ use }, 'there is memory again: records may grow');
    }
    return isFull;
  }

  /** As measured last. */
  get latest(): MemoryReading {
    return this.reading;
  }

  /** Bytes that may be taken until it is full, as measured last. */
  get left(): number {
    const { usedBytes, maxBytes } = this.reading;
    return Math.max(0, maxBytes - reserveOf(maxBytes) - usedBytes);
  }

  /** The same in words. */
  get use(): string {
    const { usedBytes, maxBytes, heapUsedBytes, heapMaxBytes } = this.reading;
    const heap = `${byteSizeText(heapUsedBytes)} of ${byteSizeText(heapMaxBytes)}`;
    return `${byteSizeText(usedBytes)} of ${byteSizeText(maxBytes)} in use, heap ${heap}`;
  }

  /** For what would make a record larger while the memory is full. */
  refusal(): MetadError {
    const message = `the memory of this node is nearly full (${this.use}): no record may grow`;
    const details = { limit: 'memory', max: this.reading.maxBytes, retryAfterMs };
    return new MetadError('STORAGE_FULL', message, details);
  }

  private isShort(): boolean {
    const { usedBytes, maxBytes, heapUsedBytes, heapMaxBytes } = this.reading;
    const relief = this.full ? RELIEF : 0;
    const reserve = reserveOf(maxBytes) + maxBytes * relief;
    return (
      usedBytes >= maxBytes - reserve || heapUsedBytes >= heapMaxBytes * (1 - RESERVE - relief)
    );
  }

  private collect(began: number): void {
    this.memory.collect();
    const took = this.clock.monotonic() - began;
    this.collectFrom = began + Math.max(COLLECT_EVERY_MS, took * COLLECT_REST);
    this.reading = this.memory.read();
  }
}

const reserveOf = (maxBytes: number): number => Math.max(maxBytes * RESERVE, RESERVE_BYTES_MIN);
