import type { LoggerService } from '@nestjs/common';
import type { BackoffOptions } from '@metad/foundation';
import type { WatchOpener, WatchRequestSender } from '../client-roles.js';
import type { HandlerLimits } from '../cqrs/handler-calls.js';
import type { ModelDefinition } from './model-definition.js';
import type { ModelPartitions } from './model-partitions.js';
import type { FeedRow } from './model-state.js';
import type { ModelStore } from './model-store.js';
import type { ReadModelHandler } from './read-model.decorator.js';

export type ModelClient = WatchOpener & WatchRequestSender;

export interface FeedDependencies {
  readonly model: ModelDefinition;
  readonly client: WatchOpener;
  readonly store: ModelStore;
  readonly partitions: ModelPartitions;
  readonly handler: ReadModelHandler;
  readonly handlerLimits: HandlerLimits;
  readonly logger: Pick<LoggerService, 'warn' | 'error'>;
  readonly backoff: BackoffOptions;
  readonly bufferBytesMax: number | undefined;
  /** Called after this instance has changed the feed's row. */
  onChanged(row: FeedRow): void;
}

export interface RunnerDependencies extends Omit<FeedDependencies, 'onChanged'> {
  readonly client: ModelClient;
  /** Stops the runner. */
  readonly signal: AbortSignal;
}
