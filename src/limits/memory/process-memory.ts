import { totalmem } from 'node:os';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { once } from '@metad/foundation';
import type { MeasuredMemory, MemoryReading } from './memory-gauge.js';

/** What this process may have: what its container may, else what the machine has. */
export function memoryMax(): number {
  const machine = totalmem();
  const container = process.constrainedMemory();
  return container > 0 ? Math.min(container, machine) : machine;
}

/** V8 lets a program ask for a garbage collection only if it is told so. */
const collectGarbage = once((): (() => void) => {
  setFlagsFromString('--expose-gc');
  return runInNewContext('gc') as () => void;
});

/**
 * The memory of this process. What was freed is used again, but seldom goes back to the system, so
 * the resident set hardly ever shrinks: use is what V8 counts now, and what else was resident when
 * nothing had been freed yet.
 */
export class ProcessMemory implements MeasuredMemory {
  /** The program itself, its libraries, and buffers of theirs. */
  private readonly besides: number;

  constructor(private readonly maxBytes: number) {
    const { rss, counted } = measured();
    this.besides = Math.max(0, rss - counted);
  }

  read(): MemoryReading {
    const { maxBytes, besides } = this;
    const { rss, counted, heapUsed } = measured();
    return {
      usedBytes: Math.min(rss, counted + besides),
      maxBytes,
      heapUsedBytes: heapUsed,
      heapMaxBytes: getHeapStatistics().heap_size_limit,
    };
  }

  collect(): void {
    collectGarbage()();
  }
}

function measured(): { rss: number; counted: number; heapUsed: number } {
  const { rss, heapTotal, heapUsed, external, arrayBuffers } = process.memoryUsage();
  // Shared buffers count as `arrayBuffers` only, the others as both.
  return { rss, heapUsed, counted: heapTotal + Math.max(external, arrayBuffers) };
}
