import { Module } from '@nestjs/common';
import type { Configuration } from '@metad/settings/configuration.js';
import { CommonModule } from '../common/common.module.js';
import { NODE_CONFIGURATION_TOKEN } from '../common/tokens.js';
import { MemoryMonitor } from './memory/memory-monitor.js';
import { MemoryPressureDetector } from './memory/memory-pressure-detector.js';
import { processMemoryLimit, ProcessMemoryMeter } from './memory/process-memory-meter.js';
import { NodeLoad } from './node-load.js';

/** Measures the load and the memory use of this node. */
@Module({
  imports: [CommonModule],
  providers: [
    NodeLoad,
    // The meter must measure the initial memory use before the Raft log is loaded. It does, because the Raft
    // node depends on `MemoryPressureDetector`.
    {
      provide: ProcessMemoryMeter,
      inject: [NODE_CONFIGURATION_TOKEN],
      useFactory: ({ memoryMax }: Configuration) =>
        new ProcessMemoryMeter(memoryMax ?? processMemoryLimit()),
    },
    MemoryPressureDetector,
    MemoryMonitor,
  ],
  exports: [MemoryPressureDetector, NodeLoad],
})
export class LimitsModule {}
