import { Inject, Injectable, type OnModuleInit } from '@nestjs/common';
import { PeriodicTask } from '@metad/foundation';
import { NamedReaders, READER_SWEEP_MS, RegisteredModels } from '@metad/state-machine';
import { LifecycleHooks } from '../../common/lifecycle-hooks.js';
import type { Logger } from '../../common/logger.js';
import { LOGGER } from '../../common/tokens.js';
import { NodeReaderPorts } from './node-reader-ports.js';

/** Runs the periodic work on named readers and read models while this node serves watches. */
@Injectable()
export class ReaderSweeper implements OnModuleInit {
  constructor(
    private readonly readers: NamedReaders,
    private readonly models: RegisteredModels,
    private readonly ports: NodeReaderPorts,
    private readonly hooks: LifecycleHooks,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {}

  onModuleInit(): void {
    const sweeps = Object.entries({
      'named readers': this.readers,
      'read models': this.models,
    }).map(
      ([name, swept]) =>
        new PeriodicTask(
          this.ports.clock,
          READER_SWEEP_MS,
          () => swept.sweep(),
          (err) => this.logger.warn({ err }, `failed to survey the ${name}`),
        ),
    );
    this.hooks.add({
      name: 'readers',
      start: async () => {
        this.ports.start();
        for (const task of sweeps) task.start();
      },
      stop: async () => {
        for (const task of sweeps) void task.stop();
      },
    });
  }
}
