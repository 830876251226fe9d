import { join } from 'node:path';
import {
  Inject,
  Injectable,
  type OnApplicationBootstrap,
  type OnModuleDestroy,
} from '@nestjs/common';
import { z } from 'zod';
import { handlerLossesSchema } from '@metad/contract/node-report';
import { parseJson, PeriodicTask, type Clock } from '@metad/foundation';
import { readWholeFile, realFileSystem, writeFileAtomically } from '@metad/raft';
import type { Logger } from '../common/logger.js';
import { CLOCK, LOGGER, NODE_CONFIGURATION_TOKEN } from '../common/tokens.js';
import type { Configuration } from '@metad/settings/configuration.js';
import { ApplicationHandlers } from '../events/application-handlers.js';
import { LostEventCounter } from '../events/lost-event-counter.js';

const FILE_NAME = 'lost-events.json';
const fileSchema = z.object({ format: z.literal(1), losses: handlerLossesSchema });
const saveMs = 1_000;

/**
 * Keeps the recent losses of the event handlers in the data directory, so that a restart does not
 * end their warning. The database would not do, because its failure is a common cause of losses.
 */
@Injectable()
export class LostEventStore implements OnApplicationBootstrap, OnModuleDestroy {
  private readonly saving: PeriodicTask;
  private saved: string;
  private hasWarned = false;

  constructor(
    private readonly counter: LostEventCounter,
    @Inject(ApplicationHandlers) private readonly handlers: Pick<ApplicationHandlers, 'exist'>,
    @Inject(NODE_CONFIGURATION_TOKEN) private readonly configuration: Configuration,
    @Inject(CLOCK) clock: Clock,
    @Inject(LOGGER) private readonly logger: Pick<Logger, 'warn'>,
  ) {
    this.saving = new PeriodicTask(clock, saveMs, () => this.save());
    this.saved = this.serialize();
  }

  onApplicationBootstrap(): void {
    try {
      const bytes = readWholeFile(realFileSystem, join(this.configuration.dataDir, FILE_NAME));
      if (bytes) {
        const { losses } = fileSchema.parse(parseJson(Buffer.from(bytes).toString()));
        this.counter.restore(losses);
      }
    } catch (error) {
      this.logger.warn({ err: error }, `ignoring the unreadable file ${FILE_NAME}`);
    }
    this.saved = this.serialize();
    if (this.handlers.exist) this.saving.start();
  }

  async onModuleDestroy(): Promise<void> {
    await this.saving.stop();
    await this.save();
  }

  private serialize(): string {
    return JSON.stringify({ format: 1, losses: this.counter.recent() });
  }

  private async save(): Promise<void> {
    const text = this.serialize();
    if (text === this.saved) return;
    try {
      const { dataDir } = this.configuration;
      await writeFileAtomically(realFileSystem, dataDir, FILE_NAME, Buffer.from(text));
      this.saved = text;
      this.hasWarned = false;
    } catch (error) {
      if (!this.hasWarned) this.logger.warn({ err: error }, `cannot write ${FILE_NAME}; retrying`);
      this.hasWarned = true;
    }
  }
}
