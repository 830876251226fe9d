import { Inject, Injectable } from '@nestjs/common';
import { ReadModelRegistry } from './read-model-registry.js';

/** Stands for all read models of the application. `MetadataReadModelModule.forRoot` provides it globally. */
@Injectable()
export class ReadModels {
  constructor(@Inject(ReadModelRegistry) private readonly registry: ReadModelRegistry) {}

  /**
   * Calls `serve` once every model is ready, and resolves after it. If the application begins to shut down
   * first, it resolves without the call. Use it to join a NATS queue group, which has no readiness probe.
   * In an application without HTTP, call `app.init()`, and then `whenReady(() => app.listen())`.
   */
  async whenReady(serve: () => unknown): Promise<void> {
    if (await this.registry.waitUntilReady()) await serve();
  }
}
