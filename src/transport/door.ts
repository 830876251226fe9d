import { invariant } from '@metad/foundation';
import type { Logger } from '../common/logger.js';
import type { Tracing } from '../telemetry/tracing/tracing.js';
import type { IncomingRequest } from './incoming-request.js';

/**
 * What requests are about. The last three come over NATS only: to the leader of a partition, and
 * from another node's administration.
 */
export type Area =
  'command' | 'query' | 'watch' | 'admin' | 'leader.command' | 'leader.query' | 'peer';

/** Answers the request, now or later. Must neither throw nor reject. */
export type Handler = (request: IncomingRequest) => unknown;

/** The way in, by NATS and HTTP alike. Each stage of the service registers what it answers. */
export class Door {
  private readonly handlers = new Map<Area, Handler>();

  constructor(
    readonly requestBytesMax: number,
    readonly logger: Pick<Logger, 'error' | 'warn'>,
    readonly tracing: Tracing | null = null,
  ) {}

  serve(area: Area, handler: Handler): void {
    invariant(!this.handlers.has(area), 'every area has one handler');
    this.handlers.set(area, handler);
  }

  /** Puts something in front of the handler of an area; before the first request. */
  guard(area: Area, guarded: (handler: Handler) => Handler): void {
    this.handlers.set(area, guarded(this.handlerOf(area)));
  }

  handlerOf(area: Area): Handler {
    const handler = this.handlers.get(area);
    invariant(handler !== undefined, 'every area has a handler before the first request');
    return handler;
  }
}
