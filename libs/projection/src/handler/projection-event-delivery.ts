import type { CommittedEvent } from '@metad/eventsourcing';
import type { ProjectionHandler, RowSink } from './projection-handler.js';

/**
 * The context that is passed to Nest's `EventBus.publish` to direct an event to one projection.
 * Projections progress independently, so the same event is published separately to each projection
 * that has not processed it yet.
 */
export class ProjectionEventDelivery {
  constructor(
    readonly handler: ProjectionHandler,
    /**
     * Collects the rows that the projection's handler produces. The rows are later committed in the
     * same transaction as the projection's checkpoint.
     */
    readonly rows: RowSink,
  ) {}
}

/**
 * The part of Nest's `EventBus` that the projection engine uses. `publish` must call the
 * projection's handler synchronously, and must let the handler's exceptions propagate to the
 * caller.
 */
export interface ProjectionEventBus {
  publish(event: CommittedEvent, dispatch: ProjectionEventDelivery): unknown;
}

/** Calls the handler without a bus, for tests and benchmarks that run the engine without Nest. */
export const directCallProjectionEventBus: ProjectionEventBus = {
  publish: (event, { handler, rows }) => handler.handle(event, rows),
};
