import { Inject, Injectable, type OnModuleInit } from '@nestjs/common';
import { PeriodicTask, type Clock } from '@metad/foundation';
import { LifecycleHooks } from '../../common/lifecycle-hooks.js';
import { CLOCK } from '../../common/tokens.js';
import { MemoryPressureDetector } from './memory-pressure-detector.js';

const intervalMs = 250;

/**
 * Measures memory use on a timer. Measuring only when a command arrives is not enough, because
 * memory also grows on followers and during log replay at startup.
 */
@Injectable()
export class MemoryMonitor implements OnModuleInit {
  constructor(
    private readonly memory: MemoryPressureDetector,
    private readonly hooks: LifecycleHooks,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {}

  onModuleInit(): void {
    const task = new PeriodicTask(this.clock, intervalMs, () => void this.memory.isFull());
    task.start(0);
    this.hooks.add({ name: 'memory', stop: () => task.stop() });
  }
}
