import type { MemoryGauge } from './memory-gauge.js';

/** The memory of this process for Prometheus: by name, what it says and how it is read. */
export const memoryReadings = (
  memory: MemoryGauge,
): Readonly<Record<string, readonly [help: string, read: () => number]>> => ({
  metad_memory_used_bytes: [
    'Memory in use, without what was freed and is used again.',
    () => memory.latest.usedBytes,
  ],
  metad_memory_max_bytes: ['Memory that the node may use.', () => memory.latest.maxBytes],
  metad_memory_full: [
    '1 while no record may grow because the memory is nearly full.',
    () => (memory.isFull() ? 1 : 0),
  ],
});
