/**
 * Sizes the semi-space, in which V8 allocates new objects.
 *
 * Most objects of a command live for one Raft round trip. In a larger semi-space fewer of them
 * survive a collection and have to be copied, but V8 keeps two semi-spaces in memory. V8 fixes the
 * bounds before the memory limit is known, so a node starts with wide bounds and controls whether
 * the semi-space grows. V8's own choice would be 1 MiB in a small container, which costs 30 to 50%
 * more CPU time.
 *
 * A process that was started with other bounds is left alone.
 */
import { getHeapStatistics, setFlagsFromString } from 'node:v8';

const MIB = 1_024 ** 2;
const smallMib = 16;
const largeMib = 64;
/** V8 limits the young generation to three times the largest semi-space. */
const growthBytes = 3 * (largeMib - smallMib) * MIB;
/** The lowest memory limit at which the semi-space may grow. Growth takes under 5% of that limit. */
const largeFromBytes = 2_048 * MIB;

const hasOurBounds = [
  `--min-semi-space-size=${smallMib}`,
  `--max-semi-space-size=${largeMib}`,
].every((flag) => process.execArgv.includes(flag));

let growthFactor = 1;
const applyGrowthFactor = (): void =>
  setFlagsFromString(`--semi-space-growth-factor=${growthFactor}`);

/** Stops the semi-space from growing. Call it before the server's modules are loaded. */
export function keepSemiSpaceSmall(): void {
  if (!hasOurBounds) return;
  applyGrowthFactor();
  // In Node 20, the start of a worker thread resets the factor to 2 for all threads.
  process.on('worker', (worker) => worker.once('online', applyGrowthFactor));
}

/**
 * Returns the number of bytes by which the young generation of one thread may grow. The bounds also
 * apply to worker threads, where they override `resourceLimits`.
 */
export function youngGenerationGrowth(memoryLimitBytes: number): number {
  return hasOurBounds && memoryLimitBytes >= largeFromBytes ? growthBytes : 0;
}

/** Lets the semi-space grow under load if the memory limit has room for it. */
export function fitSemiSpaceTo(memoryLimitBytes: number): void {
  if (youngGenerationGrowth(memoryLimitBytes) > 0) {
    growthFactor = 2;
    applyGrowthFactor();
  }
}

/**
 * Returns the heap limit in bytes as if the semi-space were small. V8's limit includes the young
 * generation, but a larger semi-space holds no more records.
 */
export function heapLimit(): number {
  return getHeapStatistics().heap_size_limit - (hasOurBounds ? growthBytes : 0);
}
