import type { CanActivate, ModuleMetadata, NestInterceptor, Type } from '@nestjs/common';

/** The Nest components that an application adds to a node through `serve()`. */
export interface ApplicationNestComponents {
  /**
   * Nest modules to load into the node. Their `@EventsHandler` classes and sagas receive committed
   * events, and their `APP_GUARD`, `APP_INTERCEPTOR` and `APP_FILTER` providers see every request.
   *
   * Over NATS, those providers get the body of metad's requests from `switchToRpc().getData()`, and
   * the caller from `getContext<IncomingRequest>()`. Over HTTP, both are in the Express request. A
   * body that is not a JSON object appears as `{}`. The commands of a batch or transaction pass the
   * guards with its `commandId` and `meta`, whereas the steps `check` and `get` do not. Interceptors
   * see only the whole request.
   *
   * The subscriptions of `@MessagePattern` and `@EventPattern` exist while the node is serving, and
   * a drain waits up to 10 seconds for their calls. Reply subjects must be inboxes. The queue group
   * is the cluster's name, unless the pattern has the extra `queue`. With the extra `changesQueue`,
   * the queue's name changes with metad's own, so only this cluster's nodes may use that queue. A
   * pattern that matches metad's subjects or belongs to another transport causes a warning, and
   * receives nothing. The node does not start if a pattern is `command`, `query`, `metad.reveal`,
   * `watch`, `admin`, `peer`, `leader.command` or `leader.query`.
   */
  readonly imports: NonNullable<ModuleMetadata['imports']>;
  /**
   * Nest guards that run only for commands, given as classes or instances. Over both NATS and HTTP,
   * `switchToRpc().getData()` returns the request body. Batches, transactions and forwarded commands
   * pass them as they pass global guards.
   */
  readonly guards: readonly (CanActivate | Type<CanActivate>)[];
  /**
   * Nest interceptors that run only for commands. Each receives the command before it is routed to
   * a partition, and then the reply.
   */
  readonly interceptors: readonly (NestInterceptor | Type<NestInterceptor>)[];
}

export const APPLICATION_NEST_COMPONENTS_TOKEN = Symbol('Extensions');
