import type { GarbageCollector } from './garbage-collector.js';

/** A node is idle while its event loop is active for less than this fraction of the time. */
const idleUtilizationMax = 0.1;
const samplesPerCollection = 5;

/**
 * Makes an idle node return the heap that it needed under load to the operating system.
 *
 * V8's memory reducer shrinks the heap with incremental collections, whose pauses are much shorter
 * than that of a forced full collection. It waits until the process allocates almost nothing,
 * which heartbeats and timers prevent, unless V8 is set to prefer a small heap.
 *
 * The garbage of those timers would then fill both semi-spaces again. Collecting it every few
 * seconds leaves most of their pages untouched, and therefore not resident.
 *
 * When the load returns, the node is slower for a few seconds.
 */
export class IdleHeapShrinker {
  private idleSamples = 0;

  constructor(private readonly collector: Omit<GarbageCollector, 'collectAll'>) {}

  /** Takes the recent utilization of the event loop, from 0 to 1. Call it once per second. */
  sample(utilization: number): void {
    if (utilization >= idleUtilizationMax) {
      if (this.idleSamples >= samplesPerCollection) this.collector.preferSmallHeap(false);
      this.idleSamples = 0;
      return;
    }
    this.idleSamples += 1;
    if (this.idleSamples === samplesPerCollection) this.collector.preferSmallHeap(true);
    if (this.idleSamples % samplesPerCollection === 0) this.collector.collectYoungGeneration();
  }
}
