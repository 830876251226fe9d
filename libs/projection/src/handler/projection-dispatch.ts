import type { CommittedEvent } from '@metad/eventsourcing';
import type { ProjectionHandler, RowSink } from './projection-handler.js';

/**
 * The dispatcher context with which an event is published to one projection. Each projection has
 * its own checkpoint, so an event is published once for every projection that still needs it.
 */
export class ProjectionDispatch {
  constructor(
    readonly handler: ProjectionHandler,
    /** Collects the handler's rows for the transaction that also moves the checkpoint. */
    readonly rows: RowSink,
  ) {}
}

/**
 * The part of Nest's `EventBus` that the projection engine uses. `publish` must call the
 * projection's handler synchronously, and must let the handler's exceptions propagate to the
 * caller.
 */
export interface ProjectionEventBus {
  publish(event: CommittedEvent, dispatch: ProjectionDispatch): unknown;
}

/** Calls the handler without a bus, for tests and benchmarks that run the engine without Nest. */
export const directProjectionEventBus: ProjectionEventBus = {
  publish: (event, { handler, rows }) => handler.handle(event, rows),
};
