import { performance } from 'node:perf_hooks';
import { Inject, Injectable, type OnModuleInit } from '@nestjs/common';
import { PeriodicTask, type Clock } from '@metad/foundation';
import {
  APPLICATION_NEST_COMPONENTS_TOKEN,
  type ApplicationNestComponents,
} from '../../common/extensions.js';
import { LifecycleHooks } from '../../common/lifecycle-hooks.js';
import { CLOCK } from '../../common/tokens.js';
import { CpuUsageMeter } from '../cpu-usage-meter.js';
import { GarbageCollector } from './garbage-collector.js';
import { IdleHeapShrinker } from './idle-heap-shrinker.js';
import { MemoryPressureDetector } from './memory-pressure-detector.js';

const intervalMs = 250;
const loadSampleMs = 1_000;

/**
 * Measures memory use on a timer. Measuring only when a command arrives is not enough, because
 * memory also grows on followers and during log replay at startup. Also shrinks the heap of an
 * idle node.
 */
@Injectable()
export class MemoryMonitor implements OnModuleInit {
  constructor(
    private readonly memory: MemoryPressureDetector,
    private readonly hooks: LifecycleHooks,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(APPLICATION_NEST_COMPONENTS_TOKEN)
    private readonly application: ApplicationNestComponents,
  ) {}

  onModuleInit(): void {
    const measuring = new PeriodicTask(this.clock, intervalMs, () => void this.memory.isFull());
    const shrinking = this.createShrinkingTask();
    measuring.start(0);
    // The hook starts after consensus, which may start a worker thread to replay the logs.
    const start = async (): Promise<void> => shrinking.start();
    const stop = async (): Promise<void> => {
      await Promise.all([measuring.stop(), shrinking.stop()]);
    };
    this.hooks.add({ name: 'memory', start, stop });
  }

  private createShrinkingTask(): PeriodicTask {
    // CPU time would make a busy node on an overloaded machine look idle.
    const activeMs = (): number => performance.eventLoopUtilization().active;
    const load = new CpuUsageMeter(this.clock, activeMs, 1);
    const { imports, guards, interceptors } = this.application;
    const mayStartWorkers = imports.length + guards.length + interceptors.length > 0;
    const shrinker = new IdleHeapShrinker(new GarbageCollector({ mayStartWorkers }));
    return new PeriodicTask(this.clock, loadSampleMs, () => shrinker.sample(load.read()));
  }
}
