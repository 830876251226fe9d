import type { MemoryPressureDetector } from './memory-pressure-detector.js';

/**
 * Returns the Prometheus metrics for process memory. Each name maps to its help text and a function
 * that reads the value.
 */
export const memoryMetrics = (
  memory: MemoryPressureDetector,
): Readonly<Record<string, readonly [help: string, read: () => number]>> => ({
  metad_memory_used_bytes: [
    'Memory in use, excluding freed memory that can be reused.',
    () => memory.latest.usedBytes,
  ],
  metad_memory_max_bytes: ['Memory that the node may use.', () => memory.latest.maxBytes],
  metad_memory_full: [
    '1 while memory is nearly full and records cannot be added or enlarged.',
    () => (memory.isFull() ? 1 : 0),
  ],
});
